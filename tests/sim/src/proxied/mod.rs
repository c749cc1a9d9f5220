//! A host with an application and its proxy: the simulator's shell of `tanist-proxy-core`.
//!
//! W40: with quorum commit no connection of the application is closed. In other plans it then begins anew with other keys.

mod application;
pub(crate) mod cluster;

use crate::client::GROUP;
use crate::clock::ms;
use crate::host::{Ctx, ProcessEvent};
use crate::net::{ConnId, HostId, Side};
use crate::plan::{FaultKind, Plan};
use crate::world::{NODE_PORT, SENTINEL_PORT};
use application::{Application, CONNECTIONS, SUBSCRIBER};
use std::time::Duration;
use tanist_protocol::Address;
use tanist_protocol::session::{Rejection, Token};
use tanist_proxy_core::{End, Interruption, Route, Session, Suspects, View};
use tanist_resp::{Decoder, Value};
use tanist_types::Mono;

/// Time between two requests to a sentinel.
const POLL: Duration = Duration::from_millis(100);
/// Stands for the kernel's probes, which end a connection to a host that has lost power.
const KEEPALIVE: Duration = Duration::from_secs(6);

/// Half of the seeds have quorum commit. In the others, nodes forget their records soon, or replicate asynchronously.
pub(crate) fn plan(plan: &mut Plan) {
    (plan.has_proxies, plan.work.think, plan.trouble) = (true, ms(40), ms(10_000));
    (plan.settings.commits, plan.settings.fsync) = (plan.seed % 4 != 3, "always");
    plan.faults.kinds.extend([FaultKind::Power, FaultKind::Relapse, FaultKind::Shutdown, FaultKind::Outage]);
    plan.faults.lasts = ms([2_000, 2_000, 6_000][plan.seed as usize % 3]);
    plan.settings.backlog = 1 << 20;
    if plan.seed % 8 == 5 {
        // The primary often loses both replicas.
        (plan.faults.kinds, plan.faults.every, plan.faults.at_once) = (vec![FaultKind::Kill], ms(100), 3);
    }
    if plan.seed % 4 == 2 {
        plan.scale = 256;
    }
}

fn sentinel(index: usize) -> Address {
    Address { host: HostId::sentinel(index).address(), port: SENTINEL_PORT }
}

/// A session with its connection to a node.
struct Upstream {
    session: Session,
    conn: Option<ConnId>,
    /// A connection that it has given up, without the node noticing that.
    abandoned: Option<ConnId>,
    retry_at: Mono,
    /// When the connection began, or last received bytes.
    active_at: Mono,
}

pub(crate) struct ProxyProcess {
    application: Application,
    upstreams: Vec<Upstream>,
    route: Route,
    /// The connection for confirmations, and when the last ones were sent if they have no reply yet.
    link: Option<(ConnId, Option<Mono>)>,
    /// The connection to each sentinel.
    sentinels: Vec<Option<(ConnId, Decoder)>>,
    may_be_closed: bool,
    think: Duration,
    act_at: Mono,
    poll_at: Mono,
    /// The application sends no new commands: the run is about to be checked.
    pub(crate) stopped: bool,
}

impl ProxyProcess {
    pub(crate) fn new(plan: &Plan) -> ProxyProcess {
        ProxyProcess {
            application: Application::new(String::new()),
            upstreams: Vec::new(),
            link: None,
            route: Route::new((0..plan.sentinels).map(sentinel)),
            sentinels: (0..plan.sentinels).map(|_| None).collect(),
            may_be_closed: !plan.settings.commits || plan.scale > 1,
            think: plan.work.think,
            act_at: Mono::ZERO,
            poll_at: Mono::ZERO,
            stopped: false,
        }
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.application.is_busy()
    }

    pub(crate) fn deadline(&self) -> Option<Mono> {
        Some(self.act_at)
    }

