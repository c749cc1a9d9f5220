//! Starts a deployment on this machine, causes each fault, and compares what happens with the prediction.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde::Serialize;
use tanist_advice::deployment::{Member, Program, Sentinel};
use tanist_advice::units::count;
use tanist_advice::{Capacity, Deployment, Downtime, Fault, Loss, Prediction, Requirements, examine, text};
use tanist_local::clients::writers::Load;
use tanist_local::drill::report::Run;
use tanist_local::drill::{self, Aim, Experiment, Target};
use tanist_local::group::temporary::{self, Own, Throwaway};
use tanist_local::ports;
use tanist_topology::{Directives, Endpoint, Kind, Network, Topology, majority};

/// Maximum number of members of a deployment that is started.
const MAX_MEMBERS: usize = 24;
/// A pause of this length is the ordinary time between two writes on a busy machine.
const NOISE: Duration = Duration::from_millis(150);
/// A fault lasts this much longer than its predicted pause and loss, so that it could exceed them.
const OVERTIME: Duration = Duration::from_secs(1);
/// The duration of a fault for which no limit is predicted, and the maximum duration of any.
const OPEN_ENDED: Duration = Duration::from_secs(4);
const MAX_DURATION: Duration = Duration::from_secs(90);
/// Half of these clients are on each side of a partition.
const LOAD: Load = Load { writers: 4, confirming: 0, pipeline: 1, rate: Some(200.0) };
/// Time of writing before the fault. A group fails over at full speed only a second after its last election.
const WARM_UP: Duration = Duration::from_millis(1500);
/// A supervisor starts a crashed process again after this time.
const RESTART_DELAY: Duration = Duration::from_secs(1);
/// The directives on which the predictions depend. The others could name files and addresses of the real hosts.
const TESTED: [&str; 17] = [
    "appendonly",
    "appendfsync",
    "no-appendfsync-on-rewrite",
    "save",
    "min-replicas-to-write",
    "min-replicas-max-lag",
    "replica-priority",
    "repl-diskless-sync-delay",
    "quorum-commit",
    "quorum-commit-lease",
    "quorum-commit-witnesses",
    "primary-resume-timeout",
    "cluster-node-timeout",
    "cluster-silent-after",
    "cluster-replica-no-failover",
    "cluster-require-full-coverage",
    "availability-zone",
];

/// The measurements of all faults.
#[derive(Debug, Serialize)]
pub(super) struct Proof {
    /// What was started.
    summary: String,
    /// Whether no measurement exceeds its prediction.
    pub(super) holds: bool,
    faults: Vec<Row>,
}

#[derive(Debug, Serialize)]
struct Row {
    fault: Fault,
    predicted_loss: Loss,
    predicted_downtime: Downtime,
    /// `None` if the fault could not be caused.
    measured: Option<Outcome>,
    not_tested: Option<&'static str>,
}

/// The worst of the experiments of one fault.
#[derive(Clone, Copy, Debug, Serialize)]
struct Outcome {
    loss: Loss,
    downtime: Downtime,
    acknowledged: u64,
    lost: u64,
}

/// A deployment that is about to be started again and again.
struct Rig<'a> {
    deployment: &'a Deployment,
    /// Whether this process may create network namespaces.
    has_namespaces: bool,
    /// The directory of the running group, which Ctrl-C removes.
    running: Own,
}

