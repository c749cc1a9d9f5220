//! `tanist join` for a cluster: puts the node of this host into cluster mode, which takes a restart. The host that is the last
//! of the list to do so adds all new ones to the cluster.

use std::io::Write as _;
use std::thread::{self, sleep};
use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use tanist_advice::changes::succession::is_empty;
use tanist_client::{Account, Client};
use tanist_topology::quorum_commit::SYNC_ALWAYS;
use tanist_topology::{Configuration, DEFAULT_NAME, Endpoint, Kind, yes_or_no};

use super::login::Logins;
use super::node::{LocalNode, binds_only_loopback};
use super::settings::{Settings, stores_data};
use super::{Join, this_host, unread};
use crate::REPLY_TIMEOUT;
use crate::cluster::address_of;
use crate::environment::Group;
use crate::observe::cluster_map;
use crate::output::print_result;
use crate::{founding, host, reshard};

/// The directives of a cluster that all of its nodes should have in common.
const SHARED: [&str; 8] = [
    "cluster-allow-pubsubshard-when-down",
    "cluster-allow-reads-when-down",
    "cluster-databases",
    "cluster-node-timeout",
    "cluster-preferred-endpoint-type",
    "cluster-require-full-coverage",
    "cluster-silent-after",
    "cluster-slot-stats-enabled",
];

/// A listed node that runs in cluster mode.
pub(super) struct Peer {
    address: Endpoint,
    client: Client,
    /// Whether its shard has slots.
    is_in_use: bool,
}

fn account(logins: &Logins) -> Account {
    Account { user: logins.node.user.clone(), password: Some(logins.node.password.clone()) }
}

/// Returns the listed nodes that reply, and run in cluster mode.
pub(super) fn peers(group: &Group, logins: &Logins) -> Vec<Peer> {
    let ask = |address: &Endpoint| {
        let mut client = account(logins).reach(address).ok()?;
        let is_in_use = cluster_map(&mut client, "").ok()?.has_own_slots();
        client.set_timeout(Some(REPLY_TIMEOUT)).ok()?;
        Some(Peer { address: address.clone(), client, is_in_use })
    };
    thread::scope(|scope| {
        let threads: Vec<_> = group.topology.nodes.iter().map(|node| scope.spawn(|| ask(node))).collect();
        threads.into_iter().filter_map(|thread| thread.join().ok()?).collect()
    })
}

fn is_in_cluster_mode(node: &mut Client) -> Result<bool> {
    Ok(node.describe()?.is_cluster)
}

/// Whether any node in the cluster of `member` stores its keys. One that cannot be asked may do so.
fn has_storing_node(member: &mut Client, logins: &Logins) -> Result<bool> {
    let map = cluster_map(member, "")?;
    let mut others = map.nodes().iter().filter(|node| !node.is_own);
    Ok(others
        .any(|node| account(logins).connect(&node.address).map_or(true, |mut node| stores_data(&mut node))))
}

impl Join {
    pub(super) fn join_cluster(&self, group: &Group, logins: &Logins, mut found: Vec<Peer>) -> Result<()> {
        let (nodes, this) = (&group.topology.nodes, this_host(&group.topology)?);
        if let Some(member) = found.iter_mut().find(|peer| peer.is_in_use) {
            check_quorum_commit(group, member).context("nothing was changed")?;
        }
        // A member has the settings and users of its shard, and other limits could evict its keys.
        if !found.iter().any(|peer| peer.address == this && peer.is_in_use) {
            found.retain(|peer| peer.is_in_use);
            let (mut node, mut settings, lines) = self
                .check_for_cluster(group, logins, &this, found.first_mut())
                .context("nothing was changed")?;
            node.protect(&settings)?;
            settings.apply(&mut node.client)?;
            node.open_and_save()?;
            settings.report()?;
            lines.iter().try_for_each(|lines| restart_with(&mut node, lines))?;
        }
        let mut ready = peers(group, logins);
        // A node that was put into cluster mode manually gets the password for its primary only from this command.
        ready.retain_mut(|peer| {
            peer.is_in_use || peer.client.setting("masterauth").is_ok_and(|own| !own.is_empty())
        });
        let missing = nodes.iter().filter(|node| ready.iter().all(|peer| peer.address != **node));
        let missing: Vec<&str> = missing.map(|node| &*node.host).collect();
        if !missing.is_empty() {
            let hosts = missing.join(", ");
            print_result(format_args!("this host is ready, and joins when the command has run on {hosts}"))?;
            return Ok(());
        }
        let names: Vec<String> = nodes.iter().map(address_of).collect();
        reshard::enrol(&names, self.shards.filter(|_| !self.existing), &account(logins))
    }

