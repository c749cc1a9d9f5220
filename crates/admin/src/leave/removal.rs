//! Removes members that have stopped from quorum commit and from the lists of the sentinels and nodes.

use std::cell::Cell;
use std::thread::sleep;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tanist_client::{Client, sentinels};
use tanist_observation::{Listing, Monitored};
use tanist_protocol::{Address, MAX_WITNESSES, Removed, Request};
use tanist_topology::Endpoint;

use super::Leave;
use super::record::{subject_of, warn_of_old_lists};
use crate::exclusions::Exclusions;
use crate::host;
use crate::output::{print_progress, print_stderr};
use crate::suggest::for_shell;
use crate::target::Group;

/// After this time, a primary no longer takes a stopped sentinel for a possible witness.
const WITNESS_SILENCE: Duration = Duration::from_secs(3);

/// A sentinel that stays.
pub(super) struct Remaining {
    pub(super) address: String,
    pub(super) client: Client,
}

/// The members that leave.
#[derive(Default)]
pub(super) struct Departure {
    /// Nodes and sentinels, at the addresses under which sentinels list them.
    pub(super) addresses: Vec<Endpoint>,
    /// Their ids in quorum commit.
    pub(super) ids: Vec<String>,
    /// The same members, as the log of the group names them.
    pub(super) subjects: Vec<Removed>,
    /// The sentinels that stay, and do not reply.
    pub(super) silent: Vec<String>,
    /// Whether a remaining sentinel would accept the removed ones again.
    pub(super) may_return: Cell<bool>,
}

impl Leave {
    /// Removes stopped members from quorum commit and from the lists of the sentinels and nodes.
    pub(super) fn remove(
        &self,
        group: &Group,
        remaining: &mut [Remaining],
        departure: &Departure,
    ) -> Result<()> {
        let name = &group.name;
        for id in &departure.ids {
            self.retry(|| {
                let primary = remaining[0].group(name)?.primary.address;
                Ok(forget_member(group, &primary, id).unwrap_or_else(|e| Some(format!("{e:#}"))))
            })?;
        }
        // The primary lists a failed host for as long as its connection is open, and the sentinels would add it again.
        if let Some(sentinel) = remaining.first_mut() {
            // A failure is reported below.
            _ = forget_peers(group, &sentinel.group(name)?.primary.address, departure);
        }
        // A message that was on its way can add a member again, so the lists must be clean twice in a row.
        let mut was_clean = false;
        self.retry(|| {
            let mut open = None;
            for sentinel in &mut *remaining {
                for name in group_names(&mut sentinel.client, name)? {
                    open = self.forget(sentinel, &name, departure)?.or(open);
                }
            }
            let is_settled = std::mem::replace(&mut was_clean, open.is_none());
            Ok(open.or_else(|| (!is_settled).then(|| "the sentinels have not settled".to_owned())))
        })?;
        for sentinel in &mut *remaining {
            // The members are removed by now, so a repeated command would find nothing to do.
            let names = group_names(&mut sentinel.client, name)?;
            if let Err(why) = names.iter().try_for_each(|name| lower_quorum(sentinel, name)) {
                print_stderr(format_args!(
                    "warning: the sentinel {} may need more votes than the majority of the remaining ones ({why:#}). \
                     Check its quorum, and its disk",
                    sentinel.address
                ));
            }
        }
        if self.excludes() {
            self.keep_out(remaining, name, departure)?;
        }
        let mut unaware = departure.silent.clone();
        unaware.extend(remaining.iter_mut().filter_map(|one| (!one.save()).then(|| one.address.clone())));
        if !self.log_departure(group, remaining, departure)? {
            warn_of_old_lists(&unaware, &group.access);
        }
        let Some(sentinel) = remaining.first_mut() else { return Ok(()) };
        let monitored = sentinel.group(name)?;
        let nodes = sentinels::nodes(&mut sentinel.client, &monitored)?;
        if monitored.sentinels() < MAX_WITNESSES
            && let Err(why) = self.end_witnesses(group, &monitored.primary.address)
        {
            print_stderr(format_args!(
                "warning: the removed sentinel may still count as a witness ({why:#})"
            ));
        }
        for node in nodes {
            if let Err(why) = forget_peers(group, &node, departure) {
                for gone @ Endpoint { host, port } in &departure.addresses {
                    print_stderr(format_args!(
                        "warning: {node} may ask {gone} for its role after a restart ({why:#}). Send it `TANIST FORGET {host} {port}` later"
                    ));
                }
            }
        }
        Ok(())
    }

    /// Lets every sentinel reject the removed ones, and lets one of them renew the group.
    fn keep_out(&self, remaining: &mut [Remaining], name: &str, departure: &Departure) -> Result<()> {
        let descriptions: Vec<Monitored> =
            remaining.iter_mut().map(|one| one.group(name)).collect::<Result<_>>()?;
        let all = Exclusions::of(&descriptions);
        for (sentinel, description) in remaining.iter_mut().zip(&descriptions) {
            if all.assign(&mut sentinel.client, description).is_err() {
                departure.may_return.set(true);
            }
        }
        // A sentinel of an earlier version neither shows nor takes exclusions, and may be the only one that has them.
        let mut results = remaining.iter_mut().map(|sentinel| self.renew(sentinel, name));
        if let Some(Err(why)) = results.find(|renewed| !matches!(renewed, Ok(false))) {
            print_stderr(format_args!(
                "warning: the removed hosts could still elect a primary of their own ({why:#}). Send `SENTINEL RENEW {name}` \
                 to a sentinel later"
            ));
        }
        Ok(())
    }

