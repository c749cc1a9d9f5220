//! Tests of the core through its inputs and outputs.

mod acl;
mod configuration;
mod hostile;
mod scripts;
mod sessions;
mod shared_links;
mod traces;
mod world;
