//! The shell of one [`Session`]: connects to each primary in turn, and moves the bytes of both sockets.

use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};
use std::time::Duration;

use tanist_link::Transport;
use tanist_protocol::Address;
use tanist_protocol::session::{Rejection, Token};
use tanist_proxy_core::{End, Interruption, Session};
use tanist_types::Mono;
use tokio::io::AsyncWriteExt;
use tokio::sync::watch;
use tokio::time::{Sleep, sleep, timeout};

use crate::counts::Share;
use crate::dialer::Dialer;
use crate::follower::Follower;
use crate::relaying::{DIAL_TIMEOUT, INPUT, MAX_BUFFERED, write};
use crate::workers::Worker;
use crate::{Shared, close};

/// A session with no more bytes always keeps them. The others stop when all have [`MAX_BUFFERED`], and they more than their share.
const SMALL: usize = 16 << 10;

/// Why a connection to a node, or a wait for one, has ended.
enum Break {
    Node(Interruption),
    Client(End),
}

const LOST: Break = Break::Node(Interruption::Lost);

struct Relay<'a> {
    session: Session,
    client: &'a mut Transport,
    shared: &'a Shared,
    follower: &'a Follower,
    worker: &'a Worker,
    held: Share<'a>,
    buffered: Share<'a>,
    large: Share<'a>,
    /// Runs until a confirmation may be due. It is not moved for each command.
    timer: Option<(Mono, Pin<Box<Sleep>>)>,
    /// Number of connections on which a node has served it.
    attachments: usize,
    /// A node has found that it cannot use a shared link.
    needs_socket: bool,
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
    let session = Session::new(Token::from_bytes(token), shared.clock.mono());
    let (held, buffered, _counted) = (counts.held.enter(), counts.buffered.enter(), counts.sessions.enter());
    let (large, timer) = (counts.large.enter(), None);
    let mut relay = Relay {
        session,
        client,
        shared,
        follower,
        worker,
        held,
        buffered,
        large,
        timer,
        attachments: 0,
        needs_socket: false,
        is_draining: false,
    };
    let end = relay.run(dialer).await;
    if end == End::NeedsPlain {
        return Ok(Some(relay.session.unsent_requests().to_vec()));
    }
    relay.session.last_confirmation().into_iter().for_each(|last| worker.confirmations.confirm(last, false));
    shared.report_end(end, relay.session.abandoned_replies());
    relay.client.write_all(relay.session.for_client()).await?;
    drop(relay);
    close(client).await.map(|()| None)
}

