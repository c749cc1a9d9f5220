//! `tanist step-down`: moves the primary to another host before this one stops.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Args;

use crate::client::{Client, Fields, Lookup, TlsOptions};
use crate::container::Group;
use crate::output::print_progress;
use crate::sentinels;
use crate::switchover::{self, Request};
use crate::topology::{DEFAULT_NAME, Endpoint, Kind};

/// Pause between attempts.
const RETRY: Duration = Duration::from_millis(100);

/// Move the primary to another host, if it is the node on this host
///
/// No write is lost. The sentinels are taken from TANIST_SENTINELS, or the one on this host is asked; passwords from
/// TANIST_PASSWORD and TANIST_SENTINEL_PASSWORD, or from REDISCLI_AUTH.
#[derive(Args, Debug)]
pub struct StepDown {
    /// Port of the node [default: that in TANIST_TOPOLOGY, or 6379]
    #[arg(long)]
    port: Option<u16>,
    /// Name of the group [default: TANIST_GROUP, or the group of the node]
    #[arg(long)]
    name: Option<String>,
    /// Give up after this many seconds
    #[arg(long, default_value_t = 20)]
    timeout: u64,
    #[command(flatten)]
    tls: TlsOptions,
}

impl StepDown {
    /// Returns when the node is not the primary.
    pub fn execute(&self) -> Result<()> {
        self.tls.apply()?;
        let group = Group::for_client()?;
        group.use_tls()?;
        let port = self.port.unwrap_or_else(|| group.port(Kind::Node));
        let mut node = Endpoint::new("127.0.0.1", port).login(group.password.as_deref())?;
        if !has_replicas(&mut node)? {
            print_progress("nothing to do: this node is not a primary with replicas");
            return Ok(());
        }
        let deadline = Instant::now() + Duration::from_secs(self.timeout);
        let run_id = node.info("server")?.text("run_id").to_owned();
        let given = self.name.as_deref().or(group.given_name());
        // A sentinel may be stopping too, so the next one is asked after each failure.
        for sentinel in group.topology.sentinels.iter().cycle() {
            let result = sentinel
                .login(group.sentinel_password.as_deref())
                .and_then(|mut sentinel| {
                    let name = group_of(&mut sentinel, given, &run_id)?;
                    switchover::attempt(&mut sentinel, &name, Request::Plain, deadline, |_| {
                        Ok(!is_primary(&mut node))
                    })
                })
                .with_context(|| format!("sentinel {sentinel}"));
            let error = match result {
                Ok(true) => {
                    print_progress("another node is the primary");
                    return Ok(());
                }
                Ok(false) => "the node is still the primary".to_owned(),
                Err(error) => format!("{error:#}"),
            };
            if Instant::now() > deadline {
                bail!("no switchover: {error}");
            }
            std::thread::sleep(RETRY);
        }
        Ok(())
    }
}

/// Returns the name of the group whose primary is the process `run_id`, unless a name is given.
fn group_of(sentinel: &mut Client, given: Option<&str>, run_id: &str) -> Result<String> {
    let groups = match sentinels::groups(sentinel) {
        // The user may have only the permission to fail over.
        Err(e) if e.kind() == ErrorKind::PermissionDenied => {
            return Ok(given.unwrap_or(DEFAULT_NAME).to_owned());
        }
        groups => groups?,
    };
    // The example of the packages may be left beside the real group, with the same node.
    let is_real = |group: &&Fields| group.text("runid") == run_id && group.number("num-other-sentinels") > 0;
    let real = groups.iter().find(is_real).map(|group| group.text("name"));
    sentinels::choose(&groups, given.or(real), |group| group.text("runid") == run_id)
}

fn has_replicas(node: &mut Client) -> Result<bool> {
    let info = node.info("replication")?;
    Ok(info.get("role").is_some_and(|role| role == "master")
        && info.get("connected_slaves").is_some_and(|count| count != "0"))
}

/// A demoted node closes its connections.
fn is_primary(node: &mut Client) -> bool {
    node.info("replication").is_ok_and(|info| info.get("role").is_some_and(|role| role == "master"))
}
