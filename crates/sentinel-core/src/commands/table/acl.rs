//! The subcommands of `ACL`.

use super::{SENTINEL, Spec, plain};
use crate::Sentinel;

const QUERY: &[&str] = &["noscript", "loading", "stale"];
const MANAGE: &[&str] = &["admin", "noscript", "loading", "stale"];
const ANYONE: &[&str] = &["@slow"];

const fn manage(name: &'static str, arity: i32, summary: &'static str, handler: super::Handler) -> Spec {
    plain(name, arity, MANAGE, SENTINEL, summary, handler)
}

pub(super) const SUBCOMMANDS: &[Spec] = &[
    plain("cat", -2, QUERY, ANYONE, "Lists the categories, or the commands of one.", Sentinel::cmd_acl_cat),
    manage("deluser", -3, "Deletes users and closes their connections.", Sentinel::cmd_acl_deluser),
    manage("dryrun", -4, "Checks whether a user may run a command.", Sentinel::cmd_acl_dryrun),
    plain("genpass", -2, QUERY, ANYONE, "Generates a random password.", Sentinel::cmd_acl_genpass),
    manage("getuser", 3, "Returns the rules of a user.", Sentinel::cmd_acl_getuser),
    plain("help", 2, &["loading", "stale"], ANYONE, "Lists the subcommands.", Sentinel::cmd_help),
    manage("list", 2, "Lists the rules of all users.", Sentinel::cmd_acl_list),
    manage("load", 2, "Reloads the users from the ACL file.", Sentinel::cmd_acl_load),
    manage("log", -2, "Lists refused commands and logins, or clears the list.", Sentinel::cmd_acl_log),
    manage("save", 2, "Writes the users to the ACL file.", Sentinel::cmd_acl_save),
    manage("setuser", -3, "Creates a user, or changes one.", Sentinel::cmd_acl_setuser),
    manage("users", 2, "Lists the names of all users.", Sentinel::cmd_acl_users),
    plain("whoami", 2, QUERY, ANYONE, "Returns the user of the connection.", Sentinel::cmd_acl_whoami),
];
