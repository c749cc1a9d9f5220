//! Replication in `INFO`, and state changes published to sentinels.

use super::{Cause, Repl};
use crate::clients::Clients;
use crate::commit::Commit;
use crate::log::Log;
use crate::output::Outputs;
use std::fmt::Write;
use std::time::Duration;
use tanist_config::ServerConfig;
use tanist_config::choice::{Choice, ReplicaReads};
use tanist_protocol::info::{Member, MemberState};
use tanist_protocol::{
    Address, DiskCondition, LinkState, NodeRole, STATE_CHANNEL, StateChange, StatePush, SyncRefusal,
};
use tanist_recovery::Reason;
use tanist_replication::{LinkPhase, Members, Observer};
use tanist_text::line::{ListValue, OneLine};
use tanist_types::{LogPos, Now};

/// A replica is reported as busy for this long after its last notice.
const BUSY_NOTICE_TTL: Duration = Duration::from_secs(2);

/// The state that was last published to sentinels.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct LastReport {
    /// Its state, and why the other node is refused.
    link: Option<(LinkState, Option<SyncRefusal>)>,
    role: Option<NodeRole>,
    /// Number of online replicas and the sum of their link ids: enough to detect a change.
    online: (usize, u64),
    is_isolated: bool,
    /// Whether it has `quorum-commit auto`, and the version of its list of members.
    members: (bool, Option<u64>),
    requests_handover: bool,
    seeks_witnesses: bool,
    /// The end of the entry that waits for the witnesses.
    witness_entry: Option<LogPos>,
    /// Its condition, and whether writes are refused because of it. `None` while it works.
    disk: Option<(DiskCondition, bool)>,
    /// Number of members with slow disks.
    slow_disks: usize,
    /// The digest of the users.
    users: Option<u128>,
}

impl Repl {
    /// Whether clients are told that this node is a primary. They keep such a connection, so a node must not say it
    /// while it loads its files and is configured to be a replica.
    pub(crate) fn appears_as_primary(&self, log: &Log, config: &ServerConfig) -> bool {
        let will_follow = log.is_starting && config.replicaof.is_some();
        !self.is_replica() && !will_follow || self.is_resuming() || self.last_primary.is_forgotten()
    }

