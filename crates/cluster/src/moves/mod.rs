//! Moves slots with their keys to another shard (rules HO1 to HO10 in `docs/internals/invariants.md`).
//!
//! An operator starts a *job*, which the primary of the source divides into *hand-overs*. Each one has these steps, and each
//! word in capitals is an entry in the log of a shard:
//!
//! ```text
//! source                                      target
//!   offers the slots                    ->      COPYING, deletes its old keys, accepts
//!   sends a snapshot and the changes    ->      appends them to its log
//!   holds the commands, sends the end   ->      READY, reports that when it is committed
//!   RELEASED, redirects the commands
//!   reports that when it is committed   ->      GAINED, serves the slots
//!   GONE, hides the keys                <-      claims the slots and reports that, when it is durable
//!   deletes the keys                    <-      reports that its files have them
//! ```
//!
//! The commit of the release decides the hand-over. Up to that step it needs one connection, and ends with it. The later
//! steps follow from the logs, so the successors of both primaries complete them.
//!
//! - `ledger`: the entries; `message`: the messages; `store`: the data node.
//! - `export` and `import`: the steps on the connection; `decision`: the later ones.
//! - `kept`: the wait for a snapshot of the target; `purge`: deleting keys.
//! - `jobs` and `open_slots`: the commands of operators; `routes`: what clients get; `coverage`: backups.

mod coverage;
mod decision;
mod export;
mod import;
mod jobs;
mod kept;
mod ledger;
mod message;
mod open_slots;
mod purge;
mod routes;
mod store;

use crate::bus::{Action, LinkId};
use crate::claims::Claims;
use crate::cluster::Cluster;
use crate::message::Message;
use decision::Confirmation;
use export::Export;
use import::{Import, Offered};
use jobs::Jobs;
use kept::Reminder;
use ledger::{Ledger, Side};
use message::Safety;
use open_slots::OpenSlot;
use purge::Purge;
use routes::Wait;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;
use tanist_types::{HashSlot, LogPos, Mono, NodeId, Now, SlotSet};

pub use coverage::{Coverage, Mismatch};
pub use jobs::{Direction, Job, JobId, JobState};
pub(crate) use ledger::Kept;
pub use ledger::gained_slots;
pub(crate) use message::{Notice, Transfer, parse_message};
pub use store::{Progress, Snapshots, Store, Work};

/// Time between two repetitions of a notice.
const REMINDER: Duration = Duration::from_millis(100);
/// How long a job waits for an obstacle to disappear, such as a replica that is not in sync.
const PATIENCE: Duration = Duration::from_secs(10);
/// The reason for an abort if a node has not been able to write for that long.
const HELD_WRITES: &str = "its writes are paused, or wait for its disk";
/// Maximum number of bytes that the source has sent and the target's replicas have not applied.
const WINDOW: u64 = 256 << 10;
/// Maximum number of notices that wait. Further ones are dropped, and their senders repeat them.
const MAX_NOTICES: usize = 256;

/// The effect of an entry of the ledger.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LedgerChange {
    /// The shard has received slots, whose source is about to delete their keys.
    SlotsGained,
    /// Any other step of a hand-over.
    Other,
}

/// The state of this node's moves.
#[derive(Debug, Default)]
pub(crate) struct Moves {
    ledger: Ledger,
    /// The files have a ledger from before Redis or Valkey ran on them, which the next entry of the log must end.
    has_void_ledger: bool,
    /// The slots of the last loaded snapshot that have not left since. After a restore, the ledger lacks their arrival.
    loaded_slots: SlotSet,
    /// The last reminder of each source. A node that restarts gets it before it is the primary again.
    reminders: BTreeMap<NodeId, Reminder>,
    jobs: Jobs,
    term: Term,
}

