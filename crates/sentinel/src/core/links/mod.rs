//! Opens, closes and uses outgoing connections.

mod access;
mod addr;
mod hosts;
mod link;

pub(crate) use addr::Addr;
pub(crate) use hosts::Hosts;
pub(crate) use link::{Access, Awaiting, Link};

use crate::core::group::{Group, NodeIx, PeerIx};
use crate::core::{Level, LinkId, LinkLoss, Output, Sentinel, Subject, timing};
use std::net::IpAddr;
use std::time::Duration;
use tanist_protocol::{HELLO_CHANNEL, Request, STATE_CHANNEL, connection_name};
use tanist_resp::{Value, encode_command};
use tanist_text::lossless::bytes;

/// The owner of a link inside its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LinkRole {
    Command(NodeIx),
    Channel(NodeIx),
    Peer(PeerIx),
}

/// Returns the timeout of a connection attempt.
pub(crate) fn connect_timeout(g: &Group) -> Duration {
    g.settings.down_after.clamp(Duration::from_millis(200), Duration::from_millis(2_000))
}

/// Returns the link of an instance.
pub(crate) fn link_of(g: &Group, role: LinkRole) -> Option<&Link> {
    match role {
        LinkRole::Command(ix) => g.nodes.get(&ix).map(|n| &n.cmd),
        LinkRole::Channel(ix) => g.nodes.get(&ix).map(|n| &n.sub),
        LinkRole::Peer(ix) => g.peers.get(&ix).map(|p| &p.link),
    }
}

fn link_of_mut(g: &mut Group, role: LinkRole) -> Option<&mut Link> {
    match role {
        LinkRole::Command(ix) => g.nodes.get_mut(&ix).map(|n| &mut n.cmd),
        LinkRole::Channel(ix) => g.nodes.get_mut(&ix).map(|n| &mut n.sub),
        LinkRole::Peer(ix) => g.peers.get_mut(&ix).map(|p| &mut p.link),
    }
}

impl Sentinel {
    /// Sends a command if the link is up. Returns whether it was sent.
    pub(crate) fn send(&mut self, link: &mut Link, args: &[impl AsRef<[u8]>], what: Awaiting) -> bool {
        let Some(id) = link.ready_id() else { return false };
        let mut bytes = Vec::with_capacity(64);
        encode_command(&mut bytes, &args.iter().map(AsRef::as_ref).collect::<Vec<_>>());
        self.out.push(Output::Send { link: id, bytes });
        link.push(what);
        true
    }

    /// Sends a request to a Tanist node, like [`send`](Self::send).
    pub(crate) fn request(&mut self, link: &mut Link, request: &Request, what: Awaiting) -> bool {
        self.send(link, &request.words(), what)
    }

    /// Starts to open a link.
    pub(crate) fn open_link(&mut self, g: &mut Group, role: LinkRole) {
        let addr = match role {
            LinkRole::Command(ix) | LinkRole::Channel(ix) => g.nodes.get(&ix).map(|n| n.addr.clone()),
            LinkRole::Peer(ix) => g.peers.get(&ix).map(|p| p.addr.clone()),
        };
        let (Some(addr), now) = (addr, self.now.mono) else { return };
        let Some(link) = link_of_mut(g, role) else { return };
        // If the name cannot be resolved, every second attempt uses the last known IP address: instances must
        // stay reachable while the name server is down.
        let host = addr.target(link.is_unresolved());
        let id = LinkId(self.next_link);
        self.next_link += 1;
        link.opening(id, now);
        self.links.insert(id, (g.id, role));
        self.out.push(Output::Connect { link: id, host, port: addr.port() });
    }

    /// Closes a link or cancels an attempt, and schedules the next one.
    pub(crate) fn drop_link(&mut self, g: &mut Group, role: LinkRole) {
        let Some(id) = link_of(g, role).and_then(Link::id) else { return };
        self.links.remove(&id);
        self.out.push(Output::Disconnect { link: id });
        self.lost(g, role, LinkLoss::TimedOut);
    }

    /// Closes a link whose instance is being removed.
    pub(crate) fn close_link(&mut self, link: &Link) {
        if let Some(id) = link.id() {
            self.links.remove(&id);
            self.out.push(Output::Disconnect { link: id });
        }
    }

    /// Handles a new connection: sends the handshake and the first requests.
    pub(crate) fn link_up(&mut self, id: LinkId, remote: IpAddr, local: IpAddr) {
        let Some(&(group, role)) = self.links.get(&id) else { return };
        let now = self.now.mono;
        self.sessions.connected_from(local);
        self.with_group(group, |s, g| {
            let Some(link) = link_of_mut(g, role) else { return };
            link.opened(now);
            match role {
                LinkRole::Command(ix) => {
                    let Some(n) = g.nodes.get_mut(&ix) else { return };
                    n.addr.resolved(remote);
                    n.info_requested = true;
                    s.send_handshake(g, role, "cmd");
                    s.ping_node(g, ix);
                    s.ask_info(g, ix);
                    g.hello_at = now;
                }
                LinkRole::Channel(ix) => {
                    if let Some(n) = g.nodes.get_mut(&ix) {
                        n.sub_last_message = now;
                    }
                    s.send_handshake(g, role, "pubsub");
                    s.subscribe_node(g, ix, HELLO_CHANNEL);
                    if g.nodes.get(&ix).is_some_and(|n| n.state_subscribed) {
                        s.subscribe_node(g, ix, STATE_CHANNEL);
                    }
                }
                LinkRole::Peer(ix) => {
                    if let Some(p) = g.peers.get_mut(&ix) {
                        p.addr.resolved(remote);
                    }
                    s.send_handshake(g, role, "cmd");
                    s.ping_peer(g, ix);
                    if g.primary().detector.down() {
                        s.ask_peer(g, ix);
                    }
                    g.hello_at = now;
                }
            }
        });
    }

