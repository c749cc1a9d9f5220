//! Commands for cluster mode: `views` describe the map, `changes` change it, `moves` move slots with their keys, and
//! `slots` and `slot_stats` read and measure these.
//!
//! `READONLY` also has an effect without cluster mode: a replica redirects clients that sent `CLIENT CAPA redirect` to the
//! primary, but serves their reads after `READONLY`.

pub(super) mod changes;
pub(super) mod moves;
pub(super) mod slot_stats;
pub(super) mod slots;
pub(super) mod views;

use crate::cluster::ClusterState;
use crate::commands::prelude::*;
use crate::node::Node;
use tanist_cluster::Refusal;
use tanist_types::{HashSlot, NodeId, SlotRange, SlotSet};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::new("asking", 1, Family::Cluster, asking, &[FAST, NO_DATA])
        .about("Allows the next command to access a slot that is being imported.", "O(1)")
        .acl(&["connection"]),
    TableEntry::new("readonly", 1, Family::Cluster, readonly, &[ANY_STATE, FAST, NO_DATA])
        .about("Allows this connection to read from a replica instead of being redirected.", "O(1)")
        .acl(&["connection"]),
    TableEntry::new("readwrite", 1, Family::Cluster, readwrite, &[ANY_STATE, FAST, NO_DATA])
        .about("Reverts READONLY.", "O(1)")
        .acl(&["connection"]),
    TableEntry::container("cluster", Family::Cluster, "Describes and changes the cluster of this node."),
    TableEntry::help("cluster|help", Family::Cluster, help).since("5.0.0"),
];

/// Returns the state of cluster mode, or the error without it.
pub(super) fn enabled(node: &Node) -> Result<&ClusterState, Error> {
    node.cluster.as_deref().ok_or(DISABLED)
}

const DISABLED: Error = Error::fixed("ERR This instance has cluster support disabled");
const INVALID_SLOT: Error = Error::fixed("ERR Invalid or out of range slot");

pub(super) fn parse_slot(text: &[u8]) -> Result<HashSlot, Error> {
    parse_int(text).ok().and_then(|number| HashSlot::new(number.try_into().ok()?)).ok_or(INVALID_SLOT)
}

/// Parses ranges, each given by its first and its last slot. No slot may be named twice.
fn parse_ranges<'a>(ranges: impl Iterator<Item = (&'a [u8], &'a [u8])>) -> Result<SlotSet, Error> {
    let mut slots = SlotSet::new();
    for (first, last) in ranges {
        let (first, last) = (parse_slot(first)?, parse_slot(last)?);
        if first > last {
            return Err(Error::new(format!(
                "ERR start slot number {first} is greater than end slot number {last}"
            )));
        }
        if let Some(slot) = (SlotRange { first, last }).slots().find(|slot| !slots.insert(*slot)) {
            return Err(Error::new(format!("ERR Slot {slot} specified multiple times")));
        }
    }
    Ok(slots)
}

fn refused(refusal: Refusal) -> Error {
    Error::new(format!("ERR {refusal}"))
}

fn unknown_node(text: &[u8]) -> Error {
    Error::new(format!("ERR Unknown node {}", quoted(text)))
}

/// Parses the id of a node of the map.
fn known_node(cluster: &ClusterState, text: &[u8]) -> Result<NodeId, Error> {
    NodeId::parse(text).ok().filter(|id| cluster.core.record(*id).is_some()).ok_or_else(|| unknown_node(text))
}

/// `ASKING`. A source replies `ASK` only when the target owns the whole slot, so it changes nothing.
fn asking(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    ctx.reply().ok();
    Ok(())
}

/// `READONLY`
fn readonly(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.session.readonly = true;
    ctx.reply().ok();
    Ok(())
}

/// `READWRITE`
fn readwrite(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.session.readonly = false;
    ctx.reply().ok();
    Ok(())
}

/// `CLUSTER HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    enabled(ctx.node)?;
    let subcommands = [
        ("INFO", "Return the state of the cluster."),
        ("NODES | SLOTS | SHARDS", "Describe the nodes and their slots, each in its own layout."),
        ("MYID | MYSHARDID", "Return the id of this node, or of its shard."),
        ("LINKS", "List the connections to the other nodes."),
        ("REPLICAS <node-id>", "List the replicas of a node."),
        ("COUNT-FAILURE-REPORTS <node-id>", "Count the other owners of slots that do not reach a node."),
        ("KEYSLOT <key>", "Return the slot of a key."),
        ("COUNTKEYSINSLOT <slot>", "Count the keys that this node has in a slot."),
        ("GETKEYSINSLOT <slot> <count>", "List some of those keys."),
        ("FLUSHSLOT <slot> [ASYNC|SYNC]", "Delete those keys, in all databases."),
        (
            "SLOT-STATS (SLOTSRANGE <first> <last> [MEMORY] | ORDERBY <metric> [LIMIT <n>] [ASC|DESC])",
            "Measure the keys and the load of this node's slots.",
        ),
        ("MEET <ip> <port> [<bus-port>]", "Join the cluster of another node."),
        ("REPLICATE <node-id> | NO ONE", "Become a replica of a primary, or an empty primary."),
        (
            "FAILOVER [FORCE|TAKEOVER]",
            "Replace the primary: without loss, without its reply, or without a majority.",
        ),
        ("FORGET <node-id>", "Remove a node from the cluster."),
        ("ADDSLOTS <slot> ... | ADDSLOTSRANGE <first> <last> ...", "Take slots that have no owner."),
        ("DELSLOTS <slot> ... | DELSLOTSRANGE <first> <last> ...", "Remove the owners of slots."),
        ("FLUSHSLOTS", "Give up all slots of this node, which must be empty."),
        (
            "MIGRATESLOTS SLOTSRANGE <first> <last> ... NODE <node-id> ...",
            "Begin to move slots of this node to other primaries.",
        ),
        (
            "GETSLOTMIGRATIONS | CANCELSLOTMIGRATIONS",
            "List the moves of this node, or cancel those away from it.",
        ),
        ("MIGRATION IMPORT <first> <last> ...", "Begin to move slots of another primary to this node."),
        ("MIGRATION (STATUS | CANCEL) (ID <id> | ALL)", "List or cancel moves."),
        (
            "SETSLOT <slot> (IMPORTING <node-id> | MIGRATING <node-id> | STABLE)",
            "Open a slot, so that MIGRATE moves it, or close it.",
        ),
        ("SETSLOT <slot> NODE <node-id>", "End the move of a slot, or take one whose owner does not reply."),
        (
            "SET-CONFIG-EPOCH <epoch> | BUMPEPOCH",
            "Set the config epoch of a new node, or make it the highest one.",
        ),
        ("SAVECONFIG", "Write the cluster-config-file."),
        ("RESET [SOFT|HARD]", "Forget all nodes and slots. HARD also replaces the id."),
    ];
    reply_help(ctx, "CLUSTER", &subcommands)
}
