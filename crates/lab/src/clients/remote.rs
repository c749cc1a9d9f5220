//! Clients that write to a group which `tanist` did not start. They need only its sentinels.
//!
//! The data of the group is never touched: each write has a key of its own, which is deleted at the end.

use std::net::SocketAddr;
use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_admin::output::print_stderr;
use tanist_admin::remote::Group;

use super::checker::{self, Tally};
use super::events::{EventLog, Listeners};
use super::finder::Finder;
use super::refusals::why_no_write;
use super::writers::{Load, Plan, WriterRecord, Writers, distinct_errors};

/// How long the clients may need for their first write, and the group to name a primary at the end.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Writing clients of a group.
pub struct Clients {
    plan: Plan,
    writers: Writers,
    finder: Arc<Finder>,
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
        let sentinels = group.sentinel_addresses()?;
        let password = group.sentinel_account.password.as_deref();
        let finder = Arc::new(Finder::new(sentinels.clone(), &group.name, password));
        let events = Arc::new(EventLog::default());
        let listeners = Listeners::subscribe(sentinels.iter().copied(), password, &events, Some(&finder));
        let plan = Plan::new(load, group.node_account.password.clone());
        let writers = Writers::start(&plan, std::slice::from_ref(&finder));
        let clients = Clients { plan, writers, finder, listeners, events, sentinels: sentinels.len() };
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

    fn stop(self) -> (Plan, Vec<WriterRecord>, Arc<Finder>) {
        let logs = self.writers.finish();
        self.listeners.finish();
        (self.plan, logs, self.finder)
    }

    /// Stops the clients, checks what the primary has of their writes, and deletes these.
    pub fn finish(self) -> Result<Findings> {
        let (plan, logs, finder) = self.stop();
        let password = plan.password.as_deref();
        let deadline = Instant::now() + TIMEOUT;
        let result = loop {
            let primary = finder.ask(0).context("the sentinels name no primary");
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
