//! Whether this node of a cluster may run a command: its keys must be in one slot, and the node must own that.
//!
//! The check runs when a command arrives, again at `EXEC`, for blocked clients when the map changes, and for each command of
//! a script.

use super::checks::Verdict;
use super::queue::is_queued;
use crate::clients::session::Session;
use crate::cluster::{ClusterState, viewer};
use crate::command::{Command, Family, Flags};
use crate::error::Error;
use crate::keys;
use crate::node::Node;
use crate::output::Outputs;
use crate::scripting::Rules;
use crate::table::{CommandIndex, Routing};
use tanist_cluster::Route;
use tanist_commands::{parse_int, slot_of_cursor};
use tanist_keyspace::KeyHash;
use tanist_protocol::session::CHANNEL_SLOT;
use tanist_resp::Args;
use tanist_types::{HashSlot, Now};

const CROSS_SLOT: Error = Error::fixed("CROSSSLOT Keys in request don't hash to the same slot");
const UNASSIGNED: Error = Error::fixed("CLUSTERDOWN Hash slot not served");
pub(super) const DOWN: Error = Error::fixed("CLUSTERDOWN The cluster is down");
const VACANT: Error = Error::fixed("CLUSTERDOWN The shard of this slot has no primary");
const UNDECIDED: Error =
    Error::fixed("CLUSTERDOWN This slot is being handed over, and the other shard does not reply");
const NO_MAJORITY: Error =
    Error::fixed("CLUSTERDOWN The primary of this shard does not reach a majority of its members");
pub(super) const FORMING: Error = Error::fixed(
    "CLUSTERDOWN The first replica of this shard is not in sync yet. If it is gone, remove it with CLUSTER FORGET",
);
const READS_ONLY: Error = Error::fixed("CLUSTERDOWN The cluster is down and only accepts read commands");

/// Whether an error sends the client elsewhere. `EXEC` passes it on unchanged.
pub(super) fn is_redirection(error: &Error) -> bool {
    matches!(error.code(), "REDIRECT" | "MOVED" | "ASK" | "CROSSSLOT" | "CLUSTERDOWN")
}

/// Returns the slot of a command's keys, which must also be `known` if that is set.
pub(crate) fn common_slot(
    command: &Command,
    args: Args<'_, '_>,
    known: Option<HashSlot>,
) -> Result<Option<HashSlot>, Error> {
    let (mut slot, mut is_mixed) = (known, false);
    let found = keys::visit(command, args, &mut |key| {
        let next = HashSlot::of(args.at(key.index));
        is_mixed |= *slot.get_or_insert(next) != next;
    });
    match found {
        Some(()) if is_mixed => Err(CROSS_SLOT),
        Some(()) => Ok(slot),
        // The command itself reports its wrong arguments.
        None => Ok(known),
    }
}

impl Node {
    /// Returns what happens to a command that cannot run here now. `hash` is that of its first key, if it is known.
    #[inline]
    pub(super) fn misrouting(
        &self,
        session: &Session,
        (index, command): (CommandIndex, &Command),
        args: Args<'_, '_>,
        hash: Option<KeyHash>,
    ) -> Option<Verdict> {
        let cluster = self.cluster.as_deref()?;
        let slot = match (self.table.routing(index), hash) {
            (Routing::Local, _) => return None,
            (Routing::Cursor, _) => Ok(session.is_routed().then(|| slot_of_cursor(args.at(1)))),
            (Routing::Channels, _) => Ok(session.is_routed().then_some(CHANNEL_SLOT)),
            (Routing::OneKey, Some(hash)) => Ok(Some(HashSlot::at(hash.0))),
            (Routing::OneKey | Routing::Keys, _) => common_slot(command, args, None),
            (Routing::Map, _) => {
                return (cluster.core.awaits_successor(None) || cluster.core.awaits_owner())
                    .then_some(Verdict::Hold);
            }
            (Routing::AllKeys, _) => {
                if self.waits_for_handover(cluster, command) {
                    return Some(Verdict::Hold);
                }
                // Others get `TRYAGAIN` from the command.
                let bounces =
                    session.is_routed() && command.flags.has(Flags::WRITE) && cluster.core.awaits_release();
                return bounces.then_some(Verdict::Refuse(UNDECIDED));
            }
            (Routing::Restricted, _) => slot_of_restricted(cluster, session, command, args),
        };
        match slot {
            Ok(Some(slot))
                if !cluster.core.is_up()
                    || !matches!(cluster.core.route(slot), Route::Here)
                    || self.is_replica() =>
            {
                self.refusal_of_slot(cluster, slot, session, command, args)
            }
            slot => slot.err().map(Verdict::Refuse),
        }
    }

