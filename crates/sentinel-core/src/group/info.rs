//! Parses `INFO` of any server version: unknown lines and invalid values are skipped.

use crate::links::Addr;
use tanist_protocol::info::{Member, end_of_snapshot, field, is_replica};
use tanist_protocol::{DiskCondition, Identity, NodeRole};
use tanist_types::{NodeId, ReplId, RunId};

/// The role in `INFO`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    Primary,
    Replica,
}

impl Role {
    /// Returns the word for replies and events.
    pub(crate) fn word(self) -> &'static str {
        match self {
            Role::Primary => "master",
            Role::Replica => "slave",
        }
    }
}

/// The fields of one `INFO` reply; missing ones have their default.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct NodeInfo {
    pub(crate) run_id: Option<RunId>,
    pub(crate) role: Option<Role>,
    /// The primary of a replica.
    pub(crate) primary: Option<Addr>,
    pub(crate) link_up: bool,
    /// Seconds since a replica lost its primary; -1 if it was never connected.
    pub(crate) link_down_secs: i64,
    pub(crate) priority: u32,
    /// The replication id of its last entry.
    pub(crate) log_id: Option<ReplId>,
    /// The one before.
    pub(crate) previous_log_id: Option<ReplId>,
    pub(crate) replica_offset: u64,
    pub(crate) primary_offset: u64,
    /// See [`end_of_snapshot`].
    pub(crate) loaded_offset: Option<u64>,
    /// Whether a replica is to be listed (`replica-announced`).
    pub(crate) announced: bool,
    /// The replicas of a primary.
    pub(crate) replicas: Vec<Addr>,
    /// Those of them that have acknowledged nothing.
    pub(crate) readers: Vec<Addr>,
    pub(crate) loading: bool,
    pub(crate) has_keys: bool,
    /// The result of the last writes of its data files.
    pub(crate) disk: DiskCondition,
    /// `None` for other servers than Tanist.
    pub(crate) tanist_version: Option<String>,
    /// Only on Tanist nodes.
    pub(crate) tanist_role: Option<NodeRole>,
    pub(crate) identity: Option<Identity>,
    /// The number of members of quorum commit.
    pub(crate) member_count: usize,
    /// The members of quorum commit. A primary lacks its own address until a sentinel has monitored it.
    pub(crate) members: Vec<(NodeId, Option<Addr>)>,
}

impl NodeInfo {
    /// Returns the values that apply without a reply.
    pub(crate) fn unknown() -> NodeInfo {
        NodeInfo { priority: 100, announced: true, link_down_secs: -1, ..NodeInfo::default() }
    }

    /// Parses an `INFO` reply.
    pub(crate) fn parse(text: &str) -> NodeInfo {
        let mut info = NodeInfo::unknown();
        let (mut host, mut port, mut identity) = (None, None, Vec::new());
        // Most lines can be skipped by their first byte.
        let may_matter =
            |line: &&str| matches!(line.bytes().next(), Some(b'a' | b'd' | b'l' | b'm' | b'r' | b's' | b't'));
        for (name, value) in text.split('\n').filter(may_matter).map(str::trim_end).filter_map(field) {
            match name {
                "run_id" => info.run_id = value.parse().ok(),
                "role" => info.role = parse_role(value),
                "master_host" => host = Some(value),
                "master_port" => port = value.parse::<u16>().ok(),
                "master_link_status" => info.link_up = value == "up",
                "master_link_down_since_seconds" => info.link_down_secs = value.parse().unwrap_or(-1),
                "slave_priority" => info.priority = value.parse().unwrap_or(100),
                "master_replid" => info.log_id = value.parse().ok(),
                "master_replid2" => info.previous_log_id = value.parse().ok(),
                "slave_repl_offset" => info.replica_offset = value.parse().unwrap_or(0),
                "master_repl_offset" => info.primary_offset = value.parse().unwrap_or(0),
                "replica_announced" => info.announced = value != "0",
                "loading" => info.loading = value == "1",
                "rdb_last_bgsave_status" if value == "err" => {
                    info.disk = info.disk.max(DiskCondition::SnapshotFailed)
                }
                "aof_last_write_status" if value == "err" => info.disk = DiskCondition::AppendOnlyFailed,
                "tanist_disk_state" if value == DiskCondition::Slow.word() => {
                    info.disk = info.disk.max(DiskCondition::Slow)
                }
                "tanist_version" => info.tanist_version = Some(value.to_owned()),
                "tanist_group_id" | "tanist_group_sealed" | "tanist_generation" => {
                    identity.push((name, value))
                }
                "tanist_quorum_members" => info.member_count = value.parse().unwrap_or(0),
                "tanist_role" => info.tanist_role = NodeRole::parse(value),
                _ if name.starts_with(Member::FIELD) => info.add_member(value),
                _ if name.starts_with("db") && value.starts_with("keys=") => info.has_keys = true,
                _ if is_replica(name) => {
                    info.replicas.extend(parse_replica(value));
                    info.readers.extend(parse_replica(value).filter(|_| value.contains(",offset=0,")));
                }
                _ => {}
            }
        }
        info.identity = Identity::of_info(|name| {
            identity.iter().find(|(found, _)| *found == name).map(|(_, value)| *value)
        });
        if info.tanist_version.is_none() {
            info.loaded_offset = end_of_snapshot(|name| {
                text.lines().filter_map(field).find_map(|(found, value)| (found == name).then_some(value))
            });
        }
        if let (Some(host), Some(port)) = (host, port)
            && !host.is_empty()
            && port != 0
        {
            info.primary = Some(Addr::new(host, port));
        }
        info
    }

