//! Decides whether the node of this host may become a replica, which replaces its data, and what it must discard first.

use tanist_observation::{Info, Monitored};
use tanist_protocol::GroupMatch;
use tanist_topology::Endpoint;

use super::{Hosts, Origin, Plan, primary};
use crate::changes::{Rejection, reject, require};
use crate::deployment::NodeState;

/// What the node must discard before it follows the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Past {
    /// It is a member, or has never been in a group.
    Nothing,
    /// It has left this group or comes from another one. It must not vote with what it has stored about that time.
    Identity,
    /// Its identity and, at once, its data: the primary has not joined yet, and that host would take the data for the group's.
    Data,
}

impl Past {
    /// Fails if the node cannot take its role in the plan. `is_followed_up` is whether it follows a node outside the group that
    /// accepts connections.
    pub fn check(
        plan: &Plan,
        hosts: &Hosts,
        may_discard: bool,
        is_followed_up: bool,
    ) -> Result<Past, Rejection> {
        let own = &hosts.own;
        if !may_discard {
            require_no_unused_file(own)?;
            require_no_later_election(own, plan, hosts)?;
        }
        if !plan.follows() {
            return primary::require_able(own).map(|()| Past::Nothing);
        }
        require_no_other_group(own, plan, hosts, is_followed_up)?;
        let past = Past::of(own, plan, hosts, may_discard)?;
        let lists_it = |info: &Info| info.members.iter().any(|member| own.has_id(&member.id));
        // A former member that follows a replica has received its own removal.
        let must_move = !own.info.members.is_empty() && !hosts.follows(own, &plan.primary);
        Ok(match hosts.node(&plan.primary) {
            // A member of the group's quorum commit keeps its identity.
            Some(primary) if lists_it(&primary.info) => Past::Nothing,
            Some(_) if lists_it(&own.info) || must_move => Past::Identity,
            _ => past,
        })
    }

    /// Fails if the node has data that is not the group's and may not be discarded.
    fn of(own: &NodeState, plan: &Plan, hosts: &Hosts, may_discard: bool) -> Result<Past, Rejection> {
        let (follows, detached_from, has_data) = (own.follows(), own.detached_from(), own.has_data());
        let primary = hosts.node(&plan.primary);
        let is_awaited = plan.origin == Origin::Awaited;
        // It comes from another group, which has had more elections than this one.
        let refuses = |primary: &NodeState| {
            own.promised() > primary.promised() && (may_discard || !own.is_related_to(primary))
        };
        if !has_data && !own.info.is_linked() && primary.is_some_and(refuses) {
            return Ok(Past::Identity);
        }
        if follows.as_ref().is_some_and(|at| plan.is_in_group(at, hosts)) {
            if let Some(sync_refusal) =
                own.sync_refusal().filter(|_| has_data && hosts.follows(own, &plan.primary))
            {
                require!(
                    may_discard,
                    "the node on this host keeps its data, because the primary {} {}. This may be the last copy: make a \
                     backup of it. Use --discard-data if it is not needed",
                    plan.primary,
                    sync_refusal.cause()
                );
                return Ok(Past::Identity);
            }
            // The address proves nothing: a reinstalled host may have begun a new group there.
            let copies_it =
                hosts.follows(own, &plan.primary) && (own.info.is_linked() || own.info.is_syncing);
            let is_of_group =
                |primary| own.group_match(primary) == GroupMatch::Same || own.shares_log_with(primary);
            if !has_data || copies_it || primary.is_none_or(is_of_group) {
                return Ok(Past::Nothing);
            }
            if !may_discard {
                reject!(
                    "the node on this host has data that it has not received from the present primary {}. If that node has \
                     begun a new group after a reinstallation, this may be the last copy: make a backup of it. Use \
                     --discard-data if it is not needed",
                    plan.primary
                );
            }
        }
        // The group at the same addresses may be a new one, or have returned to an earlier state.
        let mut members = hosts.nodes.iter().filter(|(at, _)| plan.is_in_group(at, hosts));
        let returns = members.any(|(_, member)| member.has_data() && member.info.log.contains(&own.info.log))
            && detached_from
                .as_ref()
                .is_some_and(|host| plan.is_in_group(&Endpoint::new(host, plan.primary.port), hosts));
        if has_data && !returns && !may_discard {
            let hint = if own.info.is_idle() {
                " It has no role yet: if it has just started, try again in a few seconds."
            } else {
                ""
            };
            reject!(
                "the node on this host has data, which it would replace with that of the group.{hint} If the other hosts have \
                 lost theirs, this is the last copy: make a backup of it. Use --discard-data if it is not needed"
            );
        }
        let must_flush =
            has_data && is_awaited && follows.is_none() && detached_from.is_none() && !own.has_replicas();
        if must_flush && own.info.is_idle() {
            reject!(
                "the node on this host has no role, so it can only discard its data by copying a primary. Run this command on \
                 the host of {} first",
                plan.primary
            );
        }
        Ok(if must_flush {
            Past::Data
        } else if may_discard || detached_from.is_some() || plan.replaces_own_group && !own.info.is_linked() {
            Past::Identity
        } else {
            Past::Nothing
        })
    }
}

