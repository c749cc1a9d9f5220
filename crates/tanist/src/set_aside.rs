//! `tanist set-aside`: lists, prints and deletes the files with data that full resyncs have removed.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, Error, Result, ensure};
use clap::{Args, Subcommand};
use tanist_admin::output::print_result;
use tanist_admin::suggest::{DEFAULT_DIR, for_shell};
use tanist_advice::units::Bytes;
use tanist_aof::{Item, Scanner, begins_with_snapshot};
use tanist_runtime::durable::{Os, if_found, run_blocking};
use tanist_storage::set_aside::{self, DIRECTORY, Name};
use tanist_text::words::quote_if_needed;

/// The `dir` of the node from the packages.
const PACKAGE_DIR: &str = "/var/lib/tanist";

/// List, print and delete the data that nodes have set aside
///
/// Before a node with persistence copies a primary that lacks some of its writes, it keeps them in a file. Run this
/// command on the host of that node, which may be running.
#[derive(Args, Debug)]
pub(crate) struct SetAside {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the files, each with the reason for it
    List {
        /// The dir of a node, or the directory of a local group [default: cluster, the current directory or /var/lib/tanist,
        /// whichever has the files of a node]
        dir: Option<PathBuf>,
    },
    /// Print files as commands for redis-cli
    ///
    /// A snapshot is printed as the commands that replace its keys. Read the commands before you send them to a primary:
    /// clients may have repeated these writes, or made later ones.
    Show {
        /// Files that 'list' has printed, or copies of them
        #[arg(required = true)]
        files: Vec<PathBuf>,
        /// Print the commands in the encoding of the protocol, for 'redis-cli --pipe'
        #[arg(long)]
        resp: bool,
    },
    /// Delete files and their notes
    Delete {
        /// Files that 'list' has printed
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
}

impl SetAside {
    /// Runs the subcommand.
    pub(crate) fn execute(&self) -> Result<()> {
        match &self.action {
            Action::List { dir } => {
                Ok(print_result(list(dir.as_deref().unwrap_or_else(|| default_dir()))?.trim_end())?)
            }
            Action::Show { files, resp } => {
                let show = |file: &PathBuf| {
                    show(file, *resp).with_context(|| format!("cannot print {}", file.display()))
                };
                let is_closed = |error: &io::Error| error.kind() == ErrorKind::BrokenPipe;
                match files.iter().try_for_each(show) {
                    Err(error) if error.downcast_ref().is_some_and(is_closed) => Ok(()),
                    result => result,
                }
            }
            Action::Delete { files } => delete(files),
        }
    }
}

fn default_dir() -> &'static Path {
    let [local, here, packaged] = [DEFAULT_DIR, ".", PACKAGE_DIR].map(Path::new);
    match local.is_dir() {
        true => local,
        false if packaged.is_dir() && !has_node_files(here) => packaged,
        false => here,
    }
}

/// Whether a directory, or one directly in it, has a state file or data that was set aside.
fn has_node_files(dir: &Path) -> bool {
    let entries = |dir: &Path| fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_of_node = |path: PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name == DIRECTORY
            || name.starts_with("tanist-") && name.ends_with(".state")
            || Name::of(&path).is_some()
    };
    entries(dir).any(|path| entries(&path).any(is_of_node) || is_of_node(path))
}

/// Describes the files of the node in `dir`, or of the nodes in its subdirectories.
fn list(dir: &Path) -> Result<String> {
    let unreadable = |dir: &Path| format!("cannot read {}", dir.display());
    let entries = fs::read_dir(dir).with_context(|| unreadable(dir))?;
    let mut places: Vec<PathBuf> =
        entries.flatten().map(|entry| entry.path().join(DIRECTORY)).filter(|place| place.is_dir()).collect();
    places.sort();
    places.extend([dir.join(DIRECTORY), dir.to_owned()]);
    let mut text = String::new();
    for place in &places {
        for file in run_blocking(set_aside::list(&Os, place)).with_context(|| unreadable(place))? {
            writeln!(text, "{} ({})", for_shell(file.name.path(place).as_os_str()), Bytes(file.size))?;
            let note = fs::read_to_string(file.name.note_path(place))
                .unwrap_or_else(|error| format!("no note: {error}"));
            note.lines().try_for_each(|line| writeln!(text, "  {line}"))?;
            text.push('\n');
        }
    }
    Ok(match (text.is_empty(), dir.display()) {
        (false, _) => text,
        (true, name) if has_node_files(dir) => format!("Nothing is set aside in {name}."),
        (true, name) => format!(
            "Nothing is set aside in {name}, but no node has its state file there. Name the dir of the node, such as {PACKAGE_DIR}."
        ),
    })
}

/// Prints a file of commands or a snapshot.
fn show(path: &Path, as_resp: bool) -> Result<()> {
    ensure!(
        path.extension().is_none_or(|extension| extension != "txt"),
        "it is a note; name the file beside it"
    );
    let mut file = BufReader::with_capacity(64 << 10, File::open(path)?);
    let mut printer =
        Printer { scanner: Scanner::default(), as_resp, out: BufWriter::new(io::stdout().lock()) };
    if begins_with_snapshot(file.fill_buf()?) {
        let mut printed = Ok(());
        let read = tanist_server::list_snapshot(file, |commands| {
            printed = printer.print(commands);
            printed.as_ref().copied().map_err(Error::to_string)
        });
        printed?;
        read.map_err(Error::msg)?;
    } else {
        while let bytes @ [_, ..] = file.fill_buf()? {
            let length = bytes.len();
            printer.print(bytes)?;
            file.consume(length);
        }
    }
    printer.out.flush()?;
    Ok(printer.scanner.end()?)
}

/// Prints commands that arrive in pieces.
struct Printer<W: Write> {
    scanner: Scanner,
    as_resp: bool,
    out: W,
}

impl<W: Write> Printer<W> {
    fn print(&mut self, piece: &[u8]) -> Result<()> {
        self.scanner.feed(piece);
        while let Some(item) = self.scanner.next()? {
            match item {
                Item::Commands { bytes, .. } if self.as_resp => self.out.write_all(bytes)?,
                Item::Commands { batch, bytes, .. } => {
                    for index in 0..batch.len() {
                        let words: Vec<String> =
                            batch.args(index, bytes).iter().map(quote_if_needed).collect();
                        writeln!(self.out, "{}", words.join(" "))?;
                    }
                }
                Item::Note { .. } => {}
            }
        }
        Ok(())
    }
}

/// Deletes all of the files, or none if one of them was not set aside.
fn delete(paths: &[PathBuf]) -> Result<()> {
    // A pattern of the shell also matches the notes.
    let is_note = |path: &Path| path.extension().is_some_and(|extension| extension == "txt");
    for path in paths {
        let name = Name::of(&if is_note(path) { path.with_extension("aof") } else { path.clone() });
        ensure!(
            name.is_some() && path.is_file(),
            "{} is not a file that was set aside; nothing was deleted",
            path.display()
        );
    }
    for path in paths {
        for file in [path, &path.with_extension("txt")] {
            if_found(fs::remove_file(file)).with_context(|| format!("cannot delete {}", file.display()))?;
        }
        if !is_note(path) {
            print_result(format_args!("Deleted {}", path.display()))?;
        }
    }
    Ok(())
}
