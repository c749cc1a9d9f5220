//! The clients of an experiment, from their first write to the check of all. They need only the sentinels of a group.
//!
//! The data of the group is never touched: each write has a key of its own, which is deleted at the end.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_admin::cluster::{Cluster, Listed, Map};
use tanist_admin::output::print_stderr;
use tanist_admin::target::Group;
use tanist_client::resolve;

use super::checker::{self, WriterTally};
use super::events::{EventLog, Listeners};
use super::finder::Finder;
use super::refusals::why_no_write;
use super::writers::{Load, Plan, WriterRecord, Writers, distinct_errors};

/// How long the clients may need for their first write, and the group to name a primary at the end.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Number of other shards whose primaries the clients of a shard ask.
const OTHER_SHARDS: usize = 2;

/// Writing clients of a group, or of a shard.
pub struct Clients {
    pub(crate) plan: Plan,
    pub(crate) writers: Writers,
    pub(crate) finder: Arc<Finder>,
    listeners: Vec<Listeners>,
    /// The events of the sentinels of that finder, also during a partition.
    pub(crate) events: Arc<EventLog>,
}

/// The writes of clients that have ended.
pub struct Writes {
    pub(crate) plan: Plan,
    pub(crate) finder: Arc<Finder>,
    pub(crate) events: Arc<EventLog>,
    /// The records of the clients, in the order of their sides.
    pub logs: Vec<WriterRecord>,
    /// How long they have written.
    pub duration: Duration,
}

impl Clients {
    /// Starts the clients of a group that `tanist` did not start.
    pub fn of_group(group: &mut Group, load: Load) -> Result<Clients> {
        let finder =
            Finder::new(group.sentinel_addresses()?, &group.name, group.sentinel_account.password.as_deref());
        Ok(Clients::start(finder, Vec::new(), Plan::new(load, group.node_account.password.clone())))
    }

    /// Like [`Clients::of_group`], for the shard of a primary of a cluster.
    pub fn of_shard(cluster: &Cluster, map: &Map, primary: &Listed, load: Load) -> Result<Clients> {
        let slot = *primary.slots.first().context("the shard has no slots")?.start();
        let others = map.owners().filter(|other| other.id != primary.id).take(OTHER_SHARDS);
        let nodes = map
            .replicas(primary)
            .chain(others)
            .chain([primary])
            .filter_map(|node| resolve(&node.address).ok());
        let password = cluster.account.password.clone();
        let finder = Finder::new(nodes.collect(), "shard", password.as_deref()).for_slot(slot);
        Ok(Clients::start(finder, Vec::new(), Plan::new(load, password).in_slot(Some(slot))))
    }

    /// Starts the clients. If there are `sides` of a partition, they use those finders in turn.
    pub(crate) fn start(finder: Finder, sides: Vec<Finder>, plan: Plan) -> Clients {
        let (finder, events) = (Arc::new(finder), Arc::new(EventLog::default()));
        let sides = Vec::from_iter(sides.into_iter().map(Arc::new));
        let mut listeners = vec![Listeners::of(&finder, &events)];
        listeners.extend(sides.iter().map(|side| Listeners::of(side, &Arc::default())));
        let writers =
            Writers::start(&plan, if sides.is_empty() { std::slice::from_ref(&finder) } else { &sides });
        Clients { plan, writers, finder, listeners, events }
    }

    /// Waits until a write is acknowledged or `stop` is set. Ends the clients if that takes too long.
    pub fn await_first_write(self, stop: &AtomicBool) -> Result<Clients> {
        while self.writers.acked() == 0 && !stop.load(Ordering::Relaxed) {
            if self.plan.start_time.elapsed() > TIMEOUT {
                let writes = self.stop();
                // A write without a reply may have been executed.
                _ = writes.delete_on(writes.finder.ask(0));
                bail!("no write was acknowledged: {}", why_no_write(&distinct_errors(&writes.logs)));
            }
            sleep(Duration::from_millis(5));
        }
        Ok(self)
    }

    /// Ends the clients.
    pub fn stop(self) -> Writes {
        let Clients { plan, writers, finder, listeners, events } = self;
        let (duration, logs) = (plan.start_time.elapsed(), writers.finish());
        listeners.into_iter().for_each(Listeners::finish);
        Writes { plan, finder, events, logs, duration }
    }
}

impl Writes {
    /// Returns the primary, and what it has of the writes of each client.
    pub fn read_back(&self) -> Result<(SocketAddr, Vec<WriterTally>)> {
        let read = |primary: Option<SocketAddr>| {
            let primary = primary.context("no primary is named")?;
            let writers =
                checker::read_back(primary, self.plan.password.as_deref(), &self.plan.tag, &self.logs);
            Ok((primary, writers.with_context(|| format!("{primary} does not show them"))?))
        };
        self.on_primary(read).context("cannot check the writes")
    }

    /// Deletes their keys. Also prints a failure, because the caller may report an earlier one.
    pub fn delete(&self) -> Result<()> {
        self.on_primary(|primary| self.delete_on(primary)).context("cannot delete the writes").inspect_err(
            |_| {
                print_stderr(format_args!(
                    "some keys of this command are left: delete drill:{}:*",
                    self.plan.tag
                ));
            },
        )
    }

    fn delete_on(&self, primary: Option<SocketAddr>) -> Result<()> {
        let primary = primary.context("no primary is named")?;
        Ok(checker::clean_up(primary, self.plan.password.as_deref(), &self.plan.tag, &self.logs)?)
    }

    /// Repeats `work` with the primary that is named, since a failover may be in progress.
    fn on_primary<T>(&self, work: impl Fn(Option<SocketAddr>) -> Result<T>) -> Result<T> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            match work(self.finder.ask(0)) {
                Err(_) if Instant::now() < deadline => sleep(Duration::from_millis(100)),
                result => return result,
            }
        }
    }
}
