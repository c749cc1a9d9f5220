//! Reads the commands of an append-only file.

use std::fs::File;
use std::io::{ErrorKind, Read, Result, Seek, SeekFrom};
use std::ops::ControlFlow;

use tanist_aof::{Item, ScanError, Scanner};
use tanist_config::ServerConfig;
use tanist_resp::Args;

/// How much of a file is good.
pub(super) struct Scanned {
    /// Offset after the last whole command or transaction.
    pub(super) whole: u64,
    /// What follows instead of the end of the file.
    pub(super) fault: Option<ScanError>,
    /// Number of line ends in the command with the fault, before it.
    pub(super) lines: usize,
}

/// Passes everything after offset `from` to `visit`, which can stop the scan.
pub(super) fn scan(
    file: &mut File,
    from: u64,
    visit: impl FnMut(&Item<'_>) -> ControlFlow<()>,
) -> Result<Scanned> {
    scan_with(Scanner::new(from), file, visit)
}

/// Like [`scan`], from the position of a new scanner on.
pub(super) fn scan_with(
    mut scanner: Scanner,
    file: &mut File,
    mut visit: impl FnMut(&Item<'_>) -> ControlFlow<()>,
) -> Result<Scanned> {
    file.seek(SeekFrom::Start(scanner.position()))?;
    let mut chunk = vec![0; 256 * 1024];
    loop {
        let read = match file.read(&mut chunk) {
            Err(error) if error.kind() == ErrorKind::Interrupted => continue,
            read => read?,
        };
        scanner.feed(&chunk[..read]);
        let fault = match visit_all(&mut scanner, &mut visit) {
            Ok(ControlFlow::Continue(())) if read > 0 => continue,
            Ok(ControlFlow::Continue(())) => scanner.end().err(),
            Ok(ControlFlow::Break(())) => None,
            Err(error) => Some(error),
        };
        return Ok(Scanned { whole: scanner.whole_up_to(), fault, lines: scanner.lines() });
    }
}

fn visit_all(
    scanner: &mut Scanner,
    visit: &mut impl FnMut(&Item<'_>) -> ControlFlow<()>,
) -> std::result::Result<ControlFlow<()>, ScanError> {
    while let Some(item) = scanner.next()? {
        if visit(&item).is_break() {
            return Ok(ControlFlow::Break(()));
        }
    }
    Ok(ControlFlow::Continue(()))
}

type Check = dyn Fn(Args<'_, '_>) -> std::result::Result<(), String>;

/// Counts commands, and stops at the first one that a node cannot run.
pub(super) struct CommandCheck {
    check: Box<Check>,
    commands: u64,
    /// The offset of that command, and the reason.
    unsupported: Option<(u64, String)>,
}

impl CommandCheck {
    pub(super) fn new(config: &ServerConfig) -> CommandCheck {
        CommandCheck { check: Box::new(tanist_server::command_check(config)), commands: 0, unsupported: None }
    }

    pub(super) fn visit(&mut self, item: &Item<'_>) -> ControlFlow<()> {
        if let Item::Commands { batch, bytes, at } = item {
            for i in 0..batch.len() {
                if let Err(why) = (self.check)(batch.args(i, bytes)) {
                    self.unsupported.get_or_insert((at + batch.byte_range(i).start as u64, why));
                }
            }
            self.commands += batch.len() as u64;
        }
        ControlFlow::Continue(())
    }

    /// The number of commands so far.
    pub(super) fn commands(&self) -> u64 {
        self.commands
    }

    /// Returns the number of commands.
    pub(super) fn finish(self) -> anyhow::Result<u64> {
        match self.unsupported {
            Some((at, why)) => anyhow::bail!(
                "at offset {at}: {}\nIf 'rename-command' has given it that name, check the node's configuration file \
                 together with this file",
                why.trim_start_matches("ERR ")
            ),
            None => Ok(self.commands),
        }
    }
}

/// Whether the file begins with a snapshot. Continues at the beginning.
pub(super) fn begins_with_snapshot(file: &mut File) -> Result<bool> {
    let mut head = Vec::new();
    file.by_ref().take(6).read_to_end(&mut head)?;
    file.rewind()?;
    Ok(tanist_aof::begins_with_snapshot(&head))
}
