//! What running members report about themselves, and what their hosts show.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tanist_config::Loaded;
use tanist_protocol::info;

use crate::units::Bytes;

/// The fields of `INFO`.
#[derive(Clone, Debug, Default)]
pub struct Fields(pub BTreeMap<String, String>);

/// The state of a running node. A field is `None` or empty if the node has refused the command for it.
#[derive(Clone, Debug, Default)]
pub struct NodeState {
    /// All sections of `INFO`.
    pub info: Fields,
    /// Its id among the members of quorum commit; empty for Redis and Valkey.
    pub member_id: String,
    /// The name of its group, which a node of Tanist stores in its first election.
    pub group: Option<String>,
    /// The lines of `ACL LIST`. They have hashes of passwords, so they are only compared.
    pub users: Option<Vec<String>>,
    /// The duration of the slowest command in `SLOWLOG`.
    pub slowest_command: Duration,
    /// The earliest and the latest value by which its clock is ahead of the observer's, in milliseconds.
    pub clock_offset: Option<(i64, i64)>,
    /// The largest output buffer of a client that is no replica.
    pub largest_output: Bytes,
    /// Whether a client runs `MONITOR`.
    pub is_monitored: bool,
    /// The commands for replication and failovers that it lacks, or that the user of the sentinels may not run.
    pub unavailable_commands: Vec<String>,
    /// The commands that change data. Of Redis and Valkey, only those that have not been renamed.
    pub write_commands: Option<BTreeSet<String>>,
    /// The job queue whose keys it has.
    pub queue: Option<&'static str>,
    /// How much its log has grown in a second, if it is a primary.
    pub log_rate: Bytes,
    /// The sections `replication` and `keyspace` half a second later, if it has a replica or a primary.
    pub later: Option<Fields>,
    /// Whether it imports or exports a slot with `CLUSTER SETSLOT`.
    pub has_open_slot: bool,
    /// The nodes of its cluster to which its link on the bus is down.
    pub broken_links: Vec<String>,
    /// Only if it runs on the observer's host.
    pub host: Option<NodeHost>,
}

/// What only the host of a node shows.
#[derive(Clone, Debug, Default)]
pub struct NodeHost {
    /// Its configuration file, if it has one that could be read.
    pub file: Option<Loaded>,
    /// The device and the inode of that file.
    pub file_id: Option<(u64, u64)>,
    /// Whether that file names another `dir` than the one that it uses.
    pub has_left_dir: bool,
    /// Whether it is a node of Tanist whose `dir` no longer leads to its working directory.
    pub has_moved_dir: bool,
    /// Whether its file says where `dir` is, wherever the process is started.
    pub names_its_dir: bool,
    /// The device and the inode of its `dir`.
    pub dir_id: Option<(u64, u64)>,
    /// Whether it cannot create files there.
    pub has_read_only_dir: bool,
    /// Whether it is a node of Tanist without a state file, by which it would remember its replicas.
    pub lacks_state_file: bool,
    /// Whether its `dbfilename` exists, and is not older than what it has loaded.
    pub has_snapshot: bool,
    /// Whether it lacks its manifest, or a file in that, or appends to another one, and has no single append-only file of Redis before 7.
    pub lacks_append_only_file: bool,
    /// Whether its server would refuse its configuration file, or not find it.
    pub has_invalid_line: bool,
    /// The directive or the description of other files that its next start would need and could not use.
    pub missing_file: Option<&'static str>,
    /// Whether its configuration file, or one that it includes, was changed after its start.
    pub has_newer_file: bool,
    /// Whether its `dir` or its `cluster-config-file` is in memory, as on tmpfs.
    pub has_volatile_dir: bool,
    /// Whether its `dir` is in the writable layer of a container.
    pub has_dir_in_overlay: bool,
    /// Whether `vm.overcommit_memory` is other than 1.
    pub limits_commit: bool,
    /// Whether transparent huge pages are always on.
    pub has_huge_pages: bool,
    /// The memory limit of its control group.
    pub memory_limit: Option<Bytes>,
}

/// The state of a running sentinel.
#[derive(Clone, Debug, Default)]
pub struct SentinelState {
    /// The primary, the replicas and the other sentinels in its lists.
    pub listed: Vec<Listed>,
    /// The number of replicas that it monitors, including those that it does not list.
    pub replicas: usize,
    /// Why it cannot replace or keep its file. Only its host shows that.
    pub file_problem: Option<String>,
}

/// A member in the lists of a sentinel.
#[derive(Clone, Debug, Default)]
pub struct Listed {
    /// Its address.
    pub name: String,
    /// Whether it is another sentinel.
    pub is_sentinel: bool,
    /// Whether it has one of the flags `s_down` and `disconnected`.
    pub is_unusable: bool,
}

impl Fields {
    /// Returns the value of a field; empty if there is none.
    #[must_use]
    pub fn text(&self, name: &str) -> &str {
        self.0.get(name).map_or("", String::as_str)
    }

    /// Returns the value of a field as a count; 0 if it is none.
    #[must_use]
    pub fn number(&self, name: &str) -> u64 {
        self.text(name).parse().unwrap_or(0)
    }

    /// Returns the sum of a part, such as `keys`, over all databases.
    #[must_use]
    pub fn total(&self, part: &str) -> u64 {
        self.by_database(part).map(|(_, count)| count).fold(0, u64::saturating_add)
    }

    /// Returns that part of each database, with the name of its field.
    pub(super) fn by_database(&self, part: &str) -> impl Iterator<Item = (&String, u64)> {
        let is_database =
            |name: &str| name.strip_prefix("db").is_some_and(|rest| rest.parse::<u32>().is_ok());
        let lines = self.0.iter().filter(move |(name, _)| is_database(name));
        lines.filter_map(|(name, line)| Some((name, info::part(line, part)?.parse().ok()?)))
    }

    /// Returns the directives on the command line of a Tanist node that still have their values, or the others.
    pub fn start_options(&self, are_kept: bool) -> impl Iterator<Item = &str> {
        let options = info::parts(self.text("tanist_start_options"));
        options.filter(move |(_, state)| (*state == "kept") == are_kept).map(|(name, _)| name)
    }

    /// Returns the addresses of the connected replicas, as they announce them.
    pub fn replicas(&self) -> impl Iterator<Item = String> {
        self.replicas_within(u64::MAX)
    }

    /// The same without those that have stopped acknowledging, as a frozen one does.
    pub(crate) fn acknowledging_replicas(&self) -> impl Iterator<Item = String> {
        self.replicas_within(1)
    }

    fn replicas_within(&self, seconds: u64) -> impl Iterator<Item = String> {
        let lag = |line| info::part(line, "lag").and_then(|lag| lag.parse().ok()).unwrap_or(0);
        let lines = self.0.iter().filter(move |(name, line)| info::is_replica(name) && seconds >= lag(line));
        lines.filter_map(|(_, line)| {
            // A tool that fetches a backup has no port, and is never online.
            let port = info::part(line, "port")
                .filter(|port| *port != "0" || info::part(line, "state") == Some("online"))?;
            Some(format!("{}:{port}", info::part(line, "ip")?))
        })
    }
}
