//! Decides whether the node of this host may become a replica, which replaces its data, and what it must discard first.

use anyhow::{Result, bail, ensure};
use tanist_protocol::Kinship;
use tanist_topology::Endpoint;

use super::plan::{Origin, Plan};
use super::survey::{self, NodeState, Presence, Survey};
use crate::host;

/// What the node must discard before it follows the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Past {
    Nothing,
    /// It has left this group or comes from another one. It must not vote with what it has stored about that time.
    Identity,
    /// Its identity and, at once, its data: the primary has not joined yet, and that host would take the data for the group's.
    Data,
}

impl Past {
    /// Fails if the node has data that is not the group's and may not be discarded.
    pub(super) fn of(own: &NodeState, plan: &Plan, survey: &Survey, may_discard: bool) -> Result<Past> {
        let NodeState { follows, detached_from, has_data, has_replicas, .. } = own;
        let primary = survey.node(&plan.primary).map(|node| &node.state);
        let is_awaited = plan.origin == Origin::Awaited;
        // It comes from another group, which has had more elections than this one.
        let refuses = |primary: &NodeState| {
            own.promised > primary.promised && (may_discard || !own.is_related_to(primary))
        };
        if !has_data && !own.is_linked && primary.is_some_and(refuses) {
            return Ok(Past::Identity);
        }
        if follows.as_ref().is_some_and(|at| plan.is_in_group(at, survey)) {
            if let Some(objection) = own.objection.filter(|_| *has_data && own.is_replica_of(&plan.primary)) {
                ensure!(
                    may_discard,
                    "the node on this host keeps its data, because the primary {} {}. This may be the last copy: make a \
                     backup of it. Use --discard-data if it is not needed",
                    plan.primary,
                    objection.cause()
                );
                return Ok(Past::Identity);
            }
            // The address proves nothing: a reinstalled host may have begun a new group there.
            let copies_it = own.is_replica_of(&plan.primary) && (own.is_linked || own.is_syncing);
            let is_of_group = |primary| own.kinship(primary) == Kinship::Same || own.shares_log_with(primary);
            if !has_data || copies_it || primary.is_none_or(is_of_group) {
                return Ok(Past::Nothing);
            }
            if !may_discard {
                bail!(
                    "the node on this host has data that it has not received from the present primary {}. If that node has \
                     begun a new group after a reinstallation, this may be the last copy: make a backup of it. Use \
                     --discard-data if it is not needed",
                    plan.primary
                );
            }
        }
        // The group at the same addresses may be a new one, or have returned to an earlier state.
        let mut members = survey.nodes.iter().filter(|node| plan.is_in_group(&node.address, survey));
        let returns = members.any(|member| member.state.has_data && member.state.log.contains(&own.log))
            && detached_from
                .as_ref()
                .is_some_and(|host| plan.is_in_group(&Endpoint::new(host, plan.primary.port), survey));
        if *has_data && !returns && !may_discard {
            let hint = if own.is_idle {
                " It has no role yet: if it has just started, try again in a few seconds."
            } else {
                ""
            };
            bail!(
                "the node on this host has data, which it would replace with that of the group.{hint} If the other hosts have \
                 lost theirs, this is the last copy: make a backup of it. Use --discard-data if it is not needed"
            );
        }
        let must_flush =
            *has_data && is_awaited && follows.is_none() && detached_from.is_none() && !has_replicas;
        if must_flush && own.is_idle {
            bail!(
                "the node on this host has no role, so it can only discard its data by copying a primary. Run this command on \
                 the host of {} first",
                plan.primary
            );
        }
        Ok(if must_flush {
            Past::Data
        } else if may_discard || detached_from.is_some() || plan.replaces_own_group && !own.is_linked {
            Past::Identity
        } else {
            Past::Nothing
        })
    }
}

