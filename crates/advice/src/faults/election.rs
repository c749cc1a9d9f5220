//! Whether the members that a fault has left can elect a new primary, and how soon.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use tanist_protocol::MAX_WITNESSES;
use tanist_recovery::Obstacle;
use tanist_topology::majority;

use super::FAILOVER;
use super::scene::Scene;
use crate::case::Case;
use crate::choice::Fate;
use crate::deployment::{Member, Node, Sentinel};
use crate::outcome::Fault;

/// Time from the detection of a failure to the first write, with the sentinels or the cluster bus of Redis and Valkey.
const CLASSIC_FAILOVER: Duration = Duration::from_secs(3);
/// With a shorter `failover-timeout`, these sentinels often abort an attempt.
const MIN_FAILOVER_TIMEOUT: Duration = Duration::from_secs(1);
/// Witnesses are sought in this many zones, and on this many hosts of each. More would not change the choice.
const MAX_PLACES: usize = 8;

/// The nodes of other shards that vote in the elections of each shard.
pub(super) struct Voters<'a> {
    /// The nodes that can be witnesses, each with its shard.
    pool: Vec<(Option<usize>, &'a Member)>,
    witnesses: Vec<OnceCell<Vec<&'a Member>>>,
    /// Whether the `availability-zone` of a node is not the zone that it is in.
    lacks_labels: bool,
    /// Whether nodes of one host have different addresses, and neither zones nor its name keep their voters apart.
    splits_hosts: bool,
}

