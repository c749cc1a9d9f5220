//! A host with an application and its proxy for a cluster: the simulator's shell of `tanist_proxy_core::cluster`.
//!
//! The application has its keys in a slot that the operator moves all the time, and one key in each of the other moving slots.

use super::KEEPALIVE;
use super::application::{Application, CONNECTIONS, SUBSCRIBER};
use crate::clock::ms;
use crate::host::{Ctx, ProcessEvent};
use crate::net::{ConnId, HostId, Side};
use crate::plan::Plan;
use crate::shards::hash_tag;
use crate::world::NODE_PORT;
use std::collections::BTreeMap;
use std::time::Duration;
use tanist_protocol::Address;
use tanist_protocol::map::{self, Report};
use tanist_protocol::session::{Confirm, Rejection, Token};
use tanist_proxy_core::cluster::{Client, LaneId, Survey};
use tanist_proxy_core::{End, Interruption, Suspects};
use tanist_resp::Decoder;
use tanist_types::{Mono, ShardId};

/// Pause before the next attempt to reach a node.
const RETRY: Duration = Duration::from_millis(10);

/// Turns a plan into one with moves and quorum commit, whose clients use proxies.
pub(crate) fn plan(plan: &mut Plan) {
    crate::moves::plan(plan);
    (plan.has_proxies, plan.work.think, plan.work.shared_data, plan.scale) = (true, ms(20), false, 1);
    (plan.settings.commits, plan.settings.fsync, plan.settings.backlog) = (true, "always", 1 << 20);
}

/// The connection of a lane.
#[derive(Default)]
struct Upstream {
    conn: Option<(ConnId, Address)>,
    retry_at: Mono,
    /// When the connection began, or last received bytes.
    active_at: Mono,
}

/// The connection on which a node is asked for its report.
struct Inquiry {
    address: Address,
    conn: Option<ConnId>,
    decoder: Decoder,
    active_at: Mono,
}

pub(crate) struct ClusterProxy {
    application: Application,
    /// The hash tags of the moving slots, beginning with its own.
    tags: Vec<String>,
    clients: Vec<Client>,
    upstreams: BTreeMap<(usize, LaneId), Upstream>,
    /// The connections that it has given up, without the node noticing that.
    abandoned: Vec<ConnId>,
    survey: Survey,
    inquiries: Vec<Inquiry>,
    /// The connections for confirmations, and when each has last received bytes.
    links: Vec<(Address, ConnId, Mono)>,
    think: Duration,
    act_at: Mono,
    /// Number of replies so far.
    pub(crate) replies: u64,
    /// The application sends no new commands: the run is about to be checked.
    pub(crate) stopped: bool,
}

impl ClusterProxy {
    pub(crate) fn new(index: usize, plan: &Plan) -> ClusterProxy {
        let seeds = (0..2).map(|node| Address { host: HostId::node(node).address(), port: NODE_PORT });
        ClusterProxy {
            application: Application::new(String::new()),
            tags: (0..plan.clients).map(|other| hash_tag((index + other) % plan.clients, plan)).collect(),
            clients: Vec::new(),
            upstreams: BTreeMap::new(),
            abandoned: Vec::new(),
            survey: Survey::new(seeds.collect()),
            inquiries: Vec::new(),
            links: Vec::new(),
            think: plan.work.think,
            act_at: Mono::ZERO,
            replies: 0,
            stopped: false,
        }
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.application.is_busy()
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        self.clients.iter().filter_map(Client::deadline).chain([self.act_at]).min()
    }

    pub(crate) fn handle(&mut self, input: ProcessEvent, ctx: &mut Ctx<'_>) {
        let result = match input {
            ProcessEvent::Started => return self.restart(ctx),
            ProcessEvent::Wake if ctx.now.mono >= self.act_at => self.act(ctx),
            ProcessEvent::Connected { conn } => {
                self.connected(conn, ctx);
                Ok(())
            }
            ProcessEvent::Data { conn, bytes } => self.received(conn, &bytes, ctx),
            ProcessEvent::Lost { conn, .. } => self.lost(conn, ctx),
            _ => Ok(()),
        };
        let result = result.and_then(|()| (0..CONNECTIONS).try_for_each(|index| self.advance(index, ctx)));
        let Err((index, end)) = result else { return };
        ctx.log_event(format_args!("connection {index} ends: {end:?}"));
        // As in a group. A subscriber is also closed if its slot moves twice before it has followed.
        let lacks_messages = index == SUBSCRIBER && end == End::Broken(Rejection::LostState);
        if !lacks_messages && end != End::FatalRequest {
            ctx.oracle.fail(format!("W40: the proxy has closed connection {index} of {}: {end:?}", ctx.me));
        }
        ctx.oracle.tally.unknown += 1;
        self.restart(ctx);
    }

