//! The controls of jemalloc for which its crate has no functions.
//!
//! This file needs `unsafe`, because only jemalloc's manual gives the type of each control. All of these are numbers or
//! flags that any thread may read, and the two that are written accept every value or return an error.

#![allow(unsafe_code)]

use tikv_jemalloc_ctl::{Access, Name, Result};

/// A size class of small allocations, as of the last epoch.
pub(crate) struct Bin {
    /// The bytes of one allocation.
    pub(crate) size: usize,
    /// The number of allocations that fit into a slab.
    pub(crate) per_slab: usize,
    pub(crate) slabs: usize,
    /// The number of live allocations.
    pub(crate) used: usize,
}

/// Reads a control.
///
/// # Safety
/// `name` must be a complete control of the type `T` that any thread may read.
unsafe fn read<T>(name: &str) -> Result<T>
where
    for<'a> Name<'a, T>: Access<T>,
{
    let name = format!("{name}\0");
    // SAFETY: the caller guarantees the type, and nothing is written.
    unsafe { Name::<T>::new(name.as_bytes()) }?.read()
}

/// Returns the size classes of the only arena.
pub(crate) fn bins() -> Result<Vec<Bin>> {
    // SAFETY: it is an `unsigned`.
    let count: u32 = unsafe { read("arenas.nbins") }?;
    // SAFETY: `nregs` is a `uint32_t`, and the others are `size_t`.
    let bin = |index: u32| unsafe {
        Ok(Bin {
            size: read(&format!("arenas.bin.{index}.size"))?,
            per_slab: read::<u32>(&format!("arenas.bin.{index}.nregs"))? as usize,
            slabs: read(&format!("stats.arenas.0.bins.{index}.curslabs"))?,
            used: read(&format!("stats.arenas.0.bins.{index}.curregs"))?,
        })
    };
    (0..count).map(bin).collect()
}

/// Returns the bytes of a page.
pub(crate) fn page_size() -> Result<usize> {
    // SAFETY: it is a `size_t`.
    unsafe { read("arenas.page") }
}

/// Returns the number of live large allocations, as of the last epoch.
pub(crate) fn large_allocations() -> Result<u64> {
    // SAFETY: both are `uint64_t`.
    let (made, freed): (u64, u64) =
        unsafe { (read("stats.arenas.0.large.nmalloc")?, read("stats.arenas.0.large.ndalloc")?) };
    Ok(made.saturating_sub(freed))
}

/// Turns off the cache of this thread.
pub(crate) fn disable_thread_cache() -> Result<()> {
    // SAFETY: it is a `bool`, and concerns only the calling thread.
    unsafe { Name::<bool>::from_c_str(c"thread.tcache.enabled") }?.write(false)
}

/// Sets how many milliseconds freed pages are kept for reuse.
pub(crate) fn set_decay(millis: isize) -> Result<()> {
    // Arena 0 exists already; later arenas use the general setting.
    for name in [c"arenas.dirty_decay_ms", c"arena.0.dirty_decay_ms"] {
        // SAFETY: both are `ssize_t`, and jemalloc refuses an invalid time.
        unsafe { Name::<isize>::from_c_str(name) }?.write(millis)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn at_least_four_list_nodes_fit_in_a_slab() {
        let bin = bins().unwrap().into_iter().find(|bin| bin.size == 8192).unwrap();
        assert_eq!(bin.per_slab, if page_size().unwrap() == 64 << 10 { 8 } else { 4 });
    }
}
