//! All replicas of a node: who gets a partial or full resync, their limits and timeouts. `snapshots` has the full resyncs.

mod snapshots;

use crate::backlog::Backlog;
use crate::lineage::Relation;
use crate::observer::Observer;
use crate::pace::{MAX_LAG_OUT_OF_SYNC, Need, Pace, Progress};
use crate::reads::Reader;
use crate::replica_link::{Fault, Framing, LinkId, LinkPhase, ReplicaLink, State};
use crate::resync::{FullSyncReason, Served, SyncDecision, SyncRequest};
use crate::tail::Tail;
use crate::transfer::{MAX_BUFFERED, Transfer};
use crate::wait_rule::Acked;
use crate::wire::{self, Ack, PrimaryState, PsyncRequest};
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_rdb::Codec;
use tanist_types::{LogPos, Mono};

/// Settings of the primary's side.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicasConfig {
    /// `repl-timeout`.
    pub timeout: Duration,
    /// `repl-ping-replica-period`.
    pub ping_period: Duration,
    /// `repl-diskless-sync-delay`: time that the first replica waits for others before a snapshot begins.
    pub sync_delay: Duration,
    /// `repl-diskless-sync-max-replicas`: with this many waiting replicas the snapshot begins at once; zero for no such
    /// number.
    pub sync_max: usize,
    /// Limits of a replica's pending data (`client-output-buffer-limit replica`).
    pub limit: WaitingLimit,
    /// Pending bytes from which a replica slows the writers down (`repl-throttling-enabled`); `None` for never.
    pub throttle_from: Option<u64>,
    /// The bytes that full resyncs may use beyond `maxmemory`; `None` without that limit.
    pub reserve: Option<u64>,
    /// The strongest compression that `repl-compression` allows.
    pub compression: Option<Codec>,
}

/// Limits of the pending data of one replica, in bytes; zero for unlimited.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct WaitingLimit {
    /// The link is closed at once when this is reached.
    pub hard: u64,
    /// The link is closed when this is exceeded for `soft_time`.
    pub soft: u64,
    /// Time for which the soft limit may be exceeded.
    pub soft_time: Duration,
}

impl Default for ReplicasConfig {
    fn default() -> Self {
        ReplicasConfig {
            timeout: Duration::from_secs(60),
            ping_period: Duration::from_secs(10),
            sync_delay: Duration::from_secs(5),
            sync_max: 0,
            limit: WaitingLimit::default(),
            throttle_from: None,
            reserve: None,
            compression: None,
        }
    }
}

/// An action that is due.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ReplicaAction {
    /// Send an empty line to a waiting replica, so that it does not time out.
    Keepalive(LinkId),
    /// Close this link.
    Drop(LinkId, Fault),
    /// Append a `PING` to the log.
    Ping,
}

/// Interval of the empty lines that a waiting replica gets.
const KEEPALIVE: Duration = Duration::from_secs(1);

/// Time after which a stalled link is closed if others wait for it to read the same snapshot.
const STALL: Duration = Duration::from_secs(5);

/// How long links may send or read nothing.
#[derive(Clone, Copy, Debug)]
struct ReadTimeouts {
    timeout: Duration,
    /// End of the running snapshot's available part.
    end: LogPos,
    /// Timeout for links that stall others; `None` if there are none.
    stall: Option<Duration>,
}

/// The replicas of a node.
#[derive(Debug)]
pub struct Replicas {
    config: ReplicasConfig,
    links: BTreeMap<LinkId, ReplicaLink>,
    transfer: Option<Transfer>,
    /// No snapshot begins, and no log entry is sent.
    paused: bool,
    /// When a `PING` was last logged, or since when there are replicas.
    pinged: Option<Mono>,
    /// Number of snapshot bytes that are buffered for the fastest link.
    max_buffered: u64,
    /// A link may have enough pending data to slow the writers down.
    may_lag: bool,
    /// Saves the search for observers in each step of a node that has never had one.
    has_had_observer: bool,
    /// The same for replicas with requests for reads.
    has_had_reader: bool,
}

