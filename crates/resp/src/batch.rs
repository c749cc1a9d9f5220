//! Parser of the server's hot path: finds the commands in a read buffer.
//!
//! Commands are stored as positions, so nothing is copied, and nothing is allocated once the vectors have
//! grown. The state of an incomplete command is stored too: the next call continues there, so a huge command
//! is scanned only once, in however many pieces it arrives.
//!
//! Invariants: argument positions are relative to the beginning of their command and lie within it; an
//! incomplete command is always the last.
//!
//! An error is returned only when no complete command precedes it, so that earlier commands are still
//! executed.

use crate::args::{Args, Span};
use crate::{Limits, ProtocolError, inline, number};
use std::ops::Range;

/// Result of [`Batch::parse`].
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Progress {
    /// Number of complete commands.
    pub commands: usize,
    /// Bytes parsed from the beginning of the buffer, including empty lines and empty commands.
    pub consumed: usize,
}

/// The commands found in a read buffer. Reusable.
#[derive(Default)]
pub struct Batch {
    commands: Vec<Command>,
    spans: Vec<Span>,
    /// Unquoted arguments of inline commands that have quotes.
    words: Vec<u8>,
    partial: Partial,
    consumed: usize,
}

#[derive(Clone, Copy)]
struct Command {
    first: usize,
    count: usize,
    /// Position in the read buffer.
    start: usize,
    end: usize,
    source: Source,
}

#[derive(Clone, Copy, PartialEq)]
enum Source {
    Multibulk,
    Inline,
    /// Its arguments begin at this position in `words`.
    Words(usize),
}

/// State of an incomplete command. Byte counts are relative to its beginning.
#[derive(Clone, Copy, Default)]
struct Partial {
    /// Index of its first argument in `spans`.
    first: usize,
    /// Number of arguments that are not complete; zero before the first line was parsed.
    missing: usize,
    /// Bytes that need not be scanned again.
    scanned: usize,
    /// Length up to the end of the current argument; zero if unknown.
    wanted: usize,
    /// Length up to the data of the current argument: everything parsed so far.
    taken: usize,
}

enum Step {
    /// A command ends at this position.
    Command(usize),
    /// An empty line or empty command ends at this position.
    Nothing(usize),
    /// More input is needed.
    Incomplete,
}

/// A line of the form `prefix number CR LF`.
enum Line {
    /// The number, and the position after the line.
    Number(usize, usize),
    Incomplete,
}

impl Batch {
    /// Makes an empty batch.
    #[must_use]
    pub fn new() -> Batch {
        Batch::default()
    }

    /// Parses at most `max` complete commands from the front of `buf`, and replaces those of the previous
    /// call.
    ///
    /// `buf` must begin with the first byte that the previous call did not consume; more input may have been
    /// appended.
    ///
    /// # Errors
    /// If `buf` begins with an invalid command. The connection must be closed.
    pub fn parse(&mut self, buf: &[u8], limits: &Limits, max: usize) -> Result<Progress, ProtocolError> {
        self.clear();
        let mut at = 0;
        while at < buf.len() && self.commands.len() < max {
            match self.step(buf, at, limits) {
                Ok(Step::Command(end) | Step::Nothing(end)) => at = end,
                Ok(Step::Incomplete) => break,
                Err(error) if self.commands.is_empty() => return Err(error),
                Err(_) => {
                    // The next call finds the error again, after these commands were executed.
                    self.drop_partial();
                    break;
                }
            }
        }
        self.consumed = at;
        Ok(Progress { commands: self.commands.len(), consumed: at })
    }

    /// Like [`Batch::parse`], but accepts only multibulk commands with at least one argument, and stops before any
    /// byte that does not begin one: for files that contain commands and other lines.
    ///
    /// # Errors
    /// If `buf` begins with an invalid command.
    pub fn parse_multibulk(
        &mut self,
        buf: &[u8],
        limits: &Limits,
        max: usize,
    ) -> Result<Progress, ProtocolError> {
        self.clear();
        let mut at = 0;
        while self.commands.len() < max && buf.get(at) == Some(&b'*') {
            let error = match self.multibulk(buf, at, limits) {
                Ok(Step::Command(end)) => {
                    at = end;
                    continue;
                }
                Ok(Step::Incomplete) => break,
                Ok(Step::Nothing(_)) => ProtocolError::InvalidMultibulkLength,
                Err(error) => error,
            };
            if self.commands.is_empty() {
                return Err(error);
            }
            // As in `parse`.
            self.drop_partial();
            break;
        }
        self.consumed = at;
        Ok(Progress { commands: self.commands.len(), consumed: at })
    }

    /// Number of complete commands.
    #[inline]
    #[must_use]
    pub fn len(&self) -> usize {
        self.commands.len()
    }

    /// Bytes that the last call consumed (see [`Progress::consumed`]).
    #[must_use]
    pub fn consumed(&self) -> usize {
        self.consumed
    }