    /// The host and port that a replica shows for its primary.
    pub(crate) fn shown_primary<'a>(&'a self, log: &Log, config: &'a ServerConfig) -> (&'a str, u16) {
        match (self.role.upstream(), &config.replicaof) {
            (Some(up), _) => (&up.address.host, up.address.port),
            (None, Some(configured)) if log.is_starting => (&configured.host, configured.port),
            _ => ("", 0),
        }
    }

    /// Writes the lines of `INFO replication`, without the heading.
    pub(crate) fn info(&self, log: &Log, commit: &Commit, config: &ServerConfig, now: Now, out: &mut String) {
        let mut line = |name: &str, value: &dyn std::fmt::Display| {
            // Writing into a string cannot fail.
            let _ = write!(out, "{name}:{}\r\n", OneLine(value));
        };
        let end = log.end();
        if self.appears_as_primary(log, config) {
            line("role", &"master");
        } else {
            self.info_upstream(log, config, now, &mut line);
        }
        line("connected_slaves", &self.replicas.links.attached().count());
        if config.min_replicas_to_write > 0 && config.min_replicas_max_lag > 0 {
            let lag = super::secs(config.min_replicas_max_lag);
            let good = tanist_replication::good_replicas(lag, now.mono, self.replicas.links.acks());
            line("min_slaves_good_slaves", &good);
        }
        for (i, replica) in self.replicas.links.lines(now.mono).enumerate() {
            let value = format!(
                "ip={},port={},state={},offset={},lag={},type=replica",
                ListValue(&replica.ip),
                replica.port,
                replica.phase.info(),
                replica.acked,
                replica.lag.as_secs()
            );
            line(&format!("slave{i}"), &value);
        }
        let links = self.replicas.links.attached().map(|(_, link)| link);
        let busy = links.filter(|link| link.busy_at.is_some_and(|at| now.mono.since(at) < BUSY_NOTICE_TTL));
        let busy =
            Vec::from_iter(busy.map(|link| format!("{}:{}", ListValue(link.address().0), link.address().1)));
        if !busy.is_empty() {
            line("tanist_busy_replicas", &busy.join(","));
        }
        for (i, (_, link)) in self.replicas.links.observers().enumerate() {
            let ((ip, port), acked) = (link.address(), link.acked());
            let name = link.info.observer_name.map(|name| format!(",name={name}")).unwrap_or_default();
            let value = format!(
                "kind={},ip={},port={port},state={},offset={},lag={}{name}",
                link.info.observer.map_or("", Observer::word),
                ListValue(&ip),
                link.phase().map_or("", LinkPhase::info),
                acked.received,
                now.mono.since(acked.last_seen).as_secs()
            );
            line(&format!("tanist_observer{i}"), &value);
        }
        line("replicas_waiting_psync", &0);
        line("master_failover_state", &self.role.failover_state());
        line("master_replid", &log.lineage.current().id);
        match log.lineage.previous() {
            Some((id, end)) => {
                line("master_replid2", &id);
                line("master_repl_offset", &log.end());
                line("second_repl_offset", &(end.0 + 1));
            }
            None => {
                line("master_replid2", &"0".repeat(40));
                line("master_repl_offset", &end);
                line("second_repl_offset", &-1);
            }
        }
        line("repl_backlog_active", &u8::from(log.has_backlog()));
        line("repl_backlog_size", &config.repl_backlog_size);
        let first = log.backlog.first().filter(|_| log.has_backlog());
        // One-based, as Redis counts.
        line("repl_backlog_first_byte_offset", &first.map_or(0, |pos| pos.0 + 1));
        line("repl_backlog_histlen", &first.map_or(0, |_| log.backlog.histlen().0));
        line("tanist_role", &self.reported_role().word());
        line("tanist_epoch", &self.election.epoch());
        line("tanist_promised_epoch", &self.election.durable().vote.promised.epoch);
        if let Some(identity) = self.election.durable().log.identity {
            line("tanist_group_id", &identity.group);
            line("tanist_group_sealed", &u8::from(identity.is_sealed()));
            line("tanist_generation", &identity.generation);
        }
        if let Some(sync_refusal) = self.sync_refusal() {
            line("tanist_refusal", &sync_refusal.word());
        }
        let earlier: Vec<_> = log.lineage.segments().iter().rev().skip(1).map(|s| s.id.to_string()).collect();
        if earlier.len() > 1 {
            line("tanist_earlier_replids", &earlier.join(","));
        }
        if self.election.has_unlogged_changes() {
            line("tanist_own_changes", &1);
        }
        if self.settings.replica_reads != ReplicaReads::Local {
            line("tanist_replica_reads", &self.settings.replica_reads.word());
        } else if self.reads.local > 0 {
            line("tanist_local_reads", &self.reads.local);
        }
        if self.reads.is_overdue() {
            line("tanist_reads_overdue", &1);
        }
        if self.role.upstream().is_some_and(|up| up.link.is_streaming() && !up.answers_reads()) {
            line("tanist_reads_unconfirmed", &1);
        }
        let retry_at = self.role.upstream().map_or(now.mono, |up| up.retry.not_before.max(now.mono));
        self.copy.stalls.info(retry_at.since(now.mono), &mut line);
        self.disk.info(&mut line);
        self.replicas.throttle.info(now.mono, &mut line);
        if !self.is_replica() && (self.settings.is_auto() || log.has_members()) {
            line("tanist_quorum_auto", &u8::from(self.settings.is_auto()));
            commit.quorum.changed.iter().for_each(|change| line("tanist_quorum_changed", change));
            if let Some(why) = commit.quorum.kept {
                line(
                    "tanist_quorum_kept",
                    &format!("{why}. {}", why.remedy().unwrap_or_default()).trim_end(),
                );
            }
        }
        // A log that is being replayed has lists with nodes that have left since.
        if let Some(members) = log.members().filter(|_| !log.is_starting) {
            let (is_primary, copies) = (!self.is_replica(), self.copies(log));
            line("tanist_quorum_members", &members.nodes().len());
            if is_primary {
                line("tanist_quorum_reached", &u8::from(commit.quorum.is_reached()));
                line("tanist_committed_offset", &commit.quorum.reported_committed(copies));
                let limit = self.replicas.throttle.cause().filter(|_| commit.quorum.is_reached());
                let reason =
                    limit.map_or_else(|| commit.unusual_wait(copies.received(), now.mono), Cause::word);
                line("tanist_writes_wait_for", &reason);
            }
            // With witnesses, the list itself says which node is left out.
            let in_sync = members
                .in_sync()
                .filter(|id| !is_primary || members.has_witnesses() || copies.is_present(*id, now.mono));
            line("tanist_quorum_in_sync", &in_sync.count());
            line("tanist_quorum_witnesses", &members.witnesses().len());
            if self.seeks_witnesses(log, commit) && (members.has_witnesses() || members.nodes().len() == 2) {
                let connected =
                    members.witnesses().iter().filter(|id| copies.is_witness_present(**id, now.mono));
                line("tanist_quorum_witnesses_connected", &connected.count());
            }
            for (i, member) in members.nodes().iter().enumerate() {
                let address = copies.last_address(member).map(|at| ListValue(at).to_string());
                let state = is_primary.then(|| match member.id {
                    id if id == self.election.durable().node => MemberState::Primary,
                    id if copies.is_present(id, now.mono) => MemberState::Online,
                    _ => MemberState::Lost,
                });
                let address = address.as_deref().unwrap_or(Member::NO_ADDRESS);
                line(
                    &format!("{}{i}", Member::FIELD),
                    &Member { id: &member.id.to_string(), address, state },
                );
            }
        }
    }

    fn info_upstream(
        &self,
        log: &Log,
        config: &ServerConfig,
        now: Now,
        line: &mut dyn FnMut(&str, &dyn std::fmt::Display),
    ) {
        let up = self.role.upstream();
        let streaming = up.is_some_and(|up| up.link.is_streaming());
        let syncing = up.is_some_and(|up| up.link.is_syncing());
        line("role", &"slave");
        let (host, port) = self.shown_primary(log, config);
        line("master_host", &host);
        line("master_port", &port);
        line("master_link_status", &if streaming { "up" } else { "down" });
        let last_seen =
            up.filter(|_| streaming).map_or(-1, |up| now.mono.since(up.link.last_seen()).as_secs() as i64);
        line("master_last_io_seconds_ago", &last_seen);
        line("master_sync_in_progress", &u8::from(syncing));
        line("slave_read_repl_offset", &log.end());
        line("slave_repl_offset", &log.end());
        // Log entries received during a full resync are not buffered separately.
        line("replicas_repl_buffer_size", &0);
        line("replicas_repl_buffer_peak", &0);
        if let Some(sync) = up.and_then(super::Upstream::sync) {
            let total = sync.size.unwrap_or(0);
            let left = sync.size.map_or(-1, |size| size.saturating_sub(sync.received) as i64);
            let done = if total == 0 { 0.0 } else { sync.received as f64 * 100.0 / total as f64 };
            line("master_sync_total_bytes", &total);
            line("master_sync_read_bytes", &sync.received);
            line("master_sync_left_bytes", &left);
            line("master_sync_perc", &format!("{done:.2}"));
            line("master_sync_last_io_seconds_ago", &now.mono.since(sync.last_byte).as_secs());
        }
        if !streaming {
            // Sentinels exclude a replica whose link has been down for long, but not one that has had none since its start.
            let since =
                up.and_then(|up| up.link.down_since()).filter(|_| !self.copy.freshness.is_of_any_age());
            let seconds = since.map_or(-1, |at| now.mono.since(at).as_secs() as i64);
            line("master_link_down_since_seconds", &seconds);
        }
        line("slave_priority", &self.priority_in_info(config));
        line("slave_read_only", &u8::from(config.replica_read_only));
        line("replica_announced", &u8::from(config.replica_announced));
        if self.is_standby() {
            let nodes: Vec<String> =
                self.observed_nodes(log).iter().map(|at| ListValue(at).to_string()).collect();
            line("tanist_standby_nodes", &nodes.join(","));
        }
    }

    /// Publishes to sentinels what has changed since the last report.
    pub(crate) fn publish_state(
        &mut self,
        log: &Log,
        commit: &Commit,
        clients: &Clients,
        outs: &mut Outputs,
    ) {
        let report = self.report(log, commit, clients);
        if report == self.last_report {
            return self.publish_caught_up(log, clients, outs);
        }
        let before = std::mem::replace(&mut self.last_report, report);
        let has_joined = report.online.0 > before.online.0;
        let calls_witnesses = report.seeks_witnesses && !before.seeks_witnesses
            || report.witness_entry.is_some() && report.witness_entry != before.witness_entry;
        let changes = [
            (StateChange::Witness, calls_witnesses),
            (StateChange::Role, before.role != report.role),
            (
                StateChange::Quorum,
                (before.is_isolated, before.members) != (report.is_isolated, report.members),
            ),
            (StateChange::Handover, before.requests_handover != report.requests_handover),
            (StateChange::Disk, before.disk != report.disk || before.slow_disks != report.slow_disks),
            (StateChange::Users, before.users.is_some() && before.users != report.users),
            (StateChange::Link, before.link != report.link),
            (StateChange::ReplicaJoined, has_joined),
            (StateChange::ReplicaLeft, !has_joined && report.online != before.online),
        ];
        for (change, _) in changes.into_iter().filter(|(_, has_happened)| *has_happened) {
            self.publish_change(change, log, clients, outs);
        }
        self.publish_caught_up(log, clients, outs);
    }

    /// Returns the state whose changes are published.
    fn report(&self, log: &Log, commit: &Commit, clients: &Clients) -> LastReport {
        let link = Some((self.link_status(), self.sync_refusal()));
        let links = self.replicas.links.online();
        let online = links.fold((0, 0u64), |(n, sum), (id, _)| (n + 1, sum.wrapping_add(id.0)));
        let role = Some(self.reported_role());
        let (is_isolated, requests_handover) = (self.is_isolated(log, commit), self.requests_handover(log));
        let disk = self.disk.condition();
        let disk = (disk != DiskCondition::Working).then_some((disk, self.disk.writes.are_refused()));
        let seeks_witnesses = self.seeks_witnesses(log, commit);
        let may_wait = seeks_witnesses && !commit.quorum.is_settled();
        let witness_entry = if may_wait { self.copies(log).entry_for_witnesses() } else { None };
        LastReport {
            link,
            role,
            online,
            is_isolated,
            members: (
                self.settings.is_auto(),
                log.members().filter(|_| !log.is_starting).map(Members::version),
            ),
            requests_handover,
            seeks_witnesses,
            witness_entry,
            disk,
            slow_disks: commit.in_sync.slow_disks.len(),
            users: Some(clients.users.digest()),
        }
    }

    /// Whether the sentinels have been sent every change.
    pub(crate) fn has_published(&self, log: &Log, commit: &Commit, clients: &Clients) -> bool {
        self.report(log, commit, clients) == self.last_report
    }

    /// Publishes the role even if only its epoch has changed.
    pub(crate) fn publish_role(&mut self, log: &Log, clients: &Clients, outs: &mut Outputs) {
        self.last_report.role = Some(self.reported_role());
        self.publish_change(StateChange::Role, log, clients, outs);
    }

    /// Publishes that the removals have changed.
    pub(crate) fn publish_removals(&self, log: &Log, clients: &Clients, outs: &mut Outputs) {
        self.publish_change(StateChange::Removals, log, clients, outs);
    }

    /// Publishes that the listeners have changed.
    pub(crate) fn publish_address(&self, log: &Log, clients: &Clients, outs: &mut Outputs) {
        self.publish_change(StateChange::Address, log, clients, outs);
    }

    fn publish_caught_up(&mut self, log: &Log, clients: &Clients, outs: &mut Outputs) {
        let Some(hold) = self.role.primary_mut().and_then(|primary| primary.hold.as_mut()) else { return };
        let has_caught_up = |target: &mut Address| {
            let mut links = self.replicas.links.online();
            links.any(|(_, l)| {
                l.address() == (target.host.as_str(), target.port) && l.acked().received >= log.end()
            })
        };
        if hold.target.take_if(has_caught_up).is_some() {
            self.publish_change(StateChange::CaughtUp, log, clients, outs);
        }
    }

    fn publish_change(&self, change: StateChange, log: &Log, clients: &Clients, outs: &mut Outputs) {
        let push = StatePush {
            node: self.election.durable().node,
            run: self.election.run(),
            role: self.reported_role(),
            epoch: self.election.epoch(),
            offset: log.end(),
            link: self.link_status(),
            primary: self.role.upstream().map(|up| &up.address),
            change,
        };
        clients.publish(STATE_CHANNEL.as_bytes(), push.to_string().as_bytes(), outs);
    }
}
