//! The shared links of one thread: one to each node, for as long as it has channels.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::time::Duration;

use tanist_link::{ACCEPTED, Channel, HELLO, Link, Origin, Side};
use tanist_protocol::Address;
use tanist_runtime::stream::{Connector, Stream};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::watch;
use tokio::task::{spawn_local, yield_now};
use tokio::time::{sleep, timeout};

use crate::relaying::DIAL_TIMEOUT;

/// A server that has refused a link is asked again after this time.
const REFUSAL_TIME: Duration = Duration::from_secs(1);
/// A link ends when its node has accepted nothing for this long. New clients would otherwise wait on a broken one.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(10);

/// The result of an attempt to open a link.
enum Outcome {
    Open(Link),
    /// The server has no links, or accepts no connection now. One of a client's own shows which.
    Refused,
    Failed(io::Error),
}

/// All clients wait for the same attempt, so a failover costs one handshake.
type Attempt = watch::Receiver<Option<Outcome>>;

#[derive(Default)]
pub(crate) struct Pool(Rc<RefCell<BTreeMap<Address, Attempt>>>);

impl Pool {
    /// Opens a channel to a node. Returns `None` if that accepts no link.
    pub(crate) async fn open(
        &self,
        node: &Address,
        connector: &Connector,
        origin: Origin,
    ) -> io::Result<Option<Channel>> {
        let known = self.0.borrow().get(node).cloned();
        let mut attempt = known.unwrap_or_else(|| self.begin(node.clone(), connector.clone()));
        let outcome = attempt.wait_for(Option::is_some).await.map_err(io::Error::other)?;
        match &*outcome {
            Some(Outcome::Open(link)) => {
                link.open(origin).map(Some).ok_or(io::ErrorKind::ConnectionReset.into())
            }
            Some(Outcome::Failed(error)) => Err(io::Error::new(error.kind(), error.to_string())),
            Some(Outcome::Refused) | None => Ok(None),
        }
    }

    fn begin(&self, node: Address, connector: Connector) -> Attempt {
        let (attempts, (outcome, attempt)) = (self.0.clone(), watch::channel(None));
        attempts.borrow_mut().insert(node.clone(), attempt.clone());
        spawn_local(async move {
            let publish = |result: Outcome| drop(outcome.send(Some(result)));
            match timeout(DIAL_TIMEOUT, dial(&node, &connector)).await.unwrap_or_else(|late| Err(late.into()))
            {
                Ok(Some(socket)) => {
                    let link = Link::new(Side::Proxy);
                    publish(Outcome::Open(link.clone()));
                    // The clients open their channels first, because a link without any ends. They report its failure, too.
                    yield_now().await;
                    drop(link.run(socket, |_, _| {}).await);
                }
                Ok(None) => {
                    publish(Outcome::Refused);
                    sleep(REFUSAL_TIME).await;
                }
                Err(error) => publish(Outcome::Failed(error)),
            }
            attempts.borrow_mut().remove(&node);
        });
        attempt
    }
}

/// Returns a connection that the node has accepted as a link.
async fn dial(node: &Address, connector: &Connector) -> io::Result<Option<Stream>> {
    let (mut socket, mut reply) = (connector.connect(&node.host, node.port).await?, [0; ACCEPTED.len()]);
    socket.descriptor().map(|tcp| tanist_runtime::tcp::limit_silence(&tcp, SILENCE_TIMEOUT)).transpose()?;
    let greet = async {
        socket.write_all(HELLO).await?;
        socket.flush().await?;
        socket.read_exact(&mut reply).await
    };
    Ok((greet.await.is_ok() && reply == ACCEPTED).then_some(socket))
}
