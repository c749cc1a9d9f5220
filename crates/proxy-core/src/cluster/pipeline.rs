//! Sends the requests of a client to their shards, and returns them in order when they are answered.
//!
//! - PS23: a part stays with its lane until that has answered it, whatever the map says meanwhile. It may have run. Only one
//!   that any shard can answer leaves a shard that fails, so that it delays no client without keys there.
//! - PS24: after a bounce, nothing is sent until all parts are back. Those that have not run are then routed again, in order.
//! - PS25: all parts on their way were routed by one version of the map, so those of one slot are on one lane.

use super::lanes::{Awaited, Lane, LaneId, Lanes, Readiness, Setup};
use super::map::{Map, Version};
use super::request::{Answer, Audience, Part, Request, Return, State, Target, aborted_by};
use super::values::is_error;
use crate::session::{End, Interruption};
use crate::units::{Outcome, Unit};
use std::collections::VecDeque;
use std::time::Duration;
use tanist_protocol::session::{HOLD, Rejection};
use tanist_types::{HashSlot, Mono};

/// The pause after a bounce is a tenth of the time without progress, within these limits. A change of the map ends it.
const MIN_PAUSE: Duration = Duration::from_millis(2);
const MAX_PAUSE: Duration = Duration::from_millis(200);

/// The requests of one client. Each has a tag of type `T`, which is returned with it.
#[derive(Debug)]
pub(super) struct Pipeline<T> {
    pub(super) lanes: Lanes,
    queue: VecDeque<Entry<T>>,
    /// The number of the first request in the queue.
    first: u64,
    /// No part before this index in the queue, and in that request, is unsent.
    cursor: (usize, usize),
    /// Number of parts on their way, and the map that has routed them.
    sent: usize,
    routed_by: Version,
    /// Set if parts before the cursor are unsent, as after a bounce: when they are sent.
    retry_at: Option<Mono>,
    /// Since when the first request has found no shard that runs it.
    stalled_since: Option<Mono>,
    /// Number of bytes of the commands in the queue, and of their replies.
    pub(super) command_bytes: usize,
    pub(super) reply_bytes: usize,
}

#[derive(Debug)]
struct Entry<T> {
    request: Request,
    tag: T,
    /// What it counts in [`Pipeline::command_bytes`].
    size: usize,
    /// The parts before this index have ended.
    ended: usize,
}

impl<T> Pipeline<T> {
    pub(super) fn new(lanes: Lanes) -> Pipeline<T> {
        Pipeline {
            lanes,
            queue: VecDeque::new(),
            first: 0,
            cursor: (0, 0),
            sent: 0,
            routed_by: Version::default(),
            retry_at: None,
            stalled_since: None,
            command_bytes: 0,
            reply_bytes: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.queue.is_empty()
    }

    pub(super) fn push(&mut self, request: Request, tag: T) {
        let size = request.size();
        self.command_bytes += size;
        self.queue.push_back(Entry { request, tag, size, ended: 0 });
    }

    /// Sends all parts that can leave.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn dispatch(&mut self, map: &Map, setup: &Setup, now: Mono) {
        if self.queue.is_empty() {
            return;
        }
        self.leave_silent_shards(map, now);
        let has_new_map = map.version != self.routed_by;
        if self.sent > 0 && (has_new_map || self.retry_at.is_some()) {
            return;
        }
        if self.retry_at.take_if(|at| has_new_map || *at <= now).is_some() {
            self.cursor = (0, 0);
        }
        self.routed_by = map.version;
        while self.retry_at.is_none()
            && self.cursor.0 < self.queue.len()
            && self.send_request(map, setup, now).is_some()
        {
            self.cursor = (self.cursor.0 + 1, 0);
        }
        if self.sent == 0 && (self.cursor.0 == 0 || self.retry_at.is_some()) {
            self.stalled_since.get_or_insert(now);
        }
    }

    /// Closes the lanes to shards without slots, which may be about to be removed, unless they are in use.
    pub(super) fn close_unused(&mut self, map: &Map, is_used: impl Fn(LaneId) -> bool) {
        if self.queue.is_empty() {
            self.lanes.close(|lane| !map.has_slots(lane.shard) && !is_used(lane.id));
        }
    }

    /// Sends the request at the cursor. Returns `None` if a part must wait.
    fn send_request(&mut self, map: &Map, setup: &Setup, now: Mono) -> Option<()> {
        self.address_broadcast(map, setup, now)?;
        let number = self.first + self.cursor.0 as u64;
        while let Some(part) = self.queue[self.cursor.0].request.parts.get_mut(self.cursor.1) {
            if matches!(part.state, State::Unsent) {
                let lane = match part.target {
                    Target::Slot(slot) => Some(self.lanes.to(map.owner(slot)?, now)),
                    Target::Shard(shard) => Some(self.lanes.to(shard, now)),
                    Target::Any => Some(self.lanes.for_any_shard(map, setup, now)?),
                    Target::Lane(id) => self.lanes.get(id),
                };
                match lane.map(|lane| (lane.prepare(setup, now), lane)) {
                    None => part.state = State::Lost,
                    Some((Readiness::Waiting, _)) => return None,
                    Some((Readiness::Refused(error), lane)) => {
                        part.state = refused(error, lane, &mut self.reply_bytes)
                    }
                    Some((Readiness::Ready, lane)) => {
                        lane.send_part(part, Awaited::Part(number, self.cursor.1), now);
                        self.sent += 1;
                        part.state = State::Sent { missing: part.count, refusal: None, returned: None };
                    }
                }
            }
            self.cursor.1 += 1;
        }
        Some(())
    }

