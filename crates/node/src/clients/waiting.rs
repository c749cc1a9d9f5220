//! Clients whose command waits: until the node accepts it, or until it has a reply.

use super::Clients;
use super::session::{Session, SessionId, Waiting};
use crate::output::{Output, Outputs};

/// The place of a delayed command in the order of all such commands.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Ticket(u64);

impl Clients {
    /// Delays the command of a session. One that was resumed in vain keeps its place.
    #[cold]
    pub(crate) fn delay(&mut self, session: &mut Session, earlier: Option<Ticket>) {
        self.last_ticket.0 += 1;
        session.ticket = earlier.or(Some(self.last_ticket));
        session.waiting = Some(Waiting::Paused);
    }

    /// Resumes all clients whose commands were delayed, first those that have waited longest. Any of them may begin a
    /// script, which delays the others again.
    pub(crate) fn release_paused(&mut self, outs: &mut Outputs) {
        self.blocking.signal_deferred();
        let paused = self.sessions.others().filter(|s| s.waiting == Some(Waiting::Paused));
        let mut paused: Vec<_> = paused.map(|s| (s.ticket, s.id)).collect();
        paused.sort_unstable();
        paused.into_iter().for_each(|(_, id)| self.resume_delayed(id, outs));
    }

    /// Resumes one client, if its command was delayed.
    pub(crate) fn resume_delayed(&mut self, id: SessionId, outs: &mut Outputs) {
        if self.sessions.get_mut(id).and_then(|s| s.waiting.take_if(|why| *why == Waiting::Paused)).is_some()
        {
            outs.push(Output::Resume(id));
        }
    }

    /// Sends the reply to a blocked session and resumes the rest of its batch.
    pub(crate) fn release(&mut self, id: SessionId, reply: &[u8], outs: &mut Outputs) {
        if let Some(s) = self.sessions.get_mut(id)
            && s.waiting.take().is_some()
        {
            s.send(reply.to_vec(), outs);
            outs.push(Output::Resume(id));
        }
    }
}
