//! The phases through which the items of every kind go, and the CPU time of each.

use std::fs;
use std::net::TcpListener;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use tanist_client::Client;
use tanist_local::{Directory, Server};

use super::kinds::{Holder, Kind};
use super::steps::Items;
use crate::{Contender, Setting};

/// With `maxmemory`, each write also checks the memory.
const OPTIONS: &[&str] = &["--maxmemory", "100gb", "--enable-debug-command", "yes"];
/// What monitoring sends to a node, whatever it contains.
const NODE_REPORTS: &[&str] = &[
    "INFO ALL",
    "MEMORY STATS",
    "CLIENT LIST",
    "DBSIZE; ROLE; SLOWLOG GET; LATENCY LATEST; CONFIG GET maxmemory; PUBSUB NUMPAT; ACL LOG",
];
/// How often a report is requested, and a list of all items.
const REPORTS: usize = 300;
const LISTS: usize = 5;
/// Number of steps that are sent to a node at a time.
const BATCH: usize = 100;
/// Fewer connections than the backlog of a listener has.
const MAX_UNACCEPTED: usize = 100;
/// After this time, a node has noticed that its clients are idle.
const IDLE_TIME: Duration = Duration::from_millis(1700);
/// A phase that grows too fast must still end.
const PHASE_TIMEOUT: Duration = Duration::from_secs(120);

/// How much a phase has to do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Job {
    /// The same for any number of items.
    Constant,
    PerItem,
}

#[derive(Debug)]
pub(super) struct Cost {
    pub(super) phase: String,
    pub(super) job: Job,
    pub(super) time: Duration,
}

/// A server with the items of one kind.
struct Life<'a> {
    kind: &'a Kind,
    items: Items,
    server: Server,
    costs: Vec<Cost>,
}

/// Returns the costs of all phases for `count` items, always in the same order.
pub(super) fn measure(
    setting: &Setting,
    contender: &Contender,
    kind: &Kind,
    count: usize,
) -> Result<Vec<Cost>> {
    let silent = TcpListener::bind("127.0.0.1:0")?;
    // A sentinel writes all groups to its file before the replies to each batch.
    let batch = if kind.holder == Holder::Sentinel { count.max(BATCH) } else { BATCH };
    let items = Items { count, silent_port: silent.local_addr()?.port(), batch };
    let options = [OPTIONS, kind.options].concat();
    let start_replica = |primary: &Server| -> Result<Server> {
        let replica = setting.start(contender, 1, &options)?;
        replica.follow(primary)?;
        Ok(replica)
    };
    let server = match kind.holder {
        Holder::Sentinel => start_sentinel(setting, contender)?,
        _ => setting.start(contender, 0, &options)?,
    };
    // Only a group keeps sessions and scripts.
    let _replica = kind.needs_group.then(|| start_replica(&server)).transpose()?;
    let mut life = Life { kind, items, server, costs: Vec::new() };
    let (mut client, mut others) = (life.server.connect()?, Vec::new());
    items.send(&mut client, kind.prepare)?;
    life.phase("add", Job::PerItem, |server| match kind.holder {
        Holder::Clients(field) => connect_all(server, kind, items, field).map(|all| others = all),
        _ => items.send(&mut client, kind.add),
    })?;
    if !others.is_empty() {
        sleep(IDLE_TIME);
    }
    life.report()?;
    if !kind.apply.is_empty() {
        life.phase("use", Job::PerItem, |_| items.send(&mut client, kind.apply))?;
    }
    match kind.holder {
        Holder::Data => life.store(start_replica)?,
        Holder::Sentinel => life.save_and_load("SENTINEL FLUSHCONFIG")?,
        Holder::Client | Holder::Clients(_) => {}
    }
    if matches!(kind.holder, Holder::Data | Holder::Sentinel) {
        client = life.server.connect()?;
    }
    life.phase("remove", Job::PerItem, |server| {
        items.send(&mut client, kind.remove)?;
        if others.drain(..).count() > 0 {
            await_field(server, "clients", "connected_clients", |clients| clients <= 2)?;
        }
        Ok(())
    })?;
    Ok(life.costs)
}

