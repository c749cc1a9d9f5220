//! `redis-check-rdb`: prints the lines that scripts read from the programs of Redis and Valkey.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{Read as _, Seek as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;
use std::process::ExitCode;

use tanist_admin::output::{print_progress as print, print_stderr};
use tanist_rdb::{Item, Limits, Reader};
use tanist_runtime::{Clock, listen};
use tanist_server::Census;
use tanist_types::UnixMs;

use crate::statistics::Format;

/// Runs the program. The first argument is its name.
pub fn main(args: &[OsString]) -> ExitCode {
    if let [program, option] = args
        && (option == "-v" || option == "--version")
    {
        print(crate::redis_check_aof::version(program));
        return ExitCode::SUCCESS;
    }
    match Options::parse(&args[1..]).and_then(|options| options.run()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(Mistake::Usage(why)) => {
            let options = "[--stats] [--format table|info|csv] [--output <file>]";
            print_stderr(format_args!("Usage: {} <rdb-file-name> {options}\n{why}", args[0].display()));
            ExitCode::FAILURE
        }
        Err(Mistake::Output(why)) => {
            print_stderr(why);
            ExitCode::FAILURE
        }
    }
}

/// Why the program cannot do what its arguments request.
enum Mistake {
    Usage(String),
    Output(String),
}

struct Options<'a> {
    path: &'a Path,
    /// The format of the statistics, if they are requested.
    statistics: Option<Format>,
    /// The file for the statistics, instead of standard output.
    output: Option<&'a Path>,
}

