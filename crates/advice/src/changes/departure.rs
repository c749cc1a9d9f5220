//! The conditions under which a member may leave.

use tanist_observation::{Info, QuorumMember};

use super::{Rejection, require};
use crate::deployment::Node;
use crate::rules::quoted;
use crate::{Deployment, Invocation};

/// Returns the `INFO` of the node that the sentinels name. Fails if that does not work as the primary: any other node may then
/// have the only copy of the data, and no member can be removed.
pub fn working_primary(group: &Deployment) -> Result<&Info, Rejection> {
    let status = group.invocation.suggest("status");
    let Some(primary) = group.listed_nodes().first().copied() else {
        return Err(Rejection("the group has no node".to_owned()));
    };
    let name = &primary.member.name;
    let Some(info) = primary.info() else {
        let why = primary.member.failure.as_ref().map_or("", |absence| &absence.text);
        return Err(Rejection(format!(
            "nothing was stopped, because the primary {name} cannot be asked; `{status}` shows what is missing: {why}"
        )));
    };
    require!(
        info.is_primary(),
        "nothing was stopped: {name} does not work as the primary, so another node may have the only copy of the data. \
         `{status}` shows what is missing"
    );
    Ok(info)
}

/// Fails unless the sentinels that stay and reply are a majority of all that stay. They then also reach the quorum, because
/// the removal limits it to that majority.
pub fn require_sentinels(
    replying: usize,
    silent: &[String],
    invocation: &Invocation,
) -> Result<(), Rejection> {
    let all = replying + silent.len();
    require!(
        replying > all / 2,
        "without this host, only {replying} of the {all} remaining sentinels would reply, which is no majority: clients could \
         not find the primary, and no failover would be possible. First start {}, or remove a host that is gone for good with \
         `{}`",
        silent.join(" and "),
        invocation.leave(&["HOST"])
    );
    Ok(())
}

/// Fails if the sentinels that are removed or do not reply could have elected a primary that stays. The removal would replace
/// its data.
pub fn require_no_rival(replying: usize, silent: &[String], gone: usize) -> Result<(), Rejection> {
    require!(
        silent.is_empty() || silent.len() + gone <= replying,
        "nothing was changed: most sentinels do not reply. If only the network is down, they may have another primary, whose \
         writes would be lost. First start {}, or name all hosts that are gone for good in one command",
        silent.join(" and ")
    );
    Ok(())
}

/// Fails if a node would refuse all writes as the primary of `left` replicas.
pub fn require_min_replicas(node: &Node, left: usize) -> Result<(), Rejection> {
    require!(
        node.min_replicas() <= left,
        "{} has `min-replicas-to-write {}`, and would refuse all writes without this node, which leaves {left} replicas. First \
         add a node, or send `CONFIG SET min-replicas-to-write {left}` to each node",
        node.member.name,
        node.min_replicas()
    );
    Ok(())
}

/// Fails if the primary of a group would have too few replicas without the `leaving` node.
pub fn require_replicas(group: &Deployment, leaving: &Info) -> Result<(), Rejection> {
    let (primary, nodes) = (working_primary(group)?, group.listed_nodes());
    let left = primary.replicas.iter().filter(|replica| replica.is_online).count().saturating_sub(1);
    // Any replica can replace a primary that leaves.
    let heirs = match leaving.process.run_id == primary.process.run_id {
        true => &nodes[1..],
        false => &nodes[..usize::from(leaving.is_linked())],
    };
    heirs.iter().try_for_each(|node| require_min_replicas(node, left))
}

/// Fails if the `leaving` node can write its files, and no other one that has the data can. Returns a reason to wait if their
/// files may not be complete yet.
pub fn require_stored_copy(group: &Deployment, leaving: &Info) -> Result<Option<String>, Rejection> {
    let nodes = group.listed_nodes().into_iter().filter_map(|node| Some((&*node.member.name, node.info()?)));
    let copies =
        nodes.filter(|(_, info)| info.process.run_id != leaving.process.run_id && !info.has_lost_link());
    let (faulty, working): (Vec<_>, Vec<_>) = copies.partition(|(_, info)| info.has_disk_fault());
    if leaving.has_disk_fault() || working.iter().any(|(_, info)| !info.is_rewriting()) {
        return Ok(None);
    }
    require!(
        !working.is_empty() || faulty.is_empty(),
        "nothing was changed: no other node can write its files, so this host may have the only stored copy of the data. First \
         repair the disk of {}, or add a host",
        Vec::from_iter(faulty.iter().map(|(name, _)| *name)).join(" or ")
    );
    Ok(working
        .first()
        .map(|(name, _)| format!("nothing was changed: {name} is still writing its append-only file")))
}

