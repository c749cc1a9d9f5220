//! Recognizes, detaches and stops the node and the sentinel of the host that leaves.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tanist_client::{Account, Client, Value, sentinels};
use tanist_observation::Listing;
use tanist_protocol::Address;
use tanist_topology::Endpoint;
use tanist_topology::hosts::is_loopback;

use super::removal::Remaining;
use crate::host;
use crate::output::{print_progress, print_stderr};
use crate::target::Group;

/// The settings of the packaged proxy.
const PROXY_SETTINGS: &str = "/etc/default/tanist-proxy";

/// A running process on this host.
pub(super) struct Local {
    pub(super) client: Client,
    port: u16,
    pub(super) run_id: String,
    /// The id under which sentinels list it. That of a sentinel is in its file, so a clone has the same one.
    listed_id: String,
    /// The systemd service that runs it.
    service: Option<String>,
}

impl Local {
    pub(super) fn new(mut client: Client, port: u16) -> Result<Local> {
        let process = client.process().with_context(|| format!("the process on port {port}"))?;
        let (service, run_id) = (process.id.and_then(host::service_of), process.run_id);
        let listed_id = sentinels::id(&mut client).unwrap_or_else(|| run_id.clone());
        Ok(Local { client, port, run_id, listed_id, service })
    }

    /// Connects to the address, if a process other than this one replies there.
    pub(super) fn other_at(&self, address: &Endpoint, account: &Account) -> Option<Client> {
        let mut client = account.connect(&address.to_string()).ok()?;
        (client.process().ok()?.run_id != self.run_id).then_some(client)
    }

    /// Returns the sentinels that have the id of this one, because a host was cloned. The others list only one of them at a
    /// time, so they are also sought beside each node.
    pub(super) fn twins(&self, group: &mut Group, remaining: &mut [Remaining]) -> Result<Vec<Remaining>> {
        let nodes = [vec![group.primary()?], group.listed("REPLICAS")?].concat();
        let mut addresses: BTreeSet<Endpoint> =
            nodes.iter().map(|node| Endpoint::new(&node.host, self.port)).collect();
        for sentinel in remaining {
            let listed = sentinel.listed(&group.name)?;
            let same = listed.iter().filter(|member| member.run_id.as_ref() == Some(&self.listed_id));
            addresses.extend(same.map(|member| member.address.clone()));
        }
        let twin = |address: &Endpoint| {
            let mut client = self.other_at(address, &group.sentinel_account)?;
            (sentinels::id(&mut client)? == self.listed_id)
                .then(|| Remaining { address: address.to_string(), client })
        };
        Ok(addresses.iter().filter_map(twin).collect())
    }

    /// Whether a sentinel's description is that of this process.
    pub(super) fn is(&self, Listing { run_id, address, .. }: &Listing) -> bool {
        match run_id {
            Some(id) if *id == self.listed_id => true,
            // Members on loopback addresses can share a host and a port.
            Some(_) if is_loopback(&address.host) => false,
            _ => address.port == self.port && host::is_local(&address.host),
        }
    }

    /// Makes the node a replica of port 0 on the host of `primary`, so that it neither returns to the group nor accepts writes
    /// after a start. `join` recognizes the former group by that host.
    pub(super) fn detach(&mut self, primary: &Endpoint) -> Result<()> {
        if self.client.status()?.is_some() {
            let nowhere = Address { host: primary.host.clone(), port: 0 };
            self.client.request(&tanist_protocol::Request::Restore(Some(nowhere)).words())?;
        } else {
            self.client.request(&["REPLICAOF", &primary.host, "0"])?;
        }
        if self.client.process()?.config_file.is_some() {
            self.client.request(&["CONFIG", "REWRITE"]).context("CONFIG REWRITE")?;
        }
        // The node accepts the new role even if it cannot store it, and its state file overrides the configuration.
        if self.client.describe()?.has_disk_fault() {
            bail!("its disk is full or has failed, so its state file may still name the primary");
        }
        Ok(())
    }

