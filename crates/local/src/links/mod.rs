//! The network between the hosts of a group. It can be partitioned while the members run.
//!
//! Hosts are described in [`tanist_topology::hosts`]. A partition does not affect connections of this process, so that it
//! can observe all members, unless they are opened from a [`Site`].

mod isolation;
pub mod namespaces;
mod proxy;
mod site;

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;

use anyhow::{Context, Result, bail};
use tanist_topology::{Host, Network};
use tokio::sync::watch;

use crate::group::Layout;
pub use isolation::isolate;
use namespaces::Namespaces;
pub use namespaces::{OBSERVER, can_lose_packets};
pub use site::Site;

/// Higher numbers are not free in the hosts' addresses.
const MAX_HOST: Host = Host(253);

/// Pairs of hosts. What the first one sends does not reach the second.
type Cuts = BTreeSet<(Host, Host)>;

/// Something that is wrong with all links between different hosts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// Data is delayed, and some of it takes much longer, like lost packets that are sent again.
    Slow,
    /// Some packets are lost. Not possible with proxies.
    Lossy,
}

/// What the proxies do with the data that they forward.
#[derive(Clone, Debug, Default)]
struct Condition {
    cuts: Cuts,
    is_slow: bool,
}

impl Condition {
    fn connects(&self, hosts: Option<(Host, Host)>) -> bool {
        hosts.is_none_or(|hosts| !self.cuts.contains(&hosts))
    }
}

/// Returns all ways between `hosts` and the others.
fn around(hosts: &[Host], all: &BTreeSet<Host>) -> Cuts {
    let ways = all.iter().flat_map(|from| all.iter().map(move |to| (*from, *to)));
    ways.filter(|(from, to)| hosts.contains(from) != hosts.contains(to)).collect()
}

/// Links between all hosts of a group. They end when this is dropped.
#[derive(Debug)]
pub struct Links {
    layout: Arc<Layout>,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    Proxies(watch::Sender<Condition>),
    Namespaces(Namespaces),
}

impl Links {
    /// Starts a proxy in front of each member, or creates the network namespaces. In the latter case only this thread,
    /// and threads that it starts afterwards, can reach the members.
    pub fn start(layout: &Layout) -> Result<Links> {
        if layout.client_host() > MAX_HOST {
            bail!("a group whose links can be cut has at most {} hosts", MAX_HOST.0 - 1);
        }
        let kind = if layout.network == Network::Namespaces {
            Kind::Namespaces(
                Namespaces::create(&layout.hosts()).context("cannot create the network namespaces")?,
            )
        } else {
            let (sender, condition) = watch::channel(Condition::default());
            proxy::start(layout, condition).context("cannot start the proxies between the members")?;
            Kind::Proxies(sender)
        };
        Ok(Links { layout: Arc::new(layout.clone()), kind })
    }

    /// Starts a member's process on its host.
    pub fn on_host<T>(&self, host: Host, start: impl FnOnce() -> T) -> Result<T> {
        match &self.kind {
            Kind::Proxies(_) => Ok(start()),
            Kind::Namespaces(all) => Ok(all.host(host)?.within(start)?),
        }
    }

    /// Separates these hosts from all others; they still reach each other. Connections stay open, but everything sent
    /// over them is delayed until [`Links::heal`], as if a cable were pulled.
    pub fn separate(&self, hosts: &[Host]) -> Result<()> {
        self.cut(around(hosts, &self.layout.hosts()))
    }

    /// Cuts only the ways from the first host of each pair to the second, and reconnects all others. Connections stay open.
    pub fn cut(&self, pairs: BTreeSet<(Host, Host)>) -> Result<()> {
        match &self.kind {
            Kind::Proxies(sender) => sender.send_modify(|condition| condition.cuts = pairs),
            Kind::Namespaces(all) => all.cut(pairs)?,
        }
        Ok(())
    }

    /// Makes all links between different hosts worse until [`Links::heal`].
    pub fn impair(&self, trouble: Trouble) -> Result<()> {
        match &self.kind {
            Kind::Proxies(_) if trouble == Trouble::Lossy => bail!("packets cannot be lost between proxies"),
            Kind::Proxies(sender) => sender.send_modify(|condition| condition.is_slow = true),
            Kind::Namespaces(all) => all.impair(trouble)?,
        }
        Ok(())
    }

    /// Reconnects all hosts, without delays or losses.
    pub fn heal(&self) -> Result<()> {
        match &self.kind {
            Kind::Proxies(sender) => sender.send_modify(|condition| condition.is_slow = false),
            Kind::Namespaces(all) => all.repair()?,
        }
        self.cut(BTreeSet::new())
    }