fn staying<'m>(members: &'m [QuorumMember], leaving: &[String]) -> Vec<&'m QuorumMember> {
    members.iter().filter(|member| !member.is_lost && !leaving.contains(&member.id)).collect()
}

/// Fails if writes would stop as soon as the members with these ids do.
pub fn require_majority(group: &Deployment, leaving: &[String]) -> Result<(), Rejection> {
    let members = &working_primary(group)?.members;
    let (staying, all) = (staying(members, leaving), members.len());
    require!(
        leaving.is_empty() || staying.len() > all / 2,
        "without this node, only {} of the {all} members of quorum commit would be connected, which is no majority. First add \
         a host, bring back or remove a lost one, or send `CONFIG SET quorum-commit no` to the primary",
        staying.len()
    );
    let is_faulty = |node: &&Node| {
        let mut state = node.state.iter().filter(|state| state.info.has_disk_fault());
        state.any(|state| staying.iter().any(|member| state.has_id(&member.id)))
    };
    let faulty: Vec<&str> = group.nodes.iter().filter(is_faulty).map(|node| &*node.member.name).collect();
    let working = staying.len().saturating_sub(faulty.len());
    require!(
        leaving.is_empty() || working > all / 2,
        "without this node, only {working} of the {all} members of quorum commit could write their files, which is no \
         majority. First repair the disk of {}, or add a host",
        faulty.join(" and ")
    );
    Ok(())
}

/// Fails if the removal of the first of these stopped members could not be committed. It would be in effect nevertheless, so
/// that the return of that node would no longer restore the majority.
pub fn require_commit(name: &str, primary: &Info, leaving: &[String]) -> Result<(), Rejection> {
    if leaving.is_empty() {
        return Ok(());
    }
    let (staying, all, name) =
        (staying(&primary.members, leaving).len(), primary.members.len(), quoted(name));
    require!(
        staying > all.saturating_sub(1) / 2,
        "nothing was changed: only {staying} of the {all} members of quorum commit are connected, which is too few to remove \
         one. First start a missing node. If they are gone for good, send `SENTINEL FAILOVER {name} ACCEPT-LOSS` to a \
         sentinel, which gives up the acknowledged writes that only they have"
    );
    require!(
        primary.quorum.as_ref().is_none_or(|quorum| !quorum.has_lost_witnesses()),
        "nothing was changed: most of the witnesses are missing, so no member can be removed. First start their sentinels. If \
         they are gone for good, send `SENTINEL FAILOVER {name} ACCEPT-LOSS` to a sentinel: the primary then continues with \
         its data"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stopped_member_is_removed_only_if_that_can_be_committed() {
        for (all, connected, may_leave) in
            [(3, 2, true), (3, 1, false), (2, 1, true), (4, 2, true), (5, 2, false)]
        {
            let member =
                |i: usize| QuorumMember { id: i.to_string(), address: None, is_lost: i >= connected };
            let primary = Info { members: (0..all).map(member).collect(), ..Info::default() };
            let result = require_commit("g", &primary, &[(all - 1).to_string()]);
            assert_eq!(result.is_ok(), may_leave, "{connected} of {all}");
        }
    }

    #[test]
    fn minority_removes_hosts_only_if_no_silent_one_stays() {
        for (replying, silent, gone, may_leave) in
            [(2, 1, 2, false), (1, 1, 1, false), (2, 0, 3, true), (2, 1, 1, true)]
        {
            let result = require_no_rival(replying, &vec!["h:1".to_owned(); silent], gone);
            assert_eq!(result.is_ok(), may_leave, "{replying} reply, {silent} do not, {gone} are gone");
        }
    }

    #[test]
    fn sentinels_that_stay_and_reply_must_be_a_majority() {
        let check = |replying, silent| {
            require_sentinels(replying, &vec!["h:1".to_owned(); silent], &Invocation::default())
        };
        for (replying, silent, may_leave) in
            [(1, 0, true), (2, 1, true), (3, 1, true), (1, 1, false), (2, 2, false)]
        {
            assert_eq!(check(replying, silent).is_ok(), may_leave, "{replying} reply, {silent} do not");
        }
        assert!(check(1, 1).unwrap_err().to_string().contains("First start h:1,"));
    }
}
