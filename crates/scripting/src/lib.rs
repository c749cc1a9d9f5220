//! Lua 5.1 for scripts and functions: sandbox, libraries, type conversion, and execution in slices.
//!
//! This crate does not depend on the node. A script that calls a command suspends, and the caller of
//! [`Engine`] runs the command.
//!
//! - `engine`: a Lua state that runs one script at a time, on a separate stack.
//! - `lua`: methods around Lua's C API; `memory`: its allocator; `shared`: the data that a script shares with
//!   the caller of the engine. These, `engine` and `debugger::frames` contain nearly all `unsafe` code.
//! - `sandbox`, `api`, `libs/`: the globals and libraries of scripts.
//! - `debugger/`: `SCRIPT DEBUG`.
//! - `convert`: conversion between replies and Lua values.
//! - `scripts`: the script cache of `EVAL`; `library`: the libraries of `FUNCTION`.

mod api;
mod convert;
mod debugger;
mod engine;
mod flags;
mod library;
mod libs;
mod lua;
mod memory;
mod random;
mod sandbox;
mod scripts;
pub mod sha1;
mod shared;
mod sources;

#[cfg(test)]
mod tests;

pub use debugger::Debugger;
pub use engine::{
    Engine, FunctionRef, Purpose, REPL_ALL, SLICE, ScriptRequest, ScriptResponse, Step, Versions,
};
pub use flags::Flags;
pub use library::{Function, Libraries, Library, Line, LoadError, Policy};
pub use scripts::{Found, Scripts};
pub use sources::Sources;
