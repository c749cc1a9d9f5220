//! The node and its lock, and the routing of its outputs.
//!
//! A caller holds the lock for one batch, or for those of a turn. Outputs for connections are put into mailboxes before the lock is released,
//! so that all threads see them in the node's order. Other work (writing log lines, freeing memory) is done after the
//! release, so that it blocks no other thread.

use crate::accept::Sockets;
use crate::disk::Disk;
use crate::files::Files;
use crate::heartbeats::Heartbeats;
use crate::mailbox::{Mail, Mailbox};
use crate::output_channels::{self, DeferredOutput, OutputChannels};
use crate::overload::{self, Overload};
use crate::priority_lock::PriorityLock;
use crate::turn::Waiting;
use crate::watchers::Watchers;
use hashbrown::HashMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicI32, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_node::{Node, Output, Outputs, Peer, Preparer, SessionId, Stopwatch, TurnCost};
use tanist_protocol::session::ClientId;
use tanist_runtime::{Clock, Wall, tls};
use tanist_text::lossless;
use tanist_types::{Mono, Now};
use tokio::sync::Notify;

/// Index of an I/O thread.
pub(crate) type ThreadIndex = usize;

/// The node, shared by all threads.
pub(crate) struct SharedNode {
    inner: PriorityLock<Inner>,
    pub(crate) preparer: Preparer,
    /// One for each thread for clients, and then that of the thread for sentinels.
    mailboxes: Vec<Mailbox>,
    /// Connections per thread.
    load: Vec<AtomicUsize>,
    clock: Clock,
    /// The node's next deadline, in nanoseconds.
    deadline: AtomicU64,
    /// The deadline that the timer has read last.
    awaited: AtomicU64,
    /// Notifies the timer that `deadline` is earlier than that.
    pub(crate) deadline_is_earlier: Notify,
    output_channels: OutputChannels,
    settings: Settings,
    pub(crate) heartbeats: Heartbeats,
    pub(crate) watchers: Watchers,
    pub(crate) overload: Overload,
    pub(crate) sockets: Sockets,
    /// Exit status, or `RUNNING`.
    status: AtomicI32,
    pub(crate) ended: Notify,
}

/// Not an exit status: the server is running.
const RUNNING: i32 = i32::MIN;

struct Inner {
    node: Node,
    outs: Outputs,
    owners: HashMap<SessionId, ThreadIndex>,
    wall: Wall,
    /// When the node next gets the state of [`SharedNode::overload`].
    overload_due: Mono,
}

/// Work to do after the lock is released.
#[derive(Default)]
struct AfterUnlock {
    /// Threads with new messages, one bit each.
    wake: u128,
    deferred: Vec<DeferredOutput>,
}

impl SharedNode {
    /// Maximum number of threads for clients. Each has a bit in [`AfterUnlock`], and so has that for sentinels.
    pub(crate) const MAX_THREADS: usize = 64;

    pub(crate) fn new(
        mut node: Node,
        threads: usize,
        clock: Clock,
        output_channels: OutputChannels,
    ) -> SharedNode {
        node.set_stopwatch(MonotonicClock(clock));
        let threads = threads.clamp(1, SharedNode::MAX_THREADS);
        SharedNode {
            preparer: node.preparer(),
            inner: PriorityLock::new(Inner {
                node,
                outs: Outputs::new(),
                owners: HashMap::new(),
                wall: Wall::default(),
                overload_due: Mono::ZERO,
            }),
            mailboxes: (0..=threads).map(|_| Mailbox::default()).collect(),
            load: (0..=threads).map(|_| AtomicUsize::new(0)).collect(),
            clock,
            deadline: AtomicU64::new(0),
            awaited: AtomicU64::new(0),
            deadline_is_earlier: Notify::new(),
            output_channels,
            settings: Settings::default(),
            heartbeats: Heartbeats::default(),
            watchers: Watchers::default(),
            overload: Overload::new(threads),
            sockets: Sockets::default(),
            status: AtomicI32::new(RUNNING),
            ended: Notify::new(),
        }
    }

    /// Runs `action` on the node under the lock, and then writes the new entries to the append-only file.
    pub(crate) fn with_node<R>(&self, action: impl FnOnce(&mut Node, Now, &mut Outputs) -> R) -> R {
        let result = self.run_event(action);
        if self.files().has_added() {
            self.files().write(self);
        }
        result
    }

