//! This node's part in a cluster: the map, and the replies and messages that wait because of it.

use crate::clients::session::{Session, SessionId};
use crate::stats::slots::SlotLoads;
use crate::table::CommandTable;
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tanist_acl::{User, Users};
use tanist_cluster::{
    Address, Audience, Cluster, EndpointKind, JobId, Mates, SaveId, Settings, Trust, Viewer,
};
use tanist_config::ServerConfig;
use tanist_config::choice::EndpointType;
use tanist_text::lossless;
use tanist_types::{LogPos, Mono, NodeId, Now, ShardId};

/// The refusal of `CLUSTER RESET`.
pub(crate) const RESET_WITH_KEYS: &str =
    "ERR CLUSTER RESET can't be called with master nodes containing keys";
/// Distance of the bus port from the port for clients, unless `cluster-port` names it.
pub(crate) const BUS_PORT_OFFSET: u16 = 10_000;
/// Maximum size in bytes of the messages that wait for the disk. Further ones reach only this node's subscribers.
const MAX_OUTBOX: usize = 64 << 20;

/// How long commands wait for the next primary when this node has lost that role.
pub(crate) const VACANCY: Duration = Duration::from_secs(2);
/// The file with the votes has the name of `cluster-config-file`, and this ending.
pub const VOTES_SUFFIX: &str = ".votes";

/// What existed at the start.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Found {
    /// The `cluster-config-file`.
    pub(crate) map: bool,
    /// The state file of a node that has had a role.
    pub(crate) state: bool,
    /// The state file of a node that has shared a shard with others.
    pub(crate) shard: bool,
}

/// The state of a node in cluster mode.
#[derive(Debug)]
pub(crate) struct ClusterState {
    pub(crate) core: Cluster,
    /// Number of databases that clients may use.
    pub(crate) databases: u16,
    /// The port of the bus, which does not follow later changes of `port`; `None` if it would exceed 65535.
    pub(crate) bus_port: Option<u16>,
    pub(crate) found: Found,
    /// The state that the shell is writing to `cluster-config-file`.
    pub(crate) writing: SaveId,
    /// The replies that wait until the file has a state.
    pub(crate) unsaved: Vec<(SaveId, SessionId, Vec<u8>)>,
    /// Each `CLUSTER FORGET` that waits for a ping: its session, the node, and the time of that ping.
    pub(crate) probes: Vec<(SessionId, NodeId, Mono)>,
    /// The sessions whose reply is the result of a job.
    pub(crate) job_waiters: Vec<(JobId, SessionId)>,
    pub(crate) map_waiters: MapWaiters,
    pub(crate) slot_loads: SlotLoads,
    pub(crate) outbox: Outbox,
    /// The nodes that may be members of quorum commit.
    pub(crate) mates: Mates,
    /// The sessions of the sentinels, each with the shard and the node that it has named in its login.
    pub(crate) logins: BTreeMap<SessionId, (ShardId, NodeId)>,
    /// The connections beyond `maxclients` that have not logged in yet, each with the time at which it is closed.
    pub(crate) reserve: BTreeMap<SessionId, Mono>,
    /// Until then commands wait while the map has this node as the primary, but it is none.
    pub(crate) vacant_until: Option<Mono>,
    /// The shard that the map had for this node when the two were last compared.
    pub(crate) aligned_shard: Option<ShardId>,
    /// The users have changed since the passwords of the bus were derived from them, which reads all users.
    pub(crate) has_outdated_passwords: bool,
}

impl ClusterState {
    /// Whether the cluster serves this session.
    pub(crate) fn is_up_for(&self, session: &Session) -> bool {
        self.core.is_up() || session.is_routed() && self.core.is_up_for_proxies()
    }
}

/// The proxies that wait in `TANIST MAP` for a change.
#[derive(Debug, Default)]
pub(crate) struct MapWaiters {
    all: Vec<MapWaiter>,
    /// Whether the node served proxies when their reports were last compared, and the state of its map then.
    compared: Option<(bool, SaveId)>,
}

#[derive(Debug)]
pub(crate) struct MapWaiter {
    pub(crate) session: SessionId,
    pub(crate) viewer: Viewer,
    /// Digest of the client's last map.
    pub(crate) digest: u64,
    pub(crate) until: Mono,
}

impl MapWaiters {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub(crate) fn sessions(&self) -> impl Iterator<Item = SessionId> {
        self.all.iter().map(|waiter| waiter.session)
    }

    pub(crate) fn add(&mut self, waiter: MapWaiter) {
        self.all.push(waiter);
    }

