//! Copies the bytes between a client without a session and the primary.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tanist_link::Transport;
use tanist_protocol::Address;
use tanist_proxy_core::{CHECK_TIMEOUT, Route};
use tanist_runtime::stream::Stream;
use tokio::io::{AsyncWriteExt, copy, split};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use crate::dialer::Dialer;
use crate::follower::Follower;
use crate::{RETRY, Shared, close};

/// How long a new connection waits for a primary.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long it waits for the end of a failover. One that cannot succeed must not keep clients from a working primary.
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(3);
/// How long it has the sentinels asked without a pause. Most failovers are over by then.
const EAGER_TIMEOUT: Duration = Duration::from_millis(200);

/// Serves a client until it or the primary closes the connection, or the primary changes. `first` is what was read of it already.
pub(crate) async fn serve(
    mut client: Transport,
    first: Vec<u8>,
    follower: &Follower,
    dialer: &Dialer,
    shared: &Shared,
) -> io::Result<()> {
    let _counted = shared.counts.plain.enter();
    let mut primary = follower.primary.subscribe();
    let server = timeout(CONNECT_TIMEOUT, connect(follower, dialer, shared, &mut primary)).await?;
    follower.record(Route::note_opened);
    let result = tokio::select! {
        result = relay(&mut client, first, server, follower, shared) => result,
        _ = primary.changed() => Ok(()),
    };
    follower.record(Route::note_ended);
    result?;
    close(&mut client).await
}

async fn connect(
    follower: &Follower,
    dialer: &Dialer,
    shared: &Shared,
    primary: &mut watch::Receiver<Option<Address>>,
) -> Stream {
    loop {
        await_admission(follower).await;
        let address = primary.borrow_and_update().clone();
        let attempt = async {
            if let Some(address) = address
                && let Ok(stream) =
                    dialer.open(&address).await.inspect_err(|error| shared.note_failure(&address, error))
            {
                return Some(stream);
            }
            sleep(RETRY).await;
            None
        };
        tokio::select! {
            stream = attempt => if let Some(stream) = stream { return stream },
            // The host may be lost, so that connecting takes minutes.
            _ = primary.changed() => {}
        }
    }
}

async fn await_admission(follower: &Follower) {
    let (arrived_at, mut route) = (follower.clock.mono(), follower.route.subscribe());
    let waited = || follower.clock.mono().since(arrived_at);
    while !route.borrow_and_update().admits(arrived_at, follower.clock.mono()) && waited() < FAILOVER_TIMEOUT
    {
        if waited() < EAGER_TIMEOUT && follower.primary.borrow().is_some() {
            follower.refresh();
            let _ = timeout(CHECK_TIMEOUT, route.changed()).await;
        } else {
            sleep(RETRY).await;
        }
    }
}

/// Copies in both directions. If the node ends the connection, the route records that before the client can connect again.
async fn relay(
    client: &mut Transport,
    first: Vec<u8>,
    server: Stream,
    follower: &Follower,
    shared: &Shared,
) -> io::Result<()> {
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) = (split(client), split(server));
    let has_left = AtomicBool::new(false);
    let primary = follower.primary.subscribe();
    let note_close = || {
        if !has_left.load(Ordering::Relaxed) && matches!(primary.has_changed(), Ok(false)) {
            follower.record(|route| route.note_closed_by_node(follower.clock.mono()));
        }
    };
    let requests = async {
        to_server.write_all(&first).await?;
        to_server.flush().await?;
        drop(first);
        tokio::select! {
            copied = copy(&mut from_client, &mut to_server) => copied.map(drop)?,
            () = shared.drain() => {}
        }
        has_left.store(true, Ordering::Relaxed);
        to_server.shutdown().await
    };
    let replies = async {
        copy(&mut from_server, &mut to_client).await?;
        note_close();
        to_client.shutdown().await
    };
    tokio::try_join!(requests, replies).map(drop).inspect_err(|_| note_close())
}
