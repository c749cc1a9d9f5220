//! Allocator settings, and the thread that frees large values (lazyfree).

use std::sync::mpsc::{Sender, channel};
use tikv_jemalloc_ctl::background_thread;

/// How long freed pages are kept for reuse, in milliseconds. With jemalloc's default of ten seconds, growing hash
/// tables hold 7 extra bytes per key at a million keys.
const DECAY_MS: isize = 1_000;

/// Returns freed pages to the kernel soon. `background` lets a jemalloc thread do that; otherwise an allocation now and
/// then takes milliseconds for it.
pub(crate) fn tune_allocator(background: bool) -> tikv_jemalloc_ctl::Result<()> {
    crate::jemalloc::set_decay(DECAY_MS)?;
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
