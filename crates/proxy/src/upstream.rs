//! The connection of one [`Session`] to a primary. A client of a group has one, and a client of a cluster one for each lane.

use std::pin::Pin;
use std::sync::Mutex;
use std::task::{Context, Poll};
use std::time::Duration;

use tanist_link::Transport;
use tanist_protocol::Address;
use tanist_protocol::session::Rejection;
use tanist_proxy_core::{Interruption, Session, Suspects};
use tanist_types::Mono;
use tokio::time::{sleep, timeout};

use crate::control::Confirmations;
use crate::dialer::Dialer;
use crate::lock;
use crate::relaying::{DIAL_TIMEOUT, MAX_PAUSE, MIN_PAUSE, write};
use crate::workers::Worker;

/// The minimum pause after a failed connection, for each client that waits. Otherwise their attempts would keep the proxy busy when
/// the next primary appears.
const PAUSE_PER_CLIENT: Duration = Duration::from_micros(30);

/// One attempt to reach a primary, and then its connection.
pub(crate) struct Upstream<'a> {
    /// The primary when this attempt began, if one was known.
    node: Option<Address>,
    connection: Connection<'a>,
    /// The pause before this attempt.
    pause: Duration,
    /// A node has found that the session cannot use a shared link.
    needs_socket: bool,
    dialer: &'a Dialer,
    worker: &'a Worker,
}

enum Connection<'a> {
    Dialing(Pin<Box<dyn Future<Output = Option<Transport>> + 'a>>),
    Open {
        node: Transport,
        /// A write has failed. The node may have sent the reason before, so the rest is still read.
        has_failed: bool,
    },
}

impl<'a> Upstream<'a> {
    /// Begins the first attempt.
    pub(crate) fn new(node: Option<Address>, dialer: &'a Dialer, worker: &'a Worker) -> Upstream<'a> {
        Upstream::dial(node, Duration::ZERO, false, dialer, worker)
    }

    fn dial(
        node: Option<Address>,
        pause: Duration,
        needs_socket: bool,
        dialer: &'a Dialer,
        worker: &'a Worker,
    ) -> Upstream<'a> {
        let address = node.clone();
        let connect = async move {
            if !pause.is_zero() {
                sleep(pause).await;
            }
            let address = address?;
            let open = async {
                if needs_socket {
                    Box::pin(dialer.open(&address)).await.map(Transport::Socket)
                } else {
                    dialer.open_shared(&address, &worker.pool).await
                }
            };
            let opened = timeout(DIAL_TIMEOUT, open).await.ok()?;
            opened.inspect_err(|error| worker.shared.note_failure(&address, error)).ok()
        };
        Upstream {
            node,
            connection: Connection::Dialing(Box::pin(connect)),
            pause,
            needs_socket,
            dialer,
            worker,
        }
    }

    /// Closes the connection, and begins the next attempt, with the present `primary`. Unless `is_prompt`, another attempt with
    /// the same node follows a pause, which grows by a tenth.
    pub(crate) fn retry(&mut self, primary: Option<Address>, why: Interruption, is_prompt: bool) {
        let crowd = if why == Interruption::Lost { self.worker.shared.counts.held.get() as u32 } else { 0 };
        let pause = if is_prompt || primary != self.node {
            Duration::ZERO
        } else {
            (self.pause + self.pause / 10).max(crowd * PAUSE_PER_CLIENT).clamp(MIN_PAUSE, MAX_PAUSE)
        };
        let needs_socket = self.needs_socket || why == Interruption::Rejected(Rejection::SharedLink);
        *self = Upstream::dial(primary, pause, needs_socket, self.dialer, self.worker);
    }

    /// Closes the connection for good.
    pub(crate) fn close(&mut self) {
        self.connection = Connection::Dialing(Box::pin(std::future::pending()));
    }

    /// Returns whether another node has become the `primary`. While none is known, a session stays with a node that serves it.
    pub(crate) fn is_replaced_by(&self, primary: Option<&Address>) -> bool {
        primary.is_some() && primary != self.node.as_ref()
    }

    pub(crate) fn is_dialing(&self) -> bool {
        matches!(self.connection, Connection::Dialing(_))
    }

    /// Passes bytes of the node to the session, if it `wants_replies`. Returns whether there were any.
    #[inline]
    pub(crate) fn read(
        &mut self,
        session: &mut Session,
        wants_replies: bool,
        suspects: &Mutex<Suspects>,
        input: &mut [u8],
        cx: &mut Context<'_>,
    ) -> Result<bool, Interruption> {
        let Connection::Open { node, has_failed } = &mut self.connection else { return Ok(false) };
        let shared = &self.worker.shared;
        let read = if wants_replies { node.poll_read(cx, input) } else { Poll::Pending };
        match read {
            Poll::Pending if !*has_failed => Ok(false),
            Poll::Pending | Poll::Ready(Ok(0)) => Err(Interruption::Lost),
            Poll::Ready(Err(error)) => {
                if let Some(node) = &self.node {
                    shared.note_failure(node, &error);
                }
                Err(Interruption::Lost)
            }
            Poll::Ready(Ok(count)) => {
                let was_resuming = session.is_resuming();
                session.node_sent(&input[..count], &lock(suspects), shared.clock.mono())?;
                if was_resuming && !session.is_resuming() {
                    shared.counts.resumed.increment();
                }
                Ok(true)
            }
        }
    }

    /// Continues to connect, or writes the commands of the session. Returns whether anything has happened.
    #[inline]
    pub(crate) fn write(
        &mut self,
        session: &mut Session,
        cx: &mut Context<'_>,
    ) -> Result<bool, Interruption> {
        match &mut self.connection {
            Connection::Dialing(dial) => {
                let Poll::Ready(node) = dial.as_mut().poll(cx) else { return Ok(false) };
                self.connection =
                    Connection::Open { node: node.ok_or(Interruption::Lost)?, has_failed: false };
                session.connected(self.worker.shared.clock.mono());
                Ok(true)
            }
            Connection::Open { has_failed: true, .. } => Ok(false),
            Connection::Open { node, has_failed } => {
                let Ok(written) = write(node, session.for_node(), cx) else {
                    *has_failed = true;
                    return Ok(true);
                };
                session.wrote_to_node(written);
                if session.has_sent_all() {
                    // A failure shows when reading.
                    let _ = node.poll_shutdown(cx);
                }
                Ok(written > 0)
            }
        }
    }
}

/// Returns when [`meet_deadlines`] is due for a session.
#[inline]
pub(crate) fn next_deadline(session: &Session) -> Option<Mono> {
    session.deadline().into_iter().chain(session.confirmation_due()).min()
}

/// Sends the confirmation of a session if that is due, and ends its attempt if it has waited too long for a primary.
pub(crate) fn meet_deadlines(
    session: &mut Session,
    confirmations: &Confirmations,
    now: Mono,
) -> Result<(), Interruption> {
    if session.deadline().is_some_and(|deadline| deadline <= now) {
        return Err(Interruption::Lost);
    }
    if session.confirmation_due().is_some_and(|due| due <= now) {
        confirmations.confirm_due(session, now)?;
    }
    Ok(())
}
