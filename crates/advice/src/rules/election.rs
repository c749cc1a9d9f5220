//! Finds a group that has no working primary, and no node that its sentinels may elect.

use tanist_protocol::{NodeRole, Partner};
use tanist_recovery::{Obstacle, trust};

use super::quoted;
use crate::case::Case;
use crate::choice::Group;
use crate::deployment::is_loopback;

/// Returns why the sentinels would elect no node because of their own records, and what ends that.
pub(super) fn mismatch(case: &Case<'_>) -> Option<(String, String)> {
    let name = quoted(&case.deployment.name);
    case.monitored().and_then(|_| missing_id(case, &name)).or_else(|| split_address(case, &name))
}

/// Returns why no node that replies may be elected, and what ends the wait for an operator.
pub(super) fn deadlock(case: &Case<'_>) -> Option<(String, String)> {
    let (nodes, name) = (case.monitored()?, quoted(&case.deployment.name));
    let group = Group { case, nodes, primary: nodes[0] };
    // Only the sentinels can tell whether they have a record, and which nodes they reach.
    let partners = case.running_sentinels().find_map(|(_, state)| state.group.missing_partners.as_ref());
    let partners = partners.filter(|_| !group.works());
    let obstacle = group.deadlock().or(partners.map(|_| Obstacle::MissingPartners));
    let (obstacle, mut fix) = obstacle.and_then(|why| Some((why, why.remedy_for(Some(&name))?)))?;
    let mut evidence = format!("no node may be elected: {obstacle}");
    if let Some(partners) = partners.filter(|_| obstacle == Obstacle::MissingPartners) {
        let missing = partners.split(',').filter_map(Partner::parse);
        let names =
            Vec::from_iter(missing.map(|it| format!("node {:.8} at {}", it.id.to_string(), it.address)));
        evidence = format!("{evidence} ({})", names.join(", "));
    }
    // The sentinels monitor a former replica, so they have only the addresses from before its restart.
    let is_former_replica =
        nodes[0].status().is_some_and(|s| s.role == NodeRole::Idle && s.primary.is_some());
    if partners.is_some() || is_former_replica {
        fix += &format!(
            " If a missing node runs at a new address, send `SENTINEL LEARN {name} <host> <port>` to each sentinel instead."
        );
    }
    let with_other_data = case.running().filter(|(_, state)| {
        state
            .status
            .as_ref()
            .is_some_and(|own| !trust::has_data_of_group(own) && (state.has_data() || own.log_end.pos.0 > 0))
    });
    // `ACCEPT-LOSS` would compare the offsets of unrelated logs.
    if obstacle == Obstacle::Blank && with_other_data.count() > 1 {
        "Several nodes have files that come from no group of Tanist, so nothing shows which are the newest. Copy them to a \
         safe place, and send `TANIST RESTORE` to the node with the right data, such as the former primary. The other nodes \
         then replace theirs."
            .clone_into(&mut fix);
    } else if case.deployment.may_be_cut_off() {
        fix += " But first run this command on the hosts that do not reply: they may have elected another primary.";
    }
    if case.deployment.sentinels.iter().any(|sentinel| case.deployment.is_gone(&sentinel.member)) {
        fix += " Also start the missing sentinels if you can.";
    }
    let unused = case.running().filter(|(_, state)| state.info.has_unused_aof);
    let unused = Vec::from_iter(unused.map(|(node, _)| node.member.name.as_str())).join(", ");
    if unused.is_empty() {
        return Some((evidence, fix));
    }
    Some((
        format!("the append-only file of {unused} was not loaded, and may have the missing writes"),
        format!(
            "If it was in use until the restart, write `appendonly yes` into the configuration file and restart the node; do \
             not set it at run time, which only sets the file aside. Otherwise, {evidence}. {fix}"
        ),
    ))
}

/// Checks that the sentinels reach a node with the id of their group.
fn missing_id(case: &Case<'_>, group: &str) -> Option<(String, String)> {
    let id = case.running_sentinels().find_map(|(_, state)| state.group.missing_id.as_ref())?;
    Some((
        format!(
            "the sentinels name no primary, because no node that replies has the id of their group, {id}"
        ),
        format!(
            "Start a node that has the former data. If that is gone, or you want the data at the primary's address instead, \
             send `SENTINEL RESET {group}` to each sentinel."
        ),
    ))
}

/// Checks that enough sentinels have the same address for a primary that they take for down. Their reports and votes name that
/// address, and a loopback address means another node on each host.
fn split_address(case: &Case<'_>, group: &str) -> Option<(String, String)> {
    let nodes = case.monitored()?;
    let (local, others): (Vec<_>, Vec<_>) =
        case.running_sentinels().partition(|(_, state)| is_loopback(&state.group.primary.address.host));
    let ((sentinel, own), (_, other)) = (local.first()?, others.first()?);
    let needed = other.group.quorum.max(tanist_topology::majority(other.group.sentinels()));
    if (Group { case, nodes, primary: nodes[0] }).works() || local.len().max(others.len()) >= needed {
        return None;
    }
    let (name, own, usual) =
        (&sentinel.member.name, &own.group.primary.address, &other.group.primary.address);
    Some((
        format!(
            "no node is elected: the sentinel {name} monitors the primary as {own} and others as {usual}, so they cannot agree"
        ),
        format!(
            "Stop that sentinel, write {} into the line `sentinel monitor {group}` of its file, and start it again.",
            usual.host
        ),
    ))
}
