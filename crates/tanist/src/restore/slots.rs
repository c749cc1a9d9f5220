//! Compares the slots of a backup with those of the shard whose data it would replace.

use std::fs::{self, File};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, ensure};
use tanist_admin::cluster::slots_of_stopped_node;
use tanist_admin::output::print_stderr;
use tanist_aof::Item;
use tanist_check::scan;
use tanist_client::TlsOptions;
use tanist_cluster::{Coverage, MAX_FILE_SIZE, Mismatch, count_nodes, shard_of_group};
use tanist_config::ServerConfig;
use tanist_replication::PersistentState;
use tanist_runtime::durable;
use tanist_text::lossless;
use tanist_types::SlotSet;

/// The commands of a log whose first argument is no key that they write.
const WITHOUT_NEW_KEY: [&str; 13] = [
    "acl", "eval", "evalsha", "flushdb", "function", "msetex", "ping", "publish", "replconf", "script",
    "select", "spublish", "swapdb",
];

/// The shard of a stopped node.
pub(super) struct Shard {
    /// The node's `cluster-config-file`.
    file: Vec<u8>,
    /// Its slots according to a running node.
    present: Option<SlotSet>,
}

impl Shard {
    /// Returns `None` for a node that is in no cluster. `has_own_dir`: no other node has a state file in `dir`.
    pub(super) fn find(
        config: &ServerConfig,
        dir: &Path,
        has_own_dir: bool,
        tls: &TlsOptions,
    ) -> Result<Option<Shard>> {
        let named = dir.join(lossless::path(&config.cluster_config_file));
        let read = |path: &Path| durable::read(path, MAX_FILE_SIZE);
        let file =
            read(&named).with_context(|| format!("nothing was changed: cannot read {}", named.display()))?;
        // A container adds the directives of its cluster by itself, so the operator may have left them out.
        let is_own = |file: &Vec<u8>| {
            let address = format!(":{}@", config.main_port());
            let has_own_line = || {
                String::from_utf8_lossy(file)
                    .lines()
                    .any(|line| line.contains("myself") && line.contains(&address))
            };
            count_nodes(file).is_ok_and(|count| count > 1) && (has_own_dir || has_own_line())
        };
        let is_small =
            |path: &PathBuf| path.metadata().is_ok_and(|file| file.is_file() && file.len() < MAX_FILE_SIZE);
        let paths = fs::read_dir(dir)?.flatten().map(|entry| entry.path()).filter(is_small);
        let mut others = paths.filter_map(|path| read(&path).ok()?);
        let Some(file) = file.filter(|_| config.cluster_enabled).or_else(|| others.find(is_own)) else {
            return Ok(None);
        };
        let password =
            [&config.requirepass, &config.masterauth].into_iter().find(|password| !password.is_empty());
        let reply = slots_of_stopped_node(&String::from_utf8_lossy(&file), tls, password.map(String::as_str));
        let present = reply.transpose().unwrap_or_else(|why| {
            print_stderr(format_args!(
                "warning: no other node has reported the slots of this shard: {why:#}. They are read from this node's files. If \
                 the shard has received others since those were written, the restore deletes their keys"
            ));
            None
        });
        Ok(Some(Shard { file, present }))
    }

