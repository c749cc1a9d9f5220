//! Loops over the bytes of bitmaps and HyperLogLogs, with the vector instructions of the processor.
//!
//! Each loop is written so that the compiler vectorises it. On x86-64 it is compiled a second time for AVX2, and that form
//! is chosen at run time; every arm64 processor has NEON. The 6-bit registers need explicit instructions on both.
#![allow(unsafe_code)]

/// Runs `work`, compiled for the best instructions that the processor has. It must be inlined, with all that it calls.
#[inline(always)]
pub fn vectorised<R>(work: impl FnOnce() -> R) -> R {
    #[cfg(target_arch = "x86_64")]
    if avx2::is_available() {
        // SAFETY: the processor has the features.
        return unsafe { avx2::run(work) };
    }
    work()
}

/// Returns the number of set bits.
#[must_use]
pub fn count_bits(bytes: &[u8]) -> u64 {
    #[cfg(target_arch = "x86_64")]
    if avx2::is_available() {
        let (blocks, rest) = bytes.as_chunks();
        // SAFETY: the processor has the features.
        return unsafe {
            avx2::count_bits(blocks)
                + avx2::run(
                    #[inline(always)]
                    || count_bits_plainly(rest),
                )
        };
    }
    count_bits_plainly(bytes)
}

#[inline(always)]
fn count_bits_plainly(bytes: &[u8]) -> u64 {
    let (words, rest) = bytes.as_chunks::<8>();
    let in_words = words.iter().map(|word| u64::from(u64::from_ne_bytes(*word).count_ones())).sum::<u64>();
    in_words + rest.iter().map(|byte| u64::from(byte.count_ones())).sum::<u64>()
}

/// Returns the number of leading bytes that equal `byte`.
#[must_use]
pub fn count_leading(bytes: &[u8], byte: u8) -> usize {
    const BLOCK: usize = 128;
    let same = vectorised(
        #[inline(always)]
        || {
            let mut same = 0;
            for block in bytes.as_chunks::<BLOCK>().0 {
                if block.iter().fold(0, |bits, other| bits | other ^ byte) != 0 {
                    break;
                }
                same += BLOCK;
            }
            same
        },
    );
    same + bytes[same..].iter().take_while(|other| **other == byte).count()
}

/// Returns how often each of the values below 64 occurs.
pub(crate) fn histogram(bytes: &[u8; 1 << 14]) -> [u32; 64] {
    /// So many blocks cannot overflow a count of one byte.
    const BLOCKS: usize = 64;
    const LANES: usize = 128;
    vectorised(
        #[inline(always)]
        || {
            let (min, max) =
                bytes.iter().fold((63, 0), |(min, max): (u8, u8), byte| (min.min(*byte), max.max(*byte)));
            let mut counts = [0; 64];
            // LLVM would widen the variable of the loop to 64 bits, and then compare 4 bytes at a time instead of 32.
            for value in (min..=max.min(63)).map(std::hint::black_box) {
                for blocks in bytes.as_chunks::<LANES>().0.chunks(BLOCKS) {
                    let mut lanes = [0u8; LANES];
                    for block in blocks {
                        for lane in 0..LANES {
                            lanes[lane] = lanes[lane].wrapping_add(u8::from(block[lane] == value));
                        }
                    }
                    counts[usize::from(value)] += lanes.iter().map(|count| u32::from(*count)).sum::<u32>();
                }
            }
            counts
        },
    )
}

/// Raises each of `registers` to the 6-bit value at its index in `packed`, where the lowest bits come first.
pub(crate) fn raise_to_packed(registers: &mut [u8], packed: &[u8]) {
    #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
    if explicit::is_available() {
        // SAFETY: the processor has the features.
        let done = unsafe { explicit::raise_to_packed(registers, packed) };
        return raise_plainly(&mut registers[done..], &packed[done / 4 * 3..]);
    }
    raise_plainly(registers, packed);
}

fn raise_plainly(registers: &mut [u8], packed: &[u8]) {
    for (four, [a, b, c]) in registers.as_chunks_mut::<4>().0.iter_mut().zip(packed.as_chunks().0) {
        let values = [a & 63, (a >> 6 | b << 2) & 63, (b >> 4 | c << 4) & 63, c >> 2];
        *four = [0, 1, 2, 3].map(|at| four[at].max(values[at]));
    }
}

/// Stores registers, which are below 64, with 6 bits each.
pub(crate) fn pack(registers: &[u8], packed: &mut [u8]) {
    #[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
    if explicit::is_available() {
        // SAFETY: the processor has the features.
        let done = unsafe { explicit::pack(registers, packed) };
        return pack_plainly(&registers[done..], &mut packed[done / 4 * 3..]);
    }
    pack_plainly(registers, packed);
}

fn pack_plainly(registers: &[u8], packed: &mut [u8]) {
    for ([a, b, c, d], three) in registers.as_chunks().0.iter().zip(packed.as_chunks_mut().0) {
        *three = [a | b << 6, b >> 2 | c << 4, c >> 4 | d << 2];
    }
}

#[cfg(target_arch = "x86_64")]
mod avx2;
#[cfg(target_arch = "aarch64")]
mod neon;

#[cfg(target_arch = "x86_64")]
use avx2 as explicit;
#[cfg(target_arch = "aarch64")]
use neon as explicit;

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn bits_are_counted_and_skipped_as_one_by_one(bytes in prop::collection::vec(any::<u8>(), 0..3000), run in 0usize..600, byte: u8) {
            let bytes = [vec![byte; run * 4], bytes].concat();
            let expected = bytes.iter().map(|byte| u64::from(byte.count_ones())).sum::<u64>();
            prop_assert_eq!((count_bits(&bytes), count_bits_plainly(&bytes)), (expected, expected));
            prop_assert_eq!(count_leading(&bytes, byte), bytes.iter().take_while(|other| **other == byte).count());
        }

        #[test]
        fn registers_are_packed_and_raised_as_bit_by_bit(pairs in prop::collection::vec((0u8..64, 0u8..64), 0..400)) {
            let (values, old): (Vec<u8>, Vec<u8>) = pairs[..pairs.len() / 4 * 4].iter().copied().unzip();
            let mut expected = vec![0u8; values.len() / 4 * 3];
            (0..values.len() * 6).for_each(|bit| expected[bit / 8] |= (values[bit / 6] >> (bit % 6) & 1) << (bit % 8));
            for pack in [pack, pack_plainly] {
                let mut packed = vec![0xff; expected.len()];
                pack(&values, &mut packed);
                prop_assert_eq!(&packed, &expected);
            }
            for raise in [raise_to_packed, raise_plainly] {
                let mut raised = old.clone();
                raise(&mut raised, &expected);
                prop_assert!(raised.iter().zip(old.iter().zip(&values)).all(|(new, (a, b))| new == a.max(b)));
            }
        }

        #[test]
        fn histogram_counts_each_value(pattern in prop::collection::vec(0u8..64, 1..50)) {
            let (bytes, mut expected) = (std::array::from_fn(|at| pattern[at % pattern.len()]), [0; 64]);
            bytes.iter().for_each(|byte| expected[usize::from(*byte)] += 1);
            prop_assert_eq!(histogram(&bytes), expected);
        }
    }
}
