//! Finds the command or subcommand of a request, for the node and for a proxy that routes it.

use crate::command::{Command, Subcommands};
use crate::error::Error;
use crate::node::Node;
use crate::table::{CommandIndex, CommandTable};
use std::sync::{Arc, LazyLock};
use tanist_resp::Args;

/// The table with all modules and without `rename-command`. Tests and the simulator create many thousands of nodes.
pub(crate) static FULL_TABLE: LazyLock<Arc<CommandTable>> = LazyLock::new(|| {
    CommandTable::new(&crate::commands::all::commands(), &[], &tanist_config::Module::ALL).into()
});

/// Returns the command or subcommand of a request, by its standard name.
///
/// # Errors
/// The reply of a node to an unknown command, or to a wrong number of arguments.
pub fn find_command(args: Args<'_, '_>) -> Result<&'static Command, Error> {
    let (_, command) = resolve(&FULL_TABLE, args, FULL_TABLE.find(args.at(0)))?;
    // Only a node knows whether it has a module, and clients find that out with a command that lacks its arguments.
    if command.accepts(args.len()) || command.family.module().is_some() {
        Ok(command)
    } else {
        Err(Error::arity(command.full_name))
    }
}

impl Node {
    /// Returns the command or subcommand, or the error for one that clients lack.
    #[inline]
    pub(crate) fn resolve(
        &self,
        args: Args<'_, '_>,
        index: Option<CommandIndex>,
    ) -> Result<(CommandIndex, &'static Command), Error> {
        resolve(&self.table, args, index.filter(|index| self.table.is_offered(*index)))
    }

    /// Like [`Node::resolve`] for a command in a log, which can belong to any module.
    #[inline]
    pub(crate) fn resolve_in_log(
        &self,
        args: Args<'_, '_>,
        index: Option<CommandIndex>,
    ) -> Result<(CommandIndex, &'static Command), Error> {
        let index = index.or_else(|| self.table.find_logged(args.at(0), self.log.is_replaying));
        resolve(&self.table, args, index)
    }
}

#[inline]
fn resolve(
    table: &CommandTable,
    args: Args<'_, '_>,
    index: Option<CommandIndex>,
) -> Result<(CommandIndex, &'static Command), Error> {
    let Some(mut index) = index else {
        return Err(unknown_command(args));
    };
    let mut command = table.get(index);
    if command.subcommands != Subcommands::None && args.len() > 1 {
        index = table.find_sub(index, args.at(1)).ok_or_else(|| unknown_subcommand(command, args.at(1)))?;
        command = table.get(index);
    }
    Ok((index, command))
}

#[cold]
fn unknown_command(args: Args<'_, '_>) -> Error {
    const MAX_QUOTED_BYTES: usize = 128;
    let name = printable(args.at(0), MAX_QUOTED_BYTES);
    let mut shown = String::new();
    for arg in args.skip(1).iter() {
        if shown.len() >= MAX_QUOTED_BYTES {
            break;
        }
        shown.push_str(&format!("'{}' ", printable(arg, MAX_QUOTED_BYTES - shown.len())));
    }
    Error::new(format!("ERR unknown command '{name}', with args beginning with: {shown}"))
}

#[cold]
fn unknown_subcommand(container: &Command, name: &[u8]) -> Error {
    Error::new(format!(
        "ERR unknown subcommand '{}'. Try {} HELP.",
        printable(name, 128),
        container.name.to_uppercase()
    ))
}

/// Converts untrusted bytes for an error reply, without line breaks.
fn printable(bytes: &[u8], max: usize) -> String {
    String::from_utf8_lossy(&bytes[..bytes.len().min(max)]).replace(['\r', '\n'], " ")
}
