//! Checks whether enough sentinels are reachable to elect a leader. Without them no failover is possible; the
//! log and `INFO sentinel` show that in advance.

use crate::core::group::Group;
use crate::core::{Level, Sentinel, timing};

impl Sentinel {
    /// Logs when too few sentinels are reachable for a failover, and when enough are again. While the primary
    /// is up, interruptions shorter than [`timing::FEW_SENTINELS`] are not logged.
    pub(crate) fn check_majority(&mut self, g: &mut Group) {
        let (usable, needed) = (1 + g.reachable_peers(), g.votes_needed());
        let all = g.voters();
        if usable >= needed {
            g.too_few_since = None;
            if std::mem::take(&mut g.too_few_logged) {
                let line = format!(
                    "A failover of {} is possible again: {usable} of {all} sentinels are reachable",
                    g.name
                );
                self.log(Level::Notice, line);
            }
            return;
        }
        let since = *g.too_few_since.get_or_insert(self.now.mono);
        let is_due = self.now.mono.since(since) >= timing::FEW_SENTINELS || g.primary().detector.down();
        if is_due && !std::mem::replace(&mut g.too_few_logged, true) {
            let line = format!(
                "No failover of {} is possible now: {usable} of {all} sentinels are reachable, and {needed} must \
                 agree (quorum {})",
                g.name, g.settings.quorum
            );
            self.log(Level::Warning, line);
        }
    }
}
