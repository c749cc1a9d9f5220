//! Decides how a command is served. Its keys follow from the nodes' table of commands. One without keys is refused unless it is
//! listed here, so that a new command never returns the part of one shard as the whole.

use super::facade::View;
use super::merge::Merge;
use super::request::Audience;
use super::subscriptions::Kind;
use tanist_commands::command::{Command, Family, Flags};
use tanist_commands::{keys, slot_of_cursor};
use tanist_protocol::session::CHANNEL_SLOT;
use tanist_resp::Args;
use tanist_types::HashSlot;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Class {
    /// All its keys are in this slot.
    Slot(HashSlot),
    /// Its keys are in several slots.
    CrossSlot,
    /// It has no keys, and goes to the owner of [`CHANNEL_SLOT`] unless it is part of a transaction.
    Channels,
    /// `SCAN`, which continues in this slot.
    Scan(HashSlot),
    /// Any shard can answer it.
    Any,
    /// Several shards run it.
    Broadcast(Audience, Merge),
    /// It changes the state of the connection, which all lanes share.
    Setting,
    /// It describes the cluster.
    Describe(View),
    Subscribe(Kind, HashSlot),
    Unsubscribe(Kind),
    /// It is not available, for this reason.
    Refused(&'static str),
}

impl Class {
    pub(super) fn of(command: &Command, args: Args<'_, '_>) -> Class {
        match command.full_name {
            "ssubscribe" => match of_keys(command, args) {
                Some(Class::Slot(slot)) => Class::Subscribe(Kind::Shard, slot),
                _ => Class::CrossSlot,
            },
            "sunsubscribe" => Class::Unsubscribe(Kind::Shard),
            "migrate" => Class::Refused(ONE_NODE),
            name if command.keys.is_empty() => without_keys(name, args),
            // A script without keys can publish. Other commands have wrong arguments, which the node reports.
            _ if command.family == Family::Scripting => of_keys(command, args).unwrap_or(Class::Channels),
            _ => of_keys(command, args).unwrap_or(Class::Any),
        }
    }
}

const ONE_NODE: &str = "it concerns one node. Connect to that node";

pub(super) fn of_keys(command: &Command, args: Args<'_, '_>) -> Option<Class> {
    let mut class = None;
    keys::visit(command, args, &mut |key| {
        let own = Class::Slot(HashSlot::of(args.at(key.index)));
        class = Some(if class.is_none_or(|class| class == own) { own } else { Class::CrossSlot });
    })?;
    class
}

fn without_keys(name: &str, args: Args<'_, '_>) -> Class {
    let all = |merge| Class::Broadcast(Audience::Owners, merge);
    match name {
        "scan" => Class::Scan(slot_of_cursor(args.at(1))),
        "dbsize" => Class::Broadcast(Audience::EachSlotOnce, Merge::Sum),
        "keys" => Class::Broadcast(Audience::EachSlotOnce, Merge::Concatenation),
        "wait" | "waitaof" => Class::Broadcast(Audience::Used, Merge::Minimum),
        "flushall" | "flushdb" => all(Merge::Flush),
        "randomkey" => all(Merge::AnyKey),
        "script|load" | "script|flush" | "function|load" | "function|delete" | "function|flush"
        | "function|restore" => Class::Broadcast(Audience::Primaries, Merge::First),
        "script|exists" => all(Merge::Minimum),
        "script|kill" | "function|kill" => all(Merge::AnySuccess),
        "pubsub|shardchannels" => all(Merge::Concatenation),
        "pubsub|shardnumsub" => all(Merge::Sum),

        "publish" | "pubsub|channels" | "pubsub|numsub" | "pubsub|numpat" => Class::Channels,
        "subscribe" | "psubscribe" if args.iter().skip(1).any(names_keyspace_events) => {
            Class::Refused("each node publishes only its own keyspace events. Subscribe on all primaries")
        }
        "subscribe" => Class::Subscribe(Kind::Channel, CHANNEL_SLOT),
        "psubscribe" => Class::Subscribe(Kind::Pattern, CHANNEL_SLOT),
        "unsubscribe" => Class::Unsubscribe(Kind::Channel),
        "punsubscribe" => Class::Unsubscribe(Kind::Pattern),

        "auth" | "hello" | "select" | "readonly" | "readwrite" => Class::Setting,
        "client|setname" | "client|setinfo" | "client|capa" => Class::Setting,
        "client|no-evict" | "client|no-touch" | "client|import-source" => Class::Setting,
        "himport|prepare" | "himport|discard" | "himport|discardall" => Class::Setting,

        "cluster|slots" => Class::Describe(View::Slots),
        "cluster|shards" => Class::Describe(View::Shards),
        "cluster|nodes" => Class::Describe(View::Nodes),
        "cluster|info" => Class::Describe(View::Info),
        "cluster|myid" | "cluster|myshardid" => Class::Describe(View::Id),

        "ping" | "echo" | "time" | "info" | "role" | "lolwut" | "asking" | "unwatch" | "swapdb" => Class::Any,
        "cluster|keyslot" | "config|get" | "module|list" | "acl|whoami" | "acl|cat" | "acl|genpass" => {
            Class::Any
        }
        "function|list" | "function|dump" | "script|show" => Class::Any,
        "client|id" | "client|info" | "client|getname" | "client|getredir" | "client|trackinginfo" => {
            Class::Any
        }
        _ if name.starts_with("command") || name.ends_with("|help") => Class::Any,

        "client|tracking" | "client|caching" => {
            Class::Refused("it keeps no client-side caches. Turn that off in your library")
        }
        "client|reply" => Class::Refused("it sends every reply"),
        _ => Class::Refused(ONE_NODE),
    }
}

fn names_keyspace_events(channel: &[u8]) -> bool {
    ["__keyspace", "__keyevent", "__key*", "__subkey"]
        .iter()
        .any(|prefix| channel.starts_with(prefix.as_bytes()))
}

/// Returns whether a call can wait for other clients, or for replicas.
pub(super) fn may_block(command: &Command, args: Args<'_, '_>) -> bool {
    command.flags.has(Flags::BLOCKING)
        && (command.family != Family::Stream || args.iter().any(|word| word.eq_ignore_ascii_case(b"BLOCK")))
}