impl Replicas {
    /// No replicas.
    #[must_use]
    pub fn new(config: ReplicasConfig) -> Replicas {
        Replicas {
            config,
            links: BTreeMap::new(),
            transfer: None,
            paused: false,
            pinged: None,
            max_buffered: MAX_BUFFERED,
            may_lag: false,
            has_had_observer: false,
            has_had_reader: false,
        }
    }

    /// Divides the size of the buffer for snapshots. Only the simulator does this.
    pub fn set_scale(&mut self, divisor: usize) {
        self.max_buffered = MAX_BUFFERED / divisor as u64;
    }

    /// Changes the settings.
    pub fn configure(&mut self, config: ReplicasConfig) {
        self.config = config;
    }

    /// Returns the link `id`; creates it if it is new.
    pub fn link(&mut self, id: LinkId, peer_ip: &str, now: Mono) -> &mut ReplicaLink {
        self.links.entry(id).or_insert_with(|| ReplicaLink::new(peer_ip.to_owned(), now))
    }

    /// Returns the link `id`, if it exists.
    #[must_use]
    pub fn get(&self, id: LinkId) -> Option<&ReplicaLink> {
        self.links.get(&id)
    }

    /// The links that have sent `PSYNC` or `SYNC`, ordered by id. Observers are among them.
    pub fn readers(&self) -> impl Iterator<Item = (LinkId, &ReplicaLink)> + Clone {
        self.links.iter().filter(|(_, l)| l.phase().is_some()).map(|(&id, l)| (id, l))
    }

    /// The readers that are observers.
    pub fn observers(&self) -> impl Iterator<Item = (LinkId, &ReplicaLink)> + Clone {
        self.readers().filter(|(_, l)| l.info.observer.is_some())
    }

    /// Whether [`Replicas::observers`] has any.
    #[inline]
    #[must_use]
    pub fn has_observers(&self) -> bool {
        self.has_had_observer && self.observers().next().is_some()
    }

    /// OB1: the other readers. All that the group depends on is derived from these.
    pub fn attached(&self) -> impl Iterator<Item = (LinkId, &ReplicaLink)> {
        self.readers().filter(|(_, l)| l.takes_part())
    }

    /// Those of them that receive the log.
    pub fn online(&self) -> impl Iterator<Item = (LinkId, &ReplicaLink)> {
        self.links.iter().filter(|(_, l)| l.is_online() && l.takes_part()).map(|(&id, l)| (id, l))
    }

    /// OB2: lets the present observers receive the log up to `end`.
    pub fn set_committed(&mut self, end: LogPos) {
        let observers = self.links.values_mut().filter(|l| l.info.observer.is_some() && l.phase().is_some());
        observers.for_each(|link| link.committed = link.committed.max(end));
    }

    /// Whether [`Replicas::next_reader`] may return any.
    #[inline]
    #[must_use]
    pub fn may_have_readers(&self) -> bool {
        self.has_had_reader
    }

    /// Returns the first link after the given one whose replica has requests for reads.
    #[must_use]
    pub fn next_reader(&self, after: Option<LinkId>) -> Option<(LinkId, Reader)> {
        let first = after.map_or(LinkId(0), |link| LinkId(link.0 + 1));
        self.links.range(first..).find_map(|(id, link)| Some((*id, link.reader?)))
    }

    /// Returns the state of these requests.
    pub fn reader_mut(&mut self, id: LinkId) -> Option<&mut Reader> {
        self.links.get_mut(&id)?.reader.as_mut()
    }

    /// Lets these replicas learn the last commit although no entry follows `end`.
    pub fn flush_notices(&mut self, end: LogPos) {
        self.links.values_mut().filter_map(|link| link.reader.as_mut()).for_each(|reader| reader.flush(end));
    }

