//! `tanist serve`: the status page for a whole group.

use std::collections::BTreeMap;
use std::net::TcpListener;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, SystemTime};

use anyhow::{Context, Result};
use clap::Args;
use tanist_admin::account::Users;
use tanist_admin::cluster::{Cluster, Survey};
use tanist_admin::output::print_result;
use tanist_admin::remote::Remote;
use tanist_admin::suggest::DEFAULT_DIR;
use tanist_lab::clients::events::{Event, EventLog, Listeners};
use tanist_lab::group::{Layout, View, Watcher};
use tanist_metrics::status::{GroupStatus, NodeStatus, PAGE, PastFailover, SentinelStatus, Status};
use tanist_runtime::http::{self, Page};

/// How often the members are asked.
const PERIOD: Duration = Duration::from_millis(500);
/// Number of failovers that the page shows.
const FAILOVERS: usize = 20;

/// Show the state of a group or a cluster in a browser
///
/// The page shows all nodes and sentinels, and the failovers since this command was started. It changes nothing.
#[derive(Args, Debug)]
pub(crate) struct Serve {
    /// Directory of the group
    #[arg(long, default_value = DEFAULT_DIR, conflicts_with_all = ["sentinel", "cluster"])]
    dir: PathBuf,
    #[command(flatten)]
    remote: Remote,
    /// Address to listen on
    #[arg(long, default_value = "127.0.0.1:8080", value_name = "HOST:PORT")]
    listen: String,
    /// A public name under which browsers reach the page; IP addresses and private names are always accepted
    #[arg(long, value_name = "NAME")]
    allow_host: Vec<String>,
}

impl Serve {
    /// Serves the page until the process is stopped.
    pub(crate) fn execute(&self) -> Result<bool> {
        let listener =
            TcpListener::bind(&self.listen).with_context(|| format!("cannot listen on {}", self.listen))?;
        let addr = listener.local_addr()?;
        let mut state = self.observe()?;
        let status = Arc::new(Mutex::new(state()));
        let shared = status.clone();
        let hosts = http::Hosts::PrivateAnd(self.allow_host.iter().chain([&self.listen]).cloned().collect());
        http::serve(listener, hosts, move |path| match path {
            "/" => Some(Page::html(PAGE.to_owned())),
            "/status.json" => Some(Page::json(shared.lock().unwrap_or_else(PoisonError::into_inner).clone())),
            _ => None,
        })?;
        print_result(format!("http://{addr}/ shows the group; stop with Ctrl-C"))?;
        loop {
            sleep(PERIOD);
            let text = state();
            *status.lock().unwrap_or_else(PoisonError::into_inner) = text;
        }
    }

    /// Returns a function that asks all members for their state.
    fn observe(&self) -> Result<Box<dyn FnMut() -> String>> {
        if let Some(sentinel) = self.remote.sentinel.clone() {
            let name = self.remote.group(&sentinel)?.name;
            let remote = Remote { name: Some(name.clone()), ..self.remote.clone() };
            let source = format!("the sentinel {sentinel}");
            return Ok(Box::new(move || {
                let status = remote.group(&sentinel).and_then(|mut group| group.status());
                let group = status.unwrap_or_else(|e| GroupStatus {
                    name: name.clone(),
                    trouble: format!("{e:#}"),
                    ..GroupStatus::default()
                });
                Status { source: source.clone(), groups: vec![group] }.json()
            }));
        }
        let mut history = ShardHistory::default();
        if let Some(node) = &self.remote.cluster {
            let (mut cluster, source) =
                (Cluster::at(node, &self.remote.tls, &Users::default())?, format!("the node {node}"));
            cluster.survey()?;
            return Ok(Box::new(move || {
                let groups = history.shards(cluster.survey().map_err(|e| format!("{e:#}")));
                Status { source: source.clone(), groups }.json()
            }));
        }
        let mut layout = Layout::load(&self.dir)?;
        let log = Arc::new(EventLog::default());
        let listeners = Listeners::start(&layout, &log);
        let mut watcher = Watcher::new(Duration::from_secs(1));
        Ok(Box::new(move || {
            let _running = &listeners;
            // The group may have been stopped and started; an unreadable file keeps the old state.
            if let Ok(new) = Layout::load(&layout.dir) {
                layout = new;
            }
            let view = watcher.poll(&layout);
            let failovers = log.since(0).iter().filter_map(|event| failover(event, &layout.name)).collect();
            let source = format!("`tanist serve` for {}", layout.dir.display());
            let groups = match view.cluster.clone() {
                Some(survey) if survey.map.nodes().is_empty() => {
                    history.shards(Err(view.agreement().err().unwrap_or_default()))
                }
                Some(survey) => history.shards(Ok(survey)),
                None => vec![group(&layout, &view, failovers)],
            };
            Status { source, groups }.json()
        }))
    }
}