    /// Moves the group to an epoch that the removed hosts will not reach with elections of their own. Returns whether this
    /// sentinel has seen a need for that.
    fn renew(&self, sentinel: &mut Remaining, name: &str) -> Result<bool> {
        let mut goal = None;
        self.retry(|| {
            let group = sentinel.group(name)?;
            if goal.is_some_and(|goal| group.epoch as i64 >= goal) {
                return Ok(None);
            }
            if group.is_failing_over() {
                return Ok(Some("the election has not ended".to_owned()));
            }
            let reply = sentinel.client.call(&["SENTINEL", "RENEW", name])?;
            let error = String::from_utf8_lossy(reply.as_error().unwrap_or_default());
            goal = goal.or(reply.as_int());
            let is_done = goal == Some(0) || is_unavailable(&error);
            Ok((!is_done).then(|| format!("the primary was not elected again. {error}")))
        })?;
        Ok(goal.is_some_and(|goal| goal > 0))
    }

    /// Lets the primary give up its witnesses. It would keep a missing one listed until another sentinel could replace it.
    fn end_witnesses(&self, group: &Group, primary: &Endpoint) -> Result<()> {
        const SETTING: &str = "quorum-commit-witnesses";
        let mut node = group.node_account.connect(&primary.to_string())?;
        let Some(quorum) = node.describe()?.quorum else { return Ok(()) };
        if quorum.witnesses == 0 || node.setting(SETTING)? != "yes" {
            return Ok(());
        }
        if quorum.in_sync < quorum.members.len() {
            bail!("the primary needs its witnesses while the other node is away");
        }
        // The process of a container handles its signals itself.
        if self.origin == super::Origin::Operator {
            let mut second = group.node_account.connect(&primary.to_string())?;
            crate::signals::on_stop(move || {
                let is_restored = second.request(&["CONFIG", "SET", SETTING, "yes"]).is_ok();
                let rest = if is_restored {
                    String::new()
                } else {
                    format!("; set {SETTING} to yes on the primary again")
                };
                crate::output::print_stderr(format_args!("tanist: interrupted{rest}"));
                std::process::exit(130);
            })?;
        }
        node.request(&["CONFIG", "SET", SETTING, "no"])?;
        let ended = self.retry(|| {
            let left = node.describe()?.quorum.map(|quorum| quorum.witnesses);
            Ok(left.filter(|left| *left > 0).map(|left| format!("{primary} still has {left} witnesses")))
        });
        sleep(WITNESS_SILENCE);
        node.request(&["CONFIG", "SET", SETTING, "yes"])?;
        ended
    }

    /// Removes the members from one sentinel. Returns what was left to do, if anything.
    fn forget(&self, sentinel: &mut Remaining, name: &str, departure: &Departure) -> Result<Option<String>> {
        let listed = sentinel.listed(name)?;

        let mut open = None;
        for member in listed.iter().map(|member| &member.address).filter(|member| departure.contains(member))
        {
            let mut send = |subcommand| -> Result<String> {
                let port = member.port.to_string();
                let reply = sentinel.client.call(&["SENTINEL", subcommand, name, &member.host, &port])?;
                Ok(String::from_utf8_lossy(reply.as_error().unwrap_or_default()).into_owned())
            };
            // A host that leaves by itself deletes its list of the group, and may join again under the same id.
            let mut error = send(if self.excludes() { "EXCLUDE" } else { "FORGET" })?;
            if self.excludes() && is_unavailable(&error) {
                departure.may_return.set(true);
                error = send("FORGET")?;
            }
            open = Some(format!("the sentinel {} still lists {member}. {error}", sentinel.address));
            if error.to_ascii_lowercase().contains("unknown") {
                self.reset(sentinel, name, departure)?;
                break;
            }
        }
        Ok(open)
    }

    /// For sentinels without `FORGET`: removes all members, and waits until those that stay are back. Until then, the sentinel
    /// would take too few votes for a majority, so only one at a time may be in that state.
    fn reset(&self, sentinel: &mut Remaining, name: &str, departure: &Departure) -> Result<()> {
        let count = |sentinel: &mut Remaining| -> Result<usize> {
            let stays = |member: &Listing| member.is_usable() && !departure.contains(&member.address);
            Ok(sentinel.listed(name)?.into_iter().filter(stays).count())
        };
        let before = count(sentinel)?;
        // The argument is a pattern.
        let pattern: String = name.chars().flat_map(|c| ['\\', c]).collect();
        sentinel.client.request(&["SENTINEL", "RESET", &pattern])?;
        self.retry(|| {
            let is_waiting = count(sentinel)? < before;
            Ok(is_waiting
                .then(|| format!("the sentinel {} has not found the others again", sentinel.address)))
        })
    }
}

