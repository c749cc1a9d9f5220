//! The state of this node in its group: for `TANIST STATUS`, and for programs that embed the node and inspect it after
//! each step.

use super::Repl;
use crate::log::Log;
use std::fmt::Display;
use tanist_config::ServerConfig;
use tanist_replication::{AckFloor, Address, Lineage, LogEnd, Members, Promise, Role};
use tanist_types::{Epoch, LogPos, Mono, NodeId, ReplId, RunId};

/// State of a node in its group.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct NodeStatus<'a> {
    /// Its run.
    pub run: RunId,
    /// `primary`, `replica`, `loading` or `idle`.
    pub role: &'static str,
    /// The current promise.
    pub promised: Promise,
    /// The highest epoch in which it followed a stream or was the primary.
    pub accepted: Epoch,
    /// The end of its log, with the epoch of its last entry.
    pub key: LogEnd,
    /// Whether its log may be counted in an election.
    pub voting: bool,
    /// The replication id of its last entry.
    pub history: ReplId,
    /// The link to its primary: `none`, `up` or `down`.
    pub link: &'static str,
    /// The primary that it follows.
    pub primary: Option<&'a Address>,
    /// The epoch in which it is the primary, or was until it was fenced, without interruption.
    pub ex_primary: Option<Epoch>,
    /// Number of members at the end of its log that count for quorum commit; 0 without it.
    pub members: usize,
    /// Whether it is one of them.
    pub is_member: bool,
    /// Whether it still loads its files. It serves no client then, and its role is not final.
    pub is_starting: bool,
    /// Whether the last write of its state file has failed.
    pub is_unsaved: bool,
}

/// A node's part in quorum commit.
#[derive(Clone, Copy, Debug)]
pub struct QuorumStatus<'a> {
    /// Its id.
    pub node: NodeId,
    /// The replication ids and members of its log.
    pub lineage: &'a Lineage,
    /// The end of its log.
    pub end: LogPos,
    /// The end of the log that counts for a majority, if only synced entries do.
    pub counted: Option<LogPos>,
    /// The end of the committed log, if it is the primary.
    pub committed: Option<LogPos>,
    /// When the leases end with which it replies to reads as the primary.
    pub leased_until: Mono,
    /// When the leases end that it has granted.
    pub granted_until: Mono,
}

/// The fields of `TANIST STATUS`, in order.
pub(crate) type StatusFields = Vec<(&'static str, String)>;

impl Repl {
    /// Returns the current state.
    pub(crate) fn status<'a>(&'a self, log: &Log) -> NodeStatus<'a> {
        let (durable, key) = (self.election.durable(), log.key());
        NodeStatus {
            run: self.election.run(),
            role: self.role_name(),
            promised: durable.promised,
            accepted: durable.accepted,
            key,
            voting: self.election.voting(key) && !self.awaits_group(log) && !self.stalls.has_partial_entry(),
            history: log.lineage.current().id,
            link: self.link_status(),
            primary: self.upstream.as_ref().map(|up| &up.address),
            ex_primary: self.election.ex_primary(),
            members: log.lineage.members().map_or(0, |members| members.nodes().len()),
            is_member: log.lineage.members().is_some_and(|members| members.contains(durable.node)),
            is_starting: log.awaits_file,
            is_unsaved: self.disk.state_error.is_some(),
        }
    }

    pub(crate) fn quorum_status<'a>(&self, log: &'a Log) -> QuorumStatus<'a> {
        QuorumStatus {
            node: self.election.durable().node,
            lineage: &log.lineage,
            end: log.end(),
            counted: self.counted_on_disk(log),
            committed: (self.commits_by_quorum(log) && !log.awaits_file).then(|| self.committed(log)),
            leased_until: self.leases.valid_until(),
            granted_until: self.election.granted_until(),
        }
    }

    /// Returns the reply to `TANIST STATUS`.
    pub(crate) fn status_fields(&self, log: &Log, config: &ServerConfig) -> StatusFields {
        let s = self.status(log);
        let key = s.key;
        let durable = self.election.durable();
        let (floor_epoch, floor_offset) = match durable.floor {
            Some(AckFloor(key)) => (key.epoch.to_string(), key.pos.to_string()),
            None => ("-1".into(), "-1".into()),
        };
        let text = |value: &dyn Display| value.to_string();
        let members = log.lineage.members().map_or(&[][..], Members::nodes);
        let members = members.iter().map(|member| member.id.to_string()).collect::<Vec<_>>().join("+");
        let processes: Vec<_> = durable.roster.0.iter().map(|known| known.process.to_string()).collect();
        vec![
            ("node-id", text(&durable.node)),
            ("run-id", text(&s.run)),
            ("boot", text(&durable.boot.0)),
            ("group", durable.group.clone().unwrap_or_default()),
            ("role", s.role.into()),
            ("promised-epoch", text(&s.promised.epoch)),
            ("promised-leader", s.promised.leader.map_or(String::new(), |l| l.to_string())),
            ("accepted-epoch", text(&s.accepted)),
            ("last-epoch", text(&key.epoch)),
            ("offset", text(&key.pos)),
            ("floor-epoch", floor_epoch),
            ("floor-offset", floor_offset),
            ("voting", u8::from(s.voting).to_string()),
            ("ex-primary-epoch", self.election.ex_primary().map_or("-1".into(), |e| e.to_string())),
            ("config-version", "0".into()),
            ("replid", text(&s.history)),
            ("link", s.link.into()),
            ("primary-host", s.primary.map_or(String::new(), |p| p.host.clone())),
            ("primary-port", s.primary.map_or("0".into(), |p| p.port.to_string())),
            ("priority", self.priority(config).to_string()),
            ("majority", u8::from(durable.majority).to_string()),
            ("members", members),
            ("quorum-commit", u8::from(self.expects_members(log)).to_string()),
            ("isolated", u8::from(self.is_isolated(log)).to_string()),
            ("processes", processes.join("+")),
            ("handover", u8::from(self.requests_handover(log)).to_string()),
            ("foreign-primary", u8::from(self.has_foreign_primary()).to_string()),
            ("restored", u8::from(self.claims_group()).to_string()),
            ("disk", self.disk.word().into()),
            ("misconf", u8::from(self.disk.refuses_writes).to_string()),
        ]
    }

    /// The priority as sent to sentinels. Those of Redis know no votes, but do not promote a node with priority 0.
    pub(super) fn priority(&self, config: &ServerConfig) -> u32 {
        if self.stalls.has_partial_entry() { 0 } else { config.replica_priority }
    }

    /// The role as sent to sentinels.
    pub(super) fn role_name(&self) -> &'static str {
        match self.election.role() {
            Role::Primary(_) => "primary",
            Role::Idle => "idle",
            Role::Replica if self.upstream.as_ref().is_some_and(|up| up.link.is_syncing()) => "loading",
            Role::Replica => "replica",
        }
    }

    /// State of the link to the primary as sent to sentinels.
    pub(super) fn link_status(&self) -> &'static str {
        match &self.upstream {
            None => "none",
            Some(up) if up.link.is_streaming() => "up",
            Some(_) => "down",
        }
    }
}
