//! Recognises a process that runs with a copy of another node's files.

use crate::{BootCount, Epoch, NodeId, RunId};
use std::fmt;

/// A process of a node, as another node has seen it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Incarnation {
    /// The node.
    pub node: NodeId,
    /// Number of starts in its state file.
    pub boot: BootCount,
    /// The process.
    pub run: RunId,
    /// An epoch that it has accepted durably.
    pub epoch: Epoch,
}

impl Incarnation {
    /// Whether `other` has this node's id, but is neither this process nor a later one with the same files (rule B4).
    #[must_use]
    pub fn rules_out(&self, other: &Incarnation) -> bool {
        other.node == self.node
            && other.run != self.run
            && (other.boot.0 <= self.boot.0 || other.epoch < self.epoch)
    }

    /// Parses the text form.
    #[must_use]
    pub fn parse(text: &str) -> Option<Incarnation> {
        let mut fields = text.splitn(4, ':');
        Some(Incarnation {
            node: fields.next()?.parse().ok()?,
            boot: BootCount(fields.next()?.parse().ok()?),
            run: fields.next()?.parse().ok()?,
            epoch: Epoch(fields.next()?.parse().ok()?),
        })
    }
}

/// Text form: `node:boot:run:epoch`.
impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}:{}", self.node, self.boot.0, self.run, self.epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Rng;

    #[test]
    fn only_later_starts_with_all_epochs_are_the_same_node() {
        let mut rng = Rng::from_seed(1);
        let (node, run) = (NodeId::random(&mut rng), RunId::random(&mut rng));
        let seen = Incarnation { node, boot: BootCount(3), run, epoch: Epoch(5) };
        let next = Incarnation { boot: BootCount(4), run: RunId::random(&mut rng), ..seen };
        assert!(!seen.rules_out(&seen) && !seen.rules_out(&next));
        assert!(seen.rules_out(&Incarnation { boot: BootCount(3), ..next }));
        assert!(seen.rules_out(&Incarnation { epoch: Epoch(4), ..next }));
        assert!(!next.rules_out(&Incarnation { node: NodeId::random(&mut rng), ..seen }));
        assert_eq!(Incarnation::parse(&seen.to_string()), Some(seen));
    }
}
