//! Opens, closes and uses outgoing connections.

mod access;
mod addr;
mod hosts;
mod link;
mod shared;

pub(crate) use addr::Addr;
pub(crate) use hosts::Hosts;
pub(crate) use link::{Access, Awaiting, Link};
pub(crate) use shared::{Ends, SharedLinks};

use crate::group::{DataNode, Group, NodeIx, PeerIx};
use crate::peers::Responder;
use crate::removals::NoticeIx;
use crate::{Level, LinkId, LinkLoss, Output, Sentinel, Subject, timing};
use shared::Target;
use std::time::Duration;
use tanist_protocol::{HELLO_CHANNEL, Request, STATE_CHANNEL, connection_name};
use tanist_resp::{Value, encode_command};
use tanist_text::lossless::bytes;

/// The owner of a link inside its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum LinkRole {
    Command(NodeIx),
    Channel(NodeIx),
    Heartbeat(NodeIx),
    Peer(PeerIx),
    Notice(NoticeIx),
}

impl LinkRole {
    /// Returns the instance at the other end.
    fn subject(self) -> Subject {
        match self {
            LinkRole::Command(ix) | LinkRole::Channel(ix) | LinkRole::Heartbeat(ix) => Subject::Node(ix),
            LinkRole::Peer(ix) => Subject::Peer(ix),
            LinkRole::Notice(_) => Subject::Group,
        }
    }
}

impl Group {
    /// Returns the links to all instances.
    pub(crate) fn links(&self) -> impl Iterator<Item = &Link> {
        let nodes = self.nodes.values().flat_map(DataNode::links);
        nodes
            .chain(self.peers.values().map(|p| &p.link))
            .chain(self.notices.values().map(|notice| &notice.link))
    }
}

/// Returns the timeout of a connection attempt.
pub(crate) fn connect_timeout(g: &Group) -> Duration {
    g.settings.down_after.clamp(Duration::from_millis(200), Duration::from_millis(2_000))
}

/// Returns the link of an instance.
pub(crate) fn link_of(g: &Group, role: LinkRole) -> Option<&Link> {
    match role {
        LinkRole::Command(ix) => g.nodes.get(&ix).map(|n| &n.cmd),
        LinkRole::Channel(ix) => g.nodes.get(&ix).map(|n| &n.sub.link),
        LinkRole::Heartbeat(ix) => g.nodes.get(&ix).map(|n| &n.heartbeat.link),
        LinkRole::Peer(ix) => g.peers.get(&ix).map(|p| &p.link),
        LinkRole::Notice(ix) => g.notices.get(&ix).map(|notice| &notice.link),
    }
}

fn link_of_mut(g: &mut Group, role: LinkRole) -> Option<&mut Link> {
    match role {
        LinkRole::Command(ix) => g.nodes.get_mut(&ix).map(|n| &mut n.cmd),
        LinkRole::Channel(ix) => g.nodes.get_mut(&ix).map(|n| &mut n.sub.link),
        LinkRole::Heartbeat(ix) => g.nodes.get_mut(&ix).map(|n| &mut n.heartbeat.link),
        LinkRole::Peer(ix) => g.peers.get_mut(&ix).map(|p| &mut p.link),
        LinkRole::Notice(ix) => g.notices.get_mut(&ix).map(|notice| &mut notice.link),
    }
}

impl Sentinel {
    /// Sends a command if the link is up. Returns whether it was sent.
    pub(crate) fn send(&mut self, link: &mut Link, args: &[impl AsRef<[u8]>], what: Awaiting) -> bool {
        let Some(id) = link.ready_id() else { return false };
        let mut bytes = Vec::with_capacity(64);
        encode_command(&mut bytes, &args.iter().map(AsRef::as_ref).collect::<Vec<_>>());
        self.out.push(Output::Send { link: self.shared_links.ask(id), bytes });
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
            LinkRole::Command(ix) | LinkRole::Channel(ix) | LinkRole::Heartbeat(ix) => {
                g.nodes.get(&ix).map(|n| n.addr.clone())
            }
            LinkRole::Peer(ix) => g.peers.get(&ix).map(|p| p.addr.clone()),
            LinkRole::Notice(ix) => g.notices.get(&ix).map(|notice| notice.addr.clone()),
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
        let port = addr.port();
        let sentinel = match role {
            LinkRole::Peer(ix) if self.embedded.is_none() => g.peers.get(&ix).map(|p| p.run_id),
            _ => None,
        };
        if sentinel
            .is_none_or(|sentinel| self.shared_links.join(id, Target { host: host.clone(), port, sentinel }))
        {
            self.out.push(Output::Connect { link: id, host, port });
        }
    }

    /// Closes a link or cancels an attempt, and schedules the next one.
    pub(crate) fn drop_link(&mut self, g: &mut Group, role: LinkRole) {
        let Some(link) = link_of(g, role).filter(|link| link.id().is_some()) else { return };
        self.abandon_link(link);
        self.lost(g, role, LinkLoss::TimedOut);
    }

