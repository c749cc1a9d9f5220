//! Operating system services that the server and sentinel shells share: clocks, timers, CPU time, listeners,
//! connections, TLS, durable files, included files, signals, logging, and the fork for debugging scripts.
//!
//! The cores do none of this. This crate does not depend on commands or protocols.

#![deny(unsafe_code)]

pub mod affinity;
pub mod clock;
pub mod config_dir;
pub mod connect;
pub mod cpu;
pub mod crash;
pub mod daemon;
pub mod fork;
pub mod free_space;
mod group;
pub mod http;
pub mod in_use;
pub mod include;
pub mod kernel_timer;
pub mod leftovers;
pub mod limits;
pub mod listen;
pub mod log;
pub mod notify;
pub mod oom;
pub mod own_address;
pub mod pages;
pub mod seed;
pub mod signals;
pub mod stream;
pub mod tcp;
pub mod title;
pub mod tls;

pub use clock::{Clock, Wall};
pub use kernel_timer::KernelTimer;
pub use tanist_durable as durable;
