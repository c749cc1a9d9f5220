//! Settings of the sentinel and of each group.

use crate::clients::Admission;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_protocol::PickPolicy;
use tanist_types::RunId;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct GroupSettings {
    pub(crate) quorum: u32,
    pub(crate) down_after: Duration,
    /// The user has set `down_after`.
    pub(crate) has_chosen_timeout: bool,
    /// The user's value for [`GroupSettings::silent_after`].
    pub(crate) chosen_silence: Option<Duration>,
    pub(crate) failover_timeout: Duration,
    pub(crate) parallel_syncs: u32,
    pub(crate) reboot_down_after: Duration,
    pub(crate) notification_script: Option<String>,
    pub(crate) reconfig_script: Option<String>,
    pub(crate) auth_user: Option<String>,
    pub(crate) auth_pass: Option<String>,
    /// Commands that the nodes have renamed (`rename-command`), with their new names.
    pub(crate) renames: BTreeMap<String, String>,
    pub(crate) fast_crash: bool,
    pub(crate) pick: PickPolicy,
    /// After this time without a majority of the sentinels, clients no longer get the primary's address; zero
    /// disables this.
    pub(crate) stale_view: Duration,
}

impl GroupSettings {
    /// Returns the settings of a new group.
    pub(crate) fn new(quorum: u32, down_after: Duration, failover_timeout: Duration) -> GroupSettings {
        GroupSettings {
            quorum,
            down_after,
            failover_timeout,
            parallel_syncs: 1,
            reboot_down_after: Duration::ZERO,
            notification_script: None,
            reconfig_script: None,
            auth_user: None,
            auth_pass: None,
            renames: BTreeMap::new(),
            has_chosen_timeout: false,
            chosen_silence: None,
            fast_crash: true,
            pick: PickPolicy::BestEffort,
            stale_view: STALE_VIEW,
        }
    }

    /// Returns how long a Tanist primary may miss its heartbeats; zero if there are none. A chosen timeout may be long on purpose,
    /// so it turns their default off.
    pub(crate) fn silent_after(&self) -> Duration {
        let default = if self.has_chosen_timeout { 0 } else { tanist_config::SILENT_AFTER_MS };
        self.chosen_silence.unwrap_or(Duration::from_millis(default.into()))
    }

    /// Returns the name of `command` on the nodes.
    pub(crate) fn command<'a>(&'a self, command: &'a str) -> &'a str {
        self.renames.get(command).map_or(command, String::as_str)
    }
}

/// The default of `sentinel stale-view-timeout`.
pub(crate) const STALE_VIEW: Duration = Duration::from_secs(10);

/// Settings that are not specific to a group.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Globals {
    /// `sentinel myid`; generated at the first start.
    pub(crate) id: Option<RunId>,
    pub(crate) announce_ip: Option<String>,
    pub(crate) announce_port: Option<u16>,
    pub(crate) resolve_hostnames: bool,
    pub(crate) announce_hostnames: bool,
    pub(crate) sentinel_user: Option<String>,
    pub(crate) sentinel_pass: Option<String>,
    pub(crate) deny_scripts_reconfig: bool,
    /// Plain text password of the default user; sent to other sentinels unless `sentinel_pass` is set.
    pub(crate) requirepass: Option<String>,
    /// `aclfile`; empty if the users are in the configuration file.
    pub(crate) acl_file: String,
    /// `acllog-max-len`
    pub(crate) acl_log_max: u64,
    /// `acl-pubsub-default`: whether new users may access all channels.
    pub(crate) acl_all_channels: bool,
    pub(crate) loglevel: String,
    /// `maxclients`: maximum number of incoming connections.
    pub(crate) max_clients: u32,
    pub(crate) admission: Admission,
}

/// Default of `maxclients`, as in Redis.
const MAX_CLIENTS: u32 = 10_000;

impl Default for Globals {
    fn default() -> Globals {
        Globals {
            id: None,
            announce_ip: None,
            announce_port: None,
            resolve_hostnames: false,
            announce_hostnames: false,
            sentinel_user: None,
            sentinel_pass: None,
            deny_scripts_reconfig: true,
            requirepass: None,
            acl_file: String::new(),
            acl_log_max: 128,
            acl_all_channels: false,
            loglevel: "notice".to_owned(),
            max_clients: MAX_CLIENTS,
            admission: Admission::default(),
        }
    }
}
