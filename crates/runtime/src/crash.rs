//! Lets a program act once more when it crashes: by a panic, a failed allocation, or a fault of the processor.
#![allow(unsafe_code)]

use std::sync::OnceLock;

const SIGNALS: [libc::c_int; 5] = [libc::SIGABRT, libc::SIGSEGV, libc::SIGBUS, libc::SIGILL, libc::SIGFPE];

/// The action, and the earlier handler of each signal. Rust's reports an overflow of the stack.
static STATE: OnceLock<(fn(), [libc::sigaction; SIGNALS.len()])> = OnceLock::new();

/// Calls `action` in the thread that crashes, and then lets the crash continue. Only the first call counts.
///
/// The action runs in a signal handler, so it must not allocate or take a lock: the crash would hang.
pub fn call_first(action: fn()) {
    // SAFETY: all zeros are a valid `sigaction`, with an empty mask.
    let empty: libc::sigaction = unsafe { std::mem::zeroed() };
    let earlier = SIGNALS.map(|signal| {
        let mut earlier = empty;
        // SAFETY: without a new action, this only writes to `earlier`.
        unsafe { libc::sigaction(signal, std::ptr::null(), &raw mut earlier) };
        earlier
    });
    if STATE.set((action, earlier)).is_ok() {
        let flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
        let own = libc::sigaction { sa_sigaction: handle as *const () as usize, sa_flags: flags, ..empty };
        for signal in SIGNALS {
            // SAFETY: `handle` has the signature that `SA_SIGINFO` requires.
            unsafe { libc::sigaction(signal, &raw const own, std::ptr::null_mut()) };
        }
    }
}

extern "C" fn handle(signal: libc::c_int, info: *mut libc::siginfo_t, _: *mut libc::c_void) {
    let Some((action, earlier)) = STATE.get() else { return };
    action();
    let Some((_, earlier)) = SIGNALS.iter().zip(earlier).find(|(each, _)| **each == signal) else { return };
    // SAFETY: `earlier` is what the kernel has reported for this signal, `info` is its valid argument, and both functions may be
    // called in a signal handler.
    unsafe {
        libc::sigaction(signal, earlier, std::ptr::null_mut());
        // A fault happens again after the return, but a signal that a process has sent does not.
        if (*info).si_code <= 0 {
            libc::raise(signal);
        }
    }
}
