//! `tanist leave`: removes a host from its group for good.
//!
//! The order matters. The members stop first, or they would be added again. Then the primary stops counting the node, and
//! only then the sentinels, which would otherwise find it again in the primary's list of members. Each of these steps can be
//! repeated, and the `journal` lets a second run begin after the checks.

mod absence;
mod journal;
mod local;
mod record;
mod removal;
pub mod scaling;
mod this_host;
mod turn;

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Args;
use tanist_advice::changes::departure::{require_commit, require_no_rival, working_primary};
use tanist_client::sentinels::{PASSWORD_HINT, USER_HINT};
use tanist_client::{Client, connect};
use tanist_protocol::Removed;
use tanist_topology::{Endpoint, Kind};

use self::journal::{Journal, JournalFile};
use self::removal::{Departure, Remaining};
use self::turn::Turn;
use crate::observe::Depth;
use crate::output::{print_progress, print_result, print_stderr};
use crate::sentinel_file::OwnSentinel;
use crate::target::Group;
use crate::target::address::HOST;
use crate::target::{Directories, Fallback, Place, Target, TargetOptions};
use crate::{duration, environment, host, local_node};

/// Pause between two attempts.
const RETRY: Duration = Duration::from_millis(100);

/// Remove a host from its group for good
///
/// On the host that leaves, run it without arguments: it moves the primary away, and stops and disables the node and the
/// sentinel. The data files stay. For a host that is gone, run it with that host on any other one. Afterwards the host does not
/// count for quorum commit, and no sentinel lists its node or its sentinel. If the command is interrupted, run it again.
///
/// Without HOST, --sentinel names the sentinel that leaves. By default, that is 127.0.0.1:26379 if it replies, or else the one in
/// /etc/tanist/sentinel.conf.
#[derive(Args, Debug)]
pub struct Leave {
    /// Hosts that are gone, or single members that have stopped [default: this host]
    #[arg(value_name = "HOST[:PORT]", value_parser = HOST)]
    gone: Vec<String>,
    /// Port of the node that leaves [default: that in TANIST_TOPOLOGY, or 6379]
    #[arg(long, conflicts_with = "gone")]
    port: Option<u16>,
    /// How long to wait for each step; a bare number means seconds
    #[arg(long, value_name = "TIME", default_value = "60s", value_parser = duration::seconds)]
    timeout: Duration,
    #[command(flatten)]
    target: TargetOptions,
    #[arg(skip)]
    origin: Origin,
}

/// Who has decided that the hosts are gone.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Origin {
    #[default]
    Operator,
    /// It may restart them with their volumes, without running `join`.
    Orchestrator,
}

impl Leave {
    /// Whether the sentinels of the hosts are rejected if they return.
    fn excludes(&self) -> bool {
        !self.gone.is_empty() && self.origin == Origin::Operator
    }

    /// Returns when no member counts the host any more.
    pub fn execute(&self, directories: &dyn Directories) -> Result<()> {
        if !self.gone.is_empty() {
            return self.leave(&self.target.find(Fallback::Own(Kind::Sentinel), directories)?);
        }
        // The sentinel that is asked is stopped, so there must be no choice.
        let mut options = self.target.clone();
        match options.place.option() {
            None => {
                // The port of the sentinel on this host depends on TLS.
                environment::Group::for_command(&options.tls)?;
                options.place = Place::of_sentinel(&OwnSentinel::OnDefaultPort.find().to_string());
            }
            Some("--sentinel") => {}
            Some(option) => {
                bail!("{option} needs a HOST that is gone; --sentinel names the sentinel that leaves")
            }
        }
        let target = options.find_named()?;
        if target.members.len() > 1 {
            bail!("without a HOST that is gone, --sentinel must name only the sentinel that leaves");
        }
        self.leave(&target)
    }

    fn leave(&self, target: &Target) -> Result<()> {
        let sentinel = target.members.first().map_or("", |(_, address)| address);
        let file = match self.origin {
            Origin::Operator => JournalFile::of_port(Endpoint::parse(sentinel, 0)?.port),
            Origin::Orchestrator => JournalFile::NONE,
        };
        let (mut group, unfinished) = match (target.group(), file.read()) {
            (Err(_), Some(journal)) if self.gone.is_empty() && journal.is_of_this_host(target, sentinel) => {
                print_progress(format_args!("continuing to leave {}", journal.group));
                let members =
                    journal.sentinels.iter().map(|address| (Kind::Sentinel, address.clone())).collect();
                (
                    Target { members, name: Some(journal.group.clone()), ..target.clone() }.group()?,
                    Some(journal),
                )
            }
            (Err(error), _) => {
                if self.gone.is_empty() && local_node::is_gone(&error) {
                    print_stderr(
                        "warning: a node of a cluster leaves with `tanist cluster remove`. In a group, if the sentinel of this \
                         host cannot run, stop the node, and run `tanist leave HOST` on a host that stays",
                    );
                }
                return Err(error);
            }
            (Ok(group), _) => (group, None),
        };
        let _turn = self.await_turn(&mut group)?;
        let (mut remaining, departure) = match unfinished {
            Some(journal) => self.continue_on_this_host(&mut group, sentinel, &journal)?,
            None if self.gone.is_empty() => self.stop_this_host(&mut group, &file)?,
            None => self.find_gone(&mut group, &file)?,
        };
        let all = departure.listed();
        self.remove(&group, &mut remaining, &departure).with_context(|| {
            format!("not finished; run `{}`", group.access.suggest(&format!("leave {all}")))
        })?;
        file.remove();
        print_result(format_args!("removed from {}: {all}", group.name))?;
        if departure.may_return.get() {
            print_stderr(
                "warning: not all sentinels can exclude a removed host, so delete its files before its services start again. \
                 It would become a member again, and without quorum commit its old data could replace that of the group",
            );
        }
        let hosts =
            remaining.first_mut().and_then(|one| one.group(&group.name).ok()).map(|left| left.sentinels());
        if hosts.unwrap_or(remaining.len()) < 3 {
            print_stderr(format_args!(
                "warning: with fewer than three hosts, no failover is possible when one is lost. {}",
                group.access.invocation().add_host()
            ));
        }
        Ok(())
    }

