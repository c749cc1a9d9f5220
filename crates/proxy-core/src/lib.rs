//! The decisions of `tanist proxy`, without I/O or clocks, so that the simulator runs them.
//!
//! [`Route`] finds the primary. A [`Session`] carries one client from each primary to the next; it knows no command, because the
//! node reports what each one means (`docs/internals/sessions.md`). [`Suspects`] names the clients whose requests have
//! stalled or crashed a primary. [`Discovery`] replies to clients that ask for a sentinel. In a [`cluster`], each
//! client has a session with every shard that it uses.

#![forbid(unsafe_code)]

mod buffer;
pub mod cluster;
mod confirmations;
mod discovery;
mod replies;
mod requests;
mod route;
mod scanner;
mod session;
mod suspicion;
mod units;

pub use discovery::Discovery;
pub use route::{CHECK_TIMEOUT, Route, SentinelId, View};
pub use session::{End, Interruption, Session};
pub use suspicion::Suspects;
