//! Instances that reject our password or deny a command: shown as `disconnected`, not counted as reachable,
//! and logged once with the remedy.
//!
//! A connection stays logged in when a password changes, and works without some of the permissions, so these faults would
//! show only in the next failover. The login is therefore repeated, and refusals are recorded for `tanist status`.

use super::{Access, Awaiting, LinkRole, link_of_mut};
use crate::group::{Group, PeerIx};
use crate::{Level, Sentinel};
use tanist_protocol::DownRequest;
use tanist_resp::Value;

impl Sentinel {
    /// Records by an instance's reply to PING whether it accepts our commands.
    pub(crate) fn check_access(&mut self, g: &mut Group, role: LinkRole, pong: &Value) {
        let denied = is_denial(pong);
        if link_of_mut(g, role).is_some_and(|link| link.set_denied(denied)) {
            if denied { self.refused_by(g, role, pong) } else { self.accepted_by(g, role) }
        }
    }

    /// Logs once that an instance rejects our password or a command that the sentinel needs.
    pub(crate) fn refused_by(&mut self, g: &mut Group, role: LinkRole, value: &Value) {
        let Some(error) = value.as_error().map(String::from_utf8_lossy) else { return };
        // A node that is busy or loading refuses every client for a while.
        if error.starts_with("BUSY") || error.starts_with("LOADING") {
            return;
        }
        if link_of_mut(g, role).is_some_and(|link| !std::mem::replace(&mut link.is_refusal_logged, true)) {
            self.log_refusal(g, role, &error);
        }
    }

    fn log_refusal(&mut self, g: &Group, role: LinkRole, error: &str) {
        let setting = match role {
            LinkRole::Peer(_) => "SENTINEL CONFIG SET sentinel-pass".to_owned(),
            _ => format!("SENTINEL SET {} auth-pass", g.name),
        };
        let instance = self.name(g, role.subject());
        // The other sentinels may need that password, as they do while a group is replaced host by host.
        if matches!(role, LinkRole::Peer(_)) && needs_no_password(error) {
            return self.log(
                Level::Notice,
                format!("The {instance} has no password, so anybody can reconfigure it"),
            );
        }
        let remedy = remedy(error, &setting);
        self.log(Level::Warning, format!("The {instance} refuses us: {error}{remedy}"));
    }

    /// Logs in again to all instances. A connection keeps its user if that fails.
    pub(crate) fn repeat_logins(&mut self, g: &mut Group) {
        let nodes = g.nodes.keys().copied().map(LinkRole::Command);
        let roles: Vec<LinkRole> = nodes.chain(g.peers.keys().copied().map(LinkRole::Peer)).collect();
        for role in roles {
            match (self.login(g, role), link_of_mut(g, role)) {
                (Some(login), Some(link)) if !link.awaits(Awaiting::Login) => {
                    self.send(link, &login, Awaiting::Login);
                }
                (None, Some(link)) => link.refusals.retain(|(what, _)| *what != Awaiting::Login),
                _ => {}
            }
        }
    }

    /// Records by a reply whether an instance refuses our login, or a node a periodic command. Logs a new refusal.
    pub(super) fn check_refusal(&mut self, g: &mut Group, role: LinkRole, what: Awaiting, reply: &Value) {
        let (subject, codes): (_, &[&str]) = match (what, role) {
            (Awaiting::Auth | Awaiting::Login, _) => {
                (Awaiting::Login, &["WRONGPASS", "ERR invalid password"])
            }
            (Awaiting::Info | Awaiting::Status | Awaiting::Published, LinkRole::Command(_)) => {
                (what, &["NOPERM"])
            }
            // These are not repeated, so nothing would end their record.
            (Awaiting::Fence(_) | Awaiting::Follow | Awaiting::Witness(_), _) if is_denial(reply) => {
                return self.refused_by(g, role, reply);
            }
            _ => return,
        };
        let Some(link) = link_of_mut(g, role) else { return };
        let error = reply.as_error().map(String::from_utf8_lossy);
        let Some(error) = error.filter(|error| codes.iter().any(|code| error.starts_with(code))) else {
            return link.refusals.retain(|(other, _)| *other != subject);
        };
        if link.refusals.iter().all(|(other, _)| *other != subject) {
            link.refusals.push((subject, error.to_string()));
            // `refused_by` logs these two cases.
            if what != Awaiting::Auth && link.access != Access::Denied {
                self.log_refusal(g, role, &error);
            }
        }
    }

    /// Handles another sentinel's reply to a hello. Tests whether it permits requests for votes, if it denies the hello, has
    /// denied a vote, or knows us as a user with rules of its own. The request names no primary, so it does not count as a report.
    pub(crate) fn test_vote_access(&mut self, g: &mut Group, ix: PeerIx, reply: &Value) {
        let Some(p) = g.peers.get_mut(&ix) else { return };
        let is_in_doubt = is_denial(reply) || self.globals.sentinel_user.is_some();
        if p.link.access == Access::NoVotes || p.link.access == Access::Granted && is_in_doubt {
            self.send(&mut p.link, &DownRequest::default().words(), Awaiting::MayVote);
        }
    }

    /// Records by another sentinel's reply to `is-master-down-by-addr` whether it would vote.
    pub(crate) fn check_vote_access(&mut self, g: &mut Group, ix: PeerIx, reply: &Value) {
        let Some(p) = g.peers.get_mut(&ix) else { return };
        match (p.link.access, is_denial(reply)) {
            (Access::Granted, true) => {
                p.link.access = Access::NoVotes;
                self.refused_by(g, LinkRole::Peer(ix), reply);
            }
            (Access::NoVotes, false) => {
                p.link.access = Access::Granted;
                self.accepted_by(g, LinkRole::Peer(ix));
            }
            _ => {}
        }
    }

    fn accepted_by(&mut self, g: &mut Group, role: LinkRole) {
        if let Some(link) = link_of_mut(g, role) {
            link.is_refusal_logged = false;
        }
        self.log(Level::Notice, format!("The {} accepts us again", self.name(g, role.subject())));
    }
}

/// Returns whether the error means that an instance does not execute the command for this connection.
fn is_denial(value: &Value) -> bool {
    let is = |code: &[u8]| value.as_error().is_some_and(|e| e.starts_with(code));
    is(b"NOAUTH") || is(b"NOPERM")
}

fn needs_no_password(error: &str) -> bool {
    error.starts_with("ERR AUTH") || error.starts_with("ERR Client sent AUTH")
}

/// Returns what to do about an error, as the end of a log line. `setting` is the command that sets the password.
fn remedy(error: &str, setting: &str) -> String {
    let is = |starts: &[&str]| starts.iter().any(|start| error.starts_with(start));
    if is(&["NOAUTH", "WRONGPASS", "ERR invalid password"]) {
        format!(" (set the right password with {setting} PASSWORD)")
    } else if needs_no_password(error) {
        format!(" (it needs no password: remove ours with {setting} \"\")")
    } else if is(&["NOPERM"]) {
        " (grant this to our user there with ACL SETUSER)".to_owned()
    } else {
        String::new()
    }
}
