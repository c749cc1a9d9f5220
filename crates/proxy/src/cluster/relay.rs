//! The shell of one [`Client`]: keeps each of its lanes connected to the primary of that shard, and moves the bytes.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tanist_link::Transport;
use tanist_protocol::Address;
use tanist_protocol::session::Token;
use tanist_proxy_core::cluster::{Client, LaneId, Map};
use tanist_proxy_core::{End, Interruption};
use tanist_types::{Mono, ShardId};
use tokio::io::AsyncWriteExt;
use tokio::time::{Sleep, sleep, timeout};

use super::Cluster;
use super::shards::Control;
use crate::counts::Share;
use crate::dialer::Dialer;
use crate::relaying::{DIAL_TIMEOUT, INPUT, MAX_BUFFERED, write};
use crate::workers::Worker;
use crate::{close, lock};

struct Relay<'a> {
    client: Client,
    socket: &'a mut Transport,
    upstreams: BTreeMap<LaneId, Upstream<'a>>,
    map: Arc<Map>,
    cluster: &'a Cluster,
    dialer: &'a Dialer,
    worker: &'a Rc<Worker>,
    held: Share<'a>,
    buffered: Share<'a>,
    /// Runs until something may be due. It is not moved for each command.
    timer: Option<(Mono, Pin<Box<Sleep>>)>,
    /// The proxy is about to exit.
    is_draining: bool,
}

/// The connection of a lane.
struct Upstream<'a> {
    shard: ShardId,
    control: Rc<Control>,
    /// The primary of the shard when this attempt began, and whether it was known to work.
    node: (Option<Address>, bool),
    connection: Connection<'a>,
    /// The pause before this attempt.
    pause: Duration,
}

enum Connection<'a> {
    Dialing(Pin<Box<dyn Future<Output = Option<Transport>> + 'a>>),
    Open(Transport),
}

/// Serves a client, which has reached the proxy at this host, until its connection ends.
pub(crate) async fn serve(
    mut socket: Transport,
    host: String,
    cluster: &Cluster,
    dialer: &Dialer,
    worker: &Rc<Worker>,
) -> io::Result<()> {
    let (mut secret, mut address, counts) = ([0; 20], cluster.announced.clone(), &worker.shared.counts);
    tanist_runtime::seed::fill(&mut secret)?;
    if address.host.is_empty() {
        address.host = host;
    }
    let _counted = counts.sessions.enter();
    let mut relay = Relay {
        client: Client::new(Token::from_bytes(secret), address, worker.shared.clock.mono()),
        socket: &mut socket,
        upstreams: BTreeMap::new(),
        map: Arc::default(),
        cluster,
        dialer,
        worker,
        held: counts.held.enter(),
        buffered: counts.buffered.enter(),
        timer: None,
        is_draining: false,
    };
    let end = relay.run().await;
    relay.client.close();
    relay.follow_lanes();
    worker.shared.report_end(end, 0);
    relay.socket.write_all(relay.client.for_client()).await?;
    drop(relay);
    close(&mut socket).await
}

impl<'a> Relay<'a> {
    async fn run(&mut self) -> End {
        let (mut map, worker) = (self.cluster.map.subscribe(), self.worker);
        let mut drain = pin!(worker.shared.drain());
        loop {
            self.map = map.borrow_and_update().clone();
            if let Err(end) = self.follow_map() {
                return end;
            }
            let is_draining = self.is_draining;
            tokio::select! {
                biased;
                _ = map.changed() => {}
                () = &mut drain, if !is_draining => self.is_draining = true,
                end = poll_fn(|cx| self.transfer(cx).map_or_else(Poll::Ready, |()| Poll::Pending)) => return end,
            }
        }
    }

