//! Directs the work on the data files: when it begins, and what its result means for the other components.
//!
//! - `loads`: the data at the start and for `DEBUG RELOAD`; `file_reload`: `DEBUG LOADAOF`; `file_check`: files that are
//!   read without being served.
//! - `saves`: snapshots; `append_only`: the append-only file and its rewrites.

mod append_only;
mod file_check;
mod file_reload;
mod loads;
mod saves;
