//! W35: each write that a full resync removes from a node with persistence is in the new data, or in a durable file.
//!
//! The check compares the values of the registers, and so does not depend on replication ids or positions.

use crate::client::number_in;
use crate::disk::Disk;
use crate::host::Ctx;
use crate::node::new_node;
use crate::volume::Volume;
use std::collections::BTreeMap;
use tanist_config::ServerConfig;
use tanist_node::{Node, Outputs};
use tanist_protocol::LinkState;
use tanist_resp::{Decoder, Value};
use tanist_types::{LogPos, Now, ReplId, Rng};

/// The numbers in registers, by key.
type Registers = BTreeMap<String, u64>;

/// The data of a node that has no link to its primary.
pub(crate) struct OldData {
    log_end: (ReplId, LogPos),
    registers: Registers,
    /// Set while the new data is loaded: the connection that has sent it, and what a power failure could have left when
    /// the old data was deleted.
    deleted: Option<(u64, Volume)>,
}

impl OldData {
    /// Checks a node after a step. `attempt` is its connection to the primary. Returns the state for the next step.
    pub(crate) fn check(
        before: Option<OldData>,
        node: &Node,
        attempt: Option<u64>,
        ctx: &mut Ctx<'_>,
    ) -> Option<OldData> {
        let status = node.node_status();
        let (log_end, is_linked) = ((status.history, status.log_end.pos), status.link == LinkState::Up);
        match (before, attempt) {
            (Some(old), _) if old.log_end == log_end && !is_linked => return Some(old),
            // The resync has ended early, and the former files stay.
            (Some(OldData { deleted: Some((by, _)), .. }), _) if Some(by) != attempt => {}
            (Some(old), _) if is_linked => old.compare(node, ctx),
            (Some(mut old), Some(attempt)) => {
                old.deleted.get_or_insert_with(|| (attempt, after_power_failure(ctx.disk, ctx.now)));
                return Some(old);
            }
            _ => {}
        }
        (!is_linked && node.is_replica()).then(|| OldData {
            log_end,
            registers: registers(node, ctx.oracle.keys()),
            deleted: None,
        })
    }

    fn compare(mut self, node: &Node, ctx: &mut Ctx<'_>) {
        let new = registers(node, self.registers.keys().map(String::as_str));
        self.registers.retain(|key, old| new.get(key).is_none_or(|new| new < old));
        if self.registers.is_empty() {
            return;
        }
        let left = self.deleted.map_or_else(|| after_power_failure(ctx.disk, ctx.now), |(_, left)| left);
        for path in left.paths().filter(|path| path.contains("/set-aside/")) {
            let file = left.read(path).unwrap_or_default();
            let kept = match path.rsplit('.').next() {
                Some("aof") => written(&file),
                Some("rdb") => saved(&file, &self.registers, ctx.now).unwrap_or_default(),
                _ => continue,
            };
            self.registers.retain(|key, old| kept.get(key) != Some(old));
        }
        if let Some((key, number)) = self.registers.first_key_value() {
            ctx.watch
                .fail(format!("W35: a resync of {} has removed the last copy of {key} = {number}", ctx.me));
        }
    }
}

/// Uses a generator of its own, so that the check changes no schedule.
fn after_power_failure(disk: &Disk, now: Now) -> Volume {
    disk.volume.borrow().after_power_failure(&mut Rng::from_seed(now.mono.nanos()))
}

fn registers<'k>(node: &Node, keys: impl Iterator<Item = &'k str>) -> Registers {
    keys.filter_map(|key| Some((key.to_owned(), number_in(&node.string(key.as_bytes())?)?))).collect()
}

/// Returns the last numbers that a file of commands writes in database 0.
fn written(file: &[u8]) -> Registers {
    let (mut decoder, mut found, mut is_selected) = (Decoder::new(), Registers::new(), false);
    decoder.feed(file);
    while let Ok(Some(Value::Array(command))) = decoder.next() {
        match command.iter().filter_map(Value::as_str).collect::<Vec<_>>()[..] {
            [name, db] if name.eq_ignore_ascii_case("select") => is_selected = db == "0",
            [name, key, value, ..] if is_selected && name.eq_ignore_ascii_case("set") => {
                found.extend(number_in(value.as_bytes()).map(|number| (key.to_owned(), number)));
            }
            _ => {}
        }
    }
    found
}

/// Returns the numbers that a snapshot has for the keys of `wanted`; `None` if it is damaged.
fn saved(file: &[u8], wanted: &Registers, now: Now) -> Option<Registers> {
    let mut node = new_node(ServerConfig::of_redis(), &mut Rng::from_seed(0), now);
    node.load_begin(now, None);
    node.load_bytes(now, file).ok()?;
    node.load_end(now, &mut Outputs::new()).ok()?;
    Some(registers(&node, wanted.keys().map(String::as_str)))
}