    fn await_turn(&self, group: &mut Group) -> Result<Option<Turn>> {
        let mut turn = Turn::take(group)?;
        if turn.is_none() {
            print_progress(format_args!("waiting for another host that is leaving {}", group.name));
            self.retry(|| {
                turn = Turn::take(group)?;
                Ok(turn.is_none().then(|| "nothing was changed: another host is still leaving".to_owned()))
            })?;
        }
        Ok(turn)
    }

    /// Finds the members on the hosts that are gone, and checks that they are.
    fn find_gone(&self, group: &mut Group, file: &JournalFile) -> Result<(Vec<Remaining>, Departure)> {
        let gone: Vec<Endpoint> =
            self.gone.iter().map(|gone| Endpoint::parse(gone, 0)).collect::<Result<_>>()?;
        let is_gone = |member: &Endpoint| gone.iter().any(|gone| host::names(gone, member));
        let primary = group.primary()?;
        if is_gone(&primary) {
            bail!(
                "{primary} is the primary. If its host runs, run `{}` there; otherwise wait for the failover. If that \
                 address was mistyped, repeat `{}` on every host with the right ones",
                group.access.suggest_local("leave"),
                group.access.suggest_local("join HOST...")
            );
        }
        let (removed, others): (Vec<_>, Vec<_>) = group.listed("SENTINELS")?.into_iter().partition(is_gone);
        let addresses =
            [group.access.sentinel.clone()].into_iter().chain(others.iter().map(Endpoint::to_string));
        let (mut remaining, silent) = connect_all(group, addresses.collect())?;
        let mut departure = Departure::default();
        departure.find(&mut remaining, &group.name, |member| is_gone(&member.address))?;
        let all = group.observe(Depth::State)?;
        let info = working_primary(&all)?;
        for member in &info.members {
            if let Some(address) = member.address.clone().filter(is_gone) {
                departure.ids.push(member.id.clone());
                departure.subjects.extend(Removed::at(&address.host, address.port));
                departure.add(address);
            }
        }
        let earlier = file.read().filter(|journal| journal.group == group.name);
        earlier
            .iter()
            .flat_map(Journal::addresses)
            .filter(is_gone)
            .for_each(|address| departure.add(address));
        if departure.addresses.is_empty() {
            bail!(
                "{} has no member at {}; `{}` lists the members",
                group.name,
                self.gone.join(" "),
                group.access.suggest("status")
            );
        }
        absence::require(group, info, &Vec::from_iter(&departure.addresses))?;
        if info.members.is_empty() {
            require_no_rival(remaining.len(), &silent, removed.len())?;
        }
        require_commit(&group.name, info, &departure.ids)?;
        departure.silent = silent;
        file.write(&Journal::new(&group.name, &remaining, &departure, None));
        Ok((remaining, departure))
    }

    /// Repeats a step while it returns a reason to wait. At the time limit, that is the error.
    fn retry(&self, mut step: impl FnMut() -> Result<Option<String>>) -> Result<()> {
        let start = Instant::now();
        while let Some(reason) = step()? {
            if start.elapsed() > self.timeout {
                bail!(reason);
            }
            sleep(RETRY);
        }
        Ok(())
    }
}

/// Fails if the sentinel would refuse to change its lists.
fn require_permission(sentinel: &mut Client, address: &str) -> Result<()> {
    // No group has a comma in its name.
    match sentinel.request(&["SENTINEL", "RESET", ","]) {
        Err(e) if e.kind() == std::io::ErrorKind::PermissionDenied => {
            bail!("sentinel {address}: {e} {PASSWORD_HINT}{USER_HINT}")
        }
        result => result.map(drop).with_context(|| format!("sentinel {address}")),
    }
}

/// Connects to the sentinels that stay. Also returns the addresses of those that do not reply.
fn connect_all(group: &Group, addresses: Vec<String>) -> Result<(Vec<Remaining>, Vec<String>)> {
    let (mut all, mut silent) = (Vec::new(), Vec::new());
    for address in addresses {
        let Ok(mut client) = connect(&address, None) else {
            silent.push(address);
            continue;
        };
        group.sentinel_account.log_in(&mut client).with_context(|| format!("sentinel {address}"))?;
        require_permission(&mut client, &address)?;
        all.push(Remaining { address, client });
    }
    if all.is_empty() {
        bail!("no other sentinel of {} replies, so there is no group to leave", group.name);
    }
    Ok((all, silent))
}
