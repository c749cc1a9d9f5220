//! The forms of the loops for AVX2.
//!
//! Source for counting bits with a table in a register: Muła, Kurz, Lemire, "Faster population counts using AVX2
//! instructions", 2018.
#![allow(unsafe_code)]
#![allow(
    clippy::missing_safety_doc,
    reason = "each function needs only that `is_available` has returned true"
)]

use std::arch::x86_64::{
    __m128i, __m256i, _MM_HINT_T0, _mm_prefetch, _mm256_add_epi8, _mm256_add_epi64, _mm256_and_si256,
    _mm256_madd_epi16, _mm256_maddubs_epi16, _mm256_max_epu8, _mm256_mullo_epi16, _mm256_or_si256,
    _mm256_permutevar8x32_epi32, _mm256_sad_epu8, _mm256_set_m128i, _mm256_set1_epi8, _mm256_set1_epi16,
    _mm256_set1_epi32, _mm256_setr_epi32, _mm256_setzero_si256, _mm256_shuffle_epi8, _mm256_srli_epi16,
};
use std::mem::transmute;

/// In a shuffle, this index yields zero.
const ZERO: u8 = 0x80;

#[inline]
pub(super) fn is_available() -> bool {
    is_x86_feature_detected!("avx2") && is_x86_feature_detected!("popcnt")
}

#[target_feature(enable = "avx2,popcnt")]
pub(super) fn run<R>(work: impl FnOnce() -> R) -> R {
    work()
}

#[inline(always)]
fn vector(bytes: [u8; 32]) -> __m256i {
    // SAFETY: both types are 32 plain bytes.
    unsafe { transmute(bytes) }
}

#[inline(always)]
fn bytes(vector: __m256i) -> [u8; 32] {
    // SAFETY: as in `vector`.
    unsafe { transmute(vector) }
}

#[inline]
#[target_feature(enable = "avx2")]
fn halves(low: [u8; 16], high: [u8; 16]) -> __m256i {
    // SAFETY: both types are 16 plain bytes each.
    let [low, high] = unsafe { transmute::<[[u8; 16]; 2], [__m128i; 2]>([low, high]) };
    _mm256_set_m128i(high, low)
}

#[target_feature(enable = "avx2")]
pub(super) fn count_bits(blocks: &[[u8; 32]]) -> u64 {
    const OF_NIBBLE: [u8; 16] = [0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4];
    let (table, mask, zero) = (halves(OF_NIBBLE, OF_NIBBLE), _mm256_set1_epi8(15), _mm256_setzero_si256());
    let mut total = zero;
    // A byte counts at most 8 bits of each block.
    for group in blocks.chunks(31) {
        let mut counts = zero;
        for block in group {
            // The processor does not prefetch across pages by itself.
            _mm_prefetch(block.as_ptr().wrapping_add(2048).cast(), _MM_HINT_T0);
            let low = _mm256_shuffle_epi8(table, _mm256_and_si256(vector(*block), mask));
            let high =
                _mm256_shuffle_epi8(table, _mm256_and_si256(_mm256_srli_epi16(vector(*block), 4), mask));
            counts = _mm256_add_epi8(counts, _mm256_add_epi8(low, high));
        }
        total = _mm256_add_epi64(total, _mm256_sad_epu8(counts, zero));
    }
    bytes(total).as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)).sum()
}

/// Handles whole blocks of 32 registers. Returns the number of registers in them.
#[target_feature(enable = "avx2")]
pub(super) fn raise_to_packed(registers: &mut [u8], packed: &[u8]) -> usize {
    // Each 16 bits get the bytes of two registers. The second half is loaded from byte 8 of 24, so its bytes begin at 4.
    let low = [0, 1, 1, 2, 3, 4, 4, 5, 6, 7, 7, 8, 9, 10, 10, 11];
    let (spread, mut done) = (halves(low, low.map(|index| index + 4)), 0);
    for (block, source) in registers.as_chunks_mut().0.iter_mut().zip(packed.as_chunks::<24>().0) {
        let (Some(low), Some(high)) = (source.first_chunk(), source.last_chunk()) else { break };
        let words = _mm256_shuffle_epi8(halves(*low, *high), spread);
        // Every other pair is in the upper 12 bits already.
        let pairs = _mm256_mullo_epi16(words, _mm256_set1_epi32(1 << 16 | 16));
        let values = _mm256_or_si256(
            _mm256_and_si256(_mm256_srli_epi16(pairs, 4), _mm256_set1_epi16(63)),
            _mm256_and_si256(_mm256_srli_epi16(pairs, 2), _mm256_set1_epi16(63 << 8)),
        );
        *block = bytes(_mm256_max_epu8(vector(*block), values));
        done += 32;
    }
    done
}

/// Handles whole blocks of 32 registers. Returns the number of registers in them.
#[target_feature(enable = "avx2")]
pub(super) fn pack(registers: &[u8], packed: &mut [u8]) -> usize {
    let three_of_four = [0, 1, 2, 4, 5, 6, 8, 9, 10, 12, 13, 14, ZERO, ZERO, ZERO, ZERO];
    let (gather, join, mut done) =
        (halves(three_of_four, three_of_four), _mm256_setr_epi32(0, 1, 2, 4, 5, 6, 3, 7), 0);
    for (block, target) in registers.as_chunks().0.iter().zip(packed.as_chunks_mut::<24>().0) {
        // Neighbours are joined to 12 bits, and those to 24, by multiplying the upper one.
        let pairs = _mm256_maddubs_epi16(vector(*block), _mm256_set1_epi16(64 << 8 | 1));
        let words = _mm256_madd_epi16(pairs, _mm256_set1_epi32(4096 << 16 | 1));
        target.copy_from_slice(
            &bytes(_mm256_permutevar8x32_epi32(_mm256_shuffle_epi8(words, gather), join))[..24],
        );
        done += 32;
    }
    done
}
