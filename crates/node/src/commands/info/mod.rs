//! `INFO`: state and statistics of the server, in sections of `name:value` lines.
//!
//! Names and order are an interface: tools find fields by name, some by the first match in the text. They
//! are those of Valkey 9.1, with the additions of Redis 8.8. `redis_version` is the Redis version we are compatible with; our own fields begin
//! with `tanist_`. Fields of features that we lack have the value that an idle Valkey reports.

mod commands;
mod memory;
mod persistence;
mod replication;
mod server;
mod stats;
mod view;

pub(crate) use memory::{MemoryStats, ratio};
pub(crate) use replication::backlog_memory;

use crate::clients::session::Session;
use crate::commands::prelude::*;
use crate::node::Node;
use std::fmt::Write;
use tanist_text::line::OneLine;
use tanist_types::Now;

pub(super) const COMMANDS: &[TableEntry] =
    &[TableEntry::new("info", -1, Family::Server, info, &[ANY_STATE, NO_DATA])
        .about("Returns the state and statistics of the server.", "O(1)")
        .acl(&["dangerous"])
        .tips(REPORT_OF_SHARDS)
        .args(&[Arg::string("section").optional().multiple()])
        .history(&[("7.0.0", "Takes several sections.")])];

/// What the sections read.
struct Source<'a> {
    node: &'a Node,
    now: Now,
    /// The session that sent the command: the node's list does not contain it.
    session: Option<&'a Session>,
}

/// When a section is shown without being requested by name, in ascending order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Debug)]
enum Shown {
    Never,
    /// With `all` or `everything`.
    InAll,
    ByDefault,
}
use Shown::{ByDefault, InAll, Never};

/// A section: its name in requests, its title, when it is shown, and the function that writes it.
struct Section {
    name: &'static str,
    title: &'static str,
    shown: Shown,
    write: fn(&Source<'_>, &mut Fields),
}

const SECTIONS: [Section; 21] = [
    section("server", "Server", ByDefault, server::server),
    section("tls", "TLS", InAll, server::tls),
    section("clients", "Clients", ByDefault, server::clients),
    section("memory", "Memory", ByDefault, memory::memory),
    section("persistence", "Persistence", ByDefault, persistence::persistence),
    section("threads", "Threads", InAll, server::threads),
    section("stats", "Stats", ByDefault, stats::stats),
    section("replication", "Replication", ByDefault, replication::replication),
    section("cpu", "CPU", ByDefault, server::cpu),
    section("hotkeys", "Hotkeys", InAll, stats::hot_keys),
    section("modules", "Modules", ByDefault, server::modules),
    section("commandstats", "Commandstats", InAll, commands::commandstats),
    section("errorstats", "Errorstats", ByDefault, commands::errorstats),
    section("latencystats", "Latencystats", InAll, commands::latencystats),
    section("cluster", "Cluster", ByDefault, server::cluster),
    section("clusterinfo", "Cluster Info", InAll, server::cluster_state),
    section("scriptingengines", "Scripting Engines", InAll, server::scripting),
    // Scripts that take the keyspace for the last section of `INFO ALL` keep working.
    section("keysizes", "Keysizes", InAll, stats::key_sizes),
    section("keyspace", "Keyspace", ByDefault, stats::keyspace),
    section("failovers", "Failovers", Never, server::failovers),
    section("debug", "Debug", Never, server::debug),
];

const fn section(
    name: &'static str,
    title: &'static str,
    shown: Shown,
    write: fn(&Source<'_>, &mut Fields),
) -> Section {
    Section { name, title, shown, write }
}

/// The text of the reply.
#[derive(Default)]
pub(super) struct Fields(String);

impl Fields {
    /// Adds a field. Its value may contain any text.
    pub(super) fn put(&mut self, name: &str, value: impl std::fmt::Display) {
        self.0.push_str(name);
        self.0.push(':');
        let _ = write!(self.0, "{}", OneLine(value));
        self.0.push_str("\r\n");
    }

    /// Adds a boolean as 0 or 1.
    pub(super) fn flag(&mut self, name: &str, value: bool) {
        self.put(name, u8::from(value));
    }

    /// Adds fields that are always 0 in this server.
    pub(super) fn zeros(&mut self, names: &[&str]) {
        for name in names {
            self.put(name, 0);
        }
    }
}

/// `INFO [section ...]`
fn info(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let requested: Vec<String> =
        args.iter().skip(1).map(|a| String::from_utf8_lossy(a).to_ascii_lowercase()).collect();
    if requested.iter().any(|name| matches!(name.as_str(), "keysizes" | "all" | "everything")) {
        ctx.node.stats.key_sizes.request(&ctx.node.data, ctx.now.mono);
    }
    ctx.session.reads_all_info |= requested.iter().any(|name| name == "default" || name == "everything");
    let from = Source { node: ctx.node, now: ctx.now, session: Some(ctx.session) };
    let text = view::restrict(sections(&from, &requested), ctx.node, ctx.session);
    ctx.reply().verbatim(*b"txt", text.as_bytes());
    Ok(())
}

/// Returns the fields from which a restarted primary reads the role and position of a former replica.
pub(crate) fn position(node: &Node, now: Now) -> String {
    let replication = sections(&Source { node, now, session: None }, &["replication".to_owned()]);
    let loading = u8::from(node.is_loading());
    format!("tanist_version:{}\r\nloading:{loading}\r\n{replication}", env!("CARGO_PKG_VERSION"))
}

impl Node {
    /// Counts the time that the shell has spent on the node outside of [`Node::run`], for the figures of load.
    pub fn count_event(&mut self, time: std::time::Duration) {
        self.stats.count_cycle(time);
    }

    /// Returns the reply to `INFO ALL FAILOVERS`, without a client.
    #[must_use]
    pub fn info(&self, now: Now) -> String {
        sections(&Source { node: self, now, session: None }, &["all", "failovers"].map(str::to_owned))
    }
}

fn sections(from: &Source<'_>, requested: &[String]) -> String {
    let is_requested = |name: &str| requested.iter().any(|a| a == name);
    let min_shown = match requested.is_empty() || is_requested("default") {
        _ if is_requested("all") || is_requested("everything") => Some(InAll),
        true => Some(ByDefault),
        false => None,
    };
    let mut fields = Fields(String::with_capacity(8192));
    for section in &SECTIONS {
        if !(min_shown.is_some_and(|min_shown| section.shown >= min_shown) || is_requested(section.name)) {
            continue;
        }
        if !fields.0.is_empty() {
            fields.0.push_str("\r\n");
        }
        let _ = write!(fields.0, "# {}\r\n", section.title);
        (section.write)(from, &mut fields);
    }
    fields.0
}