impl Proof {
    /// Tests each fault on a new instance of the deployment. `progress` gets the name of each one.
    pub(super) fn run(
        deployment: &Deployment,
        needs: &Requirements,
        has_namespaces: bool,
        progress: impl Fn(&str),
    ) -> Result<Proof> {
        ensure!(
            deployment.members().all(|member| member.program == Program::Tanist),
            "--prove starts Tanist; add --server tanist"
        );
        ensure!(deployment.members().count() <= MAX_MEMBERS, "--prove starts at most {MAX_MEMBERS} members");
        let quorum = majority(deployment.sentinels.len());
        ensure!(
            deployment.sentinels.iter().all(|sentinel| sentinel.watch.quorum == quorum),
            "--prove needs the quorum {quorum}"
        );
        let rig = Rig { deployment, has_namespaces, running: Own::default() };
        temporary::abandon_on_stop(rig.running.clone())?;
        let needs = needs.without_load();
        let report = examine(deployment, &needs, &Capacity::estimate(&needs));
        let row = |predicted: &Prediction| {
            progress(&predicted.description);
            let not_tested = rig.obstacle(predicted.fault);
            let measured = not_tested.is_none().then(|| rig.measure(predicted)).transpose();
            let measured = measured
                .with_context(|| format!("cannot test what happens when {}", predicted.description))?;
            Ok(Row {
                fault: predicted.fault,
                predicted_loss: predicted.loss,
                predicted_downtime: predicted.downtime,
                measured,
                not_tested,
            })
        };
        let faults: Vec<Row> = report.faults.iter().map(row).collect::<Result<_>>()?;
        Ok(Proof { summary: report.summary, holds: faults.iter().all(Row::holds), faults })
    }

    pub(super) fn text(&self) -> String {
        let row = |row: &Row| {
            let [loss, downtime] = match row.measured {
                Some(Outcome { loss: loss @ Loss::Writes(_), downtime, lost, .. }) => {
                    [format!("{loss} ({})", count(lost)), downtime.to_string()]
                }
                Some(Outcome { loss, downtime, .. }) => [loss.to_string(), downtime.to_string()],
                None => ["not tested".to_owned(), String::new()],
            };
            let verdict = row.not_tested.unwrap_or(if row.holds() { "" } else { "EXCEEDED" }).to_owned();
            [
                row.fault.to_string(),
                row.predicted_loss.to_string(),
                loss,
                row.predicted_downtime.to_string(),
                downtime,
                verdict,
            ]
        };
        let head =
            ["fault", "predicted loss", "measured", "predicted downtime", "measured", ""].map(str::to_owned);
        let table = text::table(&[head].into_iter().chain(self.faults.iter().map(row)).collect::<Vec<_>>());
        let writes: u64 =
            self.faults.iter().filter_map(|row| row.measured).map(|outcome| outcome.acknowledged).sum();
        let verdict = if self.holds {
            "All measurements are within their predictions"
        } else {
            "A measurement exceeds its prediction"
        };
        format!(
            "\nProof: {}, on this machine\n{table}{verdict}; {} acknowledged writes were checked.",
            self.summary,
            count(writes)
        )
    }
}

impl Row {
    fn holds(&self) -> bool {
        let allowed = self.predicted_downtime.max(Downtime::Time(NOISE));
        self.measured.is_none_or(|outcome| outcome.loss <= self.predicted_loss && outcome.downtime <= allowed)
    }
}

