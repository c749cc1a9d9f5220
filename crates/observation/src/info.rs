//! The `INFO` of a data node.

use std::collections::BTreeMap;

use tanist_protocol::info::{self, MemberState, part};
use tanist_protocol::report::QuorumStatus;
use tanist_protocol::{Identity, LinkState, NodeRole, SyncRefusal};
use tanist_topology::Endpoint;

use crate::record::{lookup, optional, required};
use crate::{Fields, History, Missing, Process};

record! {
    /// The default sections of a node's `INFO`. The fields of other sections are `None` or empty unless they were requested.
    Info
    required {
        connected_replicas: usize = "connected_slaves",
        connected_clients: u64 = "connected_clients",
        used_memory: u64 = "used_memory",
        max_memory: u64 = "maxmemory",
        eviction_policy: String = "maxmemory_policy",
        evicted_keys: u64 = "evicted_keys",
        unsaved_changes: u64 = "rdb_changes_since_last_save",
    }
    optional {

        primary_port: u16 = "master_port",
        replica_offset: u64 = "slave_repl_offset",
        priority: u32 = "slave_priority",
        seconds_since_input: u64 = "master_last_io_seconds_ago",
        /// is negative if the link has never been up.
        seconds_without_link: i64 = "master_link_down_since_seconds",
        resync_bytes: u64 = "master_sync_read_bytes",
        /// is reported only while `min-replicas-to-write` is in effect.
        good_replicas: usize = "min_slaves_good_slaves",
        backlog_size: u64 = "repl_backlog_size",
        backlog_length: u64 = "repl_backlog_histlen",
        skipped_commands: u64 = "unexpected_error_replies",
        apply_failures: u64 = "tanist_apply_failures",
        /// is reported only with quorum commit, also by replicas.
        quorum_size: usize = "tanist_quorum_members",
        epoch: u64 = "tanist_epoch",
        /// is reported unless it is `local`.
        replica_reads: String = "tanist_replica_reads",
        /// counts the reads of keys that a replica has served with `replica-reads local`.
        local_reads: u64 = "tanist_local_reads",
        /// is 1 if a replica follows a node that cannot confirm reads.
        reads_unconfirmed: u8 = "tanist_reads_unconfirmed",
        /// is 1 while the primary of a replica has not confirmed its reads in time.
        reads_overdue: u8 = "tanist_reads_overdue",
        loaded_bytes: u64 = "loading_loaded_bytes",
        loaded_percent: f64 = "loading_loaded_perc",
        saves: u64 = "rdb_saves",
        loaded_keys: u64 = "rdb_last_load_keys_loaded",
        last_save_time: u64 = "rdb_last_save_time",
        last_save_seconds: u64 = "rdb_last_bgsave_time_sec",
        current_save_seconds: u64 = "rdb_current_bgsave_time_sec",
        aof_size: u64 = "aof_current_size",
        aof_base_size: u64 = "aof_base_size",
        aof_pending: u64 = "aof_buffer_length",
        delayed_syncs: u64 = "aof_delayed_fsync",
        pending_syncs: u64 = "aof_pending_bio_fsync",
        set_aside_files: u64 = "tanist_set_aside_files",
        set_aside_bytes: u64 = "tanist_set_aside_bytes",
        set_aside_dropped: u64 = "tanist_set_aside_dropped",
        set_aside_error: String = "tanist_set_aside_error",
        uncounted_memory: u64 = "mem_not_counted_for_evict",
        dataset_memory: u64 = "used_memory_dataset",
        system_memory: u64 = "total_system_memory",
        pending_frees: u64 = "lazyfree_pending_objects",
        libraries: u64 = "number_of_libraries",
        scripts: u64 = "number_of_cached_scripts",
        bus_connections: u64 = "cluster_connections",
        rejected_connections: u64 = "rejected_connections",
        input_bytes: u64 = "total_net_input_bytes",
        commands: u64 = "total_commands_processed",
        operations_per_second: u64 = "instantaneous_ops_per_sec",
        shutdown_milliseconds: u64 = "shutdown_in_milliseconds",
        start_dir: String = "tanist_start_dir",
        /// has addresses, separated by spaces.
        known_sentinels: String = "tanist_known_sentinels",
        unchosen: String = "tanist_unchosen",
        tls_problem: String = "tanist_tls_problem",
        server_certificate_seconds: i64 = "tls_server_cert_expires_in_seconds",
        client_certificate_seconds: i64 = "tls_client_cert_expires_in_seconds",
        authority_certificate_seconds: i64 = "tls_ca_cert_expires_in_seconds",
    }
    flags {
        is_cluster = "cluster_enabled" == "1",
        is_loading = "loading" == "1",
        is_syncing = "master_sync_in_progress" == "1",
        is_read_only = "slave_read_only" == "1",
        is_unannounced = "replica_announced" == "0",
        is_paused = "paused_reason" == "client_pause",
        is_declared_primary = "tanist_declared_primary" == "1",
        has_used_declaration = "tanist_declaration_used" == "1",
        has_own_changes = "tanist_own_changes" == "1",
        has_majority = "tanist_quorum_reached" == "1",
        lacks_majority = "tanist_quorum_reached" == "0",
        is_saving = "rdb_bgsave_in_progress" == "1",
        has_failed_save = "rdb_last_bgsave_status" == "err",
        has_aof = "aof_enabled" == "1",
        is_rewrite_running = "aof_rewrite_in_progress" == "1",
        is_rewrite_scheduled = "aof_rewrite_scheduled" == "1",
        has_failed_rewrite = "aof_last_bgrewrite_status" == "err",
        has_failed_append = "aof_last_write_status" == "err",
        has_incomplete_aof = "tanist_aof_incomplete" == "1",
        has_unused_aof = "tanist_aof_unused" == "1",
        has_files_of_start = "tanist_files_reconfigured" == "0",
    }
    derived {
        /// Its process.
        process: Process = Process::read,
        /// Its replication log.
        log: History = History::read,
        /// Whether `role` is `slave`. A node of Tanist without a role can report either value.
        is_replica: bool = |fields| Ok(required::<String>(fields, "role")? != "master"),
        /// `tanist_role`
        tanist_role: Option<NodeRole> = |fields| Ok(lookup(fields)("tanist_role").and_then(NodeRole::parse)),
        /// `master_host`, without the password that a mistaken URL can have.
        primary_host: Option<String> = |fields| Ok(optional(fields, "master_host").map(without_login)),
        /// `master_link_status`
        link: Option<LinkState> = |fields| Ok(lookup(fields)("master_link_status").and_then(LinkState::parse)),
        /// Why it keeps its data instead of copying its primary.
        sync_refusal: Option<SyncRefusal> = |fields| Ok(lookup(fields)("tanist_refusal").and_then(SyncRefusal::parse)),
        /// The id of its group.
        identity: Option<Identity> = |fields| Ok(Identity::of_info(lookup(fields))),
        /// Only a primary with quorum commit reports it.
        quorum: Option<QuorumStatus> = |fields| Ok(QuorumStatus::read(lookup(fields))),
        /// Why a primary with `quorum-commit auto` has no members.
        no_quorum_commit: Option<String> = |fields| Ok(QuorumStatus::reason_for_none(lookup(fields))),
        /// The members of quorum commit.
        members: Vec<QuorumMember> = |fields| Ok(members(fields)),
        /// The connections that receive its log or a snapshot.
        replicas: Vec<Replica> = |fields| Ok(replicas(fields)),
        /// The backups that read its log.
        backups: Vec<Backup> = |fields| Ok(backups(fields)),
        /// The databases that have keys, by their numbers.
        databases: BTreeMap<u32, Database> = databases,
        /// The number of calls of each command.
        calls: BTreeMap<String, u64> = |fields| Ok(calls(fields)),
        /// The bytes of its memory that buffers and the process itself take.
        overhead: u64 = |fields| Ok(overhead(fields)),
        /// The directives on the command line of a Tanist node, and whether each still has its value.
        start_options: Option<Vec<(String, bool)>> = |fields| Ok(start_options(fields)),
    }
}

