//! Access to a node without the network, for checks and scenarios.

use super::{FixedStopwatch, MAX_BATCH, NodeProcess, peer};
use crate::plan::DiskPlan;
use std::time::Duration;
use tanist_node::{Input, Outputs, SessionId};
use tanist_resp::{Batch, Decoder, Limits, Value, encode_command};
use tanist_types::Now;

impl NodeProcess {
    /// Runs a command without the network, for checks.
    pub(crate) fn observe(&mut self, now: Now, words: &[&[u8]]) -> Option<Value> {
        if !self.node.is_authenticated(self.observer) {
            // A role change closes all sessions, this one too. Open a new one.
            self.node.step(now, Input::Closed(self.observer), &mut Outputs::new());
            self.observer = self.node.connect(now, peer("0.0.0.0")).ok()?;
        }
        let mut buf = Vec::new();
        encode_command(&mut buf, words);
        let mut decoder = Decoder::new();
        decoder.feed(&self.answer(now, self.observer.0, &buf));
        let reply = decoder.next().ok()?;
        if reply.is_none() {
            // No shell resumes this session, so the next call opens another one.
            self.node.step(now, Input::Closed(self.observer), &mut Outputs::new());
        }
        reply
    }

    /// Opens a session without the network, for [`NodeProcess::answer`].
    pub(crate) fn open_session(&mut self, now: Now) -> Option<u64> {
        self.node.connect(now, peer("0.0.0.0")).ok().map(|session| session.0)
    }

    pub(crate) fn close_session(&mut self, now: Now, session: u64) {
        self.node.step(now, Input::Closed(SessionId(session)), &mut self.outs);
    }

    /// Lets each later sync of this process take more than a second, and some of its writes a part of that.
    pub(crate) fn stall_disk(&self) {
        self.set_sync_time(Duration::from_millis(1_500));
    }

    /// Lets each later sync of this process take at least this time, and some of its writes a part of that.
    pub(crate) fn set_sync_time(&self, time: Duration) {
        let speed = &self.shared.calls.speed;
        // A durable write has two syncs.
        speed.set(speed.get().map(|usual| DiskPlan { fsync: time * 2, ..usual }));
    }

    /// Returns the number of its calls that have changed a file.
    pub(crate) fn file_changes(&self) -> u64 {
        self.shared.calls.changes.get()
    }

    /// Returns the replies to commands without side effects. Work that was due anyway is done with the next input.
    pub(crate) fn answer(&mut self, now: Now, session: u64, commands: &[u8]) -> Vec<u8> {
        let (mut batch, mut out) = (Batch::new(), Vec::new());
        if batch.parse(commands, &Limits::default(), MAX_BATCH).is_ok() {
            let watch = FixedStopwatch(now.mono);
            self.node.run(now, SessionId(session), &batch, commands, 0, &mut out, &mut self.outs, &watch);
        }

        out
    }
}
