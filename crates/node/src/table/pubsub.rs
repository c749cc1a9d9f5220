//! Publish and subscribe.

use crate::command::{Arg, Command, Flags, Group, KeyAccess, KeySpec};
use crate::commands::pubsub as run;

const LISTEN: Flags = Flags::PUBSUB.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE);
const SEND: Flags =
    Flags::PUBSUB.and(Flags::LOADING).and(Flags::STALE).and(Flags::FAST).and(Flags::MAY_REPLICATE);
const ASK: Flags = Flags::PUBSUB.and(Flags::LOADING).and(Flags::STALE);
const SHARD_CHANNELS: &[KeySpec] = &[KeySpec::range(1, -1, 1, KeyAccess::Channel, &[])];
const HELP: Flags = Flags::LOADING.and(Flags::STALE);

pub(super) const COMMANDS: &[Command] = &[
    Command::new("subscribe", -2, Group::Pubsub, run::subscribe)
        .flags(LISTEN)
        .since("2.0.0")
        .about("Subscribes to channels.", "O(N) for N channels")
        .args(&[Arg::new("channel", "string").multiple()]),
    Command::new("unsubscribe", -1, Group::Pubsub, run::unsubscribe)
        .flags(LISTEN)
        .since("2.0.0")
        .about(
            "Unsubscribes from the given channels, or from all.",
            "O(N * S) for N channels with S subscribers each",
        )
        .args(&[Arg::new("channel", "string").optional().multiple()]),
    Command::new("psubscribe", -2, Group::Pubsub, run::psubscribe)
        .flags(LISTEN)
        .since("2.0.0")
        .about("Subscribes to the channels that match patterns.", "O(N) for N patterns")
        .args(&[Arg::new("pattern", "pattern").multiple()]),
    Command::new("punsubscribe", -1, Group::Pubsub, run::punsubscribe)
        .flags(LISTEN)
        .since("2.0.0")
        .about(
            "Unsubscribes from the given patterns, or from all.",
            "O(N * S) for N patterns with S subscribers each",
        )
        .args(&[Arg::new("pattern", "pattern").optional().multiple()]),
    Command::new("publish", 3, Group::Pubsub, run::publish)
        .flags(SEND)
        .since("2.0.0")
        .about(
            "Publishes a message to a channel.",
            "O(R + P) for R receivers and P distinct patterns with subscribers",
        )
        .args(&[Arg::new("channel", "string"), Arg::new("message", "string")]),
    Command::new("ssubscribe", -2, Group::Pubsub, run::ssubscribe)
        .flags(LISTEN)
        .keys(SHARD_CHANNELS)
        .since("7.0.0")
        .about("Subscribes to shard channels.", "O(N) for N shard channels")
        .args(&[Arg::new("shardchannel", "string").multiple()]),
    Command::new("sunsubscribe", -1, Group::Pubsub, run::sunsubscribe)
        .flags(LISTEN)
        .keys(SHARD_CHANNELS)
        .since("7.0.0")
        .about(
            "Unsubscribes from the given shard channels, or from all.",
            "O(N * S) for N shard channels with S subscribers each",
        )
        .args(&[Arg::new("shardchannel", "string").optional().multiple()]),
    Command::new("spublish", 3, Group::Pubsub, run::spublish)
        .flags(SEND)
        .keys(&[KeySpec::one(1, KeyAccess::Channel, &[])])
        .since("7.0.0")
        .about("Sends a message to the subscribers of a shard channel.", "O(R) for R receivers")
        .args(&[Arg::new("shardchannel", "string"), Arg::new("message", "string")]),
    Command::container(
        "pubsub",
        Group::Pubsub,
        &[
            Command::sub("channels", "pubsub|channels", -2, Group::Pubsub, run::channels)
                .flags(ASK)
                .since("2.8.0")
                .about(
                    "Lists the channels that have subscribers.",
                    "O(N) comparisons with the pattern for N channels with subscribers",
                )
                .args(&[Arg::new("pattern", "pattern").optional()]),
            Command::sub("help", "pubsub|help", 2, Group::Pubsub, run::help)
                .flags(HELP)
                .since("6.2.0")
                .about("Lists the subcommands.", "O(1)"),
            Command::sub("numpat", "pubsub|numpat", 2, Group::Pubsub, run::numpat)
                .flags(ASK)
                .since("2.8.0")
                .about("Counts the patterns that have subscribers.", "O(1)"),
            Command::sub("numsub", "pubsub|numsub", -2, Group::Pubsub, run::numsub)
                .flags(ASK)
                .since("2.8.0")
                .about("Counts the subscribers of channels.", "O(N) for N channels in the command")
                .args(&[Arg::new("channel", "string").optional().multiple()]),
            Command::sub("shardchannels", "pubsub|shardchannels", -2, Group::Pubsub, run::shardchannels)
                .flags(ASK)
                .since("7.0.0")
                .about(
                    "Lists the shard channels that have subscribers.",
                    "O(N) comparisons with the pattern for N shard channels with subscribers",
                )
                .args(&[Arg::new("pattern", "pattern").optional()]),
            Command::sub("shardnumsub", "pubsub|shardnumsub", -2, Group::Pubsub, run::shardnumsub)
                .flags(ASK)
                .since("7.0.0")
                .about(
                    "Counts the subscribers of shard channels.",
                    "O(N) for N shard channels in the command",
                )
                .args(&[Arg::new("shardchannel", "string").optional().multiple()]),
        ],
    )
    .since("2.8.0")
    .about("Reports channels and their subscribers.", "Varies with the subcommand"),
];
