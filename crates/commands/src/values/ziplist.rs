//! Ziplists, the predecessor of listpacks before Redis 7. Only read, from old snapshots and payloads.
//!
//! ```text
//! total length, 4 bytes │ offset of the last element, 4 bytes │ elements, 2 bytes │ elements │ 0xff
//! ```
//!
//! All numbers are little-endian. An element consists of the length of the previous element (one byte, or
//! 0xfe and four bytes), an encoding, and the bytes of a string; integers are in or after their encoding. If
//! the number of elements is 65535, they must be counted.
//!
//! Source: the comment in Redis' ziplist.c.

use super::Malformed;
use tanist_keyspace::collections::{Listpack, Value};

/// In bytes.
const HEADER_LEN: usize = 10;
/// Last byte of a ziplist.
const END: u8 = 0xff;
/// Element count in the header if there are too many to count in 16 bits.
const UNKNOWN_COUNT: u16 = u16::MAX;
const INVALID: Malformed = Malformed("invalid ziplist");

/// Converts a ziplist to a listpack. All bytes are validated.
pub(super) fn to_pack(bytes: &[u8]) -> Result<Listpack, Malformed> {
    let mut pack = Listpack::new();
    let elements = elements(bytes)?;
    let (mut at, mut previous_len, mut found) = (0, 0, 0);
    while at < elements.len() {
        let begin = at;
        let stored_len = previous_length(elements, &mut at)?;
        if stored_len != previous_len {
            return Err(INVALID);
        }
        let pushed = match value(elements, &mut at)? {
            Value::Int(n) => pack.push_back_int(n),
            Value::Str(text) => pack.push_back(text),
        };
        pushed.map_err(|_| INVALID)?;
        previous_len = at - begin;
        found += 1;
    }
    let count = u16::from_le_bytes([bytes[8], bytes[9]]);
    let last = u32::from_le_bytes([bytes[4], bytes[5], bytes[6], bytes[7]]) as usize;
    let counted = count == UNKNOWN_COUNT || usize::from(count) == found;
    if counted && last == HEADER_LEN + at - previous_len { Ok(pack) } else { Err(INVALID) }
}

/// Returns the bytes between header and end marker.
fn elements(bytes: &[u8]) -> Result<&[u8], Malformed> {
    let total = bytes.first_chunk::<4>().map(|total| u32::from_le_bytes(*total) as usize);
    match bytes {
        [body @ .., END] if body.len() >= HEADER_LEN && total == Some(bytes.len()) => Ok(&body[HEADER_LEN..]),
        _ => Err(INVALID),
    }
}

fn take<const N: usize>(bytes: &[u8], at: &mut usize) -> Result<[u8; N], Malformed> {
    let taken = bytes.get(*at..).and_then(<[u8]>::first_chunk::<N>).ok_or(INVALID)?;
    *at += N;
    Ok(*taken)
}

/// Reads the length of the previous element.
fn previous_length(bytes: &[u8], at: &mut usize) -> Result<usize, Malformed> {
    match take::<1>(bytes, at)? {
        [0xfe] => Ok(u32::from_le_bytes(take(bytes, at)?) as usize),
        [END] => Err(INVALID),
        [short] => Ok(usize::from(short)),
    }
}

/// Reads an element, starting at its encoding.
fn value<'b>(bytes: &'b [u8], at: &mut usize) -> Result<Value<'b>, Malformed> {
    let [first] = take::<1>(bytes, at)?;
    let len = match first >> 6 {
        0b00 => usize::from(first),
        0b01 => usize::from(first & 0x3f) << 8 | usize::from(take::<1>(bytes, at)?[0]),
        0b10 => u32::from_be_bytes(take(bytes, at)?) as usize,
        _ => return integer(first, bytes, at).map(Value::Int),
    };
    let text = at.checked_add(len).and_then(|end| bytes.get(*at..end)).ok_or(INVALID)?;
    *at += len;
    Ok(Value::Str(text))
}

fn integer(first: u8, bytes: &[u8], at: &mut usize) -> Result<i64, Malformed> {
    Ok(match first {
        0xc0 => i64::from(i16::from_le_bytes(take(bytes, at)?)),
        0xd0 => i64::from(i32::from_le_bytes(take(bytes, at)?)),
        0xe0 => i64::from_le_bytes(take(bytes, at)?),
        0xf0 => {
            let [low, mid, high] = take(bytes, at)?;
            i64::from(i32::from_le_bytes([0, low, mid, high]) >> 8)
        }
        0xfe => i64::from(take::<1>(bytes, at)?[0].cast_signed()),
        0xf1..=0xfd => i64::from(first - 0xf1),
        _ => return Err(INVALID),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a ziplist from elements that begin with their encoding.
    fn ziplist(elements: &[&[u8]]) -> Vec<u8> {
        let (mut body, mut previous_len, mut last) = (Vec::new(), 0, HEADER_LEN);
        for element in elements {
            last = HEADER_LEN + body.len();
            match u8::try_from(previous_len) {
                Ok(short @ 0..=0xfd) => body.push(short),
                _ => {
                    body.push(0xfe);
                    body.extend((previous_len as u32).to_le_bytes());
                }
            }
            body.extend_from_slice(element);
            previous_len = HEADER_LEN + body.len() - last;
        }
        let mut bytes = ((HEADER_LEN + body.len() + 1) as u32).to_le_bytes().to_vec();
        bytes.extend((last as u32).to_le_bytes());
        bytes.extend((elements.len() as u16).to_le_bytes());
        bytes.extend(body);
        bytes.push(END);
        bytes
    }

    #[test]
    fn all_encodings_are_decoded() {
        let long = [&[0x41, 0x2c][..], &[b'x'; 300]].concat();
        let longer = [&[0x80, 0, 0, 0, 2][..], b"ab"].concat();
        let bytes = ziplist(&[
            b"\x05hello",
            &long,
            &longer,
            b"\xf1",
            b"\xfd",
            b"\xfe\xff",
            b"\xc0\xfe\xff",
            b"\xf0\x00\x00\x80",
            b"\xd0\x00\x00\x01\x00",
            b"\xe0\x00\x00\x00\x00\x01\x00\x00\x00",
        ]);
        let texts: Vec<Vec<u8>> = to_pack(&bytes)
            .expect("a ziplist")
            .iter()
            .map(|value| value.as_bytes(&mut itoa::Buffer::new()).to_vec())
            .collect();
        let x = "x".repeat(300);
        let expected = ["hello", &x, "ab", "0", "12", "-1", "-2", "-8388608", "65536", "4294967296"];
        assert_eq!(texts, expected.map(|text| text.as_bytes().to_vec()));
    }

    #[test]
    fn corrupted_ziplists_are_rejected() {
        let good = ziplist(&[b"\x02ab", b"\xc0\x01\x02"]);
        assert!(to_pack(&good).is_ok());
        for at in 0..good.len() {
            assert!(to_pack(&good[..at]).is_err());
            for byte in [0, 1, 0x7f, 0xfe, 0xff] {
                let mut bad = good.clone();
                bad[at] = byte;
                // Only changes of strings and numbers are valid; everything else is stored redundantly.
                let free = (12..14).contains(&at) || (16..18).contains(&at);
                assert_eq!(to_pack(&bad).is_ok(), bad == good || free, "{at} {byte}");
            }
        }
    }
}
