//! Encodes replies into a byte buffer, in the protocol version of the client.

use crate::{double, encode};

/// The protocol version of a connection (`HELLO`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Proto {
    /// Version 2.
    #[default]
    Resp2,
    /// Version 3.
    Resp3,
}

/// Position at which the length of a collection will be inserted; see [`Reply::deferred`].
#[derive(Debug)]
#[must_use]
pub struct Deferred(usize);

/// Appends the replies of one command to a borrowed buffer.
#[derive(Debug)]
pub struct Reply<'a> {
    out: &'a mut Vec<u8>,
    proto: Proto,
}

impl<'a> Reply<'a> {
    /// Makes an encoder that appends to `out`.
    #[inline]
    pub fn new(out: &'a mut Vec<u8>, proto: Proto) -> Reply<'a> {
        Reply { out, proto }
    }

    /// The protocol version.
    #[must_use]
    pub fn proto(&self) -> Proto {
        self.proto
    }

    /// Changes the version of the replies that follow (`HELLO`).
    pub fn set_proto(&mut self, proto: Proto) {
        self.proto = proto;
    }

    /// Length of the buffer in bytes, including earlier replies.
    #[must_use]
    pub fn position(&self) -> usize {
        self.out.len()
    }

    /// Removes everything after `position`.
    pub fn truncate(&mut self, position: usize) {
        self.out.truncate(position);
    }

    /// Writes `+OK`.
    #[inline]
    pub fn ok(&mut self) {
        self.out.extend_from_slice(b"+OK\r\n");
    }

    /// Writes a status; `text` must not contain line ends.
    pub fn simple(&mut self, text: &str) {
        encode::line(self.out, b'+', text.as_bytes());
    }

    /// Writes an error, beginning with its code (`ERR …`). Line ends at its end are removed, others replaced
    /// by spaces.
    pub fn error(&mut self, text: &str) {
        self.error_bytes(text.as_bytes());
    }

    /// Like [`Reply::error`], for text that contains bytes of the client.
    pub fn error_bytes(&mut self, text: &[u8]) {
        self.out.push(b'-');
        let trimmed = text.len() - text.iter().rev().take_while(|b| matches!(b, b'\r' | b'\n')).count();
        self.out.extend(text[..trimmed].iter().map(|&b| if matches!(b, b'\r' | b'\n') { b' ' } else { b }));
        self.out.extend_from_slice(b"\r\n");
    }

    /// Writes an integer.
    #[inline]
    pub fn int(&mut self, n: i64) {
        match u8::try_from(n) {
            Ok(n @ 0..=9) => self.out.extend_from_slice(&[b':', b'0' + n, b'\r', b'\n']),
            _ => encode::line(self.out, b':', itoa::Buffer::new().format(n).as_bytes()),
        }
    }

    /// Writes a bulk string.
    #[inline]
    pub fn bulk(&mut self, data: &[u8]) {
        encode::bulk(self.out, data);
    }

    /// Writes the first line of a bulk string. Its bytes and CR LF must follow.
    pub fn bulk_header(&mut self, len: usize) {
        encode::header(self.out, b'$', len as u64);
    }

    /// Writes a bulk string whose `len` bytes a function appends.
    pub fn bulk_written(&mut self, len: usize, write: impl FnOnce(&mut Vec<u8>)) {
        self.bulk_header(len);
        self.out.reserve(len + 2);
        write(self.out);
        self.raw(b"\r\n");
    }

    /// Writes a bulk string of UTF-8 text.
    pub fn bulk_str(&mut self, text: &str) {
        encode::bulk(self.out, text.as_bytes());
    }

    /// Writes an integer as a bulk string.
    pub fn bulk_int(&mut self, n: i64) {
        encode::bulk(self.out, itoa::Buffer::new().format(n).as_bytes());
    }

    /// Writes a null in place of a string.
    #[inline]
    pub fn null(&mut self) {
        self.out.extend_from_slice(match self.proto {
            Proto::Resp2 => b"$-1\r\n",
            Proto::Resp3 => b"_\r\n",
        });
    }

    /// Writes a null in place of an array.
    pub fn null_array(&mut self) {
        self.out.extend_from_slice(match self.proto {
            Proto::Resp2 => b"*-1\r\n",
            Proto::Resp3 => b"_\r\n",
        });
    }

    /// Writes the header of an array; `n` elements must follow.
    #[inline]
    pub fn array(&mut self, n: usize) {
        encode::header(self.out, b'*', n as u64);
    }

    /// Writes the header of a map; `n` pairs must follow. In RESP2 it is a flat array.
    pub fn map(&mut self, n: usize) {
        match self.proto {
            Proto::Resp2 => self.array(2 * n),
            Proto::Resp3 => encode::header(self.out, b'%', n as u64),
        }
    }

    /// Writes the header of a set; `n` elements must follow.
    pub fn set(&mut self, n: usize) {
        self.head(b'~', n);
    }

    /// Writes the header of a push message; `n` elements must follow.
    pub fn push(&mut self, n: usize) {
        self.head(b'>', n);
    }

    /// Writes the header of attributes for the next reply; `n` pairs must follow. RESP2 has no attributes:
    /// check [`Reply::proto`] first.
    pub fn attribute(&mut self, n: usize) {
        debug_assert!(self.proto == Proto::Resp3, "attributes exist in RESP3 only");
        encode::header(self.out, b'|', n as u64);
    }

    /// Writes a boolean; 1 or 0 in RESP2.
    pub fn bool(&mut self, b: bool) {
        self.out.extend_from_slice(match (self.proto, b) {
            (Proto::Resp2, true) => b":1\r\n",
            (Proto::Resp2, false) => b":0\r\n",
            (Proto::Resp3, true) => b"#t\r\n",
            (Proto::Resp3, false) => b"#f\r\n",
        });
    }

    /// Writes a double; a string in RESP2.
    pub fn double(&mut self, d: f64) {
        let text = double::format(d);
        match self.proto {
            Proto::Resp2 => encode::bulk(self.out, text.as_bytes()),
            Proto::Resp3 => encode::line(self.out, b',', text.as_bytes()),
        }
    }

    /// Writes an integer of any size, given as digits; a string in RESP2.
    pub fn big_number(&mut self, digits: &str) {
        match self.proto {
            Proto::Resp2 => encode::bulk(self.out, digits.as_bytes()),
            Proto::Resp3 => encode::line(self.out, b'(', digits.as_bytes()),
        }
    }

    /// Writes a verbatim string with the format `ext` (`txt`, `mkd`); a bulk string in RESP2.
    pub fn verbatim(&mut self, ext: [u8; 3], text: &[u8]) {
        match self.proto {
            Proto::Resp2 => encode::bulk(self.out, text),
            Proto::Resp3 => encode::verbatim(self.out, ext, text),
        }
    }

    /// Writes an encoded reply.
    #[inline]
    pub fn raw(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    /// Begins a collection of unknown length. Write its elements, then call one of the `finish_` functions
    /// with their number. Finish nested collections first.
    pub fn deferred(&mut self) -> Deferred {
        Deferred(self.out.len())
    }

    /// Makes the elements since `mark` an array of `n` elements.
    pub fn finish_array(&mut self, mark: Deferred, n: usize) {
        self.insert(mark, b'*', n);
    }

    /// Makes the elements since `mark` a map of `n` pairs.
    pub fn finish_map(&mut self, mark: Deferred, n: usize) {
        match self.proto {
            Proto::Resp2 => self.insert(mark, b'*', 2 * n),
            Proto::Resp3 => self.insert(mark, b'%', n),
        }
    }

    /// Makes the elements since `mark` a set of `n` elements.
    pub fn finish_set(&mut self, mark: Deferred, n: usize) {
        match self.proto {
            Proto::Resp2 => self.insert(mark, b'*', n),
            Proto::Resp3 => self.insert(mark, b'~', n),
        }
    }

    fn head(&mut self, resp3: u8, n: usize) {
        let prefix = if self.proto == Proto::Resp3 { resp3 } else { b'*' };
        encode::header(self.out, prefix, n as u64);
    }

    fn insert(&mut self, mark: Deferred, prefix: u8, n: usize) {
        let end = self.out.len();
        encode::header(self.out, prefix, n as u64);
        let head = self.out.len() - end;
        self.out[mark.0..].rotate_right(head);
    }
}