    /// Leaves the primaries that were replaced, and ends the pause for one that works again.
    fn follow_map(&mut self) -> Result<(), End> {
        let is_outdated = |upstream: &Upstream<'_>| {
            let (primary, is_serving) = primary_of(upstream.shard, &self.map);
            let has_returned =
                is_serving && !upstream.node.1 && matches!(upstream.connection, Connection::Dialing(_));
            has_returned || primary.is_some() && primary != upstream.node.0
        };
        let outdated = Vec::from_iter(
            self.upstreams.iter().filter(|(_, upstream)| is_outdated(upstream)).map(|(id, _)| *id),
        );
        outdated.into_iter().try_for_each(|id| self.interrupt(id, Interruption::Lost))
    }

    /// Begins and ends the connections of the lanes that have begun and ended.
    fn follow_lanes(&mut self) {
        for (shard, last) in self.client.take_last_confirmations() {
            Control::of(shard, self.cluster, self.worker).confirmations.confirm(last, false);
        }
        self.upstreams.retain(|id, _| self.client.lane(*id).is_some());
        for lane in self.client.lanes() {
            if !self.upstreams.contains_key(&lane.id) {
                self.upstreams.insert(lane.id, self.dial(lane.shard, Duration::ZERO));
            }
        }
    }

    fn dial(&self, shard: ShardId, pause: Duration) -> Upstream<'a> {
        let (node, dialer, worker) = (primary_of(shard, &self.map), self.dialer, self.worker);
        let address = node.0.clone();
        let connect = async move {
            if !pause.is_zero() {
                sleep(pause).await;
            }
            let address = address?;
            let dialed = timeout(DIAL_TIMEOUT, dialer.open_shared(&address, &worker.pool)).await;
            dialed.ok()?.inspect_err(|error| worker.shared.note_failure(&address, error)).ok()
        };
        let control = Control::of(shard, self.cluster, worker);
        Upstream { shard, control, node, connection: Connection::Dialing(Box::pin(connect)), pause }
    }

    /// Closes the connection of a lane, and begins the next attempt.
    fn interrupt(&mut self, id: LaneId, why: Interruption) -> Result<(), End> {
        let Some(Upstream { shard, node, pause, .. }) = self.upstreams.remove(&id) else { return Ok(()) };
        let was_served = self.client.lane(id).is_some_and(|lane| lane.session.deadline().is_none());
        self.client.disconnected(id, why, &self.map, self.now())?;
        if self.client.lane(id).is_some() {
            let is_new = was_served || node != primary_of(shard, &self.map);
            let pause = if is_new { Duration::ZERO } else { self.worker.shared.next_pause(pause, why) };
            self.upstreams.insert(id, self.dial(shard, pause));
        }
        Ok(())
    }

    /// Moves bytes until all sockets would block.
    fn transfer(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        INPUT.with_borrow_mut(|input| {
            loop {
                let now = self.now();
                let mut has_moved = self.read_client(input, now, cx)?;
                has_moved |= self.each_lane(|relay, id| relay.read_node(id, input, now, cx))?;
                self.client.advance(&self.map, now)?;
                self.follow_lanes();
                has_moved |= self.each_lane(|relay, id| relay.write_node(id, now, cx))?;
                // A client may send its commands and leave. They run, until reading shows that it has left.
                let output = self.client.for_client();
                let written = write(self.socket, output, cx).unwrap_or(output.len());
                self.client.wrote_to_client(written);
                if !has_moved && written == 0 && !self.is_due(now, cx) {
                    self.held.set(self.client.is_held().into());
                    self.buffered.set(self.client.buffered());
                    return Ok(());
                }
            }
        })
    }

    /// Calls `serve` for each lane, and interrupts those for which it fails. Returns whether anything has happened.
    fn each_lane(
        &mut self,
        mut serve: impl FnMut(&mut Self, LaneId) -> Result<bool, Interruption>,
    ) -> Result<bool, End> {
        let (mut next, mut has_moved) = (self.upstreams.keys().next().copied(), false);
        while let Some(id) = next {
            next = self.upstreams.range(id..).nth(1).map(|(id, _)| *id);
            has_moved |= serve(self, id).or_else(|why| self.interrupt(id, why).map(|()| true))?;
        }
        Ok(has_moved)
    }

    fn read_client(&mut self, input: &mut [u8], now: Mono, cx: &mut Context<'_>) -> Result<bool, End> {
        if self.is_draining {
            self.client.drain(now)?;
        }
        if !self.client.wants_requests(self.worker.shared.counts.buffered.get() < MAX_BUFFERED) {
            return Ok(false);
        }
        match self.socket.poll_read(cx, input) {
            Poll::Pending => return Ok(false),
            Poll::Ready(Ok(0) | Err(_)) => self.client.client_ended(now)?,
            Poll::Ready(Ok(count)) => self.client.client_sent(&input[..count]),
        }
        Ok(true)
    }

    fn read_node(
        &mut self,
        id: LaneId,
        input: &mut [u8],
        now: Mono,
        cx: &mut Context<'_>,
    ) -> Result<bool, Interruption> {
        let wants_replies = self.client.wants_replies(id, &self.map);
        let (Some(upstream), Some(lane)) = (self.upstreams.get_mut(&id), self.client.lane(id)) else {
            return Ok(false);
        };
        let (session, shared) = (&mut lane.session, &self.worker.shared);
        let Connection::Open(node) = &mut upstream.connection else { return Ok(false) };
        match if wants_replies { node.poll_read(cx, input) } else { Poll::Pending } {
            Poll::Pending => Ok(false),
            Poll::Ready(Ok(0)) => Err(Interruption::Lost),
            Poll::Ready(Err(error)) => {
                upstream.node.0.iter().for_each(|node| shared.note_failure(node, &error));
                Err(Interruption::Lost)
            }
            Poll::Ready(Ok(count)) => {
                let is_resuming = session.is_resuming();
                session.node_sent(&input[..count], &lock(&upstream.control.suspects), now)?;
                if is_resuming && !session.is_resuming() {
                    shared.counts.resumed.increment();
                }
                Ok(true)
            }
        }
    }

    /// Continues to connect a lane, or writes its commands and its confirmation.
    fn write_node(&mut self, id: LaneId, now: Mono, cx: &mut Context<'_>) -> Result<bool, Interruption> {
        let (Some(upstream), Some(lane)) = (self.upstreams.get_mut(&id), self.client.lane(id)) else {
            return Ok(false);
        };
        let (session, confirmations) = (&mut lane.session, &upstream.control.confirmations);
        if session.deadline().is_some_and(|deadline| deadline <= now) {
            return Err(Interruption::Lost);
        }
        if session.confirmation_due().is_some_and(|due| due <= now) {
            confirmations.confirm_due(session, now)?;
        }
        match &mut upstream.connection {
            Connection::Dialing(dial) => {
                let Poll::Ready(node) = dial.as_mut().poll(cx) else { return Ok(false) };
                upstream.connection = Connection::Open(node.ok_or(Interruption::Lost)?);
                session.connected(now);
                Ok(true)
            }
            Connection::Open(node) => {
                // A failure shows when reading, after the reason that the node may have sent.
                let written = write(node, session.for_node(), cx).unwrap_or(0);
                session.wrote_to_node(written);
                if session.has_sent_all() {
                    let _ = node.poll_shutdown(cx);
                }
                Ok(written > 0)
            }
        }
    }

    /// Returns whether a deadline has passed, and sets the timer otherwise.
    fn is_due(&mut self, now: Mono, cx: &mut Context<'_>) -> bool {
        let of_lanes =
            self.client.lanes().flat_map(|lane| [lane.session.deadline(), lane.session.confirmation_due()]);
        let Some(due) = of_lanes.chain([self.client.deadline()]).flatten().min() else { return false };
        self.timer.take_if(|(at, _)| *at > due);
        let (_, timer) = self.timer.get_or_insert_with(|| (due, Box::pin(sleep(due.since(now)))));
        let has_expired = timer.as_mut().poll(cx).is_ready();
        self.timer.take_if(|_| has_expired).is_some()
    }

    fn now(&self) -> Mono {
        self.worker.shared.clock.mono()
    }
}

fn primary_of(shard: ShardId, map: &Map) -> (Option<Address>, bool) {
    (map.primary(shard).cloned(), map.is_serving(shard))
}
