//! The channels with recent messages that the log with the channels of proxies lacks, because another shard has published them.
//!
//! PS31: every node gets them on the bus. So the node on which a subscriber continues can find that it may have missed one.

use crate::clients::pubsub::{Subscription, covers};
use crate::proxied::subscribers::Topic;
use std::collections::BTreeSet;
use std::ops::Bound;
use tanist_protocol::session::HOLD;
use tanist_types::Mono;

/// With more bytes of names in one period, all channels count.
const MAX_BYTES: usize = 4 << 20;
/// Approximate memory of a channel in addition to its name.
const OVERHEAD: usize = 40;

/// The channels of one period of [`HOLD`].
#[derive(Debug, Default)]
struct Period {
    number: u64,
    channels: BTreeSet<Box<[u8]>>,
    bytes: usize,
}

impl Period {
    fn has(&self, (kind, name): Topic<'_>) -> bool {
        let literal = name.split(|byte| b"*?[\\".contains(byte)).next().unwrap_or_default();
        let from = self.channels.range::<[u8], _>((Bound::Included(literal), Bound::Unbounded));
        match kind {
            Subscription::Shard => false,
            _ if self.bytes > MAX_BYTES => true,
            Subscription::Channel => self.channels.contains(name),
            Subscription::Pattern => from.take_while(|it| it.starts_with(literal)).any(|it| covers(name, it)),
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct UnloggedChannels {
    /// Nothing is recorded unless a proxy has asked for the map lately.
    needed_until: Mono,
    /// The last two, at the indexes of their parity.
    periods: [Period; 2],
}

impl UnloggedChannels {
    pub(crate) fn note_proxy(&mut self, now: Mono) {
        self.needed_until = now + HOLD;
    }

    /// Records a message.
    pub(crate) fn note(&mut self, channel: &[u8], now: Mono) {
        if now >= self.needed_until {
            return;
        }
        let number = period_of(now);
        let period = &mut self.periods[number as usize % 2];
        if period.number != number {
            *period = Period { number, ..Period::default() };
        }
        if period.bytes <= MAX_BYTES && !period.channels.contains(channel) {
            period.bytes += channel.len() + OVERHEAD;
            period.channels.insert(channel.into());
        }
    }

    /// Returns whether a subscription has had such a message within [`HOLD`], or up to twice as long.
    pub(crate) fn concern(&self, topic: Topic<'_>, now: Mono) -> bool {
        self.periods.iter().any(|period| period.number + 1 >= period_of(now) && period.has(topic))
    }
}

fn period_of(now: Mono) -> u64 {
    now.millis() / HOLD.as_millis() as u64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_concerns_its_channel_and_patterns_for_at_least_the_hold_time() {
        let (mut all, at) = (UnloggedChannels::default(), |second: u64| Mono::from_millis(1000 * second));
        all.note(b"before", at(1));
        all.note_proxy(at(2));
        all.note(b"news", at(29));
        let concerns = |kind, name: &str, second| all.concern((kind, name.as_bytes()), at(second));
        assert!(concerns(Subscription::Channel, "news", 59) && !concerns(Subscription::Channel, "news", 60));
        assert!(!concerns(Subscription::Channel, "before", 30) && !concerns(Subscription::Shard, "news", 30));
        let patterns = ["n*s", "*s", "n*x", "b*"].map(|pattern| concerns(Subscription::Pattern, pattern, 30));
        assert_eq!(patterns, [true, true, false, false]);
    }
}