impl Remaining {
    /// Returns whether the sentinel has saved its lists, and warns if not. It changes them even if it cannot write its file.
    fn save(&mut self) -> bool {
        let result = self.client.request(&["SENTINEL", "FLUSHCONFIG"]);
        let Some(why) = result.err().map(|e| e.to_string()).filter(|why| !is_unavailable(why)) else {
            return true;
        };
        print_stderr(format_args!(
            "warning: the sentinel {} has not saved the removal ({why}). Repair its disk, and send it `SENTINEL FLUSHCONFIG`",
            self.address
        ));
        false
    }

    pub(super) fn group(&mut self, name: &str) -> Result<Monitored> {
        sentinels::group(&mut self.client, name).with_context(|| format!("sentinel {}", self.address))
    }

    /// Returns the descriptions of the replicas and of the other sentinels.
    pub(super) fn listed(&mut self, name: &str) -> Result<Vec<Listing>> {
        let mut list = |kind| {
            sentinels::members(&mut self.client, kind, name)
                .with_context(|| format!("sentinel {}", self.address))
        };
        Ok([list("REPLICAS")?, list("SENTINELS")?].concat())
    }
}

impl Departure {
    /// Returns the addresses as arguments of the command.
    pub(super) fn listed(&self) -> String {
        self.addresses.iter().map(|at| for_shell(at.to_string().as_ref())).collect::<Vec<_>>().join(" ")
    }

    /// Adds the members that any sentinel lists and that leave.
    pub(super) fn find(
        &mut self,
        remaining: &mut [Remaining],
        name: &str,
        leaves: impl Fn(&Listing) -> bool,
    ) -> Result<()> {
        for sentinel in remaining {
            let mut listed = sentinel.listed(name)?;
            listed.insert(0, sentinel.group(name)?.primary);
            for member in listed.into_iter().filter(&leaves) {
                self.subjects.extend(subject_of(&member));
                self.add(member.address);
            }
        }
        Ok(())
    }

    pub(super) fn add(&mut self, address: Endpoint) {
        if !self.contains(&address) {
            self.addresses.push(address);
        }
    }

    fn contains(&self, member: &Endpoint) -> bool {
        self.addresses.iter().any(|address| host::is_same_member(address, member))
    }
}

/// Returns whether a sentinel lacks a subcommand, or the user the permission for it.
pub(super) fn is_unavailable(error: &str) -> bool {
    error.to_ascii_lowercase().contains("unknown") || error.starts_with("NOPERM")
}

/// Removes a member of quorum commit. Returns why that is not complete yet, if so.
fn forget_member(group: &Group, primary: &Endpoint, id: &str) -> Result<Option<String>> {
    let mut client = group.node_account.connect(&primary.to_string())?;
    let info = client.describe()?;
    if info.is_replica {
        return Ok(Some(format!("{primary} is not the primary")));
    }
    if info.members.iter().any(|member| member.id == id) {
        client.request(&Request::Forget(id.parse()?).words())?;
        return Ok(Some(format!("{primary} still counts the node {id}")));
    }
    // With quorum commit, this reply waits until the whole log is committed, and with it the change.
    client.request(&["DBSIZE"])?;
    Ok(None)
}

/// Removes the members from those that a node asks for its role after a restart, and closes their connections to it.
fn forget_peers(group: &Group, node: &Endpoint, departure: &Departure) -> Result<()> {
    let mut client = group.node_account.connect(&node.to_string())?;
    // Redis and Valkey have no such list.
    if client.status()?.is_some() {
        for gone in &departure.addresses {
            let address = Address { host: gone.host.clone(), port: gone.port };
            client.request(&Request::ForgetPeer(address).words())?;
        }
    }
    Ok(())
}

/// Lowers a quorum that is more than the majority of the remaining sentinels.
fn lower_quorum(sentinel: &mut Remaining, name: &str) -> Result<()> {
    let group = sentinel.group(name)?;
    let majority = tanist_topology::majority(group.sentinels());
    if group.quorum > majority {
        sentinel.client.request(&["SENTINEL", "SET", name, "quorum", &majority.to_string()])?;
        print_progress(format_args!("the quorum of the sentinel {} is {majority} now", sentinel.address));
    }
    Ok(())
}

/// Returns this name of a group, and the others under which the sentinel monitors any of its nodes.
pub(super) fn group_names(sentinel: &mut Client, name: &str) -> Result<Vec<String>> {
    let (own, others): (Vec<_>, Vec<_>) =
        sentinels::groups(sentinel)?.into_iter().partition(|group| group.name == name);
    let mut names = vec![name.to_owned()];
    for (own, other) in own.iter().cycle().zip(&others) {
        let (ours, theirs) = (sentinels::nodes(sentinel, own)?, sentinels::nodes(sentinel, other)?);
        if ours.iter().any(|node| theirs.iter().any(|other| host::is_same_member(node, other))) {
            names.push(other.name.clone());
        }
    }
    Ok(names)
}
