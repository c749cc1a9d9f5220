//! A mutex that lets some threads overtake the others.
//!
//! The mutex of the standard library is not fair: a thread with a queue of slow commands takes it again before a waiting one
//! has woken up. So a thread with priority that has waited for [`PATIENCE`] gets the lock next, and the others then leave it
//! alone for a moment, in which it can finish an exchange of several messages. That moment is a fraction of the wait, so the
//! others keep most of the time. As long as no such thread waits, the priority costs one atomic load.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// For so long, a thread with priority competes like any other.
const PATIENCE: Duration = Duration::from_millis(5);
/// After a longer wait, the lock is reserved for this fraction of the wait, within these limits.
const RESERVED_FRACTION: u32 = 32;
const MIN_RESERVED: Duration = Duration::from_micros(500);
const MAX_RESERVED: Duration = Duration::from_millis(50);
/// A thread that gives way sleeps in steps of this length, and at most so often for one lock.
const PAUSE: Duration = Duration::from_micros(200);
const MAX_PAUSES: usize = 300;

thread_local! {
    static HAS_PRIORITY: Cell<bool> = const { Cell::new(false) };
}

/// Gives the calling thread priority.
pub(crate) fn take_priority() {
    HAS_PRIORITY.set(true);
}

pub(crate) struct PriorityLock<T> {
    value: Mutex<T>,
    /// Whether `claims` must be checked.
    is_claimed: AtomicBool,
    claims: Mutex<Claims>,
}

/// The threads with priority that wait for the lock, or have just done so.
#[derive(Debug)]
struct Claims {
    waiting: usize,
    /// Since when none of them has had the lock.
    since: Instant,
    reserved_until: Instant,
}

impl Claims {
    fn new(now: Instant) -> Claims {
        Claims { waiting: 0, since: now, reserved_until: now }
    }

    fn begin(&mut self, now: Instant) {
        if self.waiting == 0 {
            self.since = now;
        }
        self.waiting += 1;
    }

    fn end(&mut self, now: Instant) {
        let waited = now - std::mem::replace(&mut self.since, now);
        self.waiting -= 1;
        if waited >= PATIENCE {
            self.reserved_until = now + (waited / RESERVED_FRACTION).clamp(MIN_RESERVED, MAX_RESERVED);
        }
    }

    fn are_due(&self, now: Instant) -> bool {
        now < self.reserved_until || self.waiting > 0 && now - self.since >= PATIENCE
    }
}

impl<T> PriorityLock<T> {
    pub(crate) fn new(value: T) -> PriorityLock<T> {
        let claims = Mutex::new(Claims::new(Instant::now()));
        PriorityLock { value: Mutex::new(value), is_claimed: AtomicBool::new(false), claims }
    }

    #[inline]
    pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
        let free = self.value.try_lock().ok().filter(|_| !self.is_claimed.load(Ordering::Relaxed));
        free.unwrap_or_else(|| self.wait())
    }

    /// Whether another thread has the lock at this moment.
    #[inline]
    pub(crate) fn is_taken(&self) -> bool {
        self.value.try_lock().is_err()
    }

    /// Whether the calling thread should release the lock for one with priority.
    #[inline]
    pub(crate) fn must_give_way(&self) -> bool {
        self.is_claimed.load(Ordering::Relaxed)
            && !HAS_PRIORITY.get()
            && self.update(|claims, now| claims.are_due(now))
    }

    #[inline(never)]
    fn wait(&self) -> MutexGuard<'_, T> {
        let lock = || self.value.lock().unwrap_or_else(PoisonError::into_inner);
        if HAS_PRIORITY.get() {
            self.update(Claims::begin);
            let guard = lock();
            self.update(Claims::end);
            return guard;
        }
        for _ in 0..MAX_PAUSES {
            let guard = lock();
            if !self.must_give_way() {
                return guard;
            }
            drop(guard);
            std::thread::sleep(PAUSE);
        }
        lock()
    }

    #[cold]
    fn update<R>(&self, change: impl FnOnce(&mut Claims, Instant) -> R) -> R {
        let mut claims = self.claims.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        let result = change(&mut claims, now);
        self.is_claimed.store(claims.waiting > 0 || now < claims.reserved_until, Ordering::Relaxed);
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_wait_reserves_the_lock_and_short_ones_do_not_extend_that() {
        let start = Instant::now();
        let (mut claims, at) = (Claims::new(start), |ms| start + Duration::from_millis(ms));
        claims.begin(at(0));
        assert!(!claims.are_due(at(4)));
        claims.end(at(4));
        assert!(!claims.are_due(at(4)));
        claims.begin(at(80));
        assert!(claims.are_due(at(85)));
        claims.end(at(400));
        for ms in 400..410 {
            claims.begin(at(ms));
            claims.end(at(ms));
            assert!(claims.are_due(at(ms)));
        }
        claims.begin(at(409));
        assert!(!claims.are_due(at(410)));
    }
}
