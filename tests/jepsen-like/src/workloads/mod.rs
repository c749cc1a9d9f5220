//! Runs workloads on a group while faults are injected, and checks their histories.

mod checked;
mod clients;
mod ledgers;
mod operator;
mod replicas;
mod request;
mod reshard;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use std::{fs, thread};

use anyhow::{Context, Result, ensure};
use clap::Args;
use clap::builder::PossibleValuesParser;
use histories::{Loss, Operation, Workload};
use serde::Serialize;
use tanist_admin::output::to_json;
use tanist_client::{Client, Value as Reply, items};
use tanist_local::clients::events::{EventLog, Listeners};
use tanist_local::clients::finder::Finder;
use tanist_local::group::temporary::abandon_on_stop;
use tanist_local::group::{LocalGroup, content};
use tanist_types::Rng;

pub(crate) use self::checked::Check;
use self::checked::{Checked, CheckedJson, store, workload};
use self::clients::{Source, record};
use self::ledgers::{Ledger, Writer};
use self::operator::Task;
use self::replicas::ReplicaCheck;
use self::request::{ACCOUNTS, BALANCE};
use crate::events::{Counts, Event, Events, describe};
use crate::faults::{self, GroupFault, Persistence, RECOVERY_TIMEOUT, Rig, Schedule, connect};
use crate::report::{self, Course, Injected, NodeStates, Sampler, Series, Verdict, VerdictJson};
use crate::setting::{self, Setting};
use crate::shard;

/// Run workloads while faults are injected, and check what the clients saw
#[derive(Args, Debug)]
pub(crate) struct Workloads {
    /// Workloads, which run at the same time
    #[arg(long = "workload", value_name = "NAME", value_delimiter = ',', value_parser = PossibleValuesParser::new(Workload::ALL.map(Workload::name)), default_values_t = Workload::ALL.map(|w| w.name().to_owned()))]
    workloads: Vec<String>,
    /// Kinds of faults, drawn at random
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(GroupFault::names()), default_value = "crash,hang,reboot,planned")]
    faults: Vec<String>,
    /// What an operator does at random times on random nodes
    #[arg(long, value_name = "TASK", value_delimiter = ',')]
    operator: Vec<Task>,
    /// Fail unless these events happen; the run continues for up to a minute until they have
    #[arg(long, value_name = "EVENT", value_delimiter = ',', value_parser = PossibleValuesParser::new(Event::names()))]
    expect: Vec<String>,
    /// Name of the plan, for the report
    #[arg(long, value_name = "NAME")]
    plan_name: Option<String>,
    /// How long to inject faults
    #[arg(long, default_value_t = 20)]
    seconds: u64,
    /// Seed for the faults and the operations
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Clients of each workload
    #[arg(long, default_value_t = 3)]
    clients: u32,
    /// Further clients of each workload, which read from any member. Their reads need 'replica-reads linearizable'
    #[arg(long, value_name = "N", default_value_t = 0)]
    member_readers: u32,
    /// Maximum operations per second and client
    #[arg(long, default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,
    /// Keys of each workload
    #[arg(long, default_value_t = 5)]
    keys: u64,
    /// Write the list 'confirmed' at the full rate, and let this many replicas confirm each write [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    wait_for: Option<u16>,
    /// Connect through tanist proxy, and fail if an operation is refused or its outcome is unknown
    #[arg(long, conflicts_with = "shards")]
    through_proxy: bool,
    /// Store the histories in this directory
    #[arg(long, value_name = "DIR")]
    history: Option<PathBuf>,
    /// Write a page with the run over time to this file
    #[arg(long, value_name = "FILE")]
    report: Option<PathBuf>,
    /// Test the test: succeed only if a guarantee is broken
    #[arg(long)]
    control: bool,
    /// Print the result as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    setting: Setting,
}

/// What was recorded while the faults were injected.
struct Recorded {
    start: Instant,
    /// What the nodes' files promise.
    persistence: Persistence,
    faults: Vec<Injected>,
    histories: Vec<(Source, Vec<Operation>)>,
    ledgers: Vec<(Ledger, Vec<Operation>)>,
    /// The first read of the accounts.
    deposits: Operation,
    /// A replica whose data differed from the primary's.
    difference: Option<String>,
    /// The states of the nodes over time.
    states: Vec<NodeStates>,
}

