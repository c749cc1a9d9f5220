//! A connection that measures the longest wait for a reply.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::thread::{self, JoinHandle, sleep};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};

use super::machine;
use super::steal_time::StealProbe;

/// The command that is sent continuously.
#[derive(Clone, Copy, Debug)]
pub(super) enum Probe {
    /// Writes a key.
    Set,
    /// Reads a key that does not exist.
    Get,
}

impl Probe {
    fn request(self) -> &'static [u8] {
        match self {
            Probe::Set => b"*3\r\n$3\r\nSET\r\n$16\r\nkey:000000000007\r\n$5\r\nprobe\r\n",
            Probe::Get => b"*2\r\n$3\r\nGET\r\n$5\r\nprobe\r\n",
        }
    }
}

/// The longest wait.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Worst {
    /// As measured by the client.
    pub(super) seen: Duration,
    /// Without delays caused by the host; the same as [`Worst::seen`] if these are unknown.
    pub(super) own: Duration,
}

/// A connection that sends requests continuously and records the longest wait.
#[derive(Debug)]
pub(super) struct Prober {
    shared: Arc<Shared>,
    thread: JoinHandle<Result<()>>,
}

#[derive(Debug, Default)]
struct Shared {
    worst: Mutex<Worst>,
    answers: Answers,
    stop: AtomicBool,
}

/// Counts replies to consecutive requests.
#[derive(Debug, Default)]
pub(super) struct Answers(AtomicU64);

impl Answers {
    pub(super) fn count(&self) {
        self.0.fetch_add(1, Ordering::Release);
    }

    /// Waits until the current request is answered, or `over` returns true.
    pub(super) fn await_next(&self, pause: Duration, over: impl Fn() -> bool) {
        let now = self.0.load(Ordering::Acquire);
        while self.0.load(Ordering::Acquire) == now && !over() {
            sleep(pause);
        }
    }
}

impl Prober {
    /// Starts sending to `addr`. The witness, if any, measures delays caused by the host.
    pub(super) fn start(addr: SocketAddr, probe: Probe, witness: Option<StealProbe>) -> Result<Prober> {
        let mut stream = TcpStream::connect(addr)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(Duration::from_secs(30)))?;
        let shared = Arc::new(Shared::default());
        let thread_shared = shared.clone();
        let thread = thread::spawn(move || {
            machine::prefer_this_thread(1);
            let mut reply = [0; 5];
            while !thread_shared.stop.load(Ordering::Relaxed) {
                let queue_wait = witness.as_ref().map(StealProbe::runqueue_wait);
                let start = Instant::now();
                stream.write_all(probe.request())?;
                stream.read_exact(&mut reply)?;
                let end = Instant::now();
                if !matches!(&reply, b"+OK\r\n" | b"$-1\r\n") {
                    bail!("the probe was answered {:?}", String::from_utf8_lossy(&reply));
                }
                thread_shared.record((start, end), witness.as_ref().zip(queue_wait));
                // Use at most a tenth of a core: the probe must not be a load.
                sleep(Duration::from_micros(200));
            }
            Ok(())
        });
        Ok(Prober { shared, thread })
    }

    /// Returns and resets the longest wait, after the current request is answered.
    pub(super) fn take_worst(&self) -> Worst {
        self.shared.answers.await_next(Duration::from_millis(1), || self.thread.is_finished());
        std::mem::take(&mut *self.shared.worst())
    }

    pub(super) fn finish(self) -> Result<Worst> {
        self.shared.stop.store(true, Ordering::Relaxed);
        self.thread.join().unwrap_or_else(|_| bail!("the probe failed"))?;
        Ok(*self.shared.worst())
    }
}

impl Shared {
    fn worst(&self) -> MutexGuard<'_, Worst> {
        self.worst.lock().unwrap_or_else(|e| e.into_inner())
    }

    /// Records a wait. `steal_time` has the server's run queue wait at the start of the request.
    fn record(&self, (start, end): (Instant, Instant), witness: Option<(&StealProbe, Duration)>) {
        let seen = end - start;
        let mut worst = self.worst();
        worst.seen = worst.seen.max(seen);
        // Reading the witness is expensive; do it only for a new maximum.
        if seen > worst.own {
            let host_delay = witness.map_or(Duration::ZERO, |(w, queue_wait)| {
                w.host_delay(start, end).max(w.runqueue_wait().saturating_sub(queue_wait))
            });
            worst.own = worst.own.max(seen.saturating_sub(host_delay));
        }
        drop(worst);
        self.answers.count();
    }
}
