//! Directives whose value is one of several fixed words.

/// An enumeration. `WORDS` has the order in which Redis' errors list the words.
pub trait Choice: Copy + PartialEq + 'static {
    /// Each value with its word.
    const WORDS: &'static [(Self, &'static str)];

    /// The word of this value.
    fn word(self) -> &'static str {
        Self::WORDS.iter().find(|(value, _)| *value == self).map_or("", |(_, word)| word)
    }

    /// The value of a word, ignoring case.
    fn from_word(word: &str) -> Option<Self> {
        Self::WORDS.iter().find(|(_, name)| name.eq_ignore_ascii_case(word)).map(|(value, _)| *value)
    }

    /// Redis' error for any other word.
    fn expected() -> String {
        let words: Vec<&str> = Self::WORDS.iter().map(|(_, word)| *word).collect();
        format!("argument(s) must be one of the following: {}", words.join(", "))
    }
}

macro_rules! choices {
    ($($(#[$meta:meta])* $name:ident { $($variant:ident = $word:literal),+ $(,)? })+) => {$(
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        #[allow(missing_docs)]
        pub enum $name { $($variant),+ }

        impl Choice for $name {
            const WORDS: &'static [(Self, &'static str)] = &[$((Self::$variant, $word)),+];
        }
    )+};
}

choices! {
    /// Whether new ACL users may use all channels.
    AclPubsubDefault { AllChannels = "allchannels", ResetChannels = "resetchannels" }
    /// When the append-only file is synced to disk.
    AppendFsync { EverySec = "everysec", Always = "always", No = "no" }
    /// Whether a cluster node stops if it cannot save its configuration file.
    ClusterConfigSave { Sync = "sync", BestEffort = "best-effort" }
    /// The strongest compression of replication; `yes` is LZ4.
    Compression { No = "no", Yes = "yes", Lz4 = "lz4", Zstd = "zstd" }
    /// Whether clients have the commands of a module; `auto` needs a `loadmodule` line.
    ModuleCommands { Auto = "auto", Yes = "yes", No = "no" }
    /// Which address of a node a cluster returns to clients.
    EndpointType { Ip = "ip", Hostname = "hostname", Unknown = "unknown-endpoint" }
    /// Whether protected commands and directives are allowed, and from where.
    ProtectedAction { No = "no", Yes = "yes", Local = "local" }
    /// Whether a write needs a majority of the nodes; with `auto`, whenever the group can fail over with that.
    QuorumCommit { No = "no", Yes = "yes", Auto = "auto" }
    /// What the reads on a replica return; with `auto`, that follows from its part in quorum commit.
    ReplicaReads { Auto = "auto", Local = "local", Committed = "committed", Linearizable = "linearizable" }
    /// Format of log lines.
    LogFormat { Legacy = "legacy", Logfmt = "logfmt", Json = "json" }
    /// Format of timestamps in the log.
    LogTimestamp { Legacy = "legacy", Iso8601 = "iso8601", Milliseconds = "milliseconds" }
    /// Minimum level of logged messages.
    LogLevel { Debug = "debug", Verbose = "verbose", Notice = "notice", Warning = "warning", Nothing = "nothing" }
    /// Which keys are evicted at `maxmemory`.
    MaxmemoryPolicy {
        VolatileLru = "volatile-lru", VolatileLfu = "volatile-lfu", VolatileRandom = "volatile-random",
        VolatileTtl = "volatile-ttl", AllkeysLru = "allkeys-lru", AllkeysLfu = "allkeys-lfu",
        AllkeysRandom = "allkeys-random", NoEviction = "noeviction",
        VolatileLrm = "volatile-lrm", AllkeysLrm = "allkeys-lrm",
    }
    /// How the kernel's out-of-memory score of the process is adjusted.
    OomScoreAdj { No = "no", Yes = "yes", Relative = "relative", Absolute = "absolute" }
    /// Reaction to an error in a command of the primary's log or of the append-only file.
    PropagationError { Ignore = "ignore", Panic = "panic", PanicOnReplicas = "panic-on-replicas", Salvage = "salvage" }
    /// Whether snapshots of newer versions are rejected.
    RdbVersionCheck { Strict = "strict", Relaxed = "relaxed" }
    /// The version of the replicas that run Redis and do not report it.
    RedisVersion { V8_0 = "8.0", V8_2 = "8.2", V8_4 = "8.4", V8_6 = "8.6", V8_8 = "8.8" }
    /// The version of Redis that clients see.
    ReportedVersion { V7_2 = "7.2.4", V7_4 = "7.4.0", V8_8 = "8.8.0" }
    /// How a replica loads a snapshot received over the network.
    DisklessLoad {
        Disabled = "disabled", OnEmptyDb = "on-empty-db", SwapDb = "swapdb", FlushBeforeLoad = "flush-before-load",
        FlushDb = "flushdb",
    }
    /// The process supervisor to notify when the server is ready.
    Supervised { Upstart = "upstart", Systemd = "systemd", Auto = "auto", No = "no" }
    /// The syslog facility.
    SyslogFacility {
        User = "user", Local0 = "local0", Local1 = "local1", Local2 = "local2", Local3 = "local3",
        Local4 = "local4", Local5 = "local5", Local6 = "local6", Local7 = "local7",
    }
    /// Whether TLS clients must present a certificate.
    TlsAuthClients { No = "no", Yes = "yes", Optional = "optional" }
    /// The certificate field with the user name of a TLS client.
    TlsAuthUser { Cn = "CN", Uri = "URI", Off = "off" }
}

impl QuorumCommit {
    /// Returns whether a node with this value serves no data without a list of members.
    #[must_use]
    pub fn is_required(self) -> bool {
        self == QuorumCommit::Yes
    }
}
