//! The subcommands of `CLIENT`.

use super::{Spec, plain};
use crate::Sentinel;

const ANYONE: &[&str] = &["@slow", "@connection"];
const ADMIN: &[&str] = &["@admin", "@slow", "@dangerous", "@connection"];

const QUERY: &[&str] = &["noscript", "loading", "stale"];
const ALWAYS: &[&str] = &["noscript", "loading", "stale", "allow_busy"];
const MANAGE: &[&str] = &["admin", "noscript", "loading", "stale"];

pub(super) const SUBCOMMANDS: &[Spec] = &[
    plain("caching", 3, ALWAYS, ANYONE, "Refused: a sentinel has no keys.", Sentinel::cmd_client_caching),
    plain(
        "getname",
        2,
        ALWAYS,
        ANYONE,
        "Returns the name that this connection has set.",
        Sentinel::cmd_client_getname,
    ),
    plain("getredir", 2, ALWAYS, ANYONE, "Returns -1: nothing is tracked.", Sentinel::cmd_client_getredir),
    plain("help", 2, &["loading", "stale"], ANYONE, "Lists the subcommands.", Sentinel::cmd_help),
    plain("id", 2, ALWAYS, ANYONE, "Returns the id of the connection.", Sentinel::cmd_client_id),
    plain(
        "info",
        2,
        QUERY,
        ANYONE,
        "Returns the line of CLIENT LIST for this connection.",
        Sentinel::cmd_client_info,
    ),
    plain("kill", -3, MANAGE, ADMIN, "Closes connections.", Sentinel::cmd_client_kill),
    plain("list", -2, MANAGE, ADMIN, "Lists open connections.", Sentinel::cmd_client_list),
    plain(
        "no-evict",
        3,
        &["admin", "noscript", "loading", "stale", "allow_busy"],
        ADMIN,
        "Accepted for compatibility.",
        Sentinel::cmd_client_no_evict,
    ),
    plain("no-touch", 3, ALWAYS, ANYONE, "Accepted for compatibility.", Sentinel::cmd_client_no_touch),
    plain(
        "reply",
        3,
        &["noscript", "loading", "stale", "no_multi", "allow_busy"],
        ANYONE,
        "Turns replies on or off.",
        Sentinel::cmd_client_reply,
    ),
    plain(
        "setinfo",
        4,
        ALWAYS,
        ANYONE,
        "Sets the name or version of the client's library.",
        Sentinel::cmd_client_setinfo,
    ),
    plain("setname", 3, ALWAYS, ANYONE, "Sets the name of the connection.", Sentinel::cmd_client_setname),
    plain(
        "tracking",
        -3,
        QUERY,
        ANYONE,
        "Turns tracking off; it cannot be on.",
        Sentinel::cmd_client_tracking,
    ),
    plain(
        "trackinginfo",
        2,
        QUERY,
        ANYONE,
        "Returns that tracking is off.",
        Sentinel::cmd_client_trackinginfo,
    ),
    plain(
        "unblock",
        -3,
        MANAGE,
        ADMIN,
        "Returns 0: no command waits for a key.",
        Sentinel::cmd_client_unblock,
    ),
];
