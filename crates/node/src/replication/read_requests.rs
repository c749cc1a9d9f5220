//! Decides which replicas get a request that only confirms reads.
//!
//! Each one costs the primary a write and a read of a socket, but a majority is enough. So while such requests are frequent, the
//! other replicas get them in batches. Those also confirm the reads if a chosen replica has stalled.

use std::time::Duration;
use tanist_types::Mono;

/// Maximum time for which a request is withheld from a replica. Requests that are further apart go to all.
const MAX_DELAY: Duration = Duration::from_millis(1);

#[derive(Debug, Default)]
pub(super) struct ReadRequests {
    last: Option<Mono>,
    /// When the others must get the withheld requests.
    others_due: Option<Mono>,
}

impl ReadRequests {
    /// Records a request. Returns whether it is withheld from the replicas that a majority does not need.
    pub(super) fn withholds(&mut self, now: Mono) -> bool {
        let is_frequent = self.last.replace(now).is_some_and(|last| now.since(last) < MAX_DELAY);
        is_frequent && now < *self.others_due.get_or_insert(now + MAX_DELAY)
    }

    /// Records that all replicas were sent the whole log.
    pub(super) fn note_sent_to_all(&mut self) {
        self.others_due = None;
    }

    pub(super) fn deadline(&self) -> Mono {
        self.others_due.unwrap_or(Mono::NEVER)
    }
}
