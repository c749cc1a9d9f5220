//! Clients whose command waits: until the node accepts it, or until it has a reply.

use super::Clients;
use super::session::{SessionId, Waiting};
use crate::output::{Output, Outputs};

impl Clients {
    /// Resumes all clients whose commands were delayed.
    pub(crate) fn release_paused(&mut self, outs: &mut Outputs) {
        self.blocking.signal_deferred();
        let paused: Vec<SessionId> =
            self.sessions.others().filter(|s| s.waiting == Some(Waiting::Paused)).map(|s| s.id).collect();
        for id in paused {
            if let Some(s) = self.sessions.get_mut(id) {
                s.waiting = None;
            }
            outs.push(Output::Resume(id));
        }
    }

    /// Sends the reply to a blocked session and resumes the rest of its batch.
    pub(crate) fn release(&mut self, id: SessionId, reply: &[u8], outs: &mut Outputs) {
        if let Some(s) = self.sessions.get_mut(id)
            && s.waiting.take().is_some()
        {
            outs.send(id, reply.to_vec());
            outs.push(Output::Resume(id));
        }
    }
}
