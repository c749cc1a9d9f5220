//! Moves slots between two primaries, while one client writes to those slots and another one to a slot that stays.

use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use tanist_admin::output::ms;
use tanist_client::Client;
use tanist_local::Server;
use tanist_local::clients::slots::hash_tag;

use super::cluster::{ENABLED, await_all, form, whole_cluster};
use super::{Contender, Sample, Setting, machine};

const SLOTS: u16 = 1000;
const TIMEOUT: Duration = Duration::from_secs(600);

/// A node with all slots, and one without.
struct Pair {
    source: Server,
    target: Server,
    /// A hash tag of each slot that moves. These are the first ones.
    tags: Vec<String>,
}

impl Pair {
    fn start(setting: &Setting, contender: &Contender, slots: u16) -> Result<Pair> {
        let nodes = [whole_cluster(setting, contender)?, setting.start(contender, 1, &ENABLED)?];
        nodes[1].request(&format!("CLUSTER MEET 127.0.0.1 {}", setting.port))?;
        await_all(&nodes, "cluster_known_nodes:2")?;
        await_all(&nodes, "cluster_state:ok")?;
        let [source, target] = nodes;
        Ok(Pair { source, target, tags: (0..slots).map(|slot| hash_tag("move", slot)).collect() })
    }

    fn with_keys(setting: &Setting, contender: &Contender) -> Result<Pair> {
        let pair = Pair::start(setting, contender, SLOTS)?;
        let (mut client, per_slot) =
            (Client::connect(pair.source.addr, TIMEOUT)?, if setting.quick { 100 } else { 3000 });
        for tag in &pair.tags {
            (0..per_slot).for_each(|i| client.queue(&[b"SET", format!("{tag}:{i}").as_bytes(), &[b'v'; 64]]));
            client.complete(per_slot)?;
        }
        Ok(pair)
    }

    /// Writes to these slots in turn, following redirects. Returns the longest time for a write.
    fn probe(&self, tags: &[String], stop: &AtomicBool) -> Result<Duration> {
        machine::prefer_this_thread(1);
        let mut clients =
            [Client::connect(self.source.addr, TIMEOUT)?, Client::connect(self.target.addr, TIMEOUT)?];
        let mut worst = Duration::ZERO;
        for tag in tags.iter().cycle().take_while(|_| !stop.load(Ordering::Relaxed)) {
            let (start, write) = (Instant::now(), format!("SET {tag}probe 1"));
            for node in [0, 1].into_iter().cycle() {
                let reply = clients[node].call_line(&write)?;
                match reply.split(' ').next() {
                    Some("OK") => break,
                    Some("MOVED") => {}
                    Some("ASK") => _ = clients[1].request_line("ASKING")?,
                    _ => bail!("a write during the move has failed: {reply}"),
                }
            }
            worst = worst.max(start.elapsed());
            sleep(Duration::from_micros(200));
        }
        Ok(worst)
    }

    fn measure(&self, row: &str, action: impl FnOnce() -> Result<()>) -> Result<Vec<Sample>> {
        let (stop, staying, keys) =
            (AtomicBool::new(false), [hash_tag("move", SLOTS)], self.source.request("DBSIZE")?);
        let (time, waits) = thread::scope(|scope| {
            let probes = [&self.tags[..], &staying].map(|tags| scope.spawn(|| self.probe(tags, &stop)));
            let start = Instant::now();
            let time = action().map(|()| start.elapsed());
            stop.store(true, Ordering::Relaxed);
            (time, probes.map(|probe| probe.join().map_err(|_| anyhow!("the probe has failed"))?))
        });
        let ([moving, other], time) = (waits, time?);
        ensure!(self.target.request("DBSIZE")?.parse::<u64>()? >= keys.parse()?, "not all keys have moved");
        let times = [("", time), ("-wait", moving?), ("-wait-others", other?)];
        Ok(times.map(|(ending, time)| Sample { row: format!("{row}{ending}"), value: ms(time) }).into())
    }

    /// Measures `CLUSTER MIGRATESLOTS`, until the source has deleted its keys.
    fn migrate(&self, row: &str) -> Result<Vec<Sample>> {
        let mut source = Client::connect(self.source.addr, TIMEOUT)?;
        if source.request_line("CLUSTER GETSLOTMIGRATIONS").is_err() {
            return Ok(Vec::new());
        }
        let (last, target) = (self.tags.len() - 1, self.target.request("CLUSTER MYID")?);
        self.measure(row, || {
            source.request_line(&format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 {last} NODE {target}"))?;
            loop {
                let job = source.request_line("CLUSTER GETSLOTMIGRATIONS")?;
                ensure!(!job.contains("state failed"), "{job}");
                if job.contains("state success") {
                    return Ok(());
                }
                sleep(Duration::from_millis(5));
            }
        })
    }
}

pub(super) fn by_command(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    Pair::with_keys(setting, contender)?.migrate("move-slots")
}

pub(super) fn by_tool(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let pair = Pair::with_keys(setting, contender)?;
    pair.measure("move-reshard", || reshard(&pair.source, &pair.target, SLOTS))
}

/// The fixed cost of each slot, between shards with replicas.
pub(super) fn sparse(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let (nodes, slots) = (form(setting, contender, 3)?, if setting.quick { 200 } else { 2000 });
    let mut client = nodes[0].connect()?;
    for slot in 0..slots {
        client.request_line(&format!("SET {} 1", hash_tag("move", slot)))?;
    }
    for node in &nodes {
        tanist_local::within(TIMEOUT, "all nodes list the replicas", || {
            Ok(node.request("CLUSTER NODES")?.matches("slave").count() == 3)
        })?;
    }
    let start = Instant::now();
    reshard(&nodes[0], &nodes[1], slots)?;
    let value = start.elapsed().as_secs_f64();
    ensure!(nodes[1].request("DBSIZE")? == slots.to_string(), "not all keys have moved");
    Ok(vec![Sample { row: "move-sparse".to_owned(), value }])
}

/// Moves the first slots of `source` with `redis-cli`.
fn reshard(source: &Server, target: &Server, slots: u16) -> Result<()> {
    let (from, to) = (source.request("CLUSTER MYID")?, target.request("CLUSTER MYID")?);
    let words = format!(
        "--cluster reshard {} --cluster-from {from} --cluster-to {to} --cluster-slots {slots} --cluster-yes",
        source.addr
    );
    let output = Command::new("redis-cli").args(words.split(' ')).output().context("cannot run redis-cli")?;
    ensure!(output.status.success(), "redis-cli has failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

pub(super) fn large_key(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let pair = Pair::start(setting, contender, 1)?;
    let (mut client, key) = (Client::connect(pair.source.addr, TIMEOUT)?, format!("{}large", pair.tags[0]));
    for thousand in 0..if setting.quick { 100 } else { 10_000 } {
        let members = (0..1000).map(|i| format!("member:{thousand}:{i}"));
        client.request(&["SADD".to_owned(), key.clone()].into_iter().chain(members).collect::<Vec<_>>())?;
    }
    pair.migrate("move-large")
}