impl Relay<'_> {
    async fn run(&mut self, dialer: &Dialer) -> End {
        let (mut primary, mut pause) = (self.follower.primary.subscribe(), Duration::ZERO);
        loop {
            let address = primary.borrow_and_update().clone();
            let ended = tokio::select! {
                biased;
                Err(ended) = self.attempt(dialer, address.as_ref(), pause) => ended,
                () = replacement(&mut primary, address.as_ref()) => LOST,
            };
            let was_served = self.session.deadline().is_none();
            let why = match ended {
                Break::Client(end) => return end,
                Break::Node(why) => why,
            };
            self.needs_socket |= why == Interruption::Rejected(Rejection::SharedLink);
            if let Err(end) = self.session.disconnected(why, self.now()) {
                return end;
            }
            self.follower.refresh();
            let is_new = was_served || *primary.borrow() != address;
            pause = if is_new { Duration::ZERO } else { self.shared.next_pause(pause, why) };
        }
    }

    /// Connects after a pause, and relays until that connection ends.
    async fn attempt(
        &mut self,
        dialer: &Dialer,
        address: Option<&Address>,
        pause: Duration,
    ) -> Result<(), Break> {
        let (shared, pool) = (self.shared, (!self.needs_socket).then_some(&self.worker.pool));
        let open = async |address: &Address| match pool {
            Some(pool) => dialer.open_shared(address, pool).await,
            None => Box::pin(dialer.open(address)).await.map(Transport::Socket),
        };
        let dial = Box::pin(async {
            if !pause.is_zero() {
                sleep(pause).await;
            }
            let address = address?;
            timeout(DIAL_TIMEOUT, open(address))
                .await
                .ok()?
                .inspect_err(|error| shared.note_failure(address, error))
                .ok()
        });
        let mut node = self.relay_during(None, dial).await?.ok_or(LOST)?;
        self.session.connected(self.now());
        // The pause before the first checkpoint counts as a wait for a primary.
        let left = self.session.deadline().map_or(Duration::ZERO, |deadline| deadline.since(self.now()));
        let served = poll_fn(|cx| match self.transfer(Some(&mut node), cx) {
            Ok(()) if self.session.deadline().is_some() => Poll::Pending,
            result => Poll::Ready(result),
        });
        timeout(left, served).await.map_err(|_| LOST)??;
        self.attachments += 1;
        let _served = self.shared.counts.served.enter();
        if self.attachments > 1 {
            self.shared.counts.resumed.increment();
        }

        self.relay_during(Some(&mut node), self.shared.drain()).await?;
        self.is_draining = true;
        self.relay_during(Some(&mut node), std::future::pending()).await
    }

    async fn relay_during<T>(
        &mut self,
        mut node: Option<&mut Transport>,
        work: impl Future<Output = T>,
    ) -> Result<T, Break> {
        let mut work = pin!(work);
        poll_fn(|cx| {
            self.transfer(node.as_deref_mut(), cx)?;
            work.as_mut().poll(cx).map(Ok)
        })
        .await
    }

    /// Moves bytes until all sockets would block.
    fn transfer(&mut self, mut node: Option<&mut Transport>, cx: &mut Context<'_>) -> Result<(), Break> {
        INPUT.with_borrow_mut(|input| {
            loop {
                let mut has_moved = self.read_client(input, cx)?;
                // Before a node gets the commands that have waited, the end of the input shows whether their client has left.
                if let Some(node) = node.as_deref_mut().filter(|_| self.session.is_attached() || !has_moved) {
                    has_moved |= self.exchange_with_node(node, input, cx)?;
                }
                let written = write(self.client, self.session.for_client(), cx)
                    .map_err(|_| Break::Client(End::Finished))?;
                self.session.wrote_to_client(written);
                self.limit_memory();
                self.held.set(self.session.deadline().is_some().into());
                self.confirm_if_due(cx)?;
                if !has_moved && written == 0 {
                    return Ok(());
                }
            }
        })
    }

    fn limit_memory(&mut self) {
        let (counts, own) = (&self.shared.counts, self.session.buffered());
        self.large.set((own > SMALL).into());
        let exceeds_share =
            || own > SMALL && counts.buffered.get() > MAX_BUFFERED && own > MAX_BUFFERED / counts.large.get();
        if self.session.announced() > MAX_BUFFERED as u64 || exceeds_share() {
            self.session.shed();
        }
        self.buffered.set(self.session.buffered());
    }

    fn confirm_if_due(&mut self, cx: &mut Context<'_>) -> Result<(), Break> {
        while let Some(due) = self.session.confirmation_due() {
            let timer = self.timer.as_mut().filter(|(at, _)| *at <= due);
            if timer.is_some_and(|(_, timer)| timer.as_mut().poll(cx).is_pending()) {
                break;
            }
            let left = due.since(self.now());
            self.timer = (!left.is_zero()).then(|| (due, Box::pin(sleep(left))));
            if left.is_zero() {
                let now = self.now();
                self.worker.confirmations.confirm_due(&mut self.session, now).map_err(Break::Node)?;
            }
        }
        Ok(())
    }

    fn read_client(&mut self, input: &mut [u8], cx: &mut Context<'_>) -> Result<bool, Break> {
        if !self.session.wants_requests(|| self.now()) {
            return Ok(false);
        }
        let read = if self.is_draining && self.session.is_at_rest() {
            Poll::Ready(Ok(0))
        } else {
            self.client.poll_read(cx, input)
        };
        match read {
            Poll::Pending => return Ok(false),
            Poll::Ready(Ok(0) | Err(_)) => self.session.client_ended(self.now()).map_err(Break::Client)?,
            Poll::Ready(Ok(count)) => self.session.client_sent(&input[..count], self.now()),
        }
        Ok(true)
    }

    fn exchange_with_node(
        &mut self,
        node: &mut Transport,
        input: &mut [u8],
        cx: &mut Context<'_>,
    ) -> Result<bool, Break> {
        let written = write(node, self.session.for_node(), cx);
        self.session.wrote_to_node(*written.as_ref().unwrap_or(&0));
        if self.session.has_sent_all() {
            // A failure shows when reading.
            let _ = node.poll_shutdown(cx);
        }
        // Also after a failed write, because the node may have sent the reason.
        let clock = self.shared.clock;
        let has_memory = self.shared.counts.buffered.get() < MAX_BUFFERED / 2;
        match if self.session.wants_replies(has_memory, || clock.mono()) {
            node.poll_read(cx, input)
        } else {
            Poll::Pending
        } {
            Poll::Pending => written.map(|count| count > 0).map_err(|_| LOST),
            Poll::Ready(Ok(0)) => Err(LOST),
            Poll::Ready(Err(error)) => {
                // A connection ends when its node is replaced.
                self.follower.primary.borrow().iter().for_each(|node| self.shared.note_failure(node, &error));
                Err(LOST)
            }
            Poll::Ready(Ok(count)) => {
                let suspects = self.shared.suspects();
                self.session
                    .node_sent(&input[..count], &suspects, self.now())
                    .map(|()| true)
                    .map_err(Break::Node)
            }
        }
    }

    fn now(&self) -> Mono {
        self.shared.clock.mono()
    }
}

/// Returns when the sentinels name another primary. While they name none, a session stays with a node that serves it.
pub(crate) async fn replacement(primary: &mut watch::Receiver<Option<Address>>, current: Option<&Address>) {
    drop(primary.wait_for(|named| named.is_some() && named.as_ref() != current).await);
}
