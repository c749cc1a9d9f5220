//! The connections of the proxy itself to the primary of each shard (see `control`). A thread opens them with its first lane to that
//! shard, and keeps them until the shard is gone.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, Mutex};

use tanist_proxy_core::Suspects;
use tanist_proxy_core::cluster::Map;
use tanist_types::ShardId;
use tokio::sync::watch;
use tokio::task::spawn_local;

use super::Cluster;
use crate::control::{Confirmations, keep, read_reports, send_confirmations};
use crate::lock;
use crate::workers::Worker;

thread_local! {
    static CONTROLS: RefCell<BTreeMap<ShardId, Rc<Control>>> = RefCell::default();
}

/// What the lanes of one thread to one shard share.
#[derive(Default)]
pub(super) struct Control {
    pub(super) confirmations: Confirmations,
    pub(super) suspects: Mutex<Suspects>,
}

impl Control {
    /// Returns the control of a shard on this thread, and opens its connections at the first call.
    pub(super) fn of(shard: ShardId, cluster: &Cluster, worker: &Rc<Worker>) -> Rc<Control> {
        let start = || {
            let control = Rc::new(Control::default());
            spawn_local(control.clone().follow(shard, cluster.map.subscribe(), worker.clone()));
            control
        };
        CONTROLS.with_borrow_mut(|all| all.entry(shard).or_insert_with(start).clone())
    }

    async fn follow(self: Rc<Self>, shard: ShardId, mut map: watch::Receiver<Arc<Map>>, worker: Rc<Worker>) {
        let shared = &*worker.shared;
        while let Some(node) = { map.borrow_and_update().primary(shard).cloned() } {
            tokio::select! {
                biased;
                _ = keep(shared, || read_reports(&node, shared, &self.suspects)) => {}
                _ = keep(shared, || send_confirmations(&node, &worker, &self.confirmations)) => {}
                _ = map.wait_for(|map| map.primary(shard) != Some(&node)) => {}
            }
            lock(&self.suspects).disconnected(shared.clock.mono());
        }
        CONTROLS.with_borrow_mut(|all| all.remove(&shard));
    }
}
