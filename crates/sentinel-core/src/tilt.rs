//! TILT mode: after this process was suspended its view is outdated, so it decides nothing for a while.

use crate::{Level, Sentinel, timing};
use tanist_types::{Mono, Now};

/// The state of TILT mode.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Tilt {
    /// When the next step was due, as of the end of the last one; shows whether this process was suspended.
    pub(super) due: Option<Mono>,
    /// When the mode ends, if it is on.
    pub(crate) until: Option<Mono>,
    /// How often it was entered.
    pub(crate) count: u64,
}

impl Sentinel {
    /// Detects that this process was suspended, by a late wakeup. A short delay is subtracted from the
    /// silence of the instances; a long one resets their timeouts and starts TILT mode, in which nothing is
    /// decided.
    pub(crate) fn check_suspension(&mut self, now: Now) {
        let Some(due) = self.tilt.due else { return };
        let late = now.mono.since(due);
        if late < timing::LATE_WAKEUP.min(self.timing.tilt_trigger) {
            return;
        }
        let long = late >= self.timing.tilt_trigger;
        for g in self.groups.values_mut() {
            g.primary_mut().heartbeat.discount_delay(late, now.mono);
            let nodes = g.nodes.values_mut().map(|n| &mut n.detector);
            for d in nodes.chain(g.peers.values_mut().map(|p| &mut p.detector)) {
                if long { d.restart(now.mono) } else { d.discount_delay(late, now.mono) }
            }
            if long {
                g.majorities.sentinels_seen = now.mono;
            }
        }
        if !long {
            return;
        }
        let first = self.tilt.until.is_none();
        self.tilt.until = Some(now.mono + self.timing.tilt_period);
        if first {
            self.now = now;
            self.tilt.count += 1;
            let why = format!("#tilt mode entered: this process did not run for {} ms", late.as_millis());
            self.event_text(None, Level::Warning, "+tilt", &why);
        }
    }

    /// Returns whether TILT mode is on.
    pub(crate) fn in_tilt(&self) -> bool {
        self.tilt.until.is_some()
    }
}
