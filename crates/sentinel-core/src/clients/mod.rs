//! Incoming connections of clients and other sentinels: commands run one at a time, with replies in order;
//! subscribers get events.

pub(crate) mod acl;
mod admission;
mod counts;
mod first_look;
mod protection;

pub(crate) use admission::Admission;
use counts::Counts;
pub use counts::Rate;

use crate::{Output, Sentinel, SessionId, timing};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::sync::Arc;
use tanist_acl::User;
use tanist_connection::client::ReplyMode;
use tanist_resp::{Proto, Reply};
use tanist_types::Mono;

/// Reply to a connection beyond `maxclients`.
const TOO_MANY: &[u8] = b"-ERR max number of clients reached\r\n";

/// One connection.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Session {
    pub(crate) id: SessionId,
    pub(crate) remote: String,
    pub(crate) local: String,
    pub(crate) name: String,
    pub(crate) lib_name: String,
    pub(crate) lib_ver: String,
    pub(crate) proto: Proto,
    pub(crate) authenticated: bool,
    /// The passwords of nodes that it has sent.
    pub(crate) node_passwords: Vec<tanist_acl::Password>,
    pub(crate) user: Arc<User>,
    pub(crate) channels: BTreeSet<Vec<u8>>,
    pub(crate) patterns: BTreeSet<Vec<u8>>,
    pub(crate) since: Mono,
    pub(crate) last: Mono,
    pub(crate) last_command: String,
    pub(crate) commands: u64,
    pub(crate) bytes_in: u64,
    pub(crate) bytes_out: u64,
    pub(crate) no_evict: bool,
    pub(crate) no_touch: bool,
    pub(crate) reply_mode: ReplyMode,
    /// What the current command waits for, and the command.
    pub(crate) waiting: Option<(Blocker, Vec<Vec<u8>>)>,
    /// Whether it is being closed; further commands are ignored.
    pub(crate) closing: bool,
    /// Commands after the one that waits.
    queue: VecDeque<Vec<Vec<u8>>>,
}

/// What a command waits for.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Blocker {
    /// The lookup of this host name.
    Address(String),
    /// The check whether the scripts that it names are executable.
    Scripts,
    /// Reading or writing the ACL file.
    AclFile,
    /// The first reply after the start from the primary of this group, or from those of all groups.
    FirstLook(Option<String>),
}

impl Session {
    /// Returns the number of subscriptions.
    pub(crate) fn subscriptions(&self) -> usize {
        self.channels.len() + self.patterns.len()
    }

    /// Returns whether only a few commands are allowed: RESP2 cannot tell messages from replies.
    pub(crate) fn is_subscriber(&self) -> bool {
        self.proto == Proto::Resp2 && self.subscriptions() > 0
    }

    /// Returns whether commands are queued although none before them waits.
    pub(crate) fn is_stuck(&self) -> bool {
        self.waiting.is_none() && !self.queue.is_empty()
    }
}

/// All connections.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct Sessions {
    pub(crate) all: BTreeMap<SessionId, Session>,
    pub(crate) counts: Counts,
    /// Our own IP address, as used for outgoing connections.
    pub(crate) our_ip: Option<IpAddr>,
    /// When idle clients are closed next (`timeout`).
    pub(crate) idle_check_at: Option<Mono>,
}

impl Sessions {
    /// Stores the address of an outgoing connection as our own. One that only this host can reach is replaced: the first node
    /// may be on this host, and the other sentinels need an address for connections.
    pub(crate) fn connected_from(&mut self, local: IpAddr) {
        if self.our_ip.is_none_or(|ip| ip.is_loopback()) {
            self.our_ip = Some(local);
        }
    }

    /// Lets the current command of a session wait. Later ones are queued behind it.
    pub(crate) fn block(&mut self, session: SessionId, blocker: Blocker, args: &[Vec<u8>]) {
        if let Some(s) = self.all.get_mut(&session) {
            s.waiting = Some((blocker, args.to_vec()));
        }
    }

    /// Returns the protocol of a session.
    pub(crate) fn proto(&self, session: SessionId) -> Proto {
        self.all.get(&session).map_or(Proto::Resp2, |s| s.proto)
    }