/// A node that counts for quorum commit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuorumMember {
    /// Its node id.
    pub id: String,
    /// `None` if the primary has not seen it since its start.
    pub address: Option<Endpoint>,
    /// Whether the primary reports it as lost.
    pub is_lost: bool,
}

/// A replica as its primary reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replica {
    /// The address that it announces. A tool that fetches a backup has port 0.
    pub address: Endpoint,
    /// Whether it has received the snapshot.
    pub is_online: bool,
    /// The offset that it has acknowledged.
    pub offset: Option<u64>,
    /// The seconds since its last acknowledgement.
    pub lag_seconds: Option<u64>,
    /// Whether it reports that it is too busy to acknowledge.
    pub is_busy: bool,
}

/// The numbers of keys in a database.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Database {
    /// All keys.
    pub keys: u64,
    /// Those that expire.
    pub expiring: u64,
    /// Those with fields that expire.
    pub with_expiring_fields: u64,
}

fn without_login(host: String) -> String {
    host.rsplit_once('@').map(|(_, rest)| format!("...@{rest}")).unwrap_or(host)
}

fn members(fields: &Fields) -> Vec<QuorumMember> {
    let member = |member: info::Member<'_>| QuorumMember {
        id: member.id.to_owned(),
        address: member.endpoint().map(|(host, port)| Endpoint::new(host, port)),
        is_lost: member.state == Some(MemberState::Lost),
    };
    info::Member::all(lookup(fields)).map(member).collect()
}

