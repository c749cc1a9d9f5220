//! Checks and configures the node of this host.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use rustix::fs::Access;
use tanist_advice::changes::arrival::{Hosts, Past, Plan};
use tanist_advice::deployment::NodeState;
use tanist_client::{Client, fields};
use tanist_observation::Info;
use tanist_protocol::{Address, Request};
use tanist_topology::hosts::is_loopback;
use tanist_topology::{Configuration, DEFAULT_NAME, Endpoint, Kind};

use super::login::{self, Login, Logins};
use super::members::{self, Members};
use super::settings::Settings;
use super::warn;
use crate::REPLY_TIMEOUT;
use crate::observe::node_with_history;
use crate::output::print_result;
use crate::{host, local_node};

/// The first copy of the data may make no progress for this long.
pub(super) const SYNC_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct LocalNode {
    pub(super) client: Client,
    pub(super) state: NodeState,
    address: SocketAddr,
    login: Login,
    pub(super) past: Past,
}

/// Fails unless the process is Tanist's and can save its configuration.
pub(super) fn require_tanist(process: &mut Client, what: &str) -> Result<()> {
    let info = process.process()?;
    if !info.is_tanist() {
        bail!("the {what} on this host is Redis or Valkey. Stop it first, and start Tanist's with systemctl");
    }
    let Some(file) = info.config_file.as_deref().map(Path::new) else {
        bail!(
            "the {what} on this host has no configuration file, so the changes would be lost when it restarts"
        );
    };
    if rustix::fs::access(file, Access::WRITE_OK) == Err(rustix::io::Errno::ROFS) {
        bail!("{} is read-only, so the changes would be lost when the {what} restarts", file.display());
    }
    Ok(())
}

pub(super) fn setting(node: &mut Client, name: &str) -> Result<String> {
    fields(&node.request(&["CONFIG", "GET", name])?)
        .remove(name)
        .with_context(|| format!("the node does not report {name}"))
}

/// Whether a value of `bind` keeps other hosts out. The command then replaces it.
pub(super) fn binds_only_loopback(bind: &str) -> bool {
    bind.split(' ').all(is_loopback)
}

fn save(node: &mut Client) -> Result<()> {
    if !setting(node, "aclfile")?.is_empty() {
        node.request(&["ACL", "SAVE"]).context("the node cannot save its users")?;
    }
    node.request(&["CONFIG", "REWRITE"]).context("the node cannot save its configuration")?;
    Ok(())
}

impl LocalNode {
    pub(super) fn find(this: &Endpoint, logins: &Logins) -> Result<LocalNode> {
        let explain = |e| members::explain(e, "the node on this host", "REDISCLI_AUTH");
        let (all, own) = (local_node::addresses(this.port), host::addresses(&this.host));
        let address = all
            .iter()
            .find(|at| own.contains(&at.ip()))
            .or(all.iter().find(|at| at.ip().is_loopback()))
            .with_context(|| {
                format!("the node on this host listens on {}; add {} to its `bind`", all[0], this.host)
            })?;
        // The certificate of this host need not name that address.
        tanist_runtime::tls::note_host_name(address.ip(), &this.host);
        let mut client = match local_node::connect(*address) {
            Err(e) if e.kind() == ErrorKind::ConnectionRefused => {
                bail!(
                    "the node on this host does not reply on port {}. If it has another port, list the hosts as HOST:PORT; \
                     otherwise start it with 'systemctl start tanist-server'",
                    this.port
                )
            }
            client => client.map_err(|e| explain(e.into()))?,
        };
        client.set_timeout(Some(REPLY_TIMEOUT))?;
        let is_open = client.call(&["PING"]).map_err(|e| explain(e.into()))?.as_error().is_none();
        login::send_any(&logins.local(&logins.node), &mut client).map_err(|e| explain(e.into()))?;
        require_tanist(&mut client, "node")?;
        if tanist_client::tls().is_some() && setting(&mut client, "tls-replication")? != "yes" {
            bail!(
                "the node on this host would replicate without TLS. Add `tls-replication yes` to its configuration"
            );
        }
        if client.process()?.is_disk_full() {
            bail!("the disk of the node on this host is full or read-only. Free some space in its dir first");
        }
        let state = NodeState { is_open, ..NodeState::default() };
        Ok(LocalNode { client, state, address: *address, login: logins.node.clone(), past: Past::Nothing })
    }

    pub(super) fn read_state(&mut self) -> Result<()> {
        self.state = node_with_history(&mut self.client, self.state.is_open)?;
        Ok(())
    }

