//! The batches that an I/O thread runs together, because another thread had the node when they arrived.
//!
//! Instead of waiting for the lock with one batch, the thread reads and parses the input of its other connections, and then
//! takes the lock once for all. The node's state thus moves between cores once per turn.

use crate::buffer::Buffer;
use crate::connection::{Handle, Outcome, run_in_node};
use crate::io::IoThread;
use std::cell::RefCell;
use std::rc::Rc;
use tanist_node::SessionId;
use tanist_resp::Inserts;
use tokio::sync::Notify;

/// A turn with this many batches runs at once, so that other threads wait less than a millisecond for simple commands.
pub(crate) const MAX_BATCHES: usize = 16;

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
    has_begun: Notify,
}

impl Turn {
    pub(crate) fn is_empty(&self) -> bool {
        self.batches.borrow().is_empty()
    }
}

impl IoThread {
    /// Adds a batch to the turn. Its handle gets the replies and the buffer.
    pub(crate) fn join_turn(self: &Rc<Self>, batch: Waiting) {
        self.turn.batches.borrow_mut().push(batch);
        let count = self.turn.batches.borrow().len();
        match count {
            1 => self.turn.has_begun.notify_one(),
            MAX_BATCHES => self.take_turn(),
            _ => {}
        }
    }

    /// This task runs after all connections that are ready.
    pub(crate) async fn take_turns(self: Rc<Self>) {
        loop {
            self.turn.has_begun.notified().await;
            if !self.turn.is_empty() {
                self.take_turn();
            }
        }
    }

    fn take_turn(self: &Rc<Self>) {
        let (mut batches, mut out) = (self.turn.batches.borrow_mut(), self.reply_buffer.take());
        self.shared.run_batches(
            batches.drain(..),
            |Waiting { session, handle, mut buffer }, node, now, outs| {
                // Output that was sent to this connection earlier must precede the replies of this batch.
                self.deliver();
                let (mut outcome, mut inserts) = (Outcome::closed(0), Inserts::default());
                if !handle.is_aborted() {
                    buffer.lend(|commands| {
                        (outcome, inserts) =
                            run_in_node((node, now, outs), (session, commands, 0), &mut out, &*self.shared);
                        outcome.has_ended()
                    });
                }
                handle.end_turn((&mut out, &inserts), buffer, outcome);
            },
        );
        self.reply_buffer.put_back(out);
        self.write_log_soon();
    }
}
