//! The threads with which a data node works on its files. They run the server's code (`tanist_storage`), one at a time
//! and each until one of its calls takes time. So they overtake each other in any order that the server allows.

use crate::calls::Calls;
use crate::host::{Action, Ctx, ProcessEvent};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ops::{Deref, DerefMut};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Waker};
use std::time::Duration;
use tanist_node::{Node, Outputs};
use tanist_storage::{AppendOnlyFiles, Host, Job, Jobs, Source, StateFile, Turn};
use tanist_types::{Mono, Now};

/// A thread; see `tanist_storage`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Thread {
    Load,
    Entries,
    Disk,
    Jobs,
    State,
}

impl Thread {
    const ALL: [Thread; 5] = [Thread::Load, Thread::Entries, Thread::Disk, Thread::Jobs, Thread::State];
}

/// The node of a process. It is with a thread while that one runs.
pub(crate) struct OwnNode(Option<Box<Node>>);

impl OwnNode {
    pub(crate) fn new(node: Node) -> OwnNode {
        OwnNode(Some(Box::new(node)))
    }
}

impl Deref for OwnNode {
    type Target = Node;

    fn deref(&self) -> &Node {
        self.0.as_ref().expect("no thread is running")
    }
}

impl DerefMut for OwnNode {
    fn deref_mut(&mut self) -> &mut Node {
        self.0.as_mut().expect("no thread is running")
    }
}

/// What the threads of a process share.
pub(crate) struct Shared {
    pub(crate) calls: Calls,
    pub(crate) log_files: AppendOnlyFiles<Calls>,
    /// States to write, with their numbers.
    pub(crate) states: RefCell<VecDeque<(u64, Vec<u8>)>>,
    jobs: RefCell<VecDeque<Job>>,
    /// The result of the start, until the process takes it.
    pub(crate) loaded: Cell<Option<Result<(), String>>>,
    /// The node, the time and the outputs, while a thread runs.
    lent: RefCell<Option<(OwnNode, Now, Outputs)>>,
    /// A thread has completed a piece of work, which may have made work for another.
    has_worked: Cell<bool>,
}

impl Shared {
    pub(crate) fn new(calls: Calls) -> Shared {
        Shared {
            calls,
            log_files: AppendOnlyFiles::default(),
            states: RefCell::default(),
            jobs: RefCell::default(),
            loaded: Cell::new(None),
            lent: RefCell::new(None),
            has_worked: Cell::new(false),
        }
    }

    /// Runs `code` while the threads can use the node.
    pub(crate) fn lend<T>(
        &self,
        node: &mut OwnNode,
        now: Now,
        outs: &mut Outputs,
        code: impl FnOnce() -> T,
    ) -> T {
        self.lent.replace(Some((OwnNode(node.0.take()), now, std::mem::take(outs))));
        let result = code();
        (*node, _, *outs) = self.lent.take().expect("the threads do not keep the node");
        result
    }

    fn has_work(&self, thread: Thread) -> bool {
        match thread {
            Thread::Load => true,
            Thread::Entries => self.log_files.pending().entries.is_some(),
            Thread::Disk => self.log_files.pending().work,
            Thread::Jobs => !self.jobs.borrow().is_empty(),
            Thread::State => !self.states.borrow().is_empty(),
        }
    }

    /// Repeats `work` forever. It returns whether it has done anything; otherwise the thread waits.
    async fn repeat(&self, thread: Thread, mut work: impl AsyncFnMut() -> bool) {
        loop {
            if self.has_work(thread) && work().await {
                self.has_worked.set(true);
            } else {
                self.calls.suspend(None).await;
            }
        }
    }
}

impl Host for Shared {
    type Fs = Calls;

    fn fs(&self) -> &Calls {
        &self.calls
    }

    fn log_files(&self) -> &AppendOnlyFiles<Calls> {
        &self.log_files
    }

    fn with_node<R>(&self, action: impl FnOnce(&mut Node, Now, &mut Outputs) -> R) -> R {
        let mut lent = self.lent.borrow_mut();
        let (node, now, outs) = lent.as_mut().expect("a thread is running");
        action(node, *now, outs)
    }

    fn submit(&self, job: Job) {
        self.jobs.borrow_mut().push_back(job);
    }

    fn now(&self) -> Mono {
        self.with_node(|_, now, _| now.mono)
    }