    /// Whether there are no complete commands.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.commands.is_empty()
    }

    /// Returns the arguments of command `i`; `buf` is the parsed buffer.
    ///
    /// # Panics
    /// If there is no command `i`, or `buf` is shorter than the parsed buffer.
    #[inline(always)]
    #[must_use]
    pub fn args<'b>(&'b self, i: usize, buf: &'b [u8]) -> Args<'b, 'b> {
        let c = &self.commands[i];
        let spans = &self.spans[c.first..c.first + c.count];
        match c.source {
            Source::Multibulk => {
                let raw = &buf[c.start..c.end];
                Args::from_spans(spans, raw, Some(raw))
            }
            Source::Inline => Args::from_spans(spans, &buf[c.start..c.end], None),
            Source::Words(from) => Args::from_spans(spans, &self.words[from..], None),
        }
    }

    /// Returns the range of command `i` in the buffer. That of an inline command lacks its line feed.
    ///
    /// # Panics
    /// If there is no command `i`.
    #[inline]
    #[must_use]
    pub fn byte_range(&self, i: usize) -> Range<usize> {
        let c = &self.commands[i];
        c.start..c.end
    }

    /// Whether all consumed bytes belong to multibulk commands, without gaps.
    #[must_use]
    pub fn is_contiguous(&self) -> bool {
        let mut at = 0;
        let follows =
            |c: &Command| c.source == Source::Multibulk && std::mem::replace(&mut at, c.end) == c.start;
        self.commands.iter().all(follows) && at == self.consumed
    }

    /// Buffer length in bytes, from the beginning of the incomplete command, at which its current argument is
    /// complete, so that the buffer can grow at once. Zero if unknown.
    #[must_use]
    pub fn bytes_needed(&self) -> usize {
        self.partial.wanted
    }

    /// Number of bytes of the incomplete command that are parsed: its length lines so far and its complete
    /// arguments.
    #[must_use]
    pub fn bytes_parsed(&self) -> usize {
        self.partial.taken
    }

    /// Whether the last command is incomplete.
    #[must_use]
    pub fn is_mid_command(&self) -> bool {
        self.partial.scanned > 0 || self.partial.missing > 0
    }

    /// Heap memory in bytes.
    #[must_use]
    pub fn memory(&self) -> usize {
        self.commands.capacity() * size_of::<Command>()
            + self.spans.capacity() * size_of::<Span>()
            + self.words.capacity()
    }

    /// Drops the commands before command `i`, with which the buffer must begin from now on.
    ///
    /// # Panics
    /// If there is no command `i`.
    pub fn drop_before(&mut self, i: usize) {
        let dropped = self.commands[i].start;
        self.commands.drain(..i);
        for command in &mut self.commands {
            command.start -= dropped;
            command.end -= dropped;
        }
        self.consumed -= dropped;
    }

    /// Drops the complete commands; keeps the state of an incomplete one.
    #[inline]
    pub fn clear(&mut self) {
        self.commands.clear();
        self.words.clear();
        if self.partial.missing == 0 {
            self.spans.clear();
        } else if self.partial.first > 0 {
            self.spans.drain(..self.partial.first);
        }
        self.partial.first = 0;
    }

    /// Drops everything and frees the memory, for a connection that becomes idle.
    pub fn reset(&mut self) {
        self.drop_partial();
        self.clear();
        self.commands.shrink_to(0);
        self.spans.shrink_to(0);
        self.words.shrink_to(0);
    }

    fn drop_partial(&mut self) {
        self.spans.truncate(if self.partial.missing == 0 { self.spans.len() } else { self.partial.first });
        self.partial = Partial::default();
    }

    #[inline]
    fn step(&mut self, buf: &[u8], start: usize, limits: &Limits) -> Result<Step, ProtocolError> {
        if buf[start] == b'*' { self.multibulk(buf, start, limits) } else { self.inline(buf, start, limits) }
    }

    // The hot path of the server: a call costs a tenth of the parser's time.
    #[inline(always)]
    fn multibulk(&mut self, buf: &[u8], start: usize, limits: &Limits) -> Result<Step, ProtocolError> {
        let (first, mut missing, mut at);
        if self.partial.missing == 0 {
            match &buf[start..] {
                [b'*', n @ b'1'..=b'9', b'\r', b'\n', ..] => {
                    missing = usize::from(n - b'0');
                    at = start + 4;
                }
                _ => match multibulk_count(buf, start, limits)? {
                    Line::Number(0, end) => return Ok(Step::Nothing(end)),
                    Line::Number(n, end) => (missing, at) = (n, end),
                    Line::Incomplete => return Ok(Step::Incomplete),
                },
            }
            first = self.spans.len();
        } else {
            Partial { first, missing, .. } = self.partial;
            at = start + self.partial.scanned;
        }
        while missing > 0 {
            let (len, data) = match &buf[at..] {
                [b'$', a @ b'0'..=b'9', b'\r', b'\n', ..] => (usize::from(a - b'0'), at + 4),
                [b'$', a @ b'1'..=b'9', b @ b'0'..=b'9', b'\r', b'\n', ..] => {
                    (usize::from(a - b'0') * 10 + usize::from(b - b'0'), at + 5)
                }
                _ => match bulk_length(buf, start, at, limits)? {
                    Line::Number(n, end) => (n, end),
                    Line::Incomplete => {
                        self.store_partial(first, missing, at - start, 0, at - start);
                        return Ok(Step::Incomplete);
                    }
                },
            };
            let end = data + len;
            match buf.get(end..end + 2) {
                Some(b"\r\n") => {}
                Some(_) => return Err(ProtocolError::InvalidCrlf),
                None => {
                    self.store_partial(first, missing, at - start, end + 2 - start, data - start);
                    return Ok(Step::Incomplete);
                }
            }
            self.spans.push(Span { start: (data - start) as u32, len: len as u32 });
            at = end + 2;
            missing -= 1;
        }
        self.partial.missing = 0;
        self.partial.scanned = 0;
        self.partial.wanted = 0;
        self.partial.taken = 0;
        let count = self.spans.len() - first;
        self.commands.push(Command { first, count, start, end: at, source: Source::Multibulk });
        Ok(Step::Command(at))
    }

    #[cold]
    fn store_partial(&mut self, first: usize, missing: usize, scanned: usize, wanted: usize, taken: usize) {
        self.partial = Partial { first, missing, scanned, wanted, taken };
    }

    #[cold]
    fn inline(&mut self, buf: &[u8], start: usize, limits: &Limits) -> Result<Step, ProtocolError> {
        let scanned = start + self.partial.scanned;
        let Some(newline) = memchr::memchr(b'\n', &buf[scanned..]) else {
            if buf.len() - start > limits.max_inline {
                return Err(ProtocolError::TooBigInline);
            }
            self.partial.scanned = buf.len() - start;
            return Ok(Step::Incomplete);
        };
        let end = scanned + newline;
        self.partial.scanned = 0;
        let line = &buf[start..end];
        let first = self.spans.len();
        let source = if inline::has_quotes(line) {
            let from = self.words.len();
            if let Err(error) = inline::split_quoted(line, &mut self.words, from, &mut self.spans) {
                self.spans.truncate(first);
                return Err(error);
            }
            Source::Words(from)
        } else {
            inline::split_plain(line, 0, &mut self.spans);
            Source::Inline
        };
        let count = self.spans.len() - first;
        if count == 0 {
            return Ok(Step::Nothing(end + 1));
        }
        self.commands.push(Command { first, count, start, end, source });
        Ok(Step::Command(end + 1))
    }
}

