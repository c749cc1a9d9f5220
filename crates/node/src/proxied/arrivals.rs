//! PS20: lets blocked clients keep their order after a failover. They resume in any order, and the first would take what the
//! others have waited for. So blocking commands wait while resumed ones still arrive, and then run by their places.

use crate::clients::Clients;
use crate::clients::session::SessionId;
use crate::output::Outputs;
use std::collections::BTreeSet;
use std::time::Duration;
use tanist_protocol::session::{HOLD, Place};
use tanist_types::{LogPos, Mono};

/// The commands run when none has arrived for so long.
const QUIET: Duration = Duration::from_millis(15);
/// Arrivals are awaited for at most so long after the first one, and only that once, whatever clients send.
const MAX_DELAY: Duration = Duration::from_millis(250);
/// The place of a new command.
const LAST: Place = Place { position: LogPos(u64::MAX), number: 0 };

#[derive(Debug, Default)]
pub(crate) struct Arrivals {
    /// Until then, a session may have lost its connection through no choice of its own, and so may claim a place.
    accepts_until: Mono,
    pub(crate) gathering: Gathering,
}

#[derive(Debug, Default)]
pub(crate) enum Gathering {
    /// No resumed command has arrived yet.
    Expected,
    Running {
        waiting: BTreeSet<(Place, SessionId)>,
        until: Mono,
        latest: Mono,
    },
    #[default]
    Over,
}

impl Arrivals {
    /// Records that this node was promoted, or has closed the connections of all proxies.
    pub(crate) fn expect(&mut self, now: Mono) {
        *self = Arrivals { accepts_until: now + HOLD, gathering: Gathering::Expected };
    }

    /// Returns whether a resumed command keeps its place. At other times, any client could overtake the others that way.
    pub(crate) fn accepts_places(&self, now: Mono) -> bool {
        now < self.accepts_until
    }

    /// Returns whether the blocking command of a session must wait. A resumed one has a place.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn delays(&mut self, id: SessionId, place: Option<Place>, now: Mono) -> bool {
        if matches!(self.gathering, Gathering::Expected) && place.is_some() {
            self.gathering =
                Gathering::Running { waiting: BTreeSet::new(), until: now, latest: now + MAX_DELAY };
        }
        let Gathering::Running { waiting, until, latest } = &mut self.gathering else { return false };
        if waiting.insert((place.unwrap_or(LAST), id)) && place.is_some() {
            *until = (now + QUIET).min(*latest);
        }
        true
    }

    #[inline]
    pub(crate) fn deadline(&self) -> Mono {
        if let Gathering::Running { until, .. } = self.gathering { until } else { Mono::NEVER }
    }

    /// Resumes the waiting commands in their order, if that is due.
    pub(crate) fn admit_due(&mut self, clients: &mut Clients, now: Mono, outs: &mut Outputs) {
        if now < self.deadline() {
            return;
        }
        let Gathering::Running { waiting, .. } = std::mem::take(&mut self.gathering) else { return };
        waiting.into_iter().for_each(|(_, id)| clients.resume_delayed(id, outs));
    }
}
