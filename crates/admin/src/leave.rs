//! `tanist leave`: removes a host from its group for good.
//!
//! The order matters. The members stop first, or they would be added again. Then the primary stops counting the node, and
//! only then the sentinels, which would otherwise find it again in the primary's list of members.

use std::io::ErrorKind;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Args;
use tanist_protocol::Address;
use tanist_topology::{Endpoint, Kind};

use crate::account::Users;
use crate::client::{Client, Fields, Lookup, TlsOptions, Value, fields, text};
use crate::diagnosis::{QuorumMember, has_disk_fault};
use crate::output::{print_progress, print_result, print_stderr};
use crate::remote::{Group, Target, connect, resolve, with_sentinel_port};
use crate::sentinels::{self, PASSWORD_HINT, USER_HINT};
use crate::suggest::Access;
use crate::switchover::Request;
use crate::{environment, host, local_node};

/// Pause between two attempts.
const RETRY: Duration = Duration::from_millis(100);

/// Remove a host from its group for good
///
/// On the host that leaves, run it without arguments: it moves the primary away, and stops and disables the node and the
/// sentinel. The data files stay. For a host that is gone, run it with that host on any other one. Afterwards the host does not
/// count for quorum commit, and no sentinel lists its node or its sentinel.
#[derive(Args, Debug)]
pub struct Leave {
    /// Hosts that are gone, or single members that have stopped [default: this host]
    #[arg(value_name = "HOST[:PORT]")]
    gone: Vec<String>,
    /// A sentinel of the group; without HOST, the one that leaves. Passwords are read as for 'tanist status'
    #[arg(long, value_name = "HOST:PORT", default_value = "127.0.0.1:26379", value_parser = with_sentinel_port)]
    sentinel: String,
    /// Name of the group, if the sentinel has several
    #[arg(long)]
    name: Option<String>,
    /// Port of the node that leaves [default: that in TANIST_TOPOLOGY, or 6379]
    #[arg(long, conflicts_with = "gone")]
    port: Option<u16>,
    /// How long to wait for each step, in seconds
    #[arg(long, default_value_t = 60)]
    timeout: u64,
    #[command(flatten)]
    users: Users,
    #[command(flatten)]
    tls: TlsOptions,
}

/// A running process on this host.
struct Local {
    client: Client,
    port: u16,
    run_id: String,
    /// The systemd service that runs it.
    service: Option<String>,
}

/// A sentinel that stays.
struct Remaining {
    address: String,
    client: Client,
}

/// The members that leave.
#[derive(Default)]
struct Departure {
    /// Nodes and sentinels, at the addresses under which sentinels list them.
    addresses: Vec<Endpoint>,
    /// Their ids in quorum commit.
    ids: Vec<String>,
}

impl Leave {
    /// Returns when no member counts the host any more.
    pub fn execute(&self) -> Result<()> {
        let mut group =
            Target::new(&self.sentinel, self.name.clone(), self.tls.clone()).group_as(&self.users)?;
        let (mut remaining, departure) =
            if self.gone.is_empty() { self.stop_this_host(&mut group)? } else { self.find_gone(&mut group)? };
        let all = departure.addresses.iter().map(Endpoint::to_string).collect::<Vec<_>>().join(" ");
        // The sentinel of this host may have stopped.
        if let Some(other) = remaining.first() {
            group.access.sentinel.clone_from(&other.address);
        }
        self.remove(&group, &mut remaining, &departure).with_context(|| {
            format!("not finished; run `{}`", group.access.suggest(&format!("leave {all}")))
        })?;
        print_result(format_args!("removed from {}: {all}", group.name))?;
        if remaining.len() < 3 {
            print_stderr(format_args!(
                "warning: with fewer than three hosts, no failover is possible when one is lost. {}",
                group.access.add_host()
            ));
        }
        Ok(())
    }

