//! `SENTINEL`: state of the groups, requests of other sentinels, and operator commands.

use super::members::{ABSTAINS, IN_PROGRESS};
use super::{Call, Done, show};
use crate::core::failover::{Abort, Kind};
use crate::core::group::{DataNode, Group, GroupId, NodeIx, Peer, PeerIx};
use crate::core::links::Addr;
use crate::core::{Level, Sentinel, Subject, conf};
use tanist_protocol::{DownReply, DownRequest};
use tanist_resp::Reply;
use tanist_text::glob;
use tanist_types::Epoch;

/// Redis' error for an unknown group.
pub(super) const NO_SUCH_GROUP: &str = "ERR No such master with that name";

impl Sentinel {
    /// Returns the group in the third argument; replies with an error if it is unknown.
    pub(super) fn named(&self, call: &Call<'_>, r: &mut Reply<'_>) -> Option<&Group> {
        let g = self.group_named(&call.text(2));
        if g.is_none() {
            r.error(NO_SUCH_GROUP);
        }
        g
    }

    pub(crate) fn cmd_masters(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Done {
        r.array(self.groups.len());
        for g in self.groups.values() {
            show::write(&self.primary_fields(g), r);
        }
        Done::Now
    }

    pub(crate) fn cmd_master(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        if let Some(g) = self.named(call, r) {
            show::write(&self.primary_fields(g), r);
        }
        Done::Now
    }

    pub(crate) fn cmd_replicas(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        if let Some(g) = self.named(call, r) {
            let announced: Vec<_> = g.replicas().filter(|n| n.info.announced).collect();
            r.array(announced.len());
            announced.iter().for_each(|n| show::write(&self.replica_fields(g, n), r));
        }
        Done::Now
    }

    pub(crate) fn cmd_sentinels(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        if let Some(g) = self.named(call, r) {
            r.array(g.peers.len());
            g.peers.values().for_each(|p| show::write(&self.peer_fields(g, p), r));
        }
        Done::Now
    }

    /// Replies with the address of a primary. Replies with null if this sentinel has been without a majority
    /// for too long: another primary may have been elected.
    pub(crate) fn cmd_get_addr(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        match self.group_named(&call.text(2)) {
            Some(g) if !self.is_view_stale(g) => {
                let addr = &g.primary().addr;
                r.array(2);
                r.bulk_str(&addr.shown(self.globals.announce_hostnames));
                r.bulk_str(&addr.port().to_string());
            }
            _ => r.null_array(),
        }
        Done::Now
    }

    pub(crate) fn cmd_is_down(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let Some(request) = DownRequest::parse(&call.args[2..]) else {
            r.error(super::NOT_A_NUMBER);
            return Done::Now;
        };
        if self.peer_asked(call.session, &request) {
            return Done::Later;
        }
        DownReply::default().write(r);
        Done::Now
    }

    /// Returns how many sentinels can vote, and whether they reach the quorum and a majority.
    fn usable_votes(&self, g: &Group) -> (usize, bool, bool) {
        let usable = usize::from(self.disk.can_vote()) + g.reachable_peers();
        (usable, usable >= g.settings.quorum as usize, usable > g.voters() / 2)
    }

    /// Returns whether enough sentinels can be reached for a failover.
    pub(crate) fn can_elect(&self, g: &Group) -> bool {
        matches!(self.usable_votes(g), (_, true, true))
    }

    pub(crate) fn cmd_ckquorum(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let Some(g) = self.named(call, r) else { return Done::Now };
        let (usable, quorum, majority) = self.usable_votes(g);
        if quorum && majority {
            r.simple(&format!(
                "OK {usable} usable Sentinels. Quorum and failover authorization can be reached"
            ));
            return Done::Now;
        }
        let mut text = format!("NOQUORUM {usable} usable Sentinels. ");
        if !quorum {
            text.push_str("Not enough available Sentinels to reach the specified quorum for this master");
        }
        if !majority {
            if !quorum {
                text.push_str(". ");
            }
            text.push_str("Not enough available Sentinels to reach the majority and authorize a failover");
        }
        if !self.disk.can_vote() {
            text.push_str(". This one cannot vote now, check its log");
        }
        r.error(&text);
        Done::Now
    }

    pub(crate) fn cmd_myid(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Done {
        r.bulk(&self.me.hex());
        Done::Now
    }

    pub(crate) fn cmd_flushconfig(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Done {
        r.ok();
        Done::Saving
    }

    /// Starts a failover. By default it is planned: the primary pauses writes until the replica has
    /// everything. `FORCE` does not wait for the primary. `ACCEPT-LOSS` does not wait for a majority either:
    /// the responding node with the most data is promoted.
    pub(crate) fn cmd_failover(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let kind = match (call.args.len(), call.word(3).as_str()) {
            (3, _) | (4, "coordinated") => Kind::Planned(None),
            (4, "force") => Kind::Forced,
            (4, "accept-loss") => Kind::AcceptLoss,
            (6, "to") => return self.cmd_failover_to(call, r),
            (4, _) => {
                r.error("ERR Unknown failover option specified");
                return Done::Now;
            }
            _ => {
                r.error("ERR wrong number of arguments for 'sentinel|failover' command");
                return Done::Now;
            }
        };
        let Some(g) = self.named(call, r) else { return Done::Now };
        let able = match kind {
            Kind::AcceptLoss => g.nodes.values().any(DataNode::may_respond),
            Kind::Forced => g.replicas().any(|n| n.is_reachable() && n.info.priority != 0),
            _ => false,
        };
        if g.failover.is_some() || self.is_failed_over_elsewhere(g) {
            r.error(IN_PROGRESS);
        } else if self.abstains() {
            r.error(ABSTAINS);
        } else if self.planned_target(g).is_none() && !able {
            r.error("NOGOODSLAVE No suitable replica to promote");
        } else {
            let down = g.primary().detector.down();
            // Do not wait for a primary that is down.
            let kind = if down && kind == Kind::Planned(None) { Kind::Forced } else { kind };
            let id = g.id;
            self.log(Level::Warning, format!("A client has requested a failover of '{}'", call.text(2)));
            self.with_group(id, |s, g| s.start_election(g, kind));
            r.ok();
        }
        Done::Now
    }

    pub(crate) fn cmd_monitor(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let (Some(port), Some(quorum)) = (call.number(4), call.number(5)) else {
            let bad_quorum = call.number(5).is_none();
            r.error(if bad_quorum { "ERR Invalid quorum" } else { "ERR Invalid port" });
            return Done::Now;
        };
        let (name, host) = (call.text(2), call.text(3));
        let Some(quorum) = u32::try_from(quorum).ok().filter(|q| *q > 0) else {
            r.error("ERR Quorum must be 1 or greater.");
            return Done::Now;
        };
        // The name is a field of the hello, which is separated by commas.
        if !conf::is_valid_in_hello(&name) {
            r.error("ERR Invalid name");
            return Done::Now;
        }
        let mut addr = Addr::new(&host, u16::try_from(port).unwrap_or(0));
        if addr.is_name() {
            if !self.globals.resolve_hostnames {
                r.error("ERR Invalid IP address or hostname specified");
                return Done::Now;
            }
            match self.look_up(call.session, &host, call.args) {
                None => return Done::Later,
                Some(None) => {
                    r.error("ERR Invalid IP address or hostname specified");
                    return Done::Now;
                }
                Some(Some(ip)) => addr.resolved(ip),
            }
        }
        if self.group_named(&name).is_some() {
            r.error("ERR Duplicate master name.");
        } else if addr.port() == 0 {
            r.error("ERR Invalid port number.");
        } else {
            let settings = self.default_settings(quorum);
            self.adopt_group(conf::LoadedGroup {
                name,
                included: false,
                addr,
                settings,
                config_epoch: Default::default(),
                leader_epoch: Epoch::ZERO,
                replicas: Vec::new(),
                peers: Vec::new(),
            });
            r.ok();
            return Done::Saving;
        }
        Done::Now
    }

    pub(crate) fn cmd_remove(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let Some(id) = self.named(call, r).map(|g| g.id) else { return Done::Now };
        if let Some(g) = self.groups.remove(&id) {
            self.event(&g, Level::Warning, "-monitor", Subject::Group, "");
            g.links().for_each(|link| self.close_link(link));
        }
        r.ok();
        Done::Saving
    }

    pub(crate) fn cmd_sentinel_reset(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let pattern = &call.args[2];
        let ids: Vec<GroupId> = self
            .groups
            .values()
            .filter(|g| glob::matches(pattern, g.name.as_bytes()))
            .map(|g| g.id)
            .collect();
        for id in &ids {
            self.with_group(*id, |s, g| s.reset_group(g));
        }
        if !ids.is_empty() {
            self.disk.mark_critical();
        }
        r.int(ids.len() as i64);
        Done::Now
    }

    /// Removes replicas and sentinels, which are then discovered again, and aborts a failover. Replicas are
    /// discovered through the primary, and sentinels through the nodes; so reachable ones are kept while the
    /// primary is down or being replaced.
    fn reset_group(&mut self, g: &mut Group) {
        let keep = g.primary().detector.down() || g.failover.is_some();
        self.abort_failover(g, Abort::Reset);
        let is_removed = |n: &&DataNode| !(keep && n.is_reachable());
        let replicas: Vec<NodeIx> = g.replicas().filter(is_removed).map(|n| n.ix).collect();
        for ix in replicas {
            self.remove_node(g, ix);
        }
        let is_removed = |p: &&Peer| !(keep && p.is_reachable());
        let peers: Vec<PeerIx> = g.peers.values().filter(is_removed).map(|p| p.ix).collect();
        peers.into_iter().for_each(|ix| self.remove_peer(g, ix));
        g.outage.odown_since = None;
        g.repoint = None;
        g.candidacy.at = None;
        g.primary_mut().poll.is_due = true;
        self.event(g, Level::Warning, "+reset-master", Subject::Group, "");
    }

    pub(crate) fn cmd_info_cache(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let groups: Vec<&Group> =
            (2..call.args.len()).filter_map(|i| self.group_named(&call.text(i))).collect();
        // An array also in RESP3, as in Redis.
        r.array(groups.len() * 2);
        for g in groups {
            r.bulk(g.name.as_bytes());
            let primary = std::iter::once(g.primary());
            r.array(g.nodes.len());
            for n in primary.chain(g.replicas()) {
                r.array(2);
                match n.poll.answered {
                    Some(at) => {
                        r.int(self.now.mono.since(at).as_millis() as i64);
                        r.bulk(n.poll.text.as_bytes());
                    }
                    None => {
                        r.int(0);
                        r.null();
                    }
                }
            }
        }
        Done::Now
    }

    pub(crate) fn cmd_pending_scripts(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let pending = self.scripts.pending(self.now.mono);
        r.array(pending.len());
        for p in pending {
            r.map(5);
            r.bulk(b"argv");
            r.array(p.argv.len());
            p.argv.iter().for_each(|a| r.bulk_str(a));
            r.bulk(b"flags");
            r.bulk_str(if p.running { "running" } else { "scheduled" });
            r.bulk(b"pid");
            r.bulk_str(&p.pid.to_string());
            r.bulk_str(if p.running { "run-time" } else { "run-delay" });
            r.bulk_str(&if p.running { p.run_ms } else { p.wait_ms }.to_string());
            r.bulk(b"retry-num");
            r.bulk_str(&p.tries.to_string());
        }
        Done::Now
    }

    pub(crate) fn cmd_simulate_failure(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        self.crash_after_election = false;
        self.crash_after_promotion = false;
        for i in 2..call.args.len() {
            match call.word(i).as_str() {
                "crash-after-election" => self.crash_after_election = true,
                "crash-after-promotion" => self.crash_after_promotion = true,
                "help" => {
                    r.array(2);
                    r.bulk(b"crash-after-election");
                    r.bulk(b"crash-after-promotion");
                    return Done::Now;
                }
                _ => {
                    r.error("ERR Unknown failure simulation specified");
                    return Done::Now;
                }
            }
        }
        r.ok();
        Done::Now
    }
}