    /// Closes a link and opens it again at once, because its address or its password has changed.
    pub(crate) fn reopen_link(&mut self, link: &mut Link) {
        self.abandon_link(link);
        link.retry(self.now.mono);
    }

    /// Closes a link, so that its next attempt gets another connection.
    fn abandon_link(&mut self, link: &Link) {
        link.id().into_iter().for_each(|id| self.shared_links.withdraw(id));
        self.close_link(link);
    }

    /// Removes a node from its group, and closes its links. An assigned node stays.
    pub(crate) fn remove_node(&mut self, g: &mut Group, ix: NodeIx) -> Option<DataNode> {
        if self.embedded.is_some() {
            return None;
        }
        g.nodes.remove(&ix).inspect(|n| n.links().into_iter().for_each(|l| self.close_link(l)))
    }

    /// Removes another sentinel from a group, and closes its link.
    pub(crate) fn remove_peer(&mut self, g: &mut Group, ix: PeerIx) {
        g.peers.remove(&ix).inspect(|p| self.close_link(&p.link));
    }

    /// Closes a link, or cancels the attempt to open it.
    pub(crate) fn close_link(&mut self, link: &Link) {
        if let Some(id) = link.id() {
            self.links.remove(&id);
            self.out.extend(self.shared_links.leave(id).map(|link| Output::Disconnect { link }));
        }
    }

    /// Handles a new connection.
    pub(crate) fn connection_up(&mut self, id: LinkId, ends: Ends) {
        self.shared_links.open(id, ends).into_iter().for_each(|link| self.link_up(link, ends));
    }