/// The state that ends when this node stops being the primary.
#[derive(Debug, Default)]
struct Term {
    export: Option<Box<Export>>,
    import: Option<Box<Import>>,
    /// The offers that wait for the running import, oldest first.
    offers: VecDeque<Offered>,
    /// The slots that this node serves but does not claim yet, and the end of the entry that must be durable first.
    unclaimed: Option<(SlotSet, LogPos)>,
    /// The end of the last entry of the ledger that this node has appended.
    written: Option<LogPos>,
    /// The voters and owners that were pinged after that entry, in place of a replica that is not connected.
    asked: BTreeSet<NodeId>,
    /// The slots that `CLUSTER DELSLOTS` has given up, until the log has that.
    unlogged: Claims,
    inbox: VecDeque<(NodeId, Notice)>,
    /// The replies that are true only when the log is committed up to `written`.
    denials: Vec<(NodeId, Notice)>,
    confirmation: Option<Confirmation>,
    next_reminder: Mono,
    next_kept_notice: Mono,
    wait: Wait,
    purge: Purge,
    open_slots: BTreeMap<HashSlot, OpenSlot>,
    /// The slots that were opened for an import and have not arrived. A tool may repeat its commands after they have closed.
    awaited_slots: SlotSet,
    /// Whether a slice can run at once.
    has_work: bool,
}

impl Moves {
    #[inline]
    pub(crate) fn deadline(&self) -> Mono {
        if self.term.has_work { Mono::ZERO } else { Mono::NEVER }
    }
}

impl Cluster {
    /// The ledger of this node's shard.
    fn ledger(&self) -> &Ledger {
        static EMPTY: Ledger = Ledger::EMPTY;
        if self.moves.ledger.shard == Some(self.map.own.shard) { &self.moves.ledger } else { &EMPTY }
    }

    /// Returns the ledger for a snapshot; `None` if the shard has never moved slots.
    #[must_use]
    pub fn encode_ledger(&self) -> Option<String> {
        self.moves.ledger.encode()
    }

    /// Replaces the ledger by that of a snapshot, because the data was replaced.
    pub fn load_ledger(&mut self, text: Option<&[u8]>, now: Now) {
        self.moves.ledger = Ledger::EMPTY;
        self.apply(text.and_then(Ledger::parse).unwrap_or_default(), now);
    }

    /// Gives up the loaded ledger. The map is that of Redis or Valkey, which may have moved slots since.
    pub(crate) fn void_ledger(&mut self) {
        self.moves.has_void_ledger = std::mem::take(&mut self.moves.ledger).shard.is_some();
        self.bus.actions.push(Action::Masked);
    }

    /// HO10: adapts the ledger of a backup that was loaded at this start to the map.
    pub fn confine_restored_ledger(&mut self) {
        if !self.has_started() {
            let claims =
                self.map.own.claims.iter().filter(|(slot, claim)| !self.map.is_taken(*slot, Some(*claim)));
            let mut own = Claims::new();
            own.change(claims.map(|(slot, claim)| (slot, Some(claim))));
            self.moves.ledger.confine(&own);
            self.map.kept.clear();
        }
    }

    /// Applies the body of a note in another node's log or in a file. Returns `None` if it is malformed.
    pub fn apply_ledger_entry(&mut self, body: &[u8], now: Now) -> Option<LedgerChange> {
        let entry = Ledger::parse_body(body)?;
        let change = if entry.gained.is_empty() { LedgerChange::Other } else { LedgerChange::SlotsGained };
        self.apply(entry, now);
        Some(change)
    }

    fn apply(&mut self, entry: Ledger, now: Now) {
        let changes_owners = !entry.gained.is_empty() || !entry.gone.is_empty();
        self.moves.loaded_slots = self.moves.loaded_slots.without(&entry.gone.slots());
        self.moves.ledger.apply(entry);
        self.moves.has_void_ledger = false;
        self.store_kept();
        self.bus.actions.push(Action::Masked);
        if changes_owners && self.adopt_ledger() {
            self.bus.actions.push(Action::SlotsLost);
            self.changed(now);
        }
    }

    /// Makes the claims of this node agree with the ledger, if it is the primary. The map may lack what its predecessor has
    /// logged. Returns whether they have changed.
    pub(crate) fn adopt_ledger(&mut self) -> bool {
        let Moves { ledger, term, .. } = &self.moves;
        let is_due = ledger.shard == Some(self.map.own.shard) && self.has_started() && self.leads();
        let none = Claims::new();
        is_due && self.map.adopt(if term.unclaimed.is_some() { &none } else { &ledger.gained }, &ledger.gone)
    }

