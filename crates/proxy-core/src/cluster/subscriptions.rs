//! The subscriptions of a client. Each is on the lane to the owner of its slot, and follows that when the slot moves.
//!
//! The proxy makes the confirmations, because their counts cover all shards. It passes on a message only from the lane that has
//! its subscription.

use super::class::CHANNEL_SLOT;
use super::lanes::{LaneId, Lanes, Setup};
use super::map::{Map, Version};
use super::pipeline::Pipeline;
use super::request::{Request, Target};
use super::values::{Values, elements, string};
use crate::session::{End, Interruption};
use std::collections::BTreeMap;
use tanist_protocol::session::Rejection;
use tanist_resp::{Proto, Reply, encode_command};
use tanist_types::{HashSlot, Mono};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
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
    /// A subscription that moves.
    Move,
    /// The end of one. The client then gets these confirmations.
    Leave(Vec<u8>),
}

#[derive(Debug)]
pub(super) struct Subscriptions {
    pipeline: Pipeline<Task>,
    topics: Topics,
    /// The client's own command to subscribe is the only request.
    is_subscribing: bool,
    /// The map and the revision of the settings for which all subscriptions are in place.
    settled: (Option<Version>, u64),
}

/// For each kind, the names with their lanes. One has none after the node has ended it.
#[derive(Debug, Default)]
struct Topics([BTreeMap<Vec<u8>, Option<LaneId>>; 3]);

impl Topics {
    fn iter(&self) -> impl Iterator<Item = (Kind, &[u8], Option<LaneId>)> {
        Kind::ALL
            .into_iter()
            .flat_map(|kind| self.0[kind as usize].iter().map(move |(name, lane)| (kind, &name[..], *lane)))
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
            settled: (None, 0),
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.topics.0.iter().all(BTreeMap::is_empty)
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
                    if let Some(Some(lane)) = self.topics.0[kind as usize].remove(name) {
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
        self.pipeline
            .push(request(Target::Lane(lane), kind.words()[UNSUBSCRIBE], name), Task::Leave(Vec::new()));
    }

    /// Appends the messages and confirmations that have arrived to `out`.
    pub(super) fn collect(&mut self, proto: Proto, now: Mono, out: &mut Vec<u8>) {
        let (Subscriptions { pipeline, topics, is_subscribing, settled }, mut former) =
            (&mut *self, Vec::new());
        pipeline.collect(now, |lane, data| {
            let mut others = Vec::new();
            for value in Values(data) {
                let Some((kind, word, name)) = parse_push(value) else {
                    others.extend_from_slice(value);
                    continue;
                };
                let names = &mut topics.0[kind as usize];
                match (word, names.get(name).copied().flatten()) {
                    (SUBSCRIBE, before) => {
                        names.insert(name.to_vec(), Some(lane));
                        former.extend(
                            before.filter(|before| *before != lane).map(|lane| (kind, name.to_vec(), lane)),
                        );
                        if *is_subscribing {
                            topics.confirm((kind, word), Some(name), proto, out);
                        }
                    }
                    (_, own) if own != Some(lane) => {}
                    (UNSUBSCRIBE, _) => (_, settled.0) = (names.insert(name.to_vec(), None), None),
                    _ => out.extend_from_slice(value),
                }
            }
            *data = others;
        });
        former.into_iter().for_each(|(kind, name, lane)| self.leave(kind, &name, lane));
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
        loop {
            self.pipeline.dispatch(map, setup, now);
            while let Some((request, task)) = self.pipeline.pop(now) {
                match (task, request.first_error()) {
                    (Task::Subscribe, error) => {
                        out.extend_from_slice(error.unwrap_or_default());
                        self.is_subscribing = false;
                    }
                    (Task::Move, Some(_)) => return Err(End::Broken(Rejection::LostState)),
                    (Task::Move, None) => {}
                    (Task::Leave(confirmations), _) => out.extend(confirmations),
                }
            }
            if !self.pipeline.is_empty() || self.settled == (Some(map.version), setup.revision) {
                return Ok(());
            }
            self.begin_moves(map, setup);
        }
    }

    /// Subscribes again wherever a slot has left its lane. After a change of the settings, that brings them to all lanes.
    fn begin_moves(&mut self, map: &Map, setup: &Setup) {
        let (_, revision) = std::mem::replace(&mut self.settled, (Some(map.version), setup.revision));
        for (kind, name, lane) in self.topics.iter() {
            let (slot, shard) =
                (kind.slot(name), lane.and_then(|id| self.pipeline.lanes.get(id)).map(|lane| lane.shard));
            if revision != setup.revision
                || shard.is_none()
                || map.owner(slot).is_some_and(|owner| Some(owner) != shard)
            {
                self.pipeline.push(request(Target::Slot(slot), kind.words()[SUBSCRIBE], name), Task::Move);
            }
        }
    }

    /// Handles the end of the connection of a lane.
    ///
    /// # Errors
    /// If the client cannot continue, or would miss messages.
    pub(super) fn disconnected(
        &mut self,
        id: LaneId,
        why: Interruption,
        map: &Map,
        now: Mono,
    ) -> Result<(), End> {
        let shard = self.pipeline.lanes.get(id).map(|lane| lane.shard);
        let Some(end) = self.pipeline.disconnected(id, why, map, now)? else { return Ok(()) };
        self.settled.0 = None;
        let is_needed =
            |(kind, name, lane): (Kind, &[u8], _)| lane == Some(id) && map.owner(kind.slot(name)) == shard;
        if self.topics.iter().any(is_needed) { Err(end) } else { Ok(()) }
    }
}

fn request(target: Target, word: &[u8], name: &[u8]) -> Request {
    let mut command = Vec::new();
    encode_command(&mut command, &[word, name]);
    Request::single(target, command)
}

/// Returns the kind of a message or confirmation, the index of its word, and the name of its subscription.
fn parse_push(value: &[u8]) -> Option<(Kind, usize, &[u8])> {
    let mut words = elements(value).map_while(string);
    let (word, name) = (words.next()?, words.next()?);
    Kind::ALL
        .into_iter()
        .find_map(|kind| Some((kind, kind.words().iter().position(|own| *own == word)?, name)))
}
