//! Recognises the messages of a node that the checks need to know about.

use tanist_resp::Batch;
use tanist_types::LogPos;

/// Parts of an acknowledgement that occur in no other message of a replica: before the position of its log, and before
/// that up to which the log is durable.
pub(super) const ACK: &[u8] = b"\r\nACK\r\n";
pub(super) const DURABLE_ACK: &[u8] = b"\r\nFACK\r\n";
/// The same for the position that counts for a majority, and for the end of the log in the reply to a fence.
pub(super) const COUNTED: &[u8] = b"\r\nCOUNTED\r\n";
pub(super) const OFFSET: &[u8] = b"\r\noffset\r\n";

/// Returns the position after `name` in a replica's acknowledgement.
pub(super) fn position_after(name: &[u8], bytes: &[u8]) -> Option<LogPos> {
    let at = memchr::memmem::find(bytes, name).filter(|_| bytes.starts_with(b"*"))?;
    let mut lines = bytes[at + name.len()..].split(|b| *b == b'\r');
    let digits = lines.nth(1)?.trim_ascii();
    std::str::from_utf8(digits).ok()?.parse().ok().map(LogPos)
}

/// Whether this is the reply to a fence: the only deferred reply that contains a node's status.
pub(super) fn is_promise(bytes: &[u8]) -> bool {
    const FIELD: &[u8] = b"promised-epoch";
    bytes.len() < 2_000 && bytes.starts_with(b"*") && memchr::memmem::find(bytes, FIELD).is_some()
}

/// Whether this is the status of a primary. The reply gate may hold it until the node has stepped down.
pub(super) fn is_status_of_primary(bytes: &[u8]) -> bool {
    memchr::memmem::find(bytes, b"\r\nrole\r\n$7\r\nprimary\r\n").is_some()
}

/// Whether a replica requests the log or acknowledges a position.
pub(super) fn is_from_replica(batch: &Batch, buf: &[u8]) -> bool {
    let name = |i| batch.args(i, buf).at(0);
    let of_replica = |i| name(i).eq_ignore_ascii_case(b"replconf") || name(i).eq_ignore_ascii_case(b"psync");
    (0..batch.len()).any(of_replica)
}