    pub(crate) fn handle(&mut self, input: ProcessEvent, ctx: &mut Ctx<'_>) {
        let now = ctx.now.mono;
        let conn = match input {
            ProcessEvent::Connected { conn }
            | ProcessEvent::Data { conn, .. }
            | ProcessEvent::Lost { conn, .. } => Some(conn),
            _ => None,
        };
        let upstream = conn.and(self.upstreams.iter().position(|own| own.conn == conn));
        let sentinel =
            conn.and(self.sentinels.iter().position(|link| link.as_ref().map(|link| link.0) == conn));
        match (input, upstream, sentinel) {
            (ProcessEvent::Started, ..) => self.restart(ctx),
            (ProcessEvent::Wake, ..) => self.wake(ctx),
            (ProcessEvent::Connected { .. }, Some(index), _) => self.upstreams[index].session.connected(now),
            (ProcessEvent::Data { bytes, .. }, Some(index), _) => self.node_sent(index, &bytes, ctx),
            (ProcessEvent::Lost { .. }, Some(index), _) => self.interrupt(index, Interruption::Lost, ctx),
            (ProcessEvent::Data { bytes, .. }, _, Some(index)) => self.sentinel_sent(index, &bytes, ctx),
            (ProcessEvent::Lost { .. }, _, Some(index)) => self.sentinels[index] = None,
            (ProcessEvent::Lost { conn, .. }, ..) => _ = self.link.take_if(|link| link.0 == conn),
            (ProcessEvent::Data { .. }, ..) => self.link.iter_mut().for_each(|link| link.1 = None),
            _ => {}
        }
        self.confirm(ctx);
        for Upstream { session, conn, retry_at, active_at, .. } in &mut self.upstreams {
            if let Some(conn) = conn {
                ctx.send(*conn, Side::Opener, session.for_node().to_vec());
                session.wrote_to_node(session.for_node().len());
            } else if now >= *retry_at {
                *active_at = now;
                *conn = self.route.primary().map(|primary| ctx.dial(&primary.host, primary.port));
            }
        }
    }

    fn confirm(&mut self, ctx: &mut Ctx<'_>) {
        let (now, mut bytes) = (ctx.now.mono, Vec::new());
        for Upstream { session, .. } in &mut self.upstreams {
            if session.confirmation_due().is_some_and(|due| due <= now) {
                session.take_confirmation(now).put(&mut bytes);
            }
        }
        let Some(primary) = self.route.primary().filter(|_| !bytes.is_empty()) else { return };
        if let Some((conn, _)) =
            self.link.take_if(|link| link.1.is_some_and(|sent| now.since(sent) > KEEPALIVE))
        {
            ctx.close(conn, Side::Opener);
        }
        let (conn, sent) = self.link.get_or_insert_with(|| (ctx.dial(&primary.host, primary.port), None));
        sent.get_or_insert(now);
        ctx.send(*conn, Side::Opener, bytes);
    }

    fn restart(&mut self, ctx: &mut Ctx<'_>) {
        self.upstreams
            .drain(..)
            .flat_map(|own| [own.conn, own.abandoned])
            .flatten()
            .for_each(|conn| ctx.close(conn, Side::Opener));
        self.application = Application::new(format!("{}-{}", ctx.me, ctx.world.nanos()));
        self.upstreams.resize_with(CONNECTIONS, || Upstream {
            session: Session::new(Token::random(ctx.rng), ctx.now.mono),
            conn: None,
            abandoned: None,
            retry_at: Mono::ZERO,
            active_at: ctx.now.mono,
        });
    }

    fn wake(&mut self, ctx: &mut Ctx<'_>) {
        self.act_at = ctx.now.mono + ctx.rng.between(Duration::ZERO, self.think);
        if !self.stopped {
            self.application.act(ctx.rng);
        }
        for (index, own) in self.upstreams.iter_mut().enumerate() {
            own.session.client_sent(&self.application.take_unsent(index, ctx.rng), ctx.now.mono);
        }
        if ctx.now.mono < self.poll_at {
            return;
        }
        self.poll_at = ctx.now.mono + POLL;
        for index in 0..CONNECTIONS {
            if ctx.now.mono.since(self.upstreams[index].active_at) > KEEPALIVE {
                self.interrupt(index, Interruption::Lost, ctx);
            }
        }
        for (index, link) in self.sentinels.iter_mut().enumerate() {
            match link {
                Some((conn, _)) => {
                    ctx.send(*conn, Side::Opener, format!("SENTINEL MASTER {GROUP}\r\n").into())
                }
                None => {
                    *link =
                        Some((ctx.dial(&HostId::sentinel(index).address(), SENTINEL_PORT), Decoder::new()))
                }
            }
        }
    }

