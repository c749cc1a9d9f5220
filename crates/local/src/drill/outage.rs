//! Plays the operator after an outage.
//!
//! With quorum commit or `pick-policy majority`, the sentinels promote only a node that provably has all writes. After a
//! crash of all nodes that needs `appendfsync always`; otherwise the group waits for `SENTINEL FAILOVER <name> ACCEPT-LOSS`.

use std::thread::sleep;
use std::time::{Duration, Instant};

use tanist_admin::cluster::Listed;
use tanist_advice::{Deployment, Kept};
use tanist_client::{Value, connect};

use super::{Fault, STABLE_TIME};
use crate::group::view::drilled_nodes;
use crate::group::{Layout, View, Watcher};

/// How long all nodes must be ready and without a primary if the settings show that none will be elected. The sentinels
/// connect to all of them in this time, so that they choose the best one.
const CONNECT_TIME: Duration = Duration::from_secs(1);

/// Waits until a node is the primary, and sends `ACCEPT-LOSS` if the group needs it. Returns when that was first accepted.
pub(super) fn accept_loss_if_needed(
    layout: &Layout,
    before: &Deployment,
    deadline: Instant,
) -> Option<Instant> {
    let primary = *drilled_nodes(before).first()?;
    let keeps_all = Fault::Outage.promise(before, primary).kept == Kept::Acknowledged;
    let patience = match (primary.config.quorum_commit.is_required(), keeps_all) {
        // The group promises to continue by itself, and the drill tests that.
        (true, true) => return None,
        (true, false) => CONNECT_TIME,
        (false, _) => STABLE_TIME,
    };
    let watcher = Watcher::new(Duration::from_millis(500));
    let (mut waiting_since, mut accepted) = (None, None);
    while Instant::now() < deadline {
        let view = watcher.poll(layout);
        if !view.lacks_primary() {
            break;
        }
        // A sentinel pursues the request by itself. In a cluster, another shard may still need one.
        if !view.leaderless() || accepted.is_some() && !layout.is_cluster() {
            waiting_since = None;
        } else if waiting_since.get_or_insert_with(Instant::now).elapsed() >= patience
            && accept_loss(layout, &view)
        {
            accepted.get_or_insert_with(Instant::now);
            waiting_since = None;
        }
        sleep(Duration::from_millis(20));
    }
    accepted
}

/// Returns whether a sentinel, or a node of a shard without a primary, has begun the failover.
fn accept_loss(layout: &Layout, view: &View) -> bool {
    if let Some(cluster) = &view.deployment.survey {
        let take_over = |replica: &Listed| {
            connect(&replica.address, layout.password.as_deref())
                .is_ok_and(|mut client| client.request(&["CLUSTER", "FAILOVER", "TAKEOVER"]).is_ok())
        };
        return cluster.leaderless().filter(|primary| cluster.map.replicas(primary).any(take_over)).count()
            > 0;
    }
    layout.sentinels().any(|sentinel| {
        let reply = layout
            .login(sentinel)
            .and_then(|mut c| c.call(&["SENTINEL", "FAILOVER", &layout.name, "ACCEPT-LOSS"]));
        matches!(reply, Ok(Value::Simple(_)))
    })
}
