//! The messages on a link. Each has a header with its channel in 4 bytes, its kind in 1, and a number in 3, all little-endian.

/// The first command of a connection that is to become a link. Other servers reply with an error.
pub const HELLO: &[u8] = b"*2\r\n$6\r\nTANIST\r\n$4\r\nLINK\r\n";
/// The reply of a node. Only frames follow it, in both directions.
pub const ACCEPTED: &[u8] = b"+OK\r\n";

const HEADER: usize = 8;
/// The maximum number of bytes in a frame of data that this end sends.
pub(crate) const MAX_DATA: usize = 16 << 10;

/// The name of a channel. The proxy counts them, so a late frame of a closed one finds no other.
pub(crate) type ChannelId = u32;

/// Where the client of a channel is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Origin {
    /// On the host of the proxy, so the node trusts it as far as the link.
    Proxy,
    /// On another host. It is not local, even if the link is.
    Remote,
}

/// The other end has broken the protocol, which ends the link.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Malformed(pub &'static str);

impl From<Malformed> for std::io::Error {
    fn from(Malformed(cause): Malformed) -> std::io::Error {
        std::io::Error::new(std::io::ErrorKind::InvalidData, format!("a shared link has received {cause}"))
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Frame<'a> {
    /// Begins a channel. Only the proxy sends it, and data can follow at once.
    Open(Origin),
    Data(&'a [u8]),
    /// Allows so many more bytes of data.
    Credit(usize),
    /// The sender has no more data, but still reads.
    End,
    /// The sender has forgotten the channel.
    Close,
}

impl Frame<'_> {
    #[inline]
    pub(crate) fn put(self, channel: ChannelId, out: &mut Vec<u8>) {
        let (kind, number, data) = match self {
            Frame::Open(origin) => (b'o', usize::from(origin == Origin::Remote), &[][..]),
            Frame::Data(bytes) => (b'd', bytes.len(), bytes),
            Frame::Credit(bytes) => (b'w', bytes, &[][..]),
            Frame::End => (b'e', 0, &[][..]),
            Frame::Close => (b'c', 0, &[][..]),
        };
        debug_assert!(number < 1 << 24);
        out.extend_from_slice(
            &(u64::from(channel) | u64::from(kind) << 32 | (number as u64) << 40).to_le_bytes(),
        );
        out.extend_from_slice(data);
    }
}

/// Splits input into frames. It returns data in the pieces in which that arrives, so it keeps at most a header.
#[derive(Debug, Default)]
pub(crate) struct Decoder {
    /// The beginning of the next header.
    partial: Vec<u8>,
    /// The channel of the current frame of data, and the bytes that it still lacks.
    data: (ChannelId, usize),
}

impl Decoder {
    /// Takes the next frame from `input`. Returns `None` when that is used up.
    #[inline]
    pub(crate) fn next<'a>(
        &mut self,
        input: &mut &'a [u8],
    ) -> Result<Option<(ChannelId, Frame<'a>)>, Malformed> {
        while self.data.1 == 0 {
            let Some(header) = self.header(input) else { return Ok(None) };
            let (channel, number) = (header as ChannelId, (header >> 40) as usize);
            let frame = match (header >> 32) as u8 {
                b'd' => {
                    self.data = (channel, number);
                    continue;
                }
                b'o' => Frame::Open(if number == 0 { Origin::Proxy } else { Origin::Remote }),
                b'w' => Frame::Credit(number),
                b'e' => Frame::End,
                b'c' => Frame::Close,
                _ => return Err(Malformed("an unknown frame")),
            };
            return Ok(Some((channel, frame)));
        }
        let bytes = take(input, self.data.1);
        self.data.1 -= bytes.len();
        Ok((!bytes.is_empty()).then_some((self.data.0, Frame::Data(bytes))))
    }

    #[inline]
    fn header(&mut self, input: &mut &[u8]) -> Option<u64> {
        if let Some((header, rest)) = input.split_first_chunk().filter(|_| self.partial.is_empty()) {
            *input = rest;
            return Some(u64::from_le_bytes(*header));
        }
        self.partial.extend_from_slice(take(input, HEADER - self.partial.len()));
        let header = u64::from_le_bytes(*self.partial.first_chunk()?);
        self.partial.clear();
        Some(header)
    }
}

fn take<'a>(input: &mut &'a [u8], at_most: usize) -> &'a [u8] {
    input.split_off(..at_most.min(input.len())).unwrap_or_default()
}
