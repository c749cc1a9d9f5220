//! The memory of the last large command and reply of an I/O thread. The next one uses it again, instead of growing a new
//! buffer step by step, which copies and clears it several times.

use std::cell::Cell;
use std::time::Duration;
use tanist_runtime::KernelTimer;
use tokio::sync::Notify;

/// Larger buffers are freed at once, in bytes.
const MAX_KEPT: usize = 8 << 20;
/// Others are freed after this time.
const LIFETIME: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct LargeBuffers {
    /// All of its bytes are initialised.
    pub(crate) input: Cell<Vec<u8>>,
    /// It is empty.
    pub(crate) reply: Cell<Vec<u8>>,
    is_filled: Notify,
}

impl LargeBuffers {
    pub(crate) fn keep_input(&self, bytes: Vec<u8>) {
        self.keep(&self.input, bytes);
    }

    pub(crate) fn keep_reply(&self, mut bytes: Vec<u8>) {
        bytes.clear();
        self.keep(&self.reply, bytes);
    }

    fn keep(&self, place: &Cell<Vec<u8>>, bytes: Vec<u8>) {
        if bytes.capacity() <= MAX_KEPT {
            place.set(bytes);
            self.is_filled.notify_one();
        }
    }

    /// Frees the buffers from time to time, as long as the thread runs.
    pub(crate) async fn expire(&self, alarm: KernelTimer) {
        loop {
            self.is_filled.notified().await;
            let _ = alarm.after(LIFETIME).await;
            drop((self.input.take(), self.reply.take()));
        }
    }
}
