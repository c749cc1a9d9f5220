//! ID8: the nodes with which this one has had a replication link, in either direction.
//!
//! Without quorum commit, no node lists the whole group. But a node can only be promoted with a log that it has received over
//! such links, so these lists lead from any node to the last primary.

use tanist_protocol::Partner;

/// Maximum number of stored partners.
const MAX_PARTNERS: usize = 64;

/// The stored partners, the latest ones first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Partners(Vec<Partner>);

impl Partners {
    /// Returns the entries.
    #[must_use]
    pub fn all(&self) -> &[Partner] {
        &self.0
    }

    /// Appends an entry, unless the list is full or has its id.
    pub(crate) fn push(&mut self, partner: Partner) {
        if self.0.len() < MAX_PARTNERS && self.0.iter().all(|known| known.id != partner.id) {
            self.0.push(partner);
        }
    }

    /// Returns the list with the `linked` nodes at their present addresses. They displace the oldest other entries.
    pub(crate) fn with(&self, linked: &[Partner]) -> Partners {
        let mut new = Partners::default();
        linked.iter().for_each(|partner| new.push(partner.clone()));
        if new.0.iter().all(|partner| self.0.contains(partner)) {
            return self.clone();
        }
        self.0.iter().for_each(|partner| new.push(partner.clone()));
        new
    }

    /// Returns the list of the entries for which `stays` returns true.
    pub(crate) fn filtered(&self, stays: impl Fn(&Partner) -> bool) -> Partners {
        Partners(self.0.iter().filter(|partner| stays(partner)).cloned().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_protocol::Address;
    use tanist_types::NodeId;

    fn partner(id: u8, port: u16) -> Partner {
        Partner { id: NodeId::from_bytes([id; 20]), address: Address { host: "h".into(), port } }
    }

    #[test]
    fn moved_partner_has_one_entry_and_reused_address_has_two() {
        let list = Partners::default().with(&[partner(1, 1), partner(2, 2)]).with(&[partner(1, 2)]);
        assert_eq!(list.all(), [partner(1, 2), partner(2, 2)]);
        assert_eq!(list.with(&[partner(2, 2)]), list, "a known link causes no write");
    }

    #[test]
    fn replicas_that_come_and_go_do_not_displace_a_linked_one() {
        let list =
            (1..=200).fold(Partners::default(), |list, id| list.with(&[partner(0, 1), partner(id, 2)]));
        assert_eq!(list.all().len(), MAX_PARTNERS);
        assert_eq!(list.all()[..3], [partner(0, 1), partner(200, 2), partner(199, 2)]);
    }
}
