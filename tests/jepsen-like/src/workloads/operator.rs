//! An operator who sends commands about files to any node at any time, whatever fault is in effect.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::sleep;
use std::time::Duration;

use clap::ValueEnum;
use tanist_client::{Client, Value};
use tanist_local::group::Layout;
use tanist_types::Rng;

use crate::events::{Event, Events};
use crate::faults::Persistence;

/// Maximum pause between two commands.
const MAX_PAUSE: Duration = Duration::from_millis(600);
/// Maximum time for which `appendonly` has the other value.
const MAX_SWITCH_TIME: Duration = Duration::from_millis(200);
/// Time limit for a node's reply.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);

/// What the operator does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Task {
    /// BGREWRITEAOF
    Rewrite,
    /// BGSAVE
    Snapshot,
    /// BGSAVE or BGREWRITEAOF in a transaction with a write
    Transaction,
    /// CONFIG SET appendonly to the other value and back; the files then promise nothing
    SwitchAppendonly,
    /// CLUSTER MIGRATESLOTS of the clients' slot, away from the first shard and back
    Reshard,
}

/// Does the tasks until `stop` is set. Transactions are left to [`super::ledgers`], since they contain writes, and
/// moves to [`super::reshard`].
pub(super) fn run(
    tasks: &[Task],
    (layout, persistence): (&Layout, Persistence),
    events: &Events,
    mut rng: Rng,
    stop: &AtomicBool,
) {
    let tasks: Vec<Task> =
        tasks.iter().copied().filter(|task| !matches!(task, Task::Transaction | Task::Reshard)).collect();
    let nodes: Vec<_> = layout.nodes().collect();
    while !tasks.is_empty() && !stop.load(Ordering::Relaxed) {
        sleep(rng.between(Duration::ZERO, MAX_PAUSE));
        let node = nodes[rng.below(nodes.len() as u64) as usize];
        let task = tasks[rng.below(tasks.len() as u64) as usize];
        let Ok(mut client) = layout.login_within(node, REPLY_TIMEOUT) else {
            continue;
        };
        // The node may be down or refuse the command. Only what has happened is counted.
        let _ = match task {
            Task::Rewrite => client.call(&["BGREWRITEAOF"]).map(drop),
            Task::Snapshot => client.call(&["BGSAVE"]).map(drop),
            Task::SwitchAppendonly => switch(&mut client, persistence, events, &mut rng),
            Task::Transaction | Task::Reshard => Ok(()),
        };
    }
}

/// Changes `appendonly` and changes it back, once or twice. A node that hangs meanwhile receives all commands later.
fn switch(client: &mut Client, persistence: Persistence, events: &Events, rng: &mut Rng) -> io::Result<()> {
    let values = if persistence == Persistence::None { ["yes", "no"] } else { ["no", "yes"] };
    let values = values.repeat(1 + rng.below(2) as usize);
    for value in &values {
        client.queue(&[b"CONFIG", b"SET", b"appendonly", value.as_bytes()]);
        client.flush()?;
        if rng.chance(2, 3) {
            sleep(rng.between(Duration::ZERO, MAX_SWITCH_TIME));
        }
    }
    let replies = values.iter().map(|_| client.read()).collect::<io::Result<Vec<_>>>()?;
    if !replies.iter().any(|reply| matches!(reply, Value::Error(_))) {
        events.record(Event::AppendOnlySwitch);
    }
    Ok(())
}
