//! Finds sentinels by the announcements that they publish on the nodes.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tanist_client::{Client, fields, items, text};
use tanist_protocol::{HELLO_CHANNEL, Hello};
use tanist_topology::Endpoint;

/// Every sentinel announces itself within this time.
const PERIOD: Duration = Duration::from_millis(2300);

/// The sentinels that announce themselves on a node, each with its name for the group.
#[derive(Default)]
pub(crate) struct Hellos(pub(crate) BTreeSet<(Endpoint, String)>);

impl Hellos {
    /// Returns the number of sentinels that are connected to the node.
    pub(crate) fn senders(node: &mut Client) -> std::io::Result<usize> {
        let subscribers = fields(&node.request(&["PUBSUB", "NUMSUB", HELLO_CHANNEL])?);
        Ok(subscribers.get(HELLO_CHANNEL).and_then(|count| count.parse().ok()).unwrap_or(0))
    }

    /// Listens until `count` different announcements have arrived, or all sentinels have had time for one.
    pub(crate) fn listen(mut node: Client, count: usize) -> Hellos {
        let (deadline, mut found) = (Instant::now() + PERIOD, BTreeSet::new());
        let mut reply = node.request(&["SUBSCRIBE", HELLO_CHANNEL]);
        while let Ok(message) = reply {
            let hello = items(&message).get(2).and_then(text).and_then(|text| Hello::parse(text.as_bytes()));
            found.extend(hello.map(|hello| (Endpoint::new(&hello.addr.host, hello.addr.port), hello.group)));
            let left = deadline.saturating_duration_since(Instant::now());
            if found.len() >= count || left.is_zero() {
                break;
            }
            reply = node.set_timeout(Some(left)).and_then(|()| node.read());
        }
        Hellos(found)
    }

    /// Returns the sentinels that use this name for the group.
    pub(crate) fn of_group<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Endpoint> {
        self.0.iter().filter(move |(_, group)| group == name).map(|(sentinel, _)| sentinel)
    }

    /// Returns the name of the group: the given one, or else the most frequent one. Fails if the sentinels on `node` use
    /// only other names than the given one.
    pub(crate) fn name(&self, given: Option<&str>, node: &str) -> Result<Option<String>> {
        let names = self.0.iter().map(|(_, group)| group.as_str());
        let usual = names.max_by_key(|name| self.of_group(name).count());
        if let Some((given, usual)) = given.zip(usual) {
            ensure!(
                self.of_group(given).next().is_some(),
                "the sentinels of {node} call the group {usual}, not {given}"
            );
        }
        Ok(given.or(usual).map(str::to_owned))
    }
}
