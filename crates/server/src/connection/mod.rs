//! A client connection: reads and parses commands, runs them in batches, writes the replies.
//!
//! It is a hand-written future and not an `async fn`, so that it holds a buffer only while it uses one. It continues to
//! read while replies are waiting to be sent, since a client may send a long pipeline before it reads the first reply;
//! `client-output-buffer-limit` bounds the pending output.

mod batch;
mod handle;
mod lane;

use crate::buffer::{Buffer, Commands, INITIAL_CAPACITY};
use crate::debugging::Link;
use crate::io::IoThread;
use crate::outbox::{MAX_SLICES, Outbox};
use crate::shared_node::NewSession;
use crate::stream::yield_to_io;
use crate::turn::Waiting;
use handle::{Closing, TurnState};
use lane::Lane;
use std::cell::{RefCell, RefMut};
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::task::{Context, Poll};
use tanist_link::Transport;
use tanist_node::{Next, SessionId, StepEnd};
use tanist_resp::{Inserts, Limits, ProtocolError};
use tanist_runtime::listen::describe;
use tanist_runtime::stream::Stream;
use tokio::io::AsyncReadExt as _;

pub(crate) use batch::{Outcome, run_in_node};
pub(crate) use handle::Handle;
pub(crate) use lane::Moving;

/// Maximum number of commands per batch, that is per lock of the node.
const MAX_BATCH: usize = 128;
/// Reads per poll, before other connections are served.
const READS_PER_POLL: usize = 4;
/// More reads are allowed in a poll while a large argument is being received, up to this many bytes: they are cheap.
const LARGE_ARG_BYTES_PER_POLL: usize = 1024 * 1024;
/// Commands per poll, rounded up to whole batches.
const COMMANDS_PER_POLL: usize = 2 * MAX_BATCH;
/// Maximum size of one read, in bytes.
const MAX_READ: usize = 1024 * 1024;
/// A halted connection reads this many bytes beyond its batch, which also detects that the client has disconnected. The node
/// decides about more.
const READ_AHEAD: usize = 64 * 1024;
/// Up to this many unparsed bytes are copied out of the read buffer, so that it can return to the pool.
const MAX_STASHED: usize = 4096;

/// The connection as a future, which completes when the connection is closed, or with `Some` if its successor is to go on.
pub(crate) struct Connection {
    io: Rc<IoThread>,
    handle: Rc<Handle>,
    session: SessionId,
    /// Its handle refers to it too.
    stream: Rc<RefCell<Transport>>,
    must_authenticate: bool,
    input: Input,
    /// Output that the socket has not accepted yet.
    output: Outbox,
    /// Buffer usage last reported to the node.
    reported: BufferUsage,
    /// The last poll stopped at its limit although complete commands may be buffered.
    has_more: bool,
    successor: Option<Successor>,
    lane: Lane,
}

/// Who uses a connection after its I/O thread.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Successor {
    /// A forked process; this process only closes its descriptor.
    Debugger,
    /// The thread for heartbeats, as soon as no input and no output waits here.
    Heartbeats,
    /// The thread for `TANIST WATCH`, likewise.
    Watchers,
    /// A task that serves it as a shared link, likewise.
    Link,
    /// The thread for sentinels, as soon as no batch is halted.
    Sentinels,
    /// A thread for clients, likewise.
    Clients,
}

/// Input that has been read and not executed yet.
#[derive(Default)]
enum Input {
    #[default]
    Nothing,
    /// The start of a command, copied out of the buffer.
    Stashed(Box<[u8]>),
    /// A longer part of a command.
    Buffered(Box<Buffer>),
    /// A batch that is suspended before command `from`.
    Halted { buffer: Box<Buffer>, from: usize },
    /// A batch that waits for the turn of this thread, which has the buffer.
    InTurn,
    /// No more commands are read. The node closes the connection after its last reply.
    Ended,
}

/// Memory that a connection uses for its buffers, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
struct BufferUsage {
    /// Input not executed yet.
    unread: usize,
    /// The rest of the read buffer.
    spare: usize,
    /// Output not sent yet.
    unsent: usize,
}

