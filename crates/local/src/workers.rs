//! Threads that run until they are stopped together, such as the clients of a test.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, JoinHandle};

/// Shows a thread that it must end.
#[derive(Clone, Debug, Default)]
pub struct Stop(Arc<AtomicBool>);

impl Stop {
    /// Whether the thread must end.
    pub fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Running threads, each of which returns a `T`.
#[derive(Debug)]
pub struct Workers<T> {
    stop: Stop,
    threads: Vec<JoinHandle<T>>,
}

impl<T: Send + 'static> Workers<T> {
    /// Starts a thread for each job.
    pub fn start(jobs: impl IntoIterator<Item = impl FnOnce(&Stop) -> T + Send + 'static>) -> Workers<T> {
        let stop = Stop::default();
        let threads = jobs.into_iter().map(|job| (job, stop.clone()));
        let threads = threads.map(|(job, stop)| thread::spawn(move || job(&stop))).collect();
        Workers { stop, threads }
    }

    /// Stops the threads. Returns their results in the order of the jobs.
    pub fn finish(self) -> Vec<T> {
        self.stop.0.store(true, Ordering::Relaxed);
        self.threads
            .into_iter()
            .map(|t| t.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
            .collect()
    }
}
