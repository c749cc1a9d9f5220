//! A client: asks the sentinels for the primary, runs one operation at a time on it, and reports each outcome
//! to the oracle. In a cluster it begins with any node, and follows redirects. Some clients read or subscribe on any member.
//!
//! A connection error makes the outcome unknown. The client then stops writing to that register, since a
//! delayed packet may still apply the write.

mod dataset;
mod op;

use crate::clock::ms;
use crate::host::{Ctx, ProcessEvent};
use crate::net::{ConnId, HostId, Side};
use crate::oracle::Outcome;
use crate::plan::WorkPlan;
pub(crate) use dataset::{COPIED_EPOCH, counting_write, fill, snapshot_with_expired_keys};
use op::Op;
pub(crate) use op::{is_pair, number_in, second_key};
use std::time::Duration;
use tanist_resp::{Decoder, Value, encode_command};
use tanist_types::{Epoch, Mono, Rng};

/// The name of the group.
pub(crate) const GROUP: &str = "mymaster";

/// Number of the clients that read from any member, if there are any.
pub(crate) const MEMBER_READERS: usize = 3;

/// What a client is for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Job {
    Writer,
    /// It reads from the primary what others write.
    Reader,
    /// It reads from any member.
    MemberReader,
    /// It subscribes on any member to the messages of writes.
    Listener,
}

/// What the client is doing.
enum State {
    /// Waiting before the next attempt to find the primary.
    Paused,
    /// Asking a sentinel for the primary.
    Asking { conn: ConnId },
    /// Connecting to that address, and checking with `ROLE` that it is a primary.
    Dialling { conn: ConnId, server: String },
    /// Connected to the primary; waiting before the next operation.
    Idle { conn: ConnId, server: String },
    /// Waiting for the replies of an operation.
    Waiting { conn: ConnId, server: String, op: Op, replies: Vec<Value> },
}

/// The addresses that a client is configured with.
#[derive(Clone, Debug)]
pub(crate) struct Addresses {
    pub(crate) sentinels: Vec<(String, u16)>,
    /// The nodes to try, used without sentinels.
    pub(crate) nodes: Vec<(String, u16)>,
    /// In a cluster, the hash tag of its registers.
    pub(crate) hash_tag: Option<String>,
}

pub(crate) struct Client {
    pub(crate) name: String,
    job: Job,
    addresses: Addresses,
    work: WorkPlan,
    state: State,
    decoder: Decoder,
    until: Mono,
    /// The latest epoch with a primary when the operation began.
    began_in: Epoch,
    /// Index of the next sentinel or node to ask.
    next_sentinel: usize,
    /// The node that the last reply has named in `MOVED`.
    redirect: Option<(String, u16)>,
    /// Number of acknowledged writes to its registers.
    pub(crate) written: u64,
    /// Starts no new operations: the run is about to be checked.
    pub(crate) stopped: bool,
    /// Generations of registers, one per slot.
    generations: Vec<u64>,
    pub(crate) rng: Rng,
}

impl Client {
    pub(crate) fn new(number: usize, addresses: Addresses, work: WorkPlan, rng: Rng) -> Client {
        Client {
            name: format!("{}c{number}", addresses.hash_tag.as_deref().unwrap_or_default()),
            redirect: None,
            written: 0,
            job: match number.checked_sub(work.first_member_reader) {
                Some(MEMBER_READERS) => Job::Listener,
                Some(_) => Job::MemberReader,
                None if number >= work.first_reader => Job::Reader,
                None => Job::Writer,
            },
            generations: vec![0; 2 * work.keys as usize],
            addresses,
            work,
            state: State::Paused,
            decoder: Decoder::new(),
            until: Mono::ZERO,
            began_in: Epoch::ZERO,
            next_sentinel: number,
            stopped: false,
            rng,
        }
    }

    pub(crate) fn writes(&self) -> bool {
        self.job == Job::Writer
    }

    fn uses_any_member(&self) -> bool {
        matches!(self.job, Job::MemberReader | Job::Listener)
    }

    /// Whether an operation is in progress.
    pub(crate) fn is_busy(&self) -> bool {
        matches!(self.state, State::Waiting { .. })
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        Some(self.until)
    }

    pub(crate) fn handle(&mut self, input: ProcessEvent, ctx: &mut Ctx<'_>) {
        match input {
            ProcessEvent::Wake if ctx.now.mono >= self.until => self.handle_timeout(ctx),
            ProcessEvent::Connected { conn } if self.conn() == Some(conn) => self.connected(ctx),
            ProcessEvent::Data { conn, bytes } if self.conn() == Some(conn) => self.data(&bytes, ctx),
            ProcessEvent::Lost { conn, .. } if self.conn() == Some(conn) => self.abort(ctx),
            _ => {}
        }
    }