    /// Makes the parts of a broadcast at the cursor when all its lanes are ready, so that it does not begin while a shard is down.
    fn address_broadcast(&mut self, map: &Map, setup: &Setup, now: Mono) -> Option<()> {
        let Request { parts, broadcast } = &mut self.queue[self.cursor.0].request;
        let Some((audience, command)) = broadcast.as_ref().filter(|_| parts.is_empty()) else {
            return Some(());
        };
        let mut shards = Vec::from_iter(map.owners());
        match audience {
            Audience::Used => shards.retain(|shard| self.lanes.uses(*shard)),
            _ if !map.is_complete() => return None,
            Audience::Primaries => shards.extend(map.spare_shards()),
            Audience::Owners | Audience::EachSlotOnce => {}
        }
        if shards.is_empty() {
            parts.push(Part::new(Target::Any, command.clone(), 1));
            return Some(());
        }
        let mut are_ready = true;
        for shard in &shards {
            let lane = self.lanes.to(*shard, now);
            match lane.prepare(setup, now) {
                Readiness::Ready => {}
                Readiness::Waiting => are_ready = false,
                Readiness::Refused(error) => {
                    let state = refused(error, lane, &mut self.reply_bytes);
                    parts.push(Part { state, ..Part::new(Target::Any, Vec::new(), 0) });
                    return Some(());
                }
            }
        }
        let each = shards.into_iter().map(|shard| Part::new(Target::Shard(shard), command.clone(), 1));
        are_ready.then(|| parts.extend(each))
    }

    /// Takes the units that the lanes have received. `sift` removes the messages from the data of each.
    pub(super) fn collect(&mut self, now: Mono, mut sift: impl FnMut(LaneId, &mut Vec<u8>)) {
        for index in 0..self.lanes.all.len() {
            while let Some(mut unit) = self.lanes.all[index].session.next_unit() {
                if matches!(unit.outcome, Outcome::Bounced { .. }) {
                    self.lanes.all[index].note_bounce();
                    self.retry_later(now);
                }
                let lane = &mut self.lanes.all[index];
                sift(lane.id, &mut unit.data);
                let id = lane.id;
                match lane.awaited.pop_front_if(|_| unit.outcome != Outcome::Pending) {
                    None | Some(Awaited::Nothing | Awaited::Label) => {}
                    Some(Awaited::Setting) => lane.note_setting(unit.data),
                    Some(Awaited::Part(request, part)) => self.answer((request, part), id, unit, now),
                }
            }
        }
    }

    fn answer(&mut self, (request, index): (u64, usize), lane: LaneId, unit: Unit, now: Mono) {
        let part = &mut self.queue[(request - self.first) as usize].request.parts[index];
        let (Unit { data: mut reply, outcome, is_logged_in }, mut slots) = (unit, Vec::new());
        let State::Sent { missing, refusal, returned } = &mut part.state else {
            unreachable!("an awaited part was sent")
        };
        match outcome {
            Outcome::Bounced { is_skipped, blocked } => {
                returned.get_or_insert(if is_skipped { Return::Skipped } else { Return::Bounced });
                if let Some((replacement, since)) = blocked {
                    (part.commands, self.stalled_since) = (replacement, None);
                    part.blocked += now.since(since);
                }
            }
            Outcome::Answered { slots: covered } => slots = covered,
            Outcome::Pending => {}
        }
        *missing -= 1;
        if *missing > 0 {
            *refusal = refusal.take().or(is_error(&reply).then_some(reply));
            return;
        }
        self.sent -= 1;
        match (*returned, part.target) {
            (None, _) => {
                if let Some(refusal) = refusal.as_ref().filter(|_| is_error(&reply)) {
                    reply = aborted_by(refusal);
                }
                self.reply_bytes += reply.len();
                part.state = State::Answered(Answer { reply, lane, is_logged_in, slots });
            }
            (Some(Return::Bounced), Target::Lane(_)) => part.state = State::Lost,
            (Some(_), _) => part.state = State::Unsent,
        }
    }

    fn leave_silent_shards(&mut self, map: &Map, now: Mono) {
        while let Some(lane) = self.lanes.all.iter().find(|lane| {
            !lane.awaited.is_empty() && !self.lanes.uses(lane.shard) && !map.is_serving(lane.shard)
        }) && self.lanes.choices(map).next().is_some()
        {
            self.abandon(lane.id, now);
        }
    }

