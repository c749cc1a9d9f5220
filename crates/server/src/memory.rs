//! Allocator settings, and the thread that frees large values (lazyfree).

use std::sync::mpsc::{Sender, channel};
use tikv_jemalloc_ctl::{Access, AsName, background_thread};

/// How long freed pages are kept for reuse, in milliseconds. With jemalloc's default of ten seconds, growing hash
/// tables hold 7 extra bytes per key at a million keys.
const DECAY_MS: isize = 1_000;

/// Returns freed pages to the kernel soon. `background` lets a jemalloc thread do that; otherwise an allocation now and
/// then takes milliseconds for it.
pub(crate) fn tune_allocator(background: bool) -> tikv_jemalloc_ctl::Result<()> {
    // Arena 0 exists already; later arenas use the general setting.
    for setting in [&b"arenas.dirty_decay_ms\0"[..], b"arena.0.dirty_decay_ms\0"] {
        setting.name().write(DECAY_MS)?;
    }
    background_thread::write(background)
}

/// Sends values to the lazyfree thread.
pub(crate) struct Garbage {
    sender: Sender<tanist_node::Garbage>,
}

impl Garbage {
    /// Starts the thread, which runs until the process ends.
    pub(crate) fn start() -> std::io::Result<Garbage> {
        let (sender, receiver) = channel();
        std::thread::Builder::new().name("free".into()).spawn(move || {
            for garbage in receiver {
                drop(garbage);
            }
        })?;
        Ok(Garbage { sender })
    }

    /// Frees the value in the background.
    pub(crate) fn free(&self, garbage: tanist_node::Garbage) {
        // If the thread is gone, `send` returns the value and it is dropped here.
        let _ = self.sender.send(garbage);
    }
}

#[cfg(test)]
mod tests {
    use tikv_jemalloc_ctl::{Access, AsName};

    /// Number of regions in a slab of the size class with this many bytes.
    fn regions_per_slab(bytes: usize) -> u32 {
        let read = |bin: u32, what: &str| format!("arenas.bin.{bin}.{what}\0").into_bytes().leak();
        let size = |bin| -> Option<usize> { read(bin, "size").name().read().ok() };
        let bin =
            (0..).find(|&bin| size(bin).expect("a class of this size") == bytes).expect("bins are numbered");
        read(bin, "nregs").name().read().expect("a bin that has a size")
    }

    #[test]
    fn at_least_four_list_nodes_fit_in_a_slab() {
        let page: usize = b"arenas.page\0".name().read().unwrap();
        assert_eq!(regions_per_slab(8192), if page == 64 << 10 { 8 } else { 4 });
    }
}
