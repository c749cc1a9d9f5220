//! The measurements of a sentinel, from which its metrics are made.

use std::time::Duration;

use super::PastFailover;

/// A group as a sentinel sees it.
#[derive(Clone, PartialEq, Debug, Default)]
#[allow(missing_docs)]
pub struct GroupMetrics {
    pub name: String,
    /// Address of the primary.
    pub address: String,
    /// `ok`, `sdown` or `odown`.
    pub status: &'static str,
    /// Number of known replicas, and of those that can be reached.
    pub replicas: usize,
    pub ok_replicas: usize,
    /// Number of sentinels, this one included, and of those that can be reached.
    pub sentinels: usize,
    pub ok_sentinels: usize,
    /// Whether enough sentinels can be reached for a failover.
    pub can_elect: bool,
    pub quorum: u32,
    pub failover_timeout: Duration,
    pub parallel_syncs: u32,
    pub down_after: Duration,
    pub config_epoch: u64,
    /// Time since the last valid reply of the primary.
    pub last_reply: Duration,
    /// The replica that a planned failover would promote.
    pub candidate: Option<String>,
    pub failovers: Failovers,
}

/// The failovers that this sentinel has led.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Failovers {
    /// Number of failovers for each reason and result.
    pub counts: Vec<(&'static str, &'static str, u64)>,
    /// Duration of each step of the last one that succeeded.
    pub steps: Vec<(&'static str, Duration)>,
    /// The last ones, oldest first.
    pub recent: Vec<PastFailover>,
}

impl Failovers {
    /// Adds a record to the recent ones.
    pub fn add(&mut self, record: PastFailover) {
        self.recent.push(record);
        PastFailover::trim(&mut self.recent);
    }
}
