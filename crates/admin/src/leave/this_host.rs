//! Checks that this host can leave, and stops its node and its sentinel.

use anyhow::{Context, Result, bail};
use tanist_advice::changes::departure::{
    require_majority, require_replicas, require_sentinels, require_stored_copy, working_primary,
};
use tanist_advice::health::group_status;
use tanist_client::{resolve, sentinels};
use tanist_observation::{Listing, QuorumMember};
use tanist_topology::{Endpoint, Kind};

use super::journal::{Journal, JournalFile, Processes};
use super::local::Local;
use super::removal::{self, Departure, Remaining};
use super::{Leave, connect_all, require_permission};
use crate::observe::Depth;
use crate::output::{print_progress, print_stderr};
use crate::switchover::Request;
use crate::target::Group;
use crate::{environment, host, local_node};

impl Leave {
    /// Checks that the host can leave, and then stops its members.
    pub(super) fn stop_this_host(
        &self,
        group: &mut Group,
        file: &JournalFile,
    ) -> Result<(Vec<Remaining>, Departure)> {
        let address = group.access.sentinel.clone();
        let own = resolve(&address)?;
        if !host::is_local(&own.ip().to_string()) {
            bail!(
                "{own} is not on this host. Run `{}` on the host that leaves, or name a host that is gone",
                group.access.suggest_local("leave")
            );
        }
        let port =
            self.port.map_or_else(|| environment::Group::for_client().map(|g| g.port(Kind::Node)), Ok)?;
        let mut sentinel = Local::new(group.sentinel_account.connect(&address)?, own.port())?;
        require_permission(&mut sentinel.client, &address)?;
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
        // The entry of a shared id stays, and gets the address of the twin from its next message.
        let twins = sentinel.twins(group, &mut remaining)?;
        let leaves = |member: &_| node.is(member) || twins.is_empty() && sentinel.is(member);
        let mut departure = Departure::default();
        departure.find(&mut remaining, &group.name, leaves)?;
        remaining.extend(twins);
        let is_primary = node.is(&group.describe()?.primary);
        if !is_primary && !departure.addresses.iter().any(|address| address.port == port) {
            bail!(
                "the node on port {port} does not belong to {}; choose another one with --port",
                group.name
            );
        }
        let id = node.client.status()?.map(|status| status.node_id.to_string());
        let all = group.observe(Depth::Settings)?;
        let members = &working_primary(&all)?.members;
        let is_twin = |at: &Endpoint| node.other_at(at, &group.node_account).is_some();
        let is_own = |member: &&QuorumMember| {
            Some(&member.id) == id.as_ref()
                && (member.is_lost || !member.address.as_ref().is_some_and(is_twin))
        };
        departure.ids.extend(members.iter().find(is_own).map(|member| member.id.clone()));
        require_replicas(&all, &node.client.describe()?)?;
        require_majority(&all, &departure.ids)?;
        require_sentinels(remaining.len(), &silent, &all.invocation)?;
        self.retry(|| Ok(require_stored_copy(&group.observe(Depth::State)?, &node.client.describe()?)?))?;
        departure.silent = silent;

        if is_primary {
            let (primary, _) = group.switch_over(self.timeout, Request::Plain)?;
            print_progress(format_args!("{primary} is the primary now"));
            // This host's sentinel has led the switchover, and must stay until the replicas have moved.
            self.retry(|| {
                let moving = group_status(&group.observe(Depth::State)?)
                    .nodes
                    .into_iter()
                    .find(|node| node.is_up && !node.note.is_empty());
                Ok(moving.map(|node| format!("{}: {}; nothing was stopped", node.address, node.note)))
            })?;
        }
        // The others must have the new primary from this sentinel before it stops sending it.
        let primary = group.primary()?;
        for other in &mut remaining {
            self.retry(|| {
                let is_old = node.is(&other.group(&group.name)?.primary);
                Ok(is_old.then(|| format!("the sentinel {} does not name {primary} yet", other.address)))
            })?;
        }
        // The waits may have been long. After this point, the node stops even if it cannot save its data.
        working_primary(&group.observe(Depth::State)?)?;
        let own = Processes {
            node_port: port,
            node_run_id: node.run_id.clone(),
            sentinel_run_id: sentinel.run_id.clone(),
        };
        file.write(&Journal::new(&group.name, &remaining, &departure, Some(own)));
        node.disable()?;
        let names = removal::group_names(&mut sentinel.client, &group.name)?;
        // The first name comes last, because a repetition finds the others through it.
        names.iter().rev().try_for_each(|name| sentinel.remove(name))?;
        sentinel.warn_of_proxy(&remaining);
        if let Some(other) = remaining.first() {
            group.access.sentinel.clone_from(&other.address);
        }
        self.stop_sentinel(sentinel)?;
        self.stop_node(group, node, &primary, &departure)?;
        Ok((remaining, departure))
    }

    /// Stops the processes that an interrupted command has left running. `sentinel` is the address of the host's sentinel.
    pub(super) fn continue_on_this_host(
        &self,
        group: &mut Group,
        sentinel: &str,
        journal: &Journal,
    ) -> Result<(Vec<Remaining>, Departure)> {
        let (mut remaining, silent) = connect_all(group, journal.sentinels.clone())?;
        let mut departure = Departure { ids: journal.ids.clone(), silent, ..Departure::default() };
        journal.addresses().for_each(|address| departure.add(address));
        let leaves = |member: &Listing| journal.addresses().any(|address| address == member.address);
        departure.find(&mut remaining, &group.name, leaves)?;
        let (sentinel, node) = journal.processes(&group.node_account, &group.sentinel_account, sentinel);
        sentinel.map_or(Ok(()), |sentinel| self.stop_sentinel(sentinel))?;
        if let Some(node) = node {
            // Other members may have failed since the checks.
            require_majority(&group.observe(Depth::Settings)?, &departure.ids)?;
            let primary = group.primary()?;
            self.stop_node(group, node, &primary, &departure)?;
        }
        Ok((remaining, departure))
    }

    /// Stops the sentinel of this host, unless it has other groups.
    fn stop_sentinel(&self, mut sentinel: Local) -> Result<()> {
        if sentinels::groups(&mut sentinel.client)?.is_empty() {
            sentinel.disable()?;
            sentinel.stop(self.timeout)?;
        }
        Ok(())
    }

    fn stop_node(
        &self,
        group: &Group,
        mut node: Local,
        primary: &Endpoint,
        departure: &Departure,
    ) -> Result<()> {
        if node.client.status()?.is_some_and(|status| status.role == tanist_protocol::NodeRole::Primary) {
            let (failover, leave) = (
                group.access.suggest("failover"),
                group.access.suggest(&format!("leave {}", departure.listed())),
            );
            bail!(
                "not finished: the node has just become the primary. Run `{failover}`, stop the node, and run `{leave}`"
            );
        }
        // This comes last, because the other sentinels would redirect a node that keeps running.
        if let Err(e) = node.detach(primary) {
            print_stderr(format_args!(
                "warning: the node may return to {} when it starts again: {e:#}. To prevent that, delete the .state file in \
                 its dir before that start, and make `replicaof {} 0` the last line of its configuration file",
                group.name, primary.host
            ));
        }
        node.stop(self.timeout).with_context(|| {
            let leave = group.access.suggest(&format!("leave {}", departure.listed()));
            format!("not finished; when the node has stopped, run `{leave}`")
        })
    }
}
