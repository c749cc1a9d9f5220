//! One I/O thread: its runtime, connections and shared buffers. The last one serves the sentinels.

use crate::buffer::Buffer;
use crate::connection::{Connection, Handle, Moving, Successor};
use crate::mailbox::Mail;
use crate::priority_lock::take_priority;
use crate::reply_buffer::ReplyBuffer;
use crate::shared_node::{NewSession, SharedNode, ThreadIndex};
use crate::stream::Arrival;
use crate::turn::{self, Turn};
use crate::{accept, overload};
use hashbrown::HashMap;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tanist_link::Transport;
use tanist_node::SessionId;
use tanist_runtime::KernelTimer;
use tanist_runtime::stream::Stream;
use tokio::io::AsyncWriteExt;
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

/// State that the connections of one thread share.
pub(crate) struct IoThread {
    pub(crate) thread: ThreadIndex,
    pub(crate) shared: Arc<SharedNode>,
    handles: RefCell<HashMap<SessionId, Rc<Handle>>>,
    /// Pool of read buffers.
    #[allow(clippy::vec_box, reason = "buffers move between connections as they are")]
    buffer_pool: RefCell<Vec<Box<Buffer>>>,
    pub(crate) reply_buffer: ReplyBuffer,
    pub(crate) turn: Turn,
    has_unwritten_log: Notify,
    /// The idle connections that have new output.
    unwritten: RefCell<Vec<Rc<Handle>>>,
    has_unwritten_output: Notify,
    /// Clients that connected with TLS lately, and when.
    handshakes: RefCell<VecDeque<(Instant, Rc<Handle>)>>,
    handshake_began: Notify,
    /// Set when the thread must stop.
    stopped: Cell<bool>,
    /// Allocation reused by [`IoThread::deliver`].
    mail: Cell<Vec<Mail>>,
}

/// A client must complete the TLS handshake in this time.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// So many refused TLS connections at a time get their error, each within this time. They use spare file descriptors.
static REFUSALS: Semaphore = Semaphore::const_new(8);
const REFUSAL_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of pooled read buffers, besides those for a turn.
const MAX_POOLED_BUFFERS: usize = 4;

impl IoThread {
    pub(crate) fn new(thread: ThreadIndex, shared: Arc<SharedNode>) -> IoThread {
        IoThread {
            thread,
            shared,
            handles: RefCell::default(),
            buffer_pool: RefCell::default(),
            reply_buffer: ReplyBuffer::default(),
            turn: Turn::default(),
            has_unwritten_log: Notify::new(),
            unwritten: RefCell::default(),
            has_unwritten_output: Notify::new(),
            handshakes: RefCell::default(),
            handshake_began: Notify::new(),
            stopped: Cell::new(false),
            mail: Cell::default(),
        }
    }

    /// Whether this is the thread for sentinels.
    pub(crate) fn serves_sentinels(&self) -> bool {
        self.thread == self.shared.sentinel_thread()
    }

    /// Takes a read buffer from the pool, or creates one.
    #[inline]
    pub(crate) fn borrow_buffer(&self) -> Box<Buffer> {
        self.buffer_pool.borrow_mut().pop().unwrap_or_else(|| Box::new(Buffer::new()))
    }

    /// Returns a read buffer to the pool.
    #[inline]
    pub(crate) fn return_buffer(&self, mut buffer: Box<Buffer>) {
        let mut buffer_pool = self.buffer_pool.borrow_mut();
        let for_turn = if buffer.is_small() { turn::MAX_BATCHES } else { 0 };
        if buffer_pool.len() < MAX_POOLED_BUFFERS + for_turn && buffer.is_poolable() {
            buffer.clear();
            buffer_pool.push(buffer);
        }
    }

    /// Has the entries of this thread's batches written, if there are any, after all connections that are ready.
    #[inline]
    pub(crate) fn write_log_soon(&self) {
        if self.shared.files().has_added() {
            self.has_unwritten_log.notify_one();
        }
    }

    /// Writes the entries, and delivers the replies that have waited for that. This task runs after all connections that
    /// are ready, so one write serves them all.
    async fn write_log(self: Rc<Self>) {
        loop {
            self.has_unwritten_log.notified().await;
            self.shared.files().write(&self.shared);
            self.deliver();
        }
    }

