//! The buffer in which an I/O thread encodes replies. A large one is kept for a short time, so that the next large reply
//! need not grow a new one step by step.

use std::cell::Cell;
use std::time::Duration;
use tanist_runtime::KernelTimer;
use tokio::sync::Notify;

/// Larger buffers are kept only for [`LIFETIME`], in bytes.
const MAX_SMALL: usize = 256 * 1024;
/// Larger ones are freed at once, in bytes.
const MAX_KEPT: usize = 8 << 20;
const LIFETIME: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct ReplyBuffer {
    /// It is empty.
    bytes: Cell<Vec<u8>>,
    is_large: Notify,
}

impl ReplyBuffer {
    /// Takes the buffer; it is empty.
    pub(crate) fn take(&self) -> Vec<u8> {
        self.bytes.take()
    }

    pub(crate) fn put_back(&self, mut bytes: Vec<u8>) {
        bytes.clear();
        if bytes.capacity() > MAX_SMALL {
            self.is_large.notify_one();
        }
        if bytes.capacity() <= MAX_KEPT {
            self.bytes.set(bytes);
        }
    }

    /// Frees a large buffer from time to time, as long as the thread runs.
    pub(crate) async fn expire(&self, alarm: KernelTimer) {
        loop {
            self.is_large.notified().await;
            let _ = alarm.after(LIFETIME).await;
            self.bytes
                .set(Some(self.take()).filter(|bytes| bytes.capacity() <= MAX_SMALL).unwrap_or_default());
        }
    }
}
