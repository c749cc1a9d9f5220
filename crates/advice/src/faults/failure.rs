//! Whether a group or shard gets a primary again without an operator, after the process of its primary has failed.

use super::election::Voters;
use super::scene::Scene;
use crate::case::Case;
use crate::choice::Fate;
use crate::deployment::Node;
use crate::outcome::Fault;
use crate::{Capacity, Deployment, Requirements};

/// What happens to a primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrimaryFailure {
    /// It stays away until it has been replaced.
    Absence,
    /// It runs, but cannot write its files until it has been replaced.
    FullDisk,
    /// It crashes, and starts again with its files.
    Restart,
    /// It crashes, and starts again without its data files.
    EmptyRestart,
}

impl PrimaryFailure {
    /// Returns why the group, or the first shard of a cluster, would not recover from it.
    #[must_use]
    pub fn obstacle_in(self, deployment: &Deployment) -> Option<String> {
        let needs = Requirements::default();
        let capacity = Capacity::estimate(&needs);
        let case = &Case::new(deployment, &needs, &capacity);
        let (nodes, voters) = (case.shards.first()?, &Voters::of(case));
        let primary = nodes[0];
        let scene =
            Scene { case, voters, fault: Fault::Process, victim: &primary.member, shard: 0, nodes, primary };
        let fate = match self {
            PrimaryFailure::FullDisk if !nodes[1..].iter().any(|node| node.may_lead()) => {
                return Some("no replica may take over from a primary that still runs".to_owned());
            }
            PrimaryFailure::Absence | PrimaryFailure::FullDisk => return scene.failover().err(),
            PrimaryFailure::Restart => Fate::Restarted,
            PrimaryFailure::EmptyRestart => Fate::Emptied,
        };
        // Redis and Valkey resume as the primary by themselves.
        scene.failover().err().filter(|_| primary.member.is_tanist())?;
        let obstacle =
            scene.elect(|node: &Node| if scene.is_primary(node) { fate } else { Fate::Running }).err();
        obstacle
            .filter(|_| scene.group().guarantee() != tanist_recovery::Guarantee::BestEffort)
            .map(|why| format!("after the restart, {why}"))
    }
}
