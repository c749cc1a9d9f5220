//! The threads that serve clients. Each has its own links, and a client stays on its thread.

use std::cell::Cell;
use std::io;
use std::num::NonZeroU8;
use std::rc::Rc;
use std::sync::Arc;
use std::thread;

use tokio::runtime::{Builder, LocalOptions, LocalRuntime};
use tokio::sync::mpsc;
use tokio::task::spawn_local;

use crate::control::{self, Confirmations};
use crate::pool::Pool;
use crate::{Served, Shared};

/// What the clients of one thread share.
pub(crate) struct Worker {
    pub(crate) shared: Arc<Shared>,
    pub(crate) pool: Pool,
    pub(crate) confirmations: Confirmations,
}

/// Starts the task of a client on the thread of a worker.
type Start = Box<dyn FnOnce(Rc<Worker>) + Send>;

pub(crate) struct Workers {
    queues: Vec<mpsc::UnboundedSender<Start>>,
    next: Cell<usize>,
}

pub(crate) fn runtime() -> io::Result<LocalRuntime> {
    Builder::new_current_thread().enable_all().build_local(LocalOptions::default())
}

impl Workers {
    /// Starts one on this thread, and the others on new threads.
    pub(crate) fn start(count: NonZeroU8, shared: &Arc<Shared>) -> io::Result<Workers> {
        let mut queues = Vec::new();
        for index in 0..count.get() {
            let (shared, (queue, clients)) = (Arc::clone(shared), mpsc::unbounded_channel());
            queues.push(queue);
            if index == 0 {
                spawn_local(serve(shared, clients));
            } else {
                // Without its runtime, it would lose every client that it is given.
                let run =
                    move || runtime().expect("a thread needs a runtime").block_on(serve(shared, clients));
                thread::Builder::new().name(format!("proxy-{index}")).spawn(run)?;
            }
        }
        Ok(Workers { queues, next: Cell::new(0) })
    }

    /// Runs the task of a new client on the next thread. Its socket must not be registered with a runtime.
    pub(crate) fn assign<F>(&self, serve: impl FnOnce(Rc<Worker>) -> F + Send + 'static)
    where
        F: Future<Output = io::Result<()>> + 'static,
    {
        let index = self.next.replace((self.next.get() + 1) % self.queues.len());
        drop(self.queues[index].send(Box::new(|worker| drop(spawn_local(serve(worker))))));
    }
}

/// Runs until the process ends, because the clients outlast the listeners.
async fn serve(shared: Arc<Shared>, mut clients: mpsc::UnboundedReceiver<Start>) {
    let worker = Rc::new(Worker { shared, pool: Pool::default(), confirmations: Confirmations::default() });
    let start_all = async {
        while let Some(start) = clients.recv().await {
            start(worker.clone());
        }
    };
    match &worker.shared.served {
        Served::Group(follower) => _ = tokio::join!(start_all, control::confirm(follower, &worker)),
        // Each shard has its own confirmations.
        Served::Cluster(_) => tokio::join!(start_all, std::future::pending()).1,
    }
}