    fn conn(&self) -> Option<ConnId> {
        match &self.state {
            State::Paused => None,
            State::Asking { conn }
            | State::Dialling { conn, .. }
            | State::Idle { conn, .. }
            | State::Waiting { conn, .. } => Some(*conn),
        }
    }

    /// Handles an expired timer.
    fn handle_timeout(&mut self, ctx: &mut Ctx<'_>) {
        match &self.state {
            State::Paused => self.find_primary(ctx),
            State::Idle { .. } => self.begin(ctx),
            State::Asking { .. } | State::Dialling { .. } | State::Waiting { .. } => self.abort(ctx),
        }
    }

    /// Asks the next sentinel for the primary.
    fn find_primary(&mut self, ctx: &mut Ctx<'_>) {
        if self.uses_any_member() {
            let nodes = &self.addresses.nodes;
            let (server, port) = nodes[self.rng.below(nodes.len() as u64) as usize].clone();
            let conn = ctx.dial(&server, port);
            return self.enter(State::Dialling { conn, server }, self.work.timeout, ctx);
        }
        if self.addresses.sentinels.is_empty() {
            let nodes = &self.addresses.nodes;
            let (server, port) =
                self.redirect.take().unwrap_or_else(|| nodes[self.next_sentinel % nodes.len()].clone());
            self.next_sentinel += 1;
            let conn = ctx.dial(&server, port);
            return self.enter(State::Dialling { conn, server }, ms(500), ctx);
        }
        let (host, port) =
            self.addresses.sentinels[self.next_sentinel % self.addresses.sentinels.len()].clone();
        self.next_sentinel += 1;
        let conn = ctx.dial(&host, port);
        self.enter(State::Asking { conn }, ms(500), ctx);
    }

    fn connected(&mut self, ctx: &mut Ctx<'_>) {
        match std::mem::replace(&mut self.state, State::Paused) {
            State::Asking { conn } => {
                let mut bytes = Vec::new();
                encode_command(&mut bytes, &[b"SENTINEL", b"GET-MASTER-ADDR-BY-NAME", GROUP.as_bytes()]);
                ctx.send(conn, Side::Opener, bytes);
                self.enter(State::Asking { conn }, ms(500), ctx);
            }
            State::Dialling { conn, server } if self.uses_any_member() => {
                let mut bytes = Vec::new();
                let subscribe: &[&[u8]] = &[b"SUBSCRIBE", op::CHANNEL.as_bytes()];
                encode_command(
                    &mut bytes,
                    if self.job == Job::Listener { subscribe } else { &[b"READONLY"] },
                );
                ctx.send(conn, Side::Opener, bytes);
                self.enter(State::Dialling { conn, server }, self.work.timeout, ctx);
            }
            // A cluster client relies on `MOVED`.
            State::Dialling { conn, server } if self.addresses.hash_tag.is_some() => {
                self.state = State::Idle { conn, server };
                self.begin(ctx);
            }
            State::Dialling { conn, server } => {
                let mut bytes = Vec::new();
                encode_command(&mut bytes, &[b"ROLE"]);
                ctx.send(conn, Side::Opener, bytes);
                self.enter(State::Dialling { conn, server }, ms(500), ctx);
            }
            other => self.state = other,
        }
    }

    fn data(&mut self, bytes: &[u8], ctx: &mut Ctx<'_>) {
        self.decoder.feed(bytes);
        loop {
            match self.decoder.next() {
                Ok(Some(value)) => self.reply(value, ctx),
                Ok(None) => return,
                Err(e) => {
                    ctx.oracle.fail(format!("{} received an invalid reply: {e:?}", self.name));
                    return self.abort(ctx);
                }
            }
        }
    }

    fn reply(&mut self, value: Value, ctx: &mut Ctx<'_>) {
        match std::mem::replace(&mut self.state, State::Paused) {
            State::Asking { conn } => {
                ctx.close(conn, Side::Opener);
                self.decoder = Decoder::new();
                match address(&value) {
                    Some((host, port)) => {
                        let conn = ctx.dial(&host, port);
                        self.enter(State::Dialling { conn, server: host }, ms(500), ctx);
                    }
                    None => self.pause_then_retry(ctx),
                }
            }
            State::Dialling { conn, server } => {
                if is_primary(&value) || self.uses_any_member() {
                    self.state = State::Idle { conn, server };
                    self.pause(ctx);
                } else {
                    ctx.close(conn, Side::Opener);
                    self.pause_then_retry(ctx);
                }
            }
            State::Waiting { conn, server, op, mut replies } => {
                replies.push(value);
                if replies.len() < op.commands() {
                    self.state = State::Waiting { conn, server, op, replies };
                    return;
                }
                self.finished(conn, server, &op, &replies, ctx);
            }
            State::Idle { conn, server } => {
                if let Some((key, number)) = op::announced(&value) {
                    ctx.log_event(format_args!("message of {key} {number} on {server}"));
                    ctx.oracle.read(key, number, &server, 0);
                }
                self.state = State::Idle { conn, server };
            }
            other => self.state = other,
        }
    }

