//! Separates delays caused by the host from those caused by the server.
//!
//! The hypervisor of a virtual machine can suspend a core for milliseconds, which a client cannot distinguish
//! from a slow server. So an echo thread with a higher priority runs on the server's core and is queried
//! continuously: while it does not respond, the server could not run either. In addition, the kernel counts
//! how long the server's thread was runnable but waited for its core.

use std::fs;
use std::io::{ErrorKind, Read, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::Result;

use super::machine;
use super::probe::Answers;

/// Responses that take longer count as late. Usually they take a tenth of this.
const LATE_RESPONSE: Duration = Duration::from_micros(200);

/// Real-time priority of the echo: higher than that of probes and servers.
const PRIORITY: u8 = 2;

/// Measures delays on the server's core until it is dropped.
#[derive(Debug)]
pub(super) struct StealProbe {
    shared: Arc<Shared>,
    /// The kernel's scheduler statistics of the server's main thread, if they count.
    schedstat: Option<PathBuf>,
}

#[derive(Debug, Default)]
struct Shared {
    /// Periods in which a response was late, in order.
    late: Mutex<Vec<(Instant, Instant)>>,
    answers: Answers,
    stop: AtomicBool,
}

impl Drop for StealProbe {
    fn drop(&mut self) {
        self.shared.stop.store(true, Ordering::Relaxed);
    }
}

impl StealProbe {
    /// Starts measuring next to the server with this process id, and keeps the cores busy: the hypervisor
    /// takes away idle cores and returns them late. `None` if this process may not set affinity and
    /// priorities: then the delays cannot be separated.
    pub(super) fn start(pid: u32) -> Result<Option<StealProbe>> {
        let probe = StealProbe::start_idle(pid)?;
        for core in [machine::SERVER_CORE, machine::LOAD_CORE] {
            if let Some(probe) = &probe {
                let spinning = probe.shared.clone();
                thread::spawn(move || keep_awake(core, &spinning));
            }
        }
        Ok(probe)
    }

    /// Like [`StealProbe::start`], but leaves the cores idle. For measurements that use them anyway.
    pub(super) fn start_idle(pid: u32) -> Result<Option<StealProbe>> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        let addr = listener.local_addr()?;
        let (ready, is_ready) = mpsc::channel();
        thread::spawn(move || {
            let alone = machine::move_this_thread(machine::SERVER_CORE);
            let _ = ready.send(alone && machine::prefer_this_thread(PRIORITY));
            let Ok((stream, _)) = listener.accept() else { return };
            let _ = echo(stream);
        });
        let mut stream = TcpStream::connect(addr)?;
        stream.set_nodelay(true)?;
        let shared = Arc::new(Shared::default());
        let requests = shared.clone();
        if machine::cores() < 2 || !is_ready.recv().unwrap_or(false) {
            return Ok(None);
        }
        thread::spawn(move || {
            machine::prefer_this_thread(PRIORITY);
            let _ = send_requests(&mut stream, &requests);
            // Callers that wait for a response must not wait forever.
            requests.stop.store(true, Ordering::Relaxed);
        });
        let schedstat = Some(format!("/proc/{pid}/task/{pid}/schedstat").into());
        Ok(Some(StealProbe { shared, schedstat }))
    }

    /// Counts only delays by the host: while the server's thread waits for other threads, the server is slow.
    pub(super) fn of_host_only(mut self) -> StealProbe {
        self.schedstat = None;
        self
    }

    /// Returns the total time for which the server's thread was runnable but waited for its core.
    pub(super) fn runqueue_wait(&self) -> Duration {
        let Some(schedstat) = &self.schedstat else { return Duration::ZERO };
        let schedstat = fs::read_to_string(schedstat).unwrap_or_default();
        Duration::from_nanos(schedstat.split(' ').nth(1).and_then(|n| n.parse().ok()).unwrap_or(0))
    }

    /// Returns the delay caused by the host between two times.
    pub(super) fn host_delay(&self, from: Instant, to: Instant) -> Duration {
        // The current request may have started before `to`.
        self.shared.answers.await_next(LATE_RESPONSE / 4, || self.shared.stop.load(Ordering::Relaxed));
        let late = self.shared.late.lock().unwrap_or_else(|e| e.into_inner());
        let recent = late.iter().rev().take_while(|(_, until)| *until > from);
        recent.filter_map(|&(start, until)| until.min(to).checked_duration_since(start.max(from))).sum()
    }
}

fn echo(mut stream: TcpStream) -> std::io::Result<()> {
    stream.set_nodelay(true)?;
    let mut byte = [0];
    while stream.read(&mut byte)? == 1 {
        stream.write_all(&byte)?;
    }
    Ok(())
}

/// Keeps a core busy.
fn keep_awake(core: &str, shared: &Shared) {
    if machine::move_this_thread(core) && machine::defer_this_thread() {
        while !shared.stop.load(Ordering::Relaxed) {
            std::hint::spin_loop();
        }
    }
}

fn send_requests(stream: &mut TcpStream, shared: &Shared) -> std::io::Result<()> {
    let mut byte = [0];
    // When the request was due: a delay before it counts too.
    let mut due = Instant::now();
    while !shared.stop.load(Ordering::Relaxed) {
        stream.write_all(b"?")?;
        if stream.read(&mut byte)? == 0 {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        let end = Instant::now();
        if end - due > LATE_RESPONSE {
            shared.late.lock().unwrap_or_else(|e| e.into_inner()).push((due, end));
        }
        shared.answers.count();
        due = end + LATE_RESPONSE / 2;
        sleep(LATE_RESPONSE / 2);
    }
    Ok(())
}