    /// Has the new output of an idle connection written after all connections that are ready.
    #[inline]
    pub(crate) fn write_soon(&self, handle: Rc<Handle>) {
        let mut unwritten = self.unwritten.borrow_mut();
        if unwritten.is_empty() {
            self.has_unwritten_output.notify_one();
        }
        unwritten.push(handle);
    }

    async fn write_output(self: Rc<Self>) {
        loop {
            self.has_unwritten_output.notified().await;
            let mut unwritten = self.unwritten.take();
            unwritten.drain(..).for_each(|handle| handle.write_inbox());
            unwritten.shrink_to(tanist_node::Outputs::USUAL);
            self.unwritten.replace(unwritten);
        }
    }

    /// Closes the connections whose TLS handshake takes too long.
    async fn limit_handshakes(self: Rc<Self>, alarm: KernelTimer) {
        loop {
            self.handshake_began.notified().await;
            while let Some((since, handle)) = self.next_handshake() {
                // Without the timer, only the clients' own timeouts apply.
                let _ = alarm.after(HANDSHAKE_TIMEOUT.saturating_sub(since.elapsed())).await;
                if handle.is_in_handshake() {
                    handle.close(false);
                }
            }
        }
    }

    fn next_handshake(&self) -> Option<(Instant, Rc<Handle>)> {
        self.handshakes.borrow_mut().pop_front()
    }

    /// Delivers the messages in the thread's mailbox.
    #[inline]
    pub(crate) fn deliver(self: &Rc<Self>) {
        if self.shared.mailbox(self.thread).is_filled() {
            self.empty_mailbox();
        }
    }

    fn empty_mailbox(self: &Rc<Self>) {
        let mut mail = self.mail.take();
        self.shared.mailbox(self.thread).take(&mut mail);
        for item in mail.drain(..) {
            match item {
                Mail::Send(session, bytes) => {
                    if let Some(handle) =
                        self.handles.borrow().get(&session).filter(|handle| handle.send(bytes))
                    {
                        self.write_soon(handle.clone());
                    }
                }
                Mail::Close { session, flush } => self.with_handle(session, |h| h.close(flush)),
                Mail::NotifyDrained(session) => self.with_handle(session, Handle::notify_drained),
                Mail::Resume(session) => self.with_handle(session, Handle::resume),
                Mail::Arrive(arrival, place) => self.serve(arrival, place),
                Mail::Adopt(moving) => self.adopt(*moving),
                Mail::Stop => self.stopped.set(true),
            }
        }
        mail.shrink_to(tanist_node::Outputs::USUAL);
        self.mail.set(mail);
    }

    fn with_handle(&self, session: SessionId, action: impl FnOnce(&Handle)) {
        if let Some(handle) = self.handles.borrow().get(&session) {
            action(handle);
        }
    }

    /// Completes the handshake to send the error. A restarted primary must be able to tell a full replica from a dead one.
    async fn refuse_with_tls(mut stream: Stream, error: &str) {
        let Ok(_place) = REFUSALS.try_acquire() else { return };
        let Ok(alarm) = KernelTimer::new() else { return };
        let send = async {
            stream.write_all(error.as_bytes()).await?;
            stream.shutdown().await?;
            // Unread input would reset the connection before the client has the error.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
        };
        tokio::select! {
            _ = send => {}
            _ = alarm.after(REFUSAL_TIMEOUT) => {}
        }
    }

    fn serve(self: &Rc<Self>, arrival: Arrival, place: OwnedSemaphorePermit) {
        let io = self.clone();
        tokio::task::spawn_local(async move {
            let Ok((stream, peer)) = arrival.register() else {
                return;
            };
            let admission = io.shared.connect(io.thread, peer, &[]);
            drop(place);
            match admission {
                Ok(new_session) => io.serve_admitted(Transport::Socket(stream), new_session).await,
                Err(error) if stream.is_in_handshake() => IoThread::refuse_with_tls(stream, error).await,
                Err(error) => stream.write_best_effort(error.as_bytes()),
            }
        });
    }

    /// Gives a new connection its handle at once. The result serves it.
    pub(crate) fn serve_admitted(
        self: &Rc<Self>,
        mut stream: Transport,
        new_session: NewSession,
    ) -> impl Future<Output = ()> + use<> {
        let (io, session, handle) = (self.clone(), new_session.session, Rc::new(Handle::default()));
        self.handles.borrow_mut().insert(session, handle.clone());
        if stream.socket().is_some_and(|socket| socket.is_in_handshake()) {
            self.handshakes.borrow_mut().push_back((Instant::now(), handle.clone()));
            self.handshake_began.notify_one();
        }
        let mut connection = Connection::new(io.clone(), stream, new_session, handle.clone());
        async move {
            let successor = (&mut connection).await;
            io.pass_on(session, connection, successor, handle);
        }
    }

