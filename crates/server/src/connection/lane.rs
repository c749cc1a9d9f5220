//! Moves connections between the threads for clients and the thread for sentinels, which overtakes them.
//!
//! A connection moves to the thread for sentinels when the node has recognised it, and back with its first command that no
//! sentinel sends. While the other threads are overloaded, that thread also accepts new connections. These may only log in
//! there.
//!
//! The link of a replica waits among its clients. So does an order that ends this link, or it would discard unread writes.
//! The connection then takes a detour, and returns when the order has run.

use super::handle::Requests;
use super::{BufferUsage, Connection, Handle, Input, MAX_BATCH, MAX_STASHED, Successor};
use crate::buffer::Buffer;
use crate::io::IoThread;
use crate::outbox::Outbox;
use std::rc::Rc;
use tanist_link::Transport;
use tanist_node::{SentinelUse, SessionId};
use tanist_runtime::stream::Stream;

/// A sentinel names its connection with one of its first so many commands.
const MAX_LOGIN_COMMANDS: u8 = 3;

/// Which commands a connection may run on its present thread.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Lane {
    /// All: it is on a thread for clients.
    Clients,
    /// The same, and it may still become a shared link.
    New,
    /// So many more commands of a login, one at a time.
    Login(u8),
    /// Those of a sentinel.
    Sentinels,
    /// All, on a thread for clients. Unless it sends a command that no sentinel sends, it returns to the thread for
    /// sentinels after the first batch at whose end its session has the priority.
    Detour,
}

impl Lane {
    /// That of a new connection on this thread.
    pub(super) fn of_new(io: &IoThread) -> Lane {
        if io.serves_sentinels() { Lane::Login(MAX_LOGIN_COMMANDS) } else { Lane::New }
    }

    /// Maximum number of commands in a batch.
    #[inline]
    pub(super) fn max_batch(self) -> usize {
        if matches!(self, Lane::Login(_)) { 1 } else { MAX_BATCH }
    }
}

/// A connection on its way to another thread.
pub(crate) struct Moving {
    pub(crate) session: SessionId,
    handle: Requests,
    stream: Stream,
    must_authenticate: bool,
    input: Input,
    output: Outbox,
    reported: BufferUsage,
    /// Its lane on a thread for clients.
    among_clients: Lane,
}

impl Connection {
    /// Returns whether the parsed commands must wait until the connection has moved, and prepares that.
    #[cold]
    pub(super) fn leaves_lane(&mut self, buffer: &mut Buffer) -> bool {
        if self.lane == Lane::New && !buffer.batch.is_empty() {
            self.lane = Lane::Clients;
            if buffer.waiting() == tanist_link::HELLO {
                self.successor = Some(Successor::Link);
                buffer.clear();
                return true;
            }
        }
        let preparer = &self.io.shared.preparer;
        let mut uses =
            (0..buffer.batch.len()).map(|at| preparer.sentinel_use(buffer.batch.args(at, buffer.waiting())));
        let has_only_orders = uses.clone().all(|it| it.is_some());
        let may_overtake = |it| it != SentinelUse::Detach || !self.io.shared.has_link_to_primary();
        let is_recognised = self.successor == Some(Successor::Sentinels);
        let is_small = buffer.of_last_command() <= MAX_STASHED;
        let stays = !is_recognised
            && match &mut self.lane {
                Lane::Clients | Lane::New | Lane::Detour => true,
                Lane::Sentinels => is_small && uses.all(|it| it.is_some_and(may_overtake)),
                Lane::Login(left) => {
                    is_small
                        && uses.all(|it| {
                            let rest = left.checked_sub(1);
                            *left = rest.unwrap_or(0);
                            rest.is_some() && it == Some(SentinelUse::Login)
                        })
                }
            };
        if self.lane == Lane::Detour && !has_only_orders {
            self.lane = Lane::Clients;
        }
        if !stays {
            self.successor = Some(if is_recognised { Successor::Sentinels } else { Successor::Clients });
            self.has_more = true;
            buffer.unparse();
        }
        !stays
    }

    /// Whether no batch has begun that needs this thread.
    pub(super) fn can_move(&self) -> bool {
        matches!(self.input, Input::Nothing | Input::Stashed(_) | Input::Buffered(_))
    }

    /// Returns all that another thread needs. The caller has delivered the connection's mail.
    pub(crate) fn pack(self) -> Moving {
        let among_clients = match self.lane {
            Lane::Sentinels | Lane::Detour => Lane::Detour,
            Lane::New | Lane::Login(_) => Lane::New,
            Lane::Clients => Lane::Clients,
        };
        let Connection { session, handle, stream, must_authenticate, input, output, reported, .. } = self;
        Moving {
            session,
            handle: handle.take(),
            stream: super::own_socket(stream),
            must_authenticate,
            input,
            output,
            reported,
            among_clients,
        }
    }

    /// Continues a connection on this thread. Returns it with its handle.
    pub(crate) fn unpack(io: Rc<IoThread>, moving: Moving) -> (Connection, Rc<Handle>) {
        let Moving { session, handle, stream, must_authenticate, input, output, reported, among_clients } =
            moving;
        let (handle, lane) = (
            Rc::new(Handle::with(handle)),
            if io.serves_sentinels() { Lane::Sentinels } else { among_clients },
        );
        let connection = Connection {
            io,
            stream: handle.share(Transport::Socket(stream)),
            handle: handle.clone(),
            session,
            must_authenticate,
            input,
            output,
            reported,
            has_more: true,
            successor: None,
            lane,
        };
        (connection, handle)
    }

    /// Registers the socket of an unpacked connection with this thread.
    pub(crate) fn register(&mut self) -> std::io::Result<()> {
        self.stream().socket().map_or(Ok(()), Stream::move_to_this_thread)
    }
}
