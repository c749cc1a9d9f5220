//! Syntax of configuration files, for `redis.conf` and `sentinel.conf`.
//!
//! All lines are kept in order, including comments and blank lines, so that a rewrite can change single
//! lines. Leading and trailing white space is dropped, as in Redis.

use thiserror::Error;

use tanist_text::{lossless, words};

/// A directive in the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Statement {
    /// Line number, starting at 1.
    pub line: usize,
    /// The line without leading and trailing white space.
    pub raw: Vec<u8>,
    /// The name in lower case.
    pub name: String,
    /// The unquoted arguments.
    pub args: Vec<Vec<u8>>,
}

/// A line of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// A blank line.
    Blank,
    /// A comment, including its `#`.
    Comment(Vec<u8>),
    /// A directive.
    Statement(Statement),
}

/// A parsed file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ConfigFile {
    /// All lines in order.
    pub lines: Vec<Line>,
}

/// The line that set a value, for errors found later. All are equal, so that comparing configurations ignores
/// them.
#[derive(Clone, Debug, Default)]
pub struct SourceLine {
    line: usize,
    text: Vec<u8>,
}

impl SourceLine {
    pub(crate) fn of(statement: &Statement) -> SourceLine {
        SourceLine { line: statement.line, text: statement.raw.clone() }
    }

    /// Returns an error message that quotes this line.
    #[must_use]
    pub fn error(&self, reason: &str) -> String {
        LineError::raw(self.line, &self.text, reason).to_string()
    }
}

impl PartialEq for SourceLine {
    fn eq(&self, _: &SourceLine) -> bool {
        true
    }
}

impl Eq for SourceLine {}

/// Returns a line for a message, with `***` instead of its password and all that follows.
///
/// The line may be invalid, so a directive also counts if it is misspelt, or written as `name=value`. A URL can
/// contain a password.
#[must_use]
pub fn without_password(line: &str) -> String {
    let mut start = 0;
    for word in line.split_inclusive([' ', '\t', '=', ':']) {
        let name = word.trim_matches([' ', '\t', '=', ':', '"', '\'']).to_ascii_lowercase();
        let is_directive = name.bytes().all(|byte| byte.is_ascii_alphabetic() || byte == b'-');
        if word.starts_with("//") && line[..start].ends_with(':') {
            return format!("{}//***", &line[..start]);
        }
        // The rules of a user that add and remove a password.
        if name.starts_with(['>', '<']) {
            return format!("{}***", &line[..start]);
        }
        start += word.len();
        if is_directive && (name.contains("pas") || name.ends_with("auth")) && start < line.len() {
            return format!("{}***", &line[..start]);
        }
    }
    line.to_owned()
}

/// An invalid line. Prints as Redis' message, because scripts parse it.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error(
    "\n*** Invalid configuration (Tanist {version}) ***\nIn the configuration file, at line {line}\n\
     >>> '{shown}'\n{reason}",
    version = env!("CARGO_PKG_VERSION"),
    shown = without_password(.text)
)]
pub struct LineError {
    /// Line number, starting at 1.
    pub line: usize,
    /// The text of the line.
    pub text: String,
    /// What is wrong.
    pub reason: String,
}

impl LineError {
    /// An error in the line of `statement`.
    pub fn at(statement: &Statement, reason: impl Into<String>) -> LineError {
        LineError::raw(statement.line, &statement.raw, reason)
    }

    fn raw(line: usize, raw: &[u8], reason: impl Into<String>) -> LineError {
        LineError { line, text: String::from_utf8_lossy(raw).into_owned(), reason: reason.into() }
    }
}

impl ConfigFile {
    /// Parses a file.
    ///
    /// # Errors
    /// The first line with unbalanced quotes.
    pub fn parse(bytes: &[u8]) -> Result<ConfigFile, LineError> {
        let mut lines = Vec::new();
        let mut raw_lines: Vec<&[u8]> = bytes.split(|&b| b == b'\n').collect();
        if raw_lines.last().is_some_and(|last| last.is_empty()) {
            raw_lines.pop();
        }
        for (index, raw_line) in raw_lines.into_iter().enumerate() {
            lines.push(Line::parse(index + 1, raw_line.trim_ascii())?);
        }
        Ok(ConfigFile { lines })
    }

    /// All directives in order.
    pub fn statements(&self) -> impl Iterator<Item = &Statement> {
        self.lines.iter().filter_map(|line| match line {
            Line::Statement(statement) => Some(statement),
            Line::Blank | Line::Comment(_) => None,
        })
    }
}

impl Line {
    fn parse(line: usize, raw: &[u8]) -> Result<Line, LineError> {
        if raw.is_empty() {
            return Ok(Line::Blank);
        }
        if raw.starts_with(b"#") {
            return Ok(Line::Comment(raw.to_vec()));
        }
        let mut args = words::split(raw).map_err(|e| LineError::raw(line, raw, e.to_string()))?;
        if args.is_empty() {
            return Ok(Line::Blank);
        }
        let name = String::from_utf8_lossy(&args.remove(0)).to_ascii_lowercase();
        Ok(Line::Statement(Statement { line, raw: raw.to_vec(), name, args }))
    }
}

impl Statement {
    /// The arguments as text. Bytes that are not UTF-8 are encoded by [`lossless`].
    #[must_use]
    pub fn text_args(&self) -> Vec<String> {
        self.args.iter().map(|arg| lossless::text(arg)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn lines_keep_order_and_number() {
        let file = ConfigFile::parse(b"# top\n\n  PORT 1 \r\nsave \"\"\n").expect("fine");
        assert_eq!(file.lines.len(), 4);
        assert_eq!(file.lines[0], Line::Comment(b"# top".to_vec()));
        let names: Vec<_> = file.statements().map(|s| (s.line, s.name.as_str(), s.args.len())).collect();
        assert_eq!(names, [(3, "port", 1), (4, "save", 1)]);
    }

    #[test]
    fn error_quotes_the_line() {
        let error = ConfigFile::parse(b"port 1\n dir \"x\n").expect_err("unbalanced");
        assert!(error.to_string().ends_with(
            "***\nIn the configuration file, at line 2\n>>> 'dir \"x'\nA quote is not closed, or is not followed by a blank"
        ));
    }

    #[test]
    fn error_hides_a_password() {
        for (line, shown) in [
            ("requirepass a b", "requirepass ***"),
            ("REQUIREPAS=a", "REQUIREPAS=***"),
            ("node-directive masterauth \"a", "node-directive masterauth ***"),
            ("sentinel auth-pass g a", "sentinel auth-pass ***"),
            ("user u on \">a b\" +x", "user u on ***"),
            ("replicaof redis://u:a@h 1", "replicaof redis://***"),
            ("requirepass", "requirepass"),
            ("tls-auth-clients x", "tls-auth-clients x"),
        ] {
            assert!(
                LineError::raw(1, line.as_bytes(), "").to_string().contains(&format!(">>> '{shown}'")),
                "{line}"
            );
        }
    }

    proptest! {
        #[test]
        fn random_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..200)) {
            let _ = ConfigFile::parse(&bytes);
        }
    }
}
