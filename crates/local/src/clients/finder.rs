//! Finds the primary through the sentinels, as clients with sentinel support do.
//!
//! A client asks any sentinel for the address, and subscribes to `+switch-master` on all of them. After a switch,
//! connections to other addresses are closed at once, so that their owners do not wait for a hanging or demoted node.
//! In a cluster, the nodes take the place of the sentinels, and the clients use a single slot.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Shutdown, SocketAddr, TcpStream};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tanist_client::{Client, sentinels};
use tanist_topology::Kind;

use super::slots;
use crate::group::{DRILLED_SLOT, Layout, Member};
use crate::links::Site;

/// The sentinels and the open connections, shared by all clients of a drill.
#[derive(Debug, Default)]
pub struct Finder {
    sentinels: Vec<SocketAddr>,
    name: String,
    password: Option<String>,
    site: Option<Site>,
    /// In a cluster, a key of the slot.
    key: Option<String>,
    /// The address of a proxy, which the clients use instead.
    proxy: Option<SocketAddr>,
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// Number of switches so far.
    generation: u64,
    streams: BTreeMap<u64, (SocketAddr, TcpStream)>,
    next_id: u64,
}

/// A connection that is closed at the next switch. Removed from the list when dropped.
#[derive(Debug)]
pub struct Registration<'a> {
    finder: &'a Finder,
    id: u64,
}

impl Finder {
    /// Creates a finder for the group `name`. `password` is that of the sentinels.
    pub fn new(sentinels: Vec<SocketAddr>, name: &str, password: Option<&str>) -> Finder {
        let (name, password) = (name.to_owned(), password.map(str::to_owned));
        Finder { sentinels, name, password, ..Finder::default() }
    }

    /// Creates a finder for a local group.
    pub fn of(layout: &Layout) -> Finder {
        if layout.is_cluster() {
            let nodes = layout.nodes().map(Member::addr).collect();
            return Finder::new(nodes, &layout.name, layout.password(Kind::Node)).for_slot(DRILLED_SLOT);
        }
        Finder::new(
            layout.sentinels().map(Member::addr).collect(),
            &layout.name,
            layout.password(Kind::Sentinel),
        )
    }

    /// Finds the primary of a slot instead. The addresses are those of a cluster's nodes.
    pub fn for_slot(self, slot: u16) -> Finder {
        Finder { key: Some(slots::hash_tag("drill", slot)), ..self }
    }

    /// Returns the sentinels or nodes that it asks, their password, and the key if they are nodes.
    pub(super) fn sources(&self) -> (&[SocketAddr], Option<&str>, Option<&str>) {
        (&self.sentinels, self.password.as_deref(), self.key.as_deref())
    }

    /// Returns the number of sentinels or nodes that it asks.
    pub(crate) fn source_count(&self) -> usize {
        self.sentinels.len()
    }

    /// Leads the clients to this proxy.
    pub fn through(self, proxy: SocketAddr) -> Finder {
        Finder { proxy: Some(proxy), ..self }
    }

    /// Moves the clients that use this finder to a host of the group.
    pub fn at(self, site: Site) -> Finder {
        Finder { site: Some(site), ..self }
    }

    /// Connects to a member from where the clients are.
    pub fn connect(&self, addr: SocketAddr, timeout: Duration, password: Option<&str>) -> io::Result<Client> {
        match &self.site {
            None => Client::login(addr, timeout, password),
            Some(site) => Client::over(site.connect(addr, timeout)?, timeout)?.authenticated(password),
        }
    }

    /// The group's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Handles a `+switch-master`: closes the connections to other nodes.
    pub fn switched(&self, to: SocketAddr) {
        let mut state = self.lock();
        state.generation += 1;
        for (addr, stream) in state.streams.values() {
            if *addr != to {
                // It may be closed already.
                let _ = stream.shutdown(Shutdown::Both);
            }
        }
        self.changed.notify_all();
    }

    /// Number of switches so far.
    pub fn generation(&self) -> u64 {
        self.lock().generation
    }

    /// Waits until the number of switches differs from `seen`, at most `limit`.
    pub fn wait_switch(&self, seen: u64, limit: Duration) {
        let state = self.lock();
        let _ = self.changed.wait_timeout_while(state, limit, |s| s.generation == seen);
    }

    /// Asks the sentinels for the primary's address, starting with index `first`, until one replies.
    pub fn ask(&self, first: usize) -> Option<SocketAddr> {
        let count = self.sentinels.len();
        self.proxy.or_else(|| (0..count).find_map(|i| self.ask_one(self.sentinels[(first + i) % count])))
    }