/// Fails if the node has taken part in an election that the chosen primary has missed. The sentinels that name that
/// primary are outdated then. An empty node counts too, because its last writes may have deleted the keys.
fn require_no_later_election(own: &NodeState, plan: &Plan, hosts: &Hosts) -> Result<(), Rejection> {
    let is_outdated = |primary: &NodeState| own.promised() > primary.promised() && own.is_related_to(primary);
    if !own.info.is_linked() && hosts.node(&plan.primary).is_some_and(is_outdated) {
        reject!(
            "the node on this host has taken part in a later election than {}, so it may have writes that the other one lacks. \
             If this host is a member, start the service tanist-sentinel here, and wait until the group has a primary. Use \
             --discard-data only if it has run with a copy of the group's data, as in a trial",
            plan.primary
        );
    }
    Ok(())
}

/// Fails if the node is empty only because it has not loaded its append-only file. The group's `appendonly yes` would
/// replace that file.
fn require_no_unused_file(own: &NodeState) -> Result<(), Rejection> {
    if !own.info.has_unused_aof || own.info.is_linked() || own.has_replicas() {
        return Ok(());
    }
    let remedy = "To load it, add `appendonly yes` to the configuration file and restart the node";
    if !own.has_data() {
        reject!(
            "the node on this host is empty, but its dir has an append-only file that it has not loaded. {remedy}. Use \
             --discard-data if it is not needed"
        );
    }
    // With a password, it has joined before, and may have turned the file off since.
    if own.is_open {
        reject!(
            "the node on this host has loaded its snapshot, but not the append-only file in its dir, which may have newer \
             data. {remedy}. If it is outdated, move it away and restart the node"
        );
    }
    Ok(())
}

