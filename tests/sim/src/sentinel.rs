//! The process of a sentinel: connects the real sentinel core to the simulated network and disk, like the
//! real shell.

use crate::disk::Disk;
use crate::host::{Action, Ctx, Loss, ProcessEvent};
use crate::names::Lookup;
use crate::net::{ConnId, HostId, LOCAL_NAME, Side};
use crate::plan::Plan;
use crate::trace::Text;
use crate::world::{SENTINEL_PORT, sentinel_conf};
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use tanist_protocol::{DownReply, Vote, WitnessRecord};
use tanist_resp::{Batch, Decoder, Limits, Value};
use tanist_sentinel_core::{
    Config, Input, Level, LinkId, LinkLoss, Output, PersistId, ProcessInfo, Sentinel, SessionId,
};
use tanist_types::{Mono, Now, Rng, RunId};

/// The sentinel's configuration file.
pub(crate) const FILE: &str = "/data/sentinel.conf";

/// A connection to the sentinel.
struct Session {
    conn: ConnId,
    buf: Vec<u8>,
    batch: Batch,
}

/// A connection opened by the sentinel.
struct Link {
    conn: ConnId,
    /// The id of the connection in the events for this end.
    key: ConnId,
    to: HostId,
    remote: IpAddr,
    decoder: Decoder,
}

/// A running `tanist-sentinel`.
pub(crate) struct SentinelProcess {
    pub(crate) core: Sentinel,
    out: Vec<Output>,
    /// Results for names, which follow the outputs of the current step.
    lookups: Vec<Input>,
    sessions: BTreeMap<SessionId, Session>,
    links: BTreeMap<LinkId, Link>,
    /// The session or link of each connection.
    conns: BTreeMap<ConnId, End>,
    next_session: u64,
}

#[derive(Clone, Copy)]
enum End {
    Session(SessionId),
    Link(LinkId),
}

impl SentinelProcess {
    /// Starts the process with the files on its disk.
    pub(crate) fn start(index: usize, plan: &Plan, disk: &Disk, rng: &mut Rng, now: Now) -> SentinelProcess {
        let initial = sentinel_conf(plan, index);
        let text = disk.read(FILE).map_or(initial, |bytes| String::from_utf8_lossy(&bytes).into_owned());
        let config =
            Config::parse(&text).unwrap_or_else(|e| panic!("sentinel {index} cannot read its file: {e}"));
        let facts = ProcessInfo { pid: 1, port: SENTINEL_PORT, ..ProcessInfo::default() };
        SentinelProcess {
            core: Sentinel::new(config, facts, now, rng.next_u64()),
            out: Vec::new(),
            lookups: Vec::new(),
            sessions: BTreeMap::new(),
            links: BTreeMap::new(),
            conns: BTreeMap::new(),
            next_session: 1,
        }
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.core.next_deadline()
    }

    pub(crate) fn handle(&mut self, input: ProcessEvent, ctx: &mut Ctx<'_>) {
        match input {
            ProcessEvent::Started | ProcessEvent::Wake => self.step(Input::Tick, ctx),
            ProcessEvent::Accepted { conn, from } => self.accepted(conn, from.address(), ctx),
            ProcessEvent::Connected { conn } => self.connected(conn, ctx),
            ProcessEvent::Data { conn, bytes } => self.data(conn, &bytes, ctx),
            ProcessEvent::Lost { conn, why } => self.lost(conn, why, ctx),
            ProcessEvent::Drained { .. }
            | ProcessEvent::AcceptedOnBus { .. }
            | ProcessEvent::Turn
            | ProcessEvent::Returned(_)
            | ProcessEvent::Reconfigure { .. }
            | ProcessEvent::Spilled { .. } => {}
            ProcessEvent::Replaced { token, result } => {
                self.step(Input::Persisted { id: PersistId(token), result }, ctx)
            }
        }
    }

    /// Opens a session without the network, for [`SentinelProcess::answer`].
    pub(crate) fn open_session(&mut self, now: Now) -> u64 {
        let (session, address) = (SessionId(self.next_session), || "0.0.0.0:1".to_owned());
        self.next_session += 1;
        self.core.step(
            now,
            Input::SessionOpened { session, remote: address(), local: address() },
            &mut self.out,
        );
        session.0
    }

    /// Returns the reply to a command without side effects. Other outputs are performed with the next input.
    pub(crate) fn answer(&mut self, now: Now, session: u64, command: &[u8]) -> Vec<u8> {
        let (own, mut batch) = (SessionId(session), Batch::new());
        if batch.parse(command, &Limits::default(), 1).is_ok() {
            let args = batch.args(0, command).iter().map(<[u8]>::to_vec).collect();
            self.core.step(now, Input::Command { session: own, args }, &mut self.out);
        }
        let mut reply = Vec::new();
        self.out.retain(|output| match output {
            Output::Reply { session, bytes } if *session == own => {
                reply.extend(bytes);
                false
            }
            _ => true,
        });
        reply
    }