    fn restart(&mut self, ctx: &mut Ctx<'_>) {
        let open =
            std::mem::take(&mut self.upstreams).into_values().filter_map(|upstream| Some(upstream.conn?.0));
        open.chain(self.abandoned.drain(..)).for_each(|conn| ctx.close(conn, Side::Opener));
        self.application = Application::in_cluster(&format!("{}-{}", ctx.me, ctx.world.nanos()), &self.tags);
        let address = Address { host: ctx.me.address(), port: NODE_PORT };
        self.clients = (0..CONNECTIONS)
            .map(|_| {
                Client::new(Token::random(ctx.rng), address.clone(), tanist_node::find_command, ctx.now.mono)
            })
            .collect();
    }

    fn act(&mut self, ctx: &mut Ctx<'_>) -> Result<(), (usize, End)> {
        let now = ctx.now.mono;
        self.act_at = now + ctx.rng.between(Duration::ZERO, self.think);
        if !self.stopped {
            self.application.act(ctx.rng);
        }
        for (index, client) in self.clients.iter_mut().enumerate() {
            client.client_sent(&self.application.take_unsent(index, ctx.rng));
        }
        for address in self.survey.addresses() {
            if self.inquiries.iter().all(|inquiry| inquiry.address != *address) {
                self.inquiries.push(Inquiry {
                    address: address.clone(),
                    conn: None,
                    decoder: Decoder::new(),
                    active_at: now,
                });
            }
        }
        for inquiry in self.inquiries.iter_mut().filter(|inquiry| inquiry.conn.is_none()) {
            let conn = ctx.dial(&inquiry.address.host, inquiry.address.port);
            (inquiry.conn, inquiry.decoder, inquiry.active_at) = (Some(conn), Decoder::new(), now);
        }
        let lanes = self
            .upstreams
            .values()
            .filter_map(|upstream| Some((upstream.conn.as_ref()?.0, upstream.active_at)));
        let inquiries = self.inquiries.iter().filter_map(|inquiry| Some((inquiry.conn?, inquiry.active_at)));
        let all =
            lanes.chain(inquiries).chain(self.links.iter().map(|(_, conn, active_at)| (*conn, *active_at)));
        let silent = Vec::from_iter(all.filter(|(_, active_at)| now.since(*active_at) > KEEPALIVE));
        silent.into_iter().try_for_each(|(conn, _)| {
            ctx.close(conn, Side::Opener);
            self.lost(conn, ctx)
        })
    }

    fn lane_of(&self, conn: ConnId) -> Option<(usize, LaneId)> {
        let has_it = |upstream: &Upstream| upstream.conn.as_ref().is_some_and(|(own, _)| *own == conn);
        self.upstreams.iter().find_map(|(key, upstream)| has_it(upstream).then_some(*key))
    }

    fn connected(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        if let Some(lane) = self.lane_of(conn).and_then(|(index, id)| self.clients[index].lane(id)) {
            lane.session.connected(ctx.now.mono);
        } else if self.inquiries.iter().any(|inquiry| inquiry.conn == Some(conn)) {
            ask(conn, None, ctx);
        }
    }

    fn received(&mut self, conn: ConnId, bytes: &[u8], ctx: &mut Ctx<'_>) -> Result<(), (usize, End)> {
        let now = ctx.now.mono;
        self.links.iter_mut().filter(|link| link.1 == conn).for_each(|link| link.2 = now);
        if let Some(inquiry) = self.inquiries.iter_mut().find(|inquiry| inquiry.conn == Some(conn)) {
            inquiry.decoder.feed(bytes);
            while let Ok(Some(reply)) = inquiry.decoder.next() {
                if let Some(report) = reply.as_bytes().and_then(Report::parse) {
                    self.survey.report(&inquiry.address, report, now);
                    inquiry.active_at = now;
                    ask(conn, reply.as_bytes(), ctx);
                }
            }
        }
        let Some((index, id)) = self.lane_of(conn) else { return Ok(()) };
        let (Some(lane), Some(upstream)) =
            (self.clients[index].lane(id), self.upstreams.get_mut(&(index, id)))
        else {
            return Ok(());
        };
        upstream.active_at = now;
        // Sometimes the connection breaks within these bytes, and the next one takes so long that the slot moves meanwhile.
        let breaks = !self.stopped && ctx.rng.chance(1, 150);
        let count = if breaks { ctx.rng.below(bytes.len() as u64) as usize } else { bytes.len() };
        let result = lane.session.node_sent(&bytes[..count], &Suspects::default(), now);
        if breaks {
            (upstream.conn, upstream.retry_at) = (None, now + ms(1 << ctx.rng.below(10)));
            self.abandoned.push(conn);
        }
        result
            .err()
            .or(breaks.then_some(Interruption::Lost))
            .map_or(Ok(()), |why| self.interrupt((index, id), why, ctx))
    }

