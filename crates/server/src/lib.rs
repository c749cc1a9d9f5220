//! `tanist-server`: the shell (threads, sockets, files) around the node.
//!
//! Each I/O thread reads and parses the data of its own connections, runs complete commands as one batch in the node,
//! and writes the replies. The node, `tanist_node::Node`, is behind one lock, held for one batch at a time, or
//! for all batches of a thread that are ready at the same time (`turn`, `pacer`).
//!
//! Modules:
//! - `start`: startup and shutdown; `options`: command line and configuration file; `check`: the startup checks for
//!   `tanist check`.
//! - `shared_node`: the node and its lock; `output_channels`: dispatches the node's outputs that are not for
//!   connections.
//! - `accept`: new connections; `io`: one I/O thread; `connection`: one client connection; `stream`: its addresses;
//!   `buffer`: its read buffer; `mailbox`: messages between threads; `debugging`: the script debugger's connection.
//! - `links`: the connections of proxies, each of which carries many clients.
//! - `priority_lock`: lets the threads for sentinels overtake those for clients; `overload`: how far these are behind.
//! - `primary`, `primary_wire`: the connection to the primary; `migrate_io`: connections to other servers (`MIGRATE`).
//! - `bus`: the connections to the other nodes of a cluster.
//! - `files`: the threads for the append-only file and the state file; `disk`: the thread for all other files.
//! - `timer`: wakes the node for its deadlines; `control`: applies `CONFIG SET` to sockets, log and process; `host`:
//!   data for `INFO`; `memory`: allocator settings and the lazyfree thread;
//!   `service_status`: the status for systemd.

#![deny(unsafe_code)]

mod accept;
mod buffer;
mod bus;
mod check;
mod connection;
mod control;
mod debugging;
mod default_files;
mod defrag;
mod disk;
mod files;
mod heartbeats;
mod host;
mod io;
mod jemalloc;
mod links;
mod mailbox;
mod memory;
mod metrics;
mod migrate_io;
mod options;
mod outbox;
mod output_channels;
mod overload;
mod pacer;
mod primary;
mod primary_wire;
mod priority_lock;
mod reply_buffer;
mod service_status;
mod shared_node;
mod start;
mod state_links;
mod stream;
mod timer;
mod turn;
mod watchers;

pub use check::{
    accepts_users_and_renames, check_config, check_snapshot, check_users, command_check, list_snapshot,
    measure_snapshot,
};
pub use start::{main, main_with};
pub use tanist_node::{Census, DatabaseCensus, Statistics, TypeStatistics};

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;