fn count(line: &str, name: &str) -> Option<u64> {
    part(line, name)?.parse().ok()
}

fn replicas(fields: &Fields) -> Vec<Replica> {
    let busy = lookup(fields)("tanist_busy_replicas").unwrap_or_default();
    let replica = |(_, line): (_, &String)| {
        let (host, port) = (part(line, "ip")?, part(line, "port")?);
        Some(Replica {
            address: Endpoint::new(host, port.parse().ok()?),
            is_busy: busy.split(',').any(|address| address.rsplit_once(':') == Some((host, port))),
            is_online: part(line, "state") == Some("online"),
            offset: count(line, "offset"),
            lag_seconds: count(line, "lag"),
        })
    };
    fields.iter().filter(|(name, _)| info::is_replica(name)).filter_map(replica).collect()
}

/// A backup that reads the log of a primary.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Backup {
    /// The number that its process has chosen.
    pub name: u32,
    /// The end of the log that it has stored.
    pub offset: u64,
}

fn backups(fields: &Fields) -> Vec<Backup> {
    let observers = fields.iter().filter(|(name, _)| name.starts_with("tanist_observer"));
    let backup = |(_, line): (&String, &String)| {
        Some(Backup { name: part(line, "name")?.parse().ok()?, offset: part(line, "offset")?.parse().ok()? })
    };
    observers.filter(|(_, line)| part(line, "kind") == Some("backup")).filter_map(backup).collect()
}

fn databases(fields: &Fields) -> Result<BTreeMap<u32, Database>, Missing> {
    let database = |(number, line): (u32, &String)| {
        let [keys, expiring] = ["keys", "expires"].map(|name| count(line, name).ok_or(Missing(name)));
        // A server that reports neither has no fields that expire.
        let with_expiring_fields =
            count(line, "subexpiry").or(count(line, "keys_with_volatile_items")).unwrap_or(0);
        Ok((number, Database { keys: keys?, expiring: expiring?, with_expiring_fields }))
    };
    let lines = fields.iter().filter_map(|(name, line)| Some((name.strip_prefix("db")?.parse().ok()?, line)));
    lines.map(database).collect()
}

fn calls(fields: &Fields) -> BTreeMap<String, u64> {
    let command = |(name, line): (&String, &String)| {
        Some((name.strip_prefix("cmdstat_")?.to_owned(), count(line, "calls")?))
    };
    fields.iter().filter_map(command).collect()
}

