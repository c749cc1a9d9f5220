//! The network: TCP connections between hosts.
//!
//! Bytes of a connection keep their order. Everything else depends on the seed: delays, how data is split
//! into segments, which of two connections is faster. A lost segment arrives later, as TCP sends it again. A
//! cut link holds back its data until it is repaired; data that a host had not sent before a power failure is
//! lost.

use crate::names::Lookup;
use crate::plan::{NetPlan, Plan};
use crate::queue::Queue;
use crate::world::Event;
use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use tanist_types::{Mono, Rng};

/// The name of a host is its address with this suffix.
pub(crate) const DOMAIN: &str = ".test";

/// The address at which each host reaches itself.
pub(crate) const LOOPBACK: &str = "127.0.0.1";

/// A name that each host resolves to [`LOOPBACK`]. A route leads from there to the node that shares a host with a sentinel.
pub(crate) const LOCAL_NAME: &str = "local.test";

/// A simulated host. Data nodes, sentinels and clients have ten ids each.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct HostId(pub(crate) usize);

impl HostId {
    /// An address without a host.
    pub(crate) const NOWHERE: HostId = HostId(30);
    /// Number of ids.
    const COUNT: usize = 31;

    pub(crate) const fn node(i: usize) -> HostId {
        HostId(i)
    }

    pub(crate) const fn sentinel(i: usize) -> HostId {
        HostId(10 + i)
    }

    pub(crate) const fn client(i: usize) -> HostId {
        HostId(20 + i)
    }

    pub(crate) const fn is_node(self) -> bool {
        self.0 / 10 == 0
    }

    pub(crate) const fn is_client(self) -> bool {
        self.0 / 10 == 2
    }

    /// The host's IP address.
    pub(crate) fn address(self) -> String {
        format!("10.0.{}.{}", self.0 / 10, self.0 % 10 + 1)
    }

    /// The name or address under which a node is configured.
    pub(crate) fn announced(self, plan: &Plan) -> String {
        self.address() + if plan.has_names { DOMAIN } else { "" }
    }

    /// Returns the host with this address or name.
    pub(crate) fn at(address: &str) -> HostId {
        let address = address.trim_end_matches(DOMAIN);
        let parts = address.strip_prefix("10.0.").and_then(|rest| rest.split_once('.'));
        let id = parts.and_then(|(kind, index)| {
            let (kind, index) = (kind.parse::<usize>().ok()?, index.parse::<usize>().ok()?);
            (kind < 3 && (1..=10).contains(&index)).then(|| HostId(kind * 10 + index - 1))
        });
        id.unwrap_or(HostId::NOWHERE)
    }
}

impl fmt::Display for HostId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = ["n", "s", "c", "x"][self.0 / 10];
        write!(f, "{kind}{}", self.0 % 10)
    }
}

impl fmt::Debug for HostId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A connection or connection attempt; ids are not reused.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct ConnId(pub(crate) u64);

impl ConnId {
    /// The id in the events for the opener, if a host has connected to itself.
    pub(crate) fn mirrored(self) -> ConnId {
        ConnId(!self.0)
    }
}

/// An end of a connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Side {
    /// The host that opened the connection.
    Opener,
    /// The host that accepted it.
    Accepter,
}

impl Side {
    fn other(self) -> Side {
        match self {
            Side::Opener => Side::Accepter,
            Side::Accepter => Side::Opener,
        }
    }
}

/// A TCP segment.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Segment {
    Syn,
    SynAck,
    Data(Vec<u8>),
    Fin,
    Rst,
}

/// One direction of a connection.
#[derive(Debug, Default)]
struct Pipe {
    segments: VecDeque<Segment>,
    /// Earliest arrival time of the last sent segment.
    last: Mono,
    /// Whether it is held back: by a cut link, a host without power, or a receiver that does not read.
    stalled: bool,
    /// Whether the receiver does not read.
    unread: bool,
}

impl Pipe {
    /// Schedules the arrival of the segments that were held back.
    fn deliver(&mut self, at: Mono, id: ConnId, to: Side, q: &mut Queue<Event>) {
        self.stalled = false;
        self.last = at;
        for _ in 0..self.segments.len() {
            q.at(at, Event::Arrive(id, to));
        }
    }
}

#[derive(Debug)]
struct Conn {
    hosts: [HostId; 2],
    port: u16,
    /// Whether the process, or the kernel for it, has this end open.
    open: [bool; 2],
    /// Whether the opener has received the `SynAck`.
    established: bool,
    /// The direction that leads to each side.
    pipes: [Pipe; 2],
}

