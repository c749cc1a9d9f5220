//! The load of most applications: many clients that each send one command at a time, to one node or to a group.

use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use anyhow::{Result, ensure};
use tanist_local::Server;

use super::load::{self, Form, Load, Runner};
use super::measurements::Columns;
use super::turns::{self, Cost, Work};
use super::{Contender, Sample, Setting, fixed_rate, quorum, stock};

const CLIENTS: usize = 50;
const KEYS: u64 = 100_000;
const VALUE_BYTES: usize = 64;
const TURN: Duration = Duration::from_millis(100);
/// The commands in one turn of `valkey-benchmark`: so many that its start hardly counts.
const STOCK_REQUESTS: u64 = 15_000;
/// The time between two commands in the rows for latency.
const INTERVAL: Duration = Duration::from_micros(100);
const SYNCED: [&str; 6] =
    ["--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"];

pub(super) fn load(form: &'static Form, keys: u64) -> Load {
    Load { form, connections: CLIENTS, pipeline: 1, keys, value: VALUE_BYTES }
}

/// The primaries of all contenders, and their results so far.
struct Comparison<'a> {
    servers: Vec<&'a Server>,
    turns: u32,
    columns: Columns,
}

impl<'a> Comparison<'a> {
    fn new(setting: &Setting, servers: impl IntoIterator<Item = &'a Server>) -> Self {
        let servers = Vec::from_iter(servers);
        Comparison {
            columns: vec![Vec::new(); servers.len()],
            servers,
            turns: if setting.quick { 3 } else { 8 },
        }
    }

    fn add(&mut self, row: &str, values: impl IntoIterator<Item = f64>) {
        for (column, value) in self.columns.iter_mut().zip(values) {
            column.push(Sample { row: row.to_owned(), value });
        }
    }

    /// Adds the rows `NAME-cpu`, `NAME-time` and `NAME-wakeups`.
    fn add_costs(&mut self, name: &str, work: impl Fn(SocketAddr) -> Result<Work<'a>>) -> Result<()> {
        let all = self.servers.iter().map(|server| Ok((*server, work(server.addr)?)));
        let costs: Vec<Cost> = turns::costs(all.collect::<Result<_>>()?, self.turns, TURN)?;
        self.add(&format!("{name}-cpu"), costs.iter().map(|cost| cost.cpu));
        self.add(&format!("{name}-time"), costs.iter().map(|cost| cost.elapsed));
        self.add(&format!("{name}-wakeups"), costs.iter().map(|cost| cost.wakeups));
        Ok(())
    }

    fn add_load(&mut self, name: &str, load: Load) -> Result<()> {
        self.add_costs(name, |addr| {
            let mut runner = Runner::connect(addr, load)?;
            Ok(Box::new(move || runner.run(TURN / 2)))
        })
    }

    /// Adds the same rows for this command of `valkey-benchmark`.
    fn add_stock(&mut self, name: &str, command: &'a str) -> Result<()> {
        self.add_costs(&format!("stock-{name}-{command}"), |addr| {
            let options = format!("-t {command} -c {CLIENTS} -r {KEYS} -d {VALUE_BYTES}");
            Ok(Box::new(move || stock::run(addr, STOCK_REQUESTS, &options)))
        })
    }

    /// Adds the median and the 99.9th percentile of the latency of `SET` at a fixed rate, in µs.
    fn add_latency(&mut self, name: &str) -> Result<()> {
        let connect =
            |server: &&Server| Ok((Runner::connect(server.addr, load(&load::SET, KEYS))?, Vec::new()));
        let mut all = self.servers.iter().map(connect).collect::<Result<Vec<_>>>()?;
        for (runner, _) in &mut all {
            // The server may not have accepted the connections yet.
            runner.run(Duration::ZERO)?;
        }
        for _ in 0..self.turns {
            for (runner, latencies) in &mut all {
                latencies.extend(fixed_rate::latencies(runner, INTERVAL, 2000)?);
            }
        }
        all.iter_mut().for_each(|(_, latencies)| latencies.sort_unstable());
        for (row, permille) in [("p50", 500), ("p999", 999)] {
            let values =
                all.iter().map(|(_, sorted)| sorted[sorted.len() * permille / 1000].as_secs_f64() * 1e6);
            self.add(&format!("{name}-{row}"), values);
        }
        Ok(())
    }
}

pub(super) fn node(setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
    let servers = turns::start(setting, contenders, &[])?;
    servers.iter().try_for_each(|server| Runner::fill(server.addr, &load::SET, KEYS, VALUE_BYTES))?;
    let mut comparison = Comparison::new(setting, &servers);
    comparison.add_load("node-set", load(&load::SET, KEYS))?;
    comparison.add_load("node-get", load(&load::GET, KEYS))?;
    comparison.add_latency("node-set")?;
    Ok(comparison.columns)
}

