//! Fields of `SENTINEL MASTERS`, `REPLICAS` and `SENTINELS`, in Redis' order.

use crate::Sentinel;
use crate::conf::STALE_VIEW;
use crate::failover::Reconf;
use crate::group::{DataNode, Group, Peer, Role};
use crate::links::{Addr, Link};
use crate::monitor::Detector;
use tanist_protocol::PickPolicy;
use tanist_resp::Reply;
use tanist_types::{Mono, RunId};

type Fields = Vec<(&'static str, String)>;

/// Writes the fields as a map.
pub(super) fn write(fields: &Fields, r: &mut Reply<'_>) {
    r.map(fields.len());
    for (name, value) in fields {
        r.bulk_str(name);
        r.bulk_str(value);
    }
}

impl Sentinel {
    fn since(&self, at: Mono) -> String {
        self.now.mono.since(at).as_millis().to_string()
    }

    /// Returns the fields that identify an instance, and its flags.
    fn first_fields(&self, name: String, addr: &Addr, run: Option<RunId>, flags: &[(bool, &str)]) -> Fields {
        let flags: Vec<&str> = flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| *flag).collect();
        vec![
            ("name", name),
            ("ip", addr.shown(self.globals.announce_hostnames)),
            ("port", addr.port().to_string()),
            ("runid", run.map_or_else(String::new, |id| id.to_string())),
            ("flags", flags.join(",")),
        ]
    }

    /// Adds the fields that all instances have, up to the times of the failure detector.
    fn common(&self, g: &Group, fields: &mut Fields, link: &Link, d: &Detector, is_primary: bool) {
        let asked = d.unanswered_since().map_or_else(|| "0".to_owned(), |at| self.since(at));
        fields.push(("link-pending-commands", link.pending().to_string()));
        fields.push(("link-refcount", link.id().map_or(1, |id| self.shared_links.count(id)).to_string()));
        if let (Some(f), true) = (&g.failover, is_primary) {
            fields.push(("failover-state", f.phase.names().1.to_owned()));
        }
        fields.push(("last-ping-sent", asked));
        fields.push(("last-ok-ping-reply", self.since(d.last_ok())));
        fields.push(("last-ping-reply", self.since(d.last_reply())));
        if let Some(at) = d.down_since() {
            fields.push(("s-down-time", self.since(at)));
        }
        if let (Some(at), true) = (g.outage.odown_since, is_primary) {
            fields.push(("o-down-time", self.since(at)));
        }
        fields.push(("down-after-milliseconds", g.settings.down_after.as_millis().to_string()));
        if let Some(error) = link.refusal() {
            fields.push(("refusal", error.to_owned()));
        }
    }

    fn reported(&self, n: &DataNode, configured: Role, fields: &mut Fields) {
        fields.push(("info-refresh", n.poll.answered.map_or_else(|| "0".to_owned(), |at| self.since(at))));
        fields.push(("role-reported", n.info.role.unwrap_or(configured).word().to_owned()));
        fields.push(("role-reported-time", self.since(n.placement.role_since)));
    }

    /// Returns the fields of a primary.
    pub(super) fn primary_fields(&self, g: &Group) -> Fields {
        let n = g.primary();
        let flags = [
            // Some libraries find the primary by these flags.
            (n.detector.down() || self.doubts_primary(g), "s_down"),
            (g.is_odown(), "o_down"),
            (true, "master"),
            (!n.cmd.is_usable(), "disconnected"),
            (g.failover.is_some(), "failover_in_progress"),
            (g.failover.as_ref().is_some_and(|f| f.kind.is_ordered()), "force_failover"),
        ];
        let mut f = self.first_fields(g.name.clone(), &n.addr, n.run_id, &flags);
        self.common(g, &mut f, &n.cmd, &n.detector, true);
        self.reported(n, Role::Primary, &mut f);
        f.push(("config-epoch", g.config_epoch.to_string()));
        f.push(("num-slaves", (g.nodes.len() - 1).to_string()));
        f.push(("num-other-sentinels", g.peers.len().to_string()));
        f.push(("quorum", g.settings.quorum.to_string()));
        f.push(("failover-timeout", g.settings.failover_timeout.as_millis().to_string()));
        f.push(("parallel-syncs", g.settings.parallel_syncs.to_string()));
        if let Some(script) = &g.settings.notification_script {
            f.push(("notification-script", script.clone()));
        }
        if let Some(script) = &g.settings.reconfig_script {
            f.push(("client-reconfig-script", script.clone()));
        }
        // Our own settings appear only if they were changed, so that the usual reply has the fields of Redis.
        if !g.settings.fast_crash {
            f.push(("fast-crash-detection", "no".to_owned()));
        }
        if g.settings.pick != PickPolicy::default() {
            f.push(("pick-policy", g.settings.pick.word().to_owned()));
        }
        if g.settings.stale_view != STALE_VIEW {
            f.push(("stale-view-timeout", g.settings.stale_view.as_millis().to_string()));
        }
        if let Some(own) =
            g.identity.sealed().filter(|_| self.has_replaced_primary(g) && !g.has_node_with_id())
        {
            f.push(("missing-group-id", own.group.to_string()));
        }
        f.extend(g.identity.sealed().map(|own| ("group-id", own.group.to_string())));
        f.extend(g.awaited_partners_text().map(|partners| ("missing-partners", partners)));
        f.extend(g.excluded_text().map(|ids| ("excluded", ids)));
        f.extend(g.refused_notices(self.now.mono).map(|addresses| ("refused-removals", addresses)));
        if !g.settings.silent_after().is_zero() {
            let beat = &g.primary().heartbeat;
            f.push(("silent-after-milliseconds", g.settings.silent_after().as_millis().to_string()));
            f.extend(beat.busy().map(|time| ("busy-milliseconds", time.as_millis().to_string())));
            f.extend(beat.refusal().map(|error| ("heartbeat-refusal", error.to_owned())));
        }
        f
    }

    /// Returns the fields of a replica.
    pub(super) fn replica_fields(&self, g: &Group, n: &DataNode) -> Fields {
        let flags = [
            (n.detector.down(), "s_down"),
            (true, "slave"),
            (!n.cmd.is_usable(), "disconnected"),
            (g.failover.as_ref().is_some_and(|f| f.target == Some(n.ix)), "promoted"),
            (matches!(g.reconf(n.ix), Reconf::Sent(_)), "reconf_sent"),
            (g.reconf(n.ix) == Reconf::InProgress, "reconf_inprog"),
            (g.reconf(n.ix) == Reconf::Done, "reconf_done"),
        ];
        let mut f =
            self.first_fields(n.addr.name(self.globals.announce_hostnames), &n.addr, n.run_id, &flags);
        self.common(g, &mut f, &n.cmd, &n.detector, false);
        self.reported(n, Role::Replica, &mut f);
        let (host, port) = match &n.info.primary {
            Some(addr) => (addr.host().to_owned(), addr.port().to_string()),
            None => ("?".to_owned(), "0".to_owned()),
        };
        let down_ms = if n.info.link_up { 0 } else { n.info.link_down_secs * 1000 };
        f.push(("master-link-down-time", down_ms.to_string()));
        f.push(("master-link-status", if n.info.link_up { "ok" } else { "err" }.to_owned()));
        f.push(("master-host", host));
        f.push(("master-port", port));
        f.push(("slave-priority", n.info.priority.to_string()));
        f.push(("slave-repl-offset", n.info.replica_offset.to_string()));
        f.push(("replica-announced", u8::from(n.info.announced).to_string()));
        f.extend(self.missed_quorum_commit(g, n));
        f
    }

    /// Returns the fields of another sentinel.
    pub(super) fn peer_fields(&self, g: &Group, p: &Peer) -> Fields {
        let flags = [
            (p.detector.down(), "s_down"),
            (true, "sentinel"),
            (!p.is_usable(), "disconnected"),
            (p.down_reported_at.is_some(), "master_down"),
        ];
        let mut f = self.first_fields(p.run_id.to_string(), &p.addr, Some(p.run_id), &flags);
        self.common(g, &mut f, &p.link, &p.detector, false);
        f.push(("last-hello-message", self.since(p.last_hello)));
        f.push(("voted-leader", p.vote.leader.map_or_else(|| "?".to_owned(), |id| id.to_string())));
        f.push(("voted-leader-epoch", p.vote.epoch.to_string()));
        f
    }
}
