//! The commands whose replies reveal no data. With quorum commit they are answered at once, also without a majority.
//! The reply to any other command waits for the commit, so a new command is safe until it is listed here.

use crate::command::Command;

/// Commands, with all their subcommands, and single subcommands.
#[rustfmt::skip]
const COMMANDS: &[&str] = &[
    // The connection.
    "asking", "auth", "client", "echo", "hello", "ping", "quit", "readonly", "readwrite", "reset", "select",
    // `EXEC` waits if one of its commands does.
    "discard", "exec", "multi", "unwatch", "watch",
    // The messages wait, not the replies.
    "monitor", "psubscribe", "publish", "pubsub", "punsubscribe", "spublish", "ssubscribe", "subscribe", "sunsubscribe",
    "unsubscribe",
    // Replication and elections, which a majority needs.
    "failover", "psync", "replconf", "replicaof", "role", "slaveof", "sync", "tanist", "wait", "waitaof",
    // Administration.
    "acl", "bgrewriteaof", "bgsave", "cluster", "config", "function|kill", "module", "save", "script",
    "shutdown",
    // Statistics: they count uncommitted changes, but show no key and no value.
    "commandlog|len", "commandlog|reset", "function|stats", "info", "lastsave", "latency", "memory|doctor",
    "memory|malloc-stats", "memory|purge", "memory|stats", "slowlog|len", "slowlog|reset",
    // Constants and tests.
    "command", "pfselftest", "time",
];

/// Subcommands of `DEBUG`, which has one entry in the table.
#[rustfmt::skip]
const DEBUG: &[&str] = &[
    "config-rewrite-force-all", "error", "help", "log", "pause-cron", "protocol", "quicklist-packed-threshold",
    "replybuffer", "set-active-expire", "set-disable-deny-scripts", "set-skip-checksum-validation", "sleep",
];

/// Whether the reply to a command reveals no data.
pub(super) fn is_exempt(command: &Command) -> bool {
    let (parent, sub) = command.full_name.split_once('|').unwrap_or((command.full_name, ""));
    sub == "help" || COMMANDS.contains(&parent) || COMMANDS.contains(&command.full_name)
}

/// Whether the reply to this subcommand of `DEBUG` reveals no data.
pub(super) fn is_exempt_debug(subcommand: &[u8]) -> bool {
    DEBUG.iter().any(|name| name.as_bytes().eq_ignore_ascii_case(subcommand))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Action;
    use crate::dispatch::CallTraits;
    use crate::table::CommandTable;

    #[test]
    fn every_command_uses_data_or_is_exempt_or_is_known_to_wait() {
        let table = CommandTable::new(&[]);
        let commands = table.all().map(|(_, c)| c).filter(|c| !matches!(c.action, Action::Container(_)));
        let mut others = Vec::new();
        for command in commands {
            match (CallTraits::of(command).uses_data(), is_exempt(command)) {
                (true, true) => panic!("{} uses data", command.full_name),
                (false, false) => others.push(command.full_name),
                _ => {}
            }
        }
        others.sort_unstable();
        assert_eq!(others, ["commandlog|get", "debug", "function|dump", "function|list", "slowlog|get"]);
    }

    #[test]
    fn exemptions_name_existing_commands() {
        let table = CommandTable::new(&[]);
        for name in COMMANDS {
            assert!(table.all().any(|(_, command)| command.full_name == *name), "{name}");
        }
    }
}