impl Rig<'_> {
    /// Returns the indexes of the members that fail together with one.
    fn victims(&self, fault: Fault, first: &Member) -> Vec<usize> {
        self.deployment
            .members()
            .enumerate()
            .filter(|(_, member)| fault.hits(first, member))
            .map(|(index, _)| index)
            .collect()
    }

    /// Returns why a fault cannot be caused.
    fn obstacle(&self, fault: Fault) -> Option<&'static str> {
        if !fault.is_partition() {
            None
        } else if self.victims(fault, &self.deployment.nodes[0].member).len()
            == self.deployment.members().count()
        {
            Some("all members are there")
        } else {
            (self.deployment.is_cluster && !self.has_namespaces).then_some("it needs network namespaces")
        }
    }

    /// Causes a fault at the primary of the first shard. The loss of a process, a host or a zone also hits its first replica.
    fn measure(&self, predicted: &Prediction) -> Result<Outcome> {
        let fault = predicted.fault;
        let (blow, down_for, targets) = match fault {
            Fault::Process => (drill::Fault::Crash, Some(RESTART_DELAY), 2),
            Fault::Host | Fault::Zone => (drill::Fault::Hang, None, 2),
            Fault::HostCutOff | Fault::ZoneCutOff => (drill::Fault::CutOff, None, 1),
            Fault::Power => (drill::Fault::Outage, Some(Duration::ZERO), 1),
        };
        let pause =
            if let Downtime::Time(pause) = predicted.downtime { pause + OVERTIME } else { OPEN_ENDED };
        let duration = match predicted.loss {
            Loss::Writes(span) if fault.is_partition() => pause.max(span + OVERTIME),
            _ => pause,
        };
        let shard = self.deployment.nodes.iter().enumerate().filter(|(_, node)| node.shard == 0);
        let targets = shard.clone().take(targets);
        let mut sets: Vec<Vec<usize>> = targets.map(|(_, node)| self.victims(fault, &node.member)).collect();
        sets.dedup();
        let mut worst =
            Outcome { loss: Loss::None, downtime: Downtime::Time(Duration::ZERO), acknowledged: 0, lost: 0 };
        for victims in sets {
            let has_no_copy =
                blow == drill::Fault::Hang && shard.clone().all(|(index, _)| victims.contains(&index));
            let aim = Aim::Pause { victims, limit: duration.min(MAX_DURATION) };
            let Run { tally, pause, .. } =
                self.run(&Experiment { aim, warm_up: WARM_UP, down_for, ..Experiment::new(blow, LOAD) })?;
            let loss = if has_no_copy {
                Loss::All
            } else if tally.lost > 0 {
                Loss::Writes(tally.loss.worst_client)
            } else {
                Loss::None
            };
            worst = Outcome {
                loss: worst.loss.max(loss),
                downtime: worst.downtime.max(pause.map_or(Downtime::UntilRepair, Downtime::Time)),
                acknowledged: worst.acknowledged + tally.acked,
                lost: worst.lost + tally.lost,
            };
        }
        Ok(worst)
    }

    fn run(&self, experiment: &Experiment) -> Result<Run> {
        let mut spec = temporary::spec("proof", self.topology()?);
        if experiment.fault == drill::Fault::CutOff {
            spec.network = if self.has_namespaces { Network::Namespaces } else { Network::Proxies };
        }
        *self.running.lock().unwrap_or_else(std::sync::PoisonError::into_inner) = Some(spec.dir.clone());
        let mut throwaway = Throwaway::create(&spec, false)?;
        if experiment.fault == drill::Fault::Outage {
            throwaway.group.use_disks(self.deployment.members().count(), false)?;
        }
        throwaway.start_members()?;
        experiment.run(Target::local(&mut throwaway.group), &mut |_| {})
    }

    /// Returns the deployment with free ports, and with names of its hosts that stand for loopback addresses.
    fn topology(&self) -> Result<Topology> {
        let Deployment { nodes, sentinels, is_cluster, .. } = self.deployment;
        let members: Vec<&Member> = self.deployment.members().collect();
        // The second half is for the bus, or for proxies.
        let first_port = ports::free_block(2 * members.len() as u16)?;
        let host = |member: &Member| {
            format!("host-{}", members.iter().position(|other| other.host == member.host).unwrap_or(0))
        };
        let mut addresses: Vec<Endpoint> = members
            .iter()
            .zip(first_port..)
            .map(|(member, port)| Endpoint::new(&host(member), port))
            .collect();
        let mut directives = Directives::default();
        for (number, node) in (1..).zip(nodes) {
            for (name, value) in TESTED.into_iter().filter_map(|name| Some((name, node.config.get(name)?))) {
                directives.member.push((
                    Kind::Node,
                    number,
                    format!("{name} {}", tanist_text::words::quote(value.as_bytes())),
                ));
            }
        }
        for (number, Sentinel { watch, .. }) in (1..).zip(sentinels) {
            let lines = [
                format!("down-after-milliseconds {}", watch.down_after.as_millis()),
                format!("silent-after-milliseconds {}", watch.silent_after.as_millis()),
                format!("fast-crash-detection {}", if watch.detects_crashes { "yes" } else { "no" }),
                format!("pick-policy {}", if watch.picks_by_majority { "majority" } else { "best-effort" }),
            ];
            directives.member.extend(lines.map(|line| (Kind::Sentinel, number, line)));
        }
        let shards = nodes.iter().filter(|node| *is_cluster && node.is_primary).count() as u16;
        let sentinels = addresses.split_off(nodes.len());
        let topology = Topology {
            name: "proof".to_owned(),
            shards,
            nodes: addresses,
            sentinels,
            directives,
            quorum_commit: None,
        };
        if *is_cluster { topology.with_adjacent_bus() } else { Ok(topology) }
    }
}
