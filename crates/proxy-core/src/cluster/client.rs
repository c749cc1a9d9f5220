//! One client of a cluster: reads its commands, starts each when the earlier ones allow that, and collects its output.

use super::lanes::{Lane, LaneId, Lanes, Purpose, Setup};
use super::map::Map;
use super::pipeline::Pipeline;
use super::planner::{FindCommand, Finish, Order, Planner, Step};
use super::subscriptions::Subscriptions;
use super::values::{error, is_error};
use crate::buffer::Buffer;
use crate::session::{End, Interruption, MAX_WAITING, PATIENCE};
use std::time::Duration;
use tanist_protocol::Address;
use tanist_protocol::session::{Confirm, HOLD, Rejection, Token};
use tanist_resp::{Batch, Limits, ProtocolError};
use tanist_types::{Mono, ShardId};

/// No further command is started while so many have no reply, or while they have so many bytes.
const MAX_REQUESTS: usize = 1024;
const MAX_COMMAND_BYTES: usize = 1 << 20;
/// With so many bytes of replies that wait for earlier ones, only the lanes with the next reply are read.
const MAX_REPLY_BYTES: usize = 1 << 20;
/// A client with more bytes of commands that have not started is closed, like at the default `client-query-buffer-limit`.
const MAX_INPUT: usize = 1 << 30;

/// A node begins to count its `timeout` up to so much earlier than the proxy.
const REPLY_DELAY: Duration = Duration::from_millis(100);

const NO_SHARD: &str = "CLUSTERDOWN No shard has served this command for 30 seconds, and it has not run";
const TOO_MUCH_INPUT: &str = "ERR The proxy holds more than 1 GB of commands of this client";

/// The state of one client. The shell passes on what it sends, keeps its [`Lane`]s connected, and calls [`Client::advance`] after
/// each event, each change of the map, and at the deadline.
pub struct Client {
    input: Buffer,
    batch: Batch,
    reading: Reading,
    planner: Planner,
    /// The step that waits for the earlier commands.
    next: Option<Step>,
    /// The order of the last step that has started.
    order: Order,
    setup: Setup,
    commands: Pipeline<Finish>,
    subscriptions: Subscriptions,
    output: Buffer,
    /// When a command has last started or ended.
    active_at: Mono,
    /// When it has last sent or read bytes. `None` until the next [`Client::advance`] after that.
    traffic_at: Option<Mono>,
    /// The [`Map::choices`] of its cluster.
    cluster: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Reading {
    /// The input has no complete command.
    Starved,
    /// It may have commands that wait for their turn.
    Ahead,
    /// The client sends nothing more, but may still read its replies.
    Ended,
    /// It has stopped waiting for its replies. Its lanes remain until these have arrived, so that they are counted.
    Left,
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The commands may contain passwords.
        f.debug_struct("Client").field("requests", &self.commands.len()).finish_non_exhaustive()
    }
}

impl Client {
    /// Creates the state of a new client, which has reached the proxy at this address. The secret must be unpredictable.
    #[must_use]
    pub fn new(secret: Token, address: Address, find_command: FindCommand, now: Mono) -> Client {
        Client {
            input: Buffer::default(),
            batch: Batch::new(),
            reading: Reading::Starved,
            planner: Planner::new(address, find_command),
            next: None,
            order: Order::Pipelined,
            setup: Setup::default(),
            commands: Pipeline::new(Lanes::new(Purpose::Commands, secret)),
            subscriptions: Subscriptions::new(Lanes::new(Purpose::Messages, secret)),
            output: Buffer::default(),
            active_at: now,
            traffic_at: None,
            cluster: 0,
        }
    }

    /// Handles bytes of the client.
    pub fn client_sent(&mut self, bytes: &[u8]) {
        self.input.back().extend_from_slice(bytes);
        (self.reading, self.traffic_at) = (Reading::Ahead, None);
    }

    /// Handles the end of the client's input.
    ///
    /// # Errors
    /// If the connection ends.
    pub fn client_ended(&mut self, now: Mono) -> Result<(), End> {
        self.reading = Reading::Ended;
        if self.is_busy() && now.since(self.active_at) >= PATIENCE { self.leave(now) } else { Ok(()) }
    }

    /// Handles a client that has left after a wait, as a library does at its timeout. It may repeat its commands, so no further
    /// one must run.
    fn leave(&mut self, now: Mono) -> Result<(), End> {
        self.reading = Reading::Left;
        self.subscriptions.clear();
        self.commands.lanes.close(|lane| !lane.awaits_part() || lane.session.client_ended(now).is_err());
        self.await_abandoned_replies()
    }

