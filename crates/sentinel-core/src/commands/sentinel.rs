//! `SENTINEL`: state of the groups, requests of other sentinels, and operator commands.

use super::{Call, Done, Outcome, show};
use crate::failover::Abort;
use crate::group::{DataNode, Group, GroupIx, NodeIx, Peer, PeerIx};
use crate::links::Addr;
use crate::{Level, Sentinel, Subject, conf};
use tanist_protocol::NEEDED_WITNESS;
use tanist_protocol::{DownReply, DownRequest};
use tanist_resp::Reply;
use tanist_text::glob;

impl Sentinel {
    /// Returns the group in the third argument.
    pub(super) fn named(&self, call: &Call<'_>) -> Result<&Group, &'static str> {
        self.group_named(&call.text(2)).ok_or("ERR No such master with that name")
    }

    pub(crate) fn cmd_masters(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if self.awaits_first_look(call.session, None, call.args) {
            return Ok(Done::Later);
        }
        r.array(self.groups.len());
        for g in self.groups.values() {
            show::write(&self.primary_fields(g), r);
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_master(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if self.awaits_first_look(call.session, Some(&call.text(2)), call.args) {
            return Ok(Done::Later);
        }
        let g = self.named(call)?;
        show::write(&self.primary_fields(g), r);
        Ok(Done::Now)
    }

    pub(crate) fn cmd_replicas(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let g = self.named(call)?;
        let announced: Vec<_> = g.replicas().filter(|n| n.info.announced).collect();
        r.array(announced.len());
        announced.iter().for_each(|n| show::write(&self.replica_fields(g, n), r));
        Ok(Done::Now)
    }

    pub(crate) fn cmd_sentinels(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let g = self.named(call)?;
        r.array(g.peers.len());
        g.peers.values().for_each(|p| show::write(&self.peer_fields(g, p), r));
        Ok(Done::Now)
    }

    /// Replies with the address of a primary. Replies with null if this sentinel has been without a majority
    /// for too long, so that another primary may have been elected, or if the address leads to another group's data.
    pub(crate) fn cmd_get_addr(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if self.awaits_first_look(call.session, Some(&call.text(2)), call.args) {
            return Ok(Done::Later);
        }
        match self.group_named(&call.text(2)) {
            Some(g) if !self.is_view_stale(g) && !self.doubts_primary(g) && !self.has_replaced_primary(g) => {
                let addr = &g.primary().addr;
                r.array(2);
                r.bulk_str(&addr.shown(self.globals.announce_hostnames));
                r.bulk_str(&addr.port().to_string());
            }
            _ => r.null_array(),
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_is_down(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let request = DownRequest::parse(&call.args[2..]).ok_or(super::NOT_A_NUMBER)?;
        if self.peer_asked(call.session, &request) {
            return Ok(Done::Later);
        }
        DownReply::default().write(r);
        Ok(Done::Now)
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

    pub(crate) fn cmd_ckquorum(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let g = self.named(call)?;
        let (usable, quorum, majority) = self.usable_votes(g);
        if quorum && majority {
            r.simple(&format!(
                "OK {usable} usable Sentinels. Quorum and failover authorization can be reached"
            ));
            return Ok(Done::Now);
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
        Ok(Done::Now)
    }

    pub(crate) fn cmd_myid(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.bulk(&self.me.hex());
        Ok(Done::Now)
    }

    pub(crate) fn cmd_flushconfig(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.ok();
        Ok(Done::Saving)
    }

    pub(crate) fn cmd_monitor(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let quorum = call.number(5).ok_or("ERR Invalid quorum")?;
        let (name, host, port) = (call.text(2), call.text(3), call.number(4).ok_or("ERR Invalid port")?);
        let quorum =
            u32::try_from(quorum).ok().filter(|q| *q > 0).ok_or("ERR Quorum must be 1 or greater.")?;
        // The name is a field of the hello, which is separated by commas.
        if !conf::is_valid_in_hello(&name) {
            return Err("ERR Invalid name".into());
        }
        let mut addr = Addr::new(&host, u16::try_from(port).unwrap_or(0));
        if addr.is_name() {
            let found = if self.globals.resolve_hostnames {
                self.look_up(call.session, &host, call.args)
            } else {
                Some(None)
            };
            let Some(ip) = found else { return Ok(Done::Later) };
            addr.resolved(ip.ok_or("ERR Invalid IP address or hostname specified")?);
        }
        if self.group_named(&name).is_some() {
            r.error("ERR Duplicate master name.");
        } else if addr.port() == 0 {
            r.error("ERR Invalid port number.");
        } else {
            self.adopt_group(conf::LoadedGroup::new(name, addr, quorum, &self.timing));
            r.ok();
            return Ok(Done::Saving);
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_remove(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let is_forced = call.args.len() == 4 && call.word(3) == "force";
        if call.args.len() > 3 && !is_forced {
            return Err(super::wrong_arity("sentinel|remove"));
        }
        let g = self.named(call)?;
        if !is_forced && self.is_needed_as_witness(g) {
            return Err(format!(
                "{NEEDED_WITNESS}, and its group could lose the majority. Wait until both nodes are in sync. If the group is \
                 no longer used, send `SENTINEL REMOVE {} FORCE`",
                g.name
            ));
        }
        self.remove_group(g.id);
        r.ok();
        Ok(Done::Saving)
    }

    /// Stops monitoring a group. Returns its name.
    pub(crate) fn remove_group(&mut self, id: GroupIx) -> Option<String> {
        let g = self.groups.delete(id)?;
        self.witnesses.remove(&g.name);
        self.event(&g, Level::Warning, "-monitor", Subject::Group, "");
        g.links().for_each(|link| self.close_link(link));
        Some(g.name)
    }

    pub(crate) fn cmd_sentinel_reset(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let pattern = &call.args[2];
        let ids: Vec<GroupIx> = self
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
        Ok(Done::Now)
    }

    /// Removes replicas and sentinels, which are then discovered again, and aborts a failover. Replicas are
    /// discovered through the primary, and sentinels through the nodes; so reachable ones are kept while the
    /// primary is down or being replaced.
    fn reset_group(&mut self, g: &mut Group) {
        if !g.has_node_with_id() {
            self.store_identity(g, None);
        }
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
        // The primary returns those that are in its log.
        self.change_removals(g, tanist_protocol::Removals::default());
        g.outage.odown_since = None;
        g.repoint = None;
        g.candidacy.at = None;
        g.candidacy.request = None;
        g.primary_mut().poll.is_due = true;
        self.event(g, Level::Warning, "+reset-master", Subject::Group, "");
    }

    pub(crate) fn cmd_info_cache(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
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
        Ok(Done::Now)
    }

    pub(crate) fn cmd_pending_scripts(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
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
        Ok(Done::Now)
    }

    pub(crate) fn cmd_simulate_failure(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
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
                    return Ok(Done::Now);
                }
                _ => return Err("ERR Unknown failure simulation specified".into()),
            }
        }
        r.ok();
        Ok(Done::Now)
    }
}
