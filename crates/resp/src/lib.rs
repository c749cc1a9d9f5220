//! RESP2 and RESP3: incremental, with size limits, without I/O.
//!
//! [`Batch`] parses commands (the server's hot path, usually without allocation), [`Reply`] encodes replies
//! into a byte buffer, and [`Decoder`] decodes replies into a [`Value`] tree, for clients. Sources: the RESP
//! specification; for error texts and corner cases of inline commands, the replies of Valkey 9.1.

#![forbid(unsafe_code)]

mod args;
mod batch;
mod decode;
mod encode;
mod error;
mod http;
mod inline;
mod inserts;
mod limits;
pub mod number;
mod reply;
mod value;

pub use args::{Args, ArgsIter, OwnedArgs};
pub use batch::{Batch, Progress};
pub use decode::{DecodeError, DecodeLimits, Decoder};
pub use encode::{encode_argument, encode_command, encode_command_header, encode_value};
pub use error::ProtocolError;
pub use http::begins_http_line;
pub use inserts::{Inserts, Piece};
pub use limits::Limits;
pub use reply::{Deferred, Proto, Reply};
pub use tanist_text::double;
pub use value::Value;