impl<'a> Voters<'a> {
    pub(super) fn of(case: &Case<'a>) -> Voters<'a> {
        let nodes = case.deployment.nodes.iter().map(|node| (Some(node.shard), &node.member));
        let nodes = nodes.chain(case.deployment.spare_nodes.iter().map(|spare| (None, &spare.member)));
        let named: BTreeMap<&String, &Member> =
            nodes.clone().map(|(_, member)| (&member.name, member)).collect();
        let reported = |nodes: &Vec<&Node>| match case.deployment.witnesses.get(&nodes[0].shard) {
            Some(names) => Vec::from_iter(names.iter().filter_map(|name| named.get(name).copied())).into(),
            None => OnceCell::new(),
        };
        let witnesses = case.shards.iter().map(reported).collect();
        let mut zones: BTreeMap<&str, BTreeMap<&str, Vec<_>>> = BTreeMap::new();
        for (shard, member) in nodes.filter(|(_, member)| member.is_up()) {
            zones.entry(&member.zone).or_default().entry(&member.host).or_default().push((shard, member));
        }
        let zone_count = zones.len();
        let hosts =
            zones.into_values().take(MAX_PLACES).flat_map(|hosts| hosts.into_values().take(MAX_PLACES));
        let pool = hosts.flat_map(|nodes| nodes.into_iter().take(MAX_PLACES)).collect();
        let lacks_labels = case.configured().any(|node| node.config.availability_zone != node.member.zone);
        let mut addresses = BTreeMap::new();
        let has_several = case.configured().any(|node| {
            let names = [&node.config.cluster_announce_ip].into_iter().chain(&node.config.bind);
            let mut ips = names.filter_map(|name| name.parse::<IpAddr>().ok());
            let own = ips.find(|ip| !ip.is_unspecified() && !ip.is_loopback());
            own.is_some_and(|ip| *addresses.entry(&node.member.host).or_insert(ip) != ip)
        });
        let names_hosts = case
            .configured()
            .all(|node| node.config.cluster_announce_hostname.eq_ignore_ascii_case(&node.member.host));
        let splits_hosts = has_several && !names_hosts && (lacks_labels || zone_count < 3);
        Voters { pool, witnesses, lacks_labels, splits_hosts }
    }

    /// Returns the witnesses that a shard certainly has. One of more than two nodes appoints only those that help.
    pub(super) fn appointed(&self, case: &Case<'a>, shard: usize) -> &[&'a Member] {
        let nodes = &case.shards[shard];
        let is_pair = case.deployment.is_cluster && nodes.len() == 2 && nodes[0].member.is_tanist();
        let is_reported = case.deployment.witnesses.contains_key(&nodes[0].shard);
        if is_pair || is_reported { self.witnesses(shard, nodes) } else { &[] }
    }

    /// Returns the witnesses that the primary of a shard reports, or else those that it would choose: in other zones, and on
    /// other hosts, where it can.
    fn witnesses(&self, shard: usize, nodes: &[&'a Node]) -> &[&'a Member] {
        self.witnesses[shard].get_or_init(|| {
            let others = self.pool.iter().filter(|(other, _)| *other != Some(nodes[0].shard));
            let mut candidates: Vec<&Member> = others.map(|(_, member)| *member).collect();
            let mut voters: Vec<&Member> = nodes.iter().map(|node| &node.member).collect();
            for _ in 0..if candidates.len() >= MAX_WITNESSES { MAX_WITNESSES } else { 1 } {
                let beside = |fault: Fault, at: usize| {
                    voters.iter().filter(|voter| fault.hits(voter, candidates[at])).count()
                };
                let best = (0..candidates.len())
                    .min_by_key(|at| (beside(Fault::Zone, *at), beside(Fault::Host, *at)));
                voters.extend(best.map(|at| candidates.swap_remove(at)));
            }
            voters.split_off(nodes.len())
        })
    }
}

impl<'a> Scene<'_, 'a> {
    /// Returns the time from the fault to the first write on a new primary. The error has the steps to no failover.
    pub(super) fn failover(&self) -> Result<Duration, String> {
        let is_cluster = self.case.deployment.is_cluster;
        let replicas = self.nodes.iter().filter(|node| !self.is_primary(node) && !self.hits(&node.member));
        let passed_over = replicas.map(|node| Some((node, node.why_not_promoted(self.case.deployment)?)));
        match passed_over.collect::<Option<Vec<_>>>().as_deref() {
            _ if self.nodes.len() == 1 => return Err("it has no replica".to_owned()),
            Some([]) => return Err("all copies of the data are there".to_owned()),
            Some([(first, why), ..]) => {
                return Err(format!("the replica {} {why}; no failover", first.member.name));
            }
            None => {}
        }
        let time = match (is_cluster, self.primary.member.is_tanist()) {
            (false, _) => self.by_sentinels(),
            (true, true) => self.by_shard(),
            (true, false) => self.by_primaries(),
        };
        let time = time.and_then(|time| self.keeps_majority().map(|()| time));
        let lease = if self.has_quorum_commit() { self.primary.config.quorum_commit_lease } else { 0 };
        time.map(|time| time.saturating_add(Duration::from_millis(lease.into())))
            .map_err(|why| why + "; no failover")
    }

    /// Fails if the nodes that the fault leaves in sync could not elect one of themselves, and so commit no write either.
    pub(super) fn keeps_majority(&self) -> Result<(), String> {
        let fate = |node: &Node| {
            if node.is_in_sync() && !self.hits(&node.member) { Fate::Running } else { Fate::Missing }
        };
        self.elect(fate).map(drop).map_err(|obstacle| {
            format!(
                "{} of {} data nodes remain in sync; {obstacle}",
                self.survivors().count(),
                self.nodes.len()
            )
        })
    }

    /// Returns the node that an election after the fault promotes, if the nodes have these fates.
    pub(super) fn elect(&self, fate: impl Fn(&Node) -> Fate) -> Result<&'a Node, Obstacle> {
        self.group().elect(self.has_witnesses(), fate)
    }

    /// Whether two data nodes with quorum commit have most of their witnesses after the fault.
    fn has_witnesses(&self) -> bool {
        if self.members() != 2 || !self.has_quorum_commit() || !self.primary.config.quorum_commit_witnesses {
            return false;
        }
        let connected = self.primary.state.as_ref().map(|state| {
            state.info.quorum.as_ref().and_then(|quorum| quorum.witnesses_connected).unwrap_or(0)
        });
        let absent = connected.map_or(0, |connected| MAX_WITNESSES.saturating_sub(connected));
        if self.case.deployment.is_cluster {
            let all = self.voters.witnesses(self.shard, self.nodes);
            return !self.has_unknown_witnesses()
                && all.iter().filter(|witness| !self.hits(witness)).count() >= majority(all.len()) + absent;
        }
        // The primary may have chosen any three.
        let able =
            || self.case.sentinels().map(|sentinel| &sentinel.member).filter(|member| member.is_tanist());
        (connected.is_some() || able().count() >= MAX_WITNESSES)
            && absent + able().filter(|member| self.hits(member)).count() < majority(MAX_WITNESSES)
    }

