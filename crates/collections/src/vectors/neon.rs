//! The loops over 6-bit registers for NEON, whose loads and stores split and interleave bytes.
#![allow(unsafe_code)]
#![allow(
    clippy::missing_safety_doc,
    reason = "each function needs only that `is_available` has returned true"
)]

use std::arch::aarch64::{
    uint8x16x3_t, uint8x16x4_t, vandq_u8, vdupq_n_u8, vld3q_u8, vld4q_u8, vmaxq_u8, vshrq_n_u8, vsliq_n_u8,
    vst3q_u8, vst4q_u8,
};

#[inline]
pub(super) fn is_available() -> bool {
    std::arch::is_aarch64_feature_detected!("neon")
}

/// Handles whole blocks of 64 registers. Returns the number of registers in them.
#[target_feature(enable = "neon")]
pub(super) fn raise_to_packed(registers: &mut [u8], packed: &[u8]) -> usize {
    let (mask, mut done) = (vdupq_n_u8(63), 0);
    for (block, source) in registers.as_chunks_mut::<64>().0.iter_mut().zip(packed.as_chunks::<48>().0) {
        // SAFETY: the arrays have three and four vectors.
        let (uint8x16x3_t(a, b, c), old) = unsafe { (vld3q_u8(source.as_ptr()), vld4q_u8(block.as_ptr())) };
        let raised = uint8x16x4_t(
            vmaxq_u8(old.0, vandq_u8(a, mask)),
            vmaxq_u8(old.1, vandq_u8(vsliq_n_u8(vshrq_n_u8(a, 6), b, 2), mask)),
            vmaxq_u8(old.2, vandq_u8(vsliq_n_u8(vshrq_n_u8(b, 4), c, 4), mask)),
            vmaxq_u8(old.3, vshrq_n_u8(c, 2)),
        );
        // SAFETY: the array has four vectors.
        unsafe { vst4q_u8(block.as_mut_ptr(), raised) };
        done += block.len();
    }
    done
}

/// Handles whole blocks of 64 registers. Returns the number of registers in them.
#[target_feature(enable = "neon")]
pub(super) fn pack(registers: &[u8], packed: &mut [u8]) -> usize {
    let mut done = 0;
    for (block, target) in registers.as_chunks::<64>().0.iter().zip(packed.as_chunks_mut::<48>().0) {
        // SAFETY: the array has four vectors.
        let uint8x16x4_t(a, b, c, d) = unsafe { vld4q_u8(block.as_ptr()) };
        let three = uint8x16x3_t(
            vsliq_n_u8(a, b, 6),
            vsliq_n_u8(vshrq_n_u8(b, 2), c, 4),
            vsliq_n_u8(vshrq_n_u8(c, 4), d, 2),
        );
        // SAFETY: the array has three vectors.
        unsafe { vst3q_u8(target.as_mut_ptr(), three) };
        done += block.len();
    }
    done
}
