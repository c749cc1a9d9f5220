//! Nodes on a simulated network. A seed decides the order of all events, and where the bytes of a connection are divided.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::time::Duration;
use tanist_cluster::{Action, Address, Cluster, Ends, LinkId, Route, Settings, SlotRange, Viewer};
use tanist_types::{HashSlot, Mono, NodeId, Now, Rng};

pub(crate) const BUS_PORT: u16 = 16379;
pub(crate) const TIMEOUT_MS: u64 = 2000;

pub(crate) struct Host {
    /// `None` while no process runs.
    pub(crate) core: Option<Cluster>,
    pub(crate) settings: Settings,
    pub(crate) ip: IpAddr,
    pub(crate) file: String,
    pub(crate) has_full_disk: bool,
    /// No packet reaches or leaves it.
    pub(crate) is_cut_off: bool,
    pub(crate) log: String,
    pub(crate) messages: Vec<String>,
    /// The names and addresses that it has dialed.
    pub(crate) dialed: Vec<String>,
    writing: Option<String>,
}

/// One end of a connection: a host, and its name for the connection.
type End = (usize, LinkId);

pub(crate) struct Network {
    pub(crate) hosts: Vec<Host>,
    pub(crate) now: Now,
    pub(crate) rng: Rng,
    /// For each open end, the other one.
    wires: BTreeMap<End, End>,
    /// The bytes on their way to each end; `None` is the end of the connection.
    arriving: BTreeMap<End, VecDeque<Option<Vec<u8>>>>,
    dials: Vec<(End, String)>,
}

pub(crate) fn slots(first: u16, last: u16) -> Vec<HashSlot> {
    SlotRange { first: HashSlot::new(first).unwrap(), last: HashSlot::new(last).unwrap() }.slots().collect()
}

impl Network {
    /// Starts nodes that are alone. Node `i` has the name `n<i>`.
    pub(crate) fn new(size: usize, seed: u64) -> Network {
        let host = |i: usize| Host {
            core: None,
            settings: Settings {
                address: Address {
                    port: 6379,
                    bus_port: BUS_PORT,
                    hostname: format!("n{i}"),
                    ..Address::default()
                },
                passwords: vec![b"secret".to_vec()],
                node_timeout: Duration::from_millis(TIMEOUT_MS),
                requires_full_coverage: true,
                max_payload: 1 << 20,
                ..Settings::default()
            },
            ip: [10, 0, 0, i as u8 + 1].into(),
            file: String::new(),
            has_full_disk: false,
            is_cut_off: false,
            log: String::new(),
            messages: Vec::new(),
            dialed: Vec::new(),
            writing: None,
        };
        let now = Now { mono: Mono::from_millis(1), wall_us: 1_700_000_000_000_000 };
        let (wires, arriving, dials) = Default::default();
        let mut network = Network {
            hosts: (0..size).map(host).collect(),
            now,
            rng: Rng::from_seed(seed),
            wires,
            arriving,
            dials,
        };
        (0..size).for_each(|i| network.start(i));
        network
    }

    /// Forms a cluster as `redis-cli` does: the nodes take equal shares of the slots, and then meet the first one.
    pub(crate) fn formed(size: usize, seed: u64) -> Network {
        let mut network = Network::new(size, seed);
        let border = |i: usize| (HashSlot::COUNT * i / size) as u16;
        for i in 0..size {
            network.with(i, |core, now| core.add_slots(&slots(border(i), border(i + 1) - 1), now)).unwrap();
            network.meet(i, 0);
        }
        network.run(500);
        network
    }

    pub(crate) fn start(&mut self, i: usize) {
        self.crash(i);
        let (host, rng) = (&mut self.hosts[i], Rng::from_seed(self.rng.next_u64()));
        host.core = Some(Cluster::open(host.file.as_bytes(), host.settings.clone(), rng, self.now).unwrap());
        self.with(i, |core, now| core.start(std::iter::empty(), now));
    }

