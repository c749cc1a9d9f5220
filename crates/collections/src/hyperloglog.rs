//! The HyperLogLog data structure, in Redis' string format.
//!
//! ```text
//! "HYLL" │ encoding: 0 dense, 1 sparse │ 3 bytes │ cardinality, 8 bytes, little-endian; its highest bit: out of date
//! dense:  16384 registers of 6 bits, the lowest bits of a byte first
//! sparse: runs. 00nnnnnn: n + 1 zeros │ 01nnnnnn nnnnnnnn: n + 1 zeros │ 1vvvvvnn: n + 1 registers of v + 1
//! ```
//! The bytes may be malformed: all code that reads runs checks that they cover the registers exactly.
//!
//! Source: Flajolet, Fusy, Gandouet, Meunier, "HyperLogLog", 2007; the estimator is Ertl's ("New cardinality estimation
//! algorithms for HyperLogLog sketches", 2017), as in Redis since version 4.

use crate::murmur::murmur;
use crate::vectors;
use std::borrow::Cow;

/// Number of registers.
pub const REGISTERS: usize = 1 << 14;
/// In bytes.
const HEADER_LEN: usize = 16;
/// Length of the dense encoding in bytes.
pub const DENSE_LEN: usize = HEADER_LEN + REGISTERS * 6 / 8;
/// Hash bits used for the value of a register.
const HASH_BITS: u32 = 50;
/// Maximum number of registers in a run of zeros that takes one byte; longer runs take two.
const MAX_SHORT_ZERO_RUN: usize = 64;
/// Maximum number of registers in a run of another value.
const MAX_VALUE_RUN: usize = 4;
/// Maximum value of a register in the sparse encoding.
const MAX_SPARSE_VALUE: u8 = 32;

/// The runs do not cover the registers exactly.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Corrupt;

/// A string with a valid HyperLogLog header.
#[derive(Clone, Debug)]
pub struct Sketch<'a> {
    bytes: Cow<'a, [u8]>,
}

/// Returns the register index of an element and the value it requires.
pub fn register_for(element: &[u8]) -> (usize, u8) {
    let hash = murmur(element, 0xadc8_3b19);
    let bits = hash >> 14 | 1 << HASH_BITS;
    ((hash & (REGISTERS as u64 - 1)) as usize, bits.trailing_zeros() as u8 + 1)
}

/// A run of a sparse sketch: register value, number of registers, encoded length in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Run {
    value: u8,
    len: usize,
    bytes: usize,
}

fn run(bytes: &[u8]) -> Option<Run> {
    let first = *bytes.first()?;
    Some(match first >> 6 {
        0 => Run { value: 0, len: usize::from(first & 0x3f) + 1, bytes: 1 },
        1 => Run {
            value: 0,
            len: (usize::from(first & 0x3f) << 8 | usize::from(*bytes.get(1)?)) + 1,
            bytes: 2,
        },
        _ => Run { value: (first >> 2 & 0x1f) + 1, len: usize::from(first & 3) + 1, bytes: 1 },
    })
}

fn put_run(out: &mut Vec<u8>, value: u8, len: usize) {
    if len == 0 {
        return;
    }
    if value > 0 {
        out.push(0x80 | (value - 1) << 2 | (len - 1) as u8);
    } else if len > MAX_SHORT_ZERO_RUN {
        out.extend_from_slice(&[0x40 | ((len - 1) >> 8) as u8, (len - 1) as u8]);
    } else {
        out.push((len - 1) as u8);
    }
}

