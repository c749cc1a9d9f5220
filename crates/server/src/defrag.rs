//! The thread that defragments the node's memory, and what it needs of jemalloc.

use crate::shared_node::SharedNode;
use crate::{host, jemalloc};
use std::sync::Arc;
use std::thread::{self, Thread};
use tanist_node::SparseSizes;
use tikv_jemalloc_ctl::Result;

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
    if let Err(why) = jemalloc::disable_thread_cache() {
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
    let mut sizes = SparseSizes::default();
    for bin in jemalloc::bins()? {
        let places = bin.slabs * bin.per_slab;
        let unused = places.saturating_sub(bin.used);
        if unused > bin.per_slab && unused * SPARSE_FROM > places {
            sizes.insert(bin.size);
        }
    }
    Ok(sizes)
}

/// Returns the bytes of the page that each large allocation has for a random offset, as of the last epoch.
pub(crate) fn padding() -> Result<u64> {
    Ok(jemalloc::large_allocations()? * jemalloc::page_size()? as u64)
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