    /// Like [`SharedNode::with_node`], for a thread that must continue while the disk hangs. Another one writes the entries.
    pub(crate) fn without_disk(&self, action: impl FnOnce(&mut Node, Now, &mut Outputs)) {
        self.run_event(action);
        if self.files().has_added() {
            self.files().wake();
        }
    }

    fn run_event<R>(&self, action: impl FnOnce(&mut Node, Now, &mut Outputs) -> R) -> R {
        self.run_batch(|node, now, outs| {
            let result = action(node, now, outs);
            node.count_event(self.clock.mono().since(now.mono));
            result
        })
    }

    pub(crate) fn files(&self) -> &Files {
        &self.output_channels.files
    }

    pub(crate) fn disk(&self) -> &Disk {
        &self.output_channels.disk
    }

    pub(crate) fn has_link_to_primary(&self) -> bool {
        self.output_channels.primary.is_connected.load(Ordering::Relaxed)
    }

    /// Like [`SharedNode::with_node`], for a batch of commands: the caller writes the entries of several batches at once.
    pub(crate) fn run_batch<R>(&self, action: impl FnOnce(&mut Node, Now, &mut Outputs) -> R) -> R {
        let (mut inner, mut after_unlock) = (self.lock(), None);
        let result = self.run_locked(&mut inner, &mut after_unlock, action);
        self.unlock(inner, after_unlock);
        result
    }

    /// Like [`SharedNode::run_batch`] for each batch of a turn, but takes the lock only once. It ends the turn before it
    /// releases the lock, and returns what its replies wait for.
    pub(crate) fn run_turn(
        &self,
        batches: &mut Vec<Waiting>,
        mut run: impl FnMut(Waiting, &mut Node, Now, &mut Outputs),
    ) -> Option<TurnCost> {
        let (mut inner, mut after_unlock) = (self.lock(), None);
        inner.node.prefetch_turn(batches.iter().map(|batch| (batch.session, batch.buffer.preparation())));
        for batch in batches.drain(..) {
            if self.inner.must_give_way() {
                inner = self.interrupt_turn(inner, after_unlock.take());
            }
            self.run_locked(&mut inner, &mut after_unlock, |node, now, outs| run(batch, node, now, outs));
        }
        self.run_locked(&mut inner, &mut after_unlock, Node::end_turn);
        let cost = inner.node.turn_cost();
        self.unlock(inner, after_unlock);
        cost
    }

