//! Collects the table entries from the files with handlers, for a new node. A new file of the node is added here.

use super::{
    acl, client, cluster, command_info, config, connection, database, debug, docs, himport, hot_keys, info,
    latency, memory, migrate, monitor, persistence, pubsub, replication, script, server, shutdown, slowlog,
    transactions,
};
use crate::command::Command;
use crate::context::{Handler, TableEntry};
use crate::dispatch::FULL_TABLE;
use crate::input::Identity;
use crate::node::{Node, Seeds};
use crate::table::{self, CommandTable};
use std::sync::{Arc, LazyLock};
use tanist_commands::entry::EntryOf;
use tanist_config::{Module, ServerConfig};
use tanist_types::Now;

/// The node's own commands, by section and by file. They follow the data commands in the table.
const SECTIONS: &[&[&[TableEntry]]] = &[
    &[transactions::COMMANDS],
    &[pubsub::COMMANDS],
    script::FILES,
    &[connection::COMMANDS],
    &[database::COMMANDS],
    &[himport::COMMANDS],
    &[replication::COMMANDS],
    client::FILES,
    &[
        cluster::COMMANDS,
        cluster::views::COMMANDS,
        cluster::changes::COMMANDS,
        cluster::moves::COMMANDS,
        cluster::slot_stats::COMMANDS,
        cluster::slots::COMMANDS,
    ],
    &[
        acl::COMMANDS,
        acl::file::COMMANDS,
        acl::log::COMMANDS,
        acl::users::COMMANDS,
        command_info::COMMANDS,
        config::COMMANDS,
        debug::COMMANDS,
        docs::COMMANDS,
        persistence::COMMANDS,
        server::COMMANDS,
        shutdown::COMMANDS,
    ],
    &[
        hot_keys::COMMANDS,
        info::COMMANDS,
        latency::COMMANDS,
        memory::COMMANDS,
        monitor::COMMANDS,
        slowlog::COMMANDS,
    ],
];

/// A command with its handler; a container has none.
type Row = (&'static Command, Option<Handler>);

impl Node {
    /// Creates an empty primary.
    #[must_use]
    pub fn new(config: ServerConfig, identity: Identity, seeds: Seeds, now: Now) -> Node {
        // Tests and the simulator create many thousands of nodes.
        static HANDLERS: LazyLock<Box<[Option<Handler>]>> =
            LazyLock::new(|| rows().into_iter().map(|(_, handler)| handler).collect());
        Node::with_commands(table(&config), HANDLERS.clone(), config, identity, seeds, now)
    }
}

/// Returns the commands of a node with this configuration. Each has the same index in all such tables.
pub(super) fn table(config: &ServerConfig) -> Arc<CommandTable> {
    static PLAIN: LazyLock<Arc<CommandTable>> =
        LazyLock::new(|| CommandTable::new(&commands(), &[], &[]).into());
    match (&config.lists.renames[..], &Vec::from_iter(config.modules())[..]) {
        ([], []) => Arc::clone(&PLAIN),
        ([], modules) if modules == Module::ALL => Arc::clone(&FULL_TABLE),
        (renames, modules) => CommandTable::new(&commands(), renames, modules).into(),
    }
}

/// Checks the `rename-command` lines.
///
/// # Errors
/// If a command does not exist or the new name is taken; the text quotes the line.
pub fn check_renames(config: &ServerConfig) -> Result<(), String> {
    table::check_renames(&commands(), &config.lists.renames)
}

/// Returns all commands in the order of the table.
pub(crate) fn commands() -> Vec<&'static Command> {
    rows().into_iter().map(|(command, _)| command).collect()
}

fn rows() -> Vec<Row> {
    let mut data = tanist_commands::FAMILIES.map(|files| rows_of(files, Handler::Data));
    // `MIGRATE` is a generic command, but needs the node.
    data[0].extend(rows_of(&[migrate::COMMANDS], Handler::Node));
    let own = SECTIONS.iter().map(|files| rows_of(files, Handler::Node));
    data.into_iter().chain(own).flat_map(in_order).collect()
}

/// Returns the rows of each file.
fn rows_of<H: Copy>(files: &[&'static [EntryOf<H>]], wrap: fn(H) -> Handler) -> Vec<Vec<Row>> {
    let row = |entry: &'static EntryOf<H>| (&entry.command, entry.handler.map(wrap));
    files.iter().map(|file| file.iter().map(row).collect()).collect()
}

/// Sorts a section by name if it has several files. A single file keeps its order.
fn in_order(files: Vec<Vec<Row>>) -> Vec<Row> {
    let mut rows = files.concat();
    if files.len() > 1 {
        rows.sort_by_cached_key(|(command, _)| {
            command.full_name.split_once('|').unwrap_or((command.full_name, ""))
        });
    }
    rows
}