    fn await_abandoned_replies(&mut self) -> Result<(), End> {
        for lane in &mut self.commands.lanes.all {
            while lane.session.next_unit().is_some() {}
        }
        if self.commands.lanes.all.is_empty() { Err(End::Finished) } else { Ok(()) }
    }

    /// Returns the number of commands that have run although the client had stopped waiting for them, in the lanes that have ended.
    #[must_use]
    pub fn abandoned_replies(&self) -> usize {
        self.commands.lanes.abandoned
    }

    /// Turns what the lanes have received into output, and sends them the next commands.
    ///
    /// # Errors
    /// If the connection ends. The client still gets [`Client::for_client`].
    pub fn advance(&mut self, map: &Map, now: Mono) -> Result<(), End> {
        if self.reading == Reading::Left {
            return self.await_abandoned_replies();
        }
        if ![0, map.choices].contains(&std::mem::replace(&mut self.cluster, map.choices)) {
            return Err(End::Broken(Rejection::LostWrites));
        }
        self.collect(now);
        loop {
            self.subscriptions.advance(map, &self.setup, now, self.output.back())?;
            let has_ended_any = self.finish_requests(now);
            let has_started_any = self.start_steps(now)?;
            self.commands.dispatch(map, &self.setup, now);
            // A request can also end without being sent.
            if !has_ended_any && !has_started_any && !self.finish_requests(now) {
                self.commands.close_unused(map, |_| false);
                return self.check_end(now);
            }
        }
    }

    fn collect(&mut self, now: Mono) {
        self.commands.collect(now, |_, _| {});
        self.subscriptions.collect(self.planner.proto, now, self.output.back());
    }

    fn finish_requests(&mut self, now: Mono) -> bool {
        let before = self.commands.len();
        while let Some((request, finish)) = self.commands.pop(now) {
            if matches!(finish, Finish::Setting)
                && let Some(lane) =
                    request.answers().next().and_then(|answer| self.commands.lanes.get(answer.lane))
            {
                lane.share_settings(&mut self.setup);
            }
            self.planner.finish(&request, finish, self.output.back());
            self.active_at = now;
        }
        self.commands.len() < before
    }

    /// Starts the commands that need not wait. Returns whether there were any.
    fn start_steps(&mut self, now: Mono) -> Result<bool, End> {
        // The client could not even change its login, but a new connection of its pool may have the right one.
        if self.lanes().any(|lane| lane.has_lost_login) {
            self.next = Some(Step::Close(Vec::new(), End::Broken(Rejection::LostState)));
        }
        let mut has_started = false;
        while self.has_room() && (self.order == Order::Pipelined || !self.is_busy()) {
            let Some(step) = self.next.take().or_else(|| self.read_step()) else { break };
            let order = if let Step::Run(_, _, order) = step { order } else { Order::Alone };
            if order != Order::Pipelined && self.is_busy() {
                self.next = Some(step);
                break;
            }
            if !self.is_busy() {
                self.active_at = now;
            }
            (self.order, has_started) = (order, true);
            self.start(step)?;
        }
        Ok(has_started)
    }

    fn start(&mut self, step: Step) -> Result<(), End> {
        match step {
            Step::Run(request, finish, _) => self.commands.push(request, finish),
            Step::Change(change) => self.subscriptions.change(change, self.planner.proto),
            Step::Reset => {
                self.planner.reset();
                self.commands.lanes.close(|_| true);
                self.subscriptions.clear();
                self.setup = Setup::default();
                self.output.back().extend_from_slice(b"+RESET\r\n");
            }
            Step::Close(reply, end) => {
                self.output.back().extend(reply);
                return Err(end);
            }
        }
        Ok(())
    }

    /// Parses the next command. A client that has not logged in has the small limits of a node.
    fn read_step(&mut self) -> Option<Step> {
        use ProtocolError::{UnauthenticatedBulkLength, UnauthenticatedMultibulkLength};
        if self.reading == Reading::Starved {
            return None;
        }
        let limits = Limits { unauthenticated: self.planner.is_logged_in != Some(true), ..Limits::default() };
        let input = self.input.as_slice();
        let (step, consumed) = match self.batch.parse(input, &limits, 1) {
            Ok(progress) if progress.commands == 0 => (None, progress.consumed),
            Ok(progress) => {
                match self.planner.plan(self.batch.args(0, input), !self.subscriptions.is_empty()) {
                    Some(step) => (Some(step), progress.consumed),
                    None => (Some(Step::probe()), 0),
                }
            }
            Err(UnauthenticatedBulkLength | UnauthenticatedMultibulkLength)
                if self.planner.is_logged_in.is_none() =>
            {
                self.batch.reset();
                (Some(Step::probe()), 0)
            }
            Err(why) => (Some(Step::Close(error(&format!("ERR {why}")), End::Finished)), 0),
        };
        self.input.consume(consumed);
        if step.is_none() && self.reading == Reading::Ahead {
            self.reading = Reading::Starved;
        }
        step
    }