    /// The acknowledgements of the online links, one for each replica.
    pub fn acks(&self) -> impl Iterator<Item = Acked> {
        self.online().filter(|(_, l)| !l.is_held && l.successor.is_none()).map(|(_, l)| l.acked)
    }

    /// Returns whether any link has sent `PSYNC` or `SYNC`.
    #[must_use]
    pub fn any_attached(&self) -> bool {
        self.readers().next().is_some()
    }

    /// Handles a `PSYNC` or `SYNC` of link `id`. Appends the immediate reply to `out`.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub fn psync(
        &mut self,
        id: LinkId,
        request: SyncRequest,
        log: Served<'_>,
        now: Mono,
        out: &mut Vec<u8>,
    ) -> SyncDecision {
        let Served { epoch, sender, node, identity, lineage, backlog, .. } = log;
        self.supersede_links_before(id);
        let link = self.links.entry(id).or_insert_with(|| ReplicaLink::new(String::new(), now));
        link.compression = link.info.compression.min(self.config.compression);
        self.has_had_observer |= link.info.observer.is_some();
        // R1: a replica that has promised a higher epoch must not follow this node.
        if let Some((promised, _)) = link.info.epochs
            && promised > epoch
        {
            crate::wire::put_fenced(out, promised);
            return SyncDecision::Fenced;
        }
        let reason = match request.request {
            PsyncRequest::Full => None,
            PsyncRequest::From { id: history, pos } | PsyncRequest::TakeOver { id: history, pos } => {
                match lineage.relation(history, pos, backlog.end()) {
                    Relation::Prefix
                        if backlog.holds(pos) && link.info.tanist && !log.has_markers_after(history) =>
                    {
                        Some(FullSyncReason::NoMarker)
                    }
                    Relation::Prefix if backlog.holds(pos) => {
                        let end = backlog.end();
                        let primary =
                            link.info.tanist.then_some(PrimaryState { epoch, sender, node, identity, end });
                        wire::put_continue(out, lineage.current().id, link.info.psync2, primary);
                        link.state = State::Online { cursor: pos };
                        link.acked.last_seen = now;
                        return SyncDecision::Partial;
                    }
                    Relation::Prefix => Some(FullSyncReason::BacklogGone),
                    Relation::Unknown => Some(FullSyncReason::UnknownHistory),
                    Relation::Diverged => Some(FullSyncReason::Diverged),
                }
            }
        };
        // Without an end mark, a snapshot could not wait for its commit.
        if link.info.observer.is_some_and(|kind| kind == Observer::Backup || !link.info.eof) {
            let why = reason.map_or("needs a position", FullSyncReason::text);
            out.extend_from_slice(format!("-{} the log of this node {why}\r\n", Observer::NO_LOG).as_bytes());
            return SyncDecision::NoLog;
        }
        let fork = match (reason, request.request) {
            (Some(FullSyncReason::Diverged), PsyncRequest::From { id, .. }) => log.fork_from(id),
            _ => None,
        };
        let decision = match (link.info.tail, fork) {
            (Tail::Offered, Some(fork)) => {
                wire::put_fork(out, fork);
                return SyncDecision::Fork;
            }
            (Tail::Named(from), Some(fork)) if from == fork => SyncDecision::Difference,
            _ => {
                link.info.tail = Tail::Unavailable;
                SyncDecision::Full(reason)
            }
        };
        link.plain_sync = request.plain;
        link.state = State::Snapshot { since: now };
        link.last_keepalive = now;
        decision
    }

    /// A replica has one connection at a time, so its earlier ones are dead, and it may have lost what they acknowledged.
    fn supersede_links_before(&mut self, id: LinkId) {
        let mut links = self.links.range_mut(..=id);
        let Some((_, new)) = links.next_back().filter(|(last, _)| **last == id) else { return };
        for (_, old) in links.filter(|(_, old)| old.has_same_replica(new)) {
            old.successor = Some(id);
        }
    }

    /// Handles an acknowledgement.
    ///
    /// # Errors
    /// If it acknowledges bytes that were never sent. The caller closes the link.
    pub fn ack(&mut self, id: LinkId, ack: Ack, backlog: &Backlog, now: Mono) -> Result<(), Fault> {
        self.has_had_reader |= ack.reads.is_some();
        match self.links.get_mut(&id) {
            Some(link) => link.ack(ack, backlog.end(), now),
            None => Ok(()),
        }
    }

    /// Stops or resumes the start of snapshots and the sending of log entries.
    pub fn set_paused(&mut self, paused: bool) {
        self.paused = paused;
    }

    /// Sends nothing to a link, and ignores its acknowledgements, until [`Replicas::release`].
    pub fn hold(&mut self, id: LinkId) {
        if let Some(link) = self.links.get_mut(&id) {
            link.is_held = true;
        }
    }

    /// Releases all links.
    pub fn release(&mut self) {
        self.links.values_mut().for_each(|link| link.is_held = false);
    }

    /// Records the pending output of a link: bytes that the shell has not written to the socket yet.
    pub fn note_unsent(&mut self, id: LinkId, bytes: u64) {
        if let Some(link) = self.links.get_mut(&id) {
            link.unsent = bytes;
        }
    }

    /// Returns the links whose pending data exceeds a limit; `end` is the end of the log.
    pub fn too_slow(&mut self, end: LogPos, now: Mono) -> Vec<LinkId> {
        let WaitingLimit { hard, soft, soft_time } = self.config.limit;
        let mut slow = Vec::new();
        for (&id, link) in &mut self.links {
            let waiting = link.waiting(end);
            self.may_lag |=
                self.config.throttle_from.is_some_and(|from| waiting >= from) && link.need.sets_pace();
            if soft == 0 || waiting < soft {
                link.above_soft = None;
            } else {
                link.above_soft.get_or_insert(now);
            }
            let too_long = link.above_soft.is_some_and(|since| since + soft_time <= now);
            if hard > 0 && waiting >= hard || too_long {
                slow.push(id);
            }
        }
        slow
    }

    /// Whether [`Replicas::room`] must be called. [`Replicas::too_slow`] detects that.
    #[inline]
    #[must_use]
    pub fn may_lag(&self) -> bool {
        self.may_lag
    }

    /// Requests a call of [`Replicas::room`], whatever the lag is.
    pub fn check_lag(&mut self) {
        self.may_lag = true;
    }

    /// Sets how much the writes depend on each replica.
    pub fn set_needs(&mut self, need_of: impl Fn(LinkId) -> Need) {
        self.links.iter_mut().for_each(|(id, link)| link.need = need_of(*id));
    }

    /// Returns the replicas that writers do not wait for, and that lack more than `max_lag` bytes of the log before `position`.
    #[must_use]
    pub fn left_behind(&self, position: LogPos, max_lag: u64, now: Mono) -> Vec<LinkId> {
        let lags = |link: &ReplicaLink| {
            (!link.need.sets_pace() || link.pace.has_stopped(now)) && link.waiting(position) > max_lag
        };
        self.online().filter(|(_, link)| lags(link)).map(|(id, _)| id).collect()
    }

    /// Records the progress of the replicas that lag. Returns by how many bytes the log may grow from `end`; `None` for no
    /// limit. A replica that is out of sync must catch up completely before it counts again, so the bytes on their way to it are lag too.
    pub fn room(&mut self, end: LogPos, now: Mono) -> Option<u64> {
        let threshold = self.config.throttle_from;
        let room = |link: &mut ReplicaLink| match (link.state, threshold) {
            // Tools that only watch the log never replace the primary.
            (State::Online { cursor }, Some(threshold))
                if link.info.keeps_data() && !link.plain_sync && link.need.sets_pace() =>
            {
                let acked = link.acked.received;
                let (sent, threshold) = match link.need {
                    Need::OutOfSync => (acked, threshold.min(MAX_LAG_OUT_OF_SYNC)),
                    _ => (cursor, threshold),
                };
                link.pace.update(Progress { sent, acked }, end.0.saturating_sub(sent.0), threshold, now)
            }
            _ => {
                link.pace = Pace::Free;
                None
            }
        };
        let room = self.links.values_mut().filter_map(room).min();
        self.may_lag = self.links.values().any(|link| link.pace != Pace::Free);
        room
    }

    /// Returns the timeouts in effect now.
    fn read_timeouts(&self) -> ReadTimeouts {
        let timeout = self.config.timeout;
        let end = self.transfer.as_ref().map_or(LogPos::ZERO, Transfer::end);
        let is_full = self.transfer.as_ref().is_some_and(Transfer::is_full);
        let holds_up = is_full && self.fastest_snapshot_cursor() == Some(end);
        ReadTimeouts { timeout, end, stall: holds_up.then_some(STALL.min(timeout)) }
    }

    /// The first log position that any link still needs.
    #[must_use]
    pub fn slowest(&self) -> Option<LogPos> {
        self.links.values().filter_map(ReplicaLink::needs_from).min()
    }

    /// Returns whether bytes for link `id` are available.
    #[must_use]
    pub fn has_pending(&self, id: LinkId, backlog: &Backlog) -> bool {
        let Some(link) = self.links.get(&id) else { return false };
        match link.state {
            State::Online { cursor } => {
                let has_bytes =
                    cursor < link.visible_end(backlog.end()) || link.notice_due_at() == Some(cursor);
                has_bytes && !self.paused && !link.is_held
            }
            State::SnapshotHead { .. } | State::SnapshotBody { .. } | State::Commit { .. } => true,
            _ => false,
        }
    }

    /// Returns the links that would get another compression if they connected now.
    pub fn with_outdated_compression(&self) -> impl Iterator<Item = LinkId> {
        let is_outdated =
            |link: &ReplicaLink| link.compression != link.info.compression.min(self.config.compression);
        self.readers().filter(move |(_, link)| is_outdated(link)).map(|(id, _)| id)
    }

    /// Appends the next bytes for link `id`, up to about `max`. Returns their number before any compression.
    ///
    /// # Errors
    /// If they were dropped, or the link is too slow. The caller closes the link.
    pub fn fill_output(
        &mut self,
        id: LinkId,
        backlog: &Backlog,
        max: usize,
        now: Mono,
        out: &mut Vec<u8>,
    ) -> Result<usize, Fault> {
        let Some(link) = self.links.get_mut(&id) else { return Ok(0) };
        let (start, saved) = (out.len(), link.saved_bytes);
        link.fill_output(backlog, self.transfer.as_ref(), max, now, out)?;
        let plain = (out.len() - start).saturating_add_signed(link.saved_bytes - saved);
        if let Some(slowest) = self.slowest_snapshot_cursor()
            && let Some(transfer) = &mut self.transfer
        {
            transfer.trim(slowest);
        }
        Ok(plain)
    }

    /// Removes a link.
    pub fn remove(&mut self, id: LinkId) -> Option<ReplicaLink> {
        self.links.remove(&id)
    }

    /// Returns the actions that are due. `pings`: whether this node sends `PING` to its replicas (only a primary does).
    pub fn tick(&mut self, now: Mono, pings: bool) -> Vec<ReplicaAction> {
        let mut due = Vec::new();
        let read_timeouts = self.read_timeouts();
        let displaces = self.has_had_observer && self.replica_awaits_snapshot();
        let is_needed = |link: &ReplicaLink| link.need.sets_pace() && link.info.keeps_data();
        let is_urgent = self.links.values().any(|link| link.awaits_snapshot() && is_needed(link));
        for (&id, link) in &mut self.links {
            let yields = displaces && !link.takes_part() || is_urgent && !link.need.sets_pace();
            if yields && link.snapshot_cursor().is_some() {
                due.push(ReplicaAction::Drop(id, Fault::Displaced));
            } else if let Some((at, fault)) = link.expires(read_timeouts)
                && at <= now
            {
                due.push(ReplicaAction::Drop(id, fault));
            } else if let State::Snapshot { .. } | State::SnapshotHead { framing: Framing::Length } =
                link.state
                && link.last_keepalive + KEEPALIVE <= now
            {
                link.last_keepalive = now;
                due.push(ReplicaAction::Keepalive(id));
            }
        }
        if pings && self.any_attached() && self.next_ping() <= now {
            if self.pinged.is_some() {
                due.push(ReplicaAction::Ping);
            }
            self.pinged = Some(now);
        }
        due
    }

    /// Uses the current period, which may have changed since the last `PING`.
    fn next_ping(&self) -> Mono {
        self.pinged.map_or(Mono::ZERO, |at| at + self.config.ping_period)
    }

    /// When [`tick`](Replicas::tick) or a snapshot is due next.
    #[must_use]
    pub fn next_deadline(&self, pings: bool) -> Mono {
        let mut next = self.snapshot_due().unwrap_or(Mono::NEVER);
        let read_timeouts = self.read_timeouts();
        for link in self.links.values() {
            next = next.min(link.expires(read_timeouts).map_or(Mono::NEVER, |(at, _)| at));
            if let State::Snapshot { .. } | State::SnapshotHead { framing: Framing::Length } = link.state {
                next = next.min(link.last_keepalive + KEEPALIVE);
            }
            if let Some(since) = link.above_soft {
                next = next.min(since + self.config.limit.soft_time);
            }
        }
        if pings && self.any_attached() { next.min(self.next_ping()) } else { next }
    }

    /// The replicas as shown by `INFO` and `ROLE`.
    pub fn lines(&self, now: Mono) -> impl Iterator<Item = ReplicaLine<'_>> {
        self.attached().filter_map(move |(_, link)| {
            let (ip, port) = link.address();
            let lag = now.since(link.acked.last_seen);
            Some(ReplicaLine { ip, port, phase: link.phase()?, acked: link.acked.received, lag })
        })
    }
}

