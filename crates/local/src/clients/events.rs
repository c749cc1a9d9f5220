//! Records the sentinels' events with the time at which they were received.
//!
//! One thread per sentinel subscribes to all channels. All times are from this process's monotonic clock, so events of
//! different sentinels, the fault and the acknowledged writes can be compared. The nodes of a cluster have no events, so they
//! are polled, and a change of the primary that one of them names is recorded as its `+switch-master`.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::thread::sleep;
use std::time::{Duration, Instant, SystemTime};

use tanist_client::{Client, Value, items, text};
use tanist_topology::Kind;

use super::finder::{Finder, parse_addr};
use super::slots;
use crate::group::{Layout, Member};
use crate::{Stop, Workers};

/// How often a node of a cluster is asked for the primary.
const POLL_PERIOD: Duration = Duration::from_millis(20);

/// An event of a sentinel.
#[derive(Clone, Debug)]
pub struct Event {
    /// When it was received.
    pub at: Instant,
    /// The same as wall clock time, for output.
    pub wall: SystemTime,
    /// Index of the sentinel.
    pub sentinel: usize,
    /// The channel, such as `+sdown` or `+switch-master`.
    pub channel: String,
    /// The message.
    pub payload: String,
}

impl Event {
    /// Whether the event is about the group's primary: `master <name> ...`, or the name first.
    pub fn about_primary(&self, name: &str) -> bool {
        let mut words = self.payload.split(' ');
        match words.next() {
            Some("master") => words.next() == Some(name),
            first => first == Some(name),
        }
    }

    /// The new primary's address if this is a `+switch-master`.
    pub fn switched_to(&self, name: &str) -> Option<SocketAddr> {
        let words: Vec<&str> = self.payload.split(' ').collect();
        match (self.channel.as_str(), words.as_slice()) {
            ("+switch-master", [n, _, _, ip, port]) if *n == name => parse_addr(ip, port),
            _ => None,
        }
    }
}

/// The events in the order in which they were received.
#[derive(Debug, Default)]
pub struct EventLog {
    events: Mutex<Vec<Event>>,
}

impl EventLog {
    /// Returns the events from index `from` on.
    pub fn since(&self, from: usize) -> Vec<Event> {
        let events = self.lock();
        events[from.min(events.len())..].to_vec()
    }

    /// Number of events so far.
    pub fn len(&self) -> usize {
        self.lock().len()
    }

    /// Whether there are no events.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    fn push(&self, event: Event) {
        self.lock().push(event);
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, Vec<Event>> {
        self.events.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
    }
}

/// Threads that subscribe to all sentinels.
#[derive(Debug)]
pub struct Listeners(Workers<()>);

impl Listeners {
    /// Subscribes to the sentinels of a group.
    pub fn start(layout: &Layout, log: &Arc<EventLog>) -> Listeners {
        Listeners::subscribe(layout.sentinels().map(Member::addr), layout.password(Kind::Sentinel), log, None)
    }

    /// Listens to the sentinels or nodes of a finder, from where its clients are, and passes switches to it.
    pub fn of(finder: &Arc<Finder>, log: &Arc<EventLog>) -> Listeners {
        let (addresses, password, _) = finder.sources();
        Listeners::subscribe(addresses.iter().copied(), password, log, Some(finder))
    }

    /// Subscribes to the sentinels at these addresses.
    pub fn subscribe(
        sentinels: impl Iterator<Item = SocketAddr>,
        password: Option<&str>,
        log: &Arc<EventLog>,
        finder: Option<&Arc<Finder>>,
    ) -> Listeners {
        Listeners(Workers::start(sentinels.enumerate().map(|(index, addr)| {
            let (password, log, finder) = (password.map(str::to_owned), log.clone(), finder.cloned());
            move |stop: &Stop| SentinelListener { index, addr, password, log, finder }.run(stop)
        })))
    }

    /// Stops the threads.
    pub fn finish(self) {
        self.0.finish();
    }
}

struct SentinelListener {
    index: usize,
    addr: SocketAddr,
    password: Option<String>,
    log: Arc<EventLog>,
    finder: Option<Arc<Finder>>,
}

impl SentinelListener {
    fn run(&self, stop: &Stop) {
        let mut named = None;
        while !stop.is_set() {
            if self.listen(stop, &mut named).is_err() {
                sleep(Duration::from_millis(20));
            }
        }
    }

    /// `named` is the primary that a node of a cluster has named last.
    fn listen(&self, stop: &Stop, named: &mut Option<SocketAddr>) -> std::io::Result<()> {
        let (timeout, password) = (Duration::from_millis(200), self.password.as_deref());
        let mut client = match &self.finder {
            Some(finder) => finder.connect(self.addr, timeout, password)?,
            None => Client::login(self.addr, timeout, password)?,
        };
        if let Some(finder) = &self.finder
            && let (.., Some(key)) = finder.sources()
        {
            while !stop.is_set() {
                if let Some(new) = slots::owner(&mut client, self.addr, key)?
                    && let Some(old) = named.replace(new).filter(|old| *old != new)
                {
                    let payload =
                        format!("{} {} {} {} {}", finder.name(), old.ip(), old.port(), new.ip(), new.port());
                    self.push("+switch-master".to_owned(), payload);
                }
                sleep(POLL_PERIOD);
            }
            return Ok(());
        }
        client.queue(&[b"PSUBSCRIBE", b"*"]);
        client.flush()?;
        while !stop.is_set() {
            match client.read() {
                Ok(message) => self.record(&message),
                Err(e) if timed_out(&e) => {}
                Err(e) => return Err(e),
            }
        }
        Ok(())
    }

    fn record(&self, message: &Value) {
        let [kind, _pattern, channel, payload] = items(message) else { return };
        let (Some(kind), Some(channel), Some(payload)) = (text(kind), text(channel), text(payload)) else {
            return;
        };
        if kind == "pmessage" {
            self.push(channel, payload);
        }
    }

    fn push(&self, channel: String, payload: String) {
        let event =
            Event { at: Instant::now(), wall: SystemTime::now(), sentinel: self.index, channel, payload };
        if let Some(finder) = &self.finder
            && let Some(to) = event.switched_to(finder.name())
        {
            finder.switched(to);
        }
        self.log.push(event);
    }
}

/// Whether a read only reached its timeout.
pub fn timed_out(error: &std::io::Error) -> bool {
    matches!(error.kind(), std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(channel: &str, payload: &str) -> Event {
        Event {
            at: Instant::now(),
            wall: SystemTime::now(),
            sentinel: 0,
            channel: channel.into(),
            payload: payload.into(),
        }
    }

    #[test]
    fn new_primary_is_read_from_switch_event() {
        let e = event("+switch-master", "g 127.0.0.1 1 127.0.0.1 2");
        assert_eq!(e.switched_to("g"), "127.0.0.1:2".parse().ok());
        assert_eq!(e.switched_to("other"), None);
        assert!(e.about_primary("g"));
        assert_eq!(event("+sdown", "master g 127.0.0.1 1").switched_to("g"), None);
    }

    #[test]
    fn events_of_replicas_and_other_groups_are_not_about_the_primary() {
        assert!(event("+sdown", "master g 127.0.0.1 1").about_primary("g"));
        assert!(!event("+sdown", "slave 127.0.0.1:2 127.0.0.1 2 @ g 127.0.0.1 1").about_primary("g"));
        assert!(!event("+sdown", "master h 127.0.0.1 1").about_primary("g"));
    }
}
