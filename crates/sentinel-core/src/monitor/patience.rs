//! Makes the detection of a silent primary slower while it keeps being wrong, as on an overloaded host.

use std::time::Duration;
use tanist_types::Mono;

/// A silence is tolerated for at most this many times `silent-after-milliseconds`.
const MAX_FACTOR: u32 = 4;
/// The configured time applies again after this long without a needless verdict.
const MEMORY: Duration = Duration::from_secs(600);

/// The recent verdicts that more patience would have avoided.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Patience {
    needless: u32,
    until: Mono,
}

impl Patience {
    /// Returns how long a primary may be silent. A single needless verdict, as in a drill, changes nothing.
    pub(crate) fn stretch(self, silent_after: Duration) -> Duration {
        silent_after * 2_u32.saturating_pow(self.needless.saturating_sub(1)).min(MAX_FACTOR)
    }

    /// Records that a process has replied this long after it was found silent. Returns whether that has raised the patience.
    pub(crate) fn note_return(&mut self, delay: Duration, silent_after: Duration, now: Mono) -> bool {
        let before = self.stretch(silent_after);
        if before + delay < silent_after * MAX_FACTOR {
            *self = Patience { needless: self.needless + 1, until: now + MEMORY };
        }
        self.stretch(silent_after) > before
    }

    pub(crate) fn expire(&mut self, now: Mono) {
        if now >= self.until {
            *self = Patience::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patience_grows_with_brief_silences_and_ends_later() {
        let (mut patience, ms) = (Patience::default(), Duration::from_millis);
        let times = [100, 5000, 100, 100, 100].map(|delay| {
            patience.note_return(ms(delay), ms(300), Mono::ZERO);
            patience.expire(Mono::ZERO + MEMORY / 2);
            patience.stretch(ms(300))
        });
        assert_eq!(times, [300, 300, 600, 1200, 1200].map(ms));
        patience.expire(Mono::ZERO + MEMORY);
        assert_eq!(patience.stretch(ms(300)), ms(300));
    }
}
