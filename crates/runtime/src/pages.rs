//! Keeps the unused end of a large allocation out of the resident memory.
#![allow(unsafe_code)]

use rustix::mm::{Advice, madvise};
use std::mem::MaybeUninit;

/// Gives the whole pages within `unused` back to the kernel. An earlier allocation at this address may have filled them.
pub fn release(unused: &mut [MaybeUninit<u8>]) {
    let page = rustix::param::page_size();
    let Some(pages) = unused.get_mut(unused.as_ptr().align_offset(page)..) else { return };
    // SAFETY: the pages are borrowed exclusively, and their content does not matter. After an error they stay resident.
    let _ = unsafe { madvise(pages.as_mut_ptr().cast(), pages.len() / page * page, Advice::LinuxDontNeed) };
}

#[cfg(test)]
mod tests {
    #[test]
    fn bytes_around_the_released_part_are_kept() {
        let mut bytes = vec![7u8; 1 << 20];
        bytes.truncate(100_001);
        super::release(&mut bytes.spare_capacity_mut()[..500_000]);
        assert!(bytes.iter().all(|byte| *byte == 7));
    }
}
