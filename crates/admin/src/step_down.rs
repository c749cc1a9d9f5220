//! `tanist step-down`: moves the primary to another host before this one stops.

use std::io::ErrorKind;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Args;
use tanist_client::{Account, Client, Login, TlsOptions, sentinels};
use tanist_observation::{Info, Monitored};
use tanist_topology::{DEFAULT_NAME, Endpoint, Kind};

use crate::environment::{Group, Users};
use crate::output::print_progress;
use crate::sentinel_file::OwnSentinel;
use crate::switchover::require_fit;
use crate::switchover::{Request, Switchover};
use crate::target::{Directories, Member, Place, Target, TargetOptions};
use crate::{duration, local_node};

/// Pause between attempts.
const RETRY: Duration = Duration::from_millis(100);

/// Move the primary to another host, if it is the node on this host
///
/// No write is lost. The sentinels are taken from TANIST_SENTINELS, or the one on this host is asked; passwords from
/// TANIST_PASSWORD and TANIST_SENTINEL_PASSWORD, or from REDISCLI_AUTH. For another node, name it with --url, or with
/// --dir and --port. TANIST_URL is ignored, so that a hook always moves the primary from its own node.
#[derive(Args, Debug)]
pub struct StepDown {
    /// Port of the node [default: that in TANIST_TOPOLOGY, or 6379]
    #[arg(long)]
    port: Option<u16>,
    /// Name of the group [default: TANIST_GROUP, or the group of the node]
    #[arg(long)]
    name: Option<String>,
    /// Switch over even if that can lose writes: with only sentinels of Redis, or if the sentinel cannot reach the primary
    #[arg(long)]
    allow_lost_writes: bool,
    /// How long to wait for the new primary; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "20s", value_parser = duration::seconds)]
    timeout: Duration,
    #[command(flatten)]
    place: Place,
    #[command(flatten)]
    users: Users,
    #[command(flatten)]
    tls: TlsOptions,
}

impl StepDown {
    /// Returns when the node is not the primary.
    pub fn execute(&self, directories: &dyn Directories) -> Result<()> {
        let StepDown { place, name, users, tls, .. } = self;
        let options = TargetOptions {
            place: place.clone(),
            name: name.clone(),
            users: users.clone(),
            tls: tls.clone(),
        };
        match options.find_member(self.port, directories)? {
            Some((member, account, target)) => self.of_named(member, &account, &target),
            None => self.of_own(),
        }
    }

    fn of_named(&self, address: Member, account: &Account, target: &Target) -> Result<()> {
        let mut client = address.log_in(account)?;
        if client.process()?.is_sentinel {
            bail!(
                "{address} is a sentinel. Name the node with --url, or move any primary with `tanist failover`"
            );
        }
        let info = client.describe()?;
        if has_nothing_to_do(&info) {
            return Ok(());
        }
        let mut group = target.group()?;
        let parse = |address: &String| {
            let (host, port) = address.rsplit_once(':')?;
            Some(Endpoint::new(host.trim_matches(['[', ']']), port.parse().ok()?))
        };
        let sentinels = Vec::from_iter(group.sentinels()?.iter().filter_map(parse));
        let node = Node { address, account, client: Some(client) };
        self.hand_over(node, &info.process.run_id, Some(&group.name), &sentinels, &group.sentinel_account)
    }

    fn of_own(&self) -> Result<()> {
        let group = Group::for_command(&self.tls)?;
        let port = self.port.unwrap_or_else(|| group.port(Kind::Node));
        let [account, sentinel_account] =
            [Kind::Node, Kind::Sentinel].map(|kind| self.users.account(kind, &group));
        let (address, mut client) = local_node::find(port, &account)?;
        let info = client.describe()?;
        let run_id = &info.process.run_id;
        let given = self.name.as_deref().or(group.given_name());
        let sentinels = if group.has_members() {
            group.topology.sentinels.clone()
        } else {
            vec![OwnSentinel::Packaged.find()]
        };
        if let (Some(name), Some(address)) = (given, sentinels.first())
            && !info.is_cluster
            && let Ok(mut sentinel) = address.login(None)
            && sentinel_account.log_in(&mut sentinel).is_ok()
            && let Some(other) = other_group_of(&mut sentinel, name, run_id)
        {
            bail!(
                "the node on port {port} belongs to {other}, not to {name}; choose another one with --port"
            );
        }
        if has_nothing_to_do(&info) {
            return Ok(());
        }
        let node = Node { address: Member::OnThisHost(address), account: &account, client: Some(client) };
        self.hand_over(node, run_id, given, &sentinels, &sentinel_account)
    }

