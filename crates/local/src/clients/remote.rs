//! Clients that write to a group which `tanist` did not start. They need only its sentinels.
//!
//! The data of the group is never touched: each write has a key of its own, which is deleted at the end.

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_admin::cluster::{Cluster, Listed, Map};
use tanist_admin::output::print_stderr;
use tanist_admin::target::Group;
use tanist_client::resolve;

use super::checker::{self, Tally};
use super::events::{EventLog, Listeners};
use super::finder::Finder;
use super::refusals::why_no_write;
use super::writers::{Load, Plan, WriterRecord, Writers, distinct_errors};

/// How long the clients may need for their first write, and the group to name a primary at the end.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Number of other shards whose primaries the clients of a shard ask.
const OTHER_SHARDS: usize = 2;
/// The name of the group in the events about a shard.
pub const SHARD: &str = "shard";

/// Writing clients of a group, or of a shard.
pub struct Clients {
    plan: Plan,
    pub(crate) writers: Writers,
    pub(crate) finder: Arc<Finder>,
    listeners: Listeners,
    /// The sentinels' events.
    pub events: Arc<EventLog>,
    /// Number of sentinels.
    pub sentinels: usize,
}

/// What the clients have found.
pub struct Findings {
    /// The records of the clients.
    pub logs: Vec<WriterRecord>,
    /// Their writes by outcome.
    pub tally: Tally,
    /// The primary at the end.
    pub primary: SocketAddr,
}

impl Clients {
    /// Starts the clients, and waits for the first write.
    pub fn start(group: &mut Group, load: Load) -> Result<Clients> {
        let finder =
            Finder::new(group.sentinel_addresses()?, &group.name, group.sentinel_account.password.as_deref());
        Clients::with(finder, Plan::new(load, group.node_account.password.clone()))
    }

    /// Like [`Clients::start`], for the shard of a primary of a cluster.
    pub fn of_shard(cluster: &Cluster, map: &Map, primary: &Listed, load: Load) -> Result<Clients> {
        let slot = *primary.slots.first().context("the shard has no slots")?.start();
        let others = map.owners().filter(|other| other.id != primary.id).take(OTHER_SHARDS);
        let nodes = map
            .replicas(primary)
            .chain(others)
            .chain([primary])
            .filter_map(|node| resolve(&node.address).ok());
        let password = cluster.account.password.clone();
        let finder = Finder::new(nodes.collect(), SHARD, password.as_deref()).for_slot(slot);
        Clients::with(finder, Plan::new(load, password).in_slot(Some(slot)))
    }

    /// Starts the clients, without waiting for a write.
    pub(crate) fn begin(finder: Finder, plan: Plan) -> Clients {
        let (finder, events) = (Arc::new(finder), Arc::new(EventLog::default()));
        let (listeners, sentinels) = (Listeners::of(&finder, &events), finder.sources().0.len());
        let writers = Writers::start(&plan, std::slice::from_ref(&finder));
        Clients { plan, writers, finder, listeners, events, sentinels }
    }

    fn with(finder: Finder, plan: Plan) -> Result<Clients> {
        let clients = Clients::begin(finder, plan);
        while clients.writers.acked() == 0 {
            if clients.plan.start_time.elapsed() > TIMEOUT {
                bail!("no write was acknowledged: {}", why_no_write(&distinct_errors(&clients.stop().1)));
            }
            sleep(Duration::from_millis(5));
        }
        Ok(clients)
    }

    /// When the clients were started. Their records count from there.
    pub fn start_time(&self) -> Instant {
        self.plan.start_time
    }

    pub(crate) fn stop(self) -> (Plan, Vec<WriterRecord>) {
        let logs = self.writers.finish();
        self.listeners.finish();
        (self.plan, logs)
    }

    /// Stops the clients, checks what the primary has of their writes, and deletes these.
    pub fn finish(self) -> Result<Findings> {
        let finder = self.finder.clone();
        let (plan, logs) = self.stop();
        let password = plan.password.as_deref();
        let deadline = Instant::now() + TIMEOUT;
        let result = loop {
            let primary = finder.ask(0).context("no primary is named");
            let result = primary.and_then(|primary| {
                let writers = checker::read_back(primary, password, &plan.tag, &logs)?;
                checker::clean_up(primary, password, &plan.tag, &logs)?;
                Ok((primary, Tally::of(&writers)))
            });
            // A failover may be in progress.
            if result.is_ok() || Instant::now() > deadline {
                break result;
            }
            sleep(Duration::from_millis(100));
        };
        if result.is_err() {
            print_stderr(format_args!("some keys of this command are left: delete drill:{}:*", plan.tag));
        }
        let (primary, tally) = result.context("cannot check the writes")?;
        Ok(Findings { logs, tally, primary })
    }
}
