//! The batches that an I/O thread runs together.
//!
//! The thread first reads and parses the input of all connections that are ready. It then takes the lock once, and the node
//! ends one step for all of them. Only under heavy load does a turn wait for more input ([`Pacer`]).

use crate::buffer::Buffer;
use crate::connection::{Handle, Outcome, run_in_node};
use crate::io::IoThread;
use crate::pacer::Pacer;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use tanist_node::{MIN_SHARED, SessionId, StepEnd};
use tanist_resp::Inserts;
use tokio::sync::Notify;

/// A turn with this many batches runs at once. Each occupies a read buffer.
pub(crate) const MAX_BATCHES: usize = 64;
/// So does one with this many bytes of commands, so that other threads wait less than a millisecond for simple ones.
const MAX_BYTES: usize = 64 << 10;
/// The end of a step is a small part of the work for a batch with more commands, or more bytes.
const MAX_SHORT_BATCH: usize = 32;
const MAX_SHORT_INPUT: usize = 16 << 10;

/// Maximum number of additional polls before a turn.
const MAX_POLLS: usize = 4;

/// A batch that has been parsed, and needs nothing of its connection.
pub(crate) struct Waiting {
    pub(crate) session: SessionId,
    pub(crate) handle: Rc<Handle>,
    pub(crate) buffer: Box<Buffer>,
}

/// The next turn of a thread.
#[derive(Default)]
pub(crate) struct Turn {
    batches: RefCell<Vec<Waiting>>,
    /// The size of their commands.
    bytes: Cell<usize>,
    /// The session of the last batch that was suitable for a turn.
    last_session: Cell<Option<SessionId>>,
    has_begun: Notify,
    pacer: RefCell<Pacer>,
}

impl IoThread {
    /// Whether a parsed batch should run in the turn. That only adds work if a single client is active.
    #[inline]
    pub(crate) fn suits_turn(&self, session: SessionId, buffer: &Buffer) -> bool {
        let is_short = buffer.batch.len() <= MAX_SHORT_BATCH && buffer.len() <= MAX_SHORT_INPUT;
        let has_company = || self.turn.last_session.replace(Some(session)) != Some(session);
        buffer.batch.consumed() < MIN_SHARED
            && (is_short || self.shared.is_contended())
            && self.shared.preparer.only_uses_keys(buffer.preparation())
            && (has_company() || self.shared.is_contended())
    }

    /// Runs the turn before a batch that does not join it, so that commands run in the order of their arrival. The
    /// acknowledgements of replicas overtake it: each turn causes new ones, which would divide the next turn.
    pub(crate) fn take_turn_before(self: &Rc<Self>, buffer: &Buffer) {
        let is_ack = |index| buffer.batch.args(index, buffer.waiting()).at(0) == b"REPLCONF";
        if self.turn.bytes.get() > 0 && !(0..buffer.batch.len()).all(is_ack) {
            self.take_turn();
        }
    }

    /// Adds a batch to the turn. Its handle gets the replies and the buffer.
    pub(crate) fn join_turn(self: &Rc<Self>, batch: Waiting) {
        self.turn.bytes.update(|bytes| bytes + batch.buffer.batch.consumed());
        self.turn.pacer.borrow_mut().count(batch.session);
        self.turn.batches.borrow_mut().push(batch);
        let count = self.turn.batches.borrow().len();
        if count == MAX_BATCHES || self.turn.bytes.get() >= MAX_BYTES {
            self.take_turn();
        } else if count == 1 {
            self.turn.has_begun.notify_one();
        }
    }

    /// This task runs after all connections that are ready. If those are several, it polls the sockets again first: more
    /// commands have often arrived meanwhile, and a poll costs far less than another message to each replica.
    pub(crate) async fn take_turns(self: Rc<Self>) {
        let (size, mut last_size) = (|| self.turn.batches.borrow().len(), 0);
        loop {
            self.turn.has_begun.notified().await;
            let mut seen = if last_size > 1 { 0 } else { 1 };
            for _ in 0..MAX_POLLS {
                if size() <= std::mem::replace(&mut seen, size()) {
                    break;
                }
                tokio::task::yield_now().await;
            }
            let before = size();
            let pause = self.turn.pacer.borrow_mut().pause(before);
            if let Some(pause) = pause {
                // The runtime would wake this thread for each command that arrives.
                std::thread::sleep(pause);
                // The first poll finds the sockets, and their tasks run before the second one ends.
                tokio::task::yield_now().await;
                tokio::task::yield_now().await;
                // A turn that has become full has run already.
                self.turn.pacer.borrow_mut().paused(size().checked_sub(before).unwrap_or(MAX_BATCHES));
            }
            if size() > 0 {
                last_size = size();
                self.take_turn();
            }
        }
    }

    fn take_turn(self: &Rc<Self>) {
        let (mut batches, mut out) = (self.turn.batches.borrow_mut(), self.reply_buffer.take());
        self.turn.bytes.set(0);
        let cost =
            self.shared.run_turn(&mut batches, |Waiting { session, handle, mut buffer }, node, now, outs| {
                // Output that was sent to this connection earlier must precede the replies of this batch.
                self.deliver();
                let (mut outcome, mut inserts) = (Outcome::closed(0), Inserts::default());
                if !handle.is_aborted() {
                    buffer.lend(|commands| {
                        (outcome, inserts) = run_in_node(
                            (node, now, outs),
                            (session, commands, 0),
                            StepEnd::WithTurn,
                            &mut out,
                            &*self.shared,
                        );
                        outcome.has_ended()
                    });
                }
                if let Some(buffer) = handle.end_turn((&mut out, &inserts), buffer, outcome) {
                    self.return_buffer(buffer);
                    if handle.has_output() && handle.request_write() {
                        self.write_soon(handle);
                    }
                }
            });
        self.turn.pacer.borrow_mut().cost = cost;
        self.reply_buffer.put_back(out);
        self.deliver();
        self.write_log_soon();
    }
}