    fn ask_one(&self, sentinel: SocketAddr) -> Option<SocketAddr> {
        let mut client = self.connect(sentinel, Duration::from_millis(250), self.password.as_deref()).ok()?;
        match &self.key {
            Some(key) => slots::owner(&mut client, sentinel, key).ok()?,
            None => {
                let named = sentinels::named(
                    &client.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &self.name]).ok()?,
                )?;
                parse_addr(&named.host, &named.port.to_string())
            }
        }
    }

    /// Registers a connection to be closed at the next switch. `None` if there was a switch since `generation`.
    pub fn register(&self, generation: u64, addr: SocketAddr, stream: TcpStream) -> Option<Registration<'_>> {
        let mut state = self.lock();
        if state.generation != generation {
            return None;
        }
        let id = state.next_id;
        state.next_id += 1;
        state.streams.insert(id, (addr, stream));
        Some(Registration { finder: self, id })
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Parses an address that a member reports. Groups can be configured to report host names.
pub(super) fn parse_addr(host: &str, port: &str) -> Option<SocketAddr> {
    let port = port.parse().ok()?;
    let address = match host.parse::<IpAddr>() {
        Ok(ip) => return Some(SocketAddr::new(ip, port)),
        Err(_) if host == "localhost" => SocketAddr::new([127, 0, 0, 1].into(), port),
        Err(_) => tanist_runtime::connect::blocking::lookup(host, port).ok()?[0],
    };
    tanist_runtime::tls::note_host_name(address.ip(), host);
    Some(address)
}

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.finder.lock().streams.remove(&self.id);
    }
}

/// Connects one client to the primary, as often as needed.
#[derive(Debug)]
pub struct PrimaryConnector<'a> {
    finder: &'a Finder,
    /// Index of the sentinel to ask first; changes with each attempt.
    next_sentinel: usize,
    password: Option<String>,
    /// The error reply with which a primary has refused the last connection.
    refusal: Option<String>,
}

/// A connection to the primary that the sentinels named.
#[derive(Debug)]
pub struct Link<'a> {
    /// The connection.
    pub client: Client,
    /// Address of the primary.
    pub addr: SocketAddr,
    /// Number of switches before it was opened.
    pub generation: u64,
    _registration: Registration<'a>,
}

impl<'a> PrimaryConnector<'a> {
    /// `next_sentinel` should differ between clients, to spread the requests.
    pub fn new(finder: &'a Finder, next_sentinel: usize, password: Option<String>) -> PrimaryConnector<'a> {
        PrimaryConnector { finder, next_sentinel, password, refusal: None }
    }

    /// Tries to connect once. After a failure it waits briefly or until the next switch.
    pub fn connect(&mut self) -> Option<Link<'a>> {
        let generation = self.finder.generation();
        let link = self.attempt(generation);
        self.next_sentinel += 1;
        if link.is_none() {
            self.finder.wait_switch(generation, Duration::from_millis(5));
        }
        link
    }

    /// Returns the error reply to the last failed login, once.
    pub fn take_refusal(&mut self) -> Option<String> {
        self.refusal.take()
    }

    fn attempt(&mut self, generation: u64) -> Option<Link<'a>> {
        let addr = self.finder.ask(self.next_sentinel)?;
        let timeout = Duration::from_millis(500);
        let client = self.finder.connect(addr, timeout, self.password.as_deref());
        let is_reply =
            |e: &&io::Error| matches!(e.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::Other);
        self.refusal = client.as_ref().err().filter(is_reply).map(ToString::to_string);
        let client = client.ok()?;
        // Longer than a failover; a switch ends the wait earlier.
        client.set_timeout(Some(Duration::from_secs(15))).ok()?;
        let registration = self.finder.register(generation, addr, client.handle().ok()?)?;
        Some(Link { client, addr, generation, _registration: registration })
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn switch_closes_connections_to_the_old_primary() {
        let old = TcpListener::bind("127.0.0.1:0").unwrap();
        let new = TcpListener::bind("127.0.0.1:0").unwrap();
        let finder = Finder::new(Vec::new(), "g", None);
        let mut to_old = TcpStream::connect(old.local_addr().unwrap()).unwrap();
        let mut to_new = TcpStream::connect(new.local_addr().unwrap()).unwrap();
        let generation = finder.generation();
        let register = |s: &TcpStream| {
            finder.register(generation, s.peer_addr().unwrap(), s.try_clone().unwrap()).unwrap()
        };
        let _guards = (register(&to_old), register(&to_new));
        finder.switched(new.local_addr().unwrap());
        assert_eq!(to_old.read(&mut [0]).unwrap(), 0, "shut down");
        to_new.set_read_timeout(Some(Duration::from_millis(20))).unwrap();
        assert!(to_new.read(&mut [0]).is_err(), "still open");
        assert!(
            finder.register(generation, new.local_addr().unwrap(), to_new).is_none(),
            "the address is outdated"
        );
    }
}