    /// Closes a lane, and takes back its unanswered parts. They must all have [`Target::Any`].
    fn abandon(&mut self, id: LaneId, now: Mono) {
        for awaited in self.lanes.get(id).map(|lane| std::mem::take(&mut lane.awaited)).unwrap_or_default() {
            if let Awaited::Part(request, index) = awaited {
                self.queue[(request - self.first) as usize].request.parts[index].state = State::Unsent;
                (self.sent, self.retry_at) = (self.sent - 1, Some(now));
            }
        }
        self.lanes.close(|lane| lane.id == id);
    }

    fn retry_later(&mut self, now: Mono) {
        let waited = now.since(self.stalled_since.unwrap_or(now));
        self.retry_at = Some(now + (waited / 10).clamp(MIN_PAUSE, MAX_PAUSE));
    }

    /// Removes the first request if it has ended.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn pop(&mut self, now: Mono) -> Option<(Request, T)> {
        let Entry { request, ended, .. } = self.queue.front_mut()?;
        *ended += request.parts[*ended..].iter().take_while(|part| part.has_ended()).count();
        if *ended < request.parts.len() || request.parts.is_empty() && request.broadcast.is_some() {
            return None;
        }
        self.reply_bytes -= request.replies().map(<[u8]>::len).sum::<usize>();
        // PS27
        let must_cover =
            matches!(request.broadcast, Some((Audience::EachSlotOnce, _))) && request.first_error().is_none();
        if must_cover && request.coverage() != (HashSlot::COUNT, HashSlot::COUNT) {
            (request.parts, *ended) = (Vec::new(), 0);
            self.retry_later(now);
            return None;
        }
        let Entry { request, tag, size, .. } = self.queue.pop_front()?;
        self.cursor = self.cursor.0.checked_sub(1).map_or((0, 0), |index| (index, self.cursor.1));
        (self.first, self.stalled_since) = (self.first + 1, None);
        self.command_bytes -= size;
        self.lanes.refusing.clear();
        Some((request, tag))
    }

    /// Handles the end of the connection of a lane. Returns why the lane has ended too, if the client can continue
    /// without it. `is_last` is set if the client has no other.
    ///
    /// # Errors
    /// If the client cannot continue.
    pub(super) fn disconnected(
        &mut self,
        id: LaneId,
        (why, is_last): (Interruption, bool),
        map: &Map,
        now: Mono,
    ) -> Result<Option<End>, End> {
        let Some(lane) = self.lanes.get(id) else { return Ok(None) };
        let Err(end) = lane.session.disconnected(why, now) else { return Ok(None) };
        let (shard, is_idle) = (lane.shard, lane.awaited.is_empty());
        let is_used = self.lanes.uses(shard);
        self.lanes.refusing.extend((end == End::Finished).then_some(shard));
        let concerns_client = match end {
            End::NeedsPlain => true,
            End::Finished => is_used || self.lanes.choices(map).next().is_none(),
            End::Broken(Rejection::LostWrites) => is_used,
            End::Broken(Rejection::Closed) => is_last,
            End::NoPrimary | End::FatalRequest | End::Broken(_) => false,
        };
        let may_repeat = !is_used && !matches!(end, End::NoPrimary | End::FatalRequest);
        if !is_idle && !may_repeat || concerns_client && map.has_slots(shard) {
            return Err(if end == End::NeedsPlain { End::Broken(Rejection::Unsupported) } else { end });
        }
        self.abandon(id, now);
        Ok(Some(end))
    }

    /// Returns whether the next reply of a lane must wait for those of others.
    pub(super) fn is_ahead(&self, lane: &Lane) -> bool {
        self.retry_at.is_none()
            && matches!(lane.awaited.front(), Some(Awaited::Part(number, _)) if *number > self.first)
    }

    /// Returns since when the first request has waited for a shard, although it was not sent.
    pub(super) fn stalled_since(&self) -> Option<Mono> {
        self.stalled_since.filter(|_| self.sent == 0)
    }

    /// Returns whether a part that may have run waits for the next primary.
    pub(super) fn is_interrupted(&self) -> bool {
        self.lanes.all.iter().any(|lane| !lane.awaited.is_empty() && !lane.session.is_attached())
    }

    /// Returns whether some of the first request has run.
    pub(super) fn has_begun(&self) -> bool {
        self.queue.front().is_some_and(|entry| entry.request.answers().next().is_some())
    }

    /// Returns when [`Pipeline::dispatch`] is due, or the first request has waited for too long.
    pub(super) fn deadline(&self) -> Option<Mono> {
        let retry = self.retry_at.filter(|_| self.sent == 0 && !self.queue.is_empty());
        retry.into_iter().chain(self.stalled_since().map(|since| since + HOLD)).min()
    }
}

fn refused(reply: Vec<u8>, lane: &Lane, reply_bytes: &mut usize) -> State {
    *reply_bytes += reply.len();
    State::Answered(Answer { reply, lane: lane.id, is_logged_in: false, slots: Vec::new() })
}
