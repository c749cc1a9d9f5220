//! Asks all nodes of a cluster for their reports, each in a task of its own, so that a lost one delays nothing.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tanist_client::Account;
use tanist_protocol::Address;
use tanist_protocol::map::{self, Report};
use tanist_proxy_core::cluster::{FindCommand, Map, Membership, Survey};
use tanist_resp::{Decoder, Value, encode_command};
use tanist_runtime::stream::Stream;
use tanist_topology::Endpoint;
use tokio::io::AsyncWriteExt;
use tokio::sync::{Notify, watch};
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};

use crate::clients::connector;
use crate::control::read_some;
use crate::reasons::FailureLog;
use crate::relaying::DIAL_TIMEOUT;
use crate::{RETRY, Shared, lock, reasons};

/// A node that sends no report for this long counts as lost.
const REPORT_TIMEOUT: Duration = map::MAX_WAIT.saturating_mul(3);
/// Pause after a node has replied with an error.
const REFUSAL_PAUSE: Duration = Duration::from_secs(1);

/// The nodes with which the proxy begins.
#[derive(Debug)]
pub struct Nodes {
    /// Their addresses as `HOST:PORT`. The proxy finds the others of their cluster.
    pub addresses: Vec<String>,
    /// The login on them, which needs only `TANIST MAP`.
    pub account: Account,
    /// Reads their password again, whose file may have changed since the start.
    pub current_password: fn() -> Option<String>,
    /// Looks up the commands that they offer.
    pub find_command: FindCommand,
}

/// What the clients of a cluster share.
pub(crate) struct Cluster {
    /// It is sent only when it has changed.
    pub(crate) map: watch::Sender<Arc<Map>>,
    /// The address of the proxy for cluster libraries. Without a host, each gets the one that it has reached.
    pub(crate) announced: Address,
    given: Nodes,
    survey: Mutex<Survey>,
    has_report: Notify,
}

impl Cluster {
    pub(crate) fn new(given: Nodes, announced: Address) -> Result<Cluster> {
        let seed =
            |text: &String| Endpoint::parse(text, 0).map(|Endpoint { host, port }| Address { host, port });
        let survey = Mutex::new(Survey::new(given.addresses.iter().map(seed).collect::<Result<_>>()?));
        Ok(Cluster { map: watch::Sender::default(), announced, given, survey, has_report: Notify::new() })
    }

    pub(super) fn find_command(&self) -> FindCommand {
        self.given.find_command
    }

    /// Returns whether each slot has a working primary, and whether any has.
    pub(crate) fn health(&self) -> (bool, bool) {
        let map = self.map.borrow();
        let mut works = map.owners().map(|shard| map.is_serving(shard));
        (map.is_complete() && works.clone().all(|works| works), works.any(|works| works))
    }

    /// Changes the survey, and publishes its map.
    fn update(&self, shared: &Shared, event: impl FnOnce(&mut Survey)) {
        let mut survey = lock(&self.survey);
        event(&mut survey);
        self.has_report.notify_one();
        let (old, new) = (self.map.borrow().clone(), survey.map());
        if *old == *new {
            return;
        }
        self.map.send_replace(Arc::new(new.clone()));
        for shard in new.owners() {
            let former = old.primary(shard).filter(|_| old.has_slots(shard));
            if let Some(primary) = new.primary(shard).filter(|primary| former != Some(primary)) {
                let subject = format!("the primary of {}", new.shard_name(shard));
                shared.log(reasons::of_primary(&subject, primary, former));
            }
        }
    }

    fn addresses(&self) -> Vec<Address> {
        lock(&self.survey).addresses().cloned().collect()
    }
}

/// Keeps a task for each node of the survey.
pub(crate) async fn follow(cluster: Arc<Cluster>, shared: Arc<Shared>) -> ! {
    let mut tasks = BTreeMap::new();
    loop {
        let mut former = std::mem::take(&mut tasks);
        for address in cluster.addresses() {
            tasks.entry(address).or_insert_with_key(|address| {
                former.remove(address).unwrap_or_else(|| {
                    spawn_local(keep_asking(address.clone(), cluster.clone(), shared.clone()))
                })
            });
        }
        former.values().for_each(|task| task.abort());
        cluster.has_report.notified().await;
    }
}