    /// Asks the sentinels for a switchover until the process `run_id` is a replica. `given` is the name of its group.
    fn hand_over(
        &self,
        mut node: Node<'_>,
        run_id: &str,
        given: Option<&str>,
        sentinels: &[Endpoint],
        sentinel_account: &Account,
    ) -> Result<()> {
        let deadline = Instant::now() + self.timeout;
        let mut switchover = Switchover::new(Request::any(self.allow_lost_writes), sentinel_account);
        // A sentinel may be stopping too, so the next one is asked after each failure.
        for address in sentinels.iter().cycle() {
            // Without the role, a request could replace the next primary.
            let result = node.is_replica().and_then(|is_replica| {
                if is_replica {
                    return Ok(true);
                }
                let result = address.login(None).and_then(|mut sentinel| {
                    sentinel_account.log_in(&mut sentinel)?;
                    let name = group_of(&mut sentinel, given, run_id)?;
                    if !self.allow_lost_writes {
                        let replicas =
                            sentinels::addresses(&mut sentinel, "REPLICAS", &name).unwrap_or_default();
                        require_fit(node.account, &node.address.to_string(), &replicas)?;
                    }
                    let is_done = |_: &mut Client| Ok(node.is_replica().unwrap_or(false));
                    switchover.attempt((&address.to_string(), &mut sentinel), &name, deadline, is_done)
                });
                result.with_context(|| format!("sentinel {address}"))
            });
            let error = match result {
                Ok(true) => {
                    print_progress("another node is the primary");
                    return Ok(());
                }
                Ok(false) => format!("the node has not become a replica; {}", switchover.explanation()),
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

/// Prints the reason if the node needs no switchover.
fn has_nothing_to_do(info: &Info) -> bool {
    print_progress(if info.is_cluster {
        "nothing to do: the primary of a shard hands over by itself when it is stopped"
    } else if info.is_replica || info.connected_replicas == 0 {
        "nothing to do: this node is not a primary with replicas that are connected"
    } else {
        return false;
    });
    true
}

/// The node that steps down.
struct Node<'a> {
    address: Member,
    account: &'a Account,
    /// `None` after an error. A demoted node closes its connections, and a late reply would be taken for the next one.
    client: Option<Client>,
}

impl Node<'_> {
    /// Returns `true` if the node follows another one, `false` if it is the primary, and an error if that is not known.
    fn is_replica(&mut self) -> Result<bool> {
        let mut read = || -> Result<Info> {
            let mut client = self.client.take().map_or_else(|| self.address.log_in(self.account), Ok)?;
            let info = client.describe()?;
            self.client = Some(client);
            Ok(info)
        };
        let info = read().context("the node does not report its role")?;
        // A fenced primary is elected again if the switchover fails.
        if info.is_idle() {
            bail!("the node waits for its new role");
        }
        Ok(info.is_replica)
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
    let has_it = |group: &Monitored| group.primary.run_id.as_deref() == Some(run_id);
    let real = groups
        .iter()
        .find(|group| has_it(group) && group.other_sentinels > 0)
        .map(|group| group.name.as_str());
    sentinels::choose(&groups, given.or(real), has_it)
}

/// Returns the group of the process `run_id`, if the sentinel has the group `name` and lists the process only in another one.
fn other_group_of(sentinel: &mut Client, name: &str, run_id: &str) -> Option<String> {
    let mut groups = sentinels::groups(sentinel).ok()?;
    groups.iter().find(|group| group.name == name)?;
    groups.retain(|group| {
        let replicas = sentinels::members(sentinel, "REPLICAS", &group.name).unwrap_or_default();
        replicas.iter().chain([&group.primary]).any(|node| node.run_id.as_deref() == Some(run_id))
    });
    let names: Vec<&str> = groups.iter().map(|group| group.name.as_str()).collect();
    names.first().filter(|_| !names.contains(&name)).map(|other| (*other).to_owned())
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn only_a_reported_role_counts_as_demoted() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = Member::OnThisHost(listener.local_addr().unwrap());
        // Each connection ends after one reply.
        let info =
            |role: &str| format!("+{}\r\n", format!("{} {role}", crate::USUAL_INFO).replace(' ', "\n"));
        let replies = [
            String::new(),
            "-BUSY\r\n".into(),
            info("tanist_role:idle"),
            info("role:master"),
            info("role:slave"),
        ];
        std::thread::spawn(move || {
            for (reply, mut stream) in replies.into_iter().zip(listener.incoming().flatten()) {
                assert!(stream.read(&mut [0; 100]).unwrap() > 0);
                stream.write_all(reply.as_bytes()).unwrap();
            }
        });
        let mut node = Node { address, account: &Account::default(), client: None };
        let roles = [(); 7].map(|()| node.is_replica().ok());
        assert_eq!(roles, [None, None, None, None, Some(false), None, Some(true)]);
    }
}
