//! Records the states of the nodes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle, sleep};
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tanist_lab::group::view::NodeView;
use tanist_lab::group::{Layout, Watcher};
use tanist_topology::Kind;

/// Time between two requests, and how long to wait for a reply.
const PERIOD: Duration = Duration::from_millis(50);

/// A state and the time in which it was seen, in microseconds.
struct Span {
    from: u64,
    to: u64,
    state: &'static str,
}

/// The running thread.
pub(crate) struct Sampler {
    stop: Arc<AtomicBool>,
    layout: Arc<Mutex<Layout>>,
    thread: JoinHandle<Vec<(String, Vec<Span>)>>,
}

impl Sampler {
    pub(crate) fn start(layout: &Layout, start: Instant) -> Sampler {
        let stop = Arc::new(AtomicBool::new(false));
        let layout = Arc::new(Mutex::new(layout.clone()));
        let (current, stopped) = (layout.clone(), stop.clone());
        let thread = thread::spawn(move || {
            let mut watcher = Watcher::new(PERIOD);
            let mut nodes: Vec<(String, Vec<Span>)> = Vec::new();
            while !stopped.load(Ordering::Relaxed) {
                let mut layout = current.lock().unwrap_or_else(PoisonError::into_inner).clone();
                layout.members.retain(|member| member.kind == Kind::Node);
                let view = watcher.poll(&layout);
                let now = start.elapsed().as_micros() as u64;
                nodes.resize_with(view.nodes.len(), Default::default);
                for ((label, spans), node) in nodes.iter_mut().zip(&view.nodes) {
                    label.clone_from(&node.label);
                    extend(spans, state(node), now);
                }
                sleep(PERIOD);
            }
            nodes
        });
        Sampler { stop, layout, thread }
    }

    /// Finds the nodes at these addresses from now on.
    pub(crate) fn set_addresses(&self, layout: &Layout) {
        *self.layout.lock().unwrap_or_else(PoisonError::into_inner) = layout.clone();
    }

    /// Stops the thread. Returns each node with its states.
    pub(crate) fn finish(self) -> Value {
        self.stop.store(true, Ordering::Relaxed);
        let nodes = self.thread.join().unwrap_or_default();
        let node = |(name, spans): &(String, Vec<Span>)| {
            let states: Vec<Value> =
                spans.iter().map(|span| json!([span.from, span.to, span.state])).collect();
            json!({"name": name, "states": states})
        };
        nodes.iter().map(node).collect()
    }
}

/// A state lasts until another one is seen.
fn extend(spans: &mut Vec<Span>, state: &'static str, now: u64) {
    match spans.last_mut() {
        Some(last) if last.state == state => last.to = now,
        last => {
            let from = last.map_or(0, |last| {
                last.to = now;
                now
            });
            spans.push(Span { from, to: now, state });
        }
    }
}

fn state(node: &NodeView) -> &'static str {
    match node.role.as_str() {
        _ if !node.answers => "down",
        _ if node.loading.is_some() => "loading",
        "primary" => "primary",
        "replica" if node.link == "up" => "replica",
        _ => "unlinked",
    }
}
