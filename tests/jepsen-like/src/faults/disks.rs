//! The disks of a group's nodes, which fail on request and lose power.

use std::sync::Arc;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use tanist_local::disk::{Disk, Fault};
use tanist_local::group::{Layout, LocalGroup};
use tanist_types::Rng;

use super::Rig;
use crate::events::Event;

/// Time that a fault waits for a call that it can fail.
const HIT_TIMEOUT: Duration = Duration::from_millis(1500);
/// Maximum time that a fault lasts after that call.
const MAX_FAULT_TIME: Duration = Duration::from_millis(800);

/// A disk for each node, in the order of the members. Empty if no fault of the run needs them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Disks(Vec<Arc<Disk>>);

impl Disks {
    /// Puts a disk under each node of a group that has not started yet.
    pub(super) fn attach(group: &mut LocalGroup) -> Result<Disks> {
        group.use_disks(group.layout.nodes().count(), true).map(Disks)
    }

    pub(super) fn of(&self, node: usize) -> Result<&Disk> {
        self.0.get(node).map(Arc::as_ref).context("this member has no disk that can fail")
    }
}

impl Rig<'_> {
    /// Makes the disk of a node fail, often just when a rewrite or a snapshot begins. Returns after the first call that
    /// failed, at once or a little later: an error that is reported only once is easier to overlook.
    pub(super) fn break_disk(&self, layout: &Layout, node: usize, fault: Fault, rng: &mut Rng) -> Result<()> {
        let disk = self.disks.of(node)?;
        let mut operator = super::login(layout, node).ok();
        disk.set_fault(fault);
        if let Some(client) = &mut operator
            && let Some(command) = ["BGREWRITEAOF", "BGSAVE"].get(rng.below(3) as usize)
        {
            client.queue(&[command.as_bytes()]);
            // The node may be down because of another fault.
            let _ = client.flush();
        }
        let start = Instant::now();
        while disk.hits() == 0 && start.elapsed() < HIT_TIMEOUT {
            sleep(Duration::from_millis(1));
        }
        if rng.chance(2, 3) {
            sleep(rng.between(Duration::ZERO, MAX_FAULT_TIME));
        }
        Ok(())
    }

    /// Ends the fault of a node's disk, and counts it if it concerned a call.
    pub(super) fn repair_disk(&self, node: usize) -> Result<()> {
        let disk = self.disks.of(node)?;
        if disk.hits() > 0 {
            self.events.record(Event::DiskFault);
        }
        disk.set_fault(Fault::None);
        Ok(())
    }

    /// Drops a random part of what a killed node has not synced.
    pub(super) fn lose_power(&self, node: usize, rng: &mut Rng) -> Result<()> {
        self.disks.of(node)?.lose_power(rng).context("cannot undo what was not synced")?;
        self.events.record(Event::PowerLoss);
        Ok(())
    }
}
