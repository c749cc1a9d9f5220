//! Serves the shared links of proxies. Each channel is a client of its own, and the link is none.

use crate::connection::Handle;
use crate::io::IoThread;
use crate::stream::format_addr;
use hashbrown::HashSet;
use std::cell::Cell;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Waker};
use tanist_link::{ACCEPTED, Channel, Link, Origin, Side, Transport};
use tanist_node::{Peer, SessionId};
use tanist_runtime::stream::Stream;
use tokio::io::AsyncWriteExt as _;

/// The ports in the addresses of channels. Linux gives none of them to an outgoing connection.
const PORTS: std::ops::Range<u16> = 1024..32768;

/// The addresses that channels have, and the index in [`PORTS`] at which the next search begins.
static IN_USE: LazyLock<Mutex<(HashSet<SocketAddr>, u16)>> = LazyLock::new(Mutex::default);

fn in_use() -> MutexGuard<'static, (HashSet<SocketAddr>, u16)> {
    IN_USE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The address of a channel: the host of its link, and a port that no other channel has. `CLIENT KILL` takes it for a name.
struct ChannelAddress(SocketAddr);

impl ChannelAddress {
    /// Returns `None` if the channels of that host have all ports.
    fn take(link: SocketAddr) -> Option<ChannelAddress> {
        let (used, next) = &mut *in_use();
        PORTS.into_iter().find_map(|_| {
            *next = (*next + 1) % (PORTS.end - PORTS.start);
            let address = SocketAddr::new(link.ip().to_canonical(), PORTS.start + *next);
            used.insert(address).then(|| ChannelAddress(address))
        })
    }
}

impl Drop for ChannelAddress {
    fn drop(&mut self) {
        in_use().0.remove(&self.0);
    }
}

/// What all channels of a link have in common.
struct Proxy {
    peer: Peer,
    /// `None` on a Unix socket, whose clients all have the same address.
    address: Option<SocketAddr>,
    /// The user names in its certificate.
    certified: Vec<String>,
}

impl IoThread {
    /// Serves a connection that has sent `TANIST LINK`. It keeps its `session` until its first channel opens, and ends with its last
    /// one, so `maxclients` also limits the links.
    pub(crate) async fn serve_link(
        self: Rc<Self>,
        mut socket: Stream,
        session: SessionId,
        handle: Rc<Handle>,
    ) {
        let (peer, certified) = self.shared.with_node(|node, _, _| {
            (node.peer(session).cloned(), socket.certified_users(node.config().tls_auth_clients_user))
        });
        let proxy = Proxy {
            peer: peer.unwrap_or_default(),
            address: socket.addresses().map(|both| both.0),
            certified,
        };
        let own = Cell::new(Some(session));
        let release = || own.take().into_iter().for_each(|session| self.remove(session));
        let run = async {
            socket.write_all(ACCEPTED).await?;
            let accept = |channel, origin| {
                release();
                self.serve_channel(&proxy, channel, origin);
            };
            Link::new(Side::Node).run(socket, accept).await
        };
        tokio::select! {
            biased;
            result = run => if let Err(error) = result {
                tracing::debug!("The link of the proxy at {} has failed: {error}", proxy.peer.addr);
            },
            () = handle.closed() => {}
        }
        release();
    }

    fn serve_channel(self: &Rc<Self>, proxy: &Proxy, mut channel: Channel, origin: Origin) {
        let (mut peer, address) = (proxy.peer.clone(), proxy.address.map(ChannelAddress::take));
        peer.local &= origin == Origin::Proxy;
        if let Some(Some(ChannelAddress(address))) = &address {
            peer.addr = format_addr(*address);
        }
        let admission = match &address {
            Some(None) => Err("-ERR max number of clients reached for the host of this proxy\r\n"),
            _ => self.shared.connect(self.thread, peer, &proxy.certified),
        };
        match admission {
            Ok(new_session) => {
                let served = self.serve_admitted(Transport::Channel(channel), new_session);
                tokio::task::spawn_local(async move {
                    served.await;
                    drop(address);
                });
            }
            Err(error) => _ = channel.poll_write(&Context::from_waker(Waker::noop()), error.as_bytes()),
        }
    }
}
