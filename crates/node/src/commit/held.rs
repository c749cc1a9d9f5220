//! The outputs that wait in the reply gate, and what each session has among them. [`super::gate`] decides what waits.

use crate::clients::held::{HeldOutput, HeldState};
use crate::clients::session::{Session, SessionId, Sessions};
use crate::output::{Output, Outputs};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;
use tanist_types::{LogPos, Mono};

/// Replies usually wait for less than this.
pub(super) const UNUSUAL_WAIT: Duration = Duration::from_millis(100);

/// Fewer waiting bytes than this are not checked against the limits of a session.
const NOTABLE_BYTES: usize = 1024;

/// What an output waits for. The positions are as in [`Held::needs`].
#[derive(Clone, Copy, Debug)]
pub(super) enum Condition {
    /// Entries are committed.
    Commit(Option<LogPos>),
    /// Members confirm that this node is the primary.
    Confirmation(Option<LogPos>),
    /// The entry of a suspended script or transaction is in the log, and committed.
    ScriptEnd,
}

#[derive(Debug)]
pub(super) struct Held {
    /// The log must be committed, or received, up to here. `None`: up to the next entry that is sent to the members, which
    /// shows that this node is still the primary (Q1). Such outputs are the last ones.
    pub(super) needs: Option<LogPos>,
    pub(super) since: Mono,
    session: SessionId,
    output: Output,
    /// In bytes. A message counts only for its first receiver, with whom the others share it.
    memory: usize,
}

impl Held {
    fn bytes(&self) -> usize {
        content(&self.output).len()
    }
}

fn content(output: &Output) -> &[u8] {
    if let Output::Send { bytes, .. } = output { bytes } else { &[] }
}

fn memory(output: &Output, previous: Option<&Output>) -> usize {
    let is_shared = previous.is_some_and(|previous| std::ptr::eq(content(previous), content(output)));
    size_of::<Held>() + if is_shared { 0 } else { content(output).len() }
}

/// Outputs in order.
#[derive(Debug, Default)]
struct Queue(VecDeque<Held>);

impl Queue {
    fn awaits_entry(&self) -> bool {
        self.0.back().is_some_and(|held| held.needs.is_none())
    }

    fn assign(&mut self, end: LogPos) {
        for held in self.0.iter_mut().rev().take_while(|held| held.needs.is_none()) {
            held.needs = Some(end);
        }
    }

    /// Removes the outputs whose condition is met; all, if `up_to` is `None`.
    fn release(&mut self, up_to: Option<LogPos>) -> impl Iterator<Item = Held> {
        if self.0.capacity() > Outputs::USUAL.max(4 * self.0.len()) {
            self.0.shrink_to_fit();
        }
        let is_met = |held: &Held| up_to.is_none_or(|up_to| held.needs.is_some_and(|needs| needs <= up_to));
        let ready = self.0.partition_point(is_met);
        self.0.drain(..ready)
    }
}

/// All waiting outputs: one queue for each [`Condition`].
#[derive(Debug, Default)]
pub(super) struct Queues {
    commits: Queue,
    confirmations: Queue,
    parked: Queue,
    /// Number of outputs in all of them.
    len: usize,
    /// Their memory in bytes.
    pub(super) memory: usize,
    /// Memory of the outputs of sessions that were closed since the last sweep, in bytes.
    abandoned: usize,
    /// Sessions whose waiting output has changed its size notably.
    pub(super) resized: Vec<SessionId>,
}

impl Queues {
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Whether outputs wait for an entry that does not exist yet. New ones wait for the same: otherwise a session's later
    /// output could leave before.
    pub(super) fn awaits_entry(&self) -> bool {
        self.commits.awaits_entry() || self.confirmations.awaits_entry()
    }

    /// Lets the outputs that wait for an entry wait for the one that ends at `end`.
    pub(super) fn assign(&mut self, end: LogPos) {
        self.commits.assign(end);
        self.confirmations.assign(end);
    }

