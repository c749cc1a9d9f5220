//! Checks that the address of another sentinel leads to that sentinel (rule S-AD1).
//!
//! Votes and reports do not name their sender. An address such as 127.0.0.1, or one from a copied file, leads to this sentinel
//! or to a third one, whose vote would count twice. So each connection begins with `SENTINEL MYID`, and is closed if the reply
//! is another id.
//!
//! Redis before 6.2 lacks that command, and a user may lack the permission. Such a sentinel counts once for each process.

use crate::group::{Group, Peer, PeerIx};
use crate::links::{Awaiting, LinkRole};
use crate::{Level, Sentinel, Subject, timing};
use tanist_protocol::{Vote, info};
use tanist_resp::Value;
use tanist_types::{Mono, RunId};

/// The sentinel that has replied on the latest connection to an address.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Responder {
    /// Its id has not arrived yet.
    Unknown,
    Expected,
    /// It does not report its id. This is the run id of its process, if it reports that.
    Nameless(Option<RunId>),
}

/// Whether the address of a sentinel leads to another one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Detour {
    None,
    /// Since this time. The other one may be its successor.
    Since(Mono),
    /// It has kept sending hellos, so it runs elsewhere.
    Lasting,
}

impl Peer {
    /// S-AD1: returns whether the replies on its connection count as its own.
    pub(crate) fn is_identified(&self) -> bool {
        self.responder != Responder::Unknown
    }

    /// Begins a connection. The vote of a sentinel without an id ends here: another entry may reach that process next.
    pub(crate) fn connected(&mut self, responder: Responder) {
        if matches!(std::mem::replace(&mut self.responder, responder), Responder::Nameless(_)) {
            (self.vote, self.down_reported_at) = (Vote::default(), None);
        }
    }
}

impl Sentinel {
    /// Requests the id of the sentinel on a connection, unless that is known or requested.
    pub(crate) fn identify_peer(&mut self, g: &mut Group, ix: PeerIx) {
        let Some(p) = g.peers.get_mut(&ix).filter(|p| p.responder != Responder::Expected) else { return };
        if !p.link.awaits(Awaiting::Id) && !p.link.awaits(Awaiting::Info) {
            self.send(&mut p.link, &["SENTINEL", "MYID"], Awaiting::Id);
        }
    }

    /// Handles the reply to `SENTINEL MYID`.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn id_received(&mut self, g: &mut Group, ix: PeerIx, reply: &Value) {
        let Some(p) = g.peers.get_mut(&ix) else { return };
        match reply.as_bytes().and_then(|id| RunId::parse(id).ok()) {
            Some(id) if id == p.run_id => {
                (p.responder, p.detour) = (Responder::Expected, Detour::None);
            }
            Some(_) => self.reached_another(g, ix),
            // A later login on this connection may succeed.
            None if p.is_identified() || needs_login(reply) => {}
            None => _ = self.send(&mut p.link, &["INFO", "server"], Awaiting::Info),
        }
    }

    /// Handles the `INFO` of a sentinel that does not report its id.
    pub(super) fn process_received(&mut self, g: &mut Group, ix: PeerIx, reply: &Value) {
        let Some(addr) = g.peers.get(&ix).map(|p| p.addr.clone()) else { return };
        let mut fields = info::fields(reply.as_str().unwrap_or_default());
        let process = fields.find(|(name, _)| *name == "run_id").and_then(|(_, id)| id.parse().ok());
        let is_same = |other: &&mut Peer| {
            other.ix != ix
                && other.responder == Responder::Nameless(process)
                && (process.is_some() || other.addr.same(&addr))
        };
        let mut is_counted = process == Some(self.run_id);
        for other in g.peers.values_mut().filter(is_same) {
            if other.link.is_up() {
                is_counted = true;
            } else {
                (other.vote, other.down_reported_at) = (Vote::default(), None);
            }
        }
        if is_counted {
            return self.reached_another(g, ix);
        }
        g.peers.entry(ix).and_modify(|p| p.responder = Responder::Nameless(process));
        if g.primary().detector.down() {
            self.ask_peer(g, ix);
        }
    }

    /// Closes a connection to the wrong sentinel. The next one may have another result, as after the change of a name.
    fn reached_another(&mut self, g: &mut Group, ix: PeerIx) {
        let Some(p) = g.peers.get_mut(&ix) else { return };
        p.responder = Responder::Unknown;
        if p.detour == Detour::None {
            p.detour = Detour::Since(self.now.mono);
        }
        self.drop_link(g, LinkRole::Peer(ix));
    }

    /// Handles that a sentinel has sent a hello, which may show that it runs although another one has its address.
    pub(super) fn review_detour(&mut self, g: &mut Group, ix: PeerIx) {
        let Some(p) = g.peers.get_mut(&ix) else { return };
        if matches!(p.detour, Detour::Since(at) if self.now.mono.since(at) >= timing::LATE_HELLO) {
            p.detour = Detour::Lasting;
            let line = format!(
                "The {} announces an address that leads to another sentinel, so it cannot vote here. Set its 'sentinel \
                 announce-ip' and 'sentinel announce-port' to an address at which all hosts reach it",
                self.name(g, Subject::Peer(ix))
            );
            self.log(Level::Warning, line);
        }
    }
}

fn needs_login(reply: &Value) -> bool {
    reply.as_error().is_some_and(|error| error.starts_with(b"NOAUTH"))
}
