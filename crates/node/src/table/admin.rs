//! Server commands: ACL, `COMMAND`, `CONFIG`, snapshots, modules, shutdown.

use crate::command::{Arg, Command, Flags, Group};
use crate::commands::{acl, command_info, config, debug, docs, persistence, server, shutdown};

/// Flags of the commands that load modules.
const GUARDED: Flags = Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::NO_ASYNC_LOADING).and(Flags::PROTECTED);

pub(super) const COMMANDS: &[Command] = &[
    Command::container(
        "acl",
        Group::Server,
        &[
            Command::sub("cat", "acl|cat", -2, Group::Server, acl::cat)
                .flags(Flags::NOSCRIPT.and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Lists the ACL categories, or the commands in one.", "O(1), the lists being fixed")
                .args(&[Arg::new("category", "string").optional()]),
            Command::sub("deluser", "acl|deluser", -3, Group::Server, acl::deluser)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Deletes users and closes their connections.", "O(N) for N connections")
                .tips(&["request_policy:all_nodes", "response_policy:all_succeeded"])
                .args(&[Arg::new("username", "string").multiple()]),
            Command::sub("dryrun", "acl|dryrun", -4, Group::Server, acl::dryrun)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("7.0.0")
                .about(
                    "Checks whether a user may run a command, without running it.",
                    "O(N) for N rules of the user",
                )
                .args(&[
                    Arg::new("username", "string"),
                    Arg::new("command", "string"),
                    Arg::new("arg", "string").optional().multiple(),
                ]),
            Command::sub("genpass", "acl|genpass", -2, Group::Server, acl::genpass)
                .flags(Flags::NOSCRIPT.and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Generates a random password.", "O(1)")
                .args(&[Arg::new("bits", "integer").optional()]),
            Command::sub("getuser", "acl|getuser", 3, Group::Server, acl::getuser)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Returns the rules of a user.", "O(N) for N rules of the user")
                .args(&[Arg::new("username", "string")]),
            Command::sub("help", "acl|help", 2, Group::Server, acl::help)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("6.0.0")
                .about("Lists the subcommands.", "O(1)"),
            Command::sub("list", "acl|list", 2, Group::Server, acl::list)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Lists the users and their rules.", "O(N) for N users"),
            Command::sub("load", "acl|load", 2, Group::Server, acl::load)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about(
                    "Reloads the users from the ACL file; if one line is invalid, nothing changes.",
                    "O(N) for N users",
                ),
            Command::sub("log", "acl|log", -2, Group::Server, acl::log)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about(
                    "Returns or clears the log of denied commands and logins.",
                    "O(N) for N entries in the reply",
                )
                .args(&[Arg::one_of(
                    "operation",
                    &[Arg::new("count", "integer"), Arg::word("reset", "RESET")],
                )
                .optional()]),
            Command::sub("save", "acl|save", 2, Group::Server, acl::save)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Writes the users to the ACL file.", "O(N) for N users")
                .tips(&["request_policy:all_nodes", "response_policy:all_succeeded"]),
            Command::sub("setuser", "acl|setuser", -3, Group::Server, acl::setuser)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Creates a user or changes its rules.", "O(N) for N rules in the command")
                .tips(&["request_policy:all_nodes", "response_policy:all_succeeded"])
                .args(&[Arg::new("username", "string"), Arg::new("rule", "string").optional().multiple()]),
            Command::sub("users", "acl|users", 2, Group::Server, acl::users)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Lists the names of the users.", "O(N) for N users"),
            Command::sub("whoami", "acl|whoami", 2, Group::Server, acl::whoami)
                .flags(Flags::NOSCRIPT.and(Flags::LOADING).and(Flags::STALE))
                .since("6.0.0")
                .about("Returns the user of this connection.", "O(1)"),
        ],
    )
    .since("6.0.0")
    .about("Manages users and their permissions.", "Varies with the subcommand"),
    Command::new("bgrewriteaof", 1, Group::Server, persistence::bgrewriteaof)
        .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::NO_ASYNC_LOADING))
        .about("Not supported: there is no append-only file.", "O(1)"),
    Command::new("bgsave", -1, Group::Server, persistence::bgsave)
        .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::NO_ASYNC_LOADING))
        .about("Saves a snapshot in the background.", "O(1)")
        .args(&[Arg::one_of(
            "operation",
            &[Arg::word("schedule", "SCHEDULE").since("3.2.2"), Arg::word("cancel", "CANCEL").since("8.1.0")],
        )
        .optional()]),
    Command::new("command", -1, Group::Server, command_info::command)
        .flags(Flags::LOADING.and(Flags::STALE))
        .since("2.8.13")
        .about("Describes all commands.", "O(N) for N commands")
        .acl(&["connection"])
        .tips(&["nondeterministic_output_order"])
        .with(&[
            Command::sub("count", "command|count", 2, Group::Server, command_info::count)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("2.8.13")
                .about("Counts the commands.", "O(1)")
                .acl(&["connection"]),
            Command::sub("docs", "command|docs", -2, Group::Server, docs::docs)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("7.0.0")
                .about("Returns the documentation of commands.", "O(N) for N commands in the command")
                .acl(&["connection"])
                .tips(&["nondeterministic_output_order"])
                .args(&[Arg::new("command-name", "string").optional().multiple()]),
            Command::sub("getkeys", "command|getkeys", -3, Group::Server, command_info::getkeys)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("2.8.13")
                .about("Returns the keys in a command line.", "O(N) for N arguments")
                .acl(&["connection"])
                .args(&[Arg::new("command", "string"), Arg::new("arg", "string").optional().multiple()]),
            Command::sub(
                "getkeysandflags",
                "command|getkeysandflags",
                -3,
                Group::Server,
                command_info::getkeysandflags,
            )
            .flags(Flags::LOADING.and(Flags::STALE))
            .since("7.0.0")
            .about("Returns the keys in a command line and how each is accessed.", "O(N) for N arguments")
            .acl(&["connection"])
            .args(&[Arg::new("command", "string"), Arg::new("arg", "string").optional().multiple()]),
            Command::sub("help", "command|help", 2, Group::Server, command_info::help)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("5.0.0")
                .about("Lists the subcommands.", "O(1)")
                .acl(&["connection"]),
            Command::sub("info", "command|info", -2, Group::Server, command_info::info)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("2.8.13")
                .about("Describes the given commands.", "O(N) for N commands in the command")
                .acl(&["connection"])
                .tips(&["nondeterministic_output_order"])
                .args(&[Arg::new("command-name", "string").optional().multiple()]),
            Command::sub("list", "command|list", -2, Group::Server, command_info::list)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("7.0.0")
                .about("Lists the names of the commands.", "O(N) for N commands")
                .acl(&["connection"])
                .tips(&["nondeterministic_output_order"])
                .args(&[Arg::one_of(
                    "filterby",
                    &[
                        Arg::new("module-name", "string").after("MODULE"),
                        Arg::new("category", "string").after("ACLCAT"),
                        Arg::new("pattern", "pattern").after("PATTERN"),
                    ],
                )
                .after("FILTERBY")
                .optional()]),
        ]),
    Command::container(
        "config",
        Group::Server,
        &[
            Command::sub("get", "config|get", -3, Group::Server, config::get)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("2.0.0")
                .about(
                    "Returns the values of configuration directives.",
                    "O(N) for N directives in the command",
                )
                .args(&[Arg::new("parameter", "string").multiple()]),
            Command::sub("help", "config|help", 2, Group::Server, config::help)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("5.0.0")
                .about("Lists the subcommands.", "O(1)"),
            Command::sub("resetstat", "config|resetstat", 2, Group::Server, config::resetstat)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("2.0.0")
                .about("Resets the statistics.", "O(1)")
                .tips(&["request_policy:all_nodes", "response_policy:all_succeeded"]),
            Command::sub("rewrite", "config|rewrite", 2, Group::Server, config::rewrite)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("2.8.0")
                .about("Writes the current configuration to the configuration file.", "O(1)")
                .tips(&["request_policy:all_nodes", "response_policy:all_succeeded"]),
            Command::sub("set", "config|set", -4, Group::Server, config::set)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE))
                .since("2.0.0")
                .about(
                    "Changes configuration directives; if one value is invalid, nothing changes.",
                    "O(N) for N directives in the command",
                )
                .tips(&["request_policy:all_nodes", "response_policy:all_succeeded"])
                .args(&[Arg::block("data", &[Arg::new("parameter", "string"), Arg::new("value", "string")])
                    .multiple()]),
        ],
    )
    .since("2.0.0")
    .about("Reads and changes the configuration.", "Varies with the subcommand"),
    Command::new("debug", -2, Group::Server, debug::debug)
        .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::LOADING).and(Flags::STALE).and(Flags::PROTECTED))
        .about("Commands for debugging and tests.", "Varies with the subcommand"),
    Command::new("lastsave", 1, Group::Server, persistence::lastsave)
        .flags(Flags::LOADING.and(Flags::STALE).and(Flags::FAST))
        .about("Returns when the last snapshot was saved, as a Unix time.", "O(1)")
        .acl(&["admin", "dangerous"])
        .tips(&["nondeterministic_output"]),
    Command::new("lolwut", -1, Group::Server, server::lolwut)
        .flags(Flags::READONLY.and(Flags::FAST))
        .since("5.0.0")
        .about("Draws computer art and shows the version.", "O(1)")
        .args(&[Arg::new("version", "integer").after("VERSION").optional()]),
    Command::container(
        "module",
        Group::Server,
        &[
            Command::sub("help", "module|help", 2, Group::Server, server::module_help)
                .flags(Flags::LOADING.and(Flags::STALE))
                .since("5.0.0")
                .about("Lists the subcommands.", "O(1)"),
            Command::sub("list", "module|list", 2, Group::Server, server::module_list)
                .flags(Flags::ADMIN.and(Flags::NOSCRIPT))
                .since("4.0.0")
                .about("Lists the loaded modules.", "O(N) for N modules")
                .tips(&["nondeterministic_output_order"]),
            Command::sub("load", "module|load", -3, Group::Server, server::module_load)
                .flags(GUARDED)
                .since("4.0.0")
                .about("Not supported: modules cannot be loaded.", "O(1)")
                .args(&[Arg::new("path", "string"), Arg::new("arg", "string").optional().multiple()]),
            Command::sub("loadex", "module|loadex", -3, Group::Server, server::module_load)
                .flags(GUARDED)
                .since("7.0.0")
                .about("Not supported: modules cannot be loaded.", "O(1)")
                .args(&[
                    Arg::new("path", "string"),
                    Arg::block("configs", &[Arg::new("name", "string"), Arg::new("value", "string")])
                        .after("CONFIG")
                        .optional()
                        .multiple_token(),
                    Arg::new("args", "string").after("ARGS").optional().multiple(),
                ]),
            Command::sub("unload", "module|unload", 3, Group::Server, server::module_unload)
                .flags(GUARDED)
                .since("4.0.0")
                .about("Not supported: modules cannot be loaded.", "O(1)")
                .args(&[Arg::new("name", "string")]),
        ],
    )
    .since("4.0.0")
    .about("Manages modules; none can be loaded.", "Varies with the subcommand"),
    Command::new("save", 1, Group::Server, persistence::save)
        .flags(Flags::ADMIN.and(Flags::NOSCRIPT).and(Flags::NO_ASYNC_LOADING).and(Flags::NO_MULTI))
        .about("Saves a snapshot and replies when it is written.", "O(N) for N keys in all databases"),
    Command::new("shutdown", -1, Group::Server, shutdown::shutdown)
        .flags(
            Flags::ADMIN
                .and(Flags::NOSCRIPT)
                .and(Flags::LOADING)
                .and(Flags::STALE)
                .and(Flags::NO_MULTI)
                .and(Flags::ALLOW_BUSY),
        )
        .about(
            "Saves a snapshot if save points are configured, then stops the server.",
            "O(N) for N keys, if a snapshot is written",
        )
        .args(&[Arg::one_of(
            "abort-selector",
            &[
                Arg::block(
                    "save-selector-block",
                    &[
                        Arg::one_of(
                            "save-selector",
                            &[Arg::word("nosave", "NOSAVE"), Arg::word("save", "SAVE")],
                        )
                        .optional(),
                        Arg::word("now", "NOW").since("7.0.0").optional(),
                        Arg::word("force", "FORCE").since("7.0.0").optional(),
                        Arg::word("safe", "SAFE").since("9.0.0").optional(),
                        Arg::word("failover", "FAILOVER").since("9.0.0").optional(),
                    ],
                ),
                Arg::word("abort", "ABORT").since("7.0.0"),
            ],
        )
        .optional()]),
    Command::new("time", 1, Group::Server, server::time)
        .flags(Flags::LOADING.and(Flags::STALE).and(Flags::FAST))
        .since("2.6.0")
        .about("Returns the Unix time in seconds and microseconds.", "O(1)")
        .tips(&["nondeterministic_output"]),
];