    /// Whether the fault may hit most voters of a shard. In Redis and Valkey, those are the primaries. A shard of Tanist
    /// appoints no witnesses that would not help.
    pub(super) fn has_voters_there(&self) -> bool {
        if !self.primary.member.is_tanist() {
            let leads_there = |node: &&Node| {
                self.hits(&node.member) && (node.is_primary || !self.case.deployment.is_running)
            };
            let others = self.case.shards.iter().enumerate().filter(|(shard, _)| *shard != self.shard);
            return others.filter(|(_, nodes)| nodes.iter().any(leads_there)).count()
                >= majority(self.case.shards.len());
        }
        let own = self.nodes.iter().filter(|node| self.hits(&node.member)).count();
        let witnesses = self.voters.witnesses(self.shard, self.nodes);
        let all = own + witnesses.iter().filter(|witness| self.hits(witness)).count();
        self.has_unknown_witnesses()
            || own >= majority(self.nodes.len())
            || all >= majority(self.nodes.len() + witnesses.len())
    }

    /// Whether the shard needs witnesses to survive the fault, and may have chosen them anywhere: nodes know only the zones
    /// in their `availability-zone`, and take each address for a host.
    fn has_unknown_witnesses(&self) -> bool {
        let left = self.nodes.iter().filter(|node| !self.hits(&node.member)).count();
        let is_unknown = match self.fault {
            Fault::Zone | Fault::ZoneCutOff => self.voters.lacks_labels,
            Fault::Host | Fault::HostCutOff => self.voters.splits_hosts,
            Fault::Process | Fault::Power => false,
        };
        is_unknown && left < majority(self.nodes.len())
    }

    /// Fails unless `needed` of these voters remain.
    fn count_votes(&self, voters: &[&Member], needed: usize, noun: &str) -> Result<(), String> {
        let (all, hit) = (voters.len(), voters.iter().filter(|voter| self.hits(voter)).count());
        let down = voters.iter().filter(|voter| !voter.is_up() && !self.hits(voter)).count();
        let left = all - hit - down;
        if left >= needed {
            return Ok(());
        }
        let steps = [
            (hit > 0).then(|| format!("that takes out {hit} of {all} {noun}")),
            (down > 0).then(|| {
                format!("{down} of {all} {noun} {} down already", if down == 1 { "is" } else { "are" })
            }),
            Some(if left < majority(all) {
                "no majority remains".to_owned()
            } else {
                format!("the quorum is {needed}")
            }),
        ];
        Err(steps.into_iter().flatten().collect::<Vec<_>>().join("; "))
    }

    /// Whether the sentinels beyond a cut are neither a majority nor a quorum, even if those that are down return. Only running
    /// members show where they are.
    pub(super) fn is_cut_off_with_sentinels(&self) -> bool {
        let all = &self.case.deployment.sentinels;
        let beyond = all.iter().filter(|sentinel| !self.hits(&sentinel.member)).count();
        let is_known = self.case.deployment.is_running && self.case.is_only_tanist() && !all.is_empty();
        self.fault == Fault::HostCutOff
            && is_known
            && beyond < majority(all.len())
            && self.case.sentinels().all(|sentinel| beyond < sentinel.watch.quorum)
    }

    /// Whether most sentinels reply and run Tanist, so that a restarted primary leaves its role to them.
    pub(super) fn has_tanist_majority(&self) -> bool {
        let replying = self.case.sentinels().filter(|sentinel| sentinel.member.is_tanist()).count();
        replying >= majority(self.case.deployment.sentinels.len())
    }