    pub(crate) fn close_session(&mut self, now: Now, session: u64) {
        self.core.step(now, Input::SessionClosed { session: SessionId(session) }, &mut self.out);
    }

    fn step(&mut self, input: Input, ctx: &mut Ctx<'_>) {
        let mut out = std::mem::take(&mut self.out);
        self.core.step(ctx.now, input, &mut out);
        if let Err(problem) = self.core.check() {
            ctx.watch.fail(format!("{}: {problem}", ctx.me));
        }
        for output in out.drain(..) {
            self.perform(output, ctx);
        }
        self.out = out;
        std::mem::take(&mut self.lookups).into_iter().for_each(|result| self.step(result, ctx));
    }

    fn perform(&mut self, output: Output, ctx: &mut Ctx<'_>) {
        match output {
            Output::Connect { link, host, .. } if ctx.lookup(&host) == Lookup::Fails => {
                self.lookups.push(Input::LinkDown { link, why: LinkLoss::Unresolved });
            }
            Output::Resolve { host } => {
                let ip = (ctx.lookup(&host) == Lookup::Succeeds).then(|| ip(&host));
                self.lookups.push(Input::Resolved { host, ip });
            }
            Output::Connect { link, host, port } => {
                let (conn, to) = ctx.dial_host(&host, port);
                let remote = if host == LOCAL_NAME { ip(&host) } else { ip(&to.address()) };
                let key = if to == ctx.me { conn.mirrored() } else { conn };
                self.conns.insert(key, End::Link(link));
                self.links.insert(link, Link { conn, key, to, remote, decoder: Decoder::new() });
            }
            Output::Disconnect { link } => {
                if let Some(l) = self.links.remove(&link) {
                    self.conns.remove(&l.key);
                    ctx.close(l.conn, Side::Opener);
                }
            }
            Output::Send { link, bytes } => {
                check_revealed_record(&bytes, b"*4\r\n$6\r\nTANIST\r\n$7\r\nWITNESS\r\n", ctx);
                if let Some(l) = self.links.get(&link) {
                    ctx.send(l.conn, Side::Opener, bytes);
                }
            }
            Output::Reply { session, bytes } => {
                check_revealed_record(&bytes, b"$", ctx);
                if let Some(epoch) = vote_in_reply(&bytes) {
                    ctx.watch.check_revealed_vote(ctx.me, epoch);
                }
                if let Some(s) = self.sessions.get(&session) {
                    ctx.send(s.conn, Side::Accepter, bytes);
                }
            }
            Output::Hangup { session } => {
                if let Some(s) = self.sessions.remove(&session) {
                    self.conns.remove(&s.conn);
                    ctx.close(s.conn, Side::Accepter);
                }
            }
            Output::Persist { id, text } => {
                ctx.actions.push(Action::Replace { token: id.0, file: FILE, content: text.into_bytes() });
            }
            Output::Log { level, line } => {
                if level >= Level::Notice {
                    ctx.log_event(format_args!("log: {}", Text(line.as_bytes())));
                }
            }
            Output::Exit { .. } => ctx.actions.push(Action::Exit),
            // Not simulated: scripts and users. Only embedded sentinels have reports.
            Output::Report(_)
            | Output::CheckScripts { .. }
            | Output::ReadUsers { .. }
            | Output::WriteUsers { .. }
            | Output::RunScript { .. }
            | Output::KillScript { .. } => {}
        }
    }

    fn accepted(&mut self, conn: ConnId, remote: String, ctx: &mut Ctx<'_>) {
        let session = SessionId(self.next_session);
        self.next_session += 1;
        self.conns.insert(conn, End::Session(session));
        self.sessions.insert(session, Session { conn, buf: Vec::new(), batch: Batch::new() });
        let local = format!("{}:{SENTINEL_PORT}", ctx.me.address());
        self.step(Input::SessionOpened { session, remote: format!("{remote}:1"), local }, ctx);
    }

    fn connected(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        let Some(&End::Link(link)) = self.conns.get(&conn) else { return };
        let Some(l) = self.links.get(&link) else { return };
        let (remote, local) = (l.remote, ip(&ctx.me.address()));
        self.step(Input::LinkUp { link, remote, local }, ctx);
    }

    fn data(&mut self, conn: ConnId, bytes: &[u8], ctx: &mut Ctx<'_>) {
        match self.conns.get(&conn) {
            Some(&End::Link(link)) => self.link_data(link, bytes, ctx),
            Some(&End::Session(session)) => self.session_data(session, bytes, ctx),
            None => {}
        }
    }