pub(super) fn group(setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
    let groups = groups(setting, contenders, &[])?;
    let mut comparison = Comparison::new(setting, groups.iter().map(|nodes| &nodes[0]));
    comparison.add_load("group-set", load(&load::SET, KEYS))?;
    comparison.add_latency("group-set")?;
    Ok(comparison.columns)
}

pub(super) fn synced_group(setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
    let groups = groups(setting, contenders, &SYNCED)?;
    let mut comparison = Comparison::new(setting, groups.iter().map(|nodes| &nodes[0]));
    comparison.add_load("synced-set", load(&load::SET, KEYS))?;
    Ok(comparison.columns)
}

/// The same work with `valkey-benchmark`. Our own load reads beside it, which shows how the two differ.
pub(super) fn stock(setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
    let mut columns = {
        let servers = turns::start(setting, contenders, &[])?;
        servers.iter().try_for_each(|server| Runner::fill(server.addr, &load::SET, KEYS, VALUE_BYTES))?;
        let mut comparison = Comparison::new(setting, &servers);
        comparison.add_stock("node", "get")?;
        comparison.add_load("own-node-get", load(&load::GET, KEYS))?;
        let options = "-t ping_mbulk -c 4 -k 0";
        comparison.add_costs("stock-connect", |addr| Ok(Box::new(move || stock::run(addr, 500, options))))?;
        comparison.columns
    };
    for (name, options) in [("group", &[][..]), ("synced", &SYNCED)] {
        let groups = groups(setting, contenders, options)?;
        let mut comparison =
            Comparison { columns, ..Comparison::new(setting, groups.iter().map(|nodes| &nodes[0])) };
        comparison.add_stock(name, "set")?;
        if options.is_empty() {
            comparison.add_stock(name, "get")?;
            comparison.add_load("own-group-get", load(&load::GET, KEYS))?;
        }
        columns = comparison.columns;
    }
    Ok(columns)
}

/// Starts three nodes of each contender. Those of Tanist commit by quorum.
fn groups(setting: &Setting, contenders: &[Contender], options: &[&str]) -> Result<Vec<Vec<Server>>> {
    let start = |(contender, index): (&Contender, u16)| {
        let nodes = quorum::group(setting, contender, 3 * index, KEYS, options)?;
        if contender.own() {
            quorum::commit_by_quorum(&nodes[0])?;
        }
        Ok(nodes)
    };
    contenders.iter().zip(0..).map(start).collect()
}

pub(super) fn connections(setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
    let servers = turns::start(setting, contenders, &[])?;
    let mut comparison = Comparison::new(setting, &servers);
    // Each connection occupies a port of the client for a while after its end.
    comparison.turns = 3;
    comparison.add_costs("connect", |addr| Ok(Box::new(move || ping_once(addr, 1))))?;
    Ok(comparison.columns)
}

/// Lets so many clients connect at once, send `PING` and close. Returns the number of commands.
pub(super) fn ping_once(addr: SocketAddr, clients: u64) -> Result<u64> {
    let send = |_| {
        let mut stream = TcpStream::connect(addr)?;
        stream.write_all(b"*1\r\n$4\r\nPING\r\n")?;
        Ok(stream)
    };
    for mut stream in (0..clients).map(send).collect::<Result<Vec<_>>>()? {
        let mut reply = [0; 7];
        stream.read_exact(&mut reply)?;
        ensure!(&reply == b"+PONG\r\n", "unexpected reply to PING: {}", reply.escape_ascii());
    }
    Ok(clients)
}

/// Almost every key is new.
pub(super) static EVICTING: Load =
    Load { form: &load::SET, connections: 1, pipeline: 100, keys: 1 << 36, value: 200 };

/// Limits the memory of a server, and writes until it evicts.
pub(super) fn fill_cache(server: &Server, megabytes: u64) -> Result<()> {
    server.request(&format!("CONFIG SET maxmemory {megabytes}mb maxmemory-policy allkeys-lru"))?;
    Runner::fill(server.addr, &load::SET, (megabytes << 20) / EVICTING.value as u64, EVICTING.value)?;
    ensure!(server.info("stats", "evicted_keys")? != "0", "the server evicts nothing");
    Ok(())
}

pub(super) fn eviction(setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
    let servers = turns::start(setting, contenders, &[])?;
    servers.iter().try_for_each(|server| fill_cache(server, if setting.quick { 20 } else { 100 }))?;
    let mut comparison = Comparison::new(setting, &servers);
    comparison.add_load("evict", EVICTING)?;
    Ok(comparison.columns)
}
