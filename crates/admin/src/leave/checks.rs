//! The conditions under which a host may leave. They are checked before the first change.

use std::io::ErrorKind;

use anyhow::{Context, Result, bail};
use tanist_metrics::QuorumStatus;
use tanist_protocol::NodeRole;
use tanist_topology::Endpoint;

use crate::client::{Client, Fields, Lookup, fields};
use crate::diagnosis::{QuorumMember, has_disk_fault};
use crate::remote::Group;
use crate::sentinels::{PASSWORD_HINT, USER_HINT};
use crate::suggest::Access;

/// Fails unless the sentinels that stay and reply are a majority of all that stay. They then also reach the quorum, because
/// the removal limits it to that majority.
pub(super) fn require_sentinels(replying: usize, silent: &[String], access: &Access) -> Result<()> {
    let all = replying + silent.len();
    if replying <= all / 2 {
        bail!(
            "without this host, only {replying} of the {all} remaining sentinels would reply, which is no majority: clients \
             could not find the primary, and no failover would be possible. First start {}, or remove a host that is gone \
             for good with `{}`",
            silent.join(" and "),
            access.suggest("leave HOST")
        );
    }
    Ok(())
}

/// Fails if the sentinel would refuse to change its lists.
pub(super) fn require_permission(sentinel: &mut Client, address: &str) -> Result<()> {
    // No group has a comma in its name.
    match sentinel.request(&["SENTINEL", "RESET", ","]) {
        Err(e) if e.kind() == ErrorKind::PermissionDenied => {
            bail!("sentinel {address}: {e} {PASSWORD_HINT}{USER_HINT}")
        }
        result => result.map(drop).with_context(|| format!("sentinel {address}")),
    }
}

/// Fails if the node that the sentinels name does not work as the primary. Any other node may then have the only copy of
/// the data, and no member can be removed.
pub(super) fn info_of_primary(group: &mut Group) -> Result<Fields> {
    let primary = group.primary()?.to_string();
    let info = group.node_account.connect(&primary).and_then(|mut node| Ok(node.info("replication")?));
    let info = info.with_context(|| {
        let status = group.access.suggest("status");
        format!("nothing was stopped, because the primary {primary} cannot be asked; `{status}` shows what is missing")
    })?;
    if info.text("role") != "master" || info.text("tanist_role") == NodeRole::Idle.word() {
        bail!(
            "nothing was stopped: {primary} does not work as the primary, so another node may have the only copy of the data. \
             `{}` shows what is missing",
            group.access.suggest("status")
        );
    }
    Ok(info)
}

/// Returns the members of quorum commit; none if the group does not use it.
pub(super) fn quorum_members(group: &mut Group) -> Result<Vec<QuorumMember>> {
    Ok(QuorumMember::all(&info_of_primary(group)?))
}

/// Fails if the removal of a stopped node would need witnesses that are missing.
pub(super) fn require_witnesses(group: &mut Group) -> Result<()> {
    let info = info_of_primary(group)?;
    if QuorumStatus::read(|name| info.get(name).map(String::as_str))
        .is_some_and(|quorum| quorum.has_lost_witnesses())
    {
        bail!(
            "nothing was changed: most of the witnesses are missing, so no member can be removed. First start their sentinels. \
             If they are gone for good, send `SENTINEL FAILOVER {} ACCEPT-LOSS` to a sentinel: the primary then continues with \
             its data",
            group.name
        );
    }
    Ok(())
}

/// Fails if the primary would have fewer replicas than `min-replicas-to-write` without this node.
pub(super) fn require_replicas(group: &mut Group, node: &mut Client, is_primary: bool) -> Result<()> {
    if !is_primary && node.info("replication")?.text("master_link_status") != "up" {
        return Ok(());
    }
    let primary = group.primary()?;
    let info = group.node_account.connect(&primary.to_string())?.info("replication")?;
    let left = info.values().filter(|line| line.contains(",state=online,offset=")).count().saturating_sub(1);
    // Any replica can replace a primary that leaves.
    for address in if is_primary { group.listed("REPLICAS")? } else { vec![primary] } {
        let Ok(mut client) = group.node_account.connect(&address.to_string()) else { continue };
        let config = fields(&client.call(&["CONFIG", "GET", "min-replicas-*"])?);
        let needed = config.number("min-replicas-to-write");
        if needed > left && config.number("min-replicas-max-lag") > 0 {
            bail!(
                "without this node, the primary would refuse all writes: {address} has `min-replicas-to-write {needed}`, and the \
                 number of replicas would be {left}. First add a host, or send `CONFIG SET min-replicas-to-write {left}` to each \
                 node"
            );
        }
    }
    Ok(())
}

