//! Plays through what one fault does to one group or shard.

use std::time::Duration;

use tanist_protocol::{NodeStatus, members_among};
use tanist_recovery::Guarantee;

use super::election::Voters;
use super::{Effect, FAILOVER, files, start};
use crate::case::Case;
use crate::choice::{Fate, Group};
use crate::deployment::{LAG, Member, Node, SyncProblem};
use crate::outcome::{Downtime, Fault, Loss};
use crate::units::time;

/// Time until a supervisor has started a process again, and its replicas have connected.
const RESTART: Duration = Duration::from_secs(3);
/// Time in which a restarted group waits for its nodes, and elects one.
const FIRST_ELECTION: Duration = Duration::from_secs(4);
/// Time after which a primary of two data nodes continues without a silent replica.
const DROP: Duration = Duration::from_millis(600);
/// Time in which a sentinel of Redis or Valkey redirects one replica, and after which it demotes a former primary.
const REDIRECTION: Duration = Duration::from_secs(2);
const DEMOTION: Duration = Duration::from_secs(11);
const KEPT: &str = "a remaining node has every acknowledged write";
const UNLISTED: &str = "a replica that the sentinels do not list may be promoted with old data";

/// One fault at one place, with one node as the primary.
pub(super) struct Scene<'s, 'a> {
    pub(super) case: &'s Case<'a>,
    pub(super) voters: &'s Voters<'a>,
    pub(super) fault: Fault,
    /// The fault hits this member's process, host or zone.
    pub(super) victim: &'a Member,
    /// The index of the shard in the case.
    pub(super) shard: usize,
    pub(super) nodes: &'s [&'a Node],
    pub(super) primary: &'a Node,
}

