//! Compares the slots of a backup with those of the shard whose data it would replace.

use std::fs::File;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, ensure};
use tanist_admin::output::print_stderr;
use tanist_aof::Item;
use tanist_cluster::{Coverage, MAX_FILE_SIZE, Mismatch};
use tanist_runtime::durable;

use crate::check::scan;

/// Fails if a restore would delete the keys of slots that the backup lacks. `map` is the node's `cluster-config-file`.
pub(super) fn require_covered(map: &Path, backup: &Coverage) -> Result<()> {
    let unreadable = || format!("nothing was changed: cannot read {}", map.display());
    let Some(file) = durable::read(map, MAX_FILE_SIZE).with_context(unreadable)? else { return Ok(()) };
    let Mismatch { lacking, elsewhere } = backup.compare(&file).with_context(unreadable)?;
    if !elsewhere.is_empty() {
        print_stderr(format_args!(
            "warning: the backup has keys that this shard would not serve, because it lacks their slots. To restore those \
             too, in place of the keys that these slots have now, run `tanist cluster move {elsewhere} --to <this node>` \
             while the node runs, and repeat the restore"
        ));
    }
    ensure!(
        lacking.is_empty(),
        "nothing was changed: the backup lacks {} slots of this shard, so a restore would delete their keys. It is older than \
         a move, or of another shard. To keep these keys, start the node, run `tanist cluster move {lacking} --to <node of \
         another shard>`, and repeat the restore. To delete them, add --ignore-slots",
        lacking.len()
    );
    Ok(())
}

/// Reads the files of an append-only file, up to any damage.
pub(super) fn coverage_of_log(files: &[PathBuf]) -> Result<Coverage> {
    let mut coverage = Coverage::default();
    for path in files {
        read_file(path, &mut coverage)
            .with_context(|| format!("nothing was changed: cannot read {}", path.display()))?;
    }
    coverage.note_log();
    Ok(coverage)
}

fn read_file(path: &Path, coverage: &mut Coverage) -> Result<()> {
    let (mut file, mut start) = (File::open(path)?, 0);
    if scan::begins_with_snapshot(&mut file)? {
        let census = tanist_server::check_snapshot(&mut file).map_err(Error::msg)?;
        (*coverage, start) = (census.coverage, census.bytes);
    }
    scan::scan(&mut file, start, |item| {
        if let Item::Commands { batch, bytes, .. } = item {
            let commands = (0..batch.len()).map(|i| batch.args(i, bytes));
            for ping in commands.filter(|args| args.len() == 2 && args.at(0).eq_ignore_ascii_case(b"PING")) {
                coverage.note_ledger(ping.at(1));
            }
        }
        ControlFlow::Continue(())
    })?;
    Ok(())
}