    /// Fails if the node has replicas and would get another password. Only other hosts could show that it is not mistyped.
    pub(super) fn require_own_password(&mut self) -> Result<()> {
        if self.state.has_replicas() && !self.state.is_open && self.login.send(&mut self.client).is_err() {
            bail!(
                "the node on this host has replicas, and TANIST_PASSWORD is not its password. Correct it, and list all hosts \
                 of the group"
            );
        }
        Ok(())
    }

    /// Fails unless the node can write its configuration and its users. Only an attempt shows that.
    pub(super) fn require_writable_files(&mut self) -> Result<()> {
        save(&mut self.client)
    }

    /// Deletes data that is not the group's. A node of a forming group would refuse that.
    pub(super) fn discard_data(&mut self) -> Result<()> {
        if self.past == Past::Data {
            self.client.request(&["FLUSHALL"]).context("FLUSHALL")?;
            self.client.request(&["FUNCTION", "FLUSH"]).context("FUNCTION FLUSH")?;
        }
        Ok(())
    }

    /// Gives the node the password of the group, for its clients and for its primary.
    pub(super) fn protect(&mut self, settings: &Settings) -> Result<()> {
        let (node, password) = (&mut self.client, self.login.password.as_str());
        // A node that accepts the password keeps its other ones.
        let needs_password = match self.login.user {
            Some(_) => self.state.is_open && !settings.has_user("default"),
            None => self.state.is_open || self.login.send(node).is_err(),
        };
        if needs_password {
            node.request(&["CONFIG", "SET", "requirepass", password])?;
            // An unchanged value has no effect, although the user may have other passwords by now.
            node.request(&["ACL", "SETUSER", "default", "resetpass", &format!(">{password}")])?;
        }
        self.login.establish(node)?;
        let mut config = Configuration::new(Kind::Node, DEFAULT_NAME);
        match &settings.replication_user {
            Some((user, password)) => node.configure(config.node_login(user, password))?,
            None if setting(node, "masteruser")?.is_empty() => {
                let user = self.login.user.as_deref().unwrap_or_default();
                node.configure(config.node_login(user, password))?
            }
            None => {}
        }
        Ok(())
    }

    /// Lets other hosts reach the node, and saves its configuration.
    pub(super) fn open_and_save(&mut self) -> Result<()> {
        if binds_only_loopback(&setting(&mut self.client, "bind")?) {
            self.client.request(&["CONFIG", "SET", "bind", "* -::*"])?;
        }
        save(&mut self.client)
    }

    pub(super) fn configure(&mut self, plan: &Plan, settings: &mut Settings) -> Result<()> {
        // The password comes first, so that the node is never open to other hosts without one.
        self.protect(settings)?;
        let node = &mut self.client;
        settings.apply(node)?;
        if self.state.is_open && settings.has_user("default") {
            // Sentinels of Redis that have connected before their user existed would stay logged in as this one.
            node.call(&["CLIENT", "KILL", "USER", "default", "SKIPME", "yes"])?;
        }
        // A member keeps the address under which the group has it.
        let is_member = self.state.info.is_linked() || self.state.has_replicas();
        let is_clone = is_of_neighbour(plan, &setting(node, "replica-announce-ip")?);
        if plan.this.host.parse::<IpAddr>().is_err() || is_clone || !is_member && has_other_source(plan) {
            node.configure(config(plan).announce(&plan.this.host, None))?;
        }
        let Endpoint { host, port } = &plan.primary;
        if self.past != Past::Nothing {
            node.request(&Request::Restore(Some(Address { host: host.clone(), port: *port })).words())?;
        } else if plan.follows()
            && !self.state.follows().is_some_and(|at| host::is_same_member(&at, &plan.primary))
        {
            node.configure(config(plan).follow(&plan.primary)).context("REPLICAOF")?;
        } else if !plan.follows() && (self.state.follows().is_some() || self.state.detached_from().is_some())
        {
            node.request(&["REPLICAOF", "NO", "ONE"]).context("REPLICAOF")?;
        }
        // This comes after the role, or former replicas could copy an empty primary at this address.
        self.open_and_save()
    }

