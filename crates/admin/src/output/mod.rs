//! Output of the commands. A closed pipe is not an error.
//!
//! A pipe gets each line as it is. A terminal gets text wrapped to its width, and in colour unless `NO_COLOR` is set. JSON
//! is the same for both.

mod layout;
mod urls;

use std::fmt::Display;
use std::io::{ErrorKind, IsTerminal, Result, Write, stderr, stdin, stdout};
use std::os::fd::AsFd;
use std::sync::OnceLock;
use std::time::Duration;

use anstream::stream::RawStream;
use anstream::{AutoStream, ColorChoice};
use serde::Serialize;
use serde_json::Value;
use tanist_advice::text::Width;

pub use layout::wrap;
pub(crate) use urls::SCHEMES;
pub use urls::without_passwords;

/// Returns the number of columns of a terminal, or 80 if it reports none. Returns `None` for a pipe or a file.
pub fn columns(stream: &impl AsFd) -> Option<usize> {
    let size = || terminal_size::terminal_size_of(stream).map_or(80, |(width, _)| width.0.into());
    stream.as_fd().is_terminal().then(size)
}

/// The width of paragraphs, once a command has found a terminal. Tests of reports get the fixed one wherever they run.
static PARAGRAPH_WIDTH: OnceLock<Width> = OnceLock::new();

/// Makes the reports of this process fit standard output, if that is a terminal.
pub fn fit_reports_to_terminal() {
    PARAGRAPH_WIDTH.get_or_init(|| if stdout().is_terminal() { Width::Unlimited } else { Width::Fixed });
}

/// Returns the width for the paragraphs of a report. Those for a terminal are wrapped when they are printed.
pub fn paragraph_width() -> Width {
    PARAGRAPH_WIDTH.get().copied().unwrap_or(Width::Fixed)
}

/// Adds colours to a text, if the stream is to get them.
pub fn coloured(text: &str, stream: &impl RawStream) -> String {
    if AutoStream::choice(stream) == ColorChoice::Never { text.to_owned() } else { layout::colour(text) }
}

/// Returns a message as a stream gets it.
fn laid_out(text: impl Display, stream: &(impl RawStream + AsFd)) -> String {
    let mut text = without_passwords(&text.to_string());
    if let Some(width) = columns(stream) {
        // Names and errors come from servers and files, and must not control the terminal.
        text = wrap(&text.replace(|c: char| c.is_control() && !c.is_ascii_whitespace(), "\u{fffd}"), width);
    }
    coloured(&text, stream)
}

/// Prints the result of a command: prose and tables, or a JSON object.
pub fn print_result(text: impl Display) -> Result<()> {
    let text = text.to_string();
    let is_json = text.starts_with('{') && serde_json::from_str::<Value>(&text).is_ok();
    print_verbatim(if is_json { text } else { laid_out(text, &stdout()) })
}

/// Prints text whose lines must stay as they are, such as code to be copied.
pub fn print_verbatim(text: impl Display) -> Result<()> {
    let mut out = stdout().lock();
    match writeln!(out, "{text}").and_then(|()| out.flush()) {
        Err(e) if e.kind() == ErrorKind::BrokenPipe => Ok(()),
        result => result,
    }
}

/// Converts a report to JSON, whose fields are sorted by name.
pub fn to_json(report: impl Serialize) -> Value {
    serde_json::to_value(report).expect("the keys of a report are strings")
}

/// Returns a time as reports have it: in milliseconds.
pub fn ms(time: Duration) -> f64 {
    time.as_secs_f64() * 1e3
}

/// Prints a report: as JSON for programs, or as text.
pub fn print_report<J: Serialize>(
    as_json: bool,
    json: impl FnOnce() -> J,
    text: impl FnOnce() -> String,
) -> Result<()> {
    if as_json {
        print_verbatim(format_args!("{:#}", to_json(json())))
    } else {
        print_result(text().trim_end())
    }
}

/// Prints progress. Errors are ignored.
pub fn print_progress(text: impl Display) {
    let _ = print_result(text);
}

/// Asks a question. Returns whether the reply on standard input begins with `y`.
pub fn confirm(question: impl Display) -> bool {
    let question = laid_out(format_args!("{question} [y/N]:"), &stdout());
    let mut out = stdout().lock();
    let asked = write!(out, "{question} ").and_then(|()| out.flush());
    let mut reply = String::new();
    asked.is_ok() && stdin().read_line(&mut reply).is_ok() && reply.starts_with(['y', 'Y'])
}

/// Prints errors and warnings to standard error. Write errors are ignored.
pub fn print_stderr(text: impl Display) {
    let text = laid_out(text, &stderr());
    let _ = writeln!(stderr().lock(), "{text}");
}