    /// Records that an operator has removed slots, so that the ledger does not claim them again.
    pub(crate) fn give_up_gained(&mut self, slots: &SlotSet) {
        if let Some(generation) = self.ledger().gained.highest(slots).filter(|_| self.leads()) {
            let gone = Claims::of(slots.iter().map(|slot| {
                let claim = self.map.own.claims.get(slot).map(|claim| claim.min(generation));
                (tanist_types::SlotRange { first: slot, last: slot }, claim)
            }));
            self.moves.ledger.gone.raise(&gone);
            self.moves.term.unlogged.raise(&gone);
        }
    }

    /// Appends a change of the ledger to the log, and applies it.
    fn write_ledger(&mut self, store: &mut dyn Store, now: Now, change: impl FnOnce(&mut Ledger)) {
        let mut entry = self.ledger().next_entry(self.map.own.shard);
        change(&mut entry);
        let term = &mut self.moves.term;
        entry.gone.raise(&std::mem::take(&mut term.unlogged));
        term.written = entry.encode().map(|text| store.append(&text));
        term.asked.clear();
        if store.has_file() {
            store.request_sync();
        }
        (term.next_reminder, term.purge) = (Mono::ZERO, Purge::default());
        store.request_acks();
        self.apply(entry, now);
    }

    /// Whether [`Cluster::advance_moves`] has anything to do.
    #[inline]
    #[must_use]
    pub fn has_moves(&self) -> bool {
        let Moves { ledger, reminders, jobs, term, has_void_ledger, .. } = &self.moves;
        let has_reminders = !reminders.is_empty() || !self.map.kept.is_empty();
        (!ledger.is_at_rest() || *has_void_ledger || has_reminders) && self.member.is_primary
            || !jobs.running.is_empty()
            || term.import.is_some()
            || term.unclaimed.is_some()
            || term.confirmation.is_some()
            || term.has_work
            || !(term.offers.is_empty() && term.inbox.is_empty() && term.denials.is_empty())
            || !term.unlogged.is_empty()
    }

    /// Continues all moves as far as possible. Call it after each step of the node.
    pub fn advance_moves(&mut self, store: &mut dyn Store, work: Work, now: Now) {
        if !store.is_primary() || !self.leads() {
            return self.stop_moves("this node is not the primary of its shard", now);
        }
        self.moves.term.has_work = false;
        if store.may_write() {
            if std::mem::take(&mut self.moves.has_void_ledger) {
                // The entry of another shard replaces the whole ledger wherever the log is applied.
                let empty = Ledger::EMPTY.next_entry(tanist_types::Id::random(&mut self.bus.rng));
                empty.encode().inspect(|entry| _ = store.append(entry));
            }
            // A new primary commits the entries of its predecessors together with one of its own.
            let is_inherited = self.moves.term.written.is_none() && !self.ledger().is_at_rest();
            if is_inherited || !self.moves.term.unlogged.is_empty() {
                self.moves.term.wait = Wait::begin(now);
                self.write_ledger(store, now, |_| ());
            }
            self.handle_notices(store, now);
            self.end_orphaned_handovers(store, now);
            self.recall_kept(store, now);
            self.exchange_reminders(store, now);
        }
        self.advance_import(store, now);
        self.advance_export(store, work, now);
        self.purge(store, work, now);
        self.claim_gained(store, now);
        self.end_finished_jobs(now);
        self.send_decisions(store, now);
        self.ask_voters(store, now);
        self.limit_wait(now);
    }

    /// Pings the voters and the owners after an entry of the ledger, if a replica cannot confirm it.
    fn ask_voters(&mut self, store: &dyn Store, now: Now) {
        let (shard, term) = (self.map.own_shard(), &self.moves.term);
        if term.written.is_none()
            || store.has_quorum_commit()
            || shard.replicas().all(|id| self.is_connected(id))
        {
            return;
        }
        let is_due =
            |id: &NodeId| *id != self.map.own.id && !term.asked.contains(id) && self.has_replied(*id);
        let all = shard.voters().chain(self.map.sizes().keys().copied());
        for voter in all.filter(is_due).collect::<BTreeSet<_>>() {
            self.moves.term.asked.insert(voter);
            self.ping(voter, now);
        }
    }