    fn node_sent(&mut self, index: usize, bytes: &[u8], ctx: &mut Ctx<'_>) {
        let own = &mut self.upstreams[index];
        own.active_at = ctx.now.mono;
        // Sometimes the connection breaks within these bytes, and the host has no network for a while.
        let breaks = !self.stopped && ctx.rng.chance(1, 60);
        let count = if breaks { ctx.rng.below(bytes.len() as u64) as usize } else { bytes.len() };
        let result = own.session.node_sent(&bytes[..count], &Suspects::default(), ctx.now.mono);
        match self.application.receive(index, own.session.for_client()) {
            Ok(replies) => ctx.oracle.tally.done += replies,
            Err(what) => {
                ctx.oracle.fail(format!("W39: connection {index} of {} has received {what}", ctx.me))
            }
        }
        own.session.wrote_to_client(own.session.for_client().len());
        if breaks {
            std::mem::replace(&mut own.abandoned, own.conn.take())
                .into_iter()
                .for_each(|conn| ctx.close(conn, Side::Opener));
            own.retry_at = ctx.now.mono + ms(1 << ctx.rng.below(12));
        }
        if let Some(why) = result.err().or(breaks.then_some(Interruption::Lost)) {
            self.interrupt(index, why, ctx);
        }
    }

    fn interrupt(&mut self, index: usize, why: Interruption, ctx: &mut Ctx<'_>) {
        let own = &mut self.upstreams[index];
        own.conn.take().into_iter().for_each(|conn| ctx.close(conn, Side::Opener));
        own.retry_at = own.retry_at.max(ctx.now.mono + ms(10));
        let Err(end) = own.session.disconnected(why, ctx.now.mono) else { return };
        ctx.log_event(format_args!("connection {index} ends: {end:?}"));
        // A node that has just restarted or copied all data has no backlog with earlier messages.
        let lacks_messages = index == SUBSCRIBER && end == End::Broken(Rejection::LostState);
        // The proxy cannot tell two failures in a row from a request that causes them.
        if !self.may_be_closed && !lacks_messages && end != End::FatalRequest {
            ctx.oracle.fail(format!("W40: the proxy has closed connection {index} of {}: {end:?}", ctx.me));
        }
        ctx.oracle.tally.unknown += 1;
        self.restart(ctx);
    }

    fn sentinel_sent(&mut self, index: usize, bytes: &[u8], ctx: &mut Ctx<'_>) {
        let Some((_, decoder)) = &mut self.sentinels[index] else { return };
        decoder.feed(bytes);
        let before = self.route.primary().cloned();
        while let Ok(Some(Value::Array(fields))) = decoder.next() {
            let field =
                |name: &str| fields.chunks(2).find(|pair| pair[0].as_str() == Some(name))?[1].as_str();
            let view = View {
                asked_at: ctx.now.mono,
                primary: field("ip").map(|host| Address { host: host.into(), port: NODE_PORT }),
                group: field("group-id").and_then(|id| id.parse().ok()),
                epoch: field("config-epoch").and_then(|epoch| epoch.parse().ok()).unwrap_or_default(),
                ..View::default()
            };
            self.route.report(&sentinel(index), view);
        }
        if self.route.primary() != before.as_ref() {
            self.link.take().into_iter().for_each(|(conn, _)| ctx.close(conn, Side::Opener));
            (0..CONNECTIONS).for_each(|index| self.interrupt(index, Interruption::Lost, ctx));
        }
    }
}
