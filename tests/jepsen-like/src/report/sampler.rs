//! Records the states of the nodes.

use std::sync::{Arc, Mutex, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde::Serialize;
use tanist_local::group::{Layout, Watcher};
use tanist_local::{Stop, Workers};
use tanist_observation::Info;
use tanist_topology::Kind;

/// Time between two requests, and how long to wait for a reply.
const PERIOD: Duration = Duration::from_millis(50);

/// A node with its states: from when until when each was seen, in microseconds.
#[derive(Default, Serialize)]
pub(crate) struct NodeStates {
    name: String,
    states: Vec<(u64, u64, &'static str)>,
}

/// The running thread.
pub(crate) struct Sampler {
    layout: Arc<Mutex<Layout>>,
    thread: Workers<Vec<NodeStates>>,
}

impl Sampler {
    pub(crate) fn start(layout: &Layout, start: Instant) -> Sampler {
        let layout = Arc::new(Mutex::new(layout.clone()));
        let current = layout.clone();
        let thread = Workers::start([move |stop: &Stop| {
            let watcher = Watcher::new(PERIOD);
            let mut nodes: Vec<NodeStates> = Vec::new();
            while !stop.is_set() {
                let mut layout = current.lock().unwrap_or_else(PoisonError::into_inner).clone();
                layout.members.retain(|member| member.kind == Kind::Node);
                let view = watcher.poll(&layout);
                let now = start.elapsed().as_micros() as u64;
                nodes.resize_with(view.members.len(), Default::default);
                for (NodeStates { name, states }, (node, info)) in nodes.iter_mut().zip(view.nodes()) {
                    *name = node.label();
                    extend(states, state(info), now);
                }
                sleep(PERIOD);
            }
            nodes
        }]);
        Sampler { layout, thread }
    }

    /// Finds the nodes at these addresses from now on.
    pub(crate) fn set_addresses(&self, layout: &Layout) {
        *self.layout.lock().unwrap_or_else(PoisonError::into_inner) = layout.clone();
    }

    /// Stops the thread. Returns each node with its states.
    pub(crate) fn finish(self) -> Vec<NodeStates> {
        self.thread.finish().remove(0)
    }
}

/// A state lasts until another one is seen.
fn extend(spans: &mut Vec<(u64, u64, &'static str)>, state: &'static str, now: u64) {
    let Some((_, to, last)) = spans.last_mut() else { return spans.push((0, now, state)) };
    *to = now;
    if *last != state {
        spans.push((now, now, state));
    }
}

fn state(info: Option<&Info>) -> &'static str {
    match info {
        None => "down",
        Some(info) if info.is_loading => "loading",
        Some(info) if info.is_primary() => "primary",
        Some(info) if info.is_linked() => "replica",
        Some(_) => "unlinked",
    }
}
