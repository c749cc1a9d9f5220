//! The shell of one [`Session`] with a group: follows its primary, and moves the bytes of both sockets.

use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::task::{Context, Poll};

use tanist_link::Transport;
use tanist_protocol::Address;
use tanist_protocol::session::Token;
use tanist_proxy_core::{End, Interruption, Session};
use tanist_types::Mono;
use tokio::io::AsyncWriteExt;
use tokio::sync::watch;

use crate::close;
use crate::counts::Share;
use crate::dialer::Dialer;
use crate::follower::Follower;
use crate::relaying::{Alarm, INPUT, MAX_BUFFERED, write};
use crate::upstream::{Upstream, meet_deadlines, next_deadline};
use crate::workers::Worker;

/// Sessions up to this size never drop their buffers. Larger ones do when the proxy has [`MAX_BUFFERED`] in all, and they have more
/// than an equal share of it.
const SMALL: usize = 16 << 10;

struct Relay<'a> {
    session: Session,
    client: &'a mut Transport,
    upstream: Upstream<'a>,
    follower: &'a Follower,
    worker: &'a Worker,
    held: Share<'a>,
    served: Share<'a>,
    buffered: Share<'a>,
    large: Share<'a>,
    alarm: Alarm,
    /// The proxy is about to exit.
    is_draining: bool,
}

/// Serves a client until its session ends. If the primary keeps no sessions, returns the bytes that were read of the client.
pub(crate) async fn serve(
    client: &mut Transport,
    follower: &Follower,
    dialer: &Dialer,
    worker: &Worker,
) -> io::Result<Option<Vec<u8>>> {
    let (mut token, shared, counts) = ([0; 20], &*worker.shared, &worker.shared.counts);
    tanist_runtime::seed::fill(&mut token)?;
    let _counted = counts.sessions.enter();
    let mut primary = follower.primary.subscribe();
    let mut relay = Relay {
        session: Session::new(Token::from_bytes(token), shared.clock.mono()),
        client,
        upstream: Upstream::new(primary.borrow_and_update().clone(), dialer, worker),
        follower,
        worker,
        held: counts.held.enter(),
        served: counts.served.share(),
        buffered: counts.buffered.share(),
        large: counts.large.share(),
        alarm: Alarm::default(),
        is_draining: false,
    };
    let end = relay.run(primary).await;
    if end == End::NeedsPlain {
        return Ok(Some(relay.session.unsent_requests().to_vec()));
    }
    if let Some(last) = relay.session.last_confirmation() {
        worker.confirmations.confirm(last, false);
    }
    shared.report_end(end, relay.session.abandoned_replies());
    // The node's connection ends first, because the client may be slow to read.
    relay.served.set(0);
    relay.upstream.close();
    relay.client.write_all(relay.session.for_client()).await?;
    drop(relay);
    close(client).await.map(|()| None)
}

impl Relay<'_> {
    async fn run(&mut self, mut primary: watch::Receiver<Option<Address>>) -> End {
        let worker = self.worker;
        let mut drain = pin!(worker.shared.drain());
        loop {
            let is_replaced = self.upstream.is_replaced_by(primary.borrow_and_update().as_ref());
            if is_replaced && let Err(end) = self.interrupt(Interruption::Lost) {
                return end;
            }
            let is_draining = self.is_draining;
            tokio::select! {
                biased;
                end = poll_fn(|cx| self.transfer(cx).map_or_else(Poll::Ready, |()| Poll::Pending)) => return end,
                _ = primary.changed() => {}
                () = &mut drain, if !is_draining => self.is_draining = true,
            }
        }
    }

    /// Closes the connection to the node, and begins the next attempt.
    fn interrupt(&mut self, why: Interruption) -> Result<(), End> {
        let was_served = self.session.deadline().is_none();
        self.session.disconnected(why, self.now())?;
        self.follower.refresh();
        self.upstream.retry(self.follower.primary.borrow().clone(), why, was_served);
        Ok(())
    }

    /// Moves bytes until all sockets would block.
    fn transfer(&mut self, cx: &mut Context<'_>) -> Result<(), End> {
        INPUT.with_borrow_mut(|input| {
            loop {
                let mut has_moved = self.read_client(input, cx)?;
                // Before a node gets the commands that have waited, the end of the input shows whether their client has left.
                if self.session.is_attached() || !has_moved {
                    has_moved |= self
                        .exchange_with_node(input, cx)
                        .or_else(|why| self.interrupt(why).map(|()| true))?;
                }
                let written = write(self.client, self.session.for_client(), cx).map_err(|_| End::Finished)?;
                self.session.wrote_to_client(written);
                self.limit_memory();
                let is_held = self.session.deadline().is_some();
                self.held.set(is_held.into());
                self.served.set((!is_held).into());
                if self.alarm.has_come(next_deadline(&self.session), self.worker.shared.clock, cx) {
                    let now = self.now();
                    meet_deadlines(&mut self.session, &self.worker.confirmations, now)
                        .or_else(|why| self.interrupt(why))?;
                } else if !has_moved && written == 0 {
                    return Ok(());
                }
            }
        })
    }

    fn exchange_with_node(&mut self, input: &mut [u8], cx: &mut Context<'_>) -> Result<bool, Interruption> {
        let shared = &*self.worker.shared;
        let has_written = self.upstream.write(&mut self.session, cx)?;
        let has_memory = shared.counts.buffered.get() < MAX_BUFFERED / 2;
        let wants_replies =
            !self.upstream.is_dialing() && self.session.wants_replies(has_memory, || shared.clock.mono());
        Ok(self.upstream.read(&mut self.session, wants_replies, &shared.suspects, input, cx)? || has_written)
    }

    fn limit_memory(&mut self) {
        let (counts, own) = (&self.worker.shared.counts, self.session.buffered());
        self.large.set((own > SMALL).into());
        let exceeds_share =
            || own > SMALL && counts.buffered.get() > MAX_BUFFERED && own > MAX_BUFFERED / counts.large.get();
        if self.session.announced() > MAX_BUFFERED as u64 || exceeds_share() {
            self.session.shed();
        }
        self.buffered.set(self.session.buffered());
    }

    fn read_client(&mut self, input: &mut [u8], cx: &mut Context<'_>) -> Result<bool, End> {
        if !self.session.wants_requests(|| self.now()) {
            return Ok(false);
        }
        // A new client still gets the reply to its first command.
        let was_served = || self.session.deadline().is_none() || self.session.is_resuming();
        let read = if self.is_draining && was_served() && self.session.is_at_rest() {
            Poll::Ready(Ok(0))
        } else {
            self.client.poll_read(cx, input)
        };
        match read {
            Poll::Pending => return Ok(false),
            Poll::Ready(Ok(0) | Err(_)) => self.session.client_ended(self.now())?,
            Poll::Ready(Ok(count)) => self.session.client_sent(&input[..count], self.now()),
        }
        Ok(true)
    }

    fn now(&self) -> Mono {
        self.worker.shared.clock.mono()
    }
}
