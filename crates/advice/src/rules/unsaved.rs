//! The rule that compares a running node with what its next start would read.

use tanist_config::{Directive, Loaded};

use super::Severity::{Critical, Note, Warning};
use super::{Fix, Found};
use crate::case::Case;
use crate::deployment::{Node, NodeState, Program};

/// The beginnings of the names of directives that change neither what a fault loses nor whether a node returns. All others
/// are compared, including any that is added later.
const HARMLESS: &str = "acllog- active always-show-logo aof-timestamp- auto-aof- busy-reply- cluster-announce-human- \
    cluster-slot- commandlog- config-relative- daemonize enable- io-threads jemalloc- latency- lazyfree- lfu- log \
    maxmemory-eviction- maxmemory-samples metrics- oom-score- pidfile proc-title- quorum-commit-forming \
    rdbcompression set-proc-title slowlog- supervised syslog- tcp- tls-session- tracking-";
/// The directives that have checks of their own.
const APART: [&str; 4] = ["dir", "masterauth", "replicaof", "requirepass"];
/// The directives that a command line often overrides, so that one file serves several hosts.
const OF_ONE_HOST: [&str; 5] = ["bind", "port", "protected-mode", "tls-port", "unixsocket"];

pub(super) fn settings(case: &Case<'_>, found: &mut Found) {
    for (node, _) in case.running().filter(|(_, state)| state.info.process.is_before_redis_7()) {
        let evidence = "it is older than Redis 7, so what it would load at its next start cannot be checked";
        let fix = Fix::at_restart("Upgrade it. The commands of the other fixes may need Redis 7 too.");
        found.at(node, Warning, evidence, fix);
    }
    for (node, state) in case.running().filter(|(node, _)| !node.is_config_hidden) {
        if state.info.process.config_file.is_none() {
            found.at(
                node,
                Note,
                "it has no configuration file",
                Fix::at_restart("Give it a configuration file with its present settings."),
            );
        }
        for name in state.info.options(false).filter(|name| !is_harmless(name)).filter(|name| {
            let declares_primary = state.info.is_declared_primary
                && !state.info.has_used_declaration
                && !node.knows_quorum_commit();
            *name != "replicaof"
                || declares_primary
                || case.would_follow_again(node)
                || case.would_follow_outsider(node)
        }) {
            let severity = if name == "replicaof" { Critical } else { Warning };
            let fix = Fix::text(
                "Change or remove that option where the node is started, before its next start. `CONFIG REWRITE` does not change it.",
            );
            found.at(node, severity, format!("its command line has another value of {name}"), fix);
        }
        if state.info.options(true).any(|name| name == "include") {
            let evidence = "its command line includes a file, which may have changed since its start";
            found.at(
                node,
                Warning,
                evidence,
                Fix::at_restart("Include that in its configuration file instead."),
            );
        }
        if state.host.as_ref().is_some_and(|host| host.has_moved_dir) {
            let fix = Fix::text(
                "Move the directory back before any other fix, because a rewrite of its file would save the former path. If a volume was mounted on it instead, find out whether the node or the volume has the data, and unmount the volume if the node has it.",
            );
            found.at(node, Critical, "its dir was moved or replaced after its start", fix).guards_data = true;
        } else if state.host.as_ref().is_some_and(|host| host.has_left_dir) {
            found.at(node,
                Critical,
                "its file or its command line names another dir than the one that it uses",
                "Send `BGREWRITEAOF`, or `SAVE` if appendonly is no. When that has succeeded, send `CONFIG REWRITE`, or correct the option `--dir` if it has one; earlier, the new dir may lack the data. But if a volume was mounted on its dir after its start, send neither. Find out first whether the node or the volume has the data, and unmount the volume if the node has it.");
        }
        let Some(file) = state.host.as_ref().and_then(|host| host.file.as_ref()) else { continue };
        let file_id = |node: &Node| node.host().and_then(|host| host.file_id);
        if case.running().filter(|(other, _)| file_id(other) == file_id(node)).count() > 1 {
            let fix = Fix::at_restart(
                "Give each a file of its own with its present settings, and a `dir` of its own. Until then, rewriting the file for one of them, as sentinels do, breaks the next start of the others.",
            );
            found.at(node, Critical, "several nodes use one configuration file", fix).guards_data = true;
            continue;
        }
        if node.has_left_snapshot() {
            let fix =
                Fix::text("Send `SAVE`, and then `CONFIG REWRITE`; earlier, the new file may lack the data.");
            found.at(node, Critical, "its file names another dbfilename than the one that it uses", fix);
        }
        let has_newer_file = node.host().is_some_and(|host| host.has_newer_file);
        let was_removed = |name: &str| has_newer_file && !state.info.options(true).any(|kept| kept == name);
        for name in ["requirepass", "masterauth"]
            .into_iter()
            .filter(|name| file.seen.contains_key(name) || state.was_reconfigured() || was_removed(name))
        {
            if file.config.get(name) != node.config.get(name) {
                found.at(node, Warning, format!("{name} is not the one in its file"), Fix::Remedy);
            }
        }
        // Tanist stores its primary in its state file.
        if (state.was_repointed() || has_newer_file)
            && !node.member.is_tanist()
            && !case.deployment.is_cluster
            && !node.is_primary
            && file.config.replicaof.is_none()
        {
            found.at(node, Warning, "it is a replica, but its file lacks replicaof", Fix::Remedy);
        }
        if node.member.is_tanist()
            && !node.is_primary
            && !node.knows_quorum_commit()
            && file.declares_primary()
            && !node.info().is_some_and(|info| info.has_used_declaration)
        {
            let evidence =
                "it is a replica, but its file has replicaof no one, so it can restart as a second primary";
            found.at(node, Critical, evidence, Fix::Remedy);
        }
        if case.would_follow_again(node) && file.config.replicaof.is_some() {
            found.at(node, Critical, "it is the primary, but its file has replicaof", Fix::Remedy);
        }
        if case.would_follow_outsider(node) && !node.would_revert("replicaof") {
            found.at(
                node,
                Critical,
                "the replicaof in its file names a server outside of the group",
                Fix::Remedy,
            );
        }
        differences(node, state, file, found);
    }
}

