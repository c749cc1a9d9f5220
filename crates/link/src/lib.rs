//! A shared link carries many connections between a proxy and a node over one socket (`docs/internals/links.md`).
//!
//! Each [`Channel`] behaves like a TCP connection, so neither end interprets its bytes differently. [`Link`] has the state of one
//! end without I/O, `frame` the messages, `window` the flow control, and `socket` the task that moves the bytes. A [`Transport`] is
//! either a channel or a socket.

#![forbid(unsafe_code)]

mod channel;
mod frame;
mod link;
mod socket;
mod transport;
mod window;

pub use channel::Channel;
pub use frame::{ACCEPTED, HELLO, Malformed, Origin};
pub use link::{Link, Side};
pub use transport::Transport;
pub use window::MAX_WINDOW;

#[cfg(test)]
mod tests;