    /// Returns the node of this host, what it copies from a node of the cluster, and the directives for its restart if it needs
    /// one.
    fn check_for_cluster(
        &self,
        group: &Group,
        logins: &Logins,
        this: &Endpoint,
        mut model: Option<&mut Peer>,
    ) -> Result<(LocalNode, Settings, Option<Configuration>)> {
        tanist_runtime::tls::note_host_name([127, 0, 0, 1].into(), &this.host);
        let mut node = LocalNode::find(this, logins)?;
        node.read_state()?;
        let mut settings = Settings::default();
        if let Some(Peer { address, client, .. }) = &mut model {
            if client.status()?.is_none() {
                bail!(
                    "{address} runs Redis or Valkey, whose cluster Tanist cannot join; see `tanist cluster migrate`"
                );
            }
            if !self.own_settings {
                settings = Settings::compare(client, address, &mut node.client)?;
                if settings.ends_persistence() && has_storing_node(client, logins)? {
                    settings.keep_files();
                }
            }
        }
        let lines = match is_in_cluster_mode(&mut node.client)? {
            true => {
                let is_empty = is_empty(&node.client.describe()?);
                ensure!(
                    is_empty,
                    "the node on this host has keys, but serves no slots with this password and address"
                );
                missing_directives(&directives(group, this, model, &mut node.client)?, &mut node.client)?
            }
            false => {
                self.require_new(&mut node, model.is_some())?;
                Some(directives(group, this, model, &mut node.client)?)
            }
        };
        unread::require_none(&mut node.client)?;
        node.require_writable_files()?;
        Ok((node, settings, lines))
    }

    /// Fails unless a standalone node may enter cluster mode.
    fn require_new(&self, node: &mut LocalNode, has_cluster: bool) -> Result<()> {
        if !has_cluster && (self.existing || self.shards.is_none()) {
            bail!(
                "no listed host is in a cluster with slots. List one that is, or create a cluster with --shards"
            );
        }
        let state = &node.state;
        ensure!(
            state.is_blank()
                && state.follows().is_none()
                && !state.info.has_unused_aof
                && is_empty(&node.client.describe()?),
            "the node on this host has keys or has been in a group. If you do not need its data, stop it, delete the \
             files in its dir and any `replicaof` line, and start it again"
        );
        Ok(())
    }
}

/// Returns the directives that put a node into cluster mode, like the `model` if there is one.
fn directives(
    group: &Group,
    this: &Endpoint,
    model: Option<&mut Peer>,
    own: &mut Client,
) -> Result<Configuration> {
    let mut config = Configuration::new(Kind::Node, DEFAULT_NAME);
    config.cluster_mode(&this.host, tanist_client::tls().is_some());
    let is_default = group.topology.survives_a_failure() && founding::is_default_for(own)?;
    let mut choice = group.topology.quorum_commit.or(is_default.then_some(true));
    if let Some(model) = model {
        choice = check_quorum_commit(group, model)?;
        for name in SHARED {
            let value = model.client.setting(name)?;
            // A line with the timeout would turn the default of the heartbeats off.
            let has_timeout =
                name == "cluster-silent-after" && config.names().any(|set| set == "cluster-node-timeout");
            if value != own.setting(name)? || has_timeout {
                config.set(name, value);
            }
        }
    }
    let info = own.describe()?;
    if choice == Some(true)
        && info.has_aof
        && info.leaves_unchosen("appendfsync")
        && own.setting("appendfsync")? != "always"
    {
        config.line(SYNC_ALWAYS);
    }
    if let Some(is_on) = choice {
        config.set("quorum-commit", if is_on { "yes" } else { "no" });
    }
    Ok(config)
}

/// Returns the directives for the restart of a node that is in cluster mode already, if it needs one: for quorum commit,
/// or because its bus listens only on the loopback interface, which `CONFIG SET bind` does not change.
fn missing_directives(wanted: &Configuration, own: &mut Client) -> Result<Option<Configuration>> {
    let mut config = Configuration::new(Kind::Node, DEFAULT_NAME);
    let present = format!("quorum-commit {}", own.setting("quorum-commit")?);
    let text = wanted.file();
    let lacking = text.lines().find(|line| line.starts_with("quorum-commit ") && *line != present);
    let lacks_quorum_commit = lacking.is_some();
    lacking.into_iter().for_each(|line| _ = config.line(line));
    Ok((lacks_quorum_commit || binds_only_loopback(&own.setting("bind")?)).then_some(config))
}

/// Fails if the option contradicts the cluster. Returns the choice of that cluster; `None` for `auto`.
fn check_quorum_commit(group: &Group, Peer { client, address, .. }: &mut Peer) -> Result<Option<bool>> {
    let value = client.setting("quorum-commit")?;
    ensure!(
        group.topology.quorum_commit.is_none_or(|wanted| yes_or_no(&value) == Some(wanted)),
        "{address} has quorum-commit {value}. Change that in the cluster first"
    );
    Ok(yes_or_no(&value))
}

/// Appends directives to the node's file, and restarts its service.
fn restart_with(node: &mut LocalNode, lines: &Configuration) -> Result<()> {
    let info = node.client.process()?;
    let path = info.config_file.as_ref().context("the node has no configuration file")?;
    let append = || -> std::io::Result<()> {
        let mut file = std::fs::File::options().append(true).open(path)?;
        file.write_all(lines.file().as_bytes()).and_then(|()| file.sync_all())
    };
    append().with_context(|| format!("cannot add cluster mode to {path}"))?;
    let Some(unit) = info.id.and_then(host::service_of) else {
        bail!(
            "{path} has cluster mode now. The node is no systemd service, so restart it yourself, and repeat the command"
        );
    };
    host::systemctl(&["restart", &unit])?;
    let start = Instant::now();
    while let Err(why) = node.reconnect() {
        ensure!(start.elapsed() < REPLY_TIMEOUT, "the node has not started again: {why:#}");
        sleep(std::time::Duration::from_millis(50));
    }
    ensure!(
        is_in_cluster_mode(&mut node.client)?,
        "the node has not entered cluster mode; its log has the reason"
    );
    Ok(print_result(format_args!("restarted {unit} in cluster mode"))?)
}