    /// Authenticates and sets the connection's name.
    fn send_handshake(&mut self, g: &mut Group, role: LinkRole, kind: &str) {
        let is_peer = matches!(role, LinkRole::Peer(_));
        let (user, pass) = if is_peer {
            let g = &self.globals;
            match &g.sentinel_pass {
                Some(pass) => (g.sentinel_user.clone(), Some(pass.clone())),
                None => (None, g.requirepass.clone()),
            }
        } else {
            (g.settings.auth_user.clone(), g.settings.auth_pass.clone())
        };
        let name = connection_name(self.me, kind);
        let auth = g.settings.command("AUTH").to_owned();
        let client = g.settings.command("CLIENT").to_owned();
        let (auth, client) = if is_peer { ("AUTH".to_owned(), "CLIENT".to_owned()) } else { (auth, client) };
        let Some(link) = link_of_mut(g, role) else { return };
        if let Some(pass) = pass {
            match user {
                Some(user) => {
                    self.send(link, &[auth.as_bytes(), &bytes(&user), &bytes(&pass)], Awaiting::Auth)
                }
                None => self.send(link, &[auth.as_bytes(), &bytes(&pass)], Awaiting::Auth),
            };
        }
        self.send(link, &[client.as_bytes(), b"SETNAME", name.as_bytes()], Awaiting::Ignored);
    }

    /// Subscribes to a channel of a node.
    pub(crate) fn subscribe_node(&mut self, g: &mut Group, ix: NodeIx, channel: &str) {
        let command = g.settings.command("SUBSCRIBE").to_owned();
        if let Some(n) = g.nodes.get_mut(&ix) {
            self.send(&mut n.sub, &[command.as_bytes(), channel.as_bytes()], Awaiting::Ignored);
        }
    }

    /// Handles the end of a link.
    pub(crate) fn link_down(&mut self, id: LinkId, why: LinkLoss) {
        let Some((group, role)) = self.links.remove(&id) else { return };
        self.with_group(group, |s, g| s.lost(g, role, why));
    }

    fn lost(&mut self, g: &mut Group, role: LinkRole, why: LinkLoss) {
        let now = self.now.mono;
        let Some(link) = link_of_mut(g, role) else { return };
        let was_up = link.is_up();
        let answered = link.answered();
        let unanswered = link.lost(now);
        link.set_unresolved(why == LinkLoss::Unresolved);
        match role {
            LinkRole::Command(ix) => {
                if let Some(n) = g.nodes.get_mut(&ix) {
                    n.detector.link_lost(now);
                }
                // The instance and this sentinel may have been started together: give it time to subscribe.
                let starting = !answered
                    && (now.since(self.started.mono) < timing::START_GRACE || g.nodes_since.is_none());
                if why == LinkLoss::Refused && !starting && !was_up {
                    self.refused(g, ix);
                }
                if was_up {
                    self.failover_link_lost(g, ix, &unanswered);
                }
            }
            LinkRole::Channel(_) => {}
            LinkRole::Peer(ix) => {
                if let Some(p) = g.peers.get_mut(&ix) {
                    p.detector.link_lost(now);
                }
            }
        }
        if why == LinkLoss::Unresolved {
            let subject = match role {
                LinkRole::Command(ix) => Subject::Node(ix),
                LinkRole::Channel(_) => return,
                LinkRole::Peer(ix) => Subject::Peer(ix),
            };
            let line = format!("Could not resolve the address of {}", self.describe(g, subject));
            self.log(Level::Verbose, line);
        }
    }

    /// Passes a reply to the handler of its command.
    pub(crate) fn link_reply(&mut self, id: LinkId, value: Value) {
        let Some(&(group, role)) = self.links.get(&id) else { return };
        self.with_group(group, |s, g| match role {
            LinkRole::Command(ix) => {
                let what = g.nodes.get_mut(&ix).and_then(|n| n.cmd.pop());
                match what {
                    Some(what) => s.node_replied(g, ix, what, &value),
                    None => s.drop_link(g, role),
                }
            }
            LinkRole::Channel(ix) => s.channel_message(g, ix, &value),
            LinkRole::Peer(ix) => {
                let what = g.peers.get_mut(&ix).and_then(|p| p.link.pop());
                match what {
                    Some(what) => s.peer_replied(g, ix, what, &value),
                    None => s.drop_link(g, role),
                }
            }
        });
    }
}