/// The changes of each shard's primary, by the address of the last one. The name of a shard changes with its slots.
#[derive(Default)]
struct ShardHistory(BTreeMap<String, Vec<PastFailover>>);

impl ShardHistory {
    /// Returns what the page shows for a survey, or for the reason why there is none.
    fn shards(&mut self, survey: Result<Survey, String>) -> Vec<GroupStatus> {
        let trouble = |trouble| GroupStatus { trouble, ..GroupStatus::default() };
        let survey = match survey {
            Ok(survey) => survey,
            Err(why) => return vec![trouble(why)],
        };
        let mut shards = survey.shards();
        let mut before = std::mem::take(&mut self.0);
        for shard in shards.iter_mut().filter(|shard| !shard.slots.is_empty()) {
            let primary = shard.primary.clone().unwrap_or_default();
            if let Some((last, failovers)) =
                shard.nodes.iter().find_map(|node| before.remove_entry(&node.address))
            {
                shard.failovers = failovers;
                shard.failovers.extend((last != primary).then(|| done(SystemTime::now(), primary.clone())));
                shard.failovers.drain(..shard.failovers.len().saturating_sub(FAILOVERS));
            }
            self.0.insert(primary, shard.failovers.clone());
        }
        let unassigned = survey.disagreement().filter(|_| survey.map.unassigned() > 0);
        unassigned.map(trouble).into_iter().chain(shards).collect()
    }
}

fn done(at: SystemTime, primary: String) -> PastFailover {
    let at = at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis() as u64;
    PastFailover { at, reason: String::new(), result: "done".to_owned(), duration: None, primary }
}

/// Returns the failover that an event reports. Each sentinel reports it; the first one counts.
fn failover(event: &Event, name: &str) -> Option<PastFailover> {
    Some(done(event.wall, event.switched_to(name)?.to_string()))
}

fn group(layout: &Layout, view: &View, switches: Vec<PastFailover>) -> GroupStatus {
    let nodes = view.nodes.iter().map(|node| NodeStatus {
        address: format!("{}, {}", node.label, node.addr),
        role: node.role.clone(),
        is_up: node.answers,
        lag: node.lag.filter(|_| node.role == "replica"),
        note: match node.loading_text() {
            Some(loading) => loading,
            None if node.link == "down" => "no connection to its primary".to_owned(),
            None => String::new(),
        },
    });
    let sentinels = view.sentinels.iter().map(|sentinel| SentinelStatus {
        address: format!("{}, {}", sentinel.label, sentinel.addr),
        is_up: sentinel.answers,
        view: sentinel
            .primary
            .map_or_else(|| "names no primary".to_owned(), |primary| format!("names {primary}")),
    });
    let mut failovers: Vec<PastFailover> = Vec::new();
    for switch in switches {
        if failovers.last().is_none_or(|last| last.primary != switch.primary) {
            failovers.push(switch);
        }
    }
    let older = failovers.len().saturating_sub(FAILOVERS);
    let agreement = view.agreement();
    GroupStatus {
        name: layout.name.clone(),
        primary: agreement.as_ref().ok().map(ToString::to_string),
        trouble: agreement.err().unwrap_or_default(),
        quorum: view.quorum().cloned(),
        nodes: nodes.collect(),
        sentinels: sentinels.collect(),
        failovers: failovers.split_off(older),
        ..GroupStatus::default()
    }
}