    /// Sends the handshake and the first requests of a link.
    pub(crate) fn link_up(&mut self, id: LinkId, Ends { remote, local }: Ends) {
        let Some(&(group, role)) = self.links.get(&id) else { return };
        let now = self.now.mono;
        self.sessions.connected_from(local);
        // Assigned addresses are compared as they are spelled.
        let remote = self.embedded.is_none().then_some(remote);
        self.with_group(group, |s, g| {
            let Some(link) = link_of_mut(g, role) else { return };
            link.opened(now);
            link.is_remote = remote.is_some_and(|ip| ip != local && !tanist_protocol::stays_on_host(ip));
            match role {
                LinkRole::Command(ix) => {
                    let Some(n) = g.nodes.get_mut(&ix) else { return };
                    remote.inspect(|ip| n.addr.resolved(*ip));
                    n.poll.is_due = true;
                    s.send_handshake(g, role, "cmd");
                    s.ping_node(g, ix);
                    s.ask_info(g, ix);
                    g.hello_at = now;
                }
                LinkRole::Channel(ix) => {
                    if let Some(n) = g.nodes.get_mut(&ix) {
                        n.sub.last_message = now;
                    }
                    s.send_handshake(g, role, "pubsub");
                    if s.embedded.is_none() {
                        s.subscribe_node(g, ix, HELLO_CHANNEL);
                    }
                    if g.nodes.get(&ix).is_some_and(|n| n.sub.has_state) {
                        s.subscribe_node(g, ix, STATE_CHANNEL);
                    }
                }
                LinkRole::Heartbeat(ix) => {
                    g.nodes.entry(ix).and_modify(|n| n.heartbeat.connected());
                    s.send_handshake(g, role, "heartbeat");
                    s.send_heartbeat(g, ix);
                }
                LinkRole::Notice(ix) => s.notice_connected(g, ix),
                LinkRole::Peer(ix) => {
                    let Some(p) = g.peers.get_mut(&ix) else { return };
                    remote.inspect(|ip| p.addr.resolved(*ip));
                    // The bus of a cluster has checked the id.
                    p.connected(if s.embedded.is_some() { Responder::Expected } else { Responder::Unknown });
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

    /// Returns the `AUTH` command for an instance; `None` if there is no password for it.
    fn login(&self, g: &Group, role: LinkRole) -> Option<Vec<Vec<u8>>> {
        let (own, theirs) = (&self.globals, &g.settings);
        let is_peer = matches!(role, LinkRole::Peer(_));
        let (user, pass) = match &own.sentinel_pass {
            _ if !is_peer => (&theirs.auth_user, &theirs.auth_pass),
            Some(_) => (&own.sentinel_user, &own.sentinel_pass),
            None => (&None, &own.requirepass),
        };
        let auth = if is_peer { "AUTH" } else { theirs.command("AUTH") };
        let login = user.iter().chain(pass).map(|word| bytes(word).into_owned());
        pass.as_ref().map(|_| [auth.as_bytes().to_vec()].into_iter().chain(login).collect())
    }

    /// Authenticates and sets the connection's name.
    pub(crate) fn send_handshake(&mut self, g: &mut Group, role: LinkRole, kind: &str) {
        let is_peer = matches!(role, LinkRole::Peer(_));
        let client = if is_peer { "CLIENT" } else { g.settings.command("CLIENT") }.to_owned();
        let login = self.login(g, role);
        let shared = self.password_of_group(g).filter(|_| is_peer).map(|pass| bytes(pass).into_owned());
        let Some(link) = link_of_mut(g, role) else { return };
        if let Some(login) = login {
            self.send(link, &login, Awaiting::Auth);
        } else if let Some(password) = shared {
            // A sentinel that needs no password replies with an error.
            self.send(link, &[&b"AUTH"[..], &password], Awaiting::Ignored);
        }
        self.send(link, &[client.as_str(), "SETNAME", &connection_name(self.me, kind)], Awaiting::Ignored);
    }

    /// Subscribes to a channel of a node.
    pub(crate) fn subscribe_node(&mut self, g: &mut Group, ix: NodeIx, channel: &str) {
        let command = g.settings.command("SUBSCRIBE");
        if let Some(n) = g.nodes.get_mut(&ix) {
            self.send(&mut n.sub.link, &[command, channel], Awaiting::Ignored);
        }
    }

    /// Handles the end of a connection.
    pub(crate) fn connection_down(&mut self, id: LinkId, why: LinkLoss) {
        for link in self.shared_links.end(id) {
            if let Some((group, role)) = self.links.remove(&link) {
                self.with_group(group, |s, g| s.lost(g, role, why));
            }
        }
    }

    fn lost(&mut self, g: &mut Group, role: LinkRole, why: LinkLoss) {
        let now = self.now.mono;
        let Some(link) = link_of_mut(g, role) else { return };
        let was_up = link.is_up();
        let answered = link.answered();
        let unanswered = link.lost(now);
        // A slow name server makes the attempt time out.
        link.set_unresolved(
            why == LinkLoss::Unresolved || why == LinkLoss::TimedOut && !was_up && !link.is_unresolved(),
        );
        match role {
            LinkRole::Command(ix) => {
                if let Some(n) = g.nodes.get_mut(&ix) {
                    n.detector.link_lost(now);
                    // Without hello messages, nothing else shows that the subscription is broken too.
                    if was_up && self.embedded.is_some() {
                        self.reopen_link(&mut n.sub.link);
                    }
                }
                // The instance and this sentinel may have been started together: give it time to subscribe.
                let starting = !answered
                    && (now.since(self.started.mono) < timing::START_GRACE
                        || g.majorities.nodes_since.is_none());
                if why == LinkLoss::Refused && !starting && !was_up {
                    self.refused(g, ix);
                }
                if was_up {
                    self.failover_link_lost(g, ix, &unanswered);
                }
                if !starting {
                    self.count_closure(g, ix, why);
                }
            }
            LinkRole::Channel(_) | LinkRole::Notice(_) => {}
            LinkRole::Heartbeat(ix) => {
                g.nodes.entry(ix).and_modify(|n| n.heartbeat.link_lost(why, now));
            }
            LinkRole::Peer(ix) => {
                if let Some(p) = g.peers.get_mut(&ix) {
                    p.detector.link_lost(now);
                }
            }
        }
        if why == LinkLoss::Unresolved && matches!(role, LinkRole::Command(_) | LinkRole::Peer(_)) {
            let line = format!("Could not resolve the address of the {}", self.name(g, role.subject()));
            self.log(Level::Verbose, line);
        }
    }

    /// Passes a reply to the handler of its command.
    pub(crate) fn link_reply(&mut self, connection: LinkId, value: Value) {
        let Some(id) = self.shared_links.next_asker(connection) else {
            self.out.push(Output::Disconnect { link: connection });
            return self.connection_down(connection, LinkLoss::Garbled);
        };
        let Some(&(group, role)) = self.links.get(&id) else { return };
        self.with_group(group, |s, g| match (role, link_of_mut(g, role)) {
            (LinkRole::Channel(ix), _) => s.channel_message(g, ix, &value),
            (_, link) => match (role, link.and_then(Link::pop)) {
                (LinkRole::Command(ix), Some(what)) => {
                    s.check_refusal(g, role, what, &value);
                    s.node_spoke(g, ix);
                    s.node_replied(g, ix, what, &value);
                }
                (LinkRole::Heartbeat(ix), Some(what @ Awaiting::Heartbeat)) => {
                    s.node_replied(g, ix, what, &value)
                }
                // If the login fails, so does the heartbeat.
                (LinkRole::Heartbeat(_), Some(_)) => {}
                (LinkRole::Peer(ix), Some(what)) => {
                    s.check_refusal(g, role, what, &value);
                    s.peer_replied(g, ix, what, &value);
                }
                (LinkRole::Notice(ix), Some(what)) => s.notice_replied(g, ix, what, &value),
                _ => s.drop_link(g, role),
            },
        });
        self.leave_if_excluded(group);
    }
}