impl<'a> Sketch<'a> {
    /// An empty sketch.
    pub fn new() -> Sketch<'static> {
        let mut bytes = b"HYLL\x01\0\0\0\0\0\0\0\0\0\0\0".to_vec();
        put_run(&mut bytes, 0, REGISTERS);
        Sketch { bytes: bytes.into() }
    }

    /// Checks the header. Returns `None` if the string is not a HyperLogLog.
    pub fn of(bytes: impl Into<Cow<'a, [u8]>>) -> Option<Sketch<'a>> {
        let bytes = bytes.into();
        let valid_header = bytes.len() >= HEADER_LEN && bytes.starts_with(b"HYLL") && bytes[4] <= 1;
        (valid_header && (bytes[4] == 1 || bytes.len() == DENSE_LEN)).then_some(Sketch { bytes })
    }

    /// The string.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Whether it has the dense encoding.
    pub fn is_dense(&self) -> bool {
        self.bytes[4] == 0
    }

    /// The cached cardinality; `None` if it is out of date.
    pub fn cached(&self) -> Option<u64> {
        let card: [u8; 8] = self.bytes[8..16].try_into().unwrap_or_default();
        (card[7] & 0x80 == 0).then(|| u64::from_le_bytes(card))
    }

    /// Stores the cardinality.
    pub fn cache(&mut self, cardinality: u64) {
        self.bytes.to_mut()[8..16].copy_from_slice(&cardinality.to_le_bytes());
    }

    /// Marks the cached cardinality as out of date.
    pub fn invalidate_cache(&mut self) {
        self.bytes.to_mut()[15] |= 0x80;
    }

    fn dense_get(&self, index: usize) -> u8 {
        let (at, shift) = (HEADER_LEN + index * 6 / 8, index * 6 % 8);
        let high = self.bytes.get(at + 1).copied().unwrap_or(0);
        ((u16::from(high) << 8 | u16::from(self.bytes[at])) >> shift) as u8 & 0x3f
    }

    fn dense_set(&mut self, index: usize, value: u8) {
        let (at, shift) = (HEADER_LEN + index * 6 / 8, index * 6 % 8);
        let bytes = self.bytes.to_mut();
        let mask = 0x3fu16 << shift;
        let word = u16::from(bytes[at]) | u16::from(bytes.get(at + 1).copied().unwrap_or(0)) << 8;
        let word = word & !mask | u16::from(value) << shift;
        bytes[at] = word as u8;
        if let Some(high) = bytes.get_mut(at + 1) {
            *high = (word >> 8) as u8;
        }
    }

    /// Calls `visit` with each run: first register, number of registers, value.
    fn runs(&self, mut visit: impl FnMut(usize, usize, u8)) -> Result<(), Corrupt> {
        let (mut at, mut index) = (HEADER_LEN, 0);
        while at < self.bytes.len() {
            let run = run(&self.bytes[at..]).ok_or(Corrupt)?;
            if index + run.len > REGISTERS {
                return Err(Corrupt);
            }
            visit(index, run.len, run.value);
            (at, index) = (at + run.bytes, index + run.len);
        }
        if index == REGISTERS { Ok(()) } else { Err(Corrupt) }
    }

    /// Like [`estimate`] of its registers, without expanding a sparse form.
    pub fn estimate(&self) -> Result<u64, Corrupt> {
        if self.is_dense() {
            return Ok(estimate(&*self.registers()?));
        }
        let mut histogram = [0; 64];
        self.runs(|_, len, value| histogram[usize::from(value)] += len as u32)?;
        Ok(estimate_from(&histogram))
    }

    /// Raises `registers` to the maximum of both.
    pub fn merge_into(&self, registers: &mut [u8; REGISTERS]) -> Result<(), Corrupt> {
        if self.is_dense() {
            vectors::raise_to_packed(registers, &self.bytes[HEADER_LEN..]);
            return Ok(());
        }
        self.runs(|first, len, value| {
            if value > 0 {
                registers[first..first + len]
                    .iter_mut()
                    .for_each(|register| *register = (*register).max(value));
            }
        })
    }

    /// Sets the registers to these, none of which is lower than its own. `max` is as for [`Sketch::raise`].
    pub fn raise_all(&mut self, registers: &[u8; REGISTERS], max: usize) -> Result<(), Corrupt> {
        let mut index = 0;
        while !self.is_dense() {
            index += vectors::count_leading(&registers[index..], 0);
            let Some(value) = registers.get(index) else { return Ok(()) };
            self.raise(index, *value, max)?;
            index += 1;
        }
        vectors::pack(registers, &mut self.bytes.to_mut()[HEADER_LEN..]);
        Ok(())
    }

    /// Returns a sketch that owns its bytes.
    pub fn into_owned(self) -> Sketch<'static> {
        Sketch { bytes: self.bytes.into_owned().into() }
    }

    /// Converts to the dense encoding. Returns false if it already was dense.
    pub fn make_dense(&mut self) -> Result<bool, Corrupt> {
        if self.is_dense() {
            return Ok(false);
        }
        let mut bytes = vec![0; DENSE_LEN];
        bytes[..HEADER_LEN].copy_from_slice(&self.bytes[..HEADER_LEN]);
        bytes[4] = 0;
        let mut dense = Sketch { bytes: bytes.into() };
        self.runs(|first, len, value| {
            if value > 0 {
                (first..first + len).for_each(|index| dense.dense_set(index, value));
            }
        })?;
        self.bytes = dense.bytes.into_owned().into();
        Ok(true)
    }

    /// Raises a register to `value`. Returns false if it was not lower. A sparse sketch becomes dense if it
    /// would exceed `max` bytes, including the header, or if the value is too large for it.
    pub fn raise(&mut self, index: usize, value: u8, max: usize) -> Result<bool, Corrupt> {
        if !self.is_dense() {
            match self.raise_sparse(index, value, max)? {
                Some(raised) => return Ok(raised),
                None => drop(self.make_dense()?),
            }
        }
        let lower = self.dense_get(index) < value;
        if lower {
            self.dense_set(index, value);
            self.invalidate_cache();
        }
        Ok(lower)
    }

    /// Returns `None` if the sketch must become dense first.
    fn raise_sparse(&mut self, index: usize, value: u8, max: usize) -> Result<Option<bool>, Corrupt> {
        if value > MAX_SPARSE_VALUE {
            return Ok(None);
        }
        let (mut at, mut first, mut previous) = (HEADER_LEN, 0, None);
        let found = loop {
            let run = run(self.bytes.get(at..).unwrap_or_default()).ok_or(Corrupt)?;
            if index < first + run.len {
                break run;
            }
            (previous, at, first) = (Some(at), at + run.bytes, first + run.len);
        };
        if found.value >= value {
            return Ok(Some(false));
        }
        let mut new = Vec::with_capacity(5);
        put_run(&mut new, found.value, index - first);
        put_run(&mut new, value, 1);
        put_run(&mut new, found.value, first + found.len - 1 - index);
        if new.len() > found.bytes && self.bytes.len() + new.len() - found.bytes > max {
            return Ok(None);
        }
        let bytes = self.bytes.to_mut();
        bytes.splice(at..at + found.bytes, new);
        merge_runs(bytes, previous.unwrap_or(HEADER_LEN));
        self.invalidate_cache();
        Ok(Some(true))
    }

    /// Returns the values of all registers.
    pub fn registers(&self) -> Result<Box<[u8; REGISTERS]>, Corrupt> {
        let mut registers = Box::new([0; REGISTERS]);
        self.merge_into(&mut registers)?;
        Ok(registers)
    }

    /// Returns the runs of a sparse sketch as text, for `PFDEBUG DECODE`.
    pub fn decode(&self) -> Result<String, Corrupt> {
        let mut text = String::new();
        let mut at = HEADER_LEN;
        self.runs(|_, len, value| {
            let long = self.bytes[at] >> 6 == 1;
            at += if long { 2 } else { 1 };
            text += &match (value, long) {
                (0, false) => format!("z:{len} "),
                (0, true) => format!("Z:{len} "),
                (value, _) => format!("v:{value},{len} "),
            };
        })?;
        Ok(text.trim_end().to_owned())
    }
}

