//! Finds the records and bans that another node lacks. A record with scattered slots has tens of kilobytes, and its version
//! has eight bytes.

use super::Cluster;
use crate::bus::{Direction, LinkId};
use crate::map::Ban;
use crate::message::{Digest, Message, VersionId};
use crate::record::Record;
use crate::witnesses::number;
use std::collections::BTreeSet;
use tanist_types::{NodeId, Rng};

fn mix(a: u64, b: u64) -> u64 {
    Rng::from_seed(a ^ b).next_u64()
}

fn version_of_ban(id: &NodeId, ban: Ban) -> VersionId {
    VersionId(mix(number(id), !u64::from(ban.0)))
}

fn version_of_record(record: &Record) -> VersionId {
    let age = match record.stored_rank() {
        Some((config_epoch, revision, epoch)) => {
            [config_epoch.0, revision.number(), epoch.0].into_iter().fold(0, mix)
        }
        None => record.version.0,
    };
    VersionId(mix(number(&record.id), age))
}

impl Cluster {
    pub(super) fn digest(&self) -> Digest {
        Digest(self.versions().fold(0, |sum, version| sum.wrapping_add(version.0)))
    }

    pub(super) fn pong_message(&self, digest: Digest) -> Message {
        Message::Pong { digest, offset: self.member.offset }
    }

    pub(super) fn inventory(&self) -> Message {
        Message::Inventory(self.versions().collect())
    }

    /// Sends what is not in the inventory of the other node. The node that has sent the ping adds its own inventory, and the
    /// other one ends the exchange with the pong.
    pub(super) fn send_missing(&mut self, link: LinkId, direction: Direction, theirs: &BTreeSet<VersionId>) {
        let bans = self.map.bans.iter().filter(|(id, ban)| !theirs.contains(&version_of_ban(id, **ban)));
        let records = self.shared_records().filter(|record| !theirs.contains(&version_of_record(record)));
        // The bans come first, because they decide which records count.
        let mut messages: Vec<Message> = bans.map(|(id, ban)| Message::Ban(*id, *ban)).collect();
        messages.extend(records.map(|record| Message::Record(Box::new(record.clone()))));
        messages.push(match direction {
            Direction::Dialed => self.inventory(),
            Direction::Accepted => self.pong_message(self.digest()),
        });
        self.bus.send(link, messages);
    }

    fn shared_records(&self) -> impl Iterator<Item = &Record> {
        [&self.published].into_iter().chain(self.map.others.values())
    }

    fn versions(&self) -> impl Iterator<Item = VersionId> {
        let bans = self.map.bans.iter().map(|(id, ban)| version_of_ban(id, *ban));
        self.shared_records().map(version_of_record).chain(bans)
    }
}
