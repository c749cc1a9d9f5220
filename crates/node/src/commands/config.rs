//! `CONFIG`: reads, changes and rewrites the configuration; resets the statistics.
//!
//! Most changes take effect at once, and the shell is notified. The others wait in [`super::config_changes`].

use crate::clients::session::{SessionId, Waiting};
use crate::commands::prelude::*;
use crate::config_changes::Change;
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use crate::stats::observe::Thresholds;
use tanist_config::ServerConfig;
use tanist_keyspace::EncodingPolicy;
use tanist_keyspace::collections::{IdWindow, Limit};
use tanist_text::lossless;
use tanist_types::Now;

pub(super) const COMMANDS: &[TableEntry] = &[
    TableEntry::container("config", Family::Server, "Reads and changes the configuration.").since("2.0.0"),
    TableEntry::new("config|get", -3, Family::Server, get, &[OPERATOR, NO_DATA])
        .since("2.0.0")
        .about("Returns the values of configuration directives.", "O(N) for N directives in the command")
        .args(&[Arg::string("parameter").multiple()])
        .history(&[("7.0.0", "Takes several patterns.")]),
    TableEntry::help("config|help", Family::Server, help).since("5.0.0"),
    TableEntry::new("config|resetstat", 2, Family::Server, resetstat, &[OPERATOR, NO_DATA])
        .since("2.0.0")
        .about("Resets the statistics.", "O(1)")
        .tips(ALL_NODES),
    TableEntry::new("config|rewrite", 2, Family::Server, rewrite, &[OPERATOR, NO_DATA])
        .since("2.8.0")
        .about("Writes the current configuration to the configuration file.", "O(1)")
        .tips(ALL_NODES),
    TableEntry::new("config|set", -4, Family::Server, set, &[OPERATOR, NO_DATA])
        .since("2.0.0")
        .about(
            "Changes configuration directives; if one value is invalid, nothing changes.",
            "O(N) for N directives in the command",
        )
        .tips(ALL_NODES)
        .args(&[Arg::block("data", &[Arg::string("parameter"), Arg::string("value")]).multiple()])
        .history(&[("7.0.0", "Takes several directives.")]),
];

/// `CONFIG GET pattern [pattern ...]`
fn get(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    let patterns: Vec<String> =
        args.iter().skip(2).map(|a| String::from_utf8_lossy(a).into_owned()).collect();
    let patterns: Vec<&str> = patterns.iter().map(String::as_str).collect();
    let pairs = ctx.node.config.pairs(&patterns);
    let mut reply = ctx.reply();
    reply.map(pairs.len());
    for (name, value) in pairs {
        reply.bulk_str(name);
        reply.bulk(&lossless::bytes(&value));
    }
    Ok(())
}

/// `CONFIG SET directive value [directive value ...]`
fn set(ctx: &mut Ctx<'_>, args: Args<'_, '_>) -> Outcome {
    if !args.len().is_multiple_of(2) {
        return Err(Error::SYNTAX);
    }
    let words: Vec<String> = args.iter().skip(2).map(lossless::text).collect();
    if ctx.node.is_loading() && words.iter().step_by(2).any(|name| name.eq_ignore_ascii_case("dir")) {
        // The snapshot that is being loaded is in the current directory.
        return Err(Error::LOADING);
    }
    let change = Change { session: ctx.session.id, is_local: ctx.session.peer.local, words };
    let checked = ctx.node.check_change(&change)?;
    let no_effect = checked.config.without_effect();
    for directive in checked.directives.iter().filter(|d| no_effect.contains(&d.name)) {
        ctx.log(LogLevel::Warning, tanist_config::without_effect(directive.name));
    }
    let needs_shell = ctx.node.needs_shell(&checked);
    if needs_shell && ctx.in_transaction {
        return Err(Error::new(
            "ERR bind, dir, port, tls-*, oom-score-adj and a higher maxclients cannot be set inside a transaction",
        ));
    }
    let awaits_start = ctx.node.awaits_start(&checked);
    if awaits_start && ctx.in_transaction {
        return Err(Error::LOADING);
    }
    if needs_shell || awaits_start || !ctx.in_transaction && ctx.node.ends_open_promises(&checked.config) {
        ctx.session.waiting = Some(Waiting::Busy);
        ctx.node.config_changes.push(change);
        return Ok(());
    }
    ctx.node.apply_change(checked, ctx.now, ctx.outs);
    ctx.log_noted_changes();
    ctx.adopt_own_user();
    ctx.reply().ok();
    Ok(())
}

/// `CONFIG RESETSTAT`
fn resetstat(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    ctx.node.stats.reset();
    ctx.node.memory.eviction.reset(ctx.now.mono);
    ctx.node.memory.expiry.reset();
    ctx.node.scripting.scripts.reset_evicted();
    ctx.node.saving.saves = 0;
    ctx.node.cluster.iter_mut().for_each(|cluster| cluster.slot_loads = Default::default());
    ctx.reply().ok();
    Ok(())
}

/// `CONFIG REWRITE`
fn rewrite(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    rewrite_file(ctx, false)
}