    /// Whether a node has replied to the last ping. A connection alone shows nothing, because it outlives a partition.
    fn has_replied(&self, id: NodeId) -> bool {
        self.is_connected(id)
            && self.health.contacts.get(&id).is_some_and(|contact| contact.waiting_since.is_none())
    }

    /// Ends all that this node does as the primary. Its successor completes the hand-overs that are in the ledger.
    pub fn stop_moves(&mut self, why: &str, now: Now) {
        let term = std::mem::take(&mut self.moves.term);
        if term.export.is_some() || term.unclaimed.is_some() || term.wait != Wait::Over {
            self.bus.actions.push(Action::Masked);
        }
        let links =
            term.export.iter().map(|export| export.link).chain(term.import.iter().map(|import| import.link));
        for link in links.chain(term.offers.iter().map(|offered| offered.link)) {
            self.abort_transfer(link, why, now);
        }
        self.end_jobs(|_| true, &JobState::Failed(why.to_owned()), now);
    }

    /// Aborts the hand-overs whose keys a flush has deleted on one side only.
    pub fn note_flush(&mut self) {
        const WHY: &str = "it was flushed";
        let Term { export, import, .. } = &mut self.moves.term;
        export.iter_mut().for_each(|export| export.fail(WHY));
        import.iter_mut().for_each(|import| import.fail(WHY));
    }

