//! Passes what arrives on connections to the node, and sends its replies.

use super::messages::is_from_replica;
use super::{MAX_BATCH, NodeProcess, Served, peer};
use crate::host::Ctx;
use crate::net::{ConnId, Side};
use tanist_node::{Input, Next, Preparation, StepEnd};
use tanist_resp::{Batch, Limits};

impl NodeProcess {
    /// Sends bytes to a client or replica.
    pub(super) fn reply(&mut self, conn: ConnId, bytes: Vec<u8>, ctx: &mut Ctx<'_>) {
        let served = self.served.get_mut(&conn).filter(|_| !bytes.is_empty());
        if let Some(end) = served.and_then(|served| served.unanswered.take())
            && bytes.starts_with(b"+OK")
            && self.node.quorum_status().lineage.members().is_none()
            && self.node.durable_end().max(self.checked.durable) < Some(end)
        {
            ctx.watch.fail(format!("W28: {} acknowledges a write that no complete file holds", ctx.me));
        }
        ctx.send(conn, Side::Accepter, bytes);
    }

    pub(super) fn accepted(&mut self, conn: ConnId, from: &str, ctx: &mut Ctx<'_>) {
        match self.node.connect(ctx.now, peer(from)) {
            Ok(session) => {
                let served = Served {
                    session,
                    buf: Vec::new(),
                    batch: Batch::new(),
                    preparation: Preparation::default(),
                    suspended: None,
                    unanswered: None,
                };
                self.served.insert(conn, served);
                self.conns.insert(session, conn);
            }
            Err(refusal) => {
                ctx.send(conn, Side::Accepter, refusal.as_bytes().to_vec());
                ctx.close(conn, Side::Accepter);
            }
        }
    }

    pub(super) fn data(&mut self, conn: ConnId, bytes: &[u8], ctx: &mut Ctx<'_>) {
        if let Some((attempt, c)) = self.primary
            && c == conn
        {
            return self.node.primary_bytes(ctx.now, attempt, bytes, &mut self.outs);
        }
        if let Some(&(number, _)) = self.exchanges.get(&conn) {
            let input = Input::Exchanged { number, bytes: bytes.to_vec() };
            return self.node.step(ctx.now, input, &mut self.outs);
        }
        let Some(served) = self.served.get_mut(&conn) else { return };
        served.buf.extend_from_slice(bytes);
        if served.suspended.is_none() {
            self.execute(conn, ctx);
        }
    }

    pub(super) fn lost(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        if let Some((attempt, _)) = self.primary.take_if(|(_, c)| *c == conn) {
            let why = "Connection reset by peer".to_owned();
            return self.node.step(ctx.now, Input::PrimaryClosed { attempt, why }, &mut self.outs);
        }
        if let Some((number, unsent)) = self.exchanges.remove(&conn) {
            let input = Input::ExchangeEnded { number, sent: unsent.is_empty() };
            return self.node.step(ctx.now, input, &mut self.outs);
        }
        if let Some(served) = self.served.remove(&conn) {
            self.conns.remove(&served.session);
            self.node.step(ctx.now, Input::Closed(served.session), &mut self.outs);
        }
    }

    /// Executes the received commands until one suspends the session.
    pub(super) fn execute(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        while !self.turn.contains(&conn) {
            let Some(served) = self.served.get_mut(&conn) else { return };
            let from = match served.suspended.take() {
                Some(at) => at,
                None => match served.batch.parse(&served.buf, &Limits::default(), MAX_BATCH) {
                    Ok(progress) if progress.commands == 0 => {
                        served.buf.drain(..progress.consumed);
                        return;
                    }
                    Ok(_) => {
                        let preparer = self.node.preparer();
                        preparer.prepare(&served.batch, &served.buf, &mut served.preparation);
                        if self.takes_turns
                            && preparer.only_uses_keys(&served.preparation)
                            && (!self.turn.is_empty() || ctx.rng.chance(1, 2))
                        {
                            return self.join_turn(conn, ctx);
                        }
                        0
                    }
                    Err(error) => {
                        let mut text = b"-ERR ".to_vec();
                        error.write_to(&mut text);
                        text.extend_from_slice(b"\r\n");
                        ctx.send(conn, Side::Accepter, text);
                        return self.disconnect(conn, ctx);
                    }
                },
            };
            if ctx.watch.counts_replicas() && is_from_replica(&served.batch, &served.buf) {
                ctx.watch.received_from_replica(ctx.me, conn, ctx.world);
            }
            let (result, out) = served.run(
                (&mut self.node, ctx.now, &mut self.outs),
                from,
                StepEnd::WithBatch,
                self.syncs_always,
            );
            self.reply(conn, out, ctx);
            match result.next {
                Next::Continue => {}
                Next::Wait => return,
                Next::Close => return self.disconnect(conn, ctx),
            }
        }
    }

    pub(super) fn disconnect(&mut self, conn: ConnId, ctx: &mut Ctx<'_>) {
        ctx.close(conn, Side::Accepter);
        self.lost(conn, ctx);
    }

    pub(super) fn drop_primary(&mut self, ctx: &mut Ctx<'_>) {
        if let Some((_, conn)) = self.primary.take() {
            ctx.close(conn, Side::Opener);
        }
    }
}