/// A segment at its destination.
#[derive(Debug)]
pub(crate) struct Arrived {
    pub(crate) from: HostId,
    pub(crate) to: HostId,
    pub(crate) side: Side,
    pub(crate) port: u16,
    pub(crate) segment: Segment,
    /// Whether the receiving end is still open.
    pub(crate) open: bool,
    /// Whether the connection was established.
    pub(crate) established: bool,
}

/// All connections, indexed by id for fast access.
#[derive(Debug, Default)]
struct Conns(Vec<Option<Box<Conn>>>);

impl Conns {
    fn add(&mut self, conn: Conn) -> ConnId {
        self.0.push(Some(Box::new(conn)));
        ConnId(self.0.len() as u64)
    }

    fn get(&self, id: ConnId) -> Option<&Conn> {
        self.0.get(id.0 as usize - 1)?.as_deref()
    }

    fn get_mut(&mut self, id: ConnId) -> Option<&mut Conn> {
        self.0.get_mut(id.0 as usize - 1)?.as_deref_mut()
    }

    fn remove(&mut self, id: ConnId) {
        if let Some(slot) = self.0.get_mut(id.0 as usize - 1) {
            *slot = None;
        }
    }

    /// In ascending order of ids.
    fn iter(&self) -> impl Iterator<Item = (ConnId, &Conn)> {
        (1..).map(ConnId).zip(&self.0).filter_map(|(id, conn)| Some((id, conn.as_deref()?)))
    }

    fn iter_mut(&mut self) -> impl Iterator<Item = (ConnId, &mut Conn)> {
        (1..).map(ConnId).zip(&mut self.0).filter_map(|(id, conn)| Some((id, conn.as_deref_mut()?)))
    }
}

/// All connections, and the state of links and hosts.
#[derive(Debug)]
pub(crate) struct Net {
    conns: Conns,
    plan: NetPlan,
    /// `cut[from][to]`: number of active faults that cut this link.
    cut: Vec<Vec<u32>>,
    /// Hosts without power.
    off: Vec<bool>,
    /// Factor for all delays.
    pub(crate) slowness: u32,
    pub(crate) lookup: Lookup,
    /// Addresses that are not those of one host: for each host that dials one, the hosts that a connection can reach.
    pub(crate) routes: BTreeMap<&'static str, BTreeMap<HostId, Vec<HostId>>>,
    rng: Rng,
}

impl Net {
    pub(crate) fn new(plan: NetPlan, rng: Rng) -> Net {
        let mut off = vec![false; HostId::COUNT];
        off[HostId::NOWHERE.0] = true;
        Net {
            conns: Conns::default(),
            plan,
            cut: vec![vec![0; HostId::COUNT]; HostId::COUNT],
            off,
            slowness: 1,
            lookup: Lookup::Succeeds,
            routes: BTreeMap::new(),
            rng,
        }
    }

    /// Returns the host that the next connection from a host to an address reaches.
    pub(crate) fn route(&mut self, from: HostId, address: &str) -> HostId {
        match self.routes.get(address).and_then(|routes| routes.get(&from)) {
            Some(hosts) => hosts[self.rng.below(hosts.len() as u64) as usize],
            None if address == LOOPBACK => from,
            None => HostId::at(address),
        }
    }

    /// Starts to connect.
    pub(crate) fn connect(
        &mut self,
        now: Mono,
        from: HostId,
        to: HostId,
        port: u16,
        q: &mut Queue<Event>,
    ) -> ConnId {
        let id = self.conns.add(Conn {
            hosts: [from, to],
            port,
            open: [true, true],
            established: false,
            pipes: Default::default(),
        });
        self.push(now, id, Side::Accepter, Segment::Syn, q);
        id
    }

    /// Sends bytes from one side.
    pub(crate) fn send(
        &mut self,
        now: Mono,
        id: ConnId,
        side: Side,
        mut bytes: Vec<u8>,
        q: &mut Queue<Event>,
    ) {
        let Some(conn) = self.conns.get(id) else { return };
        if !conn.open[side as usize] {
            return;
        }
        while bytes.len() > 1 && self.rng.chance(self.plan.split_ppm, 1_000_000) {
            let at = 1 + self.rng.below(bytes.len() as u64 - 1) as usize;
            let rest = bytes.split_off(at);
            self.push(now, id, side.other(), Segment::Data(bytes), q);
            bytes = rest;
        }
        if !bytes.is_empty() {
            self.push(now, id, side.other(), Segment::Data(bytes), q);
        }
    }

