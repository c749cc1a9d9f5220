//! Puts a departure into the log of the group, from which sentinels that are down get it later.

use anyhow::Result;
use tanist_observation::Listing;
use tanist_protocol::{RemovalState, RemovalsRequest, Removed, Request};

use super::Leave;
use super::removal::{Departure, Remaining, is_unavailable};
use crate::output::print_stderr;
use crate::suggest::Access;
use crate::target::Group;

/// Returns the subject of the removal of a member that a sentinel lists.
pub(super) fn subject_of(member: &Listing) -> Option<Removed> {
    if member.has_flag("sentinel") {
        member.run_id.as_ref()?.parse().ok().map(Removed::Sentinel)
    } else {
        Removed::at(&member.address.host, member.address.port)
    }
}

impl Leave {
    /// Lets the primary log the removals that no sentinel has sent it. Returns `false` if it cannot: it is Redis or Valkey, or
    /// the user lacks the permission.
    pub(super) fn log_departure(
        &self,
        group: &Group,
        remaining: &mut [Remaining],
        departure: &Departure,
    ) -> Result<bool> {
        let Some(sentinel) = remaining.first_mut() else { return Ok(false) };
        let mut is_logged = false;
        self.retry(|| {
            let primary = sentinel.group(&group.name)?.primary.address;
            let attempt = self.send_departure(group, &primary.to_string(), departure);
            is_logged = matches!(attempt, Ok(true));
            Ok(attempt.err().map(|why| format!("{primary} has not logged the removal: {why:#}")))
        })?;
        Ok(is_logged)
    }

    fn send_departure(&self, group: &Group, primary: &str, departure: &Departure) -> Result<bool> {
        let mut node = group.node_account.connect(primary)?;
        let Some((identity, mut removals)) =
            node.status()?.and_then(|its| Some((its.identity?, its.removals)))
        else {
            return Ok(false);
        };
        let state = if self.excludes() { RemovalState::Excluded } else { RemovalState::Left };
        let ids = departure.ids.iter().filter(|_| self.excludes()).filter_map(|id| id.parse().ok());
        for subject in departure.subjects.iter().cloned().chain(ids.map(Removed::Node)) {
            removals.remove(subject, state);
        }
        let request =
            RemovalsRequest { group: identity.group, removals, senders: Vec::new(), reached_at: None };
        let reply = node.call(&Request::Removals(request).words())?;
        match reply.as_error().map(String::from_utf8_lossy) {
            None => Ok(true),
            Some(error) if is_unavailable(&error) => Ok(false),
            Some(error) => anyhow::bail!("{error}"),
        }
    }
}

/// Warns of the sentinels whose files lack a removal that is not in the log either.
pub(super) fn warn_of_old_lists(sentinels: &[String], access: &Access) {
    for address in sentinels {
        print_stderr(format_args!(
            "warning: the sentinel {address} will start with its old list, because the log of this group lacks the removal. When \
             it has started, run `{}` with the address of the host that has left. Until then, start no node on that host: the \
             group could take it for its primary, and copy its data",
            Access { sentinel: address.clone(), ..access.clone() }.suggest("leave HOST")
        ));
    }
}