/// The connection is closed.
#[derive(Debug)]
struct Closed;

impl Future for Connection {
    type Output = Option<Successor>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Successor>> {
        match self.advance(cx) {
            Ok(()) if self.successor.is_some_and(|successor| self.is_ready_for(successor)) => {
                Poll::Ready(self.successor)
            }
            Ok(()) => {
                self.handle.is_idle.set(self.is_idle());
                self.handle.register_waker(cx);
                Poll::Pending
            }
            Err(Closed) => {
                if self.successor != Some(Successor::Debugger) {
                    // The client may have disconnected.
                    let _ = self.stream().poll_shutdown(cx);
                }
                Poll::Ready(None)
            }
        }
    }
}

impl Connection {
    pub(crate) fn new(
        io: Rc<IoThread>,
        mut stream: Transport,
        new_session: NewSession,
        handle: Rc<Handle>,
    ) -> Connection {
        handle.in_handshake.set(stream.socket().is_some_and(|socket| socket.is_in_handshake()));
        Connection {
            lane: if stream.socket().is_some() { Lane::of_new(&io) } else { Lane::Clients },
            io,
            stream: handle.share(stream),
            handle,
            session: new_session.session,
            must_authenticate: new_session.must_authenticate,
            input: Input::Nothing,
            output: Outbox::default(),
            reported: BufferUsage::default(),
            has_more: false,
            successor: None,
        }
    }

    /// Does all work that needs no waiting. Afterwards the socket or the handle wakes the task.
    fn advance(&mut self, cx: &mut Context<'_>) -> Result<(), Closed> {
        self.handle.clear_notified();
        if !self.handle.is_idle.take() || !self.handle.inbox.borrow().is_empty() || self.stream().has_unsent()
        {
            self.take_inbox();
            self.flush(cx)?;
            if self.output.is_empty() {
                // An idle connection needs no buffer.
                self.output = Outbox::default();
            }
        }
        if self.handle.notify_when_drained.get() && self.is_sent() {
            self.handle.notify_when_drained.set(false);
            // Request only one snapshot piece per poll, since a fast replica would keep the thread busy. The node's
            // reply is handled here without the waker: otherwise the task would run again before the sockets are
            // polled, which `yield_to_io` must prevent.
            let waker = self.handle.waker.take();
            self.report_drained();
            self.handle.clear_notified();
            self.handle.waker.replace(waker);
            self.take_inbox();
            self.flush(cx)?;
            if self.is_sent() && self.handle.notify_when_drained.get() {
                yield_to_io(cx);
            }
        }
        self.report_buffered(self.reported);
        match self.handle.closing.get() {
            Closing::No => self.read(cx),
            Closing::Flush => self.close_if_done(cx),
            Closing::Now => Err(Closed),
        }
    }