    /// On the primary: copies its users and settings to the replicas that have joined before it, and reports what others lack.
    pub(super) fn share_settings(&mut self, plan: &Plan, members: &mut Members) -> Result<()> {
        for (address, replica) in &Vec::from_iter(members.hosts.replicas_of(&plan.this).cloned()) {
            let client = members.client(address);
            let is_waiting = !replica.has_data() && !self.state.has_replicas();
            let mut share = || -> Result<Option<String>> {
                client.set_timeout(Some(REPLY_TIMEOUT))?;
                if !replica.info.process.is_tanist() {
                    return Ok(None);
                }
                let mut settings = Settings::compare(&mut self.client, &plan.this, client)?;
                if is_waiting {
                    settings.apply(client)?;
                    if let Some((user, password)) = &settings.replication_user {
                        client.configure(config(plan).node_login(user, password))?;
                    }
                    save(client)?;
                }
                settings.warnings.iter().for_each(|warning| warn(format_args!("on {address}, {warning}")));
                Ok(settings.summary())
            };
            match share() {
                Ok(None) => {}
                Ok(Some(copied)) if is_waiting => {
                    print_result(format_args!("copied to {address}: {copied}"))?
                }
                Ok(Some(lacking)) => warn(format_args!(
                    "{address} differs in {lacking}. Repeat this command on that host to copy them"
                )),
                Err(e) => warn(format_args!(
                    "{address} may lack users and settings of this node. Repeat this command on that host: {e:#}"
                )),
            }
        }
        Ok(())
    }

    /// Returns the node's `INFO` and its id. A change of its role closes the connection, which is then opened again.
    fn read_progress(&mut self) -> Result<(Info, bool)> {
        if self.client.call(&["PING"]).is_err() {
            self.reconnect()?;
        }
        Ok((
            self.client.describe()?,
            self.client.status()?.is_some_and(|status| status.is_needed_as_member()),
        ))
    }

    pub(super) fn reconnect(&mut self) -> Result<()> {
        let mut client = local_node::connect(self.address)?;
        client.set_timeout(Some(REPLY_TIMEOUT))?;
        self.login.send(&mut client)?;
        self.client = client;
        Ok(())
    }

    /// Waits until the replica has the data and, with quorum commit, counts. Returns `false` at once if the primary has not
    /// joined yet.
    pub(super) fn await_data(&mut self, plan: &Plan, hosts: &Hosts) -> Result<bool> {
        let (mut progress, mut since) = ((Some(0), Some(0)), Instant::now());
        loop {
            let (info, is_joining) = self.read_progress()?;
            // A primary with a full disk hands over to the first node that can write.
            if !info.is_replica {
                let own = node_with_history(&mut self.client, false)?;
                if hosts.node(&plan.primary).is_some_and(|primary| !own.info.log.contains(&primary.info.log))
                {
                    bail!(
                        "the node has become a primary without the data of {}. Its log has the reason",
                        plan.primary
                    );
                }
                return save(&mut self.client).map(|()| true);
            }
            let is_up = info.is_linked();
            if let Some(followed) =
                info.primary().filter(|followed| is_up && !plan.is_in_group(followed, hosts))
            {
                bail!(
                    "a sentinel has made the node a replica of {followed} instead of {}. After a failover, repeat this \
                     command. If that primary belongs to another group, remove this host from that group first",
                    plan.primary
                );
            }
            if is_up && !is_joining {
                // The group's quorum commit has arrived with the data.
                return save(&mut self.client).map(|()| true);
            }
            if !plan.is_primary_up {
                return Ok(is_up);
            }
            let now = (info.resync_bytes, info.loaded_bytes);
            if now.0 > progress.0 || now.1 > progress.1 {
                (progress, since) = ((now.0.max(progress.0), now.1.max(progress.1)), Instant::now());
            }
            if since.elapsed() > SYNC_TIMEOUT {
                if info.is_syncing && progress == (Some(0), Some(0)) {
                    bail!(
                        "{} is still writing its snapshot for this node. Repeat the command later",
                        plan.primary
                    );
                }
                let lack =
                    if is_up { "does not count for quorum commit" } else { "has not received the data" };
                bail!(
                    "the node is a replica of {}, but {lack} yet. Its log has the reason; you can repeat the command",
                    plan.primary
                );
            }
            sleep(Duration::from_millis(50));
        }
    }
}

fn config(plan: &Plan) -> Configuration {
    Configuration::new(Kind::Node, &plan.name)
}

/// Whether a member of this host announces another listed host, as on a clone of that one.
pub(super) fn is_of_neighbour(plan: &Plan, announced: &str) -> bool {
    !announced.is_empty()
        && !host::is_local(announced)
        && plan.neighbours.iter().any(|other| host::is_same(&other.host, announced))
}

/// Whether the other hosts would see this one under another address than the listed one.
pub(super) fn has_other_source(plan: &Plan) -> bool {
    let (Ok(listed), Some(other)) = (plan.this.host.parse::<IpAddr>(), plan.neighbours.first()) else {
        return false;
    };
    host::source_towards(other).is_some_and(|source| source != listed && source.is_ipv4() == listed.is_ipv4())
}