/// Everything that is known about a run.
#[derive(Serialize)]
struct Data<'a> {
    about: String,
    seed: u64,
    plan: Option<&'a str>,
    broken: &'a [String],
    lost: u64,
    skipped: &'a [String],
    event_counts: Counts,
    workloads: Vec<CheckedJson<'a>>,
    #[serde(flatten)]
    verdict: VerdictJson<'a>,
    #[serde(flatten)]
    series: Series,
    #[serde(flatten)]
    course: Course,
}

impl Workloads {
    /// Runs the test. Returns whether the expected events happened and all guarantees held, or with `control`, one was
    /// broken.
    pub(crate) fn run(&self) -> Result<bool> {
        ensure!(self.keys > 0, "there must be at least one key");
        ensure!(
            self.setting.shards.is_some() || !self.operator.contains(&Task::Reshard),
            "reshard needs --shards"
        );
        let expected = self.expect.iter().map(|name| Event::parse(name)).collect::<Result<Vec<_>>>()?;
        let possible = faults::prepare(&self.faults, &self.setting)?;
        let spec = self.setting.spec("workloads", possible.network)?;
        abandon_on_stop(Arc::new(Mutex::new(Some(spec.dir.clone()))))?;
        let (mut throwaway, disks) = possible.start(&spec)?;
        // The directory shows why a run has no result.
        throwaway.keep = true;
        let group = &mut throwaway.group;
        let log = Arc::new(EventLog::default());
        let observer = Listeners::of(&Arc::new(Finder::of(&group.layout)), &log);
        let settings = setting::active_settings(&group.layout);
        let events = Events::start(&group.layout, &log);
        let rig = Rig { directives: &spec.topology.directives, disks: &disks, events: &events };
        let schedule =
            Schedule { expected, ..self.setting.schedule(possible.faults, self.seconds, self.seed) };
        let recorded = self.record(group, &rig, &schedule);
        observer.finish();
        let mut recorded = recorded?;
        let missing = events.missing(&schedule.expected).into_iter().map(Event::name).collect();

        let (results, broken) = self.check(group, &mut recorded)?;
        let findings = || results.iter().map(|result| &result.findings);
        let verdict = Verdict {
            plan: self
                .plan_name
                .as_ref()
                .map_or_else(|| setting::unnamed_plan(&self.faults), |n| format!("plan {n}")),
            settings,
            lost: results.iter().map(|result| result.tally().lost).sum(),
            anomalies: findings().map(|found| found.counts.values().sum::<u64>() - found.count("lost")).sum(),
            broken,
            missing,
        };
        throwaway.keep = !verdict.broken.is_empty() && !self.control;
        if let Some(dir) = if throwaway.keep { Some(&spec.dir) } else { self.history.as_ref() } {
            store(dir, &results)?;
        }
        let (server, clients) = (self.setting.server(), self.clients as usize * self.workloads.len());
        let data = to_json(Data {
            about: format!("{server}, {clients} clients, seed {}", self.seed),
            seed: self.seed,
            plan: self.plan_name.as_deref(),
            broken: &verdict.broken,
            lost: verdict.lost,
            skipped: &possible.skipped,
            event_counts: events.counts(),
            workloads: results.iter().map(Checked::json).collect(),
            verdict: verdict.json(),
            series: report::series(&results.iter().flat_map(|result| &result.history).collect::<Vec<_>>()),
            course: Course::of(recorded.states, &recorded.faults, &log, recorded.start),
        });
        if let Some(path) = &self.report {
            fs::write(path, report::page(&data))
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        if self.json {
            println!("{data:#}");
        } else {
            println!("faults: {}", describe(&setting::counts(&recorded.faults)));
            println!("events: {}", describe(&events.counts()));
            println!("{:<12} {:>8} {:>8} {:>8}  anomalies", "workload", "ok", "refused", "unknown");
            results.iter().for_each(|result| println!("{}", result.line()));
            verdict.print(self.control);
        }
        Ok(verdict.is_expected(self.control))
    }

    /// Runs the clients and the operator while the faults are injected.
    fn record(&self, group: &mut LocalGroup, rig: &Rig<'_>, schedule: &Schedule) -> Result<Recorded> {
        let (mut finders, listeners) = finders(group)?;
        let (start, layout) = (Instant::now(), group.layout.clone());
        let mut client = connect(group)?;
        let configured = Persistence::of(&mut client)?;
        let persistence =
            if self.operator.contains(&Task::SwitchAppendonly) { Persistence::None } else { configured };
        let replicas = shard::nodes(&layout).nodes().count() - 1;
        let deposits = open_accounts(&mut client, replicas, configured, start)?;

        let (finder, stop) = (finders[0].clone(), AtomicBool::new(false));
        let pace = Duration::from_secs(1) / self.rate;
        let sources = self.workloads.iter().map(|name| Ok(Source::new(workload(name)?, self.keys, pace)));
        let sources: Vec<Source> = sources.collect::<Result<_>>()?;
        if self.through_proxy {
            finders = vec![Arc::new(Finder::of(&layout).through(group.start_proxy(0)?))];
        }
        let members = Vec::from_iter(shard::nodes(&layout).nodes().map(|node| node.addr()));
        // The id after those of the other clients is that of the final reads.
        let readers = self.clients + 1..self.clients + 1 + self.member_readers;
        let clients: Vec<_> = (0..)
            .zip(&sources)
            .map(|(i, source)| {
                finders.rotate_left(1);
                let seed = self.seed * 1000 + i * 100;
                [
                    clients::start(&finders, source, self.clients, start, seed),
                    clients::start_readers((&finders, &members), source, readers.clone(), start, seed),
                ]
            })
            .collect();
        let (ledgers, fast) = (self.ledgers(persistence), self.wait_for.map(|count| (count.into(), pace)));
        let sampler = Sampler::start(&layout, start);
        let lists = (0..self.keys).map(|key| shard::key(format_args!("list:{key}")));
        let lists = lists.chain(ledgers.iter().map(|ledger| shard::key(ledger.name()))).collect();
        let is_slot_moving = self.operator.contains(&Task::Reshard);
        let mut replica_check = ReplicaCheck { sampler: &sampler, lists, difference: None, is_slot_moving };

        let (faults, ledgers) = thread::scope(|scope| {
            let rng = |i: u64| Rng::from_seed(self.seed * 1000 + 900 + i);
            let (writer, stop) =
                (Writer { finder: &finder, replicas, fast, events: rig.events, start, stop: &stop }, &stop);
            let spawn =
                |(i, ledger): (u64, Ledger)| scope.spawn(move || (ledger, ledger.write(writer, rng(i))));
            let writers: Vec<_> = (1..).zip(ledgers).map(spawn).collect();
            let nodes = (&layout, configured);
            scope.spawn(move || operator::run(&self.operator, nodes, rig.events, rng(0), stop));
            if is_slot_moving {
                scope.spawn(move || reshard::run(nodes.0, rig.events, rng(50), stop));
            }
            let faults = schedule.run(group, rig, start, &mut replica_check);
            stop.store(true, Ordering::Relaxed);
            (faults, writers.into_iter().filter_map(|writer| writer.join().ok()).collect())
        });
        let histories =
            clients.into_iter().map(|both| both.map(|clients| clients.finish().concat()).concat());
        let histories = sources.into_iter().zip(histories).collect();
        listeners.into_iter().for_each(Listeners::finish);
        if faults.is_ok() && is_slot_moving {
            reshard::bring_home(&layout)?;
        }
        let difference = replica_check.difference;
        let states = sampler.finish();
        Ok(Recorded { start, persistence, faults: faults?, histories, ledgers, deposits, difference, states })
    }

    /// Returns the ledgers that have a promise in this run.
    fn ledgers(&self, persistence: Persistence) -> Vec<Ledger> {
        let all = [
            (Ledger::Confirmed, true),
            // Redis need not promote the node with the most data.
            (Ledger::OnAllDisks, persistence != Persistence::None && !self.setting.mixed),
            (Ledger::WithSnapshot, self.operator.contains(&Task::Transaction)),
        ];
        all.into_iter().filter(|(_, is_used)| *is_used).map(|(ledger, _)| ledger).collect()
    }

    /// Reads the final state and checks the histories. Returns them, and the promises that were broken.
    fn check(&self, group: &mut LocalGroup, recorded: &mut Recorded) -> Result<(Vec<Checked>, Vec<String>)> {
        let Recorded { start, persistence, ref faults, .. } = *recorded;
        let mut last = connect(group)?;
        let (mut results, mut broken) = (Vec::new(), Vec::new());
        // In a control, writes are lost that the faults of a correct server may lose too.
        let mut loss = Loss::Nothing;
        if !self.control {
            loss = self.setting.loss(faults::allowed_loss(&mut last, faults, persistence)?);
            broken.extend(recorded.difference.take());
            // Without writes, all nodes must soon have the same data.
            let equal = content::same_content(&shard::nodes(&group.layout), RECOVERY_TIMEOUT).map(drop);
            let errors = [equal, faults::no_dead_entries(&group.layout)].into_iter().filter_map(Result::err);
            broken.extend(errors.map(|why| format!("{why:#}")));
        }
        for (source, mut history) in recorded.histories.drain(..) {
            let failed = history.iter().find(|operation| self.through_proxy && !operation.outcome.is_acked());
            broken.extend(
                failed.map(|operation| format!("a client of the proxy has noticed a fault: {operation}")),
            );
            for action in source.last() {
                let read = |client: &mut Client| record(client, action.clone(), self.clients, start);
                history.push(final_read(group, &mut last, read)?);
            }
            if source.workload == Workload::Bank {
                let is_empty = history.last().is_some_and(|read| is_empty(&read.action));
                if is_empty && !faults::may_be_empty(faults, persistence) {
                    broken.push("bank: the group has lost all accounts".to_owned());
                }
                history.push(recorded.deposits.clone());
            }
            results.push(Checked::new(source.workload.name(), source.workload, history, loss));
        }
        for (ledger, mut history) in recorded.ledgers.drain(..) {
            history.push(final_read(group, &mut last, |client| ledger.read(client, start))?);
            results.push(Checked::new(ledger.name(), Workload::Set, history, ledger.allowed(loss)));
        }
        // With another time, keys expire at another time.
        let has_time = |result: &&Checked| {
            result.workload != Workload::Expiry || !faults.iter().any(|injected| injected.fault.sets_clock())
        };
        broken.extend(results.iter().filter(has_time).flat_map(Checked::broken));
        Ok((results, broken))
    }
}

/// Repeats a read until it succeeds. Without the final state, no checker can find a lost write.
fn final_read(
    group: &mut LocalGroup,
    client: &mut Client,
    read: impl Fn(&mut Client) -> Operation,
) -> Result<Operation> {
    let start = Instant::now();
    loop {
        let operation = read(client);
        if operation.outcome.is_acked() {
            return Ok(operation);
        }
        ensure!(
            start.elapsed() < RECOVERY_TIMEOUT,
            "the primary does not serve reads at the end: {operation}"
        );
        thread::sleep(Duration::from_millis(100));
        *client = connect(group)?;
    }
}

/// Returns a finder for each place where clients are: on a host of their own and on that of each node, so that a partition
/// separates some of them from the others. There is only one if the links cannot be cut.
fn finders(group: &LocalGroup) -> Result<(Vec<Arc<Finder>>, Vec<Listeners>)> {
    let layout = &group.layout;
    let finders: Vec<Arc<Finder>> = match group.links() {
        None => vec![Arc::new(shard::finder(layout))],
        Some(links) => {
            let nodes = shard::nodes(layout);
            let hosts = [layout.client_host()].into_iter().chain(nodes.nodes().map(|node| layout.host(node)));
            hosts
                .map(|host| Ok(Arc::new(shard::finder(layout).at(links.site(host)?))))
                .collect::<Result<_>>()?
        }
    };
    let listen = |finder| Listeners::of(finder, &Arc::default());
    let listeners = finders.iter().map(listen).collect();
    Ok((finders, listeners))
}

/// Creates the accounts on all nodes, and returns the read of their balances. If the nodes store their data, the accounts
/// are on all disks.
fn open_accounts(
    client: &mut Client,
    replicas: usize,
    persistence: Persistence,
    start: Instant,
) -> Result<Operation> {
    let accounts = (0..ACCOUNTS).flat_map(|i| [shard::key(format_args!("account:{i}")), BALANCE.to_string()]);
    let command: Vec<String> = ["MSET".to_owned()].into_iter().chain(accounts).collect();
    client.call(&command)?;
    let (count, timeout) = (replicas.to_string(), "15000");
    let stored = match persistence {
        Persistence::None => client.call(&["WAIT", &count, timeout])?,
        _ => {
            let reply = client.call(&["WAITAOF", "1", &count, timeout])?;
            items(&reply).get(1).cloned().unwrap_or(reply)
        }
    };
    ensure!(
        matches!(stored, Reply::Int(n) if n >= replicas as i64),
        "the accounts are not on all nodes: {stored:?} of {replicas} replicas have them"
    );
    Ok(record(client, histories::Action::Balances { balances: Vec::new() }, 0, start))
}

/// Whether a read of the balances found no account with its deposit.
fn is_empty(action: &histories::Action) -> bool {
    matches!(action, histories::Action::Balances { balances } if balances.iter().sum::<i64>() == 0)
}