    #[cold]
    fn refusal_of_slot(
        &self,
        cluster: &ClusterState,
        slot: HashSlot,
        session: &Session,
        command: &Command,
        args: Args<'_, '_>,
    ) -> Option<Verdict> {
        // A proxy learns from `EXEC` whether its transaction belongs here. A restored subscription gets its last messages first.
        if session.is_routed() && (session.multi.is_some() && is_queued(command) || session.is_restoring()) {
            return None;
        }
        // Clients wait for the end of `LOADING` without counting attempts.
        if self.is_loading() {
            return Some(Verdict::Refuse(Error::LOADING));
        }
        let down = match (command.family == Family::Pubsub, self.config.cluster_allow_reads_when_down) {
            _ if cluster.is_up_for(session) => None,
            (true, _) => (!self.config.cluster_allow_pubsubshard_when_down).then_some(DOWN),
            (false, true) => self.call_traits(session, command, args).may_write().then_some(READS_ONLY),
            (false, false) => Some(DOWN),
        };
        let is_local = || match command.full_name {
            "ssubscribe" | "sunsubscribe" => cluster.core.is_in_own_shard(slot) && !session.is_routed(),
            "spublish" => self.is_replica() && cluster.core.is_in_own_shard(slot),
            // Tools may name keys that have moved already. Any that are here would replace newer ones, or revive deleted ones.
            "migrate" => {
                cluster.core.is_open(slot)
                    && self.data.slot_len(slot) == 0
                    && !self.data.masks().frozen.contains(slot)
            }
            _ => self.reads_copy(cluster, slot, session) && !self.call_traits(session, command, args).logs(),
        };
        let error = match (cluster.core.route(slot), down) {
            (Route::Unassigned, _) => UNASSIGNED,
            (_, Some(down)) => down,
            (Route::Here, None) if !self.is_replica() => return None,
            _ if is_local() => return None,
            (Route::Here, None) if cluster.vacant_until.is_some() => return Some(Verdict::Hold),
            (Route::Here, None) => VACANT,
            (Route::Held, None) => return Some(Verdict::Hold),
            (Route::Undecided, None) => UNDECIDED,
            (Route::Moved(owner) | Route::Asked(owner), None)
                if cluster.core.awaits_successor(Some(owner.id)) =>
            {
                return Some(Verdict::Hold);
            }
            (Route::Moved(owner), None) => {
                Error::new(viewer(&self.config, session).redirection("MOVED", slot, owner))
            }
            (Route::Asked(owner), None) => {
                Error::new(viewer(&self.config, session).redirection("ASK", slot, owner))
            }
        };
        Some(Verdict::Refuse(error))
    }

    /// Whether a command with [`Routing::AllKeys`] must wait.
    #[cold]
    fn waits_for_handover(&self, cluster: &ClusterState, command: &Command) -> bool {
        match command.flags.has(Flags::WRITE) {
            true => cluster.core.awaits_release() && cluster.core.delays_clients(),
            false => self.transfers.has_snapshot(),
        }
    }

    /// Whether this replica serves a session's reads of a slot.
    fn reads_copy(&self, cluster: &ClusterState, slot: HashSlot, session: &Session) -> bool {
        session.readonly
            && self.is_replica()
            && cluster.core.is_in_own_shard(slot)
            && self.has_copy_of_shard()
    }

    /// The error of a primary without its majority. No cluster client repeats a command after `NOQUORUM`.
    pub(super) fn no_quorum(&self) -> Error {
        if self.cluster.is_some() { NO_MAJORITY } else { Error::NO_QUORUM }
    }