    /// Ends the step of a turn early, so that the orders of sentinels run before its other batches.
    #[cold]
    fn interrupt_turn(
        &self,
        mut inner: MutexGuard<'_, Inner>,
        mut after_unlock: Option<AfterUnlock>,
    ) -> MutexGuard<'_, Inner> {
        self.run_locked(&mut inner, &mut after_unlock, Node::end_turn);
        self.unlock(inner, after_unlock);
        self.lock()
    }

    /// Whether another I/O thread may have the node at this moment.
    #[inline]
    pub(crate) fn is_contended(&self) -> bool {
        self.threads() > 1 && self.is_in_use()
    }

    /// Whether any thread has the node at this moment.
    #[inline]
    pub(crate) fn is_in_use(&self) -> bool {
        self.inner.is_taken()
    }

    #[inline]
    fn run_locked<R>(
        &self,
        inner: &mut Inner,
        after_unlock: &mut Option<AfterUnlock>,
        action: impl FnOnce(&mut Node, Now, &mut Outputs) -> R,
    ) -> R {
        let Inner { node, outs, wall, overload_due, .. } = inner;
        // Read under the lock: the node's time never goes back.
        let now = self.clock.now_cached(wall);
        if now.mono >= *overload_due {
            *overload_due = now.mono + overload::PERIOD / 2;
            node.note_unread_input(self.overload.unread_since(now.mono));
        }
        self.heartbeats.busy.begin(now.mono);
        let result = action(node, now, outs);
        if !inner.outs.is_empty() {
            self.route_outputs(inner, after_unlock.get_or_insert_default());
        }
        if !inner.node.has_suspended_work() {
            self.heartbeats.busy.end();
        }
        result
    }

    #[inline]
    fn unlock(&self, mut inner: MutexGuard<'_, Inner>, after_unlock: Option<AfterUnlock>) {
        if !inner.node.has_kept_deadline() {
            self.update_deadline(inner.node.next_deadline());
        }
        drop(inner);
        if let Some(after_unlock) = after_unlock {
            self.finish(after_unlock);
        }
    }

    /// Registers a new connection, whose certificate has these user names. The error is the message to send before it is closed.
    pub(crate) fn connect(
        &self,
        thread: ThreadIndex,
        peer: Peer,
        certified: &[String],
    ) -> Result<NewSession, &'static str> {
        let mut inner = self.lock();
        let now = self.clock.now();
        let session = inner.node.connect(now, peer)?;
        inner.node.log_in_certified(session, certified);
        inner.owners.insert(session, thread);
        self.load[thread].fetch_add(1, Ordering::Relaxed);
        Ok(NewSession { session, must_authenticate: !inner.node.is_authenticated(session) })
    }

    /// Removes a connection.
    pub(crate) fn disconnect(&self, thread: ThreadIndex, session: SessionId) {
        self.load[thread].fetch_sub(1, Ordering::Relaxed);
        self.lock().owners.remove(&session);
        self.with_node(|node, now, outs| node.step(now, tanist_node::Input::Closed(session), outs));
    }

    /// Passes a connection to another thread: to that for sentinels if `seeks_priority` and the node grants it. `pack` runs
    /// under the lock, so that it can deliver all earlier output for the connection.
    pub(crate) fn move_connection(
        &self,
        (from, session): (ThreadIndex, SessionId),
        seeks_priority: bool,
        pack: impl FnOnce() -> Mail,
    ) {
        let mut inner = self.lock();
        let has_priority = seeks_priority && inner.node.has_priority(session);
        let to = if has_priority { self.sentinel_thread() } else { self.least_loaded() };
        self.load[from].fetch_sub(1, Ordering::Relaxed);
        self.load[to].fetch_add(1, Ordering::Relaxed);
        inner.owners.insert(session, to);
        self.mailboxes[to].push(pack());
        drop(inner);
        self.mailboxes[to].wake();
    }

    /// The thread for clients with the fewest connections.
    pub(crate) fn least_loaded(&self) -> ThreadIndex {
        let load = |i: &usize| self.load[*i].load(Ordering::Relaxed);
        (0..self.threads()).min_by_key(load).unwrap_or(0)
    }

    pub(crate) fn mailbox(&self, thread: ThreadIndex) -> &Mailbox {
        &self.mailboxes[thread]
    }

    /// The number of threads for clients.
    pub(crate) fn threads(&self) -> usize {
        self.mailboxes.len() - 1
    }

    /// The thread that serves the connections of sentinels.
    pub(crate) fn sentinel_thread(&self) -> ThreadIndex {
        self.threads()
    }

    pub(crate) fn clock(&self) -> &Clock {
        &self.clock
    }

    /// Returns the node's next deadline to the timer, which is notified of any earlier one from now on.
    pub(crate) fn await_deadline(&self) -> Mono {
        // A deadline that is stored just after the load must notify the timer, too.
        self.awaited.store(u64::MAX, Ordering::SeqCst);
        let deadline = self.deadline.load(Ordering::SeqCst);
        self.awaited.store(deadline, Ordering::SeqCst);
        Mono::from_nanos(deadline)
    }

    /// Sets the exit status, and so ends the process; only the first call counts.
    pub(crate) fn end(&self, status: i32) {
        let _ = self.status.compare_exchange(RUNNING, status, Ordering::AcqRel, Ordering::Acquire);
        self.ended.notify_one();
    }

    /// The exit status, once it is set.
    pub(crate) fn status(&self) -> Option<i32> {
        Some(self.status.load(Ordering::Acquire)).filter(|&s| s != RUNNING)
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock()
    }

    /// The settings that can be read without the node's lock.
    pub(crate) fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Puts messages into the mailboxes and dispatches the other outputs.
    fn route_outputs(&self, inner: &mut Inner, after_unlock: &mut AfterUnlock) {
        let Inner { outs, owners, .. } = inner;
        for output in outs.drain() {
            let (session, mail) = match output {
                Output::Send { session, bytes } => (session, Mail::Send(session, bytes)),
                Output::Close { session, flush } => (session, Mail::Close { session, flush }),
                Output::Resume(session) => (session, Mail::Resume(session)),
                Output::NotifyDrained(session) => (session, Mail::NotifyDrained(session)),
                other => {
                    after_unlock.deferred.extend(self.output_channels.dispatch(other, &self.settings));
                    continue;
                }
            };
            // Messages to closed sessions are dropped.
            if let Some(&thread) = owners.get(&session) {
                self.mailboxes[thread].push(mail);
                after_unlock.wake |= 1 << thread;
            }
        }
        outs.trim();
    }

    fn finish(&self, after_unlock: AfterUnlock) {
        for (thread, mailbox) in self.mailboxes.iter().enumerate() {
            if after_unlock.wake & 1 << thread != 0 {
                mailbox.wake();
            }
        }
        for deferred in after_unlock.deferred {
            match deferred {
                DeferredOutput::Log(level, text) => output_channels::log(level, &text),
                DeferredOutput::Discard(garbage) => self.output_channels.garbage.free(garbage),
                DeferredOutput::Exit(status) => self.end(status),
            }
        }
    }

    fn update_deadline(&self, deadline: Mono) {
        let before = self.deadline.swap(deadline.nanos(), Ordering::SeqCst);
        if deadline.nanos() < before.min(self.awaited.load(Ordering::SeqCst)) {
            self.deadline_is_earlier.notify_one();
        }
    }
}

