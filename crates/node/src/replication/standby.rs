//! The search of a standby for the primary of its group.
//!
//! A standby tries one address after the other. Its preconditions (OB3) keep it from copying a node that is not that primary.

use super::{Repl, Source};
use crate::log::Log;
use tanist_config::ServerConfig;
use tanist_replication::{Address, DurableRole, LinkFault, Observer};

/// Which address a standby tries next.
#[derive(Debug, Default)]
pub(super) struct Rotation {
    /// The present address has been tried, and has not worked.
    has_failed: bool,
    /// The address to which the last node has referred.
    referral: Option<Address>,
    /// The present address is such a one. Replicas can refer to each other, so it is not followed further.
    is_referred: bool,
    /// The index of the next known address.
    next: usize,
}

impl Rotation {
    /// Records that the node at the present address is the primary. It is tried first when this connection ends.
    pub(super) fn note_accepted(&mut self) {
        *self = Rotation::default();
    }

    /// Records why a connection has failed.
    pub(super) fn note_fault(&mut self, fault: &LinkFault) {
        match fault {
            // A primary that is cut off from its members accepts a standby, but commits nothing.
            LinkFault::Timeout => self.has_failed = true,
            LinkFault::NotNow(reply) if !self.is_referred => self.referral = Observer::parse_referral(reply),
            _ => {}
        }
    }

    /// Begins an attempt. Returns its address, unless that is the `present` one.
    fn advance(&mut self, present: &Address, known: &[Address]) -> Option<Address> {
        if !std::mem::replace(&mut self.has_failed, true) {
            return None;
        }
        self.is_referred = self.referral.is_some();
        self.referral.take().or_else(|| {
            let mut indexes = (self.next..self.next + known.len()).map(|i| i % known.len());
            let index = indexes.find(|i| known[*i] != *present)?;
            self.next = index + 1;
            Some(known[index].clone())
        })
    }
}

/// Returns the address in `replicaof`, if the configuration is that of a standby.
pub(super) fn configured_address(config: &ServerConfig) -> Option<Address> {
    let at = config.replicaof.as_ref().filter(|_| config.replica_observer)?;
    Some(Address { host: at.host.clone(), port: at.port })
}

impl Repl {
    /// Returns whether this node only observes its group.
    #[inline]
    pub(crate) fn is_standby(&self) -> bool {
        self.settings.standby_of.is_some()
    }

    /// Returns the addresses at which a standby may find its primary, each once.
    pub(crate) fn observed_nodes(&self, log: &Log) -> Vec<Address> {
        let stored = self.election.durable();
        let listed = stored.contacts.standby.iter().flat_map(|record| &record.nodes);
        let members = log.members().into_iter().flat_map(|members| members.nodes());
        let last = if let DurableRole::Replica(primary) = &stored.role { Some(primary) } else { None };
        let all = listed.chain(members.filter_map(|member| member.address.as_ref()));
        let mut nodes = Vec::new();
        for address in all.chain(last).chain(&self.settings.standby_of) {
            if !nodes.contains(address) {
                nodes.push(address.clone());
            }
        }
        nodes
    }

    /// Chooses the address for the next connection of a standby. One whose log is accepted in any case stays.
    pub(super) fn rotate_address(&mut self, log: &Log) {
        let known = self.observed_nodes(log);
        if let Some(up) = self.role.upstream_mut().filter(|up| up.source != Source::Any)
            && let Some(address) = up.rotation.advance(&up.address, &known)
        {
            up.address = address;
        }
    }
}
