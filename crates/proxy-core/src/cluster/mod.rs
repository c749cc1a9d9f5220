//! A cluster at one address (`docs/internals/cluster-proxy.md`).
//!
//! A [`Survey`] begins with its `seeds`, and turns the reports of the nodes into a [`Map`]. Each [`Client`] has a [`Lane`] to every shard that it uses, which is
//! a session like that with a group.
//!
//! - `client` reads the commands, `class` decides how each is served, and `planner` turns it into a request.
//! - `pipeline` sends the requests on its `lanes`, and returns their answers in order. `merge` makes one reply of several.
//! - `subscriptions` follow their slots, `scripts` reach the shards that need them, and `facade` describes the proxy as a cluster of one node.

mod class;
mod client;
mod facade;
mod lanes;
mod map;
mod merge;
mod pipeline;
mod planner;
mod request;
mod scripts;
mod seeds;
mod subscriptions;
mod survey;
#[cfg(test)]
mod tests;
mod values;

pub use client::Client;
pub use lanes::{Lane, LaneId};
pub use map::Map;
pub use planner::FindCommand;
pub use survey::{Membership, Survey};
