//! Output of the commands. A closed pipe is not an error.

use std::fmt::Display;
use std::io::{ErrorKind, Result, Write, stderr, stdin, stdout};
use std::time::Duration;

use serde::Serialize;
use serde_json::Value;

/// Prints the result of a command.
pub fn print_result(text: impl Display) -> Result<()> {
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
        print_result(format_args!("{:#}", to_json(json())))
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
    let mut out = stdout().lock();
    let asked = write!(out, "{question} [y/N]: ").and_then(|()| out.flush());
    let mut reply = String::new();
    asked.is_ok() && stdin().read_line(&mut reply).is_ok() && reply.starts_with(['y', 'Y'])
}

/// Prints errors and warnings to standard error. Write errors are ignored.
pub fn print_stderr(text: impl Display) {
    let _ = writeln!(stderr().lock(), "{text}");
}