    /// The number of bytes in transit to one side.
    pub(crate) fn in_transit(&self, id: ConnId, side: Side) -> usize {
        let bytes = |s: &Segment| if let Segment::Data(bytes) = s { bytes.len() } else { 0 };
        self.conns.get(id).map_or(0, |c| c.pipes[side as usize].segments.iter().map(bytes).sum())
    }

    /// Stops or resumes reading at one side.
    pub(crate) fn hold(&mut self, now: Mono, id: ConnId, side: Side, hold: bool, q: &mut Queue<Event>) {
        let Some(conn) = self.conns.get_mut(id) else { return };
        let (from, to) = (conn.hosts[side.other() as usize], conn.hosts[side as usize]);
        let pipe = &mut conn.pipes[side as usize];
        pipe.unread = hold;
        if !hold && pipe.stalled && self.cut[from.0][to.0] == 0 && !self.off[to.0] {
            pipe.deliver(now, id, side, q);
        }
    }

    /// Accepts a connection attempt.
    pub(crate) fn accept(&mut self, now: Mono, id: ConnId, q: &mut Queue<Event>) {
        self.push(now, id, Side::Opener, Segment::SynAck, q);
    }

    /// Closes one side: with a `Fin` or a reset.
    pub(crate) fn close(&mut self, now: Mono, id: ConnId, side: Side, reset: bool, q: &mut Queue<Event>) {
        let Some(conn) = self.conns.get_mut(id) else { return };
        if std::mem::replace(&mut conn.open[side as usize], false) {
            let segment = if reset { Segment::Rst } else { Segment::Fin };
            self.push(now, id, side.other(), segment, q);
        }
        self.remove_if_unused(id);
    }

    /// Removes and returns the next segment for a side, if the link works.
    pub(crate) fn arrive(
        &mut self,
        now: Mono,
        id: ConnId,
        side: Side,
        q: &mut Queue<Event>,
    ) -> Option<Arrived> {
        let conn = self.conns.get_mut(id)?;
        let (from, to) = (conn.hosts[side.other() as usize], conn.hosts[side as usize]);
        let blocked = self.cut[from.0][to.0] > 0 || self.off[to.0];
        let pipe = &mut conn.pipes[side as usize];
        if pipe.unread && !blocked {
            pipe.stalled = true;
            return None;
        }
        if blocked {
            // Resets are not sent again.
            pipe.segments.retain(|s| *s != Segment::Rst);
            pipe.stalled = !pipe.segments.is_empty();
            self.remove_if_unused(id);
            return None;
        }
        if pipe.stalled {
            return None;
        }
        let segment = pipe.segments.pop_front()?;
        let open = conn.open[side as usize];
        let (port, established) = (conn.port, conn.established);
        match segment {
            Segment::SynAck if open => conn.established = true,
            Segment::Rst => {
                conn.open[side as usize] = false;
                conn.open[side.other() as usize] = false;
            }
            Segment::Data(_) | Segment::SynAck if !open => {
                // The receiver has closed its end.
                self.push(now, id, side.other(), Segment::Rst, q);
            }
            _ => {}
        }
        self.remove_if_unused(id);
        Some(Arrived { from, to, side, port, segment, open, established })
    }

    /// Cuts a link, or removes one reason why it is cut.
    pub(crate) fn set_cut(&mut self, now: Mono, from: HostId, to: HostId, cut: bool, q: &mut Queue<Event>) {
        let count = &mut self.cut[from.0][to.0];
        *count = if cut { *count + 1 } else { count.saturating_sub(1) };
        if *count == 0 {
            self.release(now, q);
        }
    }

    /// Whether the link is cut in this direction.
    pub(crate) fn is_cut(&self, from: HostId, to: HostId) -> bool {
        self.cut[from.0][to.0] > 0
    }

    /// Drops the data that a cut link holds back. The sender must end before the link is used again.
    pub(crate) fn discard(&mut self, from: HostId, to: HostId) {
        for (id, side) in self.ends_of(from) {
            let other = side.other() as usize;
            if let Some(conn) = self.conns.get_mut(id).filter(|conn| conn.hosts[other] == to) {
                conn.pipes[other].segments.retain(|segment| !matches!(segment, Segment::Data(_)));
            }
        }
    }

