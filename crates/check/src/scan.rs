//! Reads the commands of an append-only file.

use std::fs::File;
use std::io::{ErrorKind, Read, Result, Seek, SeekFrom};
use std::ops::ControlFlow;
use std::os::unix::fs::FileExt as _;

use tanist_aof::{Fault, Item, ScanError, Scanner};
use tanist_config::ServerConfig;
use tanist_resp::Args;

/// How much of a file is good.
pub struct Scanned {
    /// Offset after the last whole command or transaction.
    pub(crate) whole: u64,
    /// What follows instead of the end of the file.
    pub(crate) fault: Option<ScanError>,
    /// Number of line ends in the command with the fault, before it.
    pub(crate) lines: usize,
}

/// Passes everything after offset `from` to `visit`, which can stop the scan.
pub fn scan(file: &mut File, from: u64, visit: impl FnMut(&Item<'_>) -> ControlFlow<()>) -> Result<Scanned> {
    scan_with(Scanner::new(from), file, visit)
}

/// Like [`scan`], from the position of a new scanner on.
fn scan_with(
    scanner: Scanner,
    file: &mut File,
    visit: impl FnMut(&Item<'_>) -> ControlFlow<()>,
) -> Result<Scanned> {
    file.seek(SeekFrom::Start(scanner.position()))?;
    scan_bytes(scanner, file, visit)
}

/// Like [`scan`], for a file that may have been edited: checksums are ignored, blank lines are empty annotations, and a
/// last command that lacks only its line end is complete. So [`Scanned::whole`] may lie after the end of the file.
pub(crate) fn scan_edited(
    file: &mut File,
    from: u64,
    visit: impl FnMut(&Item<'_>) -> ControlFlow<()>,
) -> Result<Scanned> {
    let (end, line_end) = find_ending(file, from)?;
    scan_bytes(Scanner::without_checksums(from), with_ending(file, from, end, line_end)?, visit)
}

/// Returns the offset up to which an edited file is read, and the line end that completes its last command there.
fn find_ending(file: &mut File, from: u64) -> Result<(u64, &'static str)> {
    let size = file.metadata()?.len();
    let scanned = scan_with(Scanner::without_checksums(from), file, |_| ControlFlow::Continue(()))?;
    if scanned.fault.is_some_and(|e| matches!(e.fault, Fault::EndsInCommand | Fault::EndsInTransaction)) {
        let mut last = [0];
        file.read_exact_at(&mut last, size - 1)?;
        // CR LF is missing, or only LF, or only CR.
        for (end, line_end) in [(size, "\r\n"), (size, "\n"), (size - u64::from(last == *b"\n"), "\r\n")] {
            let bytes = with_ending(file, scanned.whole, end, line_end)?;
            let scanner = Scanner::without_checksums(scanned.whole);
            if scan_bytes(scanner, bytes, |_| ControlFlow::Continue(()))?.fault.is_none() {
                return Ok((end, line_end));
            }
        }
    }
    Ok((size, ""))
}

fn with_ending(file: &mut File, from: u64, end: u64, line_end: &'static str) -> Result<impl Read> {
    file.seek(SeekFrom::Start(from))?;
    Ok(file.take(end.saturating_sub(from)).chain(line_end.as_bytes()))
}

fn scan_bytes(
    mut scanner: Scanner,
    mut file: impl Read,
    mut visit: impl FnMut(&Item<'_>) -> ControlFlow<()>,
) -> Result<Scanned> {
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

/// Counts commands, and finds those that a node cannot run.
pub(crate) struct CommandCheck {
    check: Box<Check>,
    commands: u64,
    /// Offset and error of the first command with an unknown name, and of the first one with another fault.
    unknown: Option<String>,
    invalid: Option<String>,
}

impl CommandCheck {
    pub(crate) fn new(config: &ServerConfig) -> CommandCheck {
        CommandCheck {
            check: Box::new(tanist_server::command_check(config)),
            commands: 0,
            unknown: None,
            invalid: None,
        }
    }

    pub(crate) fn visit(&mut self, item: &Item<'_>) -> ControlFlow<()> {
        if let Item::Commands { batch, bytes, at } = item {
            for i in 0..batch.len() {
                if let Err(why) = (self.check)(batch.args(i, bytes)) {
                    let (at, why) = (at + batch.byte_range(i).start as u64, why.trim_start_matches("ERR "));
                    let first = if why.starts_with("unknown command") {
                        &mut self.unknown
                    } else {
                        &mut self.invalid
                    };
                    first.get_or_insert_with(|| format!("at offset {at}: {why}"));
                }
            }
            self.commands += batch.len() as u64;
        }
        ControlFlow::Continue(())
    }

    /// The number of commands so far.
    pub(crate) fn commands(&self) -> u64 {
        self.commands
    }

    /// Fails if a node with the configuration cannot run one of the commands.
    pub(crate) fn finish(self) -> anyhow::Result<()> {
        match self.finish_for_repair()? {
            Some(unknown) => anyhow::bail!(
                "{unknown}\nIf 'rename-command' has given it that name, check the node's configuration file together \
                 with this file"
            ),
            None => Ok(()),
        }
    }

    /// Like [`CommandCheck::finish`], but returns the first unknown command instead of failing. It may have been renamed,
    /// and a repair keeps it as it is.
    pub(crate) fn finish_for_repair(self) -> anyhow::Result<Option<String>> {
        self.invalid.map_or(Ok(self.unknown), |why| Err(anyhow::Error::msg(why)))
    }
}

/// Whether the file begins with a snapshot. Continues at the beginning.
pub fn begins_with_snapshot(file: &mut File) -> Result<bool> {
    let mut head = Vec::new();
    file.by_ref().take(6).read_to_end(&mut head)?;
    file.rewind()?;
    Ok(tanist_aof::begins_with_snapshot(&head))
}
