//! Runs workloads on a cluster while faults are injected, and checks their histories.

mod clients;
mod request;

use std::fs::{self, File};
use std::io::{BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use clap::Args;
use clap::builder::PossibleValuesParser;
use histories::{Findings, Loss, Operation, Outcome, Workload};
use serde_json::{Value, json};
use tanist::client::{Client, Value as Reply, items};
use tanist::cluster::{Cluster, Kind};
use tanist::drill::events::{EventLog, Listeners};
use tanist::drill::finder::Finder;
use tanist::drill::temporary::abandon_on_stop;
use tanist::drill::verify;

use self::clients::{Clients, Source, record};
use self::request::{ACCOUNTS, BALANCE};
use crate::faults::{self, ClusterFault, Persistence, RECOVERY_TIMEOUT, connect};
use crate::report::{self, Sampler};
use crate::run::{self, Setting};

/// Run workloads while faults are injected, and check what the clients saw
#[derive(Args, Debug)]
pub(crate) struct Workloads {
    /// Workloads, which run at the same time
    #[arg(long = "workload", value_name = "NAME", value_delimiter = ',', value_parser = PossibleValuesParser::new(Workload::ALL.map(Workload::name)), default_values_t = Workload::ALL.map(|w| w.name().to_owned()))]
    workloads: Vec<String>,
    /// Kinds of faults, drawn at random
    #[arg(long, value_delimiter = ',', value_parser = PossibleValuesParser::new(ClusterFault::names()), default_value = "crash,hang,reboot,planned")]
    faults: Vec<String>,
    /// How long to inject faults
    #[arg(long, default_value_t = 20)]
    seconds: u64,
    /// Seed for the faults and the operations
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Clients of each workload
    #[arg(long, default_value_t = 3)]
    clients: u32,
    /// Keys of each workload
    #[arg(long, default_value_t = 5)]
    keys: u64,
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

/// Check a history that an earlier run has stored
#[derive(Args, Debug)]
pub(crate) struct Check {
    /// Kind of the history [default: the name of the file]
    #[arg(long, value_parser = PossibleValuesParser::new(Workload::ALL.map(Workload::name)))]
    workload: Option<String>,
    /// File with one operation per line
    file: PathBuf,
}

/// A workload's history and what was found in it.
struct Checked {
    workload: Workload,
    history: Vec<Operation>,
    findings: Findings,
}

fn workload(name: &str) -> Result<Workload> {
    Workload::ALL
        .into_iter()
        .find(|workload| workload.name() == name)
        .with_context(|| format!("unknown workload {name:?}"))
}

impl Workloads {
    /// Runs the test. Returns whether all guarantees held, or with `control`, whether one was broken.
    pub(crate) fn run(&self) -> Result<bool> {
        ensure!(self.keys > 0, "there must be at least one key");
        let possible = faults::prepare(&self.faults, &self.setting)?;
        let spec = self.setting.spec("workloads", possible.network)?;
        abandon_on_stop(Arc::new(Mutex::new(Some(spec.dir.clone()))))?;
        let mut throwaway = possible.start(&spec)?;
        let cluster = &mut throwaway.cluster;
        let log = Arc::new(EventLog::default());
        let observer = Listeners::start(&cluster.layout, &log, None);
        let (mut finders, listeners) = finders(cluster)?;
        let start = Instant::now();

        let mut client = connect(cluster)?;
        let persistence = Persistence::of(&mut client)?;
        let replicas = cluster.layout.nodes().count() - 1;
        let first = open_accounts(&mut client, replicas, persistence, start)?;
        let sources = self.workloads.iter().map(|name| Ok(Source::new(workload(name)?, self.keys)));
        let sources: Vec<Source> = sources.collect::<Result<_>>()?;
        let clients: Vec<Clients> = (0..)
            .zip(&sources)
            .map(|(i, source)| {
                finders.rotate_left(1);
                Clients::start(&finders, source, self.clients, start, self.seed * 1000 + i * 100)
            })
            .collect();
        let sampler = Sampler::start(&cluster.layout, start);
        let schedule = self.setting.schedule(possible.faults, self.seconds, self.seed);
        let injected = schedule
            .run(cluster, &spec.topology.directives, start, &log, &|layout| sampler.set_addresses(layout));
        let histories: Vec<Vec<Operation>> = clients.into_iter().map(Clients::finish).collect();
        observer.finish();
        listeners.into_iter().for_each(Listeners::finish);
        let states = sampler.finish();
        throwaway.keep = injected.is_err();
        let faults = injected?;
        let injected = run::counts(&faults);

        // Without writes, all nodes must soon have the same data.
        let mut last = connect(&mut throwaway.cluster)?;
        let (mut results, mut broken) = (Vec::new(), Vec::new());
        if !self.control {
            let layout = &throwaway.cluster.layout;
            let equal = verify::same_content(layout, RECOVERY_TIMEOUT).map(drop);
            let errors = [equal, faults::no_dead_entries(layout)].into_iter().filter_map(Result::err);
            broken.extend(errors.map(|why| format!("{why:#}")));
        }
        for (source, mut history) in sources.iter().zip(histories) {
            history.extend(
                source.last().into_iter().map(|action| record(&mut last, action, self.clients, start)),
            );
            if source.workload == Workload::Bank {
                let is_empty = history.last().is_some_and(|read| is_empty(&read.action));
                if is_empty && !faults::may_be_empty(&faults, persistence) {
                    broken.push("bank: the group has lost all accounts".to_owned());
                }
                history.push(first.clone());
            }
            let findings = source.workload.check(&history);
            results.push(Checked { workload: source.workload, history, findings });
        }
        // In a control, writes are lost that the faults of a correct server may lose too.
        let loss = match self.control {
            true => Loss::Nothing,
            false => self.setting.loss(faults::allowed_loss(&mut last, &faults)?),
        };
        // With another time, keys expire at another time.
        let has_time = |result: &&Checked| {
            result.workload != Workload::Expiry || !faults.iter().any(|injected| injected.fault.sets_clock())
        };
        broken.extend(results.iter().filter(has_time).flat_map(|result| result.broken(loss)));
        throwaway.keep = !broken.is_empty() && !self.control;
        let kept = if throwaway.keep { Some(&spec.dir) } else { self.history.as_ref() };
        if let Some(dir) = kept {
            store(dir, &results)?;
        }
        let mut group = report::group(states, &faults, &log, start);
        group["skipped"] = json!(possible.skipped);
        let data = self.data(&results, &broken, group);
        if let Some(path) = &self.report {
            fs::write(path, report::page(&data))
                .with_context(|| format!("cannot write {}", path.display()))?;
        }
        if self.json {
            println!("{data:#}");
        } else {
            let faults: Vec<String> = injected.iter().map(|(name, n)| format!("{n} {name}")).collect();
            println!("faults: {}", faults.join(", "));
            println!("{:<12} {:>8} {:>8} {:>8}  anomalies", "workload", "ok", "refused", "unknown");
            results.iter().for_each(|result| println!("{}", result.line()));
            self.report(&broken);
        }
        Ok(broken.is_empty() != self.control)
    }

    /// Everything that is known about the run.
    fn data(&self, results: &[Checked], broken: &[String], mut group: Value) -> Value {
        let operations: Vec<&Operation> = results.iter().flat_map(|result| &result.history).collect();
        let Value::Object(mut data) = report::series(&operations) else { return group };
        let server = self.setting.server();
        let about =
            format!("{server}, {} clients, seed {}", self.clients as usize * results.len(), self.seed);
        data.insert("about".into(), json!(about));
        data.insert("seed".into(), json!(self.seed));
        data.insert("broken".into(), json!(broken));
        data.insert("workloads".into(), results.iter().map(Checked::json).collect());
        if let Some(group) = group.as_object_mut() {
            data.append(group);
        }
        Value::Object(data)
    }

    fn report(&self, broken: &[String]) {
        if !self.control {
            broken.iter().for_each(|what| println!("BROKEN: {what}"));
        }
        println!("{}", if broken.is_empty() { "all guarantees held" } else { "GUARANTEE BROKEN" });
    }
}

impl Check {
    /// Checks the file. Returns whether there is no anomaly.
    pub(crate) fn run(&self) -> Result<bool> {
        let name = self.workload.clone().or_else(|| Some(self.file.file_stem()?.to_str()?.to_owned()));
        let workload = workload(&name.unwrap_or_default())?;
        let shown = self.file.display();
        let file = File::open(&self.file).with_context(|| format!("cannot open {shown}"))?;
        let lines = (1..).zip(BufReader::new(file).lines());
        let parse = |(number, line): (u64, std::io::Result<String>)| {
            Operation::parse(&line?).with_context(|| format!("{shown}, line {number}"))
        };
        let history = lines.map(parse).collect::<Result<Vec<_>>>()?;
        let findings = workload.check(&history);
        let result = Checked { workload, history, findings };
        println!("{}", result.line());
        for anomaly in &result.findings.examples {
            println!("{}", anomaly.report(&result.history));
        }
        Ok(result.findings.is_valid())
    }
}

/// Returns a finder for each place where clients are: on a host of their own and on that of each node, so that a partition
/// separates some of them from the others. There is only one if the links cannot be cut.
fn finders(cluster: &Cluster) -> Result<(Vec<Arc<Finder>>, Vec<Listeners>)> {
    let layout = &cluster.layout;
    let finder = || {
        let sentinels = layout.sentinels().map(|s| s.addr()).collect();
        Finder::new(sentinels, &layout.name, layout.password(Kind::Sentinel))
    };
    let finders: Vec<Arc<Finder>> = match cluster.links() {
        None => vec![Arc::new(finder())],
        Some(links) => {
            let hosts =
                [layout.client_host()].into_iter().chain(layout.nodes().map(|node| layout.host(node)));
            hosts.map(|host| Ok(Arc::new(finder().at(links.site(host)?)))).collect::<Result<_>>()?
        }
    };
    let listen = |finder| Listeners::start(layout, &Arc::default(), Some(finder));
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
    let accounts = (0..ACCOUNTS).flat_map(|i| [format!("account:{i}"), BALANCE.to_string()]);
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
    Ok(record(client, histories::Action::Balances(Vec::new()), 0, start))
}

/// Whether a read of the balances found no account with its deposit.
fn is_empty(action: &histories::Action) -> bool {
    matches!(action, histories::Action::Balances(balances) if balances.iter().sum::<i64>() == 0)
}

fn store(dir: &Path, results: &[Checked]) -> Result<()> {
    fs::create_dir_all(dir)?;
    for result in results {
        let path = dir.join(format!("{}.jsonl", result.workload.name()));
        let mut file = BufWriter::new(File::create(&path)?);
        result.history.iter().try_for_each(|operation| writeln!(file, "{operation}"))?;
        file.flush()?;
    }
    Ok(())
}

impl Checked {
    /// The anomalies that the lost writes do not explain.
    fn broken(&self, loss: Loss) -> Vec<String> {
        let is_broken = |anomaly: &&histories::Anomaly| !self.workload.follows_from(loss, anomaly.kind);
        let name = self.workload.name();
        let examples = self.findings.examples.iter().filter(is_broken);
        examples.map(|anomaly| format!("{name}: {}", anomaly.report(&self.history))).collect()
    }

    fn count(&self, outcome: Outcome) -> usize {
        self.history.iter().filter(|operation| operation.outcome == outcome).count()
    }

    fn line(&self) -> String {
        let anomalies: Vec<String> =
            self.findings.counts.iter().map(|(kind, n)| format!("{n} {kind}")).collect();
        let anomalies = if anomalies.is_empty() { "none".to_owned() } else { anomalies.join(", ") };
        let [ok, refused, unknown] = [Outcome::Ok, Outcome::Refused, Outcome::Unknown].map(|o| self.count(o));
        format!("{:<12} {ok:>8} {refused:>8} {unknown:>8}  {anomalies}", self.workload.name())
    }

    fn json(&self) -> Value {
        let [ok, refused, unknown] = [Outcome::Ok, Outcome::Refused, Outcome::Unknown].map(|o| self.count(o));
        let examples: Vec<String> =
            self.findings.examples.iter().map(|anomaly| anomaly.report(&self.history)).collect();
        json!({
            "workload": self.workload.name(), "ok": ok, "refused": refused, "unknown": unknown,
            "anomalies": self.findings.counts, "examples": examples,
        })
    }
}
