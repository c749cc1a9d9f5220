//! The thread that defragments the node's memory, and what it needs of jemalloc.

use crate::host;
use crate::shared_node::SharedNode;
use std::sync::Arc;
use std::thread::{self, Thread};
use tanist_node::SparseSizes;
use tikv_jemalloc_ctl::{Access, AsName, Result};

/// All threads share one arena. With one for each, keys would move into new slabs instead of the gaps in the old ones.
// SAFETY: jemalloc declares this symbol as a weak pointer to a C string, for programs to define.
#[allow(unsafe_code)]
#[unsafe(export_name = "_rjem_malloc_conf")]
#[used]
static OPTIONS: &[u8; 10] = b"narenas:1\0";

/// A size class is sparse if more than one part in this many of its slabs is unused.
const SPARSE_FROM: usize = 20;

/// The handle of the thread, which is started when it is first needed.
#[derive(Debug, Default)]
pub(crate) struct Defragmenter(Option<Thread>);

impl Defragmenter {
    /// Lets the thread run a pass, if the node wants one.
    pub(crate) fn follow(&mut self, shared: &Arc<SharedNode>) {
        if !shared.run_batch(|node, _, _| node.is_defragmentation_due()) {
            return;
        }
        if self.0.is_none() {
            let shared = shared.clone();
            let started = thread::Builder::new().name("defrag".into()).spawn(move || run(&shared));
            self.0 = started.ok().map(|handle| handle.thread().clone());
        }
        self.0.iter().for_each(Thread::unpark);
    }
}

fn run(shared: &SharedNode) {
    // The cache would hand each freed place to the next allocation.
    if let Err(why) = b"thread.tcache.enabled\0".name().write(false) {
        return tracing::warn!("Can't defragment memory: {why}");
    }
    loop {
        thread::park();
        let sizes = sparse_sizes().unwrap_or(SparseSizes::ALL);
        while let Some(pause) = shared.run_batch(|node, _, _| node.defragment(sizes, shared)) {
            thread::sleep(pause);
        }
        let result = host::allocator();
        shared.run_batch(|node, _, _| node.note_allocator(result));
    }
}

/// Reads the statistics of the last epoch.
fn sparse_sizes() -> Result<SparseSizes> {
    let count = |name: String| -> Result<usize> { name.as_bytes().name().read() };
    let (mut sizes, bins): (_, u32) = (SparseSizes::default(), b"arenas.nbins\0".name().read()?);
    for bin in 0..bins {
        let per_slab: u32 = format!("arenas.bin.{bin}.nregs\0").as_bytes().name().read()?;
        let places = count(format!("stats.arenas.0.bins.{bin}.curslabs\0"))? * per_slab as usize;
        let unused = places.saturating_sub(count(format!("stats.arenas.0.bins.{bin}.curregs\0"))?);
        if unused > per_slab as usize && unused * SPARSE_FROM > places {
            sizes.insert(count(format!("arenas.bin.{bin}.size\0"))?);
        }
    }
    Ok(sizes)
}

/// Returns the bytes of the page that each large allocation has for a random offset, as of the last epoch.
pub(crate) fn padding() -> Result<u64> {
    let page: usize = b"arenas.page\0".name().read()?;
    let made: u64 = b"stats.arenas.0.large.nmalloc\0".name().read()?;
    let freed: u64 = b"stats.arenas.0.large.ndalloc\0".name().read()?;
    Ok(made.saturating_sub(freed) * page as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_allocations_have_padding() {
        let blocks: Vec<Vec<u8>> = (0..500).map(|_| Vec::with_capacity(1 << 19)).collect();
        let allocator = host::allocator();
        assert!((4096 * blocks.len() as u64..allocator.active / 4).contains(&allocator.padding));
    }

    #[test]
    fn class_with_gaps_is_sparse() {
        assert_eq!(tikv_jemalloc_ctl::opt::narenas::read().unwrap(), 1);
        let mut blocks: Vec<Vec<u8>> = (0..20_000).map(|_| vec![1; 700]).collect();
        blocks = blocks.into_iter().step_by(10).collect();
        tikv_jemalloc_ctl::epoch::advance().unwrap();
        let found: SparseSizes = sparse_sizes().unwrap();
        let mut with_it = found;
        with_it.insert(700);
        assert!(found == with_it && found != SparseSizes::ALL && blocks.len() == 2000);
    }
}