    /// Counts sent bytes.
    pub(crate) fn sent(&mut self, session: SessionId, bytes: usize, now: Mono) {
        self.counts.sent(bytes, now);
        if let Some(s) = self.all.get_mut(&session) {
            s.bytes_out += bytes as u64;
        }
    }
}

impl Sentinel {
    /// Adds a connection, or rejects it beyond `maxclients` and in protected mode.
    pub(crate) fn session_opened(&mut self, id: SessionId, remote: String, local: String) {
        let is_full = self.sessions.all.len() >= self.globals.max_clients as usize;
        if is_full || self.is_kept_out(&remote) {
            let error = if is_full { TOO_MANY } else { protection::PROTECTED };
            self.sessions.counts.rejected += 1;
            self.out.push(Output::Reply { session: id, bytes: error.to_vec() });
            self.out.push(Output::Hangup { session: id });
            return;
        }
        self.sessions.counts.connections += 1;
        let now = self.now.mono;
        let user = self.acl.users.default().clone();
        let session = Session {
            id,
            remote,
            local,
            name: String::new(),
            lib_name: String::new(),
            lib_ver: String::new(),
            proto: Proto::Resp2,
            authenticated: user.is_open(),
            node_passwords: Vec::new(),
            user,
            channels: BTreeSet::new(),
            patterns: BTreeSet::new(),
            since: now,
            last: now,
            last_command: "NULL".to_owned(),
            commands: 0,
            bytes_in: 0,
            bytes_out: 0,
            no_evict: false,
            no_touch: false,
            reply_mode: ReplyMode::On,
            waiting: None,
            closing: false,
            queue: VecDeque::new(),
        };
        self.sessions.all.insert(id, session);
        self.schedule_idle_check();
    }

    /// Removes a connection that has ended.
    pub(crate) fn session_closed(&mut self, id: SessionId) {
        self.sessions.all.remove(&id);
    }

    /// Counts received bytes.
    pub(crate) fn received(&mut self, id: SessionId, bytes: usize) {
        let now = self.now.mono;
        self.sessions.counts.received(bytes, now);
        if let Some(s) = self.sessions.all.get_mut(&id) {
            s.bytes_in += bytes as u64;
        }
    }

    /// Executes a command, or queues it after one that waits.
    pub(crate) fn command(&mut self, id: SessionId, args: Vec<Vec<u8>>) {
        let now = self.now.mono;
        let Some(s) = self.sessions.all.get_mut(&id) else { return };
        s.last = now;
        if s.waiting.is_some() {
            if s.queue.len() >= timing::MAX_QUEUED {
                return self.close_after_output(id);
            }
            s.queue.push_back(args);
            return;
        }
        self.execute_renamed(id, args);
    }

    /// Handles the result of a lookup, and executes the commands that waited for it.
    pub(crate) fn resolved(&mut self, host: String, ip: Option<IpAddr>) {
        self.host_found(&host, ip);
        self.names.insert(host.clone(), ip);
        self.resume(|_, blocker| matches!(blocker, Blocker::Address(wanted) if *wanted == host));
        self.names.remove(&host);
    }

    /// Executes the commands whose wait is over again, and then those after them.
    fn resume(&mut self, is_over: impl Fn(&Sentinel, &Blocker) -> bool) {
        let waiting: Vec<SessionId> = self
            .sessions
            .all
            .values()
            .filter(|s| s.waiting.as_ref().is_some_and(|(blocker, _)| is_over(self, blocker)))
            .map(|s| s.id)
            .collect();
        for id in waiting {
            let Some((_, args)) = self.sessions.all.get_mut(&id).and_then(|s| s.waiting.take()) else {
                continue;
            };
            self.execute(id, args);
            self.drain_queue(id);
        }
    }

    /// Checks the scripts that the current command names; the command waits for the result.
    pub(crate) fn check_scripts(&mut self, id: SessionId, scripts: Vec<String>, args: &[Vec<u8>]) {
        self.sessions.block(id, Blocker::Scripts, args);
        self.out.push(Output::CheckScripts { session: id, scripts });
    }

