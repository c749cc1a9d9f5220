//! Refuses a fault from which the group would not recover, because the drill would only wait for its time limits.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_admin::observe::Depth;
use tanist_advice::{Deployment, PrimaryFailure};
use tanist_local::drill::{Experiment, Fault};
use tanist_local::group::Layout;
use tanist_topology::Topology;

/// A group that has just started or recovered can lack a successor for this long.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(3);

/// Checks a group of Tanist before it is started.
pub(super) fn require_of_planned(topology: &Topology, experiment: &Experiment) -> Result<()> {
    match (failure(experiment), Deployment::of_topology(topology)) {
        (Some(failure), Ok(deployment)) => require(failure, &deployment, experiment.fault),
        // It includes files.
        _ => Ok(()),
    }
}

/// Checks a group that runs.
pub(super) fn require_of_running(layout: &Layout, experiment: &Experiment) -> Result<()> {
    let (Some(failure), deadline) = (failure(experiment), Instant::now() + SETTLE_TIMEOUT) else {
        return Ok(());
    };
    while let Ok(deployment) = layout.target().observe(Depth::Settings) {
        let result = require(failure, &deployment, experiment.fault);
        if result.is_ok() || Instant::now() > deadline {
            return result;
        }
        sleep(Duration::from_millis(100));
    }
    Ok(())
}

/// Returns `None` if the drill ends the fault without a failover, or acts as the operator.
fn failure(experiment: &Experiment) -> Option<PrimaryFailure> {
    match (experiment.fault, experiment.down_for) {
        (Fault::Crash | Fault::Hang, None) => Some(PrimaryFailure::Absence),
        (Fault::FullDisk, None) => Some(PrimaryFailure::FullDisk),
        (Fault::Crash, Some(_)) => Some(PrimaryFailure::Restart),
        (Fault::Reboot, _) => Some(PrimaryFailure::EmptyRestart),
        (Fault::Hang | Fault::FullDisk, Some(_)) | (Fault::Planned | Fault::CutOff | Fault::Outage, _) => {
            None
        }
    }
}

fn require(failure: PrimaryFailure, deployment: &Deployment, fault: Fault) -> Result<()> {
    let Some(why) = failure.obstacle_in(deployment) else { return Ok(()) };
    let remedy = match &deployment.nodes[..] {
        [first, _] if first.has_quorum_commit() && deployment.sentinels.len() < 3 => {
            "With quorum commit, use three nodes, or three sentinels as witnesses"
        }
        [_, _] => "Use three nodes, or other directives",
        _ => "Use other directives or more members",
    };
    bail!(
        "{} would leave this group without a working primary: {why}. Nothing was changed. {remedy}",
        fault.name()
    )
}
