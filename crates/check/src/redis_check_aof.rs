//! `redis-check-aof`: prints the lines and returns the exit codes that scripts expect from the programs of Redis and
//! Valkey.

use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::Read as _;
use std::ops::ControlFlow;
use std::path::Path;
use std::process::ExitCode;

use tanist_admin::output::{confirm, print_progress as print};
use tanist_aof::{Fault, Item, Manifest, timestamp};
use tanist_config::ServerConfig;
use tanist_runtime::listen::describe;
use tanist_text::lossless;

use crate::rest::{Cause, Rest};
use crate::scan::{self, Scanned};
use crate::{edit, redis_check_rdb, repair};

/// Runs the program. The first argument is its name.
pub fn main(args: &[OsString]) -> ExitCode {
    match run(args) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            print(why);
            ExitCode::FAILURE
        }
    }
}

/// The line for `--version`.
pub(crate) fn version(program: &OsStr) -> String {
    let name = Path::new(program).file_name().unwrap_or(program);
    format!("{} v={} (Tanist)", name.display(), env!("CARGO_PKG_VERSION"))
}

fn run(args: &[OsString]) -> Result<(), String> {
    let mut check = Check { fix: false, until: None, lines: 1 };
    let path = match &args[1..] {
        [option] if option == "-v" || option == "--version" => {
            print(version(&args[0]));
            return Ok(());
        }
        [path] => path,
        [option, path] if option == "--fix" => {
            check.fix = true;
            path
        }
        [option, time, path] if option == "--truncate-to-timestamp" => {
            let time = time.to_str().and_then(|time| time.parse().ok());
            check.until = Some(time.ok_or("Invalid timestamp, aborting...")?);
            path
        }
        _ => {
            let name = args[0].display();
            return Err(format!(
                "Usage: {name} [--fix|--truncate-to-timestamp $timestamp] <file.manifest|file.aof>"
            ));
        }
    };
    let path = Path::new(path);
    if is_manifest(path)? {
        check.manifest(path)
    } else {
        print("Start checking Old-Style AOF");
        check.file(path, &path.display().to_string(), "AOF", true)
    }
}

/// Whether the first line that is not a comment begins like a line of a manifest.
fn is_manifest(path: &Path) -> Result<bool, String> {
    let cannot = |error| format!("Cannot open file {}: {}", path.display(), describe(&error));
    let mut head = Vec::new();
    File::open(path).and_then(|file| file.take(64 * 1024).read_to_end(&mut head)).map_err(cannot)?;
    let line = head.split(|&b| b == b'\n').find(|line| !line.starts_with(b"#"));
    Ok(line.is_some_and(|line| line.starts_with(b"file")))
}

/// A run of the program.
struct Check {
    fix: bool,
    /// Commands after this time are to be removed, in seconds since 1970.
    until: Option<u64>,
    /// Number of the current line, over all files.
    lines: usize,
}

impl Check {
    fn manifest(&mut self, path: &Path) -> Result<(), String> {
        print("Start checking Multi Part AOF");
        let bytes = fs::read(path).map_err(|error| describe(&error))?;
        let manifest = Manifest::parse(&bytes)
            .map_err(|error| format!("*** FATAL AOF MANIFEST FILE ERROR ***\n{}: {error}", path.display()))?;
        let last = manifest.files().next_back();
        let mut check = |file: &tanist_aof::FileEntry, label| {
            let name = lossless::path(&file.name);
            self.file(&path.with_file_name(&name), &name.display().to_string(), label, Some(file) == last)
        };
        if let Some(base) = &manifest.base {
            let is_snapshot = File::open(path.with_file_name(lossless::path(&base.name)))
                .and_then(|mut file| scan::begins_with_snapshot(&mut file));
            let format = if is_snapshot.unwrap_or(false) { "RDB" } else { "RESP" };
            print(format_args!("Start to check BASE AOF ({format} format)."));
            if let Ok(file) = fs::metadata(path.with_file_name(lossless::path(&base.name))) {
                manifest.check_base(file.len()).map_err(|short| format!("BASE AOF is not valid: {short}"))?;
            }
            check(base, "BASE AOF")?;
        }
        if !manifest.incremental.is_empty() {
            print("Start to check INCR files.");
        }
        manifest.incremental.iter().try_for_each(|file| check(file, "INCR AOF"))?;
        print("All AOF files and manifest are valid");
        Ok(())
    }