    pub(crate) fn crash(&mut self, i: usize) {
        (self.hosts[i].core, self.hosts[i].writing) = (None, None);
        self.dials.retain(|(end, _)| end.0 != i);
        let ends: Vec<End> = self.wires.keys().filter(|end| end.0 == i).copied().collect();
        ends.into_iter().for_each(|end| self.close(end));
    }

    /// Ends a random connection at one end.
    pub(crate) fn break_a_connection(&mut self) {
        let ends: Vec<End> = self.wires.keys().copied().collect();
        if let Some(&end) = ends.get(self.rng.below(ends.len() as u64 + 1) as usize) {
            self.close(end);
            self.with(end.0, |core, now| core.closed(end.1, "reset", now));
        }
    }

    fn close(&mut self, end: End) {
        self.arriving.remove(&end);
        if let Some(other) = self.wires.remove(&end).filter(|other| self.wires.get(other) == Some(&end)) {
            // A host that is cut off does not get to report the end.
            if !self.hosts[end.0].is_cut_off {
                self.arriving.entry(other).or_default().push_back(None);
            }
        }
    }

    pub(crate) fn meet(&mut self, i: usize, other: usize) {
        let ip = self.hosts[other].ip.to_string();
        self.with(i, |core, now| core.meet(&ip, BUS_PORT, now)).unwrap();
    }

    pub(crate) fn core(&self, i: usize) -> &Cluster {
        self.hosts[i].core.as_ref().unwrap()
    }

    pub(crate) fn id(&self, i: usize) -> NodeId {
        self.core(i).own().id
    }

    /// Calls a node, and begins its actions.
    pub(crate) fn with<R>(&mut self, i: usize, call: impl FnOnce(&mut Cluster, Now) -> R) -> R {
        let core = self.hosts[i].core.as_mut().unwrap();
        let result = call(core, self.now);
        for action in core.take_actions(self.now) {
            match action {
                Action::Dial { link, host, .. } => {
                    self.hosts[i].dialed.push(host.clone());
                    self.dials.push(((i, link), host));
                }
                Action::Send { link, bytes } => {
                    if let Some(other) =
                        self.wires.get(&(i, link)).filter(|other| self.wires.get(other) == Some(&(i, link)))
                    {
                        let (head, tail) = bytes.split_at(self.rng.below(bytes.len() as u64) as usize);
                        self.arriving
                            .entry(*other)
                            .or_default()
                            .extend([head, tail].map(|part| Some(part.to_vec())));
                    }
                }
                Action::Close(link) => {
                    self.dials.retain(|(end, _)| *end != (i, link));
                    self.close((i, link));
                }
                Action::Save { text, .. } => {
                    assert!(self.hosts[i].writing.replace(text).is_none(), "one write at a time")
                }
                Action::Deliver { payload, .. } => {
                    self.hosts[i].messages.push(String::from_utf8(payload).unwrap())
                }
                Action::Log(_, text) => self.hosts[i].log += &(text + "\n"),
                Action::SlotsLost
                | Action::Masked
                | Action::JobEnded(..)
                | Action::Down
                | Action::Reshaped
                | Action::Settled
                | Action::SaveVotes(_) => {}
            }
        }
        result
    }

    /// Lets time pass. Between two ticks, everything arrives that can.
    pub(crate) fn run(&mut self, millis: u64) {
        for _ in 0..millis / 100 {
            while self.step() {}
            self.now =
                Now { mono: self.now.mono + Duration::from_millis(100), wall_us: self.now.wall_us + 100_000 };
            self.running().into_iter().for_each(|i| self.with(i, |core, now| core.tick(now)));
        }
        while self.step() {}
    }

    pub(crate) fn running(&self) -> Vec<usize> {
        (0..self.hosts.len()).filter(|i| self.hosts[*i].core.is_some()).collect()
    }

