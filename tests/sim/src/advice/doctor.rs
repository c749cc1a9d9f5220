//! Runs the observer of `tanist doctor` against the simulated members.
//!
//! The observer blocks in threads of its own, so it sends its commands over a channel to the thread of the world. No
//! simulated time passes while it runs. Each member gets its commands from one thread, so their order depends only on the seed.

use crate::host::{Power, Process, ProcessEvent};
use crate::net::HostId;
use crate::world::{NODE_PORT, SENTINEL_PORT, World};
use std::collections::{BTreeSet, VecDeque};
use std::io::{self, ErrorKind, Read, Write};
use std::os::fd::BorrowedFd;
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;
use tanist_admin::observe::{Depth, Network, Observer};
use tanist_advice::Deployment;
use tanist_client::{Client, Stream};
use tanist_topology::Kind;

/// A request of the observer, with the channel for its result.
enum Call {
    Connect(HostId, Sender<io::Result<u64>>),
    Command(HostId, u64, Vec<u8>, Sender<Vec<u8>>),
}

/// The observer's end of the channel.
struct Bridge(Sender<Call>);

/// A connection of the observer to a member.
#[derive(Debug)]
struct Connection {
    world: Sender<Call>,
    member: HostId,
    session: u64,
    replies: VecDeque<u8>,
}

impl Network for Bridge {
    fn connect(&self, address: &str) -> anyhow::Result<Client> {
        let (member, (sender, result)) = (host_at(address), channel());
        self.0.send(Call::Connect(member, sender))?;
        let session = result.recv()??;
        let connection = Connection { world: self.0.clone(), member, session, replies: VecDeque::new() };
        Ok(Client::over_stream(Box::new(connection)))
    }

    fn sample_time(&self) -> Duration {
        Duration::ZERO
    }
}

impl Write for Connection {
    fn write(&mut self, command: &[u8]) -> io::Result<usize> {
        let (sender, reply) = channel();
        let call = Call::Command(self.member, self.session, command.to_vec(), sender);
        self.world.send(call).map_err(|_| ErrorKind::BrokenPipe)?;
        self.replies.extend(reply.recv().map_err(|_| ErrorKind::BrokenPipe)?);
        Ok(command.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Read for Connection {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.replies.is_empty() { Err(ErrorKind::TimedOut.into()) } else { self.replies.read(buffer) }
    }
}

impl Stream for Connection {
    fn fd(&self) -> io::Result<BorrowedFd<'_>> {
        Err(ErrorKind::Unsupported.into())
    }
}

/// Returns the member at `HOST:PORT`.
pub(super) fn host_at(address: &str) -> HostId {
    HostId::at(address.split(':').next().unwrap_or_default())
}

/// Returns the name of a member in a report.
pub(super) fn name_of(id: HostId) -> String {
    format!("{}:{}", id.address(), if id.is_node() { NODE_PORT } else { SENTINEL_PORT })
}

impl World {
    /// Returns what `tanist doctor` reads if it runs beside the member `entry`, and begins there. Returns `None` if that member
    /// does not reply.
    pub(super) fn read_deployment(&mut self, entry: HostId) -> Option<Deployment> {
        let start = [(if entry.is_node() { Kind::Node } else { Kind::Sentinel }, name_of(entry))];
        let (sender, calls) = channel();
        let mut sessions = BTreeSet::new();
        let observed = std::thread::scope(|scope| {
            let observer = scope
                .spawn(move || Observer::default().observe_over(&Bridge(sender), &start, Depth::Everything));
            for call in calls {
                match call {
                    Call::Connect(member, result) => {
                        let session = self.open_session(entry, member);
                        sessions.extend(session.as_ref().map(|session| (member, *session)));
                        _ = result.send(session);
                    }
                    Call::Command(member, session, command, reply) => {
                        _ = reply.send(self.answer(member, session, &command));
                    }
                }
            }
            observer.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        });
        sessions.into_iter().for_each(|(member, session)| self.close_session(member, session));
        let mut deployment = observed.ok()?;
        for node in &mut deployment.nodes {
            node.has_own_disk = true;
            node.member.host = self.place_of(host_at(&node.member.name)).address();
            // The observer has used the real clock for the offset and the rate, and sought the process on the real host.
            if let Some(state) = &mut node.state {
                (state.clock_offset, state.log_rate, state.host) = (None, Default::default(), None);
            }
        }
        for sentinel in &mut deployment.sentinels {
            sentinel.member.host = self.place_of(host_at(&sentinel.member.name)).address();
        }
        Some(deployment)
    }

    fn open_session(&mut self, from: HostId, member: HostId) -> io::Result<u64> {
        let is_cut = self.net.is_cut(from, member) || self.net.is_cut(member, from);
        let host = self.hosts.get_mut(member).filter(|_| !is_cut).ok_or(ErrorKind::TimedOut)?;
        let now = host.clock.read(self.now);
        let session = match (&mut host.process, host.power) {
            (_, Power::Paused | Power::Off) => return Err(ErrorKind::TimedOut.into()),
            (Some(Process::Node(node)), _) => node.open_session(now),
            (Some(Process::Sentinel(sentinel)), _) => Some(sentinel.open_session(now)),
            _ => None,
        };
        session.ok_or(ErrorKind::ConnectionRefused.into())
    }

    fn answer(&mut self, member: HostId, session: u64, command: &[u8]) -> Vec<u8> {
        let Some(host) = self.hosts.get_mut(member) else { return Vec::new() };
        let now = host.clock.read(self.now);
        match &mut host.process {
            Some(Process::Node(node)) => node.answer(now, session, command),
            Some(Process::Sentinel(sentinel)) => sentinel.answer(now, session, command),
            _ => Vec::new(),
        }
    }

    fn close_session(&mut self, member: HostId, session: u64) {
        let Some(host) = self.hosts.get_mut(member) else { return };
        let now = host.clock.read(self.now);
        match &mut host.process {
            Some(Process::Node(node)) => node.close_session(now, session),
            Some(Process::Sentinel(sentinel)) => sentinel.close_session(now, session),
            _ => {}
        }
        // The process performs the other outputs of these steps.
        self.deliver(member, ProcessEvent::Wake);
    }
}
