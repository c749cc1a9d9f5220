//! Blocking I/O on the connection of a script debugger (`SCRIPT DEBUG`), outside of the normal batch.

use crate::connection::Successor;
use crate::shared_node::SharedNode;
use std::cell::{Cell, RefCell};
use std::time::Duration;
use tanist_node::{DebugLink, Forked, Stopwatch};
use tanist_protocol::session::ClientId;
use tanist_runtime::fork::{self, Side};
use tanist_runtime::stream::{Stream, debugger};
use tanist_types::Mono;

/// How long a client may accept no output before it is disconnected.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);

/// Gives the node access to the clock and to the connection of the running batch.
pub(crate) struct Link<'a> {
    shared: &'a SharedNode,
    /// `None` for a channel of a shared link, which can neither block nor move.
    socket: Option<Socket<'a>>,
}

struct Socket<'a> {
    stream: RefCell<&'a mut Stream>,
    successor: Cell<Option<Successor>>,
}

impl Link<'_> {
    pub(crate) fn new<'a>(shared: &'a SharedNode, stream: Option<&'a mut Stream>) -> Link<'a> {
        Link {
            shared,
            socket: stream.map(|stream| Socket { stream: RefCell::new(stream), successor: Cell::new(None) }),
        }
    }

    /// Who uses the connection after this batch, if not its I/O thread.
    pub(crate) fn successor(&self) -> Option<Successor> {
        self.socket.as_ref()?.successor.get()
    }

    fn pass_to(&self, successor: Option<Successor>) {
        self.socket.iter().for_each(|socket| socket.successor.set(successor));
    }
}

impl Stopwatch for Link<'_> {
    fn read(&self) -> Mono {
        self.shared.clock().mono()
    }

    fn debug_link(&self) -> Option<&dyn DebugLink> {
        Some(self.socket.as_ref()?)
    }

    fn expect_heartbeats(&self) {
        let earlier = self.successor().filter(|earlier| *earlier != Successor::Sentinels);
        self.pass_to(earlier.or(Some(Successor::Heartbeats)));
    }

    fn expect_orders(&self) {
        self.pass_to(self.successor().or(Some(Successor::Sentinels)));
    }

    fn must_give_way(&self) -> bool {
        self.shared.must_give_way()
    }

    fn expect_watcher(&self) {
        self.pass_to(self.successor().or(Some(Successor::Watchers)));
    }

    fn note_running(&self, client: ClientId) {
        self.shared.note_running(client);
    }
}

impl DebugLink for Socket<'_> {
    fn fork(&self) -> Result<Forked, String> {
        let ended = |pid| tracing::info!("The debugging session in process {pid} has ended");
        let stream = self.stream.borrow();
        let socket = stream.descriptor().ok_or("the connection is not open")?;
        #[allow(unsafe_code)]
        // SAFETY: in the child, the node only runs the script on its copy of the data, does I/O through this link,
        // and ends with `exit` below.
        let side = unsafe { fork::fork(socket, ended) };
        match side.map_err(|e| e.to_string())? {
            Side::Child => Ok(Forked::Child),
            Side::Parent(pid) => {
                tracing::info!("A script is debugged in process {pid}");
                self.successor.set(Some(Successor::Debugger));
                Ok(Forked::Parent)
            }
        }
    }

    fn send(&self, bytes: &[u8]) -> bool {
        debugger::send_all(&mut self.stream.borrow_mut(), bytes, SEND_TIMEOUT)
    }

    fn receive(&self, buffer: &mut Vec<u8>) -> bool {
        debugger::receive(&mut self.stream.borrow_mut(), buffer)
    }

    fn exit(&self, output: &[u8]) -> ! {
        self.send(output);
        fork::exit(0)
    }
}
