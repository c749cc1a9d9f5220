//! Decides whether the node of this host can be the primary. Quorum commit binds a node to the members in its files, and only a
//! restore releases it. That may discard writes, so `join` leaves it to the operator.

use crate::changes::{Rejection, reject};
use crate::deployment::NodeState;

/// Fails if the node would refuse to become the primary, or would wait for an election in which it has no part.
pub(super) fn require_able(own: &NodeState) -> Result<(), Rejection> {
    let Some(status) = &own.status else { return Ok(()) };
    let members = status.members.as_deref();
    let is_alone = members.is_some_and(|members| members == [status.node_id]);
    let is_no_member = members.is_some_and(|members| !members.contains(&status.node_id));
    let cause = if own.info.is_idle() && status.readiness.is_loading() {
        reject!("the node on this host is still loading its data. Try again afterwards");
    } else if own.info.is_idle() && is_no_member {
        "it has the files of a group with quorum commit that it is no member of, such as a backup"
    } else if own.detached_from().is_some() && status.quorum_commit && !is_alone {
        "it has left a group with quorum commit"
    } else if own.follows().is_some() && status.quorum_commit && !is_alone {
        "it is a replica that uses quorum commit"
    } else {
        return Ok(());
    };
    reject!(
        "the node on this host cannot become the primary, because {cause}. To begin a new group with its data, send it \
         `TANIST RESTORE`, or stop it, run `tanist restore --config FILE` and start it; then repeat this command. Do not do \
         that if these hosts already have a group, whose data would be replaced: wait until another host has the primary"
    )
}

#[cfg(test)]
mod tests {
    use super::super::Hosts;
    use super::*;

    #[test]
    fn node_that_is_bound_to_other_members_is_refused() {
        let id = |letter: char| letter.to_string().repeat(40);
        // The node is a. The second column has the members in its log; `None` is a node without quorum commit.
        let cases = [
            ("1 idle log=x", Some("bcd"), "such as a backup"),
            ("1 idle log=x", Some("b"), "such as a backup"),
            ("1 left=2 log=x", Some("bcd"), "has left a group"),
            ("1 left=2", Some(""), "has left a group"),
            ("1 of=2", Some(""), "is a replica that"),
            ("1 idle log=x", Some("abc"), "able"),
            ("1 idle log=x", None, "able"),
            ("1 left=2 log=x", None, "able"),
            ("1 of=2 log=x", Some("a"), "able"),
            ("1 log=x", Some("abc"), "able"),
        ];
        for (text, members, expected) in cases {
            let mut own = Hosts::of(text).own;
            let status = own.status.as_mut().unwrap();
            status.quorum_commit = members.is_some();
            status.members = members
                .filter(|letters| !letters.is_empty())
                .map(|letters| letters.chars().map(|letter| id(letter).parse().unwrap()).collect());
            let result = require_able(&own);
            let result = result.map_or_else(|e| e.to_string(), |()| "able".to_owned());
            assert!(result.contains(expected), "{text}, {members:?}: {result}");
        }
    }
}