    /// Has their reports compared at the end of this step.
    pub(crate) fn mark_outdated(&mut self) {
        self.compared = None;
    }

    /// Removes and returns them if their reports may have changed.
    pub(crate) fn take_if_outdated(&mut self, serves_proxies: bool, map: SaveId) -> Vec<MapWaiter> {
        let now = Some((serves_proxies, map));
        if std::mem::replace(&mut self.compared, now) == now {
            Vec::new()
        } else {
            std::mem::take(&mut self.all)
        }
    }
}

/// Published messages for the other nodes. Like those for local subscribers, they must not reveal a write that can still be
/// lost (rule A4).
#[derive(Debug, Default)]
pub(crate) struct Outbox {
    messages: VecDeque<Outgoing>,
    bytes: usize,
}

#[derive(Debug)]
struct Outgoing {
    /// The end of the entries that it may reveal; `None` while its transaction or script runs.
    needs: Option<LogPos>,
    audience: Audience,
    channel: Box<[u8]>,
    payload: Box<[u8]>,
}

impl Outbox {
    pub(crate) fn push(&mut self, audience: Audience, channel: &[u8], payload: &[u8], needs: Option<LogPos>) {
        if self.bytes < MAX_OUTBOX {
            self.bytes += size_of::<Outgoing>() + channel.len() + payload.len();
            self.messages.push_back(Outgoing {
                needs,
                audience,
                channel: channel.into(),
                payload: payload.into(),
            });
        }
    }

    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    /// Sends the messages that need no entry after `released`. No script is running, and the log ends at `end`.
    pub(crate) fn flush(&mut self, (end, released): (LogPos, LogPos), core: &mut Cluster, now: Now) {
        for message in self.messages.iter_mut().rev().take_while(|message| message.needs.is_none()) {
            message.needs = Some(end);
        }
        // A full resync can have discarded the entries that a message waits for.
        let needs = self
            .messages
            .iter_mut()
            .map(|message| *message.needs.insert(message.needs.unwrap_or(end).min(end)));
        let count = needs.take_while(|needs| *needs <= released).count();
        for message in self.messages.drain(..count) {
            self.bytes -= size_of::<Outgoing>() + message.channel.len() + message.payload.len();
            core.publish(message.audience, &message.channel, &message.payload, now);
        }
    }
}

/// Returns the port on which the bus listens.
pub(crate) fn bus_port(config: &ServerConfig) -> Option<u16> {
    let base = if config.tls_cluster && config.tls_port != 0 { config.tls_port } else { config.main_port() };
    Some(config.cluster_port).filter(|port| *port != 0).or(base.checked_add(BUS_PORT_OFFSET))
}