/// Copies of settings that can be read without the node's lock.
#[derive(Default)]
pub(crate) struct Settings {
    query_buffer: AtomicUsize,
    bulk: AtomicUsize,
    /// In seconds.
    keepalive: AtomicU64,
    snapshot_file: Mutex<PathBuf>,
    users_file: Mutex<PathBuf>,
    /// For new TLS connections.
    pub(crate) tls: Arc<tls::Current>,
}

impl Settings {
    /// Maximum size of unparsed input per connection, in bytes.
    pub(crate) fn query_buffer(&self) -> usize {
        self.query_buffer.load(Ordering::Relaxed)
    }

    /// Maximum size of an argument, in bytes.
    pub(crate) fn bulk(&self) -> usize {
        self.bulk.load(Ordering::Relaxed)
    }

    /// `tcp-keepalive`
    pub(crate) fn keepalive(&self) -> Duration {
        Duration::from_secs(self.keepalive.load(Ordering::Relaxed))
    }

    /// Path of the snapshot file, relative to the working directory.
    pub(crate) fn snapshot_file(&self) -> PathBuf {
        self.snapshot_file.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Path of the ACL file, relative to the working directory.
    pub(crate) fn users_file(&self) -> PathBuf {
        self.users_file.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Copies the settings from this configuration.
    pub(crate) fn follow(&self, config: &ServerConfig) {
        let size = |n: u64| usize::try_from(n).unwrap_or(usize::MAX);
        self.query_buffer.store(size(config.client_query_buffer_limit), Ordering::Relaxed);
        self.keepalive.store(config.tcp_keepalive.into(), Ordering::Relaxed);
        self.bulk.store(size(config.proto_max_bulk_len), Ordering::Relaxed);
        self.users_file
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .clone_from(&lossless::path(&config.aclfile));
        let mut file = self.snapshot_file.lock().unwrap_or_else(PoisonError::into_inner);
        let name = lossless::path(&config.dbfilename);
        if *file != name {
            *file = name;
        }
    }
}

/// An accepted connection.
pub(crate) struct NewSession {
    pub(crate) session: SessionId,
    /// Only small commands are accepted until the client has authenticated.
    pub(crate) must_authenticate: bool,
}

/// The stopwatch that the node keeps.
struct MonotonicClock(Clock);

impl Stopwatch for MonotonicClock {
    fn read(&self) -> Mono {
        self.0.mono()
    }
}

impl Stopwatch for SharedNode {
    fn read(&self) -> Mono {
        self.clock.mono()
    }

    fn must_give_way(&self) -> bool {
        self.inner.must_give_way()
    }

    fn note_running(&self, client: ClientId) {
        self.heartbeats.busy.note_client(client);
    }
}