/// Fails if the node has taken part in an election that the chosen primary has missed. The sentinels that name that
/// primary are outdated then. An empty node counts too, because its last writes may have deleted the keys.
pub(super) fn require_no_later_election(own: &NodeState, plan: &Plan, survey: &Survey) -> Result<()> {
    let is_outdated = |primary: &NodeState| own.promised > primary.promised && own.is_related_to(primary);
    if !own.is_linked && survey.node(&plan.primary).is_some_and(|primary| is_outdated(&primary.state)) {
        bail!(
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
pub(super) fn require_no_unused_file(own: &NodeState) -> Result<()> {
    if !own.has_unused_file || own.is_linked || own.has_replicas {
        return Ok(());
    }
    let remedy = "To load it, add `appendonly yes` to the configuration file and restart the node";
    if !own.has_data {
        bail!(
            "the node on this host is empty, but its dir has an append-only file that it has not loaded. {remedy}. Use \
             --discard-data if it is not needed"
        );
    }
    // With a password, it has joined before, and may have turned the file off since.
    if own.is_open {
        bail!(
            "the node on this host has loaded its snapshot, but not the append-only file in its dir, which may have newer \
             data. {remedy}. If it is outdated, move it away and restart the node"
        );
    }
    Ok(())
}

/// Fails if the node is part of another running group. That group would follow it to the data and the epoch of this one.
pub(super) fn require_no_other_group(own: &NodeState, plan: &Plan, survey: &mut Survey) -> Result<()> {
    let is_related = survey.node(&plan.primary).is_some_and(|primary| own.shares_log_with(&primary.state));
    if is_related && !survey.has_other_peers(plan) {
        return Ok(());
    }
    if own.follows.is_none() && !own.has_replicas && own.watchers > 1 && survey.has_other_peers(plan) {
        bail!(
            "sentinels of another group than that of {} monitor the node on this host, and would promote it again. Stop them, \
             or remove that group from them",
            plan.primary
        );
    }
    let remedy = "Run `tanist leave` on this host while its sentinel runs, start tanist-server again, and repeat this command";
    // The link of a node that has just started is not up yet.
    let is_live = |at| own.is_linked || own.has_data && matches!(survey::connect(at), Ok(Presence::Found(_)));
    let mut monitored = survey.own_groups.iter().map(|group| group.primary.address.clone());
    // The other group may know this host by another of its addresses.
    let is_this = |at: Endpoint| {
        host::is_same_member(&at, &plan.this) || at.port == plan.this.port && host::is_local(&at.host)
    };
    match &own.follows {
        Some(at) if !plan.is_in_group(at, survey) && is_live(at) => bail!(
            "the node on this host is a replica of {at}, which runs and is not in the group of {}. {remedy}. If no \
             sentinel monitors {at}, send `TANIST RESTORE FROM {} 0` to the node \
             instead, which detaches it",
            plan.primary,
            at.host
        ),
        None if own.has_replicas && (own.watchers > 0 || monitored.any(is_this)) => bail!(
            "the node on this host is the primary of another group than that of {}, and its replicas would lose their \
             data. {remedy}",
            plan.primary
        ),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::super::scene::Scene;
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
            let mut scene = Scene::of(text);
            let plan = scene.plan().unwrap();
            let results =
                [false, true].map(|discard| Past::of(&scene.own, &plan, &scene.survey, discard).ok());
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
            let mut scene = Scene::of(text);
            let plan = scene.plan().unwrap();
            assert_eq!(
                require_no_later_election(&scene.own, &plan, &scene.survey).is_err(),
                is_refused,
                "{text}"
            );
        }
    }

    #[test]
    fn primary_of_another_group_is_refused_also_while_its_sentinel_is_stopped() {
        for (own, is_refused) in [("; own-view 3", true), ("; stored-view 3 epoch=9", true), ("", false)] {
            let mut scene = Scene::of(&format!("3 log=b replicas; 1 log=a replicas; view 1 epoch=1{own}"));
            let plan = scene.plan().unwrap();
            assert!(plan.follows(), "{own}");
            assert_eq!(
                require_no_other_group(&scene.own, &plan, &mut scene.survey).is_err(),
                is_refused,
                "{own}"
            );
        }
    }

    #[test]
    fn primary_of_another_group_is_refused_under_any_address_of_its_host() {
        let mut scene = Scene::of("3 log=b replicas; 1 log=a replicas; view 1 epoch=1; own-view 3");
        let mut plan = scene.plan().unwrap();
        scene.survey.own_groups[0].primary.address.host = "127.0.0.1".into();
        assert!(require_no_other_group(&scene.own, &plan, &mut scene.survey).is_err());
        plan.this.port += 1;
        assert!(require_no_other_group(&scene.own, &plan, &mut scene.survey).is_ok());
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
            assert_eq!(require_no_unused_file(&Scene::of(own).own).is_err(), is_refused, "{own}");
        }
    }

    #[test]
    fn idle_node_discards_its_data_only_for_a_running_primary() {
        let past = |text| {
            let mut scene = Scene::of(text);
            let plan = scene.plan().unwrap();
            Past::of(&scene.own, &plan, &scene.survey, true).ok()
        };
        assert_eq!(
            ["3 idle log=b", "3 idle log=b; 1 log=a replicas"].map(past),
            [None, Some(Past::Identity)]
        );
    }
}