    fn lost(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) -> Result<(), (usize, End)> {
        self.links.retain(|link| link.1 != conn);
        for inquiry in self.inquiries.iter_mut().filter(|inquiry| inquiry.conn == Some(conn)) {
            inquiry.conn = None;
            self.survey.disconnected(&inquiry.address, ctx.now.mono);
        }
        self.lane_of(conn).map_or(Ok(()), |lane| self.interrupt(lane, Interruption::Lost, ctx))
    }

    fn interrupt(
        &mut self,
        (index, id): (usize, LaneId),
        why: Interruption,
        ctx: &mut Ctx<'_>,
    ) -> Result<(), (usize, End)> {
        let upstream = self.upstreams.entry((index, id)).or_default();
        if let Some((conn, _)) = upstream.conn.take() {
            ctx.close(conn, Side::Opener);
        }
        upstream.retry_at = upstream.retry_at.max(ctx.now.mono + RETRY);
        self.clients[index].disconnected(id, why, self.survey.map(), ctx.now.mono).map_err(|end| (index, end))
    }

    /// Lets a client continue, checks its output, and serves its lanes.
    fn advance(&mut self, index: usize, ctx: &mut Ctx<'_>) -> Result<(), (usize, End)> {
        let client = &mut self.clients[index];
        client.advance(self.survey.map(), ctx.now.mono).map_err(|end| (index, end))?;
        match self.application.receive(index, client.for_client()) {
            Ok(replies) => {
                (ctx.oracle.tally.done, self.replies) =
                    (ctx.oracle.tally.done + replies, self.replies + replies)
            }
            Err(what) => {
                ctx.oracle.fail(format!("W39: connection {index} of {} has received {what}", ctx.me))
            }
        }
        client.wrote_to_client(client.for_client().len());
        for (_, upstream) in
            self.upstreams.extract_if(.., |(own, id), _| *own == index && client.lane(*id).is_none())
        {
            upstream.conn.into_iter().for_each(|(conn, _)| ctx.close(conn, Side::Opener));
        }
        let (ids, last) = (
            Vec::from_iter(client.lanes().map(|lane| lane.id)),
            Vec::from_iter(client.take_last_confirmations()),
        );
        last.into_iter().for_each(|(shard, confirmation)| self.confirm(shard, confirmation, ctx));
        ids.into_iter().try_for_each(|id| self.serve_lane((index, id), ctx))
    }

    fn serve_lane(&mut self, (index, id): (usize, LaneId), ctx: &mut Ctx<'_>) -> Result<(), (usize, End)> {
        let (now, upstream) = (ctx.now.mono, self.upstreams.entry((index, id)).or_default());
        let Some(lane) = self.clients[index].lane(id) else { return Ok(()) };
        let (shard, session, primary) =
            (lane.shard, &mut lane.session, self.survey.map().primary(lane.shard));
        match (&upstream.conn, primary) {
            (Some((_, address)), Some(primary)) if address != primary => {
                return self.interrupt((index, id), Interruption::Lost, ctx);
            }
            (Some((conn, _)), _) => {
                ctx.send(*conn, Side::Opener, session.for_node().to_vec());
                session.wrote_to_node(session.for_node().len());
            }
            (None, Some(primary)) if now >= upstream.retry_at => {
                (upstream.conn, upstream.active_at) =
                    (Some((ctx.dial(&primary.host, primary.port), primary.clone())), now);
            }
            (None, _) => {}
        }
        if session.confirmation_due().is_some_and(|due| due <= now) {
            let confirmation = session.take_confirmation(now);
            self.confirm(shard, confirmation, ctx);
        }
        Ok(())
    }

    fn confirm(&mut self, shard: ShardId, confirmation: Confirm, ctx: &mut Ctx<'_>) {
        let Some(primary) = self.survey.map().primary(shard) else { return };
        let conn =
            self.links.iter().find(|link| link.0 == *primary).map(|link| link.1).unwrap_or_else(|| {
                let conn = ctx.dial(&primary.host, primary.port);
                self.links.push((primary.clone(), conn, ctx.now.mono));
                conn
            });
        let mut bytes = Vec::new();
        confirmation.put(&mut bytes);
        ctx.send(conn, Side::Opener, bytes);
    }
}

fn ask(conn: ConnId, last: Option<&[u8]>, ctx: &mut Ctx<'_>) {
    let mut request = Vec::new();
    map::put_request(&mut request, last);
    ctx.send(conn, Side::Opener, request);
}
