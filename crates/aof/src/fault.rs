//! What is wrong with an append-only file, and where.

use std::fmt;
use tanist_resp::number;

/// A damaged or incomplete append-only file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("at offset {at}: {fault}")]
pub struct ScanError {
    /// File offset of the fault.
    pub at: u64,
    /// The cause.
    pub fault: Fault,
}

/// The cause of a [`ScanError`]. Bytes are those that were found instead.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Fault {
    /// Neither a command nor an annotation begins here.
    ExpectedCommand(u8),
    /// No argument begins here.
    ExpectedArgument(u8),
    /// Not a valid number of arguments.
    BadCount,
    /// Not a valid length of an argument.
    BadLength,
    /// A line or an argument is longer than stated.
    ExpectedLineEnd(u8),
    /// An annotation that does not end.
    LongNote,
    /// `MULTI` within a transaction.
    NestedMulti,
    /// `EXEC` outside of a transaction.
    ExecWithoutMulti,
    /// The file ends within a command.
    EndsInCommand,
    /// The file ends within a transaction.
    EndsInTransaction,
    /// The file ends within an annotation.
    EndsInNote,
    /// The file ends with zero bytes.
    EndsWithZeros,
    /// The last writes are incomplete, as after a power failure.
    IncompleteWrite,
    /// Bytes have changed since they were written.
    BadChecksum,
    /// A base file of commands lacks the header with which Tanist ends it.
    ShortenedBase,
}

impl ScanError {
    /// Whether only the end of the file is missing, as after a power failure.
    #[must_use]
    pub fn is_incomplete_end(&self) -> bool {
        use Fault::{EndsInCommand, EndsInNote, EndsInTransaction, EndsWithZeros, IncompleteWrite};
        matches!(self.fault, EndsInCommand | EndsInTransaction | EndsInNote | EndsWithZeros | IncompleteWrite)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut expected = |what, found: u8| write!(f, "expected {what}, found '{}'", found.escape_ascii());
        match *self {
            Fault::ExpectedCommand(found) => expected("a command ('*')", found),
            Fault::ExpectedArgument(found) => expected("an argument ('$')", found),
            Fault::ExpectedLineEnd(found) => expected("the end of a line (CR LF)", found),
            Fault::BadCount => f.write_str("invalid number of arguments"),
            Fault::BadLength => f.write_str("invalid length of an argument"),
            Fault::LongNote => f.write_str("an annotation ('#') that does not end"),
            Fault::NestedMulti => f.write_str("MULTI within a transaction"),
            Fault::ExecWithoutMulti => f.write_str("EXEC without MULTI"),
            Fault::EndsInCommand => f.write_str("the file ends within a command"),
            Fault::EndsInTransaction => f.write_str("the file ends within a transaction"),
            Fault::EndsInNote => f.write_str("the file ends within an annotation"),
            Fault::EndsWithZeros => f.write_str("the file ends with zero bytes"),
            Fault::IncompleteWrite => f.write_str("the last writes are incomplete"),
            Fault::ShortenedBase => f.write_str(
                "the base file has lost its end, so keys are missing. Restore it, or move its directory away if another \
                 node has the data",
            ),
            Fault::BadChecksum => f.write_str("wrong checksum: the data after this line has changed"),
        }
    }
}

/// Maximum number of arguments of a command.
pub(crate) const MAX_ARGS: usize = i32::MAX as usize;

/// Finds the fault in an invalid command that begins at offset `start`.
pub(crate) fn locate(command: &[u8], start: u64) -> ScanError {
    let (at, fault) = find(command).err().unwrap_or((0, Fault::BadCount));
    ScanError { at: start + at as u64, fault }
}

fn find(command: &[u8]) -> Result<(), (usize, Fault)> {
    let (count, mut at) = number_line(command, 0, Fault::BadCount)?;
    if !(1..=MAX_ARGS).contains(&count) {
        return Err((1, Fault::BadCount));
    }
    for _ in 0..count {
        match command.get(at) {
            Some(b'$') => {}
            Some(&found) => return Err((at, Fault::ExpectedArgument(found))),
            None => return Ok(()),
        }
        let (length, data) = number_line(command, at, Fault::BadLength)?;
        if length >= command.len() - data {
            return Err((at + 1, Fault::BadLength));
        }
        at = line_end(command, data + length)?;
    }
    Ok(())
}

/// Parses the number after the prefix at `at`. Returns it and the offset of the next line.
fn number_line(command: &[u8], at: usize, invalid: Fault) -> Result<(usize, usize), (usize, Fault)> {
    let digits = command[at + 1..].iter().take_while(|b| b.is_ascii_digit()).count();
    let end = at + 1 + digits;
    let number = number::parse_u64(&command[at + 1..end]).and_then(|n| usize::try_from(n).ok());
    Ok((number.ok_or((at + 1, invalid))?, line_end(command, end)?))
}

/// Returns the offset after the CR LF at `at`.
fn line_end(command: &[u8], at: usize) -> Result<usize, (usize, Fault)> {
    let wrong = (at..).zip(b"\r\n").find(|&(at, expected)| command.get(at) != Some(expected));
    let Some((at, _)) = wrong else { return Ok(at + 2) };
    Err((at, Fault::ExpectedLineEnd(command.get(at).copied().unwrap_or(b' '))))
}