    fn link_data(&mut self, link: LinkId, bytes: &[u8], ctx: &mut Ctx<'_>) {
        let Some(l) = self.links.get_mut(&link) else { return };
        l.decoder.feed(bytes);
        while let Some(l) = self.links.get_mut(&link) {
            match l.decoder.next() {
                Ok(Some(value)) => {
                    if let Some((epoch, leader)) = vote(&value) {
                        ctx.watch.voted(l.to, epoch, leader);
                    }
                    self.step(Input::LinkReply { link, value }, ctx);
                }
                Ok(None) => return,
                Err(_) => {
                    ctx.close(l.conn, Side::Opener);
                    self.conns.remove(&l.key);
                    self.links.remove(&link);
                    return self.step(Input::LinkDown { link, why: LinkLoss::Garbled }, ctx);
                }
            }
        }
    }

    fn session_data(&mut self, session: SessionId, bytes: &[u8], ctx: &mut Ctx<'_>) {
        let Some(s) = self.sessions.get_mut(&session) else { return };
        s.buf.extend_from_slice(bytes);
        while let Some(s) = self.sessions.get_mut(&session) {
            let Ok(progress) = s.batch.parse(&s.buf, &Limits::default(), 64) else {
                ctx.close(s.conn, Side::Accepter);
                self.conns.remove(&s.conn);
                self.sessions.remove(&session);
                return self.step(Input::SessionClosed { session }, ctx);
            };
            let owned = |i| s.batch.args(i, &s.buf).iter().map(<[u8]>::to_vec).collect::<Vec<_>>();
            let commands: Vec<Vec<Vec<u8>>> = (0..progress.commands).map(owned).collect();
            s.buf.drain(..progress.consumed);
            if commands.is_empty() {
                return;
            }
            for args in commands {
                self.step(Input::Command { session, args }, ctx);
            }
        }
    }

    fn lost(&mut self, conn: ConnId, why: Loss, ctx: &mut Ctx<'_>) {
        match self.conns.remove(&conn) {
            Some(End::Link(link)) => {
                self.links.remove(&link);
                let why = match why {
                    Loss::Refused => LinkLoss::Refused,
                    Loss::Reset => LinkLoss::Reset,
                    Loss::Closed => LinkLoss::Closed,
                };
                self.step(Input::LinkDown { link, why }, ctx);
            }
            Some(End::Session(session)) => {
                self.sessions.remove(&session);
                self.step(Input::SessionClosed { session }, ctx);
            }
            None => {}
        }
    }
}

/// Returns the epoch if this is a reply to a vote request.
fn vote_in_reply(bytes: &[u8]) -> Option<u64> {
    if !bytes.starts_with(b"*3\r\n:") {
        return None;
    }
    let mut decoder = Decoder::new();
    decoder.feed(bytes);
    decoder.next().ok()?.as_ref().and_then(vote).map(|(epoch, _)| epoch)
}

/// Returns the epoch of the last vote in a sentinel's file.
pub(crate) fn vote_in_file(file: &[u8]) -> Option<u64> {
    const STATEMENT: &str = "sentinel leader-epoch ";
    let text = std::str::from_utf8(file).ok()?;
    text.lines().filter_map(|line| line.strip_prefix(STATEMENT)?.split(' ').nth(1)?.parse().ok()).max()
}

/// Whether a line of a sentinel's file has the record of a witness.
pub(crate) fn is_record_of_witness(line: &[u8]) -> bool {
    line.starts_with(b"#tanist witness ")
}

/// Returns the record of the witness in a sentinel's file.
pub(crate) fn witness_in(file: &[u8]) -> Option<WitnessRecord> {
    record_at_end(file.split(|byte| *byte == b'\n').find(|line| is_record_of_witness(line))?)
}

fn record_at_end(text: &[u8]) -> Option<WitnessRecord> {
    WitnessRecord::parse(std::str::from_utf8(text).ok()?.split_ascii_whitespace().next_back()?)
}

/// W31: checks a message that begins with `start`, if it ends with the record of a witness.
fn check_revealed_record(message: &[u8], start: &[u8], ctx: &mut Ctx<'_>) {
    if let Some((record, commits)) =
        message.strip_prefix(start).and_then(record_at_end).zip(ctx.watch.commits.as_ref())
    {
        let result = commits.witnesses.revealed(record);
        ctx.watch.fail_on_error(result);
    }
}

/// Returns the epoch and the leader if this is a reply with a vote.
fn vote(value: &Value) -> Option<(u64, RunId)> {
    let Vote { epoch, leader } = DownReply::parse(value)?.vote;
    Some((epoch.0, leader?))
}

fn ip(host: &str) -> IpAddr {
    if host == LOCAL_NAME {
        return Ipv4Addr::LOCALHOST.into();
    }
    HostId::at(host).address().parse().unwrap_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED))
}
