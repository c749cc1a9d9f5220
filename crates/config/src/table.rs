//! All directives of the server: name, aliases, field, type, default, parser with its limits, when it can be
//! changed, and whether it has an effect.
//!
//! The list is that of Valkey 9.1; names, defaults and limits were read from its `CONFIG GET` and `CONFIG
//! SET`. If Valkey has two names for a directive, the main one here is the one that Redis 7 accepts too, so
//! that both can read a rewritten file. Sizes are in bytes.

use crate::choice::{
    AclPubsubDefault, AppendFsync, ClusterConfigSave, Compression, DisklessLoad, EndpointType, LogFormat,
    LogLevel, LogTimestamp, MaxmemoryPolicy, ModuleCommands, OomScoreAdj, PropagationError, ProtectedAction,
    QuorumCommit, RdbVersionCheck, RedisVersion, ReplicaReads, ReportedVersion, Supervised, SyslogFacility,
    TlsAuthClients, TlsAuthUser,
};
use crate::codec::{Bool, Codec, ErrorRate, Int, Memory, MemoryOrNone, Octal, Synonyms, Text, Word};
use crate::directive::{Directive, Mutability, Support, directives};
use crate::special::{
    Bind, BufferLimits, Events, NotifyFlags, OomValues, OutputLimits, PercentOrBytes, PercentOrMemory,
    Percentiles, PrimaryAddr, ReplicaOf, Save, SavePoint, ShutdownFlags, ShutdownOn, SlotStats, announced_ip,
    append_dir, append_file, check_dir, check_file_name, check_host_name, check_node_name, ipv4, ipv6,
    nodes_file, title_template,
};

/// The silence in milliseconds after which a host counts as lost, unless the user has chosen a timeout.
pub const SILENT_AFTER_MS: u32 = 300;

const I32_MIN: i64 = i32::MIN as i64;
const I32_MAX: i64 = i32::MAX as i64;
const U32_MAX: i64 = u32::MAX as i64;

fn default_save() -> Vec<SavePoint> {
    let point = |(seconds, changes)| SavePoint { seconds, changes };
    [(3600, 1), (300, 100), (60, 10_000)].map(point).to_vec()
}

