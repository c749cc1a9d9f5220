//! The map of a cluster, and the protocol by which its nodes agree on it.
//!
//! Each node is the only author of one [`Record`], which has its addresses and the slots that it claims. Nodes pass records
//! on, and keep the newest one of each author. Every node derives the owners of the slots from the records by the same
//! rule, so equal records give equal maps.
//!
//! [`Cluster`] is a core: it gets the time and the bytes of connections, and returns [`Action`]s.
//!
//! Modules from the bottom up: `claims`, `record`, `map`, `nodes_file`, `message`, `proof`, `health`, `bus` (connections),
//! `cluster` (the state and its changes by other nodes), `admin` (changes by the operator), `describe` (replies).

#![forbid(unsafe_code)]

mod admin;
mod bus;
mod claims;
mod cluster;
mod describe;
mod health;
mod map;
mod message;
mod nodes_file;
mod proof;
mod record;
mod settings;

pub use admin::{Refusal, Reset};
pub use bus::{Action, Level, LinkId};
pub use claims::SlotRange;
pub use cluster::{Cluster, Route, SaveId};
pub use describe::{EndpointKind, Viewer};
pub use nodes_file::{FileError, MAX_FILE_SIZE};
pub use record::{Address, Record};
pub use settings::Settings;