/// A replica as shown by `INFO` and `ROLE`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplicaLine<'a> {
    /// Its address.
    pub ip: &'a str,
    /// Its port; zero if it announced none.
    pub port: u16,
    /// Its phase.
    pub phase: LinkPhase,
    /// The acknowledged position.
    pub acked: LogPos,
    /// Time since it last sent something.
    pub lag: Duration,
}

impl ReplicaLink {
    /// When and why the link is closed if nothing happens until then.
    fn expires(&self, read_timeouts: ReadTimeouts) -> Option<(Mono, Fault)> {
        let silent = |since: Mono| Some((since + read_timeouts.timeout, Fault::Timeout));
        match self.state {
            State::Handshake | State::Snapshot { .. } => None,
            // Loading has no time limit. The empty lines that the replica sends meanwhile are not counted here; TCP
            // keepalive detects a dead one.
            State::SnapshotHead { .. } | State::Commit { .. } | State::Loaded => None,
            // It has read everything that is available.
            State::SnapshotBody { cursor, .. } if cursor == read_timeouts.end => None,
            State::SnapshotBody { progress, .. } => match read_timeouts.stall {
                Some(stall) => Some((progress + stall, Fault::Overrun)),
                None => silent(progress),
            },
            State::AwaitClose { since } => silent(since.max(self.acked.last_seen)),
            // Clients that use `SYNC` need not acknowledge anything; TCP keepalive detects dead ones.
            State::Online { .. } if self.plain_sync => None,
            State::Online { .. } => silent(self.acked.last_seen),
        }
    }
}

#[cfg(test)]
#[path = "replicas_tests.rs"]
mod tests;
