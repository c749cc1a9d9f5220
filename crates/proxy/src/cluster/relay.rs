//! The shell of one [`Client`]: keeps each of its lanes connected to the primary of that shard, and moves the bytes.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::task::{Context, Poll};

use tanist_link::Transport;
use tanist_protocol::session::Token;
use tanist_proxy_core::cluster::{Client, LaneId, Map};
use tanist_proxy_core::{End, Interruption};
use tanist_types::{Mono, ShardId};
use tokio::io::AsyncWriteExt;

use super::Cluster;
use super::shards::Control;
use crate::close;
use crate::counts::Share;
use crate::dialer::Dialer;
use crate::relaying::{Alarm, INPUT, MAX_BUFFERED, write};
use crate::upstream::{Upstream, meet_deadlines, next_deadline};
use crate::workers::Worker;

struct Relay<'a> {
    client: Client,
    socket: &'a mut Transport,
    links: BTreeMap<LaneId, Link<'a>>,
    map: Arc<Map>,
    cluster: &'a Cluster,
    dialer: &'a Dialer,
    worker: &'a Rc<Worker>,
    held: Share<'a>,
    buffered: Share<'a>,
    alarm: Alarm,
    /// The proxy is about to exit.
    is_draining: bool,
}

/// The connection of a lane.
struct Link<'a> {
    shard: ShardId,
    control: Rc<Control>,
    /// Whether the shard was known to work when the present attempt began.
    was_serving: bool,
    upstream: Upstream<'a>,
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
        client: Client::new(
            Token::from_bytes(secret),
            address,
            cluster.find_command(),
            worker.shared.clock.mono(),
        ),
        socket: &mut socket,
        links: BTreeMap::new(),
        map: Arc::default(),
        cluster,
        dialer,
        worker,
        held: counts.held.enter(),
        buffered: counts.buffered.share(),
        alarm: Alarm::default(),
        is_draining: false,
    };
    let end = relay.run().await;
    relay.client.close();
    relay.follow_lanes();
    worker.shared.report_end(end, relay.client.abandoned_replies());
    relay.socket.write_all(relay.client.for_client()).await?;
    drop(relay);
    close(&mut socket).await
}

impl Relay<'_> {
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
        let is_outdated = |link: &Link<'_>| {
            let has_returned =
                self.map.is_serving(link.shard) && !link.was_serving && link.upstream.is_dialing();
            has_returned || link.upstream.is_replaced_by(self.map.primary(link.shard))
        };
        let outdated =
            Vec::from_iter(self.links.iter().filter(|(_, link)| is_outdated(link)).map(|(id, _)| *id));
        outdated.into_iter().try_for_each(|id| self.interrupt(id, Interruption::Lost))
    }

    /// Begins and ends the connections of the lanes that have begun and ended.
    fn follow_lanes(&mut self) {
        for (shard, last) in self.client.take_last_confirmations() {
            Control::of(shard, self.cluster, self.worker).confirmations.confirm(last, false);
        }
        self.links.retain(|id, _| self.client.lane(*id).is_some());
        for lane in self.client.lanes() {
            self.links.entry(lane.id).or_insert_with(|| Link {
                shard: lane.shard,
                control: Control::of(lane.shard, self.cluster, self.worker),
                was_serving: self.map.is_serving(lane.shard),
                upstream: Upstream::new(self.map.primary(lane.shard).cloned(), self.dialer, self.worker),
            });
        }
    }

    /// Closes the connection of a lane, and begins the next attempt.
    fn interrupt(&mut self, id: LaneId, why: Interruption) -> Result<(), End> {
        let Some(mut link) = self.links.remove(&id) else { return Ok(()) };
        let was_served = self.client.lane(id).is_some_and(|lane| lane.session.deadline().is_none());
        self.client.disconnected(id, why, &self.map, self.now())?;
        if self.client.lane(id).is_some() {
            let is_serving = self.map.is_serving(link.shard);
            let has_changed = std::mem::replace(&mut link.was_serving, is_serving) != is_serving;
            link.upstream.retry(self.map.primary(link.shard).cloned(), why, was_served || has_changed);
            link.control = Control::of(link.shard, self.cluster, self.worker);
            self.links.insert(id, link);
        }
        Ok(())
    }

    /// Moves bytes until all sockets would block.
    fn transfer(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        INPUT.with_borrow_mut(|input| {
            loop {
                let now = self.now();
                let mut has_moved = self.read_client(input, now, cx)?;
                has_moved |= self.each_lane(|relay, id| relay.read_node(id, input, cx))?;
                self.client.advance(&self.map, now)?;
                self.follow_lanes();
                has_moved |= self.each_lane(|relay, id| relay.write_node(id, now, cx))?;
                // A client may send its commands and leave. They run, until reading shows that it has left.
                let output = self.client.for_client();
                let written = write(self.socket, output, cx).unwrap_or(output.len());
                self.client.wrote_to_client(written);
                if !has_moved && written == 0 && !self.is_due(cx) {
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
        let (mut next, mut has_moved) = (self.links.keys().next().copied(), false);
        while let Some(id) = next {
            next = self.links.range(id..).nth(1).map(|(id, _)| *id);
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
        cx: &mut Context<'_>,
    ) -> Result<bool, Interruption> {
        let wants_replies = self.client.wants_replies(id, &self.map);
        let Some((link, lane)) = self.links.get_mut(&id).zip(self.client.lane(id)) else { return Ok(false) };
        link.upstream.read(&mut lane.session, wants_replies, &link.control.suspects, input, cx)
    }

    fn write_node(&mut self, id: LaneId, now: Mono, cx: &mut Context<'_>) -> Result<bool, Interruption> {
        let Some((link, lane)) = self.links.get_mut(&id).zip(self.client.lane(id)) else { return Ok(false) };
        meet_deadlines(&mut lane.session, &link.control.confirmations, now)?;
        link.upstream.write(&mut lane.session, cx)
    }

    /// Returns whether a deadline has passed, and sets the alarm otherwise.
    fn is_due(&mut self, cx: &mut Context<'_>) -> bool {
        let of_lanes = self.client.lanes().filter_map(|lane| next_deadline(&lane.session));
        self.alarm.has_come(of_lanes.chain(self.client.deadline()).min(), self.worker.shared.clock, cx)
    }

    fn now(&self) -> Mono {
        self.worker.shared.clock.mono()
    }
}