/// Rewrites the configuration file; `whole` writes all directives. The client waits for the result, except in
/// a transaction (usually a sentinel's), which cannot wait. Failures are always logged.
pub(crate) fn rewrite_file(ctx: &mut Ctx<'_>, whole: bool) -> Outcome {
    if ctx.node.host.config_file.is_empty() {
        return Err(Error::new("ERR The server is running without a config file"));
    }
    if ctx.node.log.file.would_mislead_start() {
        return Err(Error::new(
            "ERR The append-only file is not complete yet, so a restart with this configuration would lose data",
        ));
    }
    let can_wait = !ctx.in_transaction;
    let config = ctx.node.config_with_users();
    let lines = ctx.node.rewritten_lines();
    ctx.node.group_settings.rewrites.push_back(lines);
    ctx.outs.push(Output::RewriteConfig { session: can_wait.then_some(ctx.session.id), config, whole });
    if can_wait {
        ctx.session.waiting = Some(Waiting::Busy);
    } else {
        ctx.reply().ok();
    }
    Ok(())
}

impl Node {
    /// Applies a new configuration.
    pub(crate) fn configure(&mut self, config: Box<ServerConfig>, now: Now, outs: &mut Outputs) {
        if config.requirepass != self.config.requirepass {
            let default = (**self.clients.users.default()).clone();
            self.clients.users.put(default.with_password(&lossless::bytes(&config.requirepass)));
            self.adopt_users([crate::clients::acl::DEFAULT], outs);
        }
        let ends_quorum = self.ends_quorum_commit(&config);
        let must_announce = self.repl.must_announce_again(&self.config, &config);
        if self.repl.moves.configure(&self.config, &config) {
            self.repl.publish_address(&self.log, &self.clients, outs);
        }
        let has_moved = self.config.dir != config.dir;
        if has_moved || self.config.dbfilename != config.dbfilename {
            self.count_keys_as_unsaved();
        }
        if !config.modules().eq(self.config.modules()) {
            self.table = super::all::table(&config);
        }
        self.config = (*config).clone();
        self.configure_cluster(has_moved, now);
        self.refresh_stamp(now);
        self.clients.events = self.config.notify_keyspace_events;
        self.data.record_created(self.clients.notifies(b'n'));
        self.stats.thresholds = Thresholds::of(&self.config);
        self.stats.track_times(self.config.latency_tracking);
        self.stats.command_logs.trim(&self.config);
        self.configure_collections();
        self.repl.configure(&self.config, &mut self.log, now);
        self.review_reads(outs);
        self.repl.replicas.close_outdated(outs);
        self.commit.leases.configure(&self.config);
        if ends_quorum {
            self.end_quorum_commit(tanist_recovery::members::Why::Requested, outs);
        }
        // The end of the step logs the replicated directives.
        self.repl.mark_dirty();
        self.clients.memory.configure(&self.config);
        self.repl.follow_paths(&self.config);
        self.configure_file(now, outs);
        if must_announce {
            self.disconnect_from_primary("the address of this node has changed", now, outs);
        }
        self.clients.trim_table(0, self.config.tracking_table_max_keys, outs);
        self.clients.buffers.recheck_all = true;
        self.memory.eviction.more = self.config.maxmemory > 0;
        outs.push(Output::Configured(config));
    }

    /// Applies the limits of the compact encodings.
    pub(crate) fn configure_collections(&mut self) {
        let config = &self.config;
        let limit = |entries: u64, value: u64| Limit { entries: to_usize(entries), value: to_usize(value) };
        let policy = EncodingPolicy {
            seed: self.data.policy().seed,
            hash: limit(config.hash_max_listpack_entries, config.hash_max_listpack_value),
            intset_entries: to_usize(config.set_max_intset_entries),
            set: limit(config.set_max_listpack_entries, config.set_max_listpack_value),
            sorted_set: limit(config.zset_max_listpack_entries, config.zset_max_listpack_value),
            list_size: config.list_max_listpack_size,
            list_depth: config.list_compress_depth,
            stream_bytes: to_usize(config.stream_node_max_bytes),
            stream_entries: to_usize(config.stream_node_max_entries),
            id_window: IdWindow { seconds: config.stream_idmp_duration, ids: config.stream_idmp_maxsize },
        };
        self.data.set_policy(policy);
    }

    /// Handles the result of rewriting the configuration file.
    pub(crate) fn rewritten(
        &mut self,
        session: Option<SessionId>,
        result: Result<(), String>,
        outs: &mut Outputs,
    ) {
        let lines = self.group_settings.rewrites.pop_front();
        let reply = match result {
            Ok(()) => {
                outs.log(LogLevel::Notice, "CONFIG REWRITE has saved the current settings.");
                let has_users = self.config.aclfile.is_empty();
                if let Some(lines) = lines {
                    self.note_lines_written(lines, |subject| has_users || subject.user_name().is_none());
                }
                "+OK\r\n".to_owned()
            }
            Err(why) => {
                outs.log(LogLevel::Warning, format!("Can't rewrite the configuration file: {why}"));
                self.stats.count_error("ERR");
                format!("-ERR Rewriting config file: {}\r\n", why.replace(['\r', '\n'], " "))
            }
        };
        if let Some(id) = session {
            self.clients.release(id, reply.as_bytes(), outs);
        }
    }
}

/// `CONFIG HELP`
fn help(ctx: &mut Ctx<'_>, _args: Args<'_, '_>) -> Outcome {
    reply_help(
        ctx,
        "CONFIG",
        &[
            ("GET <pattern> [<pattern> ...]", "Return the matching directives and their values."),
            ("RESETSTAT", "Reset the statistics of INFO."),
            ("REWRITE", "Write the current configuration to the configuration file."),
            (
                "SET <directive> <value> [<directive> <value> ...]",
                "Change directives; if one value is invalid, nothing changes.",
            ),
        ],
    )
}

fn to_usize(n: u64) -> usize {
    usize::try_from(n).unwrap_or(usize::MAX)
}