    fn add_member(&mut self, value: &str) {
        let Some(member) = Member::parse(value) else { return };
        let Ok(id) = member.id.parse() else { return };
        self.members.push((id, member.endpoint().map(|(host, port)| Addr::new(host, port))));
    }

    pub(crate) fn lists_member(&self, id: NodeId) -> bool {
        self.members.iter().any(|(member, _)| *member == id)
    }

    pub(crate) fn member_addresses(&self) -> impl Iterator<Item = &Addr> {
        self.members.iter().filter_map(|(_, addr)| addr.as_ref())
    }

    /// Returns the replication offset to compare nodes by: processed by a replica, or produced by a primary.
    pub(crate) fn offset(&self) -> u64 {
        match self.role {
            Some(Role::Primary) => self.primary_offset,
            _ => self.replica_offset,
        }
    }
}

fn parse_role(word: &str) -> Option<Role> {
    match word {
        "master" => Some(Role::Primary),
        "slave" => Some(Role::Replica),
        _ => None,
    }
}

/// Parses `ip=127.0.0.1,port=6380,state=online,...`, or the oldest format `127.0.0.1,6380,online`.
fn parse_replica(value: &str) -> Option<Addr> {
    let (mut host, mut port) = (None, None);
    for (i, field) in value.split(',').enumerate() {
        match field.split_once('=') {
            Some(("ip", v)) => host = Some(v),
            Some(("port", v)) => port = v.parse::<u16>().ok(),
            Some(_) => {}
            None if i == 0 => host = Some(field),
            None if i == 1 => port = field.parse::<u16>().ok(),
            None => {}
        }
    }
    match (host, port) {
        (Some(h), Some(p)) if !h.is_empty() && p != 0 => Some(Addr::new(h, p)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn info_of_a_primary_has_its_replicas() {
        let info = NodeInfo::parse(
            "# Server\r\nrun_id:000102030405060708090a0b0c0d0e0f10111213\r\n\r\n# Replication\r\nrole:master\r\n\
             connected_slaves:2\r\nslave0:ip=10.0.0.2,port=6379,state=online,offset=14,lag=0,type=replica\r\n\
             slave1:10.0.0.3,6380,online\r\nmaster_repl_offset:14\r\nslave_priority:7\r\n\
             tanist_member0:id=000102030405060708090a0b0c0d0e0f10111213,address=?,state=primary\r\n\
             tanist_member1:id=000102030405060708090a0b0c0d0e0f10111213,address=::1:6380,state=lost\r\n",
        );
        assert_eq!(info.role, Some(Role::Primary));
        assert_eq!(info.replicas, [Addr::new("10.0.0.2", 6379), Addr::new("10.0.0.3", 6380)]);
        assert_eq!(info.offset(), 14);
        assert_eq!(info.priority, 7);
        assert!(info.run_id.is_some());
        assert_eq!(info.tanist_version, None);
        let members: Vec<&Addr> = info.member_addresses().collect();
        assert_eq!((members, info.members.len()), (vec![&Addr::new("::1", 6380)], 2));
    }

    #[test]
    fn info_of_a_replica_has_its_primary() {
        let info = NodeInfo::parse(
            "role:slave\r\nmaster_host:::1\r\nmaster_port:6379\r\nmaster_link_status:up\r\nslave_repl_offset:9\r\n\
             master_repl_offset:11\r\nreplica_announced:0\r\ntanist_version:0.1.0\r\n",
        );
        assert_eq!(info.primary, Some(Addr::new("::1", 6379)));
        assert!(info.link_up);
        assert_eq!(info.offset(), 9);
        assert!(!info.announced);
        assert_eq!(info.tanist_version.as_deref(), Some("0.1.0"));
    }

    #[test]
    fn invalid_info_lines_are_skipped() {
        let info =
            NodeInfo::parse("slave0:,\r\nslave1:ip=x,port=99999\r\nrun_id:short\r\nrole:emperor\r\n:\r\nx");
        assert_eq!(info, NodeInfo::unknown());
    }
}
