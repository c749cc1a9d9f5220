//! A node with which another one has had a replication link.

use crate::Address;
use std::fmt;
use tanist_types::NodeId;

/// A former or present primary or replica of a node. It prints as `id@host:port`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Partner {
    /// The id by which it is recognised at any address.
    pub id: NodeId,
    /// Its last address.
    pub address: Address,
}

impl Partner {
    /// Parses the printed form.
    #[must_use]
    pub fn parse(text: &str) -> Option<Partner> {
        let (id, address) = text.split_once('@')?;
        let (host, port) = address.rsplit_once(':')?;
        Some(Partner { id: id.parse().ok()?, address: Address::from_fields(host, port)? })
    }
}

impl fmt::Display for Partner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.id, self.address)
    }
}
