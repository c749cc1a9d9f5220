//! Where the clients of a drill are. If the primary is cut off, every second writer is on its host, and the others are on
//! a host of their own that stays connected to the rest of the group.

use std::sync::Arc;

use anyhow::Result;

use super::faults::Fault;
use crate::clients::events::{EventLog, Listeners};
use crate::clients::finder::Finder;
use crate::clients::writers::WriterRecord;
use crate::group::LocalGroup;

/// The finders of the writers, and the threads that receive events for them.
pub(super) struct Sides {
    pub(super) finders: Vec<Arc<Finder>>,
    listeners: Vec<Listeners>,
}

impl Sides {
    /// Subscribes to all sentinels. `log` receives the events of all of them, also during a partition.
    pub(super) fn start(
        group: &LocalGroup,
        fault: Fault,
        victim: usize,
        log: &Arc<EventLog>,
    ) -> Result<Sides> {
        let layout = &group.layout;
        let finder = Arc::new(Finder::of(layout));
        let mut listeners = vec![Listeners::of(&finder, log)];
        let Some(links) = group.links().filter(|_| fault == Fault::CutOff) else {
            return Ok(Sides { finders: vec![finder], listeners });
        };
        let hosts = [layout.host(&layout.members[victim]), layout.client_host()];
        let place = |host| Ok(Arc::new(Finder::of(layout).at(links.site(host)?)));
        let finders = hosts.into_iter().map(place).collect::<Result<Vec<_>>>()?;

        listeners.extend(finders.iter().map(|finder| Listeners::of(finder, &Arc::default())));
        Ok(Sides { finders, listeners })
    }

    pub(super) fn finish(self) {
        self.listeners.into_iter().for_each(Listeners::finish);
    }
}

/// Returns how many of the records are from writers on the primary's host. [`crate::clients::writers::Writers::finish`] returns
/// these first.
pub(super) fn cut_off_writers(fault: Fault, logs: &[WriterRecord]) -> usize {
    if fault == Fault::CutOff { logs.partition_point(|log| log.id % 2 == 0) } else { 0 }
}
