//! Sends the commands in the table of kinds.
//!
//! | sign | meaning |
//! |---|---|
//! | `@` | The number of the item. The step is sent for each item. |
//! | `...` after a word | The word is repeated for each item, and the step is sent once. |
//! | `{count}`, `{token}` | The number of items, and a token for the session of the item. |
//! | `{port}` | A port of the benchmark on which no server responds. |
//! | `; ` | Separates the commands of a step. |
//! | `·` | A space within an argument. |

use anyhow::{Context as _, Result};
use tanist_client::Client;

pub(super) type Steps = &'static [&'static str];

/// The values of the signs that are the same for all items.
#[derive(Clone, Copy, Debug)]
pub(super) struct Items {
    pub(super) count: usize,
    pub(super) silent_port: u16,
    /// Number of steps that are sent before their replies are read.
    pub(super) batch: usize,
}

impl Items {
    /// Queues a step for one item. Returns the number of its commands.
    pub(super) fn queue(self, client: &mut Client, step: &str, item: usize) -> usize {
        let step = step
            .replace("{count}", &self.count.to_string())
            .replace("{port}", &self.silent_port.to_string())
            .replace("{token}", &format!("{item:040}"));
        for command in step.split("; ") {
            let words = command.split(' ').flat_map(|word| {
                let (word, items) =
                    word.strip_suffix("...").map_or((word, item..=item), |word| (word, 1..=self.count));
                items.map(move |item| word.replace('@', &item.to_string()).replace('·', " "))
            });
            let words: Vec<String> = words.collect();
            client.queue(&words.iter().map(String::as_bytes).collect::<Vec<_>>());
        }
        step.split("; ").count()
    }

    /// Sends steps and reads their replies.
    pub(super) fn send(self, client: &mut Client, steps: &[&str]) -> Result<()> {
        for step in steps {
            let is_for_each = step.contains('@') && !step.contains("...");
            self.repeat(client, step, if is_for_each { self.count } else { 1 })?;
        }
        Ok(())
    }

    /// Sends a step for the first items.
    pub(super) fn repeat(self, client: &mut Client, step: &str, times: usize) -> Result<()> {
        for first in (1..=times).step_by(self.batch) {
            let items = first..=times.min(first + self.batch - 1);
            let commands = items.map(|item| self.queue(client, step, item)).sum();
            client.complete(commands).with_context(|| step.to_owned())?;
        }
        Ok(())
    }
}