    /// Handles a message on the connection of a hand-over. The error is why that must be closed.
    pub(crate) fn transfer_received(
        &mut self,
        link: LinkId,
        from: NodeId,
        transfer: Transfer,
        now: Now,
    ) -> Result<(), &'static str> {
        let silence = self.silence_timeout();
        match self.moves.term.export.as_mut().filter(|export| export.link == link) {
            Some(export) => export.receive(transfer, silence, now),
            None => self.import_received(link, from, transfer, now),
        }
    }

    pub(crate) fn notice_received(&mut self, from: NodeId, notice: Notice, now: Now) {
        if let Notice::Kept(kept) = notice {
            self.moves.reminders.insert(from, Reminder { kept, received_at: now.mono });
            return;
        }
        let (inbox, item) = (&mut self.moves.term.inbox, (from, notice));
        if inbox.len() < MAX_NOTICES && !inbox.contains(&item) {
            inbox.push_back(item);
        }
    }

    fn send_transfer(&mut self, link: LinkId, transfer: Transfer) {
        if self.bus.links.get(&link).is_some_and(|link| link.is_open()) {
            self.bus.send(link, [Message::Transfer(transfer)]);
        }
    }

    fn abort_transfer(&mut self, link: LinkId, why: &str, now: Now) {
        self.send_transfer(link, Transfer::Abort(why.to_owned()));
        self.bus.close(link, why, now.mono);
    }

    fn send_notice(&mut self, to: NodeId, notice: Notice) {
        if let Some(link) = self.bus.control_link(to) {
            self.bus.send(link, [Message::Notice(notice)]);
        }
    }

    /// Returns the time after which a hand-over without progress is aborted.
    fn silence_timeout(&self) -> Duration {
        2 * self.settings.node_timeout.max(Duration::from_secs(2))
    }

    fn safety(&self, store: &dyn Store) -> Safety {
        let has_replica = self.map.own_shard().replicas().next().is_some();
        Safety { has_quorum_commit: store.has_quorum_commit(), has_replica, has_file: store.has_file() }
    }

    fn own_side(&self) -> Side {
        Side { shard: self.map.own.shard, epoch: self.map.own.lead.epoch }
    }

    /// Returns why a hand-over with another primary cannot continue.
    fn broken_connection(&self, link: LinkId, peer: NodeId, side: Side) -> Option<&'static str> {
        let is_current = self.map.shards().get(&side.shard).is_some_and(|shard| shard.lead.node == peer);
        match self.health.condition(peer) {
            _ if !is_current => Some("the other shard has a new primary"),
            _ if !self.bus.links.contains_key(&link) => {
                Some("the connection between the two primaries has ended")
            }
            condition if condition >= crate::health::Condition::Suspected => {
                Some("the other primary does not reply")
            }
            _ => None,
        }
    }

    /// Returns what a replica has acknowledged; `None` unless it receives the log.
    fn acknowledged(&self, replica: NodeId, progress: &Progress) -> Option<LogPos> {
        let member = self.map.record(replica)?.process?.member;
        progress.replicas.iter().filter(|(id, _)| *id == member).map(|(_, acked)| *acked).max()
    }

    fn running_replicas_of_shard(&self) -> impl Iterator<Item = NodeId> {
        self.map.own_shard().replicas().filter(|id| self.is_connected(*id))
    }

    /// Returns the end of the log that the slowest replica has. It sets the pace of copying and deleting.
    fn replicated(&self, progress: &Progress) -> LogPos {
        self.running_replicas_of_shard()
            .filter_map(|id| self.acknowledged(id, progress))
            .fold(progress.end, LogPos::min)
    }

    /// Returns the end of the log that a successor has too. Without quorum commit, that is what all running replicas have.
    /// A replica that is not connected may be a successor already, unless most voters and half of the owners have
    /// replied after the last entry of the ledger (HO9).
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn committed(&self, store: &dyn Store, progress: &Progress) -> LogPos {
        let shard = self.map.own_shard();
        let has_confirmed = |id| self.moves.term.asked.contains(&id) && self.has_replied(id);
        let (is_near, owners) = (|id| id == self.map.own.id || has_confirmed(id), self.map.sizes());
        // CL10: most owners let a replica take over without any votes.
        let has_owners = 2 * owners.keys().filter(|id| is_near(**id)).count() >= owners.len();
        let has_majority = shard.most_voters(is_near) && has_owners;
        let is_awaited =
            |id: &NodeId| !store.has_quorum_commit() && (self.is_connected(*id) || !has_majority);
        let acks =
            shard.replicas().filter(is_awaited).map(|id| self.acknowledged(id, progress).unwrap_or_default());
        acks.fold(progress.committed, LogPos::min)
    }

    /// Whether the ledger is committed in the epoch of this node.
    fn has_committed_ledger(&self, store: &dyn Store) -> bool {
        self.moves.term.written.is_some_and(|written| self.committed(store, &store.progress()) >= written)
    }

    /// Whether the ledger is committed, and in this node's append-only file. A disk that fails or hangs then stops a hand-over
    /// while it can still be aborted.
    fn has_stored_ledger(&self, store: &dyn Store) -> bool {
        self.has_committed_ledger(store) && Some(store.progress().durable) >= self.moves.term.written
    }

    /// HO4: whether the files of the replicas have the ledger. Without quorum commit, one of them can be elected with its file.
    fn have_replicas_synced(&self, store: &dyn Store) -> bool {
        let (mates, written) = (self.mates().ids, self.moves.term.written);
        let has_synced = |(id, synced): &(NodeId, LogPos)| Some(*synced) >= written || !mates.contains(id);
        store.has_quorum_commit() || store.progress().files.iter().all(has_synced)
    }

    /// Returns why this node cannot begin or continue a hand-over.
    fn obstacle(&self, store: &dyn Store) -> Option<String> {
        // HO9: it could be elected later, and would serve the slots without their keys, or beside the target.
        let absent = || {
            let replica = self.map.own_shard().replicas().find(|id| !self.is_connected(*id));
            let label = self.label(replica.filter(|_| !store.has_quorum_commit())?);
            Some(format!("its replica {label} does not reply. Restart it, or remove it with CLUSTER FORGET"))
        };
        store.obstacle().or_else(absent).or_else(|| {
            let progress = store.progress();
            let lagging =
                self.running_replicas_of_shard().find(|id| self.acknowledged(*id, &progress).is_none())?;
            Some(format!("its replica {} is not in sync", self.label(lagging)))
        })
    }
}