    /// Fails if a restore would delete the keys of slots that the backup lacks. `is_in_place`: the backup has replaced the node's files.
    pub(super) fn require_covered(self, backup: &Coverage, is_in_place: bool) -> Result<()> {
        let Mismatch { lacking, elsewhere, remainder, is_assumed } = backup
            .compare(&self.file, self.present)
            .context("nothing was changed: the cluster-config-file is invalid")?;
        // A running node changes the files that are in place.
        let again = if is_in_place {
            "repeat the restore with that copy as the backup"
        } else {
            "repeat the restore"
        };
        let first = if is_in_place { "copy these files elsewhere before you start the node, " } else { "" };
        if !elsewhere.is_empty() {
            print_stderr(format_args!(
                "warning: the backup may have keys that this shard would keep without serving them, because it lacks their slots. \
                 To restore those too, in place of the keys that these slots have now, {first}run `tanist cluster move {elsewhere} \
                 --to NODE` with the address of this node while it runs, and {again}"
            ));
        }
        if !remainder.is_empty() {
            print_stderr(format_args!(
                "warning: the backup may have keys of slots that its shard did not serve at that time: {remainder}. This shard \
                 does not serve them either. A move has left or begun them, so they may be incomplete. If you need them, \
                 {first}load a copy of the backup on a node outside the cluster, and check them there"
            ));
        }
        let first = if is_in_place {
            "copy these files elsewhere and put the node's own ones back, because it must not start with the backup. Then "
        } else {
            ""
        };
        ensure!(
            lacking.is_empty(),
            "nothing was changed: the backup lacks {} slots of this shard, so a restore would delete their keys. It is older than \
             a move, or of another shard. To keep these keys, {first}start the node, run `tanist cluster move {lacking} --to NODE` \
             with a node of another shard, and {again}. To replace them with what the backup has of these slots, which may be nothing \
             or a part of a key, add --ignore-slots",
            lacking.len()
        );
        if is_assumed {
            print_stderr(
                "warning: the backup does not list its slots. If it is of another shard, or older than a resharding under Redis or \
                 Valkey, the restore deletes keys that it lacks. If it was taken during a move, keys can be incomplete. \
                 To go back, put the former files in place before you start the node",
            );
        }
        Ok(())
    }
}

/// Fails if a node whose map was not found has been in a shard.
pub(super) fn require_no_shard(state: Option<&PersistentState>, config: &ServerConfig) -> Result<()> {
    const WHAT: &str =
        "the node's cluster-config-file was not found, so the slots of the backup cannot be compared";
    ensure!(
        state.and_then(|state| shard_of_group(state.group.as_deref()?)).is_none(),
        "nothing was changed: {WHAT}. Add --cluster-enabled yes and --cluster-config-file after --, or restore with --ignore-slots"
    );
    if config.cluster_enabled {
        print_stderr(format_args!("warning: {WHAT}"));
    }
    Ok(())
}

/// Reads the files of an append-only file, up to any damage.
pub(super) fn coverage_of_log(files: &[PathBuf]) -> Result<Coverage> {
    let mut coverage = Coverage::default();
    for path in files {
        read_file(path, &mut coverage)
            .with_context(|| format!("nothing was changed: cannot read {}", path.display()))?;
        coverage.begin_log();
    }
    Ok(coverage)
}

fn read_file(path: &Path, coverage: &mut Coverage) -> Result<()> {
    let (mut file, mut start) = (File::open(path)?, 0);
    if scan::begins_with_snapshot(&mut file)? {
        let census = tanist_server::check_snapshot(&mut file).map_err(Error::msg)?;
        (*coverage, start) = (census.coverage, census.bytes);
        coverage.begin_log();
    }
    scan::scan(&mut file, start, |item| {
        if let Item::Commands { batch, bytes, .. } = item {
            let commands = (0..batch.len()).map(|i| batch.args(i, bytes));
            for args in commands.filter(|args| !args.is_empty()) {
                let is = |name: &str| args.at(0).eq_ignore_ascii_case(name.as_bytes());
                if is("flushall") {
                    coverage.note_flush();
                } else if args.len() == 1 {
                    continue;
                } else if is("ping") {
                    coverage.note_entry(args.at(1));
                } else if is("unlink") || is("del") {
                    args.skip(1).iter().for_each(|key| coverage.note_removal(key));
                } else if is("xgroup") || is("bitop") {
                    args.skip(2).iter().take(1).for_each(|key| coverage.note_write(key));
                } else if !WITHOUT_NEW_KEY.into_iter().any(is) {
                    coverage.note_write(args.at(1));
                }
            }
        }
        ControlFlow::Continue(())
    })?;
    Ok(())
}
