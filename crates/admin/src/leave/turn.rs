//! Lets one host leave at a time. Two that check the group at once would each count on the other.
//!
//! A command names its connections to all sentinels, and then looks for the name of another command. Of two commands that reach
//! a common sentinel, at least one finds the other. A name ends with its connection, so a command that is killed blocks no other.

use std::hash::{BuildHasher, RandomState};
use std::thread::sleep;
use std::time::Duration;

use anyhow::Result;
use tanist_client::{Client, text};
use tanist_protocol::ANONYMOUS_USER;

use crate::target::Group;

/// The beginning of the name of a connection.
const PREFIX: &str = "tanist-leave-";
/// Maximum pause after a conflict, in milliseconds. It is random, so that two commands do not meet again.
const MAX_PAUSE: u64 = 500;

/// The right to change the members of a group, until it is dropped.
pub(super) struct Turn {
    _connections: Vec<Client>,
}

impl Turn {
    /// Returns `None` after a pause if another command has the turn. Sentinels that are down or refuse the requests are skipped.
    pub(super) fn take(group: &mut Group) -> Result<Option<Turn>> {
        let random = RandomState::new().hash_one(std::process::id());
        let own = format!("{PREFIX}{random:x}");
        let addresses = group.sentinels()?;
        let announce = |address: &String| {
            let mut sentinel = group.sentinel_account.connect(address).ok()?;
            sentinel.request(&["CLIENT", "SETNAME", &own]).ok().map(|_| sentinel)
        };
        let mut connections: Vec<Client> = addresses.iter().filter_map(announce).collect();
        let has_rival = |sentinel: &mut Client| {
            let list = sentinel.request(&["CLIENT", "LIST"]).ok().as_ref().and_then(text).unwrap_or_default();
            // Clients without a password can choose any name.
            let anonymous = format!(" user={ANONYMOUS_USER} ");
            let fields =
                list.lines().filter(|line| !line.contains(&anonymous)).flat_map(|line| line.split(' '));
            let mut names = fields.filter_map(|field| field.strip_prefix("name="));
            names.any(|name| name.starts_with(PREFIX) && name != own)
        };
        if !connections.iter_mut().any(has_rival) {
            return Ok(Some(Turn { _connections: connections }));
        }
        drop(connections);
        sleep(Duration::from_millis(random % MAX_PAUSE));
        Ok(None)
    }
}
