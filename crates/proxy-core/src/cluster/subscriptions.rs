//! The subscriptions of a client. Each is on the lane to the owner of its slot, and follows that when the slot moves.
//!
//! PS29: only a node ends a subscription that moves, after its last message. A change of the map could overtake that.
//!
//! The proxy makes the confirmations, because their counts cover all shards. It passes on a message only from the lane that has
//! its subscription.

use super::lanes::{LaneId, Lanes, Setup};
use super::map::{Map, Version};
use super::pipeline::Pipeline;
use super::planner::PING;
use super::request::{Request, Target};
use super::values::{Values, elements, integer, string};
use crate::session::{End, Interruption};
use std::collections::{BTreeMap, BTreeSet};
use tanist_protocol::session::{CHANNEL_SLOT, Inherit, Rejection};
use tanist_resp::{Proto, Reply, encode_command};
use tanist_types::{HashSlot, Mono};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    Channel,
    Pattern,
    Shard,
}

impl Kind {
    const ALL: [Kind; 3] = [Kind::Channel, Kind::Pattern, Kind::Shard];

    /// Returns the names of its two commands, and of its messages.
    fn words(self) -> [&'static [u8]; 3] {
        match self {
            Kind::Channel => [b"subscribe", b"unsubscribe", b"message"],
            Kind::Pattern => [b"psubscribe", b"punsubscribe", b"pmessage"],
            Kind::Shard => [b"ssubscribe", b"sunsubscribe", b"smessage"],
        }
    }

    fn slot(self, name: &[u8]) -> HashSlot {
        if self == Kind::Shard { HashSlot::of(name) } else { CHANNEL_SLOT }
    }
}

/// The indexes in [`Kind::words`].
const SUBSCRIBE: usize = 0;
const UNSUBSCRIBE: usize = 1;

/// A command of the client that changes its subscriptions.
#[derive(Debug)]
pub(super) enum Change {
    /// The node checks this command, which is for that slot.
    Subscribe(HashSlot, Vec<u8>),
    /// Without names, it ends all of this kind.
    Unsubscribe(Kind, Vec<Vec<u8>>),
}

/// What a request on the lanes is for.
#[derive(Debug)]
pub(super) enum Task {
    /// The client's own command to subscribe.
    Subscribe,
    /// Subscriptions that move.
    Follow,
    /// The end of one, or new settings. The client then gets these confirmations.
    Leave(Vec<u8>),
}

#[derive(Debug)]
pub(super) struct Subscriptions {
    pipeline: Pipeline<Task>,
    topics: Topics,
    /// The client's own command to subscribe is the only request.
    is_subscribing: bool,
    /// The revision of the settings that all lanes have got. `None` if subscriptions have begun to move since.
    settled: Option<u64>,
    /// The lanes whose node is about to end subscriptions, according to this version of the map.
    leaving: (Version, BTreeSet<LaneId>),
}

/// Where a subscription is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Place {
    On(LaneId),
    /// Its node has ended it, with the generation of its slot if that has left in a hand-over.
    Moving(Option<u32>),
}

/// For each kind, the names with their places.
#[derive(Debug, Default)]
struct Topics([BTreeMap<Vec<u8>, Place>; 3]);

impl Topics {
    fn iter(&self) -> impl Iterator<Item = (Kind, &[u8], Place)> {
        Kind::ALL
            .into_iter()
            .flat_map(|kind| self.0[kind as usize].iter().map(move |(name, place)| (kind, &name[..], *place)))
    }

    fn has_any_on(&self, lane: LaneId) -> bool {
        self.iter().any(|(_, _, place)| place == Place::On(lane))
    }

    fn confirm(&self, (kind, word): (Kind, usize), name: Option<&[u8]>, proto: Proto, out: &mut Vec<u8>) {
        let [channels, patterns, shard] = self.0.each_ref().map(BTreeMap::len);
        let mut reply = Reply::new(out, proto);
        reply.push(3);
        reply.bulk(kind.words()[word]);
        match name {
            Some(name) => reply.bulk(name),
            None => reply.null(),
        }
        reply.int(if kind == Kind::Shard { shard } else { channels + patterns } as i64);
    }
}