    /// Checks that the host can leave, and then stops its members.
    fn stop_this_host(&self, group: &mut Group) -> Result<(Vec<Remaining>, Departure)> {
        let own = resolve(&self.sentinel)?;
        if !host::is_local(&own.ip().to_string()) {
            bail!(
                "{own} is not on this host. Run `{}` on the host that leaves, or name a host that is gone",
                group.access.suggest_local("leave")
            );
        }
        let port =
            self.port.map_or_else(|| environment::Group::for_client().map(|g| g.port(Kind::Node)), Ok)?;
        let mut sentinel = Local::new(group.sentinel_account.connect(&self.sentinel)?, own.port())?;
        require_permission(&mut sentinel.client, &self.sentinel)?;
        let node =
            local_node::find(port, &group.node_account).and_then(|(_, client)| Local::new(client, port));
        let mut node = node.with_context(|| {
            let leave = group.access.suggest_local("leave HOST");
            format!(
                "if the node cannot run any more, stop the sentinel and run `{leave}` on a host that stays"
            )
        })?;
        let others = group.listed("SENTINELS")?.iter().map(Endpoint::to_string).collect();
        let (mut remaining, silent) = connect_all(group, others)?;
        let mut departure = Departure::default();
        departure.find(&mut remaining, &group.name, |member| node.is(member) || sentinel.is(member))?;
        let is_primary = node.is(&group.describe()?);
        if !is_primary && !departure.addresses.iter().any(|address| address.port == port) {
            bail!(
                "the node on port {port} does not belong to {}; choose another one with --port",
                group.name
            );
        }
        let id = node.client.status()?.map(|status| status.node_id.to_string());
        let members = quorum_members(group)?;
        departure.ids.extend(id.filter(|id| members.iter().any(|member| member.id == *id)));
        require_replicas(group, &mut node.client, is_primary)?;
        require_majority(group, &members, &departure.ids)?;
        require_sentinels(remaining.len(), &silent, &group.access)?;
        warn_of_silent(&silent, &group.access);

        if is_primary {
            let (primary, _) = group.switch_over(self.limit(), Request::Plain)?;
            print_progress(format_args!("{primary} is the primary now"));
            // This host's sentinel has led the switchover, and must stay until the replicas have moved.
            self.retry(|| {
                let moving =
                    group.status()?.nodes.into_iter().find(|node| node.is_up && !node.note.is_empty());
                Ok(moving.map(|node| format!("{}: {}; nothing was stopped", node.address, node.note)))
            })?;
        }
        let has_other_groups = sentinels::groups(&mut sentinel.client)?.len() > 1;
        node.disable()?;
        if !has_other_groups {
            sentinel.disable()?;
        }
        // The others must have the new primary from this sentinel before it stops sending it.
        let primary = group.primary()?;
        for other in &mut remaining {
            self.retry(|| {
                let named = fields(&other.client.request(&["SENTINEL", "MASTER", &group.name])?);
                let is_old = node.is(&named);
                Ok(is_old.then(|| format!("the sentinel {} does not name {primary} yet", other.address)))
            })?;
        }
        sentinel.client.request(&["SENTINEL", "REMOVE", &group.name])?;
        if !has_other_groups {
            sentinel.stop()?;
        }
        // This comes last, because the other sentinels would redirect a node that keeps running.
        if let Err(e) = node.detach(&primary) {
            print_stderr(format_args!(
                "warning: the node may return to {} when it starts again: {e:#}. To prevent that, delete the .state file in \
                 its dir before that start, and make `replicaof {} 0` the last line of its configuration file",
                group.name, primary.host
            ));
        }
        node.stop()?;
        Ok((remaining, departure))
    }

    /// Finds the members on the hosts that are gone, and checks that they are.
    fn find_gone(&self, group: &mut Group) -> Result<(Vec<Remaining>, Departure)> {
        let gone: Vec<Endpoint> =
            self.gone.iter().map(|gone| Endpoint::parse(gone, 0)).collect::<Result<_>>()?;
        let is_at = |gone: &Endpoint, member: &Endpoint| {
            [0, member.port].contains(&gone.port) && host::is_same(&gone.host, &member.host)
        };
        let is_gone = |member: &Endpoint| gone.iter().any(|gone| is_at(gone, member));
        let primary = group.primary()?;
        if is_gone(&primary) {
            bail!(
                "{primary} is the primary. If its host runs, run `{}` there; otherwise wait for the failover. If that \
                 address was mistyped, repeat `{}` on every host with the right ones",
                group.access.suggest_local("leave"),
                group.access.suggest_local("join HOST...")
            );
        }
        let others = group.listed("SENTINELS")?.into_iter().filter(|sentinel| !is_gone(sentinel));
        let addresses = [self.sentinel.clone()].into_iter().chain(others.map(|other| other.to_string()));
        let (mut remaining, silent) = connect_all(group, addresses.collect())?;
        warn_of_silent(&silent, &group.access);
        let mut departure = Departure::default();
        departure.find(&mut remaining, &group.name, |member| {
            sentinels::endpoint(member).is_some_and(|at| is_gone(&at))
        })?;
        for member in quorum_members(group)? {
            if let Some(address) = member.address.filter(is_gone) {
                departure.ids.push(member.id);
                departure.add(address);
            }
        }
        if departure.addresses.is_empty() {
            bail!(
                "{} has no member at {}; `{}` lists the members",
                group.name,
                self.gone.join(" "),
                group.access.suggest("status")
            );
        }
        for address in &departure.addresses {
            if connect(&address.to_string(), None).is_ok_and(|mut client| client.call(&["PING"]).is_ok()) {
                bail!(
                    "{address} still runs, and would be added again. Run `{}` on that host, or stop it first",
                    group.access.suggest_local("leave")
                );
            }
        }
        Ok((remaining, departure))
    }