/// Merges adjacent runs of equal value, for a few runs from `at`.
fn merge_runs(bytes: &mut Vec<u8>, mut at: usize) {
    const MAX_RUNS: usize = 5;
    for _ in 0..MAX_RUNS {
        let Some(a) = bytes.get(at..).and_then(run) else { return };
        if a.value > 0
            && let Some(b) = bytes.get(at + 1..).and_then(run)
            && b.value == a.value
            && a.len + b.len <= MAX_VALUE_RUN
        {
            bytes[at + 1] = 0x80 | (a.value - 1) << 2 | (a.len + b.len - 1) as u8;
            bytes.remove(at);
            continue;
        }
        at += a.bytes;
    }
}

/// Estimates the number of distinct elements.
pub fn estimate(registers: &[u8; REGISTERS]) -> u64 {
    estimate_from(&vectors::histogram(registers))
}

/// The same from the number of registers with each value.
fn estimate_from(histogram: &[u32; 64]) -> u64 {
    const M: f64 = REGISTERS as f64;
    const ALPHA: f64 = 0.721_347_520_444_481_7;
    let count = |value: usize| f64::from(histogram[value]);
    let mut z = M * tau((M - count(HASH_BITS as usize + 1)) / M);
    for value in (1..=HASH_BITS as usize).rev() {
        z = (z + count(value)) * 0.5;
    }
    z += M * sigma(count(0) / M);
    (ALPHA * M * M / z).round() as u64
}