    fn has_room(&self) -> bool {
        self.commands.len() < MAX_REQUESTS
            && self.commands.command_bytes < MAX_COMMAND_BYTES
            && self.output.len() < MAX_WAITING
    }

    fn is_busy(&self) -> bool {
        !self.commands.is_empty() || !self.subscriptions.pipeline().is_empty()
    }

    fn check_end(&mut self, now: Mono) -> Result<(), End> {
        let is_overdue = |since: Option<Mono>| since.is_some_and(|since| now.since(since) >= HOLD);
        if is_overdue(self.commands.stalled_since()) {
            if !self.commands.has_begun() {
                self.output.back().extend(error(NO_SHARD));
            }
            return Err(End::NoPrimary);
        }
        if is_overdue(self.subscriptions.pipeline().stalled_since()) {
            return Err(End::NoPrimary);
        }
        if self.input.len() + self.planner.queued().unwrap_or(0) > MAX_INPUT {
            // As the reply to an earlier command, the error would deny that it has run.
            if !self.is_busy() {
                self.output.back().extend(error(TOO_MUCH_INPUT));
            }
            return Err(End::Finished);
        }
        if self.has_timed_out(now) {
            return Err(End::Finished);
        }
        let is_done = !self.is_busy() && self.has_room();
        let gives_up = self.is_blocked()
            || self.commands.is_interrupted()
            || self.patience().is_some_and(|at| at <= now);
        match self.reading {
            Reading::Ended if is_done => Err(End::Finished),
            Reading::Ended if gives_up => self.leave(now),
            _ => Ok(()),
        }
    }

    /// Returns whether a node has reported its `timeout`, and the client has used no other shard in that time either.
    fn has_timed_out(&mut self, now: Mono) -> bool {
        let lanes = self.commands.lanes.all.iter_mut().chain(&mut self.subscriptions.lanes().all);
        let timeout = lanes.filter_map(|lane| lane.session.take_idle_time()).min();
        let idle = now.since(*self.traffic_at.get_or_insert(now));
        timeout.is_some_and(|timeout| idle + REPLY_DELAY >= timeout)
            && !self.is_busy()
            && self.subscriptions.is_empty()
    }

    /// Returns until when a client whose input has ended waits for a shard, or in a blocking command.
    fn patience(&self) -> Option<Mono> {
        let waits = self.is_held() || self.order == Order::Blocking && self.is_busy();
        (self.reading == Reading::Ended && waits).then(|| self.active_at + PATIENCE)
    }

    fn is_blocked(&self) -> bool {
        self.order == Order::Blocking && self.commands.lanes.all.iter().any(|lane| lane.session.is_blocked())
    }

    /// Returns whether the client waits for a shard.
    #[must_use]
    pub fn is_held(&self) -> bool {
        let messages = self.subscriptions.pipeline();
        self.commands.stalled_since().or(messages.stalled_since()).is_some()
            || self.commands.is_interrupted()
            || messages.is_interrupted()
    }

    /// Returns when [`Client::advance`] is due.
    #[must_use]
    pub fn deadline(&self) -> Option<Mono> {
        if self.reading == Reading::Left {
            return None;
        }
        [self.commands.deadline(), self.subscriptions.pipeline().deadline(), self.patience()]
            .into_iter()
            .flatten()
            .min()
    }

    /// Returns the lanes. The shell closes the connection of one that is no longer among them.
    pub fn lanes(&self) -> impl Iterator<Item = &Lane> {
        self.commands.lanes.all.iter().chain(&self.subscriptions.pipeline().lanes.all)
    }

    /// Returns one of them.
    pub fn lane(&mut self, id: LaneId) -> Option<&mut Lane> {
        match id.purpose() {
            Purpose::Commands => self.commands.lanes.get(id),
            Purpose::Messages => self.subscriptions.lanes().get(id),
        }
    }

