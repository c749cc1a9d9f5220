//! Who may change a sentinel that has no password of its own.
//!
//! A client that changes a sentinel can move the primary or discard writes. So by default that needs as much as changing its nodes,
//! while any client can still ask for the primary.

use super::Session;
use crate::group::Group;
use crate::{Sentinel, SessionId};
use std::net::{IpAddr, SocketAddr};
use tanist_acl::{DEFAULT, Password};
use tanist_config::ServerConfig;
use tanist_protocol::DISCOVERY_COMMANDS;
use tanist_text::lossless;

/// Reply to a connection from another host with `protected-mode yes`.
pub(crate) const PROTECTED: &[u8] =
    b"-DENIED This sentinel is in protected mode and has no password, so it accepts \
connections only from its own host. Set requirepass, or set protected-mode to no, and restart it.\r\n";
const ONLY_LOCAL: &str = "DENIED Other hosts can only ask this sentinel for the primary, because it has no password, and none \
    for its nodes. Set requirepass, or set protected-mode to no, and restart it.";
const NEEDS_PASSWORD: &str = "NOAUTH This command needs the password that the sentinel has for its nodes.";

/// What other sentinels send besides [`DISCOVERY_COMMANDS`].
const ELECTION_COMMANDS: [&str; 3] = ["publish", "sentinel|is-master-down-by-addr", "sentinel|fence-witness"];

/// The directive `protected-mode`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) enum Protection {
    /// It is missing.
    #[default]
    LikeNodes,
    /// `yes`
    OwnHost,
    /// `no`
    Off,
}

impl Protection {
    pub(crate) fn of(server: &ServerConfig) -> Protection {
        match (server.is_chosen("protected-mode"), server.protected_mode) {
            (false, _) => Protection::LikeNodes,
            (true, true) => Protection::OwnHost,
            (true, false) => Protection::Off,
        }
    }
}

impl Sentinel {
    /// Returns the protection in effect. A password replaces it, and a cluster protects its embedded sentinels itself.
    fn protection(&self) -> Protection {
        let is_exposed = self.acl.users.default().no_password && self.embedded.is_none();
        if is_exposed { self.globals.admission.protection } else { Protection::Off }
    }

    fn node_passwords(&self) -> impl Iterator<Item = &String> {
        self.groups.values().filter_map(|group| group.settings.auth_pass.as_ref())
    }

    /// Returns whether nothing but the address of a client keeps it from changing this sentinel. Nodes without a password that
    /// are not at a loopback address, and have served this sentinel, have had their protected mode turned off.
    #[must_use]
    pub fn is_protected(&self) -> bool {
        let is_open = |group: &Group| {
            let primary = group.primary();
            !primary.addr.ip().is_some_and(|ip| is_loopback(ip) || ip.is_unspecified())
                && primary.cmd.refusal().is_none()
                && group.nodes.values().any(|node| node.info.role.is_some())
        };
        let has_open_nodes = !self.groups.is_empty() && self.groups.values().all(|group| is_open(group));
        match self.protection() {
            Protection::LikeNodes => self.node_passwords().next().is_none() && !has_open_nodes,
            protection => protection == Protection::OwnHost,
        }
    }

    /// Returns whether `protected-mode yes` refuses the connection of this client.
    pub(crate) fn is_kept_out(&self, remote: &str) -> bool {
        self.protection() == Protection::OwnHost && ip_of(remote).is_some_and(|ip| !is_loopback(ip))
    }

    /// Returns the error for a command that this client may not send although the user `default` has no password.
    pub(crate) fn refusal_of_change(
        &self,
        session: &Session,
        command: &str,
        args: &[Vec<u8>],
    ) -> Option<&'static str> {
        let is_listed = |name: &&str| {
            command.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('|'))
        };
        if self.protection() != Protection::LikeNodes
            || *session.user.name != *DEFAULT
            || DISCOVERY_COMMANDS.iter().any(is_listed)
        {
            return None;
        }
        let ip = ip_of(&session.remote);
        // Sentinels of Redis and Valkey do not send that password. Only a client of a node can make an address known.
        if ELECTION_COMMANDS.contains(&command) && ip.is_some_and(|ip| self.has_peer_at(ip)) {
            return None;
        }
        let name = args.get(2).filter(|_| command.starts_with("sentinel|") && command != "sentinel|reset");
        let named = name.and_then(|name| self.group_named(str::from_utf8(name).ok()?));
        let has_sent = |own: &String| session.node_passwords.contains(&hash(own));
        if self.node_passwords().next().is_some() {
            // A command that names no group with a password can change all of them.
            let is_allowed = match named.and_then(|group| group.settings.auth_pass.as_ref()) {
                Some(own) => has_sent(own),
                None if ELECTION_COMMANDS.contains(&command) => self.node_passwords().any(has_sent),
                None => self.node_passwords().all(has_sent),
            };
            return (!is_allowed).then_some(NEEDS_PASSWORD);
        }
        (self.is_protected() && ip.is_some_and(|ip| !is_loopback(ip))).then_some(ONLY_LOCAL)
    }

    fn has_peer_at(&self, ip: IpAddr) -> bool {
        let peers = self.groups.values().flat_map(|group| group.peers.values());
        peers.filter_map(|peer| peer.addr.ip()).any(|own| own.to_canonical() == ip)
    }

    /// Admits a client if this is a password of the nodes, and counts as that of this sentinel. Returns whether it does.
    pub(crate) fn try_node_password(&mut self, session: SessionId, password: &[u8]) -> bool {
        // Hashes are compared, so that the time reveals nothing.
        let given = Password::of(password);
        let is_valid =
            self.protection() == Protection::LikeNodes && self.node_passwords().any(|own| hash(own) == given);
        if let Some(session) = self.sessions.all.get_mut(&session).filter(|_| is_valid)
            && !session.node_passwords.contains(&given)
        {
            session.node_passwords.push(given);
        }
        is_valid
    }

    /// Returns the password of the nodes, if the other sentinels of the group may require it.
    pub(crate) fn password_of_group<'a>(&self, group: &'a Group) -> Option<&'a String> {
        group.settings.auth_pass.as_ref().filter(|_| self.protection() == Protection::LikeNodes)
    }
}

fn hash(password: &str) -> Password {
    Password::of(&lossless::bytes(password))
}

/// The client of a Unix socket has no IP address.
fn ip_of(remote: &str) -> Option<IpAddr> {
    remote.parse().ok().map(|remote: SocketAddr| remote.ip().to_canonical())
}

fn is_loopback(ip: IpAddr) -> bool {
    ip.to_canonical().is_loopback()
}