    /// Checks one file. `name` is how the output names it.
    fn file(&mut self, path: &Path, name: &str, label: &str, is_last: bool) -> Result<(), String> {
        let cannot =
            |error| format!("Cannot open file {}: {}, aborting...", path.display(), describe(&error));
        let mut file = File::open(path).map_err(cannot)?;
        let size = file.metadata().map_err(cannot)?.len();
        if tanist_aof::is_emptied(name, size) {
            return Err(format!(
                "{label} {name} is empty, so the data from before the last rewrite is missing"
            ));
        }
        if size == 0 {
            print(format_args!("{label} {name} is empty"));
            return Ok(());
        }
        let mut start = 0;
        if scan::begins_with_snapshot(&mut file).map_err(cannot)? {
            let end = redis_check_rdb::check(path);
            let (end, created) = end.ok_or("RDB preamble of AOF file is not sane, aborting.")?;
            if let Some(until) = self.until.filter(|until| created > Some(*until)) {
                return Err(format!("AOF {name} was rewritten after timestamp {until}, aborting..."));
            }
            start = end;
            print("RDB preamble is OK, proceeding with AOF tail...");
        }
        let (scanned, later) = self.scan(&mut file, start, name)?;
        if let (Some(at), Some(until)) = (later, self.until) {
            return truncate_to_time(path, name, at.min(scanned.whole), until, is_last);
        }
        if let Some(error) = scanned.fault {
            print(describe_fault(error.at, error.fault, name));
            if error.fault == Fault::ShortenedBase {
                return Err(format!("AOF {name} is not valid: {error}"));
            }
        }
        let (good, rest) = (scanned.whole, size.saturating_sub(scanned.whole));
        if let (Some(until), 0) = (self.until, rest) {
            print(format_args!("Truncate nothing in AOF {name} to timestamp {until}"));
        } else {
            let line = self.lines;
            print(format_args!(
                "AOF analyzed: filename={name}, size={size}, ok_up_to={good}, ok_up_to_line={line}, diff={rest}"
            ));
        }
        if rest == 0 {
            print(format_args!("{label} {name} is valid"));
            return Ok(());
        }
        repair::require_bytes_as_written(&mut file)
            .map_err(|error| format!("AOF {name} is not valid: {error}"))?;
        let examined =
            scanned.fault.map(|fault| Rest::read(&mut file, good, fault)).transpose().map_err(cannot)?;
        match examined.map_or(Cause::Other, |rest| rest.cause) {
            Cause::Edit if self.fix => return accept_edit(path, name),
            Cause::Edit => print(format_args!("AOF {name} was edited by hand. --fix offers to accept that.")),
            Cause::Mistake(mistake) => {
                return Err(format!("AOF {name} is not valid. It was edited by hand: {mistake}"));
            }
            Cause::Other => {
                if scanned
                    .fault
                    .is_some_and(|e| matches!(e.fault, Fault::BadChecksum | Fault::IncompleteWrite))
                {
                    print(
                        "If you have edited the file, run 'tanist check --accept-edit' on it instead of --fix.",
                    );
                }
            }
        }
        if !self.fix {
            return Err(format!("AOF {name} is not valid. Use the --fix option to try fixing it."));
        }
        truncate(path, name, size, &scanned, is_last)
    }