    /// Gives a host one more address and returns it.
    pub fn add_address(&self, host: Host) -> Result<Ipv4Addr> {
        self.namespaces()?.add_address(host)
    }

    /// Removes an address of a host; with its first one, all others too. What is sent to it gets no reply.
    pub fn remove_address(&self, host: Host, address: Ipv4Addr) -> Result<()> {
        self.namespaces()?.remove_address(host, address)
    }

    fn namespaces(&self) -> Result<&Namespaces> {
        match &self.kind {
            Kind::Proxies(_) => bail!("a host behind proxies has no address of its own"),
            Kind::Namespaces(all) => Ok(all),
        }
    }

    /// Returns a place for clients on this host.
    pub fn site(&self, host: Host) -> Result<Site> {
        Ok(match &self.kind {
            Kind::Proxies(_) => Site::behind_proxies(host, self.layout.clone()),
            Kind::Namespaces(all) => Site::in_namespace(all.host(host)?.clone()),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{TcpListener, TcpStream, UdpSocket};
    use std::time::Duration;

    use super::*;
    use crate::group::Member;
    use crate::ports;
    use tanist_topology::Kind;

    const LONG: Duration = Duration::from_secs(60);

    /// Two nodes that only accept connections.
    fn group(network: Network) -> (Layout, Links, Vec<TcpListener>) {
        let port = ports::free_block(4).unwrap();
        let members = vec![Member::new(Kind::Node, 1, port), Member::new(Kind::Node, 2, port + 1)];
        let mut layout = Layout { members, network, ..Layout::sample() };
        layout.set_addresses();
        let links = Links::start(&layout).unwrap();
        let listen = |node| links.on_host(layout.host(node), || TcpListener::bind(layout.listen_addr(node)));
        let listeners = layout.nodes().map(|node| listen(node).unwrap().unwrap()).collect();
        (layout, links, listeners)
    }

    fn accept(listener: &TcpListener) -> TcpStream {
        listener.set_nonblocking(true).unwrap();
        let accepted = (0..6000).find_map(|_| {
            std::thread::sleep(Duration::from_millis(10));
            listener.accept().ok()
        });
        let (stream, _) = accepted.expect("no connection arrives");
        stream.set_nonblocking(false).unwrap();
        stream.set_read_timeout(Some(LONG)).unwrap();
        stream
    }

    #[test]
    fn partition_separates_two_groups() {
        let all = [1, 2, 3, 4].map(Host).into();
        let condition = Condition { cuts: around(&[Host(1), Host(2)], &all), is_slow: false };
        let connects = |from, to| condition.connects(Some((Host(from), Host(to))));
        assert!(connects(1, 2) && connects(3, 4) && connects(1, 1));
        assert!(!connects(1, 3) && !connects(3, 1));
        assert!(condition.connects(None), "observers reach all hosts");
    }

    #[test]
    fn data_is_delayed_during_a_partition() {
        delay_data(Network::Proxies);
        if namespaces::available() {
            delay_data(Network::Namespaces);
        }
    }

    fn delay_data(network: Network) {
        let (layout, links, listeners) = group(network);
        let first_node = layout.members[0].addr();
        let mut client = links.site(Host(2)).unwrap().connect(first_node, LONG).unwrap();
        let mut server = accept(&listeners[0]);
        let mut byte = [0];
        client.write_all(b"a").unwrap();
        server.read_exact(&mut byte).unwrap();

        links.separate(&[Host(1)]).unwrap();
        client.write_all(b"b").unwrap();
        server.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        assert!(server.read(&mut byte).is_err());
        // Clients on the same host and observers still reach the node.
        for stream in [links.site(Host(1)).unwrap().connect(first_node, LONG), TcpStream::connect(first_node)]
        {
            let mut stream = stream.unwrap();
            stream.write_all(b"c").unwrap();
            accept(&listeners[0]).read_exact(&mut byte).unwrap();
            assert_eq!(byte, *b"c");
        }

        links.heal().unwrap();
        server.set_read_timeout(Some(LONG)).unwrap();
        server.read_exact(&mut byte).unwrap();
        assert_eq!(byte, *b"b");
    }

    #[test]
    fn data_can_be_cut_in_one_direction() {
        cut_one_direction(Network::Proxies);
        if namespaces::available() {
            cut_one_direction(Network::Namespaces);
        }
    }

    fn cut_one_direction(network: Network) {
        let (layout, links, listeners) = group(network);
        let mut client = links.site(Host(2)).unwrap().connect(layout.members[0].addr(), LONG).unwrap();
        let mut server = accept(&listeners[0]);
        let mut byte = [0];
        client.write_all(b"a").unwrap();
        server.read_exact(&mut byte).unwrap();

        links.cut(BTreeSet::from([(Host(1), Host(2))])).unwrap();
        client.write_all(b"b").unwrap();
        server.read_exact(&mut byte).unwrap();
        server.write_all(b"c").unwrap();
        client.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        assert!(client.read(&mut byte).is_err());

        links.heal().unwrap();
        client.set_read_timeout(Some(LONG)).unwrap();
        client.read_exact(&mut byte).unwrap();
        assert_eq!(byte, *b"c");
    }

    #[test]
    fn data_between_hosts_can_be_delayed() {
        let (layout, links, listeners) = group(Network::Proxies);
        let mut client = links.site(Host(2)).unwrap().connect(layout.members[0].addr(), LONG).unwrap();
        let mut server = accept(&listeners[0]);
        links.impair(Trouble::Slow).unwrap();
        let start = std::time::Instant::now();
        client.write_all(b"a").unwrap();
        server.read_exact(&mut [0]).unwrap();
        assert!(start.elapsed() >= proxy::DELAY);
    }

    /// Returns how long it takes to send 50 pieces of data to another host and back, one after the other.
    fn echo(client: &mut TcpStream, server: &mut TcpStream) -> Duration {
        let start = std::time::Instant::now();
        let mut piece = [1; 1000];
        for _ in 0..50 {
            client.write_all(&piece).unwrap();
            server.read_exact(&mut piece).unwrap();
            server.write_all(&piece).unwrap();
            client.read_exact(&mut piece).unwrap();
        }
        start.elapsed()
    }

    #[test]
    fn packets_between_hosts_can_be_lost_or_delayed() {
        if !namespaces::available() || !can_lose_packets() {
            return;
        }
        let (layout, links, listeners) = group(Network::Namespaces);
        let mut client = links.site(Host(2)).unwrap().connect(layout.members[0].addr(), LONG).unwrap();
        let mut server = accept(&listeners[0]);
        // 100 kB in all, which are more than a slow link carries in this time. A slow machine only adds to it.
        links.impair(Trouble::Slow).unwrap();
        assert!(echo(&mut client, &mut server) > Duration::from_millis(200));
        links.heal().unwrap();

        // Lost datagrams are not sent again.
        let bind = |host, ip| links.on_host(host, || UdpSocket::bind((ip, 0))).unwrap().unwrap();
        let receiver = bind(layout.host(&layout.members[0]), layout.members[0].addr().ip());
        let sender = bind(Host(2), Ipv4Addr::UNSPECIFIED.into());
        let all_arrive = |limit| {
            receiver.set_read_timeout(Some(limit)).unwrap();
            (0..1000).all(|_| {
                sender.send_to(b"a", receiver.local_addr().unwrap()).unwrap();
                receiver.recv(&mut [0]).is_ok()
            })
        };
        links.impair(Trouble::Lossy).unwrap();
        assert!(!all_arrive(Duration::from_millis(200)));
        links.heal().unwrap();
        assert!(all_arrive(LONG));
    }

    #[test]
    fn additional_address_is_cut_off_with_its_host() {
        if !namespaces::available() {
            return;
        }
        let (layout, links, _listeners) = group(Network::Namespaces);
        let host = layout.host(&layout.members[0]);
        links.separate(&[host]).unwrap();
        let address = links.add_address(host).unwrap();
        let listener = links.on_host(host, || TcpListener::bind((address, 7000))).unwrap().unwrap();
        let site = links.site(Host(2)).unwrap();
        let connect = |limit| site.connect(listener.local_addr().unwrap(), limit);
        assert!(connect(Duration::from_millis(100)).is_err());
        links.heal().unwrap();
        connect(LONG).unwrap();
        links.remove_address(host, address).unwrap();
        assert!(connect(Duration::from_millis(100)).is_err());
    }

    /// A real network would not have accepted it, so what was sent must never arrive.
    #[test]
    fn connection_opened_during_a_partition_is_closed() {
        let (layout, links, listeners) = group(Network::Proxies);
        links.separate(&[Host(1)]).unwrap();
        let mut client = links.site(Host(1)).unwrap().connect(layout.members[1].addr(), LONG).unwrap();
        client.write_all(b"a").unwrap();
        // The proxy accepts in order, so after this one it has accepted the first.
        let observer = TcpStream::connect(layout.members[1].addr()).unwrap();
        let accepted = accept(&listeners[1]);
        links.heal().unwrap();
        client.set_read_timeout(Some(LONG)).unwrap();
        assert!(!matches!(client.read(&mut [0]), Ok(1)));
        assert!(listeners[1].accept().is_err());
        drop((observer, accepted));
    }
}
