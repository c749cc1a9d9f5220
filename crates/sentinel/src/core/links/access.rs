//! Instances that reject our password or deny a command: shown as `disconnected`, not counted as reachable,
//! and logged once with the remedy.

use super::{Access, Awaiting};
use crate::core::group::{Group, NodeIx, PeerIx};
use crate::core::{Level, Sentinel, Subject};
use tanist_protocol::DownRequest;
use tanist_resp::Value;

impl Sentinel {
    /// Records by a node's reply to PING whether it accepts our commands.
    pub(crate) fn check_node_access(&mut self, g: &mut Group, ix: NodeIx, pong: &Value) {
        let denied = is_denial(pong);
        let Some(n) = g.nodes.get_mut(&ix) else { return };
        if !n.cmd.set_denied(denied) {
            return;
        }
        if denied {
            return self.refused_by(g, ix, pong);
        }
        n.refusal_logged = false;
        self.log_accepted(g, Subject::Node(ix));
    }

    /// Logs once that a node rejects our password or a command that the sentinel needs.
    pub(crate) fn refused_by(&mut self, g: &mut Group, ix: NodeIx, value: &Value) {
        // A node that is busy or loading refuses every client for a while.
        let passing = |e: &[u8]| e.starts_with(b"BUSY") || e.starts_with(b"LOADING");
        let is_refusal = value.as_error().is_some_and(|e| !passing(e));
        let Some(n) = g.nodes.get_mut(&ix).filter(|_| is_refusal) else { return };
        if !std::mem::replace(&mut n.refusal_logged, true) {
            let setting = format!("SENTINEL SET {} auth-pass", g.name);
            self.log_refused(g, Subject::Node(ix), value, &setting);
        }
    }

    /// Records by another sentinel's reply to PING whether it accepts our commands.
    pub(crate) fn check_peer_access(&mut self, g: &mut Group, ix: PeerIx, pong: &Value) {
        let denied = is_denial(pong);
        let Some(p) = g.peers.get_mut(&ix) else { return };
        if !p.link.set_denied(denied) {
            return;
        }
        if denied {
            return self.refused_by_peer(g, ix, pong);
        }
        p.complained = false;
        self.log_accepted(g, Subject::Peer(ix));
    }

    /// Handles another sentinel's reply to a hello. If it denies that, or has denied a vote, tests whether it permits
    /// requests for votes now. The request names no primary, so it does not count as a report.
    pub(crate) fn test_vote_access(&mut self, g: &mut Group, ix: PeerIx, reply: &Value) {
        let Some(p) = g.peers.get_mut(&ix) else { return };
        if p.link.access == Access::NoVotes || p.link.access == Access::Granted && is_denial(reply) {
            self.send(&mut p.link, &DownRequest::default().words(), Awaiting::MayVote);
        }
    }

    /// Records by another sentinel's reply to `is-master-down-by-addr` whether it would vote.
    pub(crate) fn check_vote_access(&mut self, g: &mut Group, ix: PeerIx, reply: &Value) {
        let Some(p) = g.peers.get_mut(&ix) else { return };
        match (p.link.access, is_denial(reply)) {
            (Access::Granted, true) => {
                p.link.access = Access::NoVotes;
                self.refused_by_peer(g, ix, reply);
            }
            (Access::NoVotes, false) => {
                p.link.access = Access::Granted;
                p.complained = false;
                self.log_accepted(g, Subject::Peer(ix));
            }
            _ => {}
        }
    }

    /// Logs once that another sentinel rejects our password or a command.
    pub(crate) fn refused_by_peer(&mut self, g: &mut Group, ix: PeerIx, value: &Value) {
        let Some(p) = g.peers.get_mut(&ix).filter(|_| value.as_error().is_some()) else { return };
        if !std::mem::replace(&mut p.complained, true) {
            self.log_refused(g, Subject::Peer(ix), value, "SENTINEL CONFIG SET sentinel-pass");
        }
    }

    fn log_refused(&mut self, g: &Group, subject: Subject, value: &Value, setting: &str) {
        let error = String::from_utf8_lossy(value.as_error().unwrap_or_default()).into_owned();
        let line = format!("{} refuses us: {error}{}", self.describe(g, subject), remedy(&error, setting));
        self.log(Level::Warning, line);
    }

    fn log_accepted(&mut self, g: &Group, subject: Subject) {
        let line = format!("{} accepts us again", self.describe(g, subject));
        self.log(Level::Notice, line);
    }
}

/// Returns whether the error means that an instance does not execute the command for this connection.
fn is_denial(value: &Value) -> bool {
    let is = |code: &[u8]| value.as_error().is_some_and(|e| e.starts_with(code));
    is(b"NOAUTH") || is(b"NOPERM")
}

/// Returns what to do about an error, as the end of a log line. `setting` is the command that sets the password.
fn remedy(error: &str, setting: &str) -> String {
    let is = |starts: &[&str]| starts.iter().any(|start| error.starts_with(start));
    if is(&["NOAUTH", "WRONGPASS", "ERR invalid password"]) {
        format!(" (set the right password with {setting} <password>)")
    } else if is(&["ERR AUTH", "ERR Client sent AUTH"]) {
        format!(" (it needs no password: remove ours with {setting} \"\")")
    } else if is(&["NOPERM"]) {
        " (grant this to our user there with ACL SETUSER)".to_owned()
    } else {
        String::new()
    }
}