    /// Counts lines. Also returns the offset of the first annotation with a later time than `until`.
    fn scan(&mut self, file: &mut File, start: u64, name: &str) -> Result<(Scanned, Option<u64>), String> {
        let mut later = Ok(None);
        let scanned = scan::scan(file, start, |item| {
            match item {
                Item::Note { line, at } if self.until.is_some() && line.starts_with(b"#TS:") => {
                    let time = timestamp(line);
                    if time.is_none() || time > self.until {
                        later = time.map(|_| Some(*at)).ok_or("Invalid timestamp annotation");
                        return ControlFlow::Break(());
                    }
                }
                Item::Note { .. } => {}
                Item::Commands { batch, bytes, .. } => {
                    let lines = |i| 1 + 2 * batch.args(i, bytes).len();
                    self.lines += (0..batch.len()).map(lines).sum::<usize>();
                }
            }
            ControlFlow::Continue(())
        });
        let scanned = scanned.map_err(|_| format!("Failed to read from AOF {name}, aborting..."))?;
        self.lines += scanned.lines;
        Ok((scanned, later?))
    }
}

/// Accepts a file that was edited by hand, after a question.
fn accept_edit(path: &Path, name: &str) -> Result<(), String> {
    if !repair::confirm_edit(path) {
        return Err("Aborting...".to_owned());
    }
    let findings = edit::accept(path, &ServerConfig::default())
        .map_err(|error| format!("Failed to fix AOF {name}: {error:#}"))?;
    print(format_args!("AOF {name}: {}", findings.join(". ")));
    Ok(())
}

/// Removes everything after the whole entries, after a question.
fn truncate(path: &Path, name: &str, size: u64, scanned: &Scanned, is_last: bool) -> Result<(), String> {
    if !is_last {
        return Err(format!("Failed to truncate AOF {name} because it is not the last file"));
    }
    let (good, rest) = (scanned.whole, size - scanned.whole);
    let question = format_args!(
        "This will shrink the AOF {name} from {size} bytes, with {rest} bytes, to {good} bytes\nContinue?"
    );
    if !confirm(question) {
        return Err("Aborting...".to_owned());
    }
    repair::cut(path, good, repair::Removed::at(scanned.fault))
        .map_err(|error| format!("Failed to truncate AOF {name}: {error:#}"))?;
    print(format_args!("Successfully truncated AOF {name}"));
    Ok(())
}

/// Removes everything from offset `at` on, which is later than `until`.
fn truncate_to_time(path: &Path, name: &str, at: u64, until: u64, is_last: bool) -> Result<(), String> {
    if at == 0 {
        return Err(format!("AOF {name} has nothing before timestamp {until}, aborting..."));
    }
    if !is_last {
        return Err(format!(
            "Failed to truncate AOF {name} to timestamp {until} to offset {at} because it is not the last file.\n\
             Remove the lines of the later files from the manifest first."
        ));
    }
    repair::cut(path, at, repair::Removed::Entries)
        .map_err(|error| format!("Failed to truncate AOF {name} to timestamp {until}: {error:#}"))?;
    print(format_args!("Successfully truncated AOF {name} to timestamp {until}"));
    Ok(())
}

fn describe_fault(at: u64, fault: Fault, name: &str) -> String {
    let text = match fault {
        Fault::ExpectedCommand(_) => return format!("AOF {name} format error"),
        Fault::ExpectedArgument(found) => format!("Expected prefix '$', got: '{}'", found.escape_ascii()),
        Fault::ExpectedLineEnd(found) => format!("Expected \\r\\n, got: {found:02x}"),
        Fault::NestedMulti => format!("Unexpected MULTI in AOF {name}"),
        Fault::ExecWithoutMulti => format!("Unexpected EXEC in AOF {name}"),
        Fault::EndsInTransaction => "Reached EOF before reading EXEC for MULTI".to_owned(),
        other => other.to_string(),
    };
    format!("0x{at:16x}: {text}")
}
