//! `ACL`: users, their permissions, and the log of denials.

pub(super) mod file;
pub(super) mod log;
pub(super) mod users;

use crate::clients::acl::sentence;
use crate::commands::prelude::*;
use tanist_connection::users::{categories, generate_password};
use tanist_text::acl::{CATEGORIES, OPTIONAL_CATEGORIES};

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("acl", Family::Server, "Manages users and their permissions.").since("6.0.0"),
    TableEntry::new("acl|cat", -2, Family::Server, cat, &[CONTROL, NO_DATA])
        .since("6.0.0")
        .about("Lists the ACL categories, or the commands in one.", "O(1), the lists being fixed")
        .args(&[Arg::string("category").optional()]),
    TableEntry::new("acl|dryrun", -4, Family::Server, dryrun, &[OPERATOR, NO_DATA])
        .since("7.0.0")
        .about("Checks whether a user may run a command, without running it.", "O(N) for N rules of the user")
        .args(&[Arg::string("username"), Arg::string("command"), Arg::string("arg").optional().multiple()]),
    TableEntry::new("acl|genpass", -2, Family::Server, genpass, &[CONTROL, NO_DATA])
        .since("6.0.0")
        .about("Generates a random password.", "O(1)")
        .args(&[Arg::integer("bits").optional()]),
    TableEntry::help("acl|help", Family::Server, help).since("6.0.0"),
    TableEntry::new("acl|whoami", 2, Family::Server, whoami, &[CONTROL, NO_DATA])
        .since("6.0.0")
        .about("Returns the user of this connection.", "O(1)"),
];

/// `ACL WHOAMI`
fn whoami(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    let user = ctx.session.user.clone();
    ctx.reply().bulk(&user.name);
    Ok(())
}

/// `ACL CAT [category]`
fn cat(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let offered = CATEGORIES.into_iter().chain(ctx.node.config.modules().map(|it| it.category()));
    let commands = |category: &str| {
        let exists = CATEGORIES.contains(&category) || OPTIONAL_CATEGORIES.contains(&category);
        exists.then(|| {
            ctx.node.table.offered().filter(|c| c.in_category(category)).map(|c| c.full_name).collect()
        })
    };
    categories(args.skip(1).iter(), offered, commands, &mut Reply::new(ctx.out, ctx.session.proto))
        .map_err(Error::new)
}

/// `ACL GENPASS [bits]`
fn genpass(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let mut reply = Reply::new(ctx.out, ctx.session.proto);
    generate_password(args.skip(1).iter(), &mut ctx.node.rng, &mut reply).map_err(Error::new)
}

/// `ACL DRYRUN username command [argument ...]`
fn dryrun(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let Some(user) = ctx.node.clients.users.get(args.at(2)).cloned() else {
        return Err(Error::new(format!("ERR User '{}' not found", quoted(args.at(2)))));
    };
    let tested = args.skip(3);
    let table = &ctx.node.table;
    let found = table.find(tested.at(0)).and_then(|index| ctx.node.resolve(tested, Some(index)).ok());
    let Some((_, command)) = found else {
        return Err(Error::new(format!("ERR Command '{}' not found", quoted(tested.at(0)))));
    };
    if !command.accepts(tested.len()) {
        return Err(Error::arity(command.full_name));
    }
    match ctx.node.acl_check(&user, ctx.session.db, tested) {
        Ok(()) => ctx.reply().ok(),
        Err((denied, command)) => {
            let sentence = sentence(denied, &user, command, tested);
            ctx.reply().bulk(&sentence);
        }
    }
    Ok(())
}

/// `ACL HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "ACL",
        &[
            ("CAT [<category>]", "List the ACL categories, or the commands in one."),
            ("DELUSER <name> [<name> ...]", "Delete users and close their connections."),
            (
                "DRYRUN <name> <command> [<arg> ...]",
                "Check whether a user may run a command, without running it.",
            ),
            ("GENPASS [<bits>]", "Generate a random password (default: 256 bits)."),
            ("GETUSER <name>", "Return the rules of a user."),
            ("LIST", "List the users in the format of the ACL file."),
            ("LOAD", "Reload the users from the ACL file; if one line is invalid, nothing changes."),
            ("LOG [<count>|RESET]", "Return or clear the log of denied commands and logins."),
            ("SAVE", "Write the users to the ACL file."),
            ("SETUSER <name> [<rule> ...]", "Create a user or change its rules."),
            ("USERS", "List the names of the users."),
            ("WHOAMI", "Return the user of this connection."),
        ],
    )
}