fn is_compared(directive: &Directive) -> bool {
    let Directive { name, state, .. } = directive;
    state.has_effect() && !APART.contains(name) && !is_harmless(name)
}

fn is_harmless(name: &str) -> bool {
    HARMLESS.split(' ').any(|start| name.starts_with(start))
}

/// Reports each directive that has another value in the file than in the node.
fn differences(node: &Node, state: &NodeState, file: &Loaded, found: &mut Found) {
    let has_changed = state.was_reconfigured() || node.host().is_some_and(|host| host.has_newer_file);
    for directive in Directive::all().iter().filter(|directive| is_compared(directive)) {
        let (name, saved, value) =
            (directive.name, file.config.value(directive), node.config.value(directive));
        let is_in_file = file.seen.contains_key(name);
        let is_expected = match name {
            // That is the finding of another rule.
            "appendonly" => saved == "yes",
            // Redis has another default.
            "repl-backlog-size" => value == "1048576" && !is_in_file,
            "acl-pubsub-default" => state.info.process.is_before_redis_7() && !is_in_file,
            // Redis lacks it, and Valkey has it since 8.1.
            "rdb-version-check" if node.member.program == Program::Redis => true,
            "rdb-version-check" => ["7.", "8.0."].iter().any(|old| {
                state.info.process.valkey_version.as_ref().is_some_and(|own| own.starts_with(old))
            }),
            // Redis 8 ignores it in a cluster.
            "databases" => node.config.cluster_enabled && value == "1",
            // A server lowers it to its limit of open files.
            "maxclients" => file.config.maxclients > node.config.maxclients,
            _ => !has_changed && OF_ONE_HOST.contains(&name),
        };
        if saved == value || is_expected || state.info.options(true).any(|kept| kept == name) {
            continue;
        }
        let evidence = match is_in_file {
            _ if directive.sensitive() || name == "hash-seed" => format!("{name} is not the one in its file"),
            true => format!("{name} is '{value}', but '{saved}' in its file"),
            false => format!(
                "{name} is '{value}', which is not in its file; it may be an option of its command line"
            ),
        };
        let fix = match name == "save" && !node.member.is_tanist() {
            _ if node.config.appendonly && !file.config.appendonly && state.awaits_rewrite() => Fix::text(
                "Wait until `INFO` shows that the rewrite of its append-only file has succeeded. Only then send `CONFIG REWRITE`; earlier, it can restart empty.",
            ),
            true => Fix::text(
                "Send `CONFIG REWRITE`, and keep the `save` lines above any `include`. Below one, only the last counts.",
            ),
            false => Fix::Remedy,
        };
        found.at(node, Warning.only_if(is_in_file || has_changed), evidence, fix);
    }
}
