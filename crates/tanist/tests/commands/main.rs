//! Tests of the commands of `tanist`, with real processes.
//!
//! Those that turn TLS on for their whole process are programs of their own.

mod backups;
mod check;
mod container;
#[path = "../containers/mod.rs"]
mod containers;
mod design;
mod directives;
mod drain;
mod full_disk;
mod group;
mod local_group;
mod logs;
mod maintenance;
mod proxy;
mod repair;
mod shards;
mod standby;
#[path = "../support/mod.rs"]
mod support;
mod targets;
mod terminal;
mod version;
