//! Limits the number of open connections without letting idle ones keep others out.
//!
//! When all places are taken, a new connection replaces one that has not completed its request: the oldest that has sent
//! nothing, or else the oldest that has sent a part. Meanwhile further connections wait in the kernel.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;
use tokio::task::JoinHandle;
use tokio::time::sleep;

/// A connection keeps its place for at least this many retries, in which a client's first bytes arrive. A time would also
/// pass while this thread does not run, and reads nothing.
const MIN_RETRIES: u64 = 10;
/// How often a full table is checked for a free place.
const RETRY_DELAY: Duration = Duration::from_millis(5);

/// How far a connection has come. Earlier stages are closed first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Stage {
    Silent,
    Requesting,
    Responding,
}

struct Connection {
    /// The number of retries when it was added.
    since: u64,
    stage: Rc<Cell<Stage>>,
    task: JoinHandle<()>,
}

/// The open connections of a listener.
pub(super) struct Connections {
    max: usize,
    retries: u64,
    open: Vec<Connection>,
}

impl Connections {
    pub(super) fn new(max: usize) -> Connections {
        Connections { max, retries: 0, open: Vec::new() }
    }

    /// Serves a connection as soon as there is a place for it. The task that `serve` returns updates the stage.
    pub(super) async fn add<F: Future<Output = ()> + 'static>(
        &mut self,
        serve: impl FnOnce(Rc<Cell<Stage>>) -> F,
    ) {
        loop {
            self.open.retain(|connection| !connection.task.is_finished());
            if self.open.len() < self.max {
                break;
            }
            let may_close = |connection: &&mut Connection| {
                connection.stage.get() != Stage::Responding && self.retries - connection.since >= MIN_RETRIES
            };
            let closable = self.open.iter_mut().filter(may_close);
            match closable.min_by_key(|connection| (connection.stage.get(), connection.since)) {
                Some(first) => {
                    first.task.abort();
                    // The socket is closed when the task has ended.
                    let _ = (&mut first.task).await;
                }
                None => {
                    sleep(RETRY_DELAY).await;
                    self.retries += 1;
                }
            }
        }
        let stage = Rc::new(Cell::new(Stage::Silent));
        let task = tokio::task::spawn_local(serve(stage.clone()));
        self.open.push(Connection { since: self.retries, stage, task });
    }
}
