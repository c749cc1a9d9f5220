//! The lookups of host names, which all connections of the process share.
//!
//! A lookup can take longer than an attempt to connect may: a silent first name server costs 5 seconds. So it runs on a thread
//! of its own, and its result serves the next attempt. The result is kept in proportion to the time that it has cost, so with
//! a working name server a changed address takes effect at once.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// A result is kept for this multiple of the time that its lookup took.
const KEEP_FACTOR: u32 = 10;
const MAX_KEEP: Duration = Duration::from_secs(10);
/// Age of a lookup at which another one begins, because the name server may have returned since.
const REPEAT_AFTER: Duration = Duration::from_secs(1);
/// Number of names at which those without a running lookup are removed.
const MAX_NAMES: usize = 4_096;

pub(super) static NAMES: Names = Names(Mutex::new(BTreeMap::new()));

type Found = io::Result<Vec<SocketAddr>>;

/// The names that were looked up.
pub(super) struct Names(Mutex<BTreeMap<String, Name>>);

#[derive(Default)]
struct Name {
    /// The start of the latest lookup, while that runs.
    running: Option<Instant>,
    /// The callers, each with the start of the lookup whose failure it gets. Any success serves all of them.
    waiters: Vec<(Instant, oneshot::Sender<Found>)>,
    kept: Option<Kept>,
    /// The address of the last connection.
    reached: Option<IpAddr>,
}

struct Kept {
    addresses: Vec<SocketAddr>,
    asked: Instant,
    until: Instant,
}

/// Looks up a name with the resolver of the system.
pub(super) fn ask_system(host: &str) -> Found {
    let addresses: Vec<SocketAddr> = (host, 0).to_socket_addrs()?.collect();
    if addresses.is_empty() { Err(io::Error::other(format!("{host} has no address"))) } else { Ok(addresses) }
}

impl Names {
    /// Returns the addresses of a name. `ask` runs on another thread if a lookup is needed.
    pub(super) async fn addresses(
        &'static self,
        host: &str,
        ask: impl FnOnce(&str) -> Found + Send + 'static,
    ) -> Found {
        self.request(host, Instant::now(), ask)?.await.map_err(io::Error::other)?
    }

    fn request(
        &'static self,
        host: &str,
        now: Instant,
        ask: impl FnOnce(&str) -> Found + Send + 'static,
    ) -> io::Result<oneshot::Receiver<Found>> {
        let mut all = self.lock();
        if all.len() >= MAX_NAMES {
            all.retain(|_, name| name.running.is_some() || !name.waiters.is_empty());
        }
        let name = all.entry(host.to_owned()).or_default();
        name.kept.take_if(|kept| now >= kept.until);
        let latest = name.running.or(name.kept.as_ref().map(|kept| kept.asked));
        if latest.is_none_or(|asked| now.saturating_duration_since(asked) >= REPEAT_AFTER) {
            let host = host.to_owned();
            std::thread::Builder::new()
                .name("lookup".into())
                .spawn(move || self.end(&host, now, ask(&host)))?;
            name.running = Some(now);
        }
        let (sender, receiver) = oneshot::channel();
        if let Some(kept) = &name.kept {
            let _ = sender.send(Ok(kept.addresses.clone()));
        } else {
            name.waiters.retain(|(_, waiter)| !waiter.is_closed());
            name.waiters.push((name.running.unwrap_or(now), sender));
        }
        Ok(receiver)
    }

    /// Passes on the result of the lookup that began at `asked`.
    fn end(&self, host: &str, asked: Instant, found: Found) {
        let mut all = self.lock();
        let Some(name) = all.get_mut(host) else { return };
        name.running.take_if(|start| *start == asked);
        for (_, waiter) in name.waiters.extract_if(.., |(start, _)| found.is_ok() || *start <= asked) {
            let copy = found.as_ref().cloned().map_err(|e| io::Error::new(e.kind(), e.to_string()));
            let _ = waiter.send(copy);
        }
        if let Ok(addresses) = found
            && name.kept.as_ref().is_none_or(|kept| kept.asked < asked)
        {
            let until = Instant::now() + (asked.elapsed() * KEEP_FACTOR).min(MAX_KEEP);
            name.kept = Some(Kept { addresses, asked, until });
        }
    }

    /// Returns the address of the last connection to a name.
    pub(super) fn reached(&self, host: &str) -> Option<IpAddr> {
        self.lock().get(host)?.reached
    }

    /// Records the address of a connection, if `host` is a name.
    pub(super) fn note_reached(&self, host: &str, ip: IpAddr) {
        if let Some(name) = self.lock().get_mut(host) {
            name.reached = Some(ip);
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Name>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    fn address(last: u8) -> Vec<SocketAddr> {
        vec![([127, 0, 0, last], 0).into()]
    }

    /// Requests a name. A lookup that this starts ends with the result that is sent to it.
    fn request(host: &str, now: Instant) -> (oneshot::Receiver<Found>, mpsc::Sender<Found>) {
        let (server, result) = mpsc::channel();
        let ask = move |_: &str| result.recv().unwrap_or_else(|_| Err(io::Error::other("no reply")));
        (NAMES.request(host, now, ask).unwrap(), server)
    }

    #[test]
    fn slow_lookup_serves_later_callers_until_it_expires() {
        let start = Instant::now().checked_sub(REPEAT_AFTER * 3).unwrap();
        let (cancelled, server) = request("slow", start);
        drop(cancelled);
        let (joined, unused) = request("slow", start);
        assert!(unused.send(Ok(address(9))).is_err(), "a second lookup has begun");
        server.send(Ok(address(1))).unwrap();
        assert_eq!(joined.blocking_recv().unwrap().unwrap(), address(1));

        let (mut later, _renewal) = request("slow", start + REPEAT_AFTER * 4);
        assert_eq!(later.try_recv().unwrap().unwrap(), address(1));
        let (expired, server) = request("slow", Instant::now() + MAX_KEEP);
        server.send(Ok(address(2))).unwrap();
        assert_eq!(expired.blocking_recv().unwrap().unwrap(), address(2));
    }

    #[test]
    fn hanging_lookup_neither_delays_nor_fails_a_later_one() {
        let start = Instant::now();
        let (first, hanging) = request("hanging", start);
        let (second, server) = request("hanging", start + REPEAT_AFTER);
        drop(hanging);
        assert_eq!(first.blocking_recv().unwrap().unwrap_err().to_string(), "no reply");
        server.send(Ok(address(1))).unwrap();
        assert_eq!(second.blocking_recv().unwrap().unwrap(), address(1));
    }
}
