//! The shell of `tanist_proxy_core::cluster`: `survey` asks the nodes for the map, and a `relay` serves each client. `shards` has the
//! connections of the proxy itself to the primaries.

mod relay;
mod shards;
mod survey;

pub(crate) use relay::serve;
pub use survey::Nodes;
pub(crate) use survey::{Cluster, follow};
