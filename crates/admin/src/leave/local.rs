//! Recognizes, detaches and stops the node and the sentinel of the host that leaves.

use std::collections::BTreeSet;

use anyhow::{Context, Result, bail};
use tanist_protocol::Address;
use tanist_topology::Endpoint;

use super::removal::Remaining;
use crate::account::Account;
use crate::client::{Client, Fields, Lookup, Value};
use crate::diagnosis::has_disk_fault;
use crate::output::print_progress;
use crate::remote::Group;
use crate::{host, sentinels};

/// A running process on this host.
pub(super) struct Local {
    pub(super) client: Client,
    port: u16,
    run_id: String,
    /// The id under which sentinels list it. That of a sentinel is in its file, so a clone has the same one.
    listed_id: String,
    /// The systemd service that runs it.
    service: Option<String>,
}

impl Local {
    pub(super) fn new(mut client: Client, port: u16) -> Result<Local> {
        let info = client.info("server").with_context(|| format!("the process on port {port}"))?;
        let service = info.text("process_id").parse().ok().and_then(host::service_of);
        let run_id = info.text("run_id").to_owned();
        let listed_id = sentinels::id(&mut client).unwrap_or_else(|| run_id.clone());
        Ok(Local { client, port, run_id, listed_id, service })
    }

    /// Connects to the address, if a process other than this one replies there.
    pub(super) fn other_at(&self, address: &Endpoint, account: &Account) -> Option<Client> {
        let mut client = account.connect(&address.to_string()).ok()?;
        (client.info("server").ok()?.text("run_id") != self.run_id).then_some(client)
    }

    /// Returns the sentinels that have the id of this one, because a host was cloned. The others list only one of them at a
    /// time, so they are also sought beside each node.
    pub(super) fn twins(&self, group: &mut Group, remaining: &mut [Remaining]) -> Result<Vec<Remaining>> {
        let nodes = [vec![group.primary()?], group.listed("REPLICAS")?].concat();
        let mut addresses: BTreeSet<Endpoint> =
            nodes.iter().map(|node| Endpoint::new(&node.host, self.port)).collect();
        for sentinel in remaining {
            let listed = sentinel.listed(&group.name)?;
            let same = listed.iter().filter(|member| member.text("runid") == self.listed_id);
            addresses.extend(same.filter_map(sentinels::endpoint));
        }
        let twin = |address: &Endpoint| {
            let mut client = self.other_at(address, &group.sentinel_account)?;
            (sentinels::id(&mut client)? == self.listed_id)
                .then(|| Remaining { address: address.to_string(), client })
        };
        Ok(addresses.iter().filter_map(twin).collect())
    }

    /// Whether a sentinel's description is that of this process.
    pub(super) fn is(&self, member: &Fields) -> bool {
        let is_here = |at: Endpoint| at.port == self.port && host::is_local(&at.host);
        match member.text("runid") {
            id if id == self.listed_id => true,
            // Members on loopback addresses can share a host and a port.
            id if !id.is_empty() && host::is_loopback(member.text("ip")) => false,
            _ => sentinels::endpoint(member).is_some_and(is_here),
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
        if !self.client.info("server")?.text("config_file").is_empty() {
            self.client.request(&["CONFIG", "REWRITE"]).context("CONFIG REWRITE")?;
        }
        // The node accepts the new role even if it cannot store it, and its state file overrides the configuration.
        if has_disk_fault(&self.client.info("default")?) {
            bail!("its disk is full or has failed, so its state file may still name the primary");
        }
        Ok(())
    }

    pub(super) fn disable(&self) -> Result<()> {
        self.service.as_ref().map_or(Ok(()), |service| host::systemctl(&["disable", "--quiet", service]))
    }

    pub(super) fn stop(&mut self) -> Result<()> {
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
