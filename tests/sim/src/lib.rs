//! Deterministic simulator that runs the node and sentinel cores of the release.
//!
//! One seed determines the whole run: group size, settings, network, faults and client operations
//! ([`Plan`]). The group starts, faults are injected for a while, then everything is repaired and the
//! group must recover within a time limit. Invariants are checked after every step; an oracle checks what
//! clients read. The same seed gives the same trace, byte for byte.
//!
//! - `plan`: derives everything from the seed.
//! - `world`, `queue`: time and events; `net`, `disk`, `volume`, `clock`: parts of hosts.
//! - `host`: a process and its access to the world; `node`, `sentinel`, `client`, `proxied`: the processes.
//! - `threads`, `calls`: run the server's file code on the simulated disk; `operators`: commands that concern files.
//! - `faults`: injected faults; `leaders`: elections without sentinels; `starts`: operators who disturb starts;
//!   `witnesses`: situations of a group with two data nodes; `shards`: the phases of a cluster's run;
//!   `moves`: its operator moves slots; `mixups`: two groups whose operators make mistakes; `standby`: an observer;
//!   `twins`: sessions of the proxy beside direct connections; `advice`: the doctor's report and what then happens.
//! - `busy`: members that take seconds for one write; `settings`: replicated directives and users.
//! - `invariants`, `oracle`: invariants and client guarantees.
//! - `run`: the phases of a run; `batch`: many runs; `stage`: plans for one kind of fault.

#![forbid(unsafe_code)]

mod addresses;
mod advice;
mod batch;
mod busy;
mod calls;
mod client;
mod clock;
mod disk;
mod disk_failures;
mod faults;
mod forged_orders;
mod habits;
mod host;
mod invariants;
mod laggards;
mod leaders;
mod mishaps;
mod mixups;
mod moves;
mod names;
mod net;
mod node;
mod operators;
mod oracle;
mod plan;
mod proxied;
mod queue;
mod rejoins;
mod removals;
mod run;
mod sentinel;
mod settings;
mod shards;
mod stage;
mod standby;
mod starts;
mod threads;
mod trace;
mod twins;
mod volume;
mod witnesses;
mod world;

pub use batch::{Batch, Outcome};
pub use mishaps::Mishap;
pub use oracle::Tally;
pub use plan::{ClockPlan, DiskPlan, FaultKind, FaultPlan, NetPlan, Plan, Settings, WorkPlan};
pub use run::{Report, run, run_plan};
pub use stage::Stage;
pub use trace::Tracing;
pub use world::Failure;