pub(crate) fn settings(
    config: &ServerConfig,
    bus_port: Option<u16>,
    users: &Users,
    table: &CommandTable,
) -> Settings {
    let or = |announced: u16, port: u16| if announced == 0 { port } else { announced };
    let (port, tls_port) = match (config.cluster_announce_port, config.cluster_announce_tls_port) {
        // As in Redis, a single announced port is that for TLS if the cluster uses TLS.
        (announced, 0) if config.tls_cluster => (config.port, or(announced, config.tls_port)),
        (plain, tls) => (or(plain, config.port), or(tls, config.tls_port)),
    };
    let address = Address {
        ip: config.cluster_announce_ip.clone(),
        port,
        tls_port,
        bus_port: or(config.cluster_announce_bus_port, bus_port.unwrap_or(0)),
        hostname: config.cluster_announce_hostname.clone(),
        name: config.cluster_announce_human_nodename.clone(),
        client_ipv4: config.cluster_announce_client_ipv4.clone(),
        client_ipv6: config.cluster_announce_client_ipv6.clone(),
        client_port: config.cluster_announce_client_port,
        client_tls_port: config.cluster_announce_client_tls_port,
        zone: config.availability_zone.clone(),
    };
    let bound = config.bind.iter().map(|address| address.trim_start_matches('-').parse::<IpAddr>().ok());
    let bound = bound.map(|ip| ip.filter(|ip| !ip.is_unspecified())).collect::<Option<_>>();
    let bound: Vec<IpAddr> = bound.unwrap_or_default();
    let required = config.bind.iter().position(|address| !address.starts_with('-'));
    let own_ip =
        bound.get(required.unwrap_or(0)).map_or_else(|| loopback(config).to_owned(), IpAddr::to_string);
    let renames =
        config.lists.renames.iter().map(|rename| (rename.old.to_ascii_uppercase(), rename.new.clone()));
    let node_timeout = Duration::from_millis(config.cluster_node_timeout.min(u32::MAX.into()));
    // Then any client that reaches the bus can read the passwords, and the first one can be set on one node at a time.
    let is_open = users.default().is_open()
        && users.default().has_all_permissions()
        && (config.tls_port == 0 || config.tls_cluster)
        && (!config.protected_mode || !bound.is_empty() && bound.iter().all(IpAddr::is_loopback));
    Settings {
        trust: match config.masterauth.is_empty() && config.requirepass.is_empty() {
            _ if is_open => Trust::Always,
            true => Trust::AtItsAddress,
            false => Trust::Never,
        },
        address,
        bound,
        own_endpoint: (own_ip, if config.tls_replication { config.tls_port } else { config.port }),
        replicates_with_tls: config.tls_replication,
        silent_after: Duration::from_millis(config.cluster_silent_after.into()),
        failover_timeout: Duration::from_millis(config.cluster_manual_failover_timeout.into()),
        stays_replica: config.cluster_replica_no_failover,
        // With quorum commit, the election compares the logs.
        max_replica_age: (!config.quorum_commit.is_required() && config.cluster_replica_validity_factor > 0)
            .then(|| {
                node_timeout * config.cluster_replica_validity_factor
                    + Duration::from_secs(config.repl_ping_replica_period.into())
            }),
        max_ended_jobs: usize::try_from(config.cluster_slot_migration_log_max_len).unwrap_or(usize::MAX),
        renames: renames.collect(),
        passwords: bus_passwords(config, users, table),
        node_timeout,
        ping_interval: (config.cluster_ping_interval > 0)
            .then(|| Duration::from_millis(config.cluster_ping_interval.min(u32::MAX.into()))),
        requires_full_coverage: config.cluster_require_full_coverage,
        max_payload: usize::try_from(config.proto_max_bulk_len).unwrap_or(usize::MAX),
    }
}

/// Returns the secrets of which another node must have one: the two directives, and the hashes of the passwords with which replicas and
/// administrators log in. A user can have an old and a new password at once, unlike a directive.
fn bus_passwords(config: &ServerConfig, users: &Users, table: &CommandTable) -> Vec<Vec<u8>> {
    const MAX_HASHES: usize = 64;
    let directives =
        [&config.masterauth, &config.requirepass].into_iter().filter(|password| !password.is_empty());
    let mut passwords: Vec<Vec<u8>> =
        directives.map(|password| lossless::bytes(password).into_owned()).collect();
    let meet =
        table.all().find(|(_, command)| command.full_name == "cluster|meet").map(|(index, _)| index.slot());
    let may_add_nodes = |user: &User| {
        meet.is_some_and(|meet| user.selectors.iter().any(|selector| selector.has_command(meet)))
    };
    // With TLS, a node without these directives requires a certificate instead.
    if passwords.is_empty()
        && (config.tls_cluster || users.default().is_open() && may_add_nodes(users.default()))
    {
        return passwords;
    }
    let trusted = users
        .get(&lossless::bytes(&config.masteruser))
        .into_iter()
        .chain(users.iter().filter(|user| may_add_nodes(user)));
    let hashes = trusted.filter(|user| user.enabled).flat_map(|user| &user.passwords);
    passwords.extend(hashes.take(MAX_HASHES).map(|hash| hash.hex().into_bytes()));
    passwords
}

/// Returns the loopback address of a node that listens on all addresses of a family, or on names.
fn loopback(config: &ServerConfig) -> &str {
    let names = || config.bind.iter().map(|address| address.trim_start_matches('-'));
    match names().next() {
        _ if names().any(|name| matches!(name, "*" | "0.0.0.0")) => "127.0.0.1",
        Some("::*" | "::") => "::1",
        first => first.unwrap_or("127.0.0.1"),
    }
}

/// Returns how a client is to reach the nodes.
pub(crate) fn viewer(config: &ServerConfig, session: &Session) -> Viewer {
    let local = session.peer.laddr.parse::<SocketAddr>().ok();
    Viewer {
        uses_tls: local.map_or(config.tls_cluster, |local| local.port() == config.tls_port),
        uses_ipv6: local.is_some_and(|local| local.is_ipv6()),
        endpoint: match config.cluster_preferred_endpoint_type {
            EndpointType::Ip => EndpointKind::Ip,
            EndpointType::Hostname => EndpointKind::Hostname,
            EndpointType::Unknown => EndpointKind::Unknown,
        },
    }
}
