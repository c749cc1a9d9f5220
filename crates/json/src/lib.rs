//! JSON documents.
//!
//! A document is its compact text, cut into a tree only where that is long. So it takes little more memory than its text,
//! a reply is mostly a copy of bytes, and a change rewrites only the short piece that it concerns. The pieces are shared
//! copy-on-write, so a snapshot keeps a document without copying it.
//!
//! From the bottom up: `text` and `number` (the compact text), `run` and `container` (long arrays and objects), `value`
//! (changes) and `view` (reads), `parse` and `cbor` (untrusted input), `print`, `path`, and `document` (what a key holds).
//!
//! Invariant: all text is canonical. It has no white space, and each string and number has one spelling.

#![forbid(unsafe_code)]

mod cbor;
mod container;
mod document;
mod number;
mod parse;
mod path;
mod print;
mod run;
mod text;
mod value;
mod view;

pub use cbor::from_cbor;
pub use document::Document;
pub use number::{Number, Precision};
pub use parse::{Invalid, parse};
pub use path::{Budget, Dialect, Location, MAX_PATH, Path, PathError, Step};
pub use print::{Layout, TextCursor};
pub use text::{Label, unescaped};
pub use value::Value;
pub use view::{Item, Kind, View};

/// The number of nested arrays and objects that a client can create, as in Valkey.
pub const MAX_DEPTH: usize = 128;
/// The same for documents from files and from a primary. Redis lets a document grow deeper with each command.
pub const MAX_STORED_DEPTH: usize = 512;