impl Subscriptions {
    pub(super) fn new(lanes: Lanes) -> Subscriptions {
        Subscriptions {
            pipeline: Pipeline::new(lanes),
            topics: Topics::default(),
            is_subscribing: false,
            settled: None,
            leaving: Default::default(),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.topics.0.iter().all(BTreeMap::is_empty)
    }

    pub(super) fn is_leaving(&self, lane: LaneId) -> bool {
        self.leaving.1.contains(&lane)
    }

    fn find_leaving(&mut self, map: &Map) {
        let shard_of = |id| self.pipeline.lanes.all.iter().find(|lane| lane.id == id).map(|lane| lane.shard);
        let leaving = self.topics.iter().filter_map(|(kind, name, place)| match place {
            Place::On(lane) if map.owner(kind.slot(name)) != shard_of(lane) => Some(lane),
            Place::On(_) | Place::Moving(_) => None,
        });
        self.leaving = (map.version, leaving.collect());
    }

    pub(super) fn pipeline(&self) -> &Pipeline<Task> {
        &self.pipeline
    }

    pub(super) fn lanes(&mut self) -> &mut Lanes {
        &mut self.pipeline.lanes
    }

    /// Ends all subscriptions without confirmations. The pipeline must be empty.
    pub(super) fn clear(&mut self) {
        self.topics = Topics::default();
        self.pipeline.lanes.close(|_| true);
    }

    /// Begins a change. The pipeline must be empty.
    pub(super) fn change(&mut self, change: Change, proto: Proto) {
        match change {
            Change::Subscribe(slot, command) => {
                self.is_subscribing = true;
                self.pipeline.push(Request::single(Target::Slot(slot), command), Task::Subscribe);
            }
            Change::Unsubscribe(kind, mut names) => {
                let mut confirmations = Vec::new();
                if names.is_empty() {
                    names.extend(self.topics.0[kind as usize].keys().cloned());
                }
                for name in &names {
                    if let Some(Place::On(lane)) = self.topics.0[kind as usize].remove(name) {
                        self.leave(kind, name, lane);
                    }
                    self.topics.confirm((kind, UNSUBSCRIBE), Some(name), proto, &mut confirmations);
                }
                if names.is_empty() {
                    self.topics.confirm((kind, UNSUBSCRIBE), None, proto, &mut confirmations);
                }
                self.pipeline.push(Request::default(), Task::Leave(confirmations));
            }
        }
    }

    fn leave(&mut self, kind: Kind, name: &[u8], lane: LaneId) {
        let mut command = Vec::new();
        encode_command(&mut command, &[kind.words()[UNSUBSCRIBE], name]);
        self.pipeline.push(Request::single(Target::Lane(lane), command), Task::Leave(Vec::new()));
    }

    /// Appends the messages and confirmations that have arrived to `out`.
    pub(super) fn collect(&mut self, proto: Proto, now: Mono, out: &mut Vec<u8>) {
        let (Subscriptions { pipeline, topics, is_subscribing, settled, .. }, mut early) =
            (&mut *self, Vec::new());
        pipeline.collect(now, |lane, data| {
            let mut others = Vec::new();
            for value in Values(data) {
                let Some((kind, word, name)) = parse_push(value) else {
                    others.extend_from_slice(value);
                    continue;
                };
                let names = &mut topics.0[kind as usize];
                match (word, names.get(name).copied()) {
                    // The client has repeated a subscription whose former shard may still have messages.
                    (SUBSCRIBE, Some(place)) if *is_subscribing && place != Place::On(lane) => {
                        early.push((kind, name.to_vec(), lane));
                    }
                    (SUBSCRIBE, _) => _ = names.insert(name.to_vec(), Place::On(lane)),
                    (_, place) if place != Some(Place::On(lane)) => {}
                    (UNSUBSCRIBE, _) => {
                        let generation = elements(value).nth(3).and_then(|it| integer(it)?.try_into().ok());
                        names.insert(name.to_vec(), Place::Moving(generation));
                        *settled = None;
                    }
                    _ => out.extend_from_slice(value),
                }
                if word == SUBSCRIBE && *is_subscribing {
                    topics.confirm((kind, word), Some(name), proto, out);
                }
            }
            *data = others;
        });
        early.into_iter().for_each(|(kind, name, lane)| self.leave(kind, &name, lane));
    }

    /// Continues the changes and moves, and appends the replies of those that have ended to `out`.
    ///
    /// # Errors
    /// If a shard refuses a subscription that moves there.
    pub(super) fn advance(
        &mut self,
        map: &Map,
        setup: &Setup,
        now: Mono,
        out: &mut Vec<u8>,
    ) -> Result<(), End> {
        if self.leaving.0 != map.version || !self.leaving.1.is_empty() {
            self.find_leaving(map);
        }
        loop {
            self.pipeline.dispatch(map, setup, now);
            while let Some((request, task)) = self.pipeline.pop(now) {
                match (task, request.first_error()) {
                    (Task::Subscribe, error) => {
                        out.extend_from_slice(error.unwrap_or_default());
                        self.is_subscribing = false;
                    }
                    (Task::Follow, Some(_)) => return Err(End::Broken(Rejection::LostState)),
                    (Task::Follow, None) => {}
                    (Task::Leave(confirmations), _) => out.extend(confirmations),
                }
            }
            if !self.pipeline.is_empty() || self.settled == Some(setup.revision) {
                self.pipeline.close_unused(map, |lane| self.topics.has_any_on(lane));
                return Ok(());
            }
            self.follow(setup);
        }
    }

    /// Subscribes on the next owners of the slots that have moved, and brings the settings to all lanes.
    fn follow(&mut self, setup: &Setup) {
        self.settled = Some(setup.revision);
        // One command for many names keeps the order of their messages.
        let mut moves = BTreeMap::<_, Vec<&[u8]>>::new();
        for (kind, name, place) in self.topics.iter() {
            if let Place::Moving(generation) = place {
                let words = moves.entry((kind, kind.slot(name), generation));
                words.or_insert_with(|| vec![kind.words()[SUBSCRIBE]]).push(name);
            }
        }
        for ((_, slot, generation), words) in moves {
            let mut command = Vec::new();
            match generation {
                Some(generation) => Inherit { generation }.put(&words, &mut command),
                None => encode_command(&mut command, &words),
            }
            self.pipeline.push(Request::single(Target::Slot(slot), command), Task::Follow);
        }
        let outdated = self.pipeline.lanes.all.iter().filter(|lane| lane.lacks(setup));
        for id in Vec::from_iter(outdated.map(|lane| lane.id).filter(|id| self.topics.has_any_on(*id))) {
            self.pipeline.push(Request::single(Target::Lane(id), PING.to_vec()), Task::Leave(Vec::new()));
        }
    }

    /// Handles the end of the connection of a lane.
    ///
    /// # Errors
    /// If the client cannot continue, or would miss messages.
    pub(super) fn disconnected(
        &mut self,
        id: LaneId,
        why: (Interruption, bool),
        map: &Map,
        now: Mono,
    ) -> Result<(), End> {
        let end = self.pipeline.disconnected(id, why, map, now)?;
        end.filter(|_| self.topics.has_any_on(id)).map_or(Ok(()), Err)
    }
}

/// Returns the kind of a message or confirmation, the index of its word, and the name of its subscription.
fn parse_push(value: &[u8]) -> Option<(Kind, usize, &[u8])> {
    let mut words = elements(value).map_while(string);
    let (word, name) = (words.next()?, words.next()?);
    Kind::ALL
        .into_iter()
        .find_map(|kind| Some((kind, kind.words().iter().position(|own| *own == word)?, name)))
}