impl<'a> Options<'a> {
    fn parse(args: &'a [OsString]) -> Result<Options<'a>, Mistake> {
        let (mut path, mut output, mut format, mut has_statistics) = (None, None, Format::Table, false);
        let mut args = args.iter();
        while let Some(arg) = args.next() {
            let mut value =
                || args.next().ok_or_else(|| Mistake::Usage(format!("{} needs a value.", arg.display())));
            match arg.to_str() {
                Some("--stats") => has_statistics = true,
                Some("--output") => output = Some(Path::new(value()?)),
                Some("--format") => {
                    let name = value()?;
                    let unknown = || Mistake::Usage(format!("There is no format '{}'.", name.display()));
                    format = name.to_str().and_then(Format::parse).ok_or_else(unknown)?;
                }
                word if path.is_some() || word.is_some_and(|word| word.starts_with("--")) => {
                    return Err(Mistake::Usage(format!("'{}' is not an option.", arg.display())));
                }
                _ => path = Some(Path::new(arg)),
            }
        }
        let path = path.ok_or_else(|| Mistake::Usage("Name the file to check.".to_owned()))?;
        let identity = |path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
        if output.and_then(identity).is_some_and(|output| Some(output) == identity(path)) {
            return Err(Mistake::Usage("--output would overwrite the snapshot.".to_owned()));
        }
        Ok(Options { path, statistics: has_statistics.then_some(format), output })
    }

    /// Returns whether the file is good. Only a good one has statistics.
    fn run(&self) -> Result<bool, Mistake> {
        let Some(format) = self.statistics else { return Ok(check(self.path).is_some()) };
        let census = check_with(self.path, tanist_server::measure_snapshot).map(|(census, _)| census);
        let Some(statistics) = census.and_then(|census| census.statistics) else { return Ok(false) };
        let text = format.render(&statistics);
        match self.output {
            Some(path) => fs::write(path, text).map_err(|error| {
                Mistake::Output(format!("Cannot write {}: {}", path.display(), listen::describe(&error)))
            })?,
            None => print(text.trim_end_matches('\n')),
        }
        Ok(true)
    }
}

/// Checks the snapshot at the beginning of a file. Returns its length and its time, if it is good.
pub(crate) fn check(path: &Path) -> Option<(u64, Option<u64>)> {
    check_with(path, tanist_server::check_snapshot).map(|(census, created)| (census.bytes, created))
}

/// Prints the structure of a snapshot, and checks its values with `load`.
fn check_with(path: &Path, load: fn(File) -> Result<Census, String>) -> Option<(Census, Option<u64>)> {
    print(format_args!("[offset 0] Checking RDB file {}", path.display()));
    let mut counts = Counts::default();
    let result = File::open(path).map_err(|error| (0, listen::describe(&error))).and_then(|mut file| {
        let end = read(&mut file, &mut counts)?;
        // Again, with the values, whose contents the first pass skips.
        file.rewind().map_err(|error| (0, listen::describe(&error)))?;
        load(file).map_err(|error| (end, error))
    });
    match &result {
        Ok(census) => print(format_args!("[offset {}] \\o/ RDB looks OK! \\o/", census.bytes)),
        Err((at, why)) => print(format_args!("--- RDB ERROR DETECTED ---\n[offset {at}] {why}")),
    }
    let Counts { keys, expires, expired, functions, created } = counts;
    print(format_args!(
        "[info] {keys} keys read\n[info] {expires} expires\n[info] {expired} already expired"
    ));
    print(format_args!("[info] {functions} functions"));
    Some((result.ok()?, created))
}

#[derive(Default)]
struct Counts {
    keys: u64,
    expires: u64,
    expired: u64,
    functions: u64,
    /// When the snapshot began, in seconds since 1970.
    created: Option<u64>,
}

/// Reads the structure of a snapshot and prints its fields. Returns its length, or the offset of a fault and the cause.
fn read(file: &mut File, counts: &mut Counts) -> Result<u64, (u64, String)> {
    let now = Clock::start().now().wall();
    let mut reader = Reader::new(Limits::ANY);
    let mut chunk = vec![0; 256 * 1024];
    while !reader.done() {
        let read = file.read(&mut chunk).map_err(|error| (reader.position(), listen::describe(&error)))?;
        if read == 0 {
            reader.finish().map_err(|error| (reader.position(), error.to_string()))?;
        }
        reader.feed(&chunk[..read]);
        loop {
            let line = match reader.next_item().map(|item| item.map(|item| counts.add(&item, now))) {
                Ok(Some(line)) => line,
                Ok(None) => break,
                Err(error) => return Err((reader.position(), error.to_string())),
            };
            if let Some(line) = line {
                print(format_args!("[offset {}] {line}", reader.position()));
            }
        }
    }
    let end = reader.position();
    if reader.version().is_some_and(|version| version.number() >= 5) {
        let mut checksum = [0; 8];
        let read = file.read_exact_at(&mut checksum, end - 8);
        let is_disabled = read.is_ok() && checksum == [0; 8];
        let result = if is_disabled { "Saved without checksum: no check performed" } else { "Checksum OK" };
        print(format_args!("[offset {end}] {result}"));
    }
    Ok(end)
}

impl Counts {
    /// Counts an item. Returns the line to print for it, if any.
    fn add(&mut self, item: &Item<'_>, now: UnixMs) -> Option<String> {
        match item {
            Item::Aux { key, value } => {
                let value = value.to_vec();
                let (key, value) = (String::from_utf8_lossy(key), String::from_utf8_lossy(&value));
                if key == "ctime" {
                    self.created = value.parse().ok();
                }
                return Some(format!("AUX FIELD {key} = '{value}'"));
            }
            Item::SelectDb(db) => return Some(format!("Selecting DB ID {}", db.0)),
            Item::Entry { expiry, .. } | Item::Begin { expiry, .. } => {
                self.keys += 1;
                self.expires += u64::from(expiry.is_some());
                self.expired += u64::from(expiry.is_some_and(|expiry| expiry < now));
            }
            Item::Function(_) => self.functions += 1,
            Item::ResizeDb { .. } | Item::Unsupported { .. } | Item::Part(_) | Item::Complete | Item::End => {
            }
        }
        None
    }
}
