//! Runs the compact encodings with a checking allocator: each block is freed with the layout of its
//! allocation, and nothing is written after its end. It also shows whether streams count their memory.
#![allow(unsafe_code)]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::Cell;
use std::sync::atomic::{AtomicUsize, Ordering};
use tanist_collections::{Collection as _, IdWindow, IntSet, Listpack, Side, Stream, StreamId, size_class};

/// Allocator that stores the size before each block and a pattern after it.
struct CheckingAllocator;

/// Bytes before and after each block; also the alignment of blocks.
const GUARD: usize = 256;
const PATTERN: u8 = 0xa5;
static WRONG_LAYOUTS: AtomicUsize = AtomicUsize::new(0);
static OVERRUNS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// The size classes that this thread has allocated, minus those that it has freed.
    static BALANCE: Cell<usize> = const { Cell::new(0) };
}

fn padded(layout: Layout) -> Layout {
    assert!(layout.align() <= GUARD);
    Layout::from_size_align(layout.size() + 2 * GUARD, GUARD).expect("a valid size with guards")
}

// SAFETY: blocks lie between guards in blocks of the system allocator, with at least the requested alignment.
unsafe impl GlobalAlloc for CheckingAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        BALANCE.set(BALANCE.get().wrapping_add(size_class(layout.size())));
        // SAFETY: the padded layout fits the guards and the block.
        unsafe {
            let block = System.alloc(padded(layout));
            if block.is_null() {
                return block;
            }
            block.cast::<usize>().write(layout.size());
            block.add(GUARD + layout.size()).write_bytes(PATTERN, GUARD);
            block.add(GUARD)
        }
    }

    unsafe fn dealloc(&self, ptr: *mut u8, layout: Layout) {
        BALANCE.set(BALANCE.get().wrapping_sub(size_class(layout.size())));
        // SAFETY: the block is from `alloc`, so it has guards; it is freed with the layout of its allocation.
        unsafe {
            let block = ptr.sub(GUARD);
            let size = block.cast::<usize>().read();
            WRONG_LAYOUTS.fetch_add(usize::from(size != layout.size()), Ordering::Relaxed);
            let after = std::slice::from_raw_parts(ptr.add(size), GUARD);
            OVERRUNS.fetch_add(usize::from(after.iter().any(|&byte| byte != PATTERN)), Ordering::Relaxed);
            System.dealloc(block, padded(Layout::from_size_align_unchecked(size, layout.align())));
        }
    }
}

#[global_allocator]
static ALLOCATOR: CheckingAllocator = CheckingAllocator;

fn assert_sound() {
    let (layouts, overruns) = (WRONG_LAYOUTS.load(Ordering::Relaxed), OVERRUNS.load(Ordering::Relaxed));
    assert_eq!((layouts, overruns), (0, 0), "wrong layouts, overruns");
}

#[test]
fn listpacks_stay_within_their_size_class() {
    for len in 0..200 {
        let text = vec![b'x'; len];
        let mut pack = Listpack::new();
        for n in 0..40 {
            pack.push_back(&text).unwrap();
            pack.push_front(n).unwrap();
            let middle = pack.seek(n as isize).unwrap();
            pack.insert_pair(middle, Side::After, &text, n * 1_000).unwrap();
            drop(pack.clone());
        }
        let mut tail = pack.split_at(pack.seek(60).unwrap());
        tail.append(&pack).unwrap();
        while let Some(first) = tail.first() {
            tail.replace(first, -1).unwrap();
            tail.remove(first);
            if let Some(last) = pack.last() {
                pack.remove(last);
            }
        }
        // Empty: header and end byte.
        assert_eq!((tail.bytes(), tail.allocated()), (7, 8));
    }
    assert_sound();
}

#[test]
fn intsets_stay_within_their_size_class() {
    for shift in [0, 12, 40] {
        let mut set = IntSet::new();
        for n in 0..500 {
            set.insert((n * 7 % 500) << shift);
            set.insert(-n);
        }
        drop(set.clone());
        for n in -499..500i64 {
            set.remove(n);
            set.remove(n << shift);
        }
        assert_eq!((set.len(), set.allocated()), (0, 8));
    }
    assert_sound();
}

#[test]
fn streams_count_their_groups_and_producers() {
    for shape in
        [(1, 1, 1, 4), (1, 1, 1, 900), (1, 1, 2000, 4), (1, 40, 40, 4), (3, 5, 30, 36), (50, 2, 3, 4)]
    {
        let (groups, consumers, pending, width) = shape;
        let (before, mut stream) = (BALANCE.get(), Stream::default());
        let check = |stream: &Stream, step| {
            let ratio = stream.allocated() as f64 / BALANCE.get().wrapping_sub(before) as f64;
            assert!((0.75..1.35).contains(&ratio), "{shape:?} after {step}: {ratio}");
        };
        let name = |number: u64| format!("{number:width$}").into_bytes();
        let ids = || (0..pending).map(|ms| StreamId { ms, seq: 1 });
        for number in 0..groups {
            let mut group = stream.groups_mut().get_or_insert(&name(number), Default::default());
            (0..consumers).for_each(|number| _ = group.add_consumer(&name(number), 0));
            ids().for_each(|id| group.deliver(id, (id.ms % consumers) as usize, 1, 1));
        }
        check(&stream, "deliveries");
        stream.groups_mut().change_each(|_, group| ids().for_each(|id| group.release(id, 1)));
        check(&stream, "releases");
        stream.groups_mut().change_each(|_, group| ids().for_each(|id| _ = group.acknowledge(id)));
        check(&stream, "acknowledgements");
        for id in ids() {
            stream.producers_mut(IdWindow::MAX).record(&name(id.ms % consumers), &name(id.ms), id, 0);
        }
        check(&stream, "idempotent ids");
    }
}