directives! {
    // Network and clients
    /// Addresses to listen on. One with a leading `-` may be unavailable.
    "bind" [] bind: Vec<String> = vec!["*".to_owned(), "-::*".to_owned()], Bind, Runtime, Active;
    /// TCP port to listen on; 0 for none.
    "port" [] port: u16 = 6379, Int::new(0, 65535), Runtime, Active;
    /// TCP port for metrics and the status page, without a password; 0 for none.
    "metrics-port" [] metrics_port: u16 = 0, Int::new(0, 65535), Startup, Active;
    /// Whether `metrics-port` uses TLS, with the certificate of `tls-cert-file` and `tls-auth-clients`.
    "metrics-tls" [] metrics_tls: bool = false, Bool, Startup, Active;
    /// Path of the Unix socket; empty for none.
    "unixsocket" [] unixsocket: String = String::new(), Text::ANY, Startup, Active;
    /// Permissions of the Unix socket; 0 leaves them to the umask.
    "unixsocketperm" [] unixsocketperm: u32 = 0, Octal, Startup, Active;
    /// Group that owns the Unix socket; empty for that of the process.
    "unixsocketgroup" [] unixsocketgroup: String = String::new(), Text::ANY, Startup, Active;
    /// Maximum number of connections waiting to be accepted.
    "tcp-backlog" [] tcp_backlog: u32 = 511, Int::new(0, I32_MAX), Startup, Active;
    /// Seconds between TCP keepalive probes; 0 disables them.
    "tcp-keepalive" [] tcp_keepalive: u32 = 300, Int::new(0, I32_MAX), Runtime, Active;
    /// Seconds after which an idle client is closed; 0 disables this.
    "timeout" [] timeout: u32 = 0, Int::new(0, I32_MAX), Runtime, Active;
    /// Whether connections from other hosts are rejected while there is no password.
    "protected-mode" [] protected_mode: bool = true, Bool, Runtime, Active;
    /// Local address for the connection to the primary; empty for any.
    "bind-source-addr" [] bind_source_addr: String = String::new(), Text::ANY, Runtime, Active;
    /// Mark of the listening sockets and their connections, for routing and firewalls; 0 for none.
    "socket-mark-id" [] socket_mark_id: u32 = 0, Int::new(0, U32_MAX), Startup, Active;
    "mptcp" [] mptcp: bool = false, Bool, Startup, NoEffect;
    /// Maximum number of clients.
    "maxclients" [] maxclients: u32 = 10000, Int::new(1, U32_MAX), Runtime, Active;
    "max-new-connections-per-cycle" [] max_new_connections_per_cycle: u16 = 10, Int::new(1, 1000), Runtime, NoEffect;
    /// Maximum bytes of a client's unprocessed input.
    "client-query-buffer-limit" [] client_query_buffer_limit: u64 = 1073741824, Memory::new(1048576, i64::MAX), Runtime, Active;
    /// Limits of pending output by client class.
    "client-output-buffer-limit" [] client_output_buffer_limit: BufferLimits = BufferLimits::default(), OutputLimits, Runtime, Active;
    "maxmemory-clients" [] maxmemory_clients: PercentOrBytes = PercentOrBytes::Bytes(0), PercentOrMemory, Runtime, Active;
    /// Maximum length of an argument in bytes.
    "proto-max-bulk-len" [] proto_max_bulk_len: u64 = 536870912, Memory::new(1048576, i64::MAX), Runtime, Active;
    /// Maximum number of keys tracked for client-side caching; 0 for no limit.
    "tracking-table-max-keys" [] tracking_table_max_keys: u64 = 1000000, Int::new(0, i64::MAX), Runtime, Active;
    /// Number of threads that serve clients.
    "io-threads" [] io_threads: u16 = 1, Int::new(1, 256), Runtime, Active;
    "io-threads-always-active" [] io_threads_always_active: bool = false, Bool, Runtime, NoEffectHidden;
    "min-io-threads-avoid-copy-reply" [] min_io_threads_avoid_copy_reply: u32 = 7, Int::new(0, I32_MAX), Runtime, NoEffectHidden;
    "min-string-size-avoid-copy-reply" [] min_string_size_avoid_copy_reply: u32 = 16384, Int::new(0, I32_MAX), Runtime, NoEffectHidden;
    "min-string-size-avoid-copy-reply-threaded" [] min_string_size_avoid_copy_reply_threaded: u32 = 65536, Int::new(0, I32_MAX), Runtime, NoEffectHidden;
    "prefetch-batch-max-size" [] prefetch_batch_max_size: u16 = 16, Int::new(0, 128), Runtime, NoEffect;

    // TLS and RDMA
    "max-new-tls-connections-per-cycle" [] max_new_tls_connections_per_cycle: u16 = 1, Int::new(1, 1000), Runtime, NoEffect;
    "rdma-bind" [] rdma_bind: String = String::new(), Text::ANY, Runtime, NoEffect;
    "rdma-completion-vector" [] rdma_completion_vector: i32 = -1, Int::new(-1, 1024), Startup, NoEffect;
    "rdma-port" [] rdma_port: u16 = 0, Int::new(0, 65535), Runtime, NoEffect;
    "rdma-rx-size" [] rdma_rx_size: u32 = 1048576, Int::new(65536, 16777216), Startup, NoEffect;
    /// Whether clients must have a certificate of our authorities; `optional`: only a valid one if any.
    "tls-auth-clients" [] tls_auth_clients: TlsAuthClients = TlsAuthClients::Yes, Word::<TlsAuthClients>::new(), Runtime, Active;
    /// Field of a client's certificate that names its user; `off`: none.
    "tls-auth-clients-user" [] tls_auth_clients_user: TlsAuthUser = TlsAuthUser::Off, Word::<TlsAuthUser>::new(), Runtime, Active;
    /// Seconds after which changed certificate files are read again; 0 for never.
    "tls-auto-reload-interval" [] tls_auto_reload_interval: u32 = 0, Int::new(0, I32_MAX), Runtime, Active;
    /// Directory with certificates of authorities.
    "tls-ca-cert-dir" [] tls_ca_cert_dir: String = String::new(), Text::ANY, Runtime, Active;
    /// Certificates of the authorities that issue those of clients and servers.
    "tls-ca-cert-file" [] tls_ca_cert_file: String = String::new(), Text::ANY, Runtime, Active;
    /// Certificate of this server, followed by those of its issuers.
    "tls-cert-file" [] tls_cert_file: String = String::new(), Text::ANY, Runtime, Active;
    /// Ciphers for TLS 1.2, in OpenSSL's syntax; empty for all.
    "tls-ciphers" [] tls_ciphers: String = String::new(), Text::ANY, Runtime, Active;
    /// Ciphers for TLS 1.3; empty for all.
    "tls-ciphersuites" [] tls_ciphersuites: String = String::new(), Text::ANY, Runtime, Active;
    /// Certificate for connections to other servers; empty for that of the server.
    "tls-client-cert-file" [] tls_client_cert_file: String = String::new(), Text::ANY, Runtime, Active;
    /// Key of `tls-client-cert-file`.
    "tls-client-key-file" [] tls_client_key_file: String = String::new(), Text::ANY, Runtime, Active;
    /// Password of `tls-client-key-file`.
    "tls-client-key-file-pass" [] tls_client_key_file_pass: String = String::new(), Text::ANY, Runtime, Active;
    /// Whether `MIGRATE` uses TLS.
    "tls-cluster" [] tls_cluster: bool = false, Bool, Runtime, Active;
    "tls-dh-params-file" [] tls_dh_params_file: String = String::new(), Text::ANY, Runtime, NoEffect;
    /// Key of `tls-cert-file`.
    "tls-key-file" [] tls_key_file: String = String::new(), Text::ANY, Runtime, Active;
    /// Password of `tls-key-file`.
    "tls-key-file-pass" [] tls_key_file_pass: String = String::new(), Text::ANY, Runtime, Active;
    /// TCP port for TLS connections; 0 for none.
    "tls-port" [] tls_port: u16 = 0, Int::new(0, 65535), Runtime, Active;
    /// Whether the order of ciphers is the server's and not the client's.
    "tls-prefer-server-ciphers" [] tls_prefer_server_ciphers: bool = false, Bool, Runtime, Active;
    /// TLS versions: `TLSv1.2`, `TLSv1.3`; empty for both.
    "tls-protocols" [] tls_protocols: String = String::new(), Text::ANY, Runtime, Active;
    /// Whether connections to the primary, and those of a sentinel, use TLS.
    "tls-replication" [] tls_replication: bool = false, Bool, Runtime, Active;
    /// Number of TLS sessions that can be resumed; 0 for no limit.
    "tls-session-cache-size" [] tls_session_cache_size: u32 = 20480, Int::new(0, I32_MAX), Runtime, Active;
    /// Seconds for which a TLS session can be resumed.
    "tls-session-cache-timeout" [] tls_session_cache_timeout: u32 = 300, Int::new(0, I32_MAX), Runtime, Active;
    /// Whether clients can resume TLS sessions.
    "tls-session-caching" [] tls_session_caching: bool = true, Bool, Runtime, Active;

    // Users and safety
    /// The default user's password; empty for none.
    "requirepass" [] requirepass: String = String::new(), Text::ANY, Runtime, Active;
    /// Path of the ACL file; empty if users are defined in the configuration file.
    "aclfile" [] aclfile: String = String::new(), Text::ANY, Startup, Active;
    /// Maximum number of `ACL LOG` entries.
    "acllog-max-len" [] acllog_max_len: u64 = 128, Int::new(0, i64::MAX), Runtime, Active;
    /// Whether new users may use all channels.
    "acl-pubsub-default" [] acl_pubsub_default: AclPubsubDefault = AclPubsubDefault::ResetChannels, Word::<AclPubsubDefault>::new(), Runtime, Active;
    /// Whether `CONFIG SET` may change protected directives, and from where.
    "enable-protected-configs" [] enable_protected_configs: ProtectedAction = ProtectedAction::No, Word::<ProtectedAction>::new(), Startup, Active;
    /// Whether `DEBUG` is allowed, and from where.
    "enable-debug-command" [] enable_debug_command: ProtectedAction = ProtectedAction::No, Word::<ProtectedAction>::new(), Startup, Active;
    "enable-module-command" [] enable_module_command: ProtectedAction = ProtectedAction::No, Word::<ProtectedAction>::new(), Startup, NoEffect;
    "hide-user-data-from-log" [] hide_user_data_from_log: bool = true, Bool, Runtime, NoEffect;

    // Process and log
    /// Whether to run in the background.
    "daemonize" [] daemonize: bool = false, Bool, Startup, Active;
    /// Path of the file with the process id; empty for none.
    "pidfile" [] pidfile: String = String::new(), Text::ANY, Startup, Active;
    /// The process supervisor to notify when the server is ready.
    "supervised" [] supervised: Supervised = Supervised::No, Word::<Supervised>::new(), Startup, Active;
    /// Working directory, with snapshots, logs and state.
    "dir" [] dir: String = ".".to_owned(), Text::with_default(check_dir), Protected, Active;
    /// Whether relative paths start at the directory of the configuration file instead of the working
    /// directory.
    "config-relative-paths" [] config_relative_paths: bool = false, Bool, Startup, Active;
    /// Minimum level of logged messages.
    "loglevel" [] loglevel: LogLevel = LogLevel::Notice, Word::<LogLevel>::new(), Runtime, Active;
    /// Path of the log file; empty for standard output.
    "logfile" [] logfile: String = String::new(), Text::ANY, Startup, Active;
    /// Format of log lines.
    "log-format" [] log_format: LogFormat = LogFormat::Legacy, Word::<LogFormat>::new(), Runtime, Active;
    /// Format of timestamps in the log.
    "log-timestamp-format" [] log_timestamp_format: LogTimestamp = LogTimestamp::Legacy, Word::<LogTimestamp>::new(), Runtime, Active;
    "always-show-logo" [] always_show_logo: bool = false, Bool, Startup, NoEffect;
    /// Whether a title replaces the arguments in the list of processes.
    "set-proc-title" [] set_proc_title: bool = true, Bool, Startup, Active;
    /// The title, with `{variables}`.
    "proc-title-template" [] proc_title_template: String = "{title} {listen-addr} {server-mode}".to_owned(), Text::with_default(title_template), Runtime, Active;
    "locale-collate" [] locale_collate: String = String::new(), Text::ANY, Runtime, NoEffect;
    /// Whether log messages are also sent to syslog.
    "syslog-enabled" [] syslog_enabled: bool = false, Bool, Startup, Active;
    /// Name of the program in syslog.
    "syslog-ident" [] syslog_ident: String = "tanist".to_owned(), Text::with_default(|_| Ok(())), Startup, Active;
    /// Facility of the messages in syslog.
    "syslog-facility" [] syslog_facility: SyslogFacility = SyslogFacility::Local0, Word::<SyslogFacility>::new(), Startup, Active;
    "crash-log-enabled" [] crash_log_enabled: bool = true, Bool, Runtime, NoEffect;
    "crash-memcheck-enabled" [] crash_memcheck_enabled: bool = true, Bool, Runtime, NoEffect;
    "use-exit-on-panic" [] use_exit_on_panic: bool = false, Bool, Runtime, NoEffectHidden;
    /// Seconds that a shutdown waits for lagging replicas.
    "shutdown-timeout" [] shutdown_timeout: u32 = 10, Int::new(0, I32_MAX), Runtime, Active;
    /// `SHUTDOWN` flags for SIGINT.
    "shutdown-on-sigint" [] shutdown_on_sigint: ShutdownFlags = ShutdownFlags::default(), ShutdownOn, Runtime, Active;
    /// `SHUTDOWN` flags for SIGTERM.
    "shutdown-on-sigterm" [] shutdown_on_sigterm: ShutdownFlags = ShutdownFlags::default(), ShutdownOn, Runtime, Active;
    /// Whether and how to adjust the kernel's out-of-memory score of the process.
    "oom-score-adj" [] oom_score_adj: OomScoreAdj = OomScoreAdj::No, Word::<OomScoreAdj>::new(), Runtime, Active;
    /// Adjustments for a primary, a replica and background processes (there are none).
    "oom-score-adj-values" [] oom_score_adj_values: [i32; 3] = [0, 200, 800], OomValues, Runtime, Active;
    "disable-thp" [] disable_thp: bool = true, Bool, Startup, NoEffect;
    "ignore-warnings" [] ignore_warnings: String = String::new(), Text::ANY, Runtime, NoEffect;
    /// Availability zone of this node, shown by `INFO`.
    "availability-zone" [] availability_zone: String = String::new(), Text::ANY, Runtime, Active;
    "extended-redis-compatibility" [] extended_redis_compatibility: bool = false, Bool, Runtime, NoEffect;
    /// CPUs of the threads that serve clients; empty for all.
    "server-cpulist" ["server_cpulist"] server_cpulist: String = String::new(), Text::ANY, Startup, Active;
    /// CPUs of all other threads; empty for all.
    "bio-cpulist" ["bio_cpulist"] bio_cpulist: String = String::new(), Text::ANY, Startup, Active;
    "bgsave-cpulist" ["bgsave_cpulist"] bgsave_cpulist: String = String::new(), Text::ANY, Startup, NoEffect;
    "aof-rewrite-cpulist" ["aof_rewrite_cpulist"] aof_rewrite_cpulist: String = String::new(), Text::ANY, Startup, NoEffect;
    "watchdog-period" [] watchdog_period: u32 = 0, Int::new(0, I32_MAX), Runtime, NoEffectHidden;
    "enable-debug-assert" [] enable_debug_assert: bool = false, Bool, Startup, NoEffectHidden;
    "debug-context" [] debug_context: String = String::new(), Text::ANY, Runtime, NoEffectHidden;
    /// Only shown by `INFO`: background work runs when it is due, not at a fixed rate.
    "hz" [] hz: u32 = 10, Int::new(0, I32_MAX).clamped(1, 500), Runtime, NoEffect;
    /// Whether a thread of the allocator returns free memory to the kernel.
    "jemalloc-bg-thread" [] jemalloc_bg_thread: bool = true, Bool, Runtime, Active;
    /// Determines the order of `SCAN`; empty for a random one.
    "hash-seed" [] hash_seed: String = String::new(), Text::ANY, Startup, Active;

    // Snapshots
    /// When snapshots are written automatically.
    "save" [] save: Vec<SavePoint> = default_save(), Save, Runtime, Active;
    /// File name of the snapshot in `dir`.
    "dbfilename" [] dbfilename: String = "dump.rdb".to_owned(), Text::with_default(check_file_name), Protected, Active;
    /// Whether to compress strings in snapshots.
    "rdbcompression" [] rdbcompression: bool = true, Synonyms(Bool, |word| matches!(word, "lzf" | "lz4" | "zstd").then_some("yes")), Runtime, Active;
    /// Whether to write and verify the checksum of snapshots.
    "rdbchecksum" [] rdbchecksum: bool = true, Bool, Startup, Active;
    /// Whether snapshots and `RESTORE` payloads of newer versions are read.
    "rdb-version-check" [] rdb_version_check: RdbVersionCheck = RdbVersionCheck::Relaxed, Word::<RdbVersionCheck>::new(), Runtime, Active;
    "rdb-del-sync-files" [] rdb_del_sync_files: bool = false, Bool, Runtime, NoEffect;
    "rdb-save-incremental-fsync" [] rdb_save_incremental_fsync: bool = true, Bool, Runtime, NoEffect;
    /// Whether to reject writes after a failed snapshot.
    "stop-writes-on-bgsave-error" [] stop_writes_on_bgsave_error: bool = true, Bool, Runtime, Active;
    /// Artificial delay per loaded key in microseconds; if negative, the number of keys per microsecond. For
    /// tests.
    "key-load-delay" [] key_load_delay: i32 = 0, Int::new(I32_MIN, I32_MAX), Runtime, ActiveHidden;
    /// Like `key-load-delay`, when a snapshot is written.
    "rdb-key-save-delay" [] rdb_key_save_delay: i32 = 0, Int::new(I32_MIN, I32_MAX), Runtime, ActiveHidden;
    "loading-process-events-interval-bytes" [] loading_process_events_interval_bytes: u32 = 2097152, Int::new(1024, I32_MAX), Runtime, NoEffectHidden;

    // Append-only file
    /// Whether files that a rewrite has replaced are kept. For tests.
    "aof-disable-auto-gc" [] aof_disable_auto_gc: bool = false, Bool, Runtime, ActiveHidden;
    /// Whether an incomplete end of the append-only file is cut off at the start.
    "aof-load-truncated" [] aof_load_truncated: bool = true, Bool, Runtime, Active;
    "aof-rewrite-incremental-fsync" [] aof_rewrite_incremental_fsync: bool = true, Bool, Runtime, NoEffect;
    /// Whether the append-only file contains timestamps.
    "aof-timestamp-enabled" [] aof_timestamp_enabled: bool = false, Bool, Runtime, Active;
    /// Whether its base file is a snapshot instead of commands.
    "aof-use-rdb-preamble" [] aof_use_rdb_preamble: bool = true, Bool, Runtime, Active;
    /// Directory of the append-only file in `dir`.
    "appenddirname" [] appenddirname: String = "appendonlydir".to_owned(), Text::with_default(append_dir), Startup, Active;
    /// Beginning of its file names.
    "appendfilename" [] appendfilename: String = "appendonly.aof".to_owned(), Text::with_default(append_file), Startup, Active;
    /// When it is synced to disk. The default is `everysec` if `save` or `appendonly` is set.
    "appendfsync" [] appendfsync: AppendFsync = AppendFsync::Always, Word::<AppendFsync>::new(), Runtime, Active;
    /// Whether every write is saved in the append-only file. The default is `no` if `save` is set.
    "appendonly" [] appendonly: bool = true, Bool, Runtime, Active;
    /// It is not rewritten automatically below this size.
    "auto-aof-rewrite-min-size" [] auto_aof_rewrite_min_size: u64 = 67108864, Memory::new(0, i64::MAX), Runtime, Active;
    /// Growth after which it is rewritten automatically; zero for never.
    "auto-aof-rewrite-percentage" [] auto_aof_rewrite_percentage: u32 = 100, Int::new(0, I32_MAX), Runtime, Active;
    /// Whether it is not synced while a snapshot is being saved.
    "no-appendfsync-on-rewrite" [] no_appendfsync_on_rewrite: bool = false, Bool, Runtime, Active;

    // Replication
    "dual-channel-replication-enabled" [] dual_channel_replication_enabled: bool = false, Bool, Runtime, NoEffect;
    /// Whether data is being imported from a server that handles expiry itself: nothing expires or is evicted
    /// here.
    "import-mode" [] import_mode: bool = false, Bool, Runtime, Active;
    /// Password for the primary.
    "masterauth" ["primaryauth"] masterauth: String = String::new(), Text::ANY, Runtime, Active;
    /// User for the primary; empty to send only the password.
    "masteruser" ["primaryuser"] masteruser: String = String::new(), Text::ANY, Runtime, Active;
    /// Seconds without acknowledgement after which a replica does not count for `min-replicas-to-write`.
    "min-replicas-max-lag" ["min-slaves-max-lag"] min_replicas_max_lag: u32 = 10, Int::new(0, I32_MAX), Runtime, Active;
    /// Minimum number of replicas for accepting writes; 0 disables the check.
    "min-replicas-to-write" ["min-slaves-to-write"] min_replicas_to_write: u32 = 0, Int::new(0, I32_MAX), Runtime, Active;
    /// Whether the process ends if a logged command fails. `salvage` accepts data that lacks such commands.
    "propagation-error-behavior" [] propagation_error_behavior: PropagationError = PropagationError::Ignore, Word::<PropagationError>::new(), Runtime, Active;
    /// Size of the replication backlog, which partial resyncs use.
    "repl-backlog-size" [] repl_backlog_size: u64 = 10485760, Memory::new(1, i64::MAX).at_least(16384), Runtime, Active;
    /// Seconds without replicas after which the backlog is freed; 0 keeps it.
    "repl-backlog-ttl" [] repl_backlog_ttl: u64 = 3600, Int::new(0, i64::MAX), Runtime, Active;
    /// The strongest compression on links to replicas and to the primary. Redis has a level instead.
    "repl-compression" [] repl_compression: Compression = Compression::No, Synonyms(Word::<Compression>::new(), |word| Some(if word.parse::<u8>().ok()? == 0 { "no" } else { "yes" })), Runtime, Active;
    /// Whether small packets to replicas may be delayed.
    "repl-disable-tcp-nodelay" [] repl_disable_tcp_nodelay: bool = false, Bool, Runtime, NoEffect;
    /// How a replica loads a snapshot received over the network.
    "repl-diskless-load" [] repl_diskless_load: DisklessLoad = DisklessLoad::Disabled, Word::<DisklessLoad>::new(), Runtime, Active;
    /// The oldest version among the replicas that run Redis and do not reply when asked for it; 8.0 includes all earlier ones.
    "repl-redis-version" [] repl_redis_version: RedisVersion = RedisVersion::V8_0, Word::<RedisVersion>::new(), Runtime, Active;
    /// The version in `INFO`, `HELLO` and scripts, by which client libraries enable features.
    "reported-redis-version" [] reported_redis_version: ReportedVersion = ReportedVersion::V7_4, Word::<ReportedVersion>::new(), Startup, Active;
    /// Whether `INFO` omits the additions that tools for Redis would misread.
    "compatible-info" [] compatible_info: bool = true, Synonyms(Bool, |word| (word == "auto").then_some("yes")), Runtime, Active;
    /// Whether full resyncs are sent without a file.
    "repl-diskless-sync" [] repl_diskless_sync: bool = true, Bool, Runtime, NoEffect;
    /// Seconds to wait for more replicas before a full resync starts.
    "repl-diskless-sync-delay" [] repl_diskless_sync_delay: u32 = 5, Int::new(0, I32_MAX), Runtime, Active;
    /// Number of waiting replicas that starts a full resync early; 0 for no limit.
    "repl-diskless-sync-max-replicas" [] repl_diskless_sync_max_replicas: u32 = 0, Int::new(0, I32_MAX), Runtime, Active;
    "repl-mptcp" [] repl_mptcp: bool = false, Bool, Startup, NoEffect;
    /// Seconds between `PING`s to replicas.
    "repl-ping-replica-period" ["repl-ping-slave-period"] repl_ping_replica_period: u32 = 10, Int::new(1, I32_MAX), Runtime, Active;
    /// Seconds without data after which a replication link is closed.
    "repl-timeout" [] repl_timeout: u32 = 60, Int::new(1, I32_MAX), Runtime, Active;
    /// Address that a replica reports to its primary; empty for the real one.
    "replica-announce-ip" ["slave-announce-ip"] replica_announce_ip: String = String::new(), Text::ANY, Runtime, Active;
    /// Port that a replica reports to its primary; 0 for the real one.
    "replica-announce-port" ["slave-announce-port"] replica_announce_port: u16 = 0, Int::new(0, 65535), Runtime, Active;
    /// Whether sentinels list this replica to clients.
    "replica-announced" [] replica_announced: bool = true, Bool, Runtime, Active;
    "replica-ignore-disk-write-errors" [] replica_ignore_disk_write_errors: bool = false, Bool, Runtime, NoEffect;
    "replica-ignore-maxmemory" ["slave-ignore-maxmemory"] replica_ignore_maxmemory: bool = true, Bool, Runtime, Active;
    /// No effect: large values are always freed in the background.
    "replica-lazy-flush" ["slave-lazy-flush"] replica_lazy_flush: bool = true, Bool, Runtime, NoEffect;
    /// Whether this node is a standby: a replica that takes no part in its group, and receives only committed writes.
    "replica-observer" [] replica_observer: bool = false, Bool, Startup, ActiveHidden;
    /// Priority for promotion; lower is preferred, 0 is never promoted.
    "replica-priority" ["slave-priority"] replica_priority: u32 = 100, Int::new(0, I32_MAX), Runtime, Active;
    /// Whether a replica rejects writes of clients.
    "replica-read-only" ["slave-read-only"] replica_read_only: bool = true, Bool, Runtime, Active;
    /// Whether a replica answers clients while the link to its primary is down.
    "replica-serve-stale-data" ["slave-serve-stale-data"] replica_serve_stale_data: bool = true, Bool, Runtime, Active;
    /// What the reads on a replica return: its data as it is, only what is committed, or also all that the primary has
    /// acknowledged before.
    "replica-reads" [] replica_reads: ReplicaReads = ReplicaReads::Auto, Word::<ReplicaReads>::new(), Runtime, Active;
    /// Milliseconds for which such reads wait for the primary before they fail.
    "replica-read-timeout" [] replica_read_timeout: u32 = 2000, Int::new(1, I32_MAX), Runtime, Active;
    /// Seconds that a restarted primary waits for its sentinels and replicas before it accepts writes alone;
    /// 0 for no time limit. Unless it is set, a primary whose files may lack writes waits for its replicas without one.
    "primary-resume-timeout" [] primary_resume_timeout: u32 = 3, Int::new(0, I32_MAX), Runtime, Active;
    /// Whether the group acknowledges a write only when a majority of its nodes has it. With `auto`, it does so whenever it
    /// can fail over with that. Applies to a primary; its group keeps it after a failover.
    "quorum-commit" [] quorum_commit: QuorumCommit = QuorumCommit::Auto, Word::<QuorumCommit>::new(), Runtime, Active;
    /// Whether the node refuses writes until quorum commit has a second member. The node then turns this off.
    "quorum-commit-forming" [] quorum_commit_forming: bool = false, Bool, Runtime, Active;
    /// Milliseconds for which the members of a group with quorum commit let their primary reply to reads without asking
    /// them; 0 for none. They take part in no election meanwhile.
    "quorum-commit-lease" [] quorum_commit_lease: u32 = 0, Int::new(0, 1000), Runtime, Active;
    /// Milliseconds for which a primary without its majority lets commands wait, before it closes the connections of its clients;
    /// 0 for an error at once.
    "quorum-commit-wait" [] quorum_commit_wait: u32 = 2000, Int::new(0, I32_MAX), Runtime, Active;
    /// Whether the primary of a group with quorum commit and two data nodes makes its sentinels witnesses, so that the group
    /// continues without one of the nodes.
    "quorum-commit-witnesses" [] quorum_commit_witnesses: bool = true, Bool, Runtime, Active;
    /// Whether writers are slowed down before a replica reaches its output buffer limit.
    "repl-throttling-enabled" [] repl_throttling_enabled: bool = true, Bool, Runtime, Active;
    /// Whether changes of users are replicated and stored with the data.
    "replicate-users" [] replicate_users: bool = true, Bool, Runtime, Active;
    /// Whether `CONFIG SET` on the primary also changes [`crate::REPLICATED`] on the replicas.
    "replicate-settings" [] replicate_settings: bool = true, Bool, Runtime, Active;
    /// Whether a node with persistence keeps the writes that its new primary lacks in a file, before a full resync removes them.
    "set-aside" [] set_aside: bool = true, Bool, Runtime, Active;
    /// Days after which such a file is deleted; 0 for no limit.
    "set-aside-max-days" [] set_aside_max_days: u32 = 14, Int::new(0, I32_MAX), Runtime, Active;
    /// Maximum total size of those files after which a larger one was written.
    "set-aside-max-size" [] set_aside_max_size: u64 = 268435456, Memory::new(0, i64::MAX), Runtime, Active;
    /// The primary to replicate; `None` if this node is a primary.
    "replicaof" ["slaveof"] replicaof: Option<PrimaryAddr> = None, ReplicaOf, Startup, Active;

    // Cluster
    /// Whether shard channels work while the cluster is down.
    "cluster-allow-pubsubshard-when-down" [] cluster_allow_pubsubshard_when_down: bool = true, Bool, Runtime, Active;
    /// Whether reads work while the cluster is down.
    "cluster-allow-reads-when-down" [] cluster_allow_reads_when_down: bool = false, Bool, Runtime, Active;
    "cluster-allow-replica-migration" [] cluster_allow_replica_migration: bool = true, Bool, Runtime, NoEffect;
    /// Bus port that other nodes dial; 0 for the one on which this node listens.
    "cluster-announce-bus-port" [] cluster_announce_bus_port: u16 = 0, Int::new(0, 65535), Runtime, Active;
    /// Address of this node for clients that use IPv4; empty for that of the bus.
    "cluster-announce-client-ipv4" [] cluster_announce_client_ipv4: String = String::new(), Text::checked(ipv4), Runtime, Active;
    /// Address of this node for clients that use IPv6; empty for that of the bus.
    "cluster-announce-client-ipv6" [] cluster_announce_client_ipv6: String = String::new(), Text::checked(ipv6), Runtime, Active;
    /// Port of this node for clients without TLS; 0 for the announced one.
    "cluster-announce-client-port" [] cluster_announce_client_port: u16 = 0, Int::new(0, 65535), Runtime, Active;
    /// Port of this node for clients with TLS; 0 for the announced one.
    "cluster-announce-client-tls-port" [] cluster_announce_client_tls_port: u16 = 0, Int::new(0, 65535), Runtime, Active;
    /// Host name of this node for clients. Other nodes try it if the address fails.
    "cluster-announce-hostname" [] cluster_announce_hostname: String = String::new(), Text::checked(check_host_name), Runtime, Active;
    /// Name of this node in the log messages of other nodes.
    "cluster-announce-human-nodename" [] cluster_announce_human_nodename: String = String::new(), Text::checked(check_node_name), Runtime, Active;
    /// Address of this node; empty to take it from the connections of the bus.
    "cluster-announce-ip" [] cluster_announce_ip: String = String::new(), Text::checked(announced_ip), Runtime, Active;
    /// Port that this node announces; 0 for `port`.
    "cluster-announce-port" [] cluster_announce_port: u16 = 0, Int::new(0, 65535), Runtime, Active;
    /// TLS port that this node announces; 0 for `tls-port`.
    "cluster-announce-tls-port" [] cluster_announce_tls_port: u16 = 0, Int::new(0, 65535), Runtime, Active;
    "cluster-blacklist-ttl" [] cluster_blacklist_ttl: i64 = 60, Int::new(i64::MIN, i64::MAX), Runtime, NoEffect;
    /// The file in which a node stores its id and the map of its cluster.
    "cluster-config-file" [] cluster_config_file: String = "nodes.conf".to_owned(), Text::with_default(nodes_file), Startup, Active;
    "cluster-config-save-behavior" [] cluster_config_save_behavior: ClusterConfigSave = ClusterConfigSave::Sync, Word::<ClusterConfigSave>::new(), Runtime, NoEffect;
    /// Number of databases in cluster mode.
    "cluster-databases" [] cluster_databases: u32 = 1, Int::new(1, I32_MAX), Startup, Active;
    /// Whether this node belongs to a cluster.
    "cluster-enabled" [] cluster_enabled: bool = false, Bool, Startup, Active;
    /// Maximum unsent bytes of a connection to another node; 0 for 256 MB.
    "cluster-link-sendbuf-limit" [] cluster_link_sendbuf_limit: u64 = 0, Memory::new(0, i64::MAX), Runtime, Active;
    /// Milliseconds for which a replica pursues `CLUSTER FAILOVER`.
    "cluster-manual-failover-timeout" [] cluster_manual_failover_timeout: u32 = 5000, Int::new(1, I32_MAX), Runtime, Active;
    "cluster-migration-barrier" [] cluster_migration_barrier: u32 = 1, Int::new(0, I32_MAX), Runtime, NoEffect;
    /// Milliseconds without a reply after which another node is suspected.
    "cluster-node-timeout" [] cluster_node_timeout: u64 = 15000, Int::new(0, i64::MAX), Runtime, Active;
    "cluster-message-gossip-perc" [] cluster_message_gossip_perc: u16 = 10, Int::new(1, 100), Runtime, NoEffectHidden;
    /// Milliseconds between two pings to another node; 0 for half the timeout.
    "cluster-ping-interval" [] cluster_ping_interval: u64 = 0, Int::new(0, i64::MAX), Runtime, ActiveHidden;
    /// Port of the bus; 0 for the port for clients plus 10000.
    "cluster-port" [] cluster_port: u16 = 0, Int::new(0, 65535), Startup, Active;
    /// Which address of a node clients get.
    "cluster-preferred-endpoint-type" [] cluster_preferred_endpoint_type: EndpointType = EndpointType::Ip, Word::<EndpointType>::new(), Runtime, Active;
    /// Whether this replica replaces a primary that is down only on request.
    "cluster-replica-no-failover" ["cluster-slave-no-failover"] cluster_replica_no_failover: bool = false, Synonyms(Bool, |word| (word == "if-empty").then_some("no")), Runtime, Active;
    /// With 0, a restarted replica may replace a primary that it has not reached since.
    "cluster-replica-validity-factor" ["cluster-slave-validity-factor"] cluster_replica_validity_factor: u32 = 10, Int::new(0, I32_MAX), Runtime, Active;
    /// Whether the cluster is down while a slot has no working owner.
    "cluster-require-full-coverage" [] cluster_require_full_coverage: bool = true, Bool, Runtime, Active;
    /// Milliseconds without heartbeats after which the primary of a shard is replaced; 0 leaves that to `cluster-node-timeout`,
    /// and is the default if that is set.
    "cluster-silent-after" [] cluster_silent_after: u32 = SILENT_AFTER_MS, Int::new(0, I32_MAX), Runtime, Active;
    /// Number of ended moves of slots that `CLUSTER GETSLOTMIGRATIONS` lists.
    "cluster-slot-migration-log-max-len" [] cluster_slot_migration_log_max_len: u64 = 1000, Int::new(0, i64::MAX), Runtime, Active;
    /// Whether `CLUSTER SLOT-STATS` counts the processor time and the traffic of each slot.
    "cluster-slot-stats-enabled" [] cluster_slot_stats_enabled: bool = false, SlotStats, Runtime, Active;
    "slot-migration-max-failover-repl-bytes" [] slot_migration_max_failover_repl_bytes: i64 = 0, MemoryOrNone, Runtime, NoEffect;

    // Data, expiry and memory
    /// The largest share of the time for defragmentation, in percent.
    "active-defrag-cycle-max" [] active_defrag_cycle_max: u16 = 25, Int::new(1, 99), Runtime, Active;
    /// The smallest one.
    "active-defrag-cycle-min" [] active_defrag_cycle_min: u16 = 1, Int::new(1, 99), Runtime, Active;
    /// The duration of one slice of defragmentation, in microseconds.
    "active-defrag-cycle-us" [] active_defrag_cycle_us: u32 = 500, Int::new(0, 100000), Runtime, Active;
    /// Defragmentation begins only when this many bytes in used pages are free.
    "active-defrag-ignore-bytes" [] active_defrag_ignore_bytes: u64 = 104857600, Memory::new(1, i64::MAX), Runtime, Active;
    "active-defrag-max-scan-fields" [] active_defrag_max_scan_fields: u64 = 1000, Int::new(1, i64::MAX), Runtime, NoEffect;
    /// The same relative to the allocated bytes, in percent.
    "active-defrag-threshold-lower" [] active_defrag_threshold_lower: u16 = 10, Int::new(0, 1000), Runtime, Active;
    /// The percentage from which it gets its largest share of the time.
    "active-defrag-threshold-upper" [] active_defrag_threshold_upper: u16 = 100, Int::new(0, 1000), Runtime, Active;
    /// Effort of the search for expired keys, 1 to 10.
    "active-expire-effort" [] active_expire_effort: u16 = 1, Int::new(1, 10), Runtime, Active;
    /// Whether keys are moved in the background, so that unused memory can be returned.
    "activedefrag" [] activedefrag: bool = true, Bool, Runtime, Active;
    "activerehashing" [] activerehashing: bool = true, Bool, Runtime, NoEffect;
    /// Number of databases.
    "databases" [] databases: u32 = 16, Int::new(1, I32_MAX), Startup, Active;
    "hash-max-listpack-entries" ["hash-max-ziplist-entries"] hash_max_listpack_entries: u64 = 512, Int::new(0, i64::MAX), Runtime, Active;
    "hash-max-listpack-value" ["hash-max-ziplist-value"] hash_max_listpack_value: u64 = 64, Memory::new(0, i64::MAX), Runtime, Active;
    "hll-sparse-max-bytes" [] hll_sparse_max_bytes: u64 = 3000, Memory::new(0, i64::MAX), Runtime, Active;
    /// Whether evicted keys are logged as `UNLINK` instead of `DEL`. Large values are always freed in the
    /// background.
    "lazyfree-lazy-eviction" [] lazyfree_lazy_eviction: bool = true, Bool, Runtime, Active;
    /// Like `lazyfree-lazy-eviction`, for expired keys.
    "lazyfree-lazy-expire" [] lazyfree_lazy_expire: bool = true, Bool, Runtime, Active;
    /// Like `lazyfree-lazy-eviction`, for sets that `SPOP` empties.
    "lazyfree-lazy-server-del" [] lazyfree_lazy_server_del: bool = true, Bool, Runtime, Active;
    /// No effect: large values are always freed in the background.
    "lazyfree-lazy-user-del" [] lazyfree_lazy_user_del: bool = true, Bool, Runtime, NoEffect;
    /// No effect: large values are always freed in the background.
    "lazyfree-lazy-user-flush" [] lazyfree_lazy_user_flush: bool = true, Bool, Runtime, NoEffect;
    /// Minutes without use after which a key's access counter is decremented; 0 disables this.
    "lfu-decay-time" [] lfu_decay_time: u32 = 1, Int::new(0, I32_MAX), Runtime, Active;
    /// How slowly a key's access counter grows.
    "lfu-log-factor" [] lfu_log_factor: u32 = 10, Int::new(0, I32_MAX), Runtime, Active;
    /// The number of nodes at each end of a list that are not compressed; 0 for no compression.
    "list-compress-depth" [] list_compress_depth: u32 = 0, Int::new(0, I32_MAX), Runtime, Active;
    "list-max-listpack-size" ["list-max-ziplist-size"] list_max_listpack_size: i32 = -2, Int::new(I32_MIN, I32_MAX), Runtime, Active;
    /// Memory limit of the data, above which keys are evicted or writes rejected; 0 for no limit.
    "maxmemory" [] maxmemory: u64 = 0, Memory::new(0, i64::MAX), Runtime, Active;
    /// How much is evicted at once before a command runs: 0 is little, 100 as much as necessary.
    "maxmemory-eviction-tenacity" [] maxmemory_eviction_tenacity: u16 = 10, Int::new(0, 100), Runtime, Active;
    /// Which keys are evicted at `maxmemory`.
    "maxmemory-policy" [] maxmemory_policy: MaxmemoryPolicy = MaxmemoryPolicy::NoEviction, Word::<MaxmemoryPolicy>::new(), Runtime, Active;
    /// Number of keys compared for each eviction.
    "maxmemory-samples" [] maxmemory_samples: u16 = 5, Int::new(1, 64), Runtime, Active;
    "set-max-intset-entries" [] set_max_intset_entries: u64 = 512, Int::new(0, i64::MAX), Runtime, Active;
    "set-max-listpack-entries" [] set_max_listpack_entries: u64 = 128, Int::new(0, i64::MAX), Runtime, Active;
    "set-max-listpack-value" [] set_max_listpack_value: u64 = 64, Int::new(0, i64::MAX), Runtime, Active;
    /// Seconds for which a stream keeps the ids of idempotent producers, unless `XCFGSET` has changed that.
    "stream-idmp-duration" [] stream_idmp_duration: u32 = 100, Int::new(1, 86400), Runtime, Active;
    /// Number of those ids that a stream keeps for each producer, unless `XCFGSET` has changed that.
    "stream-idmp-maxsize" [] stream_idmp_maxsize: u32 = 100, Int::new(1, 10000), Runtime, Active;
    "stream-node-max-bytes" [] stream_node_max_bytes: u64 = 4096, Memory::new(0, i64::MAX), Runtime, Active;
    "stream-node-max-entries" [] stream_node_max_entries: u64 = 100, Int::new(0, i64::MAX), Runtime, Active;
    "zset-max-listpack-entries" ["zset-max-ziplist-entries"] zset_max_listpack_entries: u64 = 128, Int::new(0, i64::MAX), Runtime, Active;
    "zset-max-listpack-value" ["zset-max-ziplist-value"] zset_max_listpack_value: u64 = 64, Memory::new(0, i64::MAX), Runtime, Active;

    // JSON and Bloom filters
    /// Whether clients have the commands `JSON.*`.
    "json-commands" [] json_commands: ModuleCommands = ModuleCommands::Auto, Word::<ModuleCommands>::new(), Runtime, Active;
    /// Whether clients have the commands `BF.*`.
    "bloom-commands" [] bloom_commands: ModuleCommands = ModuleCommands::Auto, Word::<ModuleCommands>::new(), Runtime, Active;
    /// The error rate of a filter that is created by adding an item.
    "bf-error-rate" ["bf.bloom-fp-rate"] bf_error_rate: f64 = 0.01, ErrorRate, Runtime, Active;
    /// Its capacity.
    "bf-initial-size" ["bf.bloom-capacity"] bf_initial_size: u64 = 100, Int::new(1, i64::MAX), Runtime, Active;
    /// The factor by which a full filter grows; 0 for filters that do not.
    "bf-expansion-factor" ["bf.bloom-expansion"] bf_expansion_factor: u32 = 2, Int::new(0, 32768), Runtime, Active;

    // Monitoring and scripts
    /// Milliseconds after which a running script is reported as busy.
    "busy-reply-threshold" ["lua-time-limit"] busy_reply_threshold: u64 = 5000, Int::new(0, i64::MAX), Runtime, Active;
    /// Maximum number of logged large replies.
    "commandlog-large-reply-max-len" [] commandlog_large_reply_max_len: u64 = 128, Int::new(0, i64::MAX), Runtime, Active;
    /// Maximum number of logged large requests.
    "commandlog-large-request-max-len" [] commandlog_large_request_max_len: u64 = 128, Int::new(0, i64::MAX), Runtime, Active;
    /// Replies over this size are logged; -1 disables this.
    "commandlog-reply-larger-than" [] commandlog_reply_larger_than: i64 = 1048576, Int::new(-1, i64::MAX), Runtime, Active;
    /// Requests over this size are logged; -1 disables this.
    "commandlog-request-larger-than" [] commandlog_request_larger_than: i64 = 1048576, Int::new(-1, i64::MAX), Runtime, Active;
    /// Events that take at least this many milliseconds are recorded; 0 disables this.
    "latency-monitor-threshold" [] latency_monitor_threshold: u64 = 0, Int::new(0, i64::MAX), Runtime, Active;
    /// Whether to record the latency of commands.
    "latency-tracking" [] latency_tracking: bool = true, Bool, Runtime, Active;
    /// Percentiles in `INFO latencystats`.
    "latency-tracking-info-percentiles" [] latency_tracking_info_percentiles: Vec<f64> = vec![50.0, 99.0, 99.9], Percentiles, Runtime, Active;
    /// Memory limit of Lua, one for scripts and one for functions; 0 for no limit.
    "lua-memory-limit" [] lua_memory_limit: u64 = 1073741824, Memory::new(0, i64::MAX), Runtime, Active;
    "lua-enable-insecure-api" ["lua-enable-deprecated-api"] lua_enable_insecure_api: bool = false, Bool, Runtime, NoEffectHidden;
    /// Published classes of keyspace events.
    "notify-keyspace-events" [] notify_keyspace_events: NotifyFlags = NotifyFlags::default(), Events, Runtime, Active;
    /// Maximum number of arguments of a command in the slow log and the logs of large commands.
    "slowlog-entry-max-argc" [] slowlog_entry_max_argc: u32 = 32, Int::new(2, I32_MAX), Runtime, Active;
    /// Maximum number of bytes of each of those arguments.
    "slowlog-entry-max-string-len" [] slowlog_entry_max_string_len: u32 = 128, Int::new(1, I32_MAX), Runtime, Active;
    /// Commands that take longer than this many microseconds are logged; -1 disables this.
    "slowlog-log-slower-than" ["commandlog-execution-slower-than"] slowlog_log_slower_than: i64 = 10000, Int::new(-1, i64::MAX), Runtime, Active;
    /// Maximum number of logged slow commands.
    "slowlog-max-len" ["commandlog-slow-execution-max-len"] slowlog_max_len: u64 = 128, Int::new(0, i64::MAX), Runtime, Active;
}