impl Life<'_> {
    fn phase(&mut self, name: &str, job: Job, work: impl FnOnce(&Server) -> Result<()>) -> Result<()> {
        let before = self.server.process.cpu()?;
        work(&self.server).with_context(|| format!("{name} with {} items", self.items.count))?;
        self.note(name, job, self.server.process.cpu()?.saturating_sub(before));
        Ok(())
    }

    fn note(&mut self, name: &str, job: Job, time: Duration) {
        self.costs.push(Cost { phase: name.to_owned(), job, time });
    }

    /// Sends the commands of monitoring, each in a phase that is named after its first words.
    fn report(&mut self) -> Result<()> {
        let (Kind { holder, reports, lists, .. }, items) = (self.kind, self.items);
        let common = if *holder == Holder::Sentinel { &[] } else { NODE_REPORTS };
        let constant = common.iter().chain(*reports).filter(|step| !lists.contains(step));
        let jobs = constant.map(|step| (step, Job::Constant, REPORTS));
        let mut client = self.server.connect()?;
        for (step, job, times) in jobs.chain(lists.iter().map(|step| (step, Job::PerItem, LISTS))) {
            let words = step
                .split([' ', ';'])
                .filter(|word| word.bytes().all(|byte| byte.is_ascii_uppercase() || byte == b'-'));
            let name = words.filter(|word| !word.is_empty()).take(3).collect::<Vec<_>>().join("-");
            self.phase(&name, job, |_| items.repeat(&mut client, step, times))?;
        }
        Ok(())
    }

    /// Passes the items through a replica, an append-only file of commands, and a snapshot.
    fn store(&mut self, start_replica: impl Fn(&Server) -> Result<Server>) -> Result<()> {
        if !self.kind.needs_group {
            let before = self.server.process.cpu()?;
            let replica = start_replica(&self.server)?;
            let time = self.server.process.cpu()?.saturating_sub(before) + replica.process.cpu()?;
            self.note("resync", Job::PerItem, time);
        }
        self.phase("rewrite", Job::PerItem, |server| {
            server.request("CONFIG SET aof-use-rdb-preamble no appendonly yes")?;
            ["aof_rewrite_scheduled", "aof_rewrite_in_progress"]
                .iter()
                .try_for_each(|field| await_field(server, "persistence", field, |flag| flag == 0))
        })?;
        self.phase("replay", Job::PerItem, |server| server.request("DEBUG LOADAOF").map(drop))?;
        self.server.request("CONFIG SET appendonly no")?;
        self.save_and_load("SAVE")
    }

    fn save_and_load(&mut self, command: &str) -> Result<()> {
        self.phase("save", Job::PerItem, |server| server.request(command).map(drop))?;
        self.server.restart(PHASE_TIMEOUT)?;
        if self.kind.holder == Holder::Data {
            await_field(&self.server, "persistence", "loading", |flag| flag == 0)?;
            // A node that has had a replica would wait for its sentinels.
            self.server.request("REPLICAOF NO ONE")?;
        }
        self.note("load", Job::PerItem, self.server.process.cpu()?);
        Ok(())
    }
}

/// Opens a connection for each item, and waits until this field of `INFO` counts them all.
fn connect_all(server: &Server, kind: &Kind, items: Items, field: &str) -> Result<Vec<Client>> {
    let mut clients = Vec::new();
    for item in 1..=items.count {
        let mut client = server.connect().context("raise `ulimit -n` to 10000")?;
        // They may get no reply.
        kind.add.iter().for_each(|step| _ = items.queue(&mut client, step, item));
        client.flush()?;
        clients.push(client);
        if item % MAX_UNACCEPTED == 0 {
            server.request("PING")?;
        }
    }
    await_field(server, "clients", field, |count| count >= items.count)?;
    Ok(clients)
}

fn await_field(
    server: &Server,
    section: &str,
    field: &str,
    is_reached: impl Fn(usize) -> bool,
) -> Result<()> {
    let mut client = server.connect()?;
    let mut value = || -> Result<usize> {
        Ok(client.info(section)?.get(field).with_context(|| format!("no {field}"))?.parse()?)
    };
    let start = Instant::now();
    while !is_reached(value()?) {
        ensure!(start.elapsed() < PHASE_TIMEOUT, "{field} stays at {}", value()?);
        // Not more often, because each request counts for the phase.
        sleep(Duration::from_millis(50));
    }
    Ok(())
}

fn start_sentinel(setting: &Setting, contender: &Contender) -> Result<Server> {
    let dir = Directory::below(&setting.scratch, "sentinel")?;
    fs::write(dir.join("conf"), format!("bind 127.0.0.1\nport {}\n", setting.port))?;
    let mut command = Command::new(contender.sentinel.as_ref().unwrap_or(&setting.tanist));
    command.args(contender.own().then_some("sentinel")).arg(dir.join("conf"));
    Server::start(command, setting.port, dir)
}
