//! Measures how long a large cluster takes to agree on a change: `cargo bench --package tanist-cluster --bench maps -- 1000`.
//!
//! All nodes are primaries, and run in this process. The network and the disks are simulated, with fixed delays. Each node
//! has a processor of its own, which is busy for as long as the real call takes.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "it measures time")]

use bytes::Bytes;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::{Duration, Instant};
use tanist_cluster::{Action, Address, Cluster, Ends, LinkId, Route, Settings};
use tanist_types::{HashSlot, Mono, NodeId, Now, Rng, ShardId};

const NETWORK_DELAY: Duration = Duration::from_millis(1);
const DISK_DELAY: Duration = Duration::from_millis(10);
const FIRST_IP: u32 = 0x0a00_0001;
const CHANGES: usize = 5;

/// One end of a connection: a node, and its name for the connection.
type End = (usize, LinkId);

enum Event {
    Received(LinkId, Bytes),
    Saved,
}

#[derive(Default)]
struct World {
    nodes: Vec<Cluster>,
    busy_until: Vec<Duration>,
    wires: BTreeMap<End, End>,
    /// The connections that were requested, with the nodes that they lead to.
    dials: Vec<(End, usize)>,
    /// By their time and number.
    events: BTreeMap<(Duration, u64), (usize, Event)>,
    last_event: u64,
    time: Duration,
    sent_bytes: usize,
}

fn ip(node: usize) -> IpAddr {
    Ipv4Addr::from(FIRST_IP + node as u32).into()
}

/// No timer expires during a measurement, so the clocks of the nodes stand still.
fn now() -> Now {
    Now { mono: Mono::from_millis(1), wall_us: 1_700_000_000_000_000 }
}

fn first_slot(node: usize, size: usize) -> usize {
    HashSlot::COUNT * node / size
}

/// Returns a node of a stopped cluster in which all have equal shares of the slots.
fn open(node: usize, size: usize) -> Cluster {
    let line = |i: usize| {
        let mut rng = Rng::from_seed(i as u64);
        let (id, shard) = (NodeId::random(&mut rng), ShardId::random(&mut rng));
        let flags = if i == node { "myself,master" } else { "master" };
        let (first, last) = (first_slot(i, size), first_slot(i + 1, size) - 1);
        format!(
            "{id} {}:6379@16379,,shard-id={shard} {flags} - 0 0 {} connected {first}-{last}\n",
            ip(i),
            i + 1
        )
    };
    let file =
        (0..size).map(line).collect::<String>() + &format!("vars currentEpoch {size} lastVoteEpoch 0\n");
    let settings = Settings {
        address: Address { ip: ip(node).to_string(), port: 6379, bus_port: 16379, ..Address::default() },
        node_timeout: Duration::from_secs(15),
        requires_full_coverage: true,
        ..Settings::default()
    };
    Cluster::open(file.as_bytes(), settings, Rng::from_seed(!(node as u64)), now()).expect("a valid file")
}

impl World {
    /// Starts the nodes and their connections one after the other, which keeps few messages in flight.
    fn start(size: usize) -> World {
        let mut world = World { busy_until: vec![Duration::ZERO; size], ..World::default() };
        for node in 0..size {
            world.nodes.push(open(node, size));
            world.call(node, |core| core.start(std::iter::empty(), now()));
            let (ready, later) =
                std::mem::take(&mut world.dials).into_iter().partition::<Vec<_>, _>(|(_, to)| *to <= node);
            world.dials = later;
            ready.into_iter().for_each(|(from, to)| world.connect(from, to));
        }
        world
    }

    fn connect(&mut self, from: End, to: usize) {
        let accepted = (to, self.nodes[to].accept(ip(to), None, now()));
        self.wires.extend([(from, accepted), (accepted, from)]);
        self.call(from.0, |core| core.connected(from.1, Ends { local: ip(from.0), remote: ip(to) }));
        self.call(to, |_| ());
        self.finish();
    }

    /// Calls a node when it is free, and schedules the results of its actions.
    fn call(&mut self, node: usize, call: impl FnOnce(&mut Cluster)) {
        let start = Instant::now();
        call(&mut self.nodes[node]);
        let actions = self.nodes[node].take_actions(now());
        let end = self.time.max(self.busy_until[node]) + start.elapsed();
        self.busy_until[node] = end;
        for action in actions {
            match action {
                Action::Dial { link, host, .. } => {
                    let address = u32::from(host.parse::<Ipv4Addr>().expect("an address"));
                    self.dials.push(((node, link), (address - FIRST_IP) as usize));
                }
                Action::Send { link, bytes } => {
                    let (to, link) = self.wires[&(node, link)];
                    self.sent_bytes += bytes.len();
                    self.schedule(end + NETWORK_DELAY, to, Event::Received(link, bytes));
                }
                Action::Save { .. } => self.schedule(end + DISK_DELAY, node, Event::Saved),
                Action::Close(_) => panic!("node {node} has closed a connection"),
                _ => {}
            }
        }
    }

    fn schedule(&mut self, at: Duration, node: usize, event: Event) {
        self.last_event += 1;
        self.events.insert((at, self.last_event), (node, event));
    }

    /// Runs until nothing is in flight.
    fn finish(&mut self) {
        while let Some(((at, _), (node, event))) = self.events.pop_first() {
            self.time = at;
            self.call(node, |core| match event {
                Event::Received(link, bytes) => core.received(link, &bytes, now()),
                Event::Saved => core.saved(Ok(()), now()),
            });
        }
    }

    /// Gives a slot without an owner to a node. Returns the time until all nodes have stored that.
    fn assign(&mut self, slot: HashSlot, to: usize) -> Duration {
        let idle = |world: &World| world.busy_until.iter().copied().fold(world.time, Ord::max);
        self.time = idle(self);
        let (start, owner) = (self.time, self.nodes[to].own().id);
        self.call(to, |core| core.add_slots(&[slot], now()).expect("a free slot"));
        self.finish();
        let agrees = |core: &Cluster| match core.route(slot) {
            Route::Here => core.own().id == owner,
            Route::Moved(record) => record.id == owner,
            _ => false,
        };
        assert!(self.nodes.iter().all(agrees), "the maps differ");
        idle(self) - start
    }
}

fn main() {
    let size = std::env::args().find_map(|word| word.parse().ok()).unwrap_or(100usize).clamp(2, 1024);
    let mut world = World::start(size);
    let slots: Vec<HashSlot> = HashSlot::all().take(CHANGES).collect();
    world.call(0, |core| core.delete_slots(&slots, now()).expect("its own slots"));
    world.finish();
    world.sent_bytes = 0;
    let mut times: Vec<Duration> = slots.iter().map(|slot| world.assign(*slot, size - 1)).collect();
    times.sort_unstable();
    println!(
        "{size} nodes, network {NETWORK_DELAY:?}, disk {DISK_DELAY:?}: all have stored the new owner of a slot after {:.1?} ({:.1?} to {:.1?}), \
         and have sent {} bytes for it",
        times[CHANGES / 2],
        times[0],
        times[CHANGES - 1],
        world.sent_bytes / CHANGES
    );
}