    /// Handles the end of the connection of a lane, or of an attempt to connect. The shell connects again if the lane remains.
    ///
    /// # Errors
    /// If the connection of the client ends.
    pub fn disconnected(&mut self, id: LaneId, why: Interruption, map: &Map, now: Mono) -> Result<(), End> {
        if self.reading == Reading::Left {
            self.commands.lanes.close(|lane| lane.id == id && lane.session.disconnected(why, now).is_err());
            return self.await_abandoned_replies();
        }
        self.collect(now);
        self.finish_requests(now);
        let why = (why, self.lanes().count() == 1);
        if id.purpose() == Purpose::Messages {
            return self.subscriptions.disconnected(id, why, map, now);
        }
        let result = self.commands.disconnected(id, why, map, now);
        // A node closes a connection with an error for `maxclients`, in protected mode, and at its limits for a command.
        let (failed, others): (Vec<_>, Vec<_>) =
            self.commands.lanes.all.iter().partition(|lane| lane.id == id);
        if let (Err(_), [failed]) = (result, &failed[..])
            && is_error(failed.session.for_client())
            && others.iter().all(|lane| lane.awaited.is_empty())
        {
            self.output.back().extend_from_slice(failed.session.for_client());
        }
        result.map(drop)
    }

    /// Ends all lanes, because the connection of the client has ended.
    pub fn close(&mut self) {
        self.commands.lanes.close(|_| true);
        self.subscriptions.clear();
    }

    /// Returns the last confirmations of the lanes that have ended, each for the primary of its shard.
    pub fn take_last_confirmations(&mut self) -> impl Iterator<Item = (ShardId, Confirm)> {
        self.commands.lanes.ended.drain(..).chain(self.subscriptions.lanes().ended.drain(..))
    }

    /// Returns the bytes to write to the client.
    #[must_use]
    pub fn for_client(&self) -> &[u8] {
        self.output.as_slice()
    }

    /// Records that so many of them were written.
    pub fn wrote_to_client(&mut self, count: usize) {
        self.output.consume(count);
        self.traffic_at.take_if(|_| count > 0);
    }

    /// Returns whether the shell should read from the client. A client may send a long pipeline before it reads any reply. One that
    /// waits is read while the proxy `has_memory`, because only that shows whether it has left.
    #[must_use]
    pub fn wants_requests(&self, has_memory: bool) -> bool {
        let reads_ahead =
            || self.output.len() >= MAX_WAITING || has_memory && (self.is_held() || self.is_blocked());
        match self.reading {
            Reading::Starved => true,
            Reading::Ahead => {
                self.input.len() < MAX_WAITING || self.planner.is_logged_in == Some(true) && reads_ahead()
            }
            Reading::Ended | Reading::Left => false,
        }
    }

    /// Returns whether the shell should read from the connection of a lane. That of a shard without slots, or with
    /// subscriptions that must follow their slot, does not wait for the client.
    #[must_use]
    pub fn wants_replies(&self, id: LaneId, map: &Map) -> bool {
        let Some(lane) = self.lanes().find(|lane| lane.id == id) else { return false };
        let is_ahead = lane.id.purpose() == Purpose::Commands
            && self.commands.reply_bytes >= MAX_REPLY_BYTES
            && self.commands.is_ahead(lane);
        let is_following = id.purpose() == Purpose::Messages && !lane.awaited.is_empty();
        let is_leaving = || !map.has_slots(lane.shard) || self.subscriptions.is_leaving(id) || is_following;
        self.reading == Reading::Left
            || lane.session.deadline().is_some()
            || self.output.len() < MAX_WAITING && !is_ahead
            || is_leaving()
    }

    /// Continues to end the connection, because the proxy is about to exit. Only the node can end a blocked command, whose reply
    /// may be on its way: it does so when the shell has closed the sending side of that lane.
    ///
    /// # Errors
    /// If nothing is running any more.
    pub fn drain(&mut self, now: Mono) -> Result<(), End> {
        if self.reading == Reading::Left
            || !self.is_busy() && self.input.len() == 0 && self.planner.queued().is_none()
        {
            return Err(End::Finished);
        }
        let blocked = self.commands.lanes.all.iter_mut().filter(|lane| lane.session.is_blocked());
        blocked.into_iter().try_for_each(|lane| lane.session.client_ended(now))
    }

    /// Returns the approximate number of bytes of requests and replies that it keeps.
    #[must_use]
    pub fn buffered(&self) -> usize {
        let in_lanes: usize = self.lanes().map(|lane| lane.session.buffered()).sum();
        let in_queue =
            self.commands.command_bytes + self.commands.reply_bytes + self.planner.queued().unwrap_or(0);
        self.input.len() + in_queue + in_lanes + self.output.len()
    }
}