    /// Serves a connection of another thread. Its handle must exist at once, because its next mail may follow.
    fn adopt(self: &Rc<Self>, moving: Moving) {
        let (io, session) = (self.clone(), moving.session);
        let (mut connection, handle) = Connection::unpack(self.clone(), moving);
        self.handles.borrow_mut().insert(session, handle.clone());
        tokio::task::spawn_local(async move {
            if connection.register().is_err() {
                handle.close(false);
            }
            // Its mail has overtaken the sockets of this thread, such as the link to the primary. They come first.
            tokio::task::yield_now().await;
            let successor = (&mut connection).await;
            io.pass_on(session, connection, successor, handle);
        });
    }

    /// Passes a connection to its successor, or removes it.
    fn pass_on(
        self: &Rc<Self>,
        session: SessionId,
        connection: Connection,
        successor: Option<Successor>,
        handle: Rc<Handle>,
    ) {
        let SharedNode { heartbeats, watchers, .. } = &*self.shared;
        match successor {
            Some(Successor::Heartbeats) => heartbeats.adopt(connection.into_stream(), *self.shared.clock()),
            Some(Successor::Watchers) => {
                let (io, ended) = (self.clone(), watchers.adopt(connection.into_stream(), &heartbeats.busy));
                tokio::task::spawn_local(async move {
                    tokio::select! {
                        _ = ended => {}
                        () = handle.closed() => {}
                    }
                    io.remove(session);
                });
                return;
            }
            Some(Successor::Link) => {
                tokio::task::spawn_local(self.clone().serve_link(connection.into_stream(), session, handle));
                return;
            }
            Some(to @ (Successor::Sentinels | Successor::Clients)) => {
                return self.shared.move_connection(
                    (self.thread, session),
                    to == Successor::Sentinels,
                    || {
                        self.deliver();
                        self.handles.borrow_mut().remove(&session);
                        Mail::Adopt(Box::new(connection.pack()))
                    },
                );
            }
            Some(Successor::Debugger) | None => drop(connection),
        }
        self.remove(session);
    }

    pub(crate) fn remove(&self, session: SessionId) {
        self.handles.borrow_mut().remove(&session);
        self.shared.disconnect(self.thread, session);
    }
}

/// Serves the connections of one thread until [`Mail::Stop`] arrives.
pub(crate) async fn run(io: Rc<IoThread>) {
    tokio::task::spawn_local(io.clone().write_log());
    tokio::task::spawn_local(io.clone().take_turns());
    // The runtime would let one task write to only 128 sockets at a time.
    tokio::task::spawn_local(tokio::task::coop::unconstrained(io.clone().write_output()));
    match KernelTimer::new() {
        Ok(alarm) => drop(tokio::task::spawn_local(io.clone().limit_handshakes(alarm))),
        Err(error) => tracing::warn!("No timer for TLS handshakes: {error}"),
    }
    if let (Ok(alarm), io) = (KernelTimer::new(), io.clone()) {
        tokio::task::spawn_local(async move { io.reply_buffer.expire(alarm).await });
    }
    if let Err(error) = watch_overload(&io) {
        tracing::warn!("No timer to detect an overload: {error}");
    }
    loop {
        io.shared.mailbox(io.thread).woken().await;
        io.deliver();
        if io.stopped.get() {
            // The connections send their last output, and then the links.
            tokio::task::yield_now().await;
            return tokio::task::yield_now().await;
        }
    }
}

/// Starts the tasks that measure a thread for clients, or those with which the thread for sentinels follows them.
fn watch_overload(io: &IoThread) -> std::io::Result<()> {
    let shared = || io.shared.clone();
    if io.serves_sentinels() {
        take_priority();
        tokio::task::spawn_local(accept::during_overload(shared(), KernelTimer::new()?));
        tokio::task::spawn_local(overload::share_hangs(shared(), KernelTimer::new()?));
    } else {
        tokio::task::spawn_local(overload::measure(shared(), io.thread, KernelTimer::new()?));
    }
    Ok(())
}