    pub(super) fn disable(&self) -> Result<()> {
        self.service.as_ref().map_or(Ok(()), |service| host::systemctl(&["disable", "--quiet", service]))
    }

    /// Makes the sentinel forget a group.
    pub(super) fn remove(&mut self, group: &str) -> Result<()> {
        match sentinels::remove(&mut self.client, group) {
            // The change is in effect nevertheless.
            Err(e) if e.to_string().contains("Failed to save config") => print_stderr(format_args!(
                "warning: the sentinel cannot write its configuration file. Delete the lines of {group} there before it \
                 starts again"
            )),
            reply => drop(reply?),
        }
        Ok(())
    }

    /// Stops the process, even if it cannot save its data: the group has that.
    pub(super) fn stop(&mut self, limit: Duration) -> Result<()> {
        let port = self.port;
        self.client.set_timeout(Some(limit.max(Duration::from_secs(1))))?;
        if let Some(service) = &self.service {
            // This keeps systemd from restarting it. Only the command below reports a failure.
            host::systemctl(&["stop", "--no-block", service])?;
        }
        let mut reply = self.client.call(&["SHUTDOWN"]);
        if matches!(&reply, Ok(Value::Error(why)) if why.starts_with(b"ERR Errors trying to SHUTDOWN")) {
            print_stderr("warning: the node cannot save its data, and stops with outdated files");
            reply = self.client.call(&["SHUTDOWN", "FORCE"]);
        }
        // A process that shuts down closes the connection without a reply.
        match (reply, &self.service) {
            (Err(e), _) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::TimedOut) => {
                bail!("the process on port {port} has not stopped in time")
            }
            // The user may lack the permission for the command, which the signal does not need.
            (Ok(Value::Error(why)), Some(service)) if !host::stops_within(service, limit) => {
                bail!("{service} has not stopped in time: {}", String::from_utf8_lossy(&why))
            }
            (_, Some(service)) => host::systemctl(&["stop", service])?,
            (Ok(Value::Error(why)), None) => {
                bail!("the process on port {port} does not stop: {}", String::from_utf8_lossy(&why))
            }
            (_, None) => {
                print_progress(format_args!("stopped the process on port {port}; do not let it start again"))
            }
        }
        Ok(())
    }

    /// Warns if the packaged proxy depends on this sentinel.
    pub(super) fn warn_of_proxy(&self, remaining: &[Remaining]) {
        let runs =
            self.service.is_some() && host::systemctl(&["is-active", "--quiet", "tanist-proxy"]).is_ok();
        if runs && !names_other_host(&std::fs::read_to_string(PROXY_SETTINGS).unwrap_or_default()) {
            let others: Vec<&str> = remaining.iter().map(|other| other.address.as_str()).collect();
            print_stderr(format_args!(
                "warning: the proxy on this host has lost its sentinel, and will not follow the next failover. Stop the \
                 service tanist-proxy, or restart it with TANIST_SENTINELS=\"{}\" in {PROXY_SETTINGS}",
                others.join(" ")
            ));
        }
    }
}

/// Returns whether the settings of a proxy give it a sentinel on another host.
fn names_other_host(settings: &str) -> bool {
    let value = |name: &str| {
        settings.lines().rev().find_map(|line| line.trim().strip_prefix(name)?.strip_prefix('='))
    };
    let list = value("TANIST_SENTINELS").or_else(|| value("TANIST_NODES")).unwrap_or_default();
    let mut hosts = list.split([' ', ',', '"', '\'']).filter(|word| !word.is_empty());
    value("TANIST_TOPOLOGY").is_some()
        || hosts.any(|at| Endpoint::parse(at, 0).is_ok_and(|at| !host::is_local(&at.host)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proxy_needs_a_sentinel_on_another_host() {
        let lines = ["", "#TANIST_SENTINELS=192.0.2.1", "TANIST_SENTINELS=127.0.0.1:26379"];
        assert!(!lines.into_iter().any(names_other_host));
        assert!(names_other_host("OPTIONS=\nTANIST_SENTINELS=\"127.0.0.1 192.0.2.1\"\n"));
    }
}