    /// Repairs all links.
    pub(crate) fn heal(&mut self, now: Mono, q: &mut Queue<Event>) {
        self.cut.iter_mut().flatten().for_each(|c| *c = 0);
        self.slowness = 1;
        self.release(now, q);
    }

    /// Resets all connections of a host whose process has ended.
    pub(crate) fn reset_all(&mut self, now: Mono, host: HostId, q: &mut Queue<Event>) {
        for (id, side) in self.ends_of(host) {
            self.close(now, id, side, true, q);
        }
    }

    /// Turns off a host. Its peers get no notice, and data that it has sent may be lost.
    pub(crate) fn power_off(&mut self, host: HostId) {
        self.off[host.0] = true;
        for (id, side) in self.ends_of(host) {
            let lost = self.rng.chance(1, 2);
            let Some(conn) = self.conns.get_mut(id) else { continue };
            conn.open[side as usize] = false;
            let pipe = &mut conn.pipes[side.other() as usize];
            if lost || pipe.stalled {
                pipe.segments.clear();
            }
            self.remove_if_unused(id);
        }
    }

    /// Turns on a host. Segments that its peers have sent arrive now and are answered with a reset.
    pub(crate) fn power_on(&mut self, now: Mono, host: HostId, q: &mut Queue<Event>) {
        self.off[host.0] = false;
        self.release(now, q);
    }

    /// Draws a connection that is open at both ends.
    pub(crate) fn draw_open(&mut self) -> Option<ConnId> {
        let open: Vec<ConnId> =
            self.conns.iter().filter(|(_, c)| c.open == [true, true]).map(|(id, _)| id).collect();
        let at = self.rng.below(open.len() as u64) as usize;
        open.get(at).copied()
    }

    /// Resets a connection at both ends.
    pub(crate) fn reset(&mut self, now: Mono, id: ConnId, q: &mut Queue<Event>) {
        for side in [Side::Opener, Side::Accepter] {
            self.push(now, id, side, Segment::Rst, q);
        }
    }

    fn ends_of(&self, host: HostId) -> Vec<(ConnId, Side)> {
        let mut ends = Vec::new();
        for (id, conn) in self.conns.iter() {
            for side in [Side::Opener, Side::Accepter] {
                if conn.hosts[side as usize] == host && conn.open[side as usize] {
                    ends.push((id, side));
                }
            }
        }
        ends
    }

    fn push(&mut self, now: Mono, id: ConnId, to: Side, segment: Segment, q: &mut Queue<Event>) {
        let mut delay = self.delay();
        let Some(conn) = self.conns.get_mut(id) else { return };
        if !self.plan.apart.is_zero() && conn.hosts.iter().all(|h| h.is_node()) {
            delay += self.rng.between(std::time::Duration::ZERO, self.plan.apart);
        }
        let pipe = &mut conn.pipes[to as usize];
        pipe.last = pipe.last.max(now + delay);
        pipe.segments.push_back(segment);
        if !pipe.stalled {
            q.at(pipe.last, Event::Arrive(id, to));
        }
    }

    fn delay(&mut self) -> std::time::Duration {
        let mut delay = self.plan.latency + self.rng.between(std::time::Duration::ZERO, self.plan.jitter);
        if self.rng.chance(self.plan.loss_ppm, 1_000_000) {
            delay += self.plan.resend;
        }
        delay * self.slowness
    }

    /// Delivers held-back segments where the link works again.
    fn release(&mut self, now: Mono, q: &mut Queue<Event>) {
        for (id, conn) in self.conns.iter_mut() {
            for to in [Side::Opener, Side::Accepter] {
                let way = (conn.hosts[to.other() as usize], conn.hosts[to as usize]);
                let pipe = &mut conn.pipes[to as usize];
                if self.cut[way.0.0][way.1.0] > 0 || self.off[way.1.0] || pipe.unread {
                    continue;
                }
                if pipe.stalled {
                    let at = now + self.rng.between(std::time::Duration::ZERO, self.plan.resend);
                    pipe.deliver(at, id, to, q);
                }
            }
        }
    }

    /// Removes a connection that is closed at both ends and has no data in transit.
    fn remove_if_unused(&mut self, id: ConnId) {
        if let Some(conn) = self.conns.get(id)
            && conn.open == [false, false]
            && conn.pipes.iter().all(|p| p.segments.is_empty())
        {
            self.conns.remove(id);
        }
    }
}