fn overhead(fields: &Fields) -> u64 {
    let uses = [
        "used_memory_startup",
        "mem_total_replication_buffers",
        "mem_clients_normal",
        "mem_cluster_links",
        "mem_aof_buffer",
    ];
    uses.iter().filter_map(|name| optional(fields, name)).fold(0, u64::saturating_add)
}

fn start_options(fields: &Fields) -> Option<Vec<(String, bool)>> {
    let options = info::parts(fields.get("tanist_start_options")?);
    Some(options.map(|(name, state)| (name.to_owned(), state == "kept")).collect())
}

impl Info {
    /// Returns whether the node has the default of `appendfsync` or `quorum-commit`, and not a choice of its user.
    #[must_use]
    pub fn leaves_unchosen(&self, directive: &str) -> bool {
        self.unchosen.iter().flat_map(|names| names.split(' ')).any(|name| name == directive)
    }

    /// Whether it has no role, and so refuses commands that read or change data.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.tanist_role == Some(NodeRole::Idle)
    }

    /// Whether it works as a primary.
    #[must_use]
    pub fn is_primary(&self) -> bool {
        !self.is_replica && !self.is_idle()
    }

    /// Returns the rest of a sentence about a node that is loading its data.
    #[must_use]
    pub fn loading_text(&self) -> Option<String> {
        let percent = self.loaded_percent.map(|percent| format!(" ({percent:.0} %)"));
        self.is_loading.then(|| format!("is loading its data{}", percent.unwrap_or_default()))
    }

    /// Whether it is a replica that is in sync with its primary.
    #[must_use]
    pub fn is_linked(&self) -> bool {
        self.link == Some(LinkState::Up)
    }

    /// Whether it is a replica that is not.
    #[must_use]
    pub fn has_lost_link(&self) -> bool {
        self.link == Some(LinkState::Down)
    }

    /// Returns the address of its primary. The port is 0 after `tanist leave`.
    #[must_use]
    pub fn primary(&self) -> Option<Endpoint> {
        Some(Endpoint::new(self.primary_host.as_ref()?, self.primary_port?))
    }

    /// Whether its priority allows a promotion.
    #[must_use]
    pub fn may_lead(&self) -> bool {
        self.priority != Some(0)
    }

    /// Returns the end of its log; on a replica, the position that it has applied.
    #[must_use]
    pub fn log_end(&self) -> u64 {
        self.replica_offset.unwrap_or(self.log.end.offset)
    }

    /// Returns the sum of a count over all databases.
    pub fn total(&self, count: fn(&Database) -> u64) -> u64 {
        self.databases.values().map(count).fold(0, u64::saturating_add)
    }

    /// Returns the number of keys in all databases.
    #[must_use]
    pub fn keys(&self) -> u64 {
        self.total(|database| database.keys)
    }

    /// Whether it has keys or functions.
    #[must_use]
    pub fn has_data(&self) -> bool {
        !self.databases.is_empty() || self.libraries > Some(0)
    }

    /// Returns the bytes that count for `maxmemory`.
    #[must_use]
    pub fn counted_memory(&self) -> u64 {
        self.uncounted_memory.map_or(self.used_memory, |bytes| self.used_memory.saturating_sub(bytes))
    }

    /// Whether a rewrite of its append-only file runs or is scheduled.
    #[must_use]
    pub fn is_rewriting(&self) -> bool {
        self.is_rewrite_running || self.is_rewrite_scheduled
    }

    /// Whether it cannot write its files.
    #[must_use]
    pub fn has_disk_fault(&self) -> bool {
        self.has_failed_append || self.has_failed_save || self.process.has_disk_fault()
    }

    /// Returns the directives on its command line that still have their values, or the others.
    pub fn options(&self, are_kept: bool) -> impl Iterator<Item = &str> {
        let options = self.start_options.iter().flatten();
        options.filter(move |(_, is_kept)| *is_kept == are_kept).map(|(name, _)| name.as_str())
    }

    /// Returns its replicas without the tools that fetch a backup, which have no port and are never online.
    pub fn real_replicas(&self) -> impl Iterator<Item = &Replica> {
        self.replicas.iter().filter(|replica| replica.address.port != 0 || replica.is_online)
    }
}