/// Follows one node.
async fn keep_asking(node: Address, cluster: Arc<Cluster>, shared: Arc<Shared>) -> ! {
    let mut account = cluster.given.account.clone();
    let mut failures = FailureLog::new("node", &Endpoint::new(&node.host, node.port), shared.log);
    loop {
        let Err(error) = ask(&node, &account, &cluster, &shared, &mut failures).await;
        cluster.update(&shared, |survey| survey.disconnected(&node, shared.clock.mono()));
        let (failure, pause) = match error.downcast_ref::<io::Error>() {
            Some(cause) => (reasons::of_failure(cause), RETRY),
            None => {
                // The given password and the current one take turns, because the nodes may have either.
                let given = &cluster.given.account.password;
                account.password = (cluster.given.current_password)()
                    .filter(|_| account.password == *given)
                    .or(given.clone());
                (error.to_string(), REFUSAL_PAUSE)
            }
        };
        failures.note_failure(failure);
        sleep(pause).await;
    }
}

async fn ask(
    node: &Address,
    account: &Account,
    cluster: &Cluster,
    shared: &Shared,
    failures: &mut FailureLog,
) -> Result<!> {
    let dialed = timeout(DIAL_TIMEOUT, connector(shared).connect(&node.host, node.port)).await;
    let mut connection = Connection { stream: dialed.map_err(io::Error::from)??, decoder: Decoder::new() };
    // A node that needs no password refuses one, so a failed login counts only if the request fails too.
    let mut login = None;
    if account.user.is_some() || account.password.is_some() {
        let (user, password) =
            (account.user.as_deref().unwrap_or("default"), account.password.as_deref().unwrap_or_default());
        login = Some(
            connection.call(|out| encode_command(out, &["AUTH", user, password].map(str::as_bytes))).await?,
        );
    }
    let (mut last, mut membership) = (None::<Value>, Membership::Possible);
    loop {
        let reply =
            connection.call(|out| map::put_request(out, last.as_ref().and_then(Value::as_bytes))).await?;
        if let Some(error) = reply.as_error() {
            let is_login = error.starts_with(b"NOAUTH") || error.starts_with(b"NOPERM");
            let error = login.as_ref().and_then(Value::as_error).filter(|_| is_login).unwrap_or(error);
            bail!("{}", explain(&String::from_utf8_lossy(error)));
        }
        let report = reply.as_bytes().and_then(Report::parse).context(
            "its reply to TANIST MAP is malformed. Check that this address is that of a Tanist node",
        )?;
        cluster.update(shared, |survey| membership = survey.report(node, report, shared.clock.mono()));
        match warning(membership) {
            Some(warning) => failures.note_failure(warning.to_owned()),
            None => failures.note_reply(),
        }
        last = Some(reply);
    }
}

fn warning(membership: Membership) -> Option<&'static str> {
    match membership {
        Membership::Possible => None,
        Membership::Foreign => {
            Some("it belongs to another cluster, and is ignored. If --cluster names it, remove it there")
        }
        Membership::Tied => {
            Some("the given nodes belong to different clusters, so none is served. Correct --cluster")
        }
    }
}

/// Adds the remedy to an error of a node.
fn explain(error: &str) -> String {
    let remedy = match error.split(' ').next() {
        _ if error.starts_with("ERR unknown") => {
            return "it runs Redis or Valkey, so the proxy cannot serve its slots. Replace it by Tanist"
                .to_owned();
        }
        _ if error.contains("cluster support disabled") => " For a group, name its sentinels with --sentinel",
        Some("NOAUTH" | "WRONGPASS") => " Set TANIST_PASSWORD to the password of the nodes",
        Some("NOPERM") => " The user of the proxy needs +tanist|map",
        _ => "",
    };
    format!("{}.{remedy}", error.trim_end_matches('.'))
}

struct Connection {
    stream: Stream,
    decoder: Decoder,
}

impl Connection {
    async fn call(&mut self, put_command: impl FnOnce(&mut Vec<u8>)) -> io::Result<Value> {
        let (mut command, mut input) = (Vec::new(), [0; 4096]);
        put_command(&mut command);
        let exchange = async {
            self.stream.write_all(&command).await?;
            self.stream.flush().await?;
            loop {
                if let Some(reply) = self.decoder.next().map_err(io::Error::other)? {
                    return Ok(reply);
                }
                let count = read_some(&mut self.stream, &mut input).await?;
                self.decoder.feed(&input[..count]);
            }
        };
        timeout(REPORT_TIMEOUT, exchange).await?
    }
}