    async fn pause(&self, time: Duration) {
        if !time.is_zero() {
            self.calls.suspend(Some(time)).await;
        }
    }
}

/// The threads of a process. Dropping them ends each in the middle of its work, as the end of a process does.
pub(crate) struct Threads {
    pub(crate) shared: Rc<Shared>,
    running: [Option<Running>; Thread::ALL.len()],
}

struct Running {
    code: Pin<Box<dyn Future<Output = ()>>>,
    /// It continues with [`ProcessEvent::Returned`].
    is_in_call: bool,
}

impl Threads {
    /// Starts the threads, of which one loads the data from `source`.
    pub(crate) fn start(shared: Rc<Shared>, state: StateFile<Calls>, source: Source) -> Threads {
        let (mut state, mut source) = (Some(state), Some(source));
        let running = Thread::ALL.map(|thread| {
            let host = Rc::clone(&shared);
            let code: Pin<Box<dyn Future<Output = ()>>> = match thread {
                Thread::Load => Box::pin(load(host, source.take()?)),
                Thread::Entries => Box::pin(write_entries(host)),
                Thread::Disk => Box::pin(use_disk(host)),
                Thread::Jobs => Box::pin(do_jobs(host)),
                Thread::State => Box::pin(write_states(host, state.take()?)),
            };
            Some(Running { code, is_in_call: false })
        });
        Threads { shared, running }
    }

    /// Runs each thread that has work and is in no call, beginning with a random one. Returns whether one of them may
    /// have more to do.
    pub(crate) fn run(&mut self, node: &mut OwnNode, outs: &mut Outputs, ctx: &mut Ctx<'_>) -> bool {
        let mut order = Thread::ALL;
        let is_ready = |threads: &Threads, thread: Thread| {
            threads.running[thread as usize].as_ref().is_some_and(|running| !running.is_in_call)
                && threads.shared.has_work(thread)
        };
        if order.into_iter().any(|thread| is_ready(self, thread)) {
            order.rotate_left(ctx.rng.below(Thread::ALL.len() as u64) as usize);
            for thread in order {
                // The server performs the outputs of a step before the next one.
                if outs.is_empty() && is_ready(self, thread) {
                    self.resume(thread, node, outs, ctx);
                }
            }
        }
        self.shared.has_worked.take()
    }

    /// Runs a thread until it is suspended.
    pub(crate) fn resume(
        &mut self,
        thread: Thread,
        node: &mut OwnNode,
        outs: &mut Outputs,
        ctx: &mut Ctx<'_>,
    ) {
        let slot = &mut self.running[thread as usize];
        let Some(running) = slot else { return };
        let poll = || running.code.as_mut().poll(&mut Context::from_waker(Waker::noop()));
        let has_ended = self.shared.lend(node, ctx.now, outs, poll).is_ready();
        let wait = self.shared.calls.wait.take();
        running.is_in_call = wait.is_some();
        if has_ended {
            *slot = None;
        }
        ctx.actions.extend(wait.map(|time| Action::After { time, input: ProcessEvent::Returned(thread) }));
        for call in self.shared.calls.trace.borrow_mut().iter_mut().flat_map(|calls| calls.drain(..)) {
            ctx.log_event(format_args!("{thread:?}: {call}"));
        }
    }
}

async fn load(host: Rc<Shared>, source: Source) {
    host.loaded.set(Some(tanist_storage::load(&*host, source).await));
    host.has_worked.set(true);
}

async fn write_entries(host: Rc<Shared>) {
    host.repeat(Thread::Entries, async || host.log_files.write_entries(&*host).await == Turn::Done).await;
}

async fn use_disk(host: Rc<Shared>) {
    let work = async || {
        host.pause(host.log_files.work(&*host).await).await;
        true
    };
    host.repeat(Thread::Disk, work).await;
}

async fn do_jobs(host: Rc<Shared>) {
    let mut jobs = Jobs::default();
    let work = async || {
        let Some(job) = host.jobs.borrow_mut().pop_front() else { return false };
        jobs.run(&*host, job).await;
        true
    };
    host.repeat(Thread::Jobs, work).await;
}

async fn write_states(host: Rc<Shared>, mut file: StateFile<Calls>) {
    let work = async || {
        let Some((id, bytes)) = host.states.borrow_mut().pop_front() else { return false };
        file.write(&*host, id, &bytes).await;
        true
    };
    host.repeat(Thread::State, work).await;
}
