//! The one decision of a start: the role and the standing of the node (rules T4, T5, B7 and B9).
//!
//! [`Start::decide`] is a pure function of the state file, the loaded files, the configuration and the map. `role/start.rs`
//! collects these, and carries the result out.

use super::{Files, Membership};
use tanist_replication::{Address, DurableRole, PersistentState, Standing};

/// The data files that a start has found.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Found {
    /// None, and the configuration has no persistence.
    NothingStored,
    /// None, because the node has not reached a save point yet.
    NothingSaved,
    /// None, although the node has had some.
    Missing,
    /// A snapshot that the node has not saved.
    Backup,
    /// Any other snapshot, or an append-only file.
    Files,
}

/// The loaded log, compared with the state file.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoadedLog {
    pub(crate) found: Found,
    pub(crate) was_primary: bool,
    pub(crate) is_in_shard: bool,
    /// It lacks what the last full resync has brought.
    pub(crate) precedes_resync: bool,
    /// It is another log than the last process had.
    pub(crate) was_replaced: bool,
}

/// The node's place in the stored map of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ShardAtStart {
    /// There is no map.
    None,
    /// It has never shared its shard with another node.
    Unshared,
    /// The shard has or had other nodes. They may have data that this one has lost, and that no floor shows.
    Shared { may_lack_data: bool },
}

/// The line `replicaof` of the configuration.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Configured {
    Nothing,
    NoOne,
    Primary(Address),
    /// Together with `replica-observer yes`.
    Observed(Address),
}

/// All that a start depends on.
#[derive(Debug)]
pub(crate) struct StartFacts<'a> {
    pub(crate) stored: &'a PersistentState,
    pub(crate) log: LoadedLog,
    pub(crate) files: Files,
    pub(crate) configured: Configured,
    pub(crate) shard: ShardAtStart,
    pub(crate) membership: Membership,
    /// `tanist restore` was run for these files.
    pub(crate) is_restore_requested: bool,
    /// No other node relies on this one, or may have more of its data.
    pub(crate) is_standalone: bool,
    /// No other member of quorum commit can have more.
    pub(crate) may_lead_unelected: bool,
}

/// How a node begins.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum StartRole {
    /// It is a primary without other nodes.
    Standalone,
    /// Its data replaces that of its group.
    Restore,
    /// It serves the backup that an operator has put in place of its files.
    ServeBackup,
    /// It is the only node of its shard.
    LeadShard,
    /// The map or an election assigns its role.
    JoinShard,
    /// It follows the primary in its state file.
    FollowStored(Address),
    /// It follows the primary in its configuration.
    FollowConfigured(Address),
    /// It is a standby, and searches for its primary from this address on.
    Observe(Address),
    /// It asks its sentinels and former replicas, and considers this configured primary.
    Search(Option<Address>),
}

/// The result.
#[derive(Debug)]
pub(crate) struct Start {
    pub(crate) role: StartRole,
    /// The defects of the data, including those in the state file.
    pub(crate) standing: Standing,
}

impl Start {
    /// Decides how a node with these facts begins.
    pub(crate) fn decide(facts: &StartFacts<'_>) -> Start {
        Start { role: role(facts), standing: standing(facts).and(facts.stored.standing) }
    }
}

fn standing(facts: &StartFacts<'_>) -> Standing {
    let StartFacts { stored, log, .. } = facts;
    let is_chosen = log.found == Found::Backup && log.was_primary;
    let is_older = log.precedes_resync && log.found != Found::NothingStored && !is_chosen;
    // A full resync does not replace the files at once. In a shard, files that were put there are no restore.
    let may_be_former_log = !log.was_primary || is_older || log.is_in_shard;
    let may_be_other_log = match log.found {
        Found::Files | Found::Backup => may_be_former_log,
        Found::NothingStored => false,
        // With `pick-policy majority`, the floor of a node without files already keeps it from being elected.
        _ if stored.majority && stored.members().is_none() => false,
        // A first primary that has never saved has lost nothing that a replica can be expected to have on its disk.
        Found::NothingSaved => may_be_former_log,
        Found::Missing => true,
    };
    // With a majority, its floor keeps a node with older files from being elected.
    let is_behind =
        is_older && !stored.majority || facts.shard == ShardAtStart::Shared { may_lack_data: true };
    Standing::with_defects(may_be_other_log && log.was_replaced, is_behind)
}

fn role(facts: &StartFacts<'_>) -> StartRole {
    use {
        Configured::Primary as Named,
        DurableRole::{Idle, Primary, Replica},
    };
    let StartFacts { stored, is_standalone, .. } = *facts;
    let is_assigned = stored.group.is_some();
    match (&stored.role, facts.configured.clone()) {
        _ if facts.is_restore_requested => StartRole::Restore,
        (Replica(last), Configured::Observed(_)) if stored.identity.is_some() => {
            StartRole::Observe(last.clone())
        }
        (_, Configured::Observed(first)) => StartRole::Observe(first),
        _ if matches!(facts.shard, ShardAtStart::Shared { .. }) => StartRole::JoinShard,
        (Replica(primary), Configured::Nothing) => StartRole::FollowStored(primary.clone()),
        // The sentinels' last decision counts more than an older configuration file.
        (Replica(primary), Named(_)) if is_assigned => StartRole::FollowStored(primary.clone()),
        (Replica(_), Named(primary)) => StartRole::FollowConfigured(primary),
        (_, Named(primary)) if is_standalone => StartRole::FollowConfigured(primary),
        (_, Named(primary)) if stored.is_watched() => StartRole::Search(Some(primary)),
        // The configured primary may have become a replica of this node.
        (Primary, Named(primary)) if !stored.peers.replicas().is_empty() => StartRole::Search(Some(primary)),
        (_, Named(primary)) => StartRole::FollowConfigured(primary),
        _ if is_standalone => StartRole::Standalone,
        // A standalone replica is not part of the shard, so it cannot have taken over the slots.
        (Primary | Idle, _) if facts.shard == ShardAtStart::Unshared && !is_assigned => StartRole::LeadShard,
        (Primary, _) if has_backup(facts) => StartRole::ServeBackup,
        _ => StartRole::Search(None),
    }
}