impl<'a> Scene<'_, 'a> {
    pub(super) fn play(&self) -> Effect {
        if !self.primary.member.is_up() || self.has_quorum_commit() && !self.group().works() {
            let state = if self.primary.member.is_up() { "has no majority" } else { "is down" };
            let why = format!("the primary {} {state} already", self.primary.member.name);
            let loss = self.loss_without_primary().unwrap_or_else(|| (Loss::Unlimited, why.clone()));
            Effect { loss, downtime: (Downtime::UntilRepair, why) }
        } else if self.fault == Fault::Power {
            self.power_failure()
        } else if !self.hits(&self.primary.member) {
            let obstacle = self.obstacle().or_else(|| self.obstacle_to_discovery());
            let obstacle = obstacle.or_else(|| self.keeps_voters().err());
            let downtime = obstacle.map_or_else(|| self.pause(), |why| self.until_return(why));
            let harmless = Effect::harmless("the primary continues");
            Effect { downtime, loss: self.rival_election().unwrap_or(harmless.loss) }
        } else if let Some(why) = self.failover().err().filter(|_| self.is_cut_off_with_sentinels()) {
            let loss = (Loss::None, format!("{why}; the primary keeps its role"));
            Effect { loss, downtime: self.until_return(why) }
        } else {
            let Effect { loss, downtime } = self
                .failover()
                .map_or_else(|why| self.without_failover(why), |time| self.with_failover(time));
            Effect {
                loss: self.stale_successor().into_iter().chain(self.unfit_restart()).fold(loss, worse),
                downtime,
            }
        }
    }

    pub(super) fn hits(&self, member: &Member) -> bool {
        self.fault.hits(self.victim, member)
    }

    pub(super) fn group(&self) -> Group<'_, 'a> {
        Group { case: self.case, nodes: self.nodes, primary: self.primary }
    }

    pub(super) fn is_primary(&self, node: &Node) -> bool {
        std::ptr::eq(node, self.primary)
    }

    pub(super) fn has_quorum_commit(&self) -> bool {
        self.group().guarantee() == Guarantee::QuorumCommit
    }

    /// Whether a node runs, and is not kept from acknowledging writes for quorum commit by its disk or the list of members.
    fn acknowledges(&self, node: &Node) -> bool {
        let is_excluded = node.sync_problem == Some(SyncProblem::Outsider)
            || node.status().is_some_and(NodeStatus::cannot_save);
        node.member.is_up() && (self.is_primary(node) || !is_excluded)
    }

    /// Whether the nodes that the fault hits could commit a write without any other one. Those that are down commit nothing, so
    /// they only make the group wait.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn hits_majority(&self) -> bool {
        let hit = self.nodes.iter().filter(|node| self.acknowledges(node) && self.hits(&node.member)).count();
        hit > self.members() / 2
    }

    /// Returns the loss of a group with quorum commit whose primary does not work, if the other nodes show a limit.
    fn loss_without_primary(&self) -> Option<(Loss, String)> {
        if !self.has_quorum_commit() || !self.case.is_only_tanist() {
            return None;
        }
        let end = |node: &Node| node.status().map(|status| status.log_end);
        let (hit, left): (Vec<&Node>, Vec<&Node>) =
            self.nodes.iter().filter(|node| node.member.is_up()).partition(|node| self.hits(&node.member));
        let complete = self.group().elect(false, |_| Fate::Running).ok();
        let has_copy = complete.is_some_and(|best| left.iter().any(|node| end(node) >= end(best)));
        if self.fault.is_partition() || has_copy && !self.hits_majority() {
            return Some((Loss::None, KEPT.to_owned()));
        }
        let restarts = hit.into_iter().filter(|_| matches!(self.fault, Fault::Process | Fault::Power));
        let loss = restarts.map(|node| self.loss_of_files(node)).reduce(worse);
        loss.or_else(|| (self.fault == Fault::Process).then(|| (Loss::None, KEPT.to_owned())))
    }

    fn loss_of_files(&self, node: &Node) -> (Loss, String) {
        let (loss, why) = files::loss(self.case, node, self.fault == Fault::Power);
        (loss, format!("{} restarts; {why}", node.member.name))
    }

    /// Whether the sentinels may promote a node that lacks acknowledged writes, although the group has quorum commit.
    fn has_classic_sentinels(&self) -> bool {
        self.case.sentinels().any(|sentinel| !sentinel.member.is_tanist())
    }

    /// Whether a restarted member of quorum commit finds too few sentinels that could elect it. Those of Redis and Valkey take
    /// it for healthy, so they do not count for the quorum.
    pub(super) fn lacks_electors(&self) -> bool {
        let able = self.case.deployment.sentinels.iter().filter(|sentinel| {
            !sentinel.member.is_up() || sentinel.member.is_tanist() && !sentinel.is_refused_by(self.primary)
        });
        let count = able.clone().count();
        self.has_quorum_commit()
            && self.members() > 1
            && !self.case.deployment.is_cluster
            && able.clone().all(|sentinel| sentinel.watch.quorum > count)
    }

    /// Returns the loss if the members that are cut off promote a replica beside them, while the primary continues.
    fn rival_election(&self) -> Option<(Loss, String)> {
        let is_at_risk = self.fault.is_partition() && !self.has_quorum_commit();
        let rival = self.nodes.iter().find(|node| self.hits(&node.member)).filter(|_| is_at_risk)?;
        let there = || self.case.sentinels().filter(|sentinel| self.hits(&sentinel.member));
        let how = if self.case.deployment.is_cluster {
            self.has_voters_there().then_some("most voters of its shard are cut off too, and elect")
        } else if there().count() >= self.case.needed_votes(|_| true) {
            Some("the sentinels there promote")
        } else {
            // They keep requesting votes, and get them as soon as the cut ends.
            let has_quorum = there().any(|sentinel| sentinel.watch.quorum <= there().count());
            has_quorum.then_some("the sentinels there are a quorum; when they return, they promote")
        }?;
        let limit = Duration::from_secs(self.primary.config.min_replicas_max_lag.into()) + 2 * LAG;
        // A primary of Redis or Valkey stops when it has missed most other primaries for long enough.
        let notices = self.case.deployment.is_cluster && !self.primary.member.is_tanist();
        let limits =
            [self.obstacle().map(|_| limit), notices.then(|| self.cluster_suspicion().saturating_add(LAG))];
        let loss = limits.into_iter().flatten().min().map_or(Loss::Unlimited, Loss::Writes);
        Some(self.with_lag((
            loss,
            format!("{how} {}, which lacks the later writes of the primary", rival.member.name),
        )))
    }

    /// Returns the loss if a primary returns during its failover in a group with Redis or Valkey. The sentinels do not
    /// fence it, and may redirect one replica after the other before they demote it.
    fn return_during_failover(&self) -> Option<(Loss, String)> {
        let can_return = !matches!(self.fault, Fault::Host | Fault::Zone) && self.nodes.len() > 1;
        if can_return
            && !self.has_quorum_commit()
            && !self.primary.config.replica_read_only
            && !self.case.deployment.is_cluster
        {
            let why =
                "the primary returns as a replica, and keeps accepting writes; its successor lacks them";
            return self.case.sentinels().next().map(|_| (Loss::Unlimited, why.to_owned()));
        }
        let is_unfenced = self.case.sentinels().next().is_some() && !self.case.is_only_tanist();
        if !can_return || self.has_quorum_commit() || !is_unfenced {
            return None;
        }
        let others = u32::try_from(self.nodes.len().saturating_sub(2)).unwrap_or(u32::MAX);
        let redirections = self.redirections(others);
        let limit_of = |primary: &Node| {
            let until_refusal = Duration::from_secs(primary.config.min_replicas_max_lag.into()) + 2 * LAG;
            match primary.min_replicas() {
                0 => redirections + DEMOTION,
                // The last replica keeps confirming writes while an earlier one has a full resync.
                // So does one that boots as late as the primary.
                _ if others > 1 || others > 0 && self.fault == Fault::Power => {
                    redirections.max(DEMOTION) + until_refusal
                }
                _ => redirections + until_refusal,
            }
        };
        let limit = self.restarted_primary().iter().map(limit_of).fold(limit_of(self.primary), Duration::max);
        let why = format!(
            "the primary returns during the failover, and accepts writes for {}; its successor lacks them",
            time(limit)
        );
        Some((Loss::Writes(limit), why))
    }

    /// Returns the time in which the leader of a failover redirects so many replicas.
    fn redirections(&self, replicas: u32) -> Duration {
        let classic = || self.case.sentinels().filter(|sentinel| !sentinel.member.is_tanist());
        // A single sentinel waits for each resync. With `parallel-syncs 0`, replicas are reconfigured only at the timeout.
        let is_slow =
            self.case.sentinels().count() == 1 || classic().any(|sentinel| sentinel.watch.parallel_syncs < 1);
        let timeouts =
            classic().filter(|_| is_slow && replicas > 0).map(|sentinel| sentinel.watch.failover_timeout);
        timeouts.fold(REDIRECTION.saturating_mul(replicas), Duration::max)
    }

    /// Returns the loss if a replica with old data is promoted. The priority counts before the data.
    fn stale_successor(&self) -> Option<(Loss, String)> {
        let has_old_data = |node: &Node| {
            matches!(
                node.sync_problem,
                Some(SyncProblem::Disconnected | SyncProblem::Foreign | SyncProblem::Altered)
            )
        };
        let replies = |node: &Node| {
            !self.hits(&node.member)
                && (has_old_data(node) || node.why_not_promoted(self.case.deployment).is_none())
        };
        let elected = self.elect(|node| if replies(node) { Fate::Running } else { Fate::Missing }).ok();
        // Without another candidate, a node that is down now is promoted when it returns.
        let has_elections = self.case.deployment.is_cluster || self.case.sentinels().next().is_some();
        let may_return = |node: &Node| {
            !node.member.is_up()
                && !self.hits(&node.member)
                && elected.is_none()
                && has_elections
                && !self.has_quorum_commit()
        };
        // The sentinels of Redis and Valkey promote a node that is outside of quorum commit.
        let is_outside = |node: &&Node| {
            let is_no_member = node.sync_problem == Some(SyncProblem::Outsider)
                || self.has_quorum_commit() && has_old_data(node) && !node.member.is_tanist();
            is_no_member && self.has_classic_sentinels() && !self.hits(&node.member)
        };
        if self.case.deployment.unlisted_replicas() > 0 && !self.has_quorum_commit() {
            return Some((Loss::Unlimited, UNLISTED.to_owned()));
        }
        self.unfit_successor(self.survivors()).or_else(|| {
            let stale = elected.filter(|node| has_old_data(node) && !self.has_quorum_commit());
            let stale = stale
                .or_else(|| self.nodes.iter().copied().find(|node| is_outside(node) || may_return(node)))?;
            Some((Loss::Unlimited, format!("{} may be promoted with its old data", stale.member.name)))
        })
    }

    /// Returns the loss if one of these nodes has all data, but deletes some when it is promoted.
    fn unfit_successor(&self, nodes: impl Iterator<Item = &'a Node>) -> Option<(Loss, String)> {
        nodes.filter(|node| node.why_not_promoted(self.case.deployment).is_none()).find_map(|node| {
            let harm = node.harm_as_successor(self.primary)?;
            Some((Loss::Unlimited, format!("{} may be promoted, and then {harm}", node.member.name)))
        })
    }

    /// Returns the loss if a primary that has crashed gets its role back, with directives under which it keeps less.
    fn unfit_restart(&self) -> Option<(Loss, String)> {
        match start::limit_at_start(self.primary) {
            _ if self.fault != Fault::Process => None,
            Some(why) => Some((Loss::Unlimited, format!("it may restart as the primary; {why}"))),
            None => start::may_start_alone(self.primary).then(|| {
                (
                    Loss::Writes(LAG),
                    "it may restart without its state file, and accept writes as a new node".to_owned(),
                )
            }),
        }
    }

    /// Returns the primary as it may start again after this fault, if that is not as it runs now.
    fn restarted_primary(&self) -> Option<Node> {
        matches!(self.fault, Fault::Process | Fault::Power).then(|| self.primary.restarted()).flatten()
    }

    /// Whether the primary continues with its files after a crash, so that its replicas copy those.
    fn restarts_unchecked(&self) -> bool {
        !self.case.is_only_tanist()
            || self.case.shares_files(self.primary)
            || self.primary.host().is_some_and(|host| host.has_read_only_dir || host.lacks_state_file)
            || self.failover().is_err()
                && (start::doubt_about_dir(self.primary).is_some()
                    || self.case.would_follow_again(self.primary))
    }

    /// Whether a restarted primary waits for an election, or can get its data from a replica. It gives up after a minute.
    fn can_copy_back(&self) -> bool {
        let is_admitted = |primary: &Node| self.survivors().any(|replica| replica.admits_former(primary));
        self.case.deployment.is_cluster
            || self.has_tanist_majority() && self.survivors().any(|replica| !replica.is_unseen)
            || is_admitted(self.primary) && self.restarted_primary().iter().all(is_admitted)
    }

    /// Whether a restarted node may need a vote. That of a single one counts only with quorum commit and sentinels.
    fn holds_elections(&self) -> bool {
        self.members() > 1 || self.has_quorum_commit() && !self.case.deployment.sentinels.is_empty()
    }

    /// Returns the nodes that the fault leaves, and that have the data.
    pub(super) fn survivors(&self) -> impl Iterator<Item = &'a Node> {
        self.nodes.iter().copied().filter(|node| node.is_in_sync() && !self.hits(&node.member))
    }

    fn lag(&self) -> (Loss, String) {
        // Redis and Valkey acknowledge only once a second, so the replicas themselves show more.
        let replicas = self.nodes.iter().filter(|node| !self.is_primary(node) && node.is_in_sync());
        let least = replicas.filter_map(|node| Some(node.info()?.log_end())).min();
        let lag =
            self.primary.state.as_ref().map_or(Loss::Writes(LAG), |state| state.lag(least.unwrap_or(0)));
        (lag, "the replica lacks the writes that it had not received".to_owned())
    }

    /// Adds a measured lag to a loss that includes only the usual one.
    fn with_lag(&self, loss: (Loss, String)) -> (Loss, String) {
        let lag = self.lag();
        if self.has_quorum_commit() || lag.0 <= Loss::Writes(LAG) { loss } else { both(lag, loss) }
    }

    /// Returns the number of nodes that count for a majority.
    pub(super) fn members(&self) -> usize {
        let reported = self.nodes.iter().filter_map(|node| node.info()?.quorum_size).max();
        match self.primary.info() {
            _ if !self.has_quorum_commit() => self.nodes.len(),
            Some(info) if self.group().works() => info.quorum_size.unwrap_or(1).max(1),
            _ => reported.unwrap_or(members_among(self.nodes.len())),
        }
    }

    /// Returns why the primary among the survivors refuses writes.
    fn obstacle(&self) -> Option<String> {
        let replicas = self.survivors().count().saturating_sub(1);
        let leaders =
            self.survivors().filter(|node| self.hits(&self.primary.member) || self.is_primary(node));
        let needed = leaders.map(Node::min_replicas).max().unwrap_or(0);
        let too_few =
            || format!("too few replicas remain for min-replicas-to-write {needed}; writes are refused");
        let no_majority = self.keeps_majority().err().filter(|_| self.has_quorum_commit());
        no_majority.or_else(|| (needed > replicas).then(too_few))
    }

    /// Returns how long a primary holds its replies when it loses replicas.
    fn pause(&self) -> (Downtime, String) {
        match self.fault {
            _ if !self.has_quorum_commit() || (self.members(), self.survivors().count()) != (2, 1) => {
                (Downtime::NONE, "the primary continues".to_owned())
            }
            Fault::Process => {
                (Downtime::Time(FAILOVER), "the primary continues without its replica".to_owned())
            }
            _ => (
                Downtime::Time(DROP),
                "the primary waits for its silent replica before it continues alone".to_owned(),
            ),
        }
    }

    /// Returns the downtime if writes stop until the victims are back.
    fn until_return(&self, why: String) -> (Downtime, String) {
        match self.fault {
            Fault::Process if self.nodes.len() == 1 && self.case.starts_empty(self.primary) => {
                (Downtime::Time(RESTART), format!("{why}; it restarts empty"))
            }
            Fault::Process => {
                let wait = RESTART.saturating_add(self.case.start_time(self.primary));
                (Downtime::Time(wait), format!("{why}; it restarts and loads its data"))
            }
            _ => (Downtime::UntilRepair, why),
        }
    }

    /// Returns the downtime if a successor that is elected after `pause` needs the former primary as its replica.
    fn until_rejoined(&self, pause: Duration, why: &str) -> (Downtime, String) {
        match self.until_return(format!("a replica takes over; {why}")) {
            (Downtime::Time(restart), steps) => {
                let delays = self.survivors().map(|node| node.config.repl_diskless_sync_delay);
                let delay = Duration::from_secs(delays.max().unwrap_or(0).into());
                let demotion =
                    if self.case.is_only_tanist() { Duration::ZERO } else { pause.saturating_add(DEMOTION) };
                let wait = [demotion, delay].into_iter().fold(restart, Duration::saturating_add);
                (Downtime::Time(wait), format!("{steps}; it is demoted, and has a full resync"))
            }
            downtime => downtime,
        }
    }

    fn with_failover(&self, pause: Duration) -> Effect {
        let promoted = || (Downtime::Time(pause), format!("a replica takes over after {}", time(pause)));
        let downtime = self.obstacle().map_or_else(promoted, |why| self.until_rejoined(pause, &why));
        let waits_for_loading = self.case.sentinels().any(|sentinel| !sentinel.member.is_tanist());
        let loading =
            self.until_return("the sentinels of Redis and Valkey keep a primary that is loading".to_owned());
        let is_longer = self.fault == Fault::Process && waits_for_loading && loading.0 > downtime.0;
        let downtime = if is_longer { loading } else { downtime };
        let loss = match self.fault {
            _ if self.has_quorum_commit() => {
                (Loss::None, "the new primary has every acknowledged write".to_owned())
            }
            Fault::HostCutOff | Fault::ZoneCutOff => self.isolated_writes(),
            Fault::Process if self.restarts_unchecked() => worse(self.lag(), self.restart_before_failover()),
            _ => self.lag(),
        };
        // The successor may have copied the files of a restarted primary. The limit of its return includes the usual lag.
        let join = if self.fault == Fault::Process && loss.0 > Loss::Writes(LAG) { both } else { worse };
        let returned = self
            .return_during_failover()
            .map(|loss| if self.fault.is_partition() { self.with_lag(loss) } else { loss });
        Effect { loss: returned.into_iter().fold(loss, join), downtime }
    }

    /// Returns what a primary accepts while it is cut off. It discards that when it returns.
    fn isolated_writes(&self) -> (Loss, String) {
        let (config, needed) = (&self.primary.config, self.primary.min_replicas());
        let beside = self.nodes.iter().filter(|node| self.hits(&node.member)).count() - 1;
        let by_replicas =
            (needed > beside).then(|| Duration::from_secs(config.min_replicas_max_lag.into()) + LAG);
        let notices = self.case.deployment.is_cluster && self.is_minority();
        let by_cluster = notices.then(|| self.cluster_suspicion());
        match by_replicas.into_iter().chain(by_cluster).min().map(|limit| limit.saturating_add(LAG)) {
            Some(limit) => self.with_lag((
                Loss::Writes(limit),
                format!("the primary there accepts writes for {}; its successor lacks them", time(limit)),
            )),
            None => (
                Loss::Unlimited,
                "the primary there keeps accepting writes; its successor lacks them".to_owned(),
            ),
        }
    }

    /// Whether the nodes of a cluster that are cut off find that they are the smaller part. With most primaries among them,
    /// they may take the silent nodes for failed, as they do if a firewall rejects their connections. Tanist then stops only
    /// because a shard is missing.
    fn is_minority(&self) -> bool {
        let deployment = self.case.deployment;
        // In files, any node can have become a primary. A place with most voters of a shard of Tanist elects one there.
        let may_elect = self.primary.member.is_tanist() && !self.case.is_spread_evenly(self.fault);
        let leads_there = |node: &&Node| {
            self.hits(&node.member) && (node.is_primary || !deployment.is_running || may_elect)
        };
        let cut_off = self.case.shards.iter().filter(|nodes| nodes.iter().any(leads_there)).count();
        let lacks_a_shard =
            cut_off < self.case.shards.len() && self.primary.config.cluster_require_full_coverage;
        2 * cut_off <= self.case.shards.len()
            || self.case.is_spread_evenly(self.fault) && self.primary.member.is_tanist() && lacks_a_shard
            || !self.primary.member.is_tanist() && self.failover().is_ok()
    }

    fn restart_before_failover(&self) -> (Loss, String) {
        let (loss, why) = files::loss(self.case, self.primary, false);
        (loss, format!("it restarts before a failover; {why}; its replicas copy that"))
    }

    fn without_failover(&self, why: String) -> Effect {
        let has_copy = self.survivors().next().is_some();
        let (loss, rest) = match self.fault {
            // A failover that is not certain to happen is not certain to stay away either.
            Fault::HostCutOff | Fault::ZoneCutOff if has_copy && !self.has_quorum_commit() => {
                let (loss, how) = self.isolated_writes();
                (loss, format!("if a replica is promoted all the same, {how}"))
            }
            Fault::HostCutOff | Fault::ZoneCutOff => (Loss::None, "the primary keeps its role".to_owned()),
            _ if has_copy && self.has_quorum_commit() && !self.hits_majority() => {
                (Loss::None, KEPT.to_owned())
            }
            Fault::Process if has_copy && !self.restarts_unchecked() && self.can_copy_back() => self.lag(),
            Fault::Process if has_copy => self.restart_before_failover(),
            Fault::Process => {
                let (loss, why) = files::loss(self.case, self.primary, false);
                (loss, why.to_owned())
            }
            _ if has_copy => self.lag(),
            _ => (Loss::All, "its disk is gone".to_owned()),
        };
        let may_fail_over = has_copy && !self.has_quorum_commit() && self.case.sentinels().next().is_some();
        let surprise = may_fail_over.then(|| self.with_failover(Duration::ZERO).loss);
        let surprise =
            surprise.map(|(loss, how)| (loss, format!("if a replica is promoted all the same, {how}")));
        let (loss, rest) = surprise.into_iter().fold((loss, rest), worse);
        let obstacle =
            || self.obstacle_to_restart().or_else(|| self.obstacle_to_resuming().map(str::to_owned));
        let downtime = match (self.fault == Fault::Process).then(obstacle).flatten() {
            _ if self.lacks_electors() => (Downtime::UntilRepair, why.clone()),
            Some(obstacle) => (Downtime::UntilRepair, format!("{why}; {obstacle}")),
            None => self.until_return(why.clone()),
        };
        Effect { loss: (loss, format!("{why}; {rest}")), downtime }
    }

    /// Returns why no node is elected once those that the fault hits have restarted.
    fn obstacle_to_restart(&self) -> Option<String> {
        let fate = |node: &Node| if self.hits(&node.member) { Fate::Restarted } else { Fate::Running };
        let obstacle = self.group().elect(true, fate).err().filter(|_| self.holds_elections())?;
        Some(format!("after the restart, {obstacle}; the group waits for an operator"))
    }

    fn power_failure(&self) -> Effect {
        let members = self.members();
        let is_replicated = members > 1;
        let running = || self.nodes.iter().filter(|node| node.member.is_up());
        // With quorum commit, a replica that cannot write its files acknowledges nothing, and is not promoted without the others.
        let counts = |node: &&&Node| {
            !self.has_quorum_commit()
                || self.acknowledges(node)
                || node.sync_problem == Some(SyncProblem::Outsider)
        };
        let mut loss = running()
            .filter(counts)
            .map(|node| self.loss_of_files(node))
            .reduce(worse)
            .unwrap_or_else(|| self.lag());
        // CL5: in a cluster, a restarted replica waits for its primary.
        let awaits_primary = self.case.deployment.is_cluster && self.case.is_only_tanist();
        if is_replicated && !self.has_quorum_commit() && !awaits_primary {
            loss = worse(
                self.with_lag(loss),
                (self.lag().0, "a replica returns first, and lacks the last writes".to_owned()),
            );
        }
        let is_stale = |node: &&&Node| {
            let lacks_writes = !node.member.is_up()
                || self.case.would_follow_outsider(node)
                || matches!(
                    node.sync_problem,
                    Some(SyncProblem::Disconnected | SyncProblem::Foreign | SyncProblem::Altered)
                );
            // The members of quorum commit elect none of their own with old data, but any sentinel promotes a node that does
            // not know of them.
            let may_win = match self.has_quorum_commit() {
                true if !node.member.is_up() => self.nodes.len() > members,
                true => !node.member.is_tanist() || lacks_writes && !node.knows_quorum_commit(),
                false => lacks_writes && !awaits_primary,
            };
            may_win && node.is_last_resort(self.case.deployment)
        };
        if let Some(stale) = self.nodes.iter().find(is_stale) {
            let name = &stale.member.name;
            let why = match self.has_quorum_commit() && !stale.member.is_up() {
                true => format!(
                    "{name} is down and no member; if it has never seen quorum commit, it can be promoted with old data"
                ),
                false => format!("{name} returns first, and is promoted without the writes of the others"),
            };
            loss = worse(loss, (Loss::Unlimited, why));
        }
        let unfit = self.unfit_successor(running().copied());
        loss = self.return_during_failover().into_iter().fold(loss, both);
        loss = unfit.into_iter().fold(loss, worse);
        let unlisted = self.case.deployment.unlisted_replicas();
        if unlisted > 0 && (!self.has_quorum_commit() || self.nodes.len() + unlisted > members) {
            loss = worse(loss, (Loss::Unlimited, UNLISTED.to_owned()));
        }
        let downtime = if self.lacks_electors() {
            let why = "the members of quorum commit wait for a quorum of sentinels of Tanist that can log in to them";
            (Downtime::UntilRepair, why.to_owned())
        } else if let Some(why) = self.obstacle_to_restart() {
            (Downtime::UntilRepair, why)
        } else {
            let loading = running().filter(|node| !self.case.starts_empty(node));
            let load = loading.map(|node| self.case.start_time(node)).max();
            // A primary that needs a replica may have to give it a full resync first.
            let delays = running()
                .filter(|node| node.min_replicas() > 0)
                .map(|node| node.config.repl_diskless_sync_delay);
            let delay = Duration::from_secs(delays.max().unwrap_or(0).into());
            let wait = (RESTART + FIRST_ELECTION + delay).saturating_add(load.unwrap_or_default());
            let how = if load.is_some() { "and load their files" } else { "empty" };
            (Downtime::Time(wait), format!("the nodes restart {how}"))
        };
        Effect { loss, downtime }
    }
}

fn worse(first: (Loss, String), second: (Loss, String)) -> (Loss, String) {
    if second.0 > first.0 { second } else { first }
}

/// Returns the sum of two losses that one fault can cause after each other.
fn both(first: (Loss, String), second: (Loss, String)) -> (Loss, String) {
    match (first.0, second.0) {
        (Loss::Writes(one), Loss::Writes(other)) => {
            (Loss::Writes(one.saturating_add(other)), format!("{}; then {}", first.1, second.1))
        }
        _ => worse(first, second),
    }
}