impl std::fmt::Debug for Batch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Batch({} commands)", self.commands.len())
    }
}

#[cold]
fn multibulk_count(buf: &[u8], start: usize, limits: &Limits) -> Result<Line, ProtocolError> {
    let Some((text, end)) = number_line(buf, start, limits, ProtocolError::TooBigMbulkCount)? else {
        return Ok(Line::Incomplete);
    };
    let n = number::parse_i64(text).ok_or(ProtocolError::InvalidMultibulkLength)?;
    let n = usize::try_from(n).unwrap_or(0);
    if n > limits.max_multibulk {
        return Err(ProtocolError::InvalidMultibulkLength);
    }
    if limits.unauthenticated && n > Limits::UNAUTHENTICATED_MULTIBULK {
        return Err(ProtocolError::UnauthenticatedMultibulkLength);
    }
    Ok(Line::Number(n, end))
}

#[cold]
fn bulk_length(buf: &[u8], start: usize, at: usize, limits: &Limits) -> Result<Line, ProtocolError> {
    let Some((text, end)) = number_line(buf, at, limits, ProtocolError::TooBigBulkCount)? else {
        return Ok(Line::Incomplete);
    };
    if buf[at] != b'$' {
        return Err(ProtocolError::ExpectedDollar(buf[at]));
    }
    let n = number::parse_i64(text).ok_or(ProtocolError::InvalidBulkLength)?;
    let n = usize::try_from(n).map_err(|_| ProtocolError::InvalidBulkLength)?;
    if n > limits.max_bulk || n > Limits::MAX_COMMAND - (end - start).min(Limits::MAX_COMMAND) {
        return Err(ProtocolError::InvalidBulkLength);
    }
    if limits.unauthenticated && n > Limits::UNAUTHENTICATED_BULK {
        return Err(ProtocolError::UnauthenticatedBulkLength);
    }
    Ok(Line::Number(n, end))
}

/// Returns the text between the prefix at `at` and the end of the line, and the position of the next line.
fn number_line<'b>(
    buf: &'b [u8],
    at: usize,
    limits: &Limits,
    too_long: ProtocolError,
) -> Result<Option<(&'b [u8], usize)>, ProtocolError> {
    let rest = &buf[at..];
    match memchr::memchr(b'\r', rest) {
        // The prefix itself may be the CR: then the number is empty, and the caller rejects the prefix.
        Some(cr) => match rest.get(cr + 1) {
            Some(b'\n') => Ok(Some((rest.get(1..cr).unwrap_or_default(), at + cr + 2))),
            Some(_) => Err(ProtocolError::InvalidCrlf),
            None => Ok(None),
        },
        None if rest.len() > limits.max_inline => Err(too_long),
        None => Ok(None),
    }
}