    /// Completes a random write, dial or transfer. Returns `false` if there is none.
    pub(crate) fn step(&mut self) -> bool {
        let is_reached =
            |end: &End| !self.hosts[end.0].is_cut_off && !self.hosts[self.wires[end].0].is_cut_off;
        let ends: Vec<End> = self.arriving.keys().copied().filter(is_reached).collect();
        let writers: Vec<usize> =
            (0..self.hosts.len()).filter(|i| self.hosts[*i].writing.is_some()).collect();
        let count = ends.len() + writers.len() + self.dials.len();
        if count == 0 {
            return false;
        }
        let choice = self.rng.below(count as u64) as usize;
        if let Some(&end) = ends.get(choice) {
            self.deliver(end);
        } else if let Some(&i) = writers.get(choice - ends.len()) {
            let host = &mut self.hosts[i];
            let text = host.writing.take().filter(|_| !host.has_full_disk);
            let result = text.map(|text| host.file = text).ok_or("no space".to_owned());
            self.with(i, |core, now| core.saved(result, now));
        } else {
            let (end, host) = self.dials.swap_remove(choice - ends.len() - writers.len());
            self.connect(end, &host);
        }
        true
    }

    fn deliver(&mut self, end: End) {
        let queue = self.arriving.get_mut(&end).unwrap();
        let bytes = queue.pop_front().unwrap();
        if queue.is_empty() {
            self.arriving.remove(&end);
        }
        match bytes {
            Some(bytes) => self.with(end.0, |core, now| core.received(end.1, &bytes, now)),
            None => {
                self.close(end);
                self.with(end.0, |core, now| core.closed(end.1, "closed", now));
            }
        }
    }

    fn connect(&mut self, end: End, name: &str) {
        let is_named = |host: &Host| host.ip.to_string() == name || host.settings.address.hostname == name;
        // Without a reply, only the timeout of the node ends the attempt.
        let Some(to) = self.hosts.iter().position(|host| is_named(host) && !host.is_cut_off) else { return };
        if self.hosts[end.0].is_cut_off {
            return;
        }
        let (from_ip, to_ip) = (self.hosts[end.0].ip, self.hosts[to].ip);
        match &mut self.hosts[to].core {
            None => self.with(end.0, |core, now| core.closed(end.1, "refused", now)),
            Some(core) => {
                let other = (to, core.accept(to_ip, None, self.now));
                self.wires.extend([(end, other), (other, end)]);
                self.with(to, |_, _| ());
                self.with(end.0, |core, _| core.connected(end.1, Ends { local: from_ip, remote: to_ip }));
            }
        }
    }

    /// Returns the ids, addresses, epochs and slots in the map of a node.
    pub(crate) fn map(&self, i: usize) -> BTreeSet<String> {
        let line = |line: &str| {
            let words: Vec<&str> = line.split(' ').collect();
            [&words[..2], &words[6..7], &words[8..]].concat().join(" ")
        };
        self.core(i).describe_nodes(Viewer::default()).lines().map(line).collect()
    }

    pub(crate) fn field(&self, i: usize, name: &str) -> String {
        self.core(i).describe_state().into_iter().find(|(field, _)| *field == name).unwrap().1
    }

    /// Checks that exactly these nodes are in their maps, that the maps are equal, and that all slots are served.
    #[track_caller]
    pub(crate) fn assert_agreement(&self, members: &[usize], context: &str) {
        let first = self.map(members[0]);
        assert_eq!(first.len(), members.len(), "{context}: {first:#?}");
        for &i in members {
            assert_eq!(self.map(i), first, "{context}: node {i}");
            assert!(self.core(i).is_up(), "{context}: node {i}\n{}", self.hosts[i].log);
        }
        let servers = |slot| members.iter().filter(|i| self.core(**i).route(slot) == Route::Here).count();
        assert!(HashSlot::all().all(|slot| servers(slot) == 1), "{context}");
    }
}