/// Returns whether an operator has changed the files of a primary in order to go back to earlier data.
fn has_backup(facts: &StartFacts<'_>) -> bool {
    let is_watched = facts.stored.is_watched();
    match facts.files {
        // A file can be replaced by mistake, so other members give up committed writes only on request.
        Files::Replaced => facts.may_lead_unelected || !is_watched && facts.membership == Membership::Unknown,
        Files::Cut => !is_watched && facts.membership == Membership::None,
        Files::Own | Files::Complete | Files::WithoutState => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    /// Takes the next digit of `number` as the index of a value.
    fn take<T: Clone>(number: &mut usize, values: &[T]) -> T {
        let value = values[*number % values.len()].clone();
        *number /= values.len();
        value
    }

    /// Calls `check` for each combination of the inputs.
    fn for_each_start(check: impl Fn(&StartFacts<'_>, Start)) {
        let at = |port| Address { host: String::new(), port };
        let mut stored = PersistentState::fresh(&mut Rng::from_seed(1));
        for mut number in 0.. {
            let n = &mut number;
            let [is_restore_requested, is_standalone, precedes_resync, was_replaced, is_assigned, majority] =
                [(); 6].map(|()| take(n, &[false, true]));
            (stored.group, stored.majority) = (is_assigned.then(String::new), majority);
            stored.role = take(n, &[DurableRole::Primary, DurableRole::Idle, DurableRole::Replica(at(1))]);
            stored.peers = tanist_replication::Peers::new(Vec::new(), vec![at(3); take(n, &[0, 1])], None);
            let found = take(
                n,
                &[Found::NothingStored, Found::NothingSaved, Found::Missing, Found::Backup, Found::Files],
            );
            let [sound, lacking] = [false, true].map(|may_lack_data| ShardAtStart::Shared { may_lack_data });
            let shard = take(n, &[ShardAtStart::None, ShardAtStart::Unshared, sound, lacking]);
            let membership = take(
                n,
                &[
                    Membership::None,
                    Membership::Unknown,
                    Membership::Alone,
                    Membership::Learner,
                    Membership::Member,
                ],
            );
            let (was_primary, is_in_shard) =
                (stored.role == DurableRole::Primary, [sound, lacking].contains(&shard));
            let facts = StartFacts {
                stored: &stored,
                log: LoadedLog { found, was_primary, is_in_shard, precedes_resync, was_replaced },
                files: take(
                    n,
                    &[Files::Own, Files::Complete, Files::Cut, Files::Replaced, Files::WithoutState],
                ),
                configured: take(n, &[Configured::Nothing, Configured::NoOne, Configured::Primary(at(2))]),
                may_lead_unelected: matches!(membership, Membership::None | Membership::Alone),
                shard,
                membership,
                is_restore_requested,
                is_standalone,
            };
            if number > 0 {
                return;
            }
            check(&facts, Start::decide(&facts));
        }
    }

    #[test]
    fn node_that_others_rely_on_leads_at_once_only_for_an_operator() {
        for_each_start(|facts, start| {
            assert_eq!(start.role == StartRole::Restore, facts.is_restore_requested);
            let is_allowed = match start.role {
                StartRole::Standalone => {
                    facts.is_standalone && !matches!(facts.configured, Configured::Primary(_))
                }
                StartRole::ServeBackup => {
                    matches!(facts.files, Files::Replaced | Files::Cut)
                        && facts.log.was_primary
                        && !matches!(facts.membership, Membership::Member | Membership::Learner)
                }
                StartRole::LeadShard => facts.shard == ShardAtStart::Unshared && facts.stored.group.is_none(),
                StartRole::FollowConfigured(_) => facts.is_standalone || facts.stored.group.is_none(),
                StartRole::FollowStored(_) | StartRole::Search(_) => !facts.log.is_in_shard,
                StartRole::Restore | StartRole::JoinShard => true,
                StartRole::Observe(_) => matches!(facts.configured, Configured::Observed(_)),
            };
            assert!(is_allowed, "{start:?} {facts:?}");
        });
    }

    #[test]
    fn standing_is_lowered_for_lost_or_former_files_but_not_for_a_plain_restart() {
        for_each_start(|facts, Start { standing, .. }| {
            let log = facts.log;
            let is_plain = log.found == Found::NothingStored || !log.was_replaced && !log.precedes_resync;
            if is_plain && !log.is_in_shard {
                assert_eq!(standing, Standing::Regular, "{facts:?}");
            }
            let is_lost = log.found == Found::Missing && !facts.stored.majority;
            if log.was_replaced && (is_lost || log.found == Found::Files && !log.was_primary) {
                assert!(standing.is_blank(), "{facts:?}");
            }
            if log.precedes_resync && log.found == Found::Files && !facts.stored.majority {
                assert!(standing.is_behind(), "{facts:?}");
            }
        });
    }
}