    /// The output that has waited longest for disks or members.
    pub(super) fn oldest(&self) -> Option<&Held> {
        let first = [&self.commits, &self.confirmations].into_iter().filter_map(|queue| queue.0.front());
        first.min_by_key(|held| held.since)
    }

    pub(super) fn hold(&mut self, session: &mut Session, output: Output, condition: Condition, since: Mono) {
        let own = &mut session.held;
        let (queue, needs) = match (own.state, condition) {
            (HeldState::Dropped, _) => return,
            (HeldState::Parked, _) | (_, Condition::ScriptEnd) => {
                own.state = HeldState::Parked;
                (&mut self.parked, None)
            }
            (_, Condition::Commit(needs)) => (&mut self.commits, needs),
            (_, Condition::Confirmation(needs)) => (&mut self.confirmations, needs),
        };
        let memory = memory(&output, queue.0.back().map(|last| &last.output));
        let held = Held { needs, since, session: session.id, output, memory };
        self.memory += memory;
        own.outputs += 1;
        own.bytes += held.bytes();
        if own.bytes >= NOTABLE_BYTES {
            self.resized.push(session.id);
        }
        self.len += 1;
        queue.0.push_back(held);
    }

    /// Lets the outputs that waited for the end of a script wait for the commit of its entry.
    pub(super) fn unpark(&mut self, needs: Option<LogPos>, sessions: &mut Sessions) {
        for held in std::mem::take(&mut self.parked.0) {
            if let Some(session) = sessions.get_mut(held.session) {
                session.held.state = HeldState::Open;
            }
            self.commits.0.push_back(Held { needs, ..held });
        }
    }

    /// Passes on the outputs that need no more than is committed and received; with `None`, all that are not parked.
    pub(super) fn release(
        &mut self,
        committed: Option<LogPos>,
        received: Option<LogPos>,
        sessions: &mut Sessions,
        now: Mono,
        outs: &mut Outputs,
    ) {
        if self.resized.is_empty() {
            self.resized.shrink_to(Outputs::USUAL);
        }
        // A session's replies in the first queue are older than those in the second one.
        for held in self.confirmations.release(received).chain(self.commits.release(committed)) {
            self.len -= 1;
            self.memory -= held.memory;
            let Some(Session { held: own, grace, .. }) = sessions.get_mut(held.session) else { continue };
            if own.bytes >= NOTABLE_BYTES {
                self.resized.push(held.session);
            }
            own.outputs -= 1;
            own.bytes -= held.bytes();
            if now.since(held.since) >= UNUSUAL_WAIT {
                grace.note_released(held.bytes(), now);
            }
            outs.push(held.output);
        }
    }

    /// Frees the output of a closed session. The queues are searched only when that frees as much as they occupy, so that
    /// closing many sessions takes linear time.
    pub(super) fn forget(&mut self, closed: &Session, sessions: &Sessions) {
        if closed.held.is_empty() {
            return;
        }
        self.abandoned += closed.held.bytes + closed.held.outputs * size_of::<Held>();
        if self.abandoned >= self.len * size_of::<Held>() {
            self.abandoned = 0;
            self.retain(|id| sessions.get(id).is_some() || sessions.is_running(id));
        }
    }

    /// Drops the waiting and all later output of these sessions.
    pub(super) fn drop_output_of(&mut self, ids: &BTreeSet<SessionId>, sessions: &mut Sessions) {
        self.retain(|id| !ids.contains(&id));
        for id in ids {
            if let Some(session) = sessions.get_mut(*id) {
                session.held = HeldOutput { state: HeldState::Dropped, ..HeldOutput::default() };
            }
        }
    }

    fn retain(&mut self, keeps: impl Fn(SessionId) -> bool) {
        (self.len, self.memory) = (0, 0);
        for queue in [&mut self.commits, &mut self.confirmations, &mut self.parked] {
            queue.0.retain(|held| keeps(held.session));
            self.len += queue.0.len();
            let mut previous = None;
            for held in &mut queue.0 {
                held.memory = memory(&held.output, previous.replace(&held.output));
                self.memory += held.memory;
            }
        }
    }
}