    /// Handles the result of a check of scripts, and executes the command that waited for it.
    pub(crate) fn scripts_checked(&mut self, id: SessionId, unusable: Vec<String>) {
        let Some(s) = self.sessions.all.get_mut(&id) else { return };
        let Some((_, args)) = s.waiting.take_if(|(wanted, _)| *wanted == Blocker::Scripts) else { return };
        self.unusable = Some(unusable);
        self.execute(id, args);
        self.unusable = None;
        self.drain_queue(id);
    }

    /// Replies to a command that waited for the ACL file, and executes those after it.
    pub(crate) fn finish_acl_file(&mut self, id: SessionId, result: Result<(), String>) {
        let Some(s) = self.sessions.all.get_mut(&id) else { return };
        if s.waiting.take_if(|(wanted, _)| *wanted == Blocker::AclFile).is_none() {
            return;
        }
        let mut bytes = Vec::new();
        let mut reply = Reply::new(&mut bytes, s.proto);
        match result {
            Ok(()) => reply.ok(),
            Err(why) => {
                reply.error(&why);
                self.sessions.counts.errors += 1;
            }
        }
        self.reply(id, bytes);
        self.drain_queue(id);
    }

    /// Closes sessions. `own` is the one whose command runs: it is closed after its reply.
    pub(crate) fn end_sessions(&mut self, ids: &[SessionId], own: Option<SessionId>) {
        for id in ids {
            if Some(*id) != own {
                self.sessions.all.remove(id);
                self.close_after_output(*id);
            } else if let Some(s) = self.sessions.all.get_mut(id) {
                // Like QUIT.
                "quit".clone_into(&mut s.last_command);
            }
        }
    }

    fn drain_queue(&mut self, id: SessionId) {
        loop {
            let Some(s) = self.sessions.all.get_mut(&id) else { return };
            if s.waiting.is_some() {
                return;
            }
            let Some(args) = s.queue.pop_front() else { return };
            self.execute_renamed(id, args);
        }
    }

    /// Returns the IP address of a host name, if it has one. Returns `None` if the name is not looked up yet:
    /// the command then waits for it.
    pub(crate) fn look_up(&mut self, id: SessionId, host: &str, args: &[Vec<u8>]) -> Option<Option<IpAddr>> {
        if let Some(ip) = self.names.get(host) {
            return Some(*ip);
        }
        self.sessions.block(id, Blocker::Address(host.to_owned()), args);
        self.out.push(Output::Resolve { host: host.to_owned() });
        None
    }

    /// Sends an event to its subscribers.
    pub(crate) fn publish(&mut self, channel: &str, text: &str) {
        let mut sent: Vec<(SessionId, Vec<u8>)> = Vec::new();
        for s in self.sessions.all.values() {
            let mut bytes = Vec::new();
            let mut reply = Reply::new(&mut bytes, s.proto);
            if s.channels.contains(channel.as_bytes()) {
                reply.push(3);
                reply.bulk(b"message");
                reply.bulk(channel.as_bytes());
                reply.bulk(text.as_bytes());
            }
            for pattern in s.patterns.iter().filter(|p| tanist_text::glob::matches(p, channel.as_bytes())) {
                reply.push(4);
                reply.bulk(b"pmessage");
                reply.bulk(pattern);
                reply.bulk(channel.as_bytes());
                reply.bulk(text.as_bytes());
            }
            if !bytes.is_empty() {
                sent.push((s.id, bytes));
            }
        }
        for (id, bytes) in sent {
            self.reply(id, bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn address_of_this_host_only_is_replaced() {
        let mut sessions = Sessions::default();
        for (local, ours) in [
            ("127.0.0.1", "127.0.0.1"),
            ("10.0.0.2", "10.0.0.2"),
            ("127.0.0.1", "10.0.0.2"),
            ("10.0.0.3", "10.0.0.2"),
        ] {
            sessions.connected_from(local.parse().unwrap());
            assert_eq!(sessions.our_ip, ours.parse().ok(), "after a connection from {local}");
        }
    }
}