/// Fails if the sentinels that are removed or do not reply could have elected a primary that stays. The removal would replace
/// its data.
pub(super) fn require_no_rival(replying: usize, silent: &[String], gone: usize) -> Result<()> {
    if !silent.is_empty() && silent.len() + gone > replying {
        bail!(
            "nothing was changed: most sentinels do not reply. If only the network is down, they may have another primary, \
             whose writes would be lost. First start {}, or name all hosts that are gone for good in one command",
            silent.join(" and ")
        );
    }
    Ok(())
}

/// Fails if the `node` that leaves can write its files, and no other one that has the data can. Returns a reason to wait if
/// their files may not be complete yet.
pub(super) fn require_stored_copy(group: &mut Group, node: &mut Client) -> Result<Option<String>> {
    let own = node.info("default")?;
    if has_disk_fault(&own) {
        return Ok(None);
    }
    let (mut faulty, mut writing) = (Vec::new(), None);
    for address in group.listed("REPLICAS")?.into_iter().chain([group.primary()?]) {
        let address = address.to_string();
        let info = group.node_account.connect(&address).and_then(|mut other| Ok(other.info("default")?));
        let Ok(info) = info else { continue };
        if info.text("run_id") == own.text("run_id") || info.text("master_link_status") == "down" {
            continue;
        } else if has_disk_fault(&info) {
            faulty.push(address);
        } else if info.number("aof_rewrite_in_progress") + info.number("aof_rewrite_scheduled") > 0 {
            writing = Some(format!("nothing was changed: {address} is still writing its append-only file"));
        } else {
            return Ok(None);
        }
    }
    if writing.is_none() && !faulty.is_empty() {
        bail!(
            "nothing was changed: no other node can write its files, so this host may have the only stored copy of the data. \
             First repair the disk of {}, or add a host",
            faulty.join(" or ")
        );
    }
    Ok(writing)
}

/// Fails if writes would stop as soon as these nodes do.
pub(super) fn require_majority(group: &Group, members: &[QuorumMember], leaving: &[String]) -> Result<()> {
    if leaving.is_empty() {
        return Ok(());
    }
    let connected = || members.iter().filter(|member| !member.is_lost && !leaving.contains(&member.id));
    let staying = connected().count();
    if staying <= members.len() / 2 {
        bail!(
            "without this node, only {staying} of the {} members of quorum commit would be connected, which is no majority. \
             First add a host, bring back or remove a lost one, or send `CONFIG SET quorum-commit no` to the primary",
            members.len()
        );
    }
    let is_faulty = |address: &String| {
        let info = group.node_account.connect(address).and_then(|mut node| Ok(node.info("default")?));
        info.is_ok_and(|info| has_disk_fault(&info))
    };
    let addresses = connected().filter_map(|member| member.address.as_ref().map(Endpoint::to_string));
    let faulty: Vec<String> = addresses.filter(is_faulty).collect();
    let working = staying - faulty.len();
    if working <= members.len() / 2 {
        bail!(
            "without this node, only {working} of the {} members of quorum commit could write their files, which is no \
             majority. First repair the disk of {}, or add a host",
            members.len(),
            faulty.join(" and ")
        );
    }
    Ok(())
}

/// Fails if the removal of the first of these stopped nodes could not be committed. It would be in effect nevertheless, so that
/// the return of that node would no longer restore the majority.
pub(super) fn require_commit(name: &str, members: &[QuorumMember], leaving: &[String]) -> Result<()> {
    let staying = members.iter().filter(|member| !member.is_lost && !leaving.contains(&member.id)).count();
    if !leaving.is_empty() && staying <= (members.len() - 1) / 2 {
        bail!(
            "nothing was changed: only {staying} of the {} members of quorum commit are connected, which is too few to remove \
             one. First start a missing node. If they are gone for good, send `SENTINEL FAILOVER {name} ACCEPT-LOSS` to a \
             sentinel, which gives up the acknowledged writes that only they have",
            members.len()
        );
    }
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
            let members: Vec<_> = (0..all).map(member).collect();
            let result = require_commit("g", &members, &[(all - 1).to_string()]);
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
            require_sentinels(replying, &vec!["h:1".to_owned(); silent], &Access::default())
        };
        for (replying, silent, may_leave) in
            [(1, 0, true), (2, 1, true), (3, 1, true), (1, 1, false), (2, 2, false)]
        {
            assert_eq!(check(replying, silent).is_ok(), may_leave, "{replying} reply, {silent} do not");
        }
        assert!(check(1, 1).unwrap_err().to_string().contains("First start h:1,"));
    }
}