    /// Returns why a primary of Tanist that restarts without a failover does not get its role back.
    pub(super) fn obstacle_to_resuming(&self) -> Option<&'static str> {
        let deployment = self.case.deployment;
        if deployment.is_cluster || self.nodes.len() < 2 || !self.primary.member.is_tanist() {
            return None;
        }
        // A member of quorum commit never resumes by itself.
        if self.has_tanist_majority() || self.has_quorum_commit() && self.members() > 1 {
            return self.by_sentinels().err().map(|_| "it restarts, and waits for the sentinels to elect it");
        }
        let is_one_silent = self.nodes.iter().any(|node| !node.member.is_up())
            || 2 * self.case.sentinels().count() <= deployment.sentinels.len()
                && !deployment.sentinels.is_empty();
        (self.primary.config.primary_resume_timeout == 0 && is_one_silent)
            .then_some("it restarts, and with primary-resume-timeout 0 waits for the members that are down")
    }

    /// Returns why new clients find no primary, although it runs.
    pub(super) fn obstacle_to_discovery(&self) -> Option<String> {
        let all = self.case.deployment.sentinels.len();
        let left: Vec<_> = self.case.sentinels().filter(|sentinel| !self.hits(&sentinel.member)).collect();
        let is_silent = |sentinel: &&Sentinel| sentinel.member.is_tanist() && sentinel.watch.hides_stale_view;
        let is_hidden = left.len() < majority(all) && left.iter().all(is_silent);
        let has_taken_any = self.fault != Fault::Process && left.len() < self.case.sentinels().count();
        (is_hidden && has_taken_any).then(|| {
            format!("{} of {all} sentinels remain; none names the primary to new clients", left.len())
        })
    }

    fn by_sentinels(&self) -> Result<Duration, String> {
        let voters: Vec<&Member> =
            self.case.deployment.sentinels.iter().map(|sentinel| &sentinel.member).collect();
        if voters.is_empty() {
            return Err("there are no sentinels".to_owned());
        }
        let needed = self.case.needed_votes(|sentinel| !self.hits(&sentinel.member));
        self.count_votes(&voters, needed, "sentinels")?;
        let left = || self.case.sentinels().filter(|sentinel| !self.hits(&sentinel.member));
        let is_able = |sentinel: &&Sentinel| sentinel.obstacle.is_none();
        if let Some(obstacle) =
            left().find_map(|sentinel| sentinel.obstacle).filter(|_| left().filter(is_able).count() < needed)
        {
            return Err(format!("the sentinels {obstacle}"));
        }
        if left().any(|sentinel| sentinel.former_name(self.case.deployment).is_some()) {
            return Err("the nodes know their group under another name than the sentinels".to_owned());
        }
        if left().any(|sentinel| self.survivors().any(|node| sentinel.is_refused_by(node))) {
            return Err("the sentinels cannot log in to the nodes".to_owned());
        }
        let is_accepted = |one: &Sentinel| {
            left().filter(|other| std::ptr::eq(one, *other) || !one.cannot_ask(other)).count()
        };
        if left().all(|sentinel| is_accepted(sentinel) < needed) {
            return Err("the sentinels cannot reach each other, log in, or ask for votes".to_owned());
        }
        if self.has_quorum_commit() && !left().any(|sentinel| sentinel.member.is_tanist()) {
            return Err(
                "the sentinels of Redis and Valkey cannot fail over a group with quorum commit".to_owned()
            );
        }
        if self.fault == Fault::Process && self.lacks_electors() {
            return Err(
                "the sentinels of Redis and Valkey take a restarted member of quorum commit for healthy"
                    .to_owned(),
            );
        }
        if left().any(|sentinel| {
            !sentinel.member.is_tanist() && sentinel.watch.failover_timeout < MIN_FAILOVER_TIMEOUT
        }) {
            return Err(
                "the sentinels abort their attempts, because failover-timeout counts milliseconds".to_owned()
            );
        }
        let time = |Sentinel { member, watch, .. }: &Sentinel| match self.fault {
            _ if !member.is_tanist() => watch.down_after.saturating_add(CLASSIC_FAILOVER),
            Fault::Process if watch.detects_crashes => FAILOVER,
            // A refused connection is no silence.
            Fault::Process => detection(Duration::ZERO, watch.down_after),
            _ if self.primary.member.is_tanist() => detection(watch.silent_after, watch.down_after),
            _ => detection(Duration::ZERO, watch.down_after),
        };
        Ok(left().map(time).max().unwrap_or_default())
    }

    /// Fails if the shard has witnesses, and the fault leaves no majority of them and its nodes.
    pub(super) fn keeps_voters(&self) -> Result<(), String> {
        let witnesses = self.voters.appointed(self.case, self.shard);
        let voters =
            Vec::from_iter(self.nodes.iter().map(|node| &node.member).chain(witnesses.iter().copied()));
        let needed = if witnesses.is_empty() { 0 } else { majority(voters.len()) };
        self.count_votes(&voters, needed, "voters of its shard")
    }

    fn by_shard(&self) -> Result<Duration, String> {
        let mut voters: Vec<&Member> = self.nodes.iter().map(|node| &node.member).collect();
        if self.count_votes(&voters, majority(voters.len()), "").is_err() {
            if self.has_unknown_witnesses() {
                return Err(
                    "the nodes lack an availability-zone that shows this place, so the witnesses may be there too".to_owned()
                );
            }
            voters.extend(self.voters.witnesses(self.shard, self.nodes));
            self.count_votes(&voters, majority(voters.len()), "voters of its shard")?;
            let mut others =
                self.voters.pool.iter().map(|(_, member)| *member).filter(|member| !self.hits(member));
            let first = others.next().filter(|_| self.fault != Fault::Process);
            if first.is_some_and(|first| others.all(|other| self.fault.hits(first, other))) {
                return Err("the cluster is in only two places, and most voters of a shard may be in either"
                    .to_owned());
            }
        }
        self.keeps_voters()?;
        // Each voter judges by its own timeouts, and any node can become a witness.
        let of_node = |node: &Node| {
            let timeouts = [node.config.cluster_silent_after.into(), node.config.cluster_node_timeout];
            let [silent_after, timeout] = timeouts.map(Duration::from_millis);
            detection(silent_after, timeout)
        };
        let slowest = self
            .case
            .configured()
            .chain(self.case.spare())
            .map(of_node)
            .fold(of_node(self.primary), Duration::max);
        Ok(if self.fault == Fault::Process { FAILOVER } else { slowest })
    }

    fn by_primaries(&self) -> Result<Duration, String> {
        let deployment = self.case.deployment;
        let count = |leader: &dyn Fn(&[&'a Node]) -> &'a Node| {
            let others = self.case.shards.iter().enumerate().filter(|(shard, _)| *shard != self.shard);
            let voters: Vec<&Member> =
                others.map(|(_, nodes)| &leader(nodes).member).chain([&self.primary.member]).collect();
            self.count_votes(&voters, majority(voters.len()), "primaries")
        };
        count(&|nodes| nodes[0])?;
        // In files, earlier failovers can have left the primaries anywhere.
        let may_lead_there = |node: &&Node| {
            !deployment.is_running && self.hits(&node.member) && node.why_not_promoted(deployment).is_none()
        };
        count(&|nodes| nodes.iter().copied().find(may_lead_there).unwrap_or(nodes[0]))
            .map_err(|why| format!("after earlier failovers, {why}"))?;
        Ok(self.cluster_suspicion().saturating_add(CLASSIC_FAILOVER))
    }

    /// Returns the time after which the nodes of a cluster suspect a silent one. A ping is due after half the timeout.
    pub(super) fn cluster_suspicion(&self) -> Duration {
        Duration::from_millis(self.primary.config.cluster_node_timeout).mul_f64(1.5)
    }
}

/// Returns the time until a silent Tanist primary is replaced. `silent_after` is zero without heartbeats.
fn detection(silent_after: Duration, down_after: Duration) -> Duration {
    // Without heartbeats, the silence counts from the next `PING`.
    let by_ping = down_after.saturating_add(down_after.min(Duration::from_secs(1)));
    if silent_after.is_zero() { by_ping } else { silent_after.min(by_ping) }.saturating_add(FAILOVER)
}