/// Fails if the node is part of another running group. That group would follow it to the data and the epoch of this one.
fn require_no_other_group(
    own: &NodeState,
    plan: &Plan,
    hosts: &Hosts,
    is_followed_up: bool,
) -> Result<(), Rejection> {
    // The sentinel of this host belongs to another group. The logs do not show that if one group has begun with a copy of the
    // other's data.
    let names_another =
        |group: &Monitored| group.other_sentinels > 0 && !plan.is_in_group(&group.primary.address, hosts);
    let mut members = hosts.views(&plan.name).filter(|other| hosts.has_primary(&other.group, &plan.primary));
    let has_other_peers = hosts.own_groups.iter().any(names_another)
        && members.clone().next().is_some()
        && !members.any(|other| hosts.is_known_to(other));
    let is_related = hosts.node(&plan.primary).is_some_and(|primary| own.shares_log_with(primary));
    if is_related && !has_other_peers {
        return Ok(());
    }
    if own.follows().is_none() && !own.has_replicas() && own.connected_sentinels > 1 && has_other_peers {
        reject!(
            "sentinels of another group than that of {} monitor the node on this host, and would promote it again. Stop them, \
             or remove that group from them",
            plan.primary
        );
    }
    let remedy = "Run `tanist leave` on this host while its sentinel runs, start tanist-server again, and repeat this command";
    // The link of a node that has just started is not up yet.
    let is_live = own.info.is_linked() || own.has_data() && is_followed_up;
    let mut monitored = hosts.own_groups.iter().map(|group| group.primary.address.clone());
    // The other group may know this host by another of its addresses.
    let is_this = |at: Endpoint| {
        hosts.is_same(&at, &plan.this) || at.port == plan.this.port && (hosts.is_local)(&at.host)
    };
    match &own.follows() {
        Some(at) if !plan.is_in_group(at, hosts) && is_live => reject!(
            "the node on this host is a replica of {at}, which runs and is not in the group of {}. {remedy}. If no \
             sentinel monitors {at}, send `TANIST RESTORE FROM {} 0` to the node \
             instead, which detaches it",
            plan.primary,
            at.host
        ),
        None if own.has_replicas() && (own.connected_sentinels > 0 || monitored.any(is_this)) => reject!(
            "the node on this host is the primary of another group than that of {}, and its replicas would lose their \
             data. {remedy}",
            plan.primary
        ),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_data_of_the_group_is_replaced_without_consent() {
        use Past::{Data, Identity, Nothing};
        // The results without and with --discard-data; `None` is a refusal.
        let cases = [
            ("3 open; 1 log=a replicas", Some(Nothing), Identity),
            ("3 log=b; 1 log=a replicas", None, Identity),
            ("3 log=b", None, Data),
            // It is empty, and would refuse the epoch of the primary.
            ("3 promised=2; 1 log=a replicas promised=1", Some(Identity), Identity),
            ("3 of=1 promised=2; 1 log=a replicas promised=1", Some(Identity), Identity),
            ("3 of=1 promised=1; 1 log=a replicas promised=1", Some(Nothing), Nothing),
            // Members repeat the command.
            ("3 of=1 log=a; 1 log=a", Some(Nothing), Nothing),
            ("3 of=1 log=a; 1 log=b after=a", Some(Nothing), Nothing),
            ("3 of=1 log=a syncing; 1 log=c", Some(Nothing), Nothing),
            ("3 of=2 log=a; 2 of=1 log=a; 1 log=a", Some(Nothing), Nothing),
            ("3 of=1 log=a; view 1 replicas=2", Some(Nothing), Nothing),
            // The host of the primary has begun a new group.
            ("3 of=1 log=a; 1 log=new", None, Identity),
            ("3 of=1 log=a; 1", None, Identity),
            ("3 of=2 log=a linked; 2 of=1 log=a; 1 log=new", None, Identity),
            // It follows a listed node that is not in the group.
            ("3 of=2 log=b; 2 log=b; 1 log=a; view 1 seen", None, Identity),
            // Sealed ids decide: after several failovers, and for a group that has begun with a backup of the other one.
            ("3 of=1 log=a group=1; 1 log=c group=1", Some(Nothing), Nothing),
            ("3 of=1 log=a group=1; 1 log=b after=a group=2", None, Identity),
            ("3 of=1 log=a group=1 conflict; 1 log=b after=a group=1", None, Identity),
            // It has left.
            ("3 left=1 log=a; 1 log=c after=a replicas", Some(Identity), Identity),
            ("3 left=2 log=a; 2 of=1 log=a; 1 log=a", Some(Identity), Identity),
            ("3 left=1 log=a; 2 of=1 log=a; view 1 seen", Some(Identity), Identity),
            ("3 left=1 log=a; 1 log=c replicas", None, Identity),
            ("3 left=2 log=a; 2 log=a; 1 log=c; view 1 seen", None, Identity),
            ("3 left=1 log=a; 1 replicas", None, Identity),
            ("3 left=1 log=a", None, Identity),
            ("3 left=1 log=a; 1 log=c ids=a@0,b@100,c@100 replicas", Some(Identity), Identity),
            ("3 left=1 log=a; 1 log=c ids=a@0,b@99,c@100 replicas", None, Identity),
        ];
        for (text, plain, discarding) in cases {
            let scene = Hosts::of(text);
            let plan = scene.plan().unwrap();
            let results = [false, true].map(|discard| Past::of(&scene.own, &plan, &scene, discard).ok());
            assert_eq!(results, [plain, Some(discarding)], "{text}");
        }
    }

    #[test]
    fn node_does_not_follow_a_primary_that_it_has_succeeded() {
        for (text, is_refused) in [
            ("3 idle promised=1 ids=a@0,b@100; 1 idle log=a ids=a@0; view 1 seen", true),
            ("3 of=2 promised=1 log=b after=a; 1 idle log=a; view 1 seen", true),
            ("3 promised=1 ids=x@0,b@100; 1 log=a ids=a@0 replicas", false),
            ("3 of=1 promised=1 log=a; 1 promised=1 log=a replicas", false),
        ] {
            let scene = Hosts::of(text);
            let plan = scene.plan().unwrap();
            assert_eq!(require_no_later_election(&scene.own, &plan, &scene).is_err(), is_refused, "{text}");
        }
    }

    #[test]
    fn primary_of_another_group_is_refused_also_while_its_sentinel_is_stopped() {
        for (own, is_refused) in [("; own-view 3", true), ("; stored-view 3 epoch=9", true), ("", false)] {
            let scene = Hosts::of(&format!("3 log=b replicas; 1 log=a replicas; view 1 epoch=1{own}"));
            let plan = scene.plan().unwrap();
            assert!(plan.follows(), "{own}");
            assert_eq!(
                require_no_other_group(&scene.own, &plan, &scene, false).is_err(),
                is_refused,
                "{own}"
            );
        }
    }

    #[test]
    fn primary_of_another_group_is_refused_under_any_address_of_its_host() {
        let mut scene = Hosts::of("3 log=b replicas; 1 log=a replicas; view 1 epoch=1; own-view 3");
        let mut plan = scene.plan().unwrap();
        scene.own_groups[0].primary.address.host = "127.0.0.1".into();
        assert!(require_no_other_group(&scene.own, &plan, &scene, false).is_err());
        plan.this.port += 1;
        assert!(require_no_other_group(&scene.own, &plan, &scene, false).is_ok());
    }

    #[test]
    fn append_only_file_that_is_not_loaded_counts_as_data() {
        for (own, is_refused) in [
            ("3 unused", true),
            ("3 unused open log=a", true),
            ("3 unused log=a", false),
            ("3", false),
            ("3 unused of=1 linked", false),
        ] {
            assert_eq!(require_no_unused_file(&Hosts::of(own).own).is_err(), is_refused, "{own}");
        }
    }

    #[test]
    fn idle_node_discards_its_data_only_for_a_running_primary() {
        let past = |text| {
            let scene = Hosts::of(text);
            let plan = scene.plan().unwrap();
            Past::of(&scene.own, &plan, &scene, true).ok()
        };
        assert_eq!(
            ["3 idle log=b", "3 idle log=b; 1 log=a replicas"].map(past),
            [None, Some(Past::Identity)]
        );
    }
}