    /// Returns why a script cannot run a command here. A script is never redirected, because it may have written already.
    pub(super) fn misrouting_in_script(
        &self,
        (index, command): (CommandIndex, &Command),
        args: Args<'_, '_>,
        session: &Session,
        rules: &mut Rules,
    ) -> Option<Error> {
        const MIXED: Error =
            Error::fixed("ERR Script attempted to access keys that do not hash to the same slot");
        let cluster = self.cluster.as_deref()?;
        if self.table.routing(index) == Routing::Restricted
            && let Some(error) = restriction(cluster, command, args)
        {
            return Some(error);
        }
        let Ok(slot) = common_slot(command, args, None) else { return Some(MIXED) };
        let slot = slot?;
        // A replica only reads the keys of its shard. If it is read-only, a write fails with another error.
        let would_write = command.flags.has(Flags::WRITE) && !self.config.replica_read_only;
        let reads_copy = || self.is_replica() && !would_write && cluster.core.is_in_own_shard(slot);
        if cluster.core.route(slot) != Route::Here && !reads_copy() {
            return Some(Error::fixed("ERR Attempted to access a non local key in a cluster node"));
        }
        let may_run = self.config.cluster_allow_reads_when_down && !command.flags.has(Flags::WRITE);
        // The failure of another shard must not stop a script or transaction halfway.
        let is_down = if rules.in_transaction {
            session.last_exec.is_cluster_down
        } else {
            !rules.wrote && !cluster.is_up_for(session)
        };
        if is_down && !may_run && command.family != Family::Pubsub {
            return Some(Error::fixed("ERR Script attempted to execute a command while the cluster is down"));
        }
        (!rules.slots.admit(slot)).then_some(MIXED)
    }

    /// Ends the waits of the blocked clients whose commands could no longer run here.
    pub(crate) fn reroute_blocked(&mut self, now: Now, outs: &mut Outputs) {
        for id in self.clients.blocking.sessions() {
            let refusal = || {
                let (session, args) = (self.clients.sessions.get(id)?, self.clients.blocking.command(id)?.0);
                self.misrouting(session, self.resolve(args, self.table.find(args.at(0))).ok()?, args, None)
            };
            if let Some(Verdict::Refuse(error)) = refusal() {
                self.unblock(id, Some(&error), now, outs);
            }
        }
    }
}

#[cold]
fn slot_of_restricted(
    cluster: &ClusterState,
    session: &Session,
    command: &Command,
    args: Args<'_, '_>,
) -> Result<Option<HashSlot>, Error> {
    match &session.multi {
        Some(multi) if command.full_name == "exec" => {
            multi.queue.iter().try_fold(common_slot(command, args, None)?, |slot, queued| {
                common_slot(queued.command, queued.args.as_args(), slot)
            })
        }
        _ if command.full_name.starts_with("tanist|") && cluster.logins.contains_key(&session.id) => Ok(None),
        _ => restriction(cluster, command, args).map_or_else(|| common_slot(command, args, None), Err),
    }
}

/// Returns why a call with [`Routing::Restricted`] is not possible in a cluster.
fn restriction(cluster: &ClusterState, command: &Command, args: Args<'_, '_>) -> Option<Error> {
    let beyond = |word: &[u8]| {
        parse_int(word).is_ok_and(|db| db >= cluster.databases.into()).then_some(Error::DB_OUT_OF_RANGE)
    };
    let pairs = args.iter().zip(args.iter().skip(1));
    match command.full_name {
        "exec" => None,
        "select" => beyond(args.at(1)),
        "move" => beyond(args.at(2)),
        "copy" => pairs.skip(3).filter(|(word, _)| word.eq_ignore_ascii_case(b"DB")).find_map(|(_, db)| beyond(db)),
        "sort" | "sort_ro" => pairs.skip(2).find_map(|(word, pattern)| {
            let option = ["BY", "GET"].into_iter().find(|option| word.eq_ignore_ascii_case(option.as_bytes()))?;
            may_leave_slot(pattern, HashSlot::of(args.at(1))).then(|| {
                Error::new(format!(
                    "ERR {option} option of SORT denied in Cluster mode when keys formed by the pattern may be in different slots."
                ))
            })
        }),
        "swapdb" => Some(Error::fixed("ERR SWAPDB is not allowed in cluster mode")),
        "tanist|restore" => None,
        _ => Some(Error::new(format!("ERR {} not allowed in cluster mode.", command.full_name.replace('|', " ").to_uppercase()))),
    }
}

/// Whether a pattern of `SORT` can name a key in another slot: its hash tag must be complete before its star.
fn may_leave_slot(pattern: &[u8], slot: HashSlot) -> bool {
    let Some(star) = pattern.iter().position(|byte| *byte == b'*') else { return false };
    HashSlot::tag(&pattern[..star]).is_none() || HashSlot::of(&pattern[..star]) != slot
}
