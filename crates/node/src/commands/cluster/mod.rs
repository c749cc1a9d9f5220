//! Commands for cluster mode: `views` describe the map, `changes` change it, and `slots` read the keys of slots.
//!
//! `READONLY` also has an effect without cluster mode: a replica redirects clients that sent `CLIENT CAPA redirect` to the
//! primary, but serves their reads after `READONLY`.

pub(super) mod changes;
pub(super) mod slots;
pub(super) mod views;

use crate::cluster::ClusterState;
use crate::commands::prelude::*;
use crate::node::Node;
use tanist_types::{HashSlot, NodeId};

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
fn enabled(node: &Node) -> Result<&ClusterState, Error> {
    node.cluster.as_deref().ok_or(DISABLED)
}

const DISABLED: Error = Error::fixed("ERR This instance has cluster support disabled");
const INVALID_SLOT: Error = Error::fixed("ERR Invalid or out of range slot");

fn parse_slot(text: &[u8]) -> Result<HashSlot, Error> {
    parse_int(text).ok().and_then(|number| HashSlot::new(number.try_into().ok()?)).ok_or(INVALID_SLOT)
}

fn unknown_node(text: &[u8]) -> Error {
    Error::new(format!("ERR Unknown node {}", quoted(text)))
}

/// Parses the id of a node of the map.
fn known_node(cluster: &ClusterState, text: &[u8]) -> Result<NodeId, Error> {
    NodeId::parse(text).ok().filter(|id| cluster.core.record(*id).is_some()).ok_or_else(|| unknown_node(text))
}

/// `ASKING`. No slot is ever being imported, so it changes nothing.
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
        (
            "SLOT-STATS (SLOTSRANGE <first> <last> | ORDERBY key-count [LIMIT <n>] [ASC|DESC])",
            "Count the keys of this node's slots.",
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
        ("SETSLOT <slot> NODE <node-id>", "Take a slot whose owner does not reply."),
        (
            "SET-CONFIG-EPOCH <epoch> | BUMPEPOCH",
            "Set the config epoch of a new node, or make it the highest one.",
        ),
        ("SAVECONFIG", "Write the cluster-config-file."),
        ("RESET [SOFT|HARD]", "Forget all nodes and slots. HARD also replaces the id."),
    ];
    reply_help(ctx, "CLUSTER", &subcommands)
}