    /// Evaluates the replies of a complete operation.
    fn finished(&mut self, conn: ConnId, server: String, op: &Op, replies: &[Value], ctx: &mut Ctx<'_>) {
        let outcome = op.evaluate(&server, replies, ctx.oracle);
        ctx.log_event(format_args!("{op} on {server}: {outcome:?}"));
        self.redirect = replies.iter().find_map(redirect);
        self.written += u64::from(outcome == Outcome::Done && op.slot().is_some());
        if outcome == Outcome::Done && op.writes() {
            ctx.watch.accepted_write(HostId::at(&server), ctx.world);
        }
        match outcome {
            Outcome::Done => {
                ctx.watch.served(HostId::at(&server), self.began_in);
                self.state = State::Idle { conn, server };
                self.pause(ctx);
            }
            // The next key may belong to the shard of this member.
            Outcome::Refused if self.uses_any_member() => {
                self.state = State::Idle { conn, server };
                self.pause(ctx);
            }
            Outcome::Refused => {
                ctx.close(conn, Side::Opener);
                self.pause_then_retry(ctx);
            }
            Outcome::Unknown => {
                self.skip_register(op);
                ctx.close(conn, Side::Opener);
                self.pause_then_retry(ctx);
            }
        }
    }

    /// Starts the next operation.
    fn begin(&mut self, ctx: &mut Ctx<'_>) {
        if self.stopped {
            return self.pause(ctx);
        }
        if self.uses_any_member() && self.rng.chance(1, 30) {
            return self.abort(ctx);
        }
        if self.job == Job::Listener {
            return self.pause(ctx);
        }
        if let State::Idle { conn, server } = std::mem::replace(&mut self.state, State::Paused) {
            let op = match self.job {
                Job::Writer => op::draw(&mut self.rng, &self.work, &self.name, &self.generations, ctx.oracle),
                Job::Reader => op::draw_read(&mut self.rng, ctx.oracle),
                _ => op::draw_member_read(&mut self.rng, self.work.members_are_current, ctx.oracle),
            };
            ctx.log_event(format_args!("{op} to {server}"));
            ctx.send(conn, Side::Opener, op.encode());
            self.began_in = ctx.watch.latest_epoch();
            let state = State::Waiting { conn, server, op, replies: Vec::new() };
            // A held reply must outlast the faults of a short schedule.
            let timeout = self.work.timeout * if self.uses_any_member() { 4 } else { 1 };
            self.enter(state, timeout, ctx);
        }
    }

    /// Closes the connection; the outcome of a running operation is unknown.
    fn abort(&mut self, ctx: &mut Ctx<'_>) {
        if let Some(conn) = self.conn() {
            ctx.close(conn, Side::Opener);
        }
        self.decoder = Decoder::new();
        if let State::Waiting { op, server, .. } = std::mem::replace(&mut self.state, State::Paused) {
            ctx.log_event(format_args!("{op} on {server}: no reply"));
            op.report_unknown(ctx.oracle);
            self.skip_register(&op);
        }
        self.pause_then_retry(ctx);
    }

    fn skip_register(&mut self, op: &Op) {
        if let Some(generation) = op.slot().and_then(|s| self.generations.get_mut(s)) {
            *generation += 1;
        }
    }

    fn pause_then_retry(&mut self, ctx: &mut Ctx<'_>) {
        self.decoder = Decoder::new();
        self.state = State::Paused;
        self.pause(ctx);
    }

    fn pause(&mut self, ctx: &mut Ctx<'_>) {
        let think = self.rng.between(Duration::from_micros(100), self.work.think);
        self.until = ctx.now.mono + think;
    }

    fn enter(&mut self, state: State, timeout: Duration, ctx: &mut Ctx<'_>) {
        self.state = state;
        self.until = ctx.now.mono + timeout;
    }
}

fn redirect(reply: &Value) -> Option<(String, u16)> {
    let error = std::str::from_utf8(reply.as_error()?).ok()?;
    let target = error.strip_prefix("MOVED ").or_else(|| error.strip_prefix("ASK "))?;
    let (host, port) = target.split_once(' ')?.1.rsplit_once(':')?;
    Some((host.to_owned(), port.parse().ok()?))
}

fn is_primary(role: &Value) -> bool {
    matches!(role, Value::Array(parts) if parts.first().and_then(Value::as_str) == Some("master"))
}

fn address(value: &Value) -> Option<(String, u16)> {
    let Value::Array(parts) = value else { return None };
    let [host, port] = parts.as_slice() else { return None };
    Some((host.as_str()?.to_owned(), port.as_str()?.parse().ok()?))
}
