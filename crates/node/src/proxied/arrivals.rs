//! PS20: lets blocked clients keep their order after a failover. They resume in any order, and the first would take what the
//! others have waited for. So blocking commands wait while resumed ones still arrive, and then run by their places.

use crate::clients::Clients;
use crate::clients::session::SessionId;
use crate::output::Outputs;
use std::collections::BTreeSet;
use std::time::Duration;
use tanist_protocol::session::Place;
use tanist_types::{LogPos, Mono};

/// The commands run when none has arrived for so long.
const QUIET: Duration = Duration::from_millis(15);
/// Arrivals are awaited for at most so long after the first one, and only that once, whatever clients send.
const MAX_DELAY: Duration = Duration::from_millis(250);
/// The place of a new command.
const LAST: Place = Place { position: LogPos(u64::MAX), number: 0 };

#[derive(Debug, Default)]
pub(crate) enum Arrivals {
    /// None has arrived since this node has begun to serve proxies.
    #[default]
    Expected,
    Gathering {
        waiting: BTreeSet<(Place, SessionId)>,
        until: Mono,
        latest: Mono,
    },
    Over,
}

impl Arrivals {
    /// Returns whether the blocking command of a session must wait. A resumed one has a place.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(crate) fn delays(&mut self, id: SessionId, place: Option<Place>, now: Mono) -> bool {
        if matches!(self, Arrivals::Expected) && place.is_some() {
            *self = Arrivals::Gathering { waiting: BTreeSet::new(), until: now, latest: now + MAX_DELAY };
        }
        let Arrivals::Gathering { waiting, until, latest } = self else { return false };
        if waiting.insert((place.unwrap_or(LAST), id)) && place.is_some() {
            *until = (now + QUIET).min(*latest);
        }
        true
    }

    #[inline]
    pub(crate) fn deadline(&self) -> Mono {
        if let Arrivals::Gathering { until, .. } = self { *until } else { Mono::NEVER }
    }

    /// Resumes the waiting commands in their order, if that is due.
    pub(crate) fn admit_due(&mut self, clients: &mut Clients, now: Mono, outs: &mut Outputs) {
        if now < self.deadline() {
            return;
        }
        let Arrivals::Gathering { waiting, .. } = std::mem::replace(self, Arrivals::Over) else { return };
        waiting.into_iter().for_each(|(_, id)| clients.resume_delayed(id, outs));
    }
}