    /// Removes stopped members from quorum commit and from the lists of the sentinels.
    fn remove(&self, group: &Group, remaining: &mut [Remaining], departure: &Departure) -> Result<()> {
        let name = &group.name;
        for id in &departure.ids {
            self.retry(|| {
                let named = fields(&remaining[0].client.request(&["SENTINEL", "MASTER", name])?);
                let primary = sentinels::endpoint(&named).context("the sentinel names no primary")?;
                Ok(forget_member(group, &primary, id).unwrap_or_else(|e| Some(format!("{e:#}"))))
            })?;
        }
        // A message that was on its way can add a member again, so the lists must be clean twice in a row.
        let mut was_clean = false;
        self.retry(|| {
            let mut open = None;
            for sentinel in &mut *remaining {
                open = self.forget(sentinel, name, departure)?.or(open);
            }
            let is_settled = std::mem::replace(&mut was_clean, open.is_none());
            Ok(open.or_else(|| (!is_settled).then(|| "the sentinels have not settled".to_owned())))
        })?;
        remaining.iter_mut().try_for_each(|sentinel| lower_quorum(sentinel, name))
    }

    /// Removes the members from one sentinel. Returns what was left to do, if anything.
    fn forget(&self, sentinel: &mut Remaining, name: &str, departure: &Departure) -> Result<Option<String>> {
        let listed = sentinel.listed(name)?;
        let listed: Vec<Endpoint> = listed.iter().filter_map(sentinels::endpoint).collect();
        let mut open = None;
        for member in listed.iter().filter(|member| departure.contains(member)) {
            let reply = sentinel.client.call(&[
                "SENTINEL",
                "FORGET",
                name,
                &member.host,
                &member.port.to_string(),
            ])?;
            let error = reply.as_error().map(String::from_utf8_lossy).unwrap_or_default();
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
            let stays = |member: &Fields| {
                !member.text("flags").contains("disconnected")
                    && !member.text("flags").contains("s_down")
                    && sentinels::endpoint(member).is_some_and(|at| !departure.contains(&at))
            };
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

    fn limit(&self) -> Duration {
        Duration::from_secs(self.timeout)
    }

    /// Repeats a step while it returns a reason to wait. At the time limit, that is the error.
    fn retry(&self, mut step: impl FnMut() -> Result<Option<String>>) -> Result<()> {
        let start = Instant::now();
        while let Some(reason) = step()? {
            if start.elapsed() > self.limit() {
                bail!(reason);
            }
            sleep(RETRY);
        }
        Ok(())
    }
}

impl Local {
    fn new(mut client: Client, port: u16) -> Result<Local> {
        let info = client.info("server").with_context(|| format!("the process on port {port}"))?;
        let service = info.text("process_id").parse().ok().and_then(host::service_of);
        // Sentinels list each other by the id in their files.
        let own_id = client.request(&["SENTINEL", "MYID"]).ok().as_ref().and_then(text);
        let run_id = own_id.unwrap_or_else(|| info.text("run_id").to_owned());
        Ok(Local { client, port, run_id, service })
    }

    /// Whether a sentinel's description is that of this process.
    fn is(&self, member: &Fields) -> bool {
        let is_here = |at: Endpoint| at.port == self.port && host::is_local(&at.host);
        match member.text("runid") {
            id if id == self.run_id => true,
            // Members on loopback addresses can share a host and a port.
            id if !id.is_empty() && host::is_loopback(member.text("ip")) => false,
            _ => sentinels::endpoint(member).is_some_and(is_here),
        }
    }

    /// Makes the node a replica of port 0 on the host of `primary`, so that it neither returns to the group nor accepts writes
    /// after a start. `join` recognizes the former group by that host.
    fn detach(&mut self, primary: &Endpoint) -> Result<()> {
        if self.client.status()?.is_some() {
            let nowhere = Address { host: primary.host.clone(), port: 0 };
            self.client.request(&tanist_protocol::Request::Restore(Some(nowhere)).words())?;
        } else {
            self.client.request(&["REPLICAOF", &primary.host, "0"])?;
        }
        if !self.client.info("server")?.text("config_file").is_empty() {
            self.client.request(&["CONFIG", "REWRITE"]).context("CONFIG REWRITE")?;
        }
        // The node accepts the new role even if it cannot store it, and its state file overrides the configuration.
        if has_disk_fault(&self.client.info("default")?) {
            bail!("its disk is full or has failed, so its state file may still name the primary");
        }
        Ok(())
    }

    fn disable(&self) -> Result<()> {
        self.service.as_ref().map_or(Ok(()), |service| host::systemctl(&["disable", "--quiet", service]))
    }

    fn stop(&mut self) -> Result<()> {
        if let Some(service) = &self.service {
            return host::systemctl(&["stop", service]);
        }
        self.client.set_timeout(None)?;
        // A process that shuts down closes the connection without a reply.
        if let Ok(Value::Error(why)) = self.client.call(&["SHUTDOWN"]) {
            bail!("the process on port {} does not stop: {}", self.port, String::from_utf8_lossy(&why));
        }
        print_progress(format_args!("stopped the process on port {}; do not let it start again", self.port));
        Ok(())
    }
}

impl Remaining {
    /// Returns the descriptions of the replicas and of the other sentinels.
    fn listed(&mut self, name: &str) -> Result<Vec<Fields>> {
        let mut list = |kind| {
            sentinels::members(&mut self.client, kind, name)
                .with_context(|| format!("sentinel {}", self.address))
        };
        Ok([list("REPLICAS")?, list("SENTINELS")?].concat())
    }
}

impl Departure {
    /// Adds the members that any sentinel lists and that leave.
    fn find(
        &mut self,
        remaining: &mut [Remaining],
        name: &str,
        leaves: impl Fn(&Fields) -> bool,
    ) -> Result<()> {
        for sentinel in remaining {
            let mut listed = sentinel.listed(name)?;
            listed.insert(0, fields(&sentinel.client.request(&["SENTINEL", "MASTER", name])?));
            let leaving = listed.iter().filter(|member| leaves(member));
            leaving.filter_map(sentinels::endpoint).for_each(|address| self.add(address));
        }
        Ok(())
    }

    fn add(&mut self, address: Endpoint) {
        if !self.contains(&address) {
            self.addresses.push(address);
        }
    }

    fn contains(&self, member: &Endpoint) -> bool {
        self.addresses.iter().any(|address| host::is_same_member(address, member))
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

fn warn_of_silent(silent: &[String], access: &Access) {
    for address in silent {
        print_stderr(format_args!(
            "warning: the sentinel {address} does not reply and will keep its list; when it is back, run \
             `{}` with the address of the host that has left",
            Access { sentinel: address.clone(), ..access.clone() }.suggest("leave HOST")
        ));
    }
}

/// Fails unless the sentinels that stay and reply are a majority of all that stay. They then also reach the quorum, because
/// [`lower_quorum`] limits it to that majority.
fn require_sentinels(replying: usize, silent: &[String], access: &Access) -> Result<()> {
    let all = replying + silent.len();
    if replying <= all / 2 {
        bail!(
            "without this host, only {replying} of the {all} remaining sentinels would reply, which is no majority: clients \
             could not find the primary, and no failover would be possible. First start {}, or remove a host that is gone \
             for good with `{}`",
            silent.join(" and "),
            access.suggest("leave HOST")
        );
    }
    Ok(())
}

/// Fails if the sentinel would refuse to change its lists.
fn require_permission(sentinel: &mut Client, address: &str) -> Result<()> {
    // No group has a comma in its name.
    match sentinel.request(&["SENTINEL", "RESET", ","]) {
        Err(e) if e.kind() == ErrorKind::PermissionDenied => {
            bail!("sentinel {address}: {e} {PASSWORD_HINT}{USER_HINT}")
        }
        result => result.map(drop).with_context(|| format!("sentinel {address}")),
    }
}

/// Returns the members of quorum commit; none if the group does not use it.
fn quorum_members(group: &mut Group) -> Result<Vec<QuorumMember>> {
    let primary = group.primary()?.to_string();
    let info = group.node_account.connect(&primary)?.info("replication");
    Ok(QuorumMember::all(&info.with_context(|| format!("the primary {primary}"))?))
}

/// Fails if the primary would have fewer replicas than `min-replicas-to-write` without this node.
fn require_replicas(group: &mut Group, node: &mut Client, is_primary: bool) -> Result<()> {
    if !is_primary && node.info("replication")?.text("master_link_status") != "up" {
        return Ok(());
    }
    let primary = group.primary()?;
    let info = group.node_account.connect(&primary.to_string())?.info("replication")?;
    let left = info.values().filter(|line| line.contains(",state=online,offset=")).count().saturating_sub(1);
    // Any replica can replace a primary that leaves.
    for address in if is_primary { group.listed("REPLICAS")? } else { vec![primary] } {
        let Ok(mut client) = group.node_account.connect(&address.to_string()) else { continue };
        let config = fields(&client.call(&["CONFIG", "GET", "min-replicas-*"])?);
        let needed = config.number("min-replicas-to-write");
        if needed > left && config.number("min-replicas-max-lag") > 0 {
            bail!(
                "without this node, the primary would refuse all writes: {address} has `min-replicas-to-write {needed}`, and the \
                 number of replicas would be {left}. First add a host, or send `CONFIG SET min-replicas-to-write {left}` to each \
                 node"
            );
        }
    }
    Ok(())
}

/// Fails if writes would stop as soon as these nodes do.
fn require_majority(group: &Group, members: &[QuorumMember], leaving: &[String]) -> Result<()> {
    if leaving.is_empty() {
        return Ok(());
    }
    let connected = || members.iter().filter(|member| !member.is_lost && !leaving.contains(&member.id));
    let staying = connected().count();
    if staying <= members.len() / 2 {
        bail!(
            "without this node, only {staying} of the {} members of quorum commit would be connected, which is no majority. \
             First add a host, bring back or remove a lost one, or send `CONFIG SET quorum-commit no` to the primary",
            members.len()
        );
    }
    let is_faulty = |address: &String| {
        let info = group.node_account.connect(address).and_then(|mut node| Ok(node.info("default")?));
        info.is_ok_and(|info| has_disk_fault(&info))
    };
    let addresses = connected().filter_map(|member| member.address.as_ref().map(Endpoint::to_string));
    let faulty: Vec<String> = addresses.filter(is_faulty).collect();
    let working = staying - faulty.len();
    if working <= members.len() / 2 {
        bail!(
            "without this node, only {working} of the {} members of quorum commit could write their files, which is no \
             majority. First repair the disk of {}, or add a host",
            members.len(),
            faulty.join(" and ")
        );
    }
    Ok(())
}

/// Removes a member of quorum commit. Returns why that is not complete yet, if so.
fn forget_member(group: &Group, primary: &Endpoint, id: &str) -> Result<Option<String>> {
    let mut client = group.node_account.connect(&primary.to_string())?;
    let info = client.info("replication")?;
    if info.text("role") != "master" {
        return Ok(Some(format!("{primary} is not the primary")));
    }
    if QuorumMember::all(&info).iter().any(|member| member.id == id) {
        client.request(&tanist_protocol::Request::Forget(id.parse()?).words())?;
        return Ok(Some(format!("{primary} still counts the node {id}")));
    }
    // With quorum commit, this reply waits until the whole log is committed, and with it the change.
    client.request(&["DBSIZE"])?;
    Ok(None)
}

/// Lowers a quorum that is more than the majority of the remaining sentinels.
fn lower_quorum(sentinel: &mut Remaining, name: &str) -> Result<()> {
    let group = fields(&sentinel.client.request(&["SENTINEL", "MASTER", name])?);
    let all = group.number("num-other-sentinels") + 1;
    let majority = all / 2 + 1;
    if group.number("quorum") > majority {
        sentinel.client.request(&["SENTINEL", "SET", name, "quorum", &majority.to_string()])?;
        print_progress(format_args!("the quorum of the sentinel {} is {majority} now", sentinel.address));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentinels_that_stay_and_reply_must_be_a_majority() {
        let check = |replying, silent| {
            require_sentinels(replying, &vec!["h:1".to_owned(); silent], &Access::default())
        };
        for (replying, silent, may_leave) in
            [(1, 0, true), (2, 1, true), (3, 1, true), (1, 1, false), (2, 2, false)]
        {
            assert_eq!(check(replying, silent).is_ok(), may_leave, "{replying} reply, {silent} do not");
        }
        assert!(check(1, 1).unwrap_err().to_string().contains("First start h:1,"));
    }
}