    #[inline]
    fn stream(&self) -> RefMut<'_, Transport> {
        self.stream.borrow_mut()
    }

    /// Whether new output can be written without this task.
    #[inline]
    fn is_idle(&self) -> bool {
        self.is_sent() && self.successor.is_none() && !self.handle.in_handshake.get()
    }

    /// Returns the socket of a connection that has a successor.
    pub(crate) fn into_stream(self) -> Stream {
        own_socket(self.stream)
    }

    fn is_ready_for(&self, successor: Successor) -> bool {
        match successor {
            Successor::Debugger => false,
            Successor::Heartbeats | Successor::Watchers | Successor::Link => self.is_at_rest(),
            Successor::Sentinels | Successor::Clients => self.can_move(),
        }
    }

    /// Whether all commands are answered.
    fn is_at_rest(&self) -> bool {
        matches!(self.input, Input::Nothing) && self.is_sent() && self.handle.inbox.borrow().is_empty()
    }

    /// Whether the socket has accepted all output.
    fn is_sent(&self) -> bool {
        self.output.is_empty() && !self.stream().has_unsent()
    }

    /// Reads and runs commands until the socket is empty or the limits of a poll are reached.
    fn read(&mut self, cx: &mut Context<'_>) -> Result<(), Closed> {
        let (mut buffer, mut halted) = match std::mem::take(&mut self.input) {
            Input::Nothing => (self.io.borrow_buffer(), None),
            Input::Stashed(bytes) => {
                let mut buffer = self.io.borrow_buffer();
                buffer.restore(&bytes);
                (buffer, None)
            }
            Input::Buffered(buffer) => (buffer, None),
            Input::Halted { buffer, from } => (buffer, Some(from)),
            Input::InTurn => match self.handle.turn.take() {
                TurnState::Awaited | TurnState::Unattended => {
                    self.input = Input::InTurn;
                    return Ok(());
                }
                TurnState::Done(outcome) => {
                    self.follow(outcome);
                    (self.io.borrow_buffer(), None)
                }
                TurnState::Returned(buffer, outcome) => {
                    self.has_more = outcome.has_ended();
                    (buffer, self.follow(outcome))
                }
            },
            Input::Ended => {
                self.input = Input::Ended;
                return Ok(());
            }
        };
        let mut received = 0;
        for reads in 0.. {
            if reads == 0 && halted.is_none() && self.has_more {
                halted = self.run_commands(cx, &mut buffer, None)?;
            }
            if halted.is_some() && self.handle.resumed.take() {
                halted = self.run_commands(cx, &mut buffer, halted)?;
            }
            halted = halted.map(|from| buffer.drop_executed(&self.io.shared.preparer, from));
            if halted.is_some()
                && buffer.beyond_batch() >= READ_AHEAD
                && !matches!(self.input, Input::Ended)
                && self.handle.closing.get() == Closing::No
            {
                if !self
                    .io
                    .shared
                    .run_batch(|node, _, _| node.reads_further(self.session, buffer.beyond_batch()))
                {
                    break;
                }
                self.limit_input(buffer.beyond_batch())?;
            }
            if matches!(self.input, Input::InTurn) {
                if self.stream().awaits_input(cx) {
                    self.handle.turn.set(TurnState::Unattended);
                }
                self.io.join_turn(Waiting { session: self.session, handle: self.handle.clone(), buffer });
                return Ok(());
            }
            if self.handle.closing.get() != Closing::No || matches!(self.input, Input::Ended) {
                return self.close_if_done(cx);
            }
            let large = halted.is_none() && buffer.awaits_large_arg() && received < LARGE_ARG_BYTES_PER_POLL;
            if reads >= READS_PER_POLL && !large || self.has_more {
                yield_to_io(cx);
                break;
            }
            if reads > 0 && self.stream().awaits_input(cx) {
                break;
            }
            let mut space = if halted.is_some() {
                buffer.space_beyond_batch(MAX_READ)
            } else {
                buffer.read_space(MAX_READ)
            };
            let read = pin!(self.stream.borrow_mut().read_buf(&mut space)).poll(cx);
            if self.handle.in_handshake.get() {
                self.follow_handshake(&read);
            }
            // A proxy that passes TLS through cannot end that session. The replies to its last commands must still be sent.
            let read = read.map(|read| {
                read.or_else(|error| {
                    if error.kind() == std::io::ErrorKind::UnexpectedEof { Ok(0) } else { Err(error) }
                })
            });
            match read {
                Poll::Pending => break,
                Poll::Ready(Ok(0)) if halted.is_none() => {
                    self.io.return_buffer(buffer);
                    self.end_input(tanist_node::Input::InputEnded(self.session));
                    return Ok(());
                }
                // The node wakes this task, which then reads the end again.
                Poll::Ready(Ok(0) | Err(_))
                    if halted.is_some()
                        && self.io.shared.with_node(|node, _, _| node.continues_soon(self.session)) =>
                {
                    break;
                }
                Poll::Ready(Ok(0) | Err(_)) => return Err(Closed),
                Poll::Ready(Ok(n)) => received += n,
            }
            if halted.is_none() {
                self.limit_input(buffer.of_last_command())?;
                halted = self.run_commands(cx, &mut buffer, None)?;
                self.limit_input(buffer.of_last_command())?;
            }
        }
        let usage = match halted.is_some() || buffer.len() > MAX_STASHED {
            true => {
                let unread = buffer.unread();
                BufferUsage { unread, spare: buffer.occupied() - unread, unsent: 0 }
            }
            false => BufferUsage::default(),
        };
        // A client in the middle of a command is not idle, although none has run.
        let is_sending = received > 0 && buffer.len() >= received;
        self.stash_input(buffer, halted);
        if is_sending {
            self.report(usage);
        } else {
            self.report_buffered(usage);
        }
        if self.handle.is_aborted() { Err(Closed) } else { Ok(()) }
    }

    /// Closes the connection if this much input, which cannot run yet, exceeds `client-query-buffer-limit`.
    #[inline]
    fn limit_input(&self, bytes: usize) -> Result<(), Closed> {
        if bytes <= self.io.shared.settings().query_buffer() { Ok(()) } else { self.report_exceeded() }
    }

    #[cold]
    fn report_exceeded(&self) -> Result<(), Closed> {
        let exceeded = tanist_node::Input::QueryBufferExceeded(self.session);
        self.io.shared.with_node(|node, now, outs| node.step(now, exceeded, outs));
        Err(Closed)
    }

    /// Returns the position of a suspended command.
    #[inline]
    fn follow(&mut self, Outcome { result, unread }: Outcome) -> Option<usize> {
        self.reported.unread = unread;
        if result.next == Next::Continue || result.done > 1 {
            self.reported.spare = 0;
        }
        if result.next == Next::Close {
            self.handle.request_close(Closing::Flush);
        }
        (result.next == Next::Wait).then_some(result.done)
    }

    /// Ends the connection if the node has closed it and all output is sent.
    fn close_if_done(&mut self, cx: &mut Context<'_>) -> Result<(), Closed> {
        if self.handle.closing.get() == Closing::Flush && self.successor.is_none() {
            self.discard_input(cx);
        }
        let is_done = self.handle.closing.get() != Closing::No && self.is_sent();
        if is_done && (self.handle.is_aborted() || self.stream().poll_flush(cx).is_ready()) {
            Err(Closed)
        } else {
            Ok(())
        }
    }

    /// Empties the socket. Closing one with unread input resets the connection, which drops the replies on their way.
    fn discard_input(&mut self, cx: &mut Context<'_>) {
        let mut buffer = self.io.borrow_buffer();
        let has_more = (0..MAX_READ / INITIAL_CAPACITY).all(|_| {
            buffer.clear();
            matches!(
                pin!(self.stream().read_buf(&mut buffer.read_space(MAX_READ))).poll(cx),
                Poll::Ready(Ok(1..))
            )
        });
        self.io.return_buffer(buffer);
        if has_more {
            yield_to_io(cx);
        }
    }

    /// Stops reading, and reports why to the node.
    fn end_input(&mut self, cause: tanist_node::Input) {
        self.input = Input::Ended;
        (self.reported.unread, self.reported.spare) = (0, 0);
        self.io.shared.with_node(|node, now, outs| node.step(now, cause, outs));
        self.io.deliver();
    }

    /// Logs a failed TLS handshake. After a successful one the client may be a certain user.
    fn follow_handshake(&mut self, read: &Poll<io::Result<usize>>) {
        if let Poll::Ready(Err(error)) = read {
            tracing::debug!("Can't set up a client's connection: {}", describe(error));
        }
        let mut stream = self.stream.borrow_mut();
        let Some(socket) = stream.socket().filter(|socket| !socket.is_in_handshake()) else { return };
        self.handle.in_handshake.set(false);
        self.must_authenticate = self.io.shared.with_node(|node, _, _| {
            let names = socket.certified_users(node.config().tls_auth_clients_user);
            node.log_in_certified(self.session, &names);
            !node.is_authenticated(self.session)
        });
    }

    /// Stores the remaining input where it takes the least memory.
    fn stash_input(&mut self, buffer: Box<Buffer>, halted: Option<usize>) {
        self.input = match halted {
            _ if matches!(self.input, Input::Ended) => Input::Ended,
            Some(from) => Input::Halted { buffer, from },
            None if buffer.len() > MAX_STASHED => Input::Buffered(buffer),
            None => {
                let input = match buffer.waiting() {
                    [] => Input::Nothing,
                    bytes => Input::Stashed(bytes.into()),
                };
                self.io.return_buffer(buffer);
                input
            }
        };
    }

    /// Parses and runs complete commands, up to the limit of a poll, and writes the replies. Returns the position of a
    /// suspended command.
    fn run_commands(
        &mut self,
        cx: &mut Context<'_>,
        buffer: &mut Buffer,
        resume_from: Option<usize>,
    ) -> Result<Option<usize>, Closed> {
        let mut out = self.io.reply_buffer.take();
        let halted = self.run(buffer, resume_from, &mut out);
        self.io.write_log_soon();
        let written = self.write(cx, &out);
        self.io.reply_buffer.put_back(out);
        written.map(|()| halted)
    }

    fn run(
        &mut self,
        buffer: &mut Buffer,
        mut resume_from: Option<usize>,
        out: &mut Vec<u8>,
    ) -> Option<usize> {
        self.has_more = false;
        let mut done = 0;
        loop {
            if resume_from.is_none() {
                match buffer.parse(&self.io.shared.preparer, &self.limits(), self.lane.max_batch()) {
                    Ok(_) if self.lane != Lane::Clients && self.leaves_lane(buffer) => return None,
                    Ok(progress) if progress.commands == 0 => {
                        buffer.drop_parsed();
                        return None;
                    }
                    Ok(_)
                        if done == 0
                            && !self.must_authenticate
                            && self.io.suits_turn(self.session, buffer) =>
                    {
                        self.input = Input::InTurn;
                        return None;
                    }
                    Ok(progress) => done += progress.commands,
                    Err(error) => {
                        self.reject(error, out);
                        // Nothing resumes this batch.
                        return Some(0);
                    }
                }
            }
            self.io.take_turn_before(buffer);
            let from = resume_from.take().unwrap_or(0);
            let mut outcome = Outcome::closed(from);
            buffer.lend(|commands| {
                outcome = self.run_batch(commands, from, out);
                outcome.has_ended()
            });
            let halted = self.follow(outcome);
            if !outcome.has_ended() || buffer.is_empty() {
                return halted;
            }
            if done >= COMMANDS_PER_POLL {
                self.has_more = true;
                return None;
            }
        }
    }

    /// Runs a batch in the node.
    fn run_batch(&mut self, commands: Commands<'_>, from: usize, out: &mut Vec<u8>) -> Outcome {
        let Connection { io, handle, session, stream, must_authenticate, successor, output, lane, .. } = self;
        let mut stream = stream.borrow_mut();
        let link = Link::new(&io.shared, stream.socket());
        let mut begin = 0;
        let (outcome, inserts) = io.shared.run_batch(|node, now, outs| {
            // Output that was sent to this connection earlier must precede the replies of this batch.
            io.deliver();
            follow_with_inbox(handle, output, out);
            if handle.is_aborted() {
                return (Outcome::closed(from), Inserts::default());
            }
            begin = out.len();
            let ran =
                run_in_node((node, now, outs), (*session, commands, from), StepEnd::WithBatch, out, &link);
            if *must_authenticate {
                *must_authenticate = !node.is_authenticated(*session);
            }
            if *lane == Lane::Detour && node.has_priority(*session) {
                tanist_node::Stopwatch::expect_orders(&link);
            }
            ran
        });
        match link.successor() {
            None => {}
            // The forked process sends the replies.
            Some(Successor::Debugger) => {
                *successor = Some(Successor::Debugger);
                out.clear();
            }
            // If the node holds the reply, the next heartbeat moves the connection.
            Some(Successor::Heartbeats) => *successor = (out.len() > begin).then_some(Successor::Heartbeats),
            Some(Successor::Sentinels) if *lane == Lane::Sentinels => {}
            Some(other) => *successor = Some(other),
        }
        if !inserts.is_empty() {
            output.take_replies(out, &inserts);
        }
        outcome
    }

    /// Notifies the node that all output has been sent; it may then produce more.
    fn report_drained(&mut self) {
        let input = tanist_node::Input::Drained(self.session);
        self.io.shared.with_node(|node, now, outs| node.step(now, input, outs));
        self.io.deliver();
    }

    fn limits(&self) -> Limits {
        Limits {
            max_bulk: self.io.shared.settings().bulk(),
            unauthenticated: self.must_authenticate,
            ..Limits::default()
        }
    }

    /// Reports a protocol error. The node sends it and closes the connection, after the replies that it still holds.
    fn reject(&mut self, error: ProtocolError, out: &mut Vec<u8>) {
        tracing::debug!("The client id={} has sent malformed input: {error}", self.session.0);
        self.end_input(tanist_node::Input::Malformed(self.session, error));
        follow_with_inbox(&self.handle, &mut self.output, out);
    }

    /// Writes the replies of a batch, after earlier output.
    fn write(&mut self, cx: &mut Context<'_>, mut out: &[u8]) -> Result<(), Closed> {
        if self.output.is_empty() {
            while !out.is_empty() {
                let written = self.stream().poll_write(cx, out);
                match written {
                    Poll::Ready(Ok(n)) => out = &out[n..],
                    Poll::Ready(Err(_)) => return Err(Closed),
                    Poll::Pending => break,
                }
            }
        }
        if out.is_empty() && self.output.is_empty() {
            return Ok(());
        }
        self.output.extend(out);
        self.flush(cx)?;
        self.report_buffered(self.reported);
        if self.handle.is_aborted() { Err(Closed) } else { Ok(()) }
    }

    /// Writes pending output. If the socket does not accept all of it, it wakes the task later.
    fn flush(&mut self, cx: &mut Context<'_>) -> Result<(), Closed> {
        while !self.output.is_empty() {
            let written = match self.output.as_small() {
                Some(bytes) => self.stream().poll_write(cx, bytes),
                None => self
                    .stream()
                    .poll_write_pieces(cx, self.output.slices(&mut [IoSlice::new(&[]); MAX_SLICES])),
            };
            match written {
                Poll::Ready(Ok(n)) => self.output.advance(n),
                Poll::Ready(Err(_)) => return Err(Closed),
                Poll::Pending => break,
            }
        }
        let mut stream = self.stream();
        if stream.has_unsent() && matches!(stream.poll_flush(cx), Poll::Ready(Err(_))) {
            return Err(Closed);
        }
        Ok(())
    }

    /// Appends the inbox to the output.
    fn take_inbox(&mut self) {
        if !self.handle.inbox.borrow().is_empty() {
            self.output.append(self.handle.inbox.take());
        }
    }

    /// Reports the buffer usage to the node if it has changed. The node may close the connection because of it
    /// (`client-output-buffer-limit`).
    #[inline]
    fn report_buffered(&mut self, usage: BufferUsage) {
        if self.reported != (BufferUsage { unsent: self.output.len(), ..usage }) {
            self.report(usage);
        }
    }

    fn report(&mut self, usage: BufferUsage) {
        self.reported = BufferUsage { unsent: self.output.len(), ..usage };
        let BufferUsage { unread, spare, unsent } = self.reported;
        let input = tanist_node::Input::Buffered { session: self.session, unread, spare, unsent };
        self.io.shared.with_node(|node, now, outs| node.step(now, input, outs));
        self.io.deliver();
    }
}

fn own_socket(stream: Rc<RefCell<Transport>>) -> Stream {
    match Rc::into_inner(stream).map(RefCell::into_inner) {
        Some(Transport::Socket(socket)) => socket,
        _ => {
            unreachable!("only its connection keeps a socket, and a channel stays on the thread of its link")
        }
    }
}

/// Puts the inbox behind the replies so far, which follow `output`.
#[inline]
fn follow_with_inbox(handle: &Handle, output: &mut Outbox, replies: &mut Vec<u8>) {
    if handle.inbox.borrow().is_empty() {
        return;
    }
    let inbox = handle.inbox.take();
    match inbox.as_small() {
        Some(bytes) => replies.extend_from_slice(bytes),
        None => {
            output.take_replies(replies, &Inserts::default());
            output.append(inbox);
        }
    }
}
