//! A client whose replies may wait for the majority.

use super::*;

pub(super) const NOTHING: [&str; 0] = [];

/// A connection to the primary.
#[derive(Clone, Copy)]
pub(super) struct Client(pub(super) SessionId);

impl Client {
    /// Connects, and sends commands whose replies do not matter.
    pub(super) fn new(c: &mut Group, lines: &[&str]) -> Client {
        let client = Client(c.members[0].world.connect());
        lines.iter().for_each(|line| drop(client.send(c, line)));
        client
    }

    /// Returns all that has arrived after the command.
    pub(super) fn send(self, c: &mut Group, line: &str) -> Vec<String> {
        let (replies, _) = c.members[0].world.raw(self.0, format!("{line}\r\n").as_bytes());
        decode(&replies).iter().map(show).chain(self.received(c)).collect()
    }

    pub(super) fn received(self, c: &mut Group) -> Vec<String> {
        c.run_until_idle();
        decode(&c.members[0].replies.remove(&self.0).unwrap_or_default()).iter().map(show).collect()
    }

    /// Checks that nothing has arrived, and returns what arrives once there is a majority.
    #[track_caller]
    pub(super) fn received_after_commit(self, c: &mut Group) -> Vec<String> {
        assert_eq!(self.received(c), NOTHING);
        freeze(c, &[1], false);
        let received = self.received(c);
        stall(c);
        received
    }

    /// Sends a command whose reply must wait for the majority.
    #[track_caller]
    pub(super) fn send_held(self, c: &mut Group, line: &str) -> String {
        assert_eq!(self.send(c, line), NOTHING, "{line}");
        self.received_after_commit(c).join(" ")
    }
}

/// Stops the replicas.
pub(super) fn stall(c: &mut Group) {
    freeze(c, &[1, 2], true);
}