fn sigma(mut x: f64) -> f64 {
    if x == 1.0 {
        return f64::INFINITY;
    }
    let (mut y, mut z) = (1.0, x);
    loop {
        x *= x;
        let previous = z;
        z += x * y;
        y += y;
        if previous == z {
            return z;
        }
    }
}

fn tau(mut x: f64) -> f64 {
    if x == 0.0 || x == 1.0 {
        return 0.0;
    }
    let (mut y, mut z) = (1.0, 1.0 - x);
    loop {
        x = x.sqrt();
        let previous = z;
        y *= 0.5;
        z -= (1.0 - x).powi(2) * y;
        if previous == z {
            return z / 3.0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    const MAX_SPARSE_BYTES: usize = 3000;

    #[test]
    fn encodings_agree_and_estimate_is_close() {
        let mut sparse = Sketch::new();
        let mut dense = Sketch::new();
        assert_eq!(dense.make_dense(), Ok(true));
        for n in 0..20_000u32 {
            let (index, value) = register_for(&n.to_le_bytes());
            assert_eq!(
                sparse.raise(index, value, MAX_SPARSE_BYTES),
                dense.raise(index, value, MAX_SPARSE_BYTES)
            );
            if [10, 100, 700, 19_999].contains(&n) {
                let registers = sparse.registers().expect("well-formed");
                assert_eq!(registers, dense.registers().expect("well-formed"));
                let estimate = estimate(&registers) as f64;
                assert!((estimate / f64::from(n + 1) - 1.0).abs() < 0.05, "{estimate} of {n}");
            }
        }
        assert!(sparse.is_dense());
    }

    #[test]
    fn sparse_updates_equal_a_plain_array() {
        let mut rng = Rng::from_seed(5);
        for _ in 0..200 {
            let mut sketch = Sketch::new();
            let mut model = [0u8; REGISTERS];
            for _ in 0..rng.below(300) {
                let (index, value) = (rng.below(200) as usize, 1 + rng.below(35) as u8);
                let lower = model[index] < value;
                assert_eq!(sketch.raise(index, value, MAX_SPARSE_BYTES), Ok(lower));
                model[index] = model[index].max(value);
            }
            assert_eq!(&*sketch.registers().expect("well-formed"), &model);
        }
    }

    #[test]
    fn malformed_bytes_do_not_panic() {
        let mut rng = Rng::from_seed(6);
        for _ in 0..20_000 {
            let mut bytes = b"HYLL\x01\0\0\0\0\0\0\0\0\0\0\0".to_vec();
            bytes.extend((0..rng.below(60)).map(|_| rng.next_u64() as u8));
            let Some(mut sketch) = Sketch::of(bytes) else { panic!("valid header") };
            let well_formed = sketch.registers().is_ok();
            assert_eq!(sketch.decode().is_ok(), well_formed);
            for index in [0, 77, REGISTERS - 1] {
                let _ = sketch.raise(index, 3, MAX_SPARSE_BYTES);
            }
            assert!(sketch.make_dense().is_ok() || !well_formed);
        }
    }
}
