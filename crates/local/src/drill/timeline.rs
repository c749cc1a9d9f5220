//! Computes the times after the fault from events and acknowledged writes.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::ops::Range;
use std::time::{Duration, Instant};

use tanist_admin::output::ms;

use crate::clients::events::Event;
use crate::clients::writers::{WriterRecord, longest_gap};

/// Times after the fault in milliseconds; `None` if it did not happen.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Timeline {
    /// First `+sdown` of the primary on any sentinel.
    pub sdown: Option<f64>,
    /// First `+odown`.
    pub odown: Option<f64>,
    /// First `+elected-leader`.
    pub elected: Option<f64>,
    /// First `+promoted-slave`.
    pub promoted: Option<f64>,
    /// The new primary reports its role (`ROLE`, polled every few milliseconds).
    pub role: Option<f64>,
    /// First `+switch-master`.
    pub switched: Option<f64>,
    /// `+switch-master` on the last sentinel.
    pub switched_all: Option<f64>,
    /// First write acknowledged by the new primary.
    pub first_ack: Option<f64>,
    /// Maximum time without an acknowledged write, from the last one before the fault until the writers end.
    pub gap: f64,
    /// The old primary was started again, or continued.
    pub returned: Option<f64>,
    /// The drill sent `ACCEPT-LOSS`, because the group waited for an operator after an outage.
    pub loss_accepted: Option<f64>,
    /// The old primary was a replica in sync again.
    pub rejoined: Option<f64>,
}

/// Milliseconds from `fault` to `at`.
pub fn after(fault: Instant, at: Instant) -> f64 {
    at.saturating_duration_since(fault).as_secs_f64() * 1e3
}

impl Timeline {
    /// Reads the times from the events of this many `sentinels`.
    pub fn read_events(&mut self, events: &[Event], name: &str, fault: Instant, sentinels: usize) {
        let events: Vec<&Event> = events.iter().filter(|e| e.at >= fault).collect();
        let first = |channel: &str| {
            events.iter().find(|e| e.channel == channel && e.about_primary(name)).map(|e| after(fault, e.at))
        };
        self.sdown = first("+sdown");
        self.odown = first("+odown");
        self.elected = first("+elected-leader");
        // The event is about a replica, so the group's name follows the `@`.
        let promoted =
            |e: &&&Event| e.channel == "+promoted-slave" && e.payload.contains(&format!(" @ {name} "));
        self.promoted = events.iter().find(promoted).map(|e| after(fault, e.at));
        let mut announced_by = BTreeSet::new();
        for event in events.iter().filter(|e| e.switched_to(name).is_some()) {
            let at = after(fault, event.at);
            self.switched.get_or_insert(at);
            if announced_by.insert(event.sentinel) && announced_by.len() == sentinels {
                self.switched_all = Some(at);
            }
        }
    }

    /// Reads the times from the writers' records. `span` lasts from the fault until their end.
    pub fn read_writers(&mut self, logs: &[WriterRecord], span: Range<Duration>, new_primary: SocketAddr) {
        let fault = span.start;
        let first_acks = logs.iter().flat_map(|l| &l.first_acks);
        let first_acks =
            first_acks.filter(|(at, addr)| *addr == new_primary && *at > fault).map(|(at, _)| *at);
        self.first_ack = first_acks.min().map(|at| ms(at - fault));
        self.gap = ms(longest_gap(logs, span).length);
    }
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    fn event(start: Instant, ms: u64, sentinel: usize, channel: &str, payload: &str) -> Event {
        Event {
            at: start + Duration::from_millis(ms),
            wall: SystemTime::now(),
            sentinel,
            channel: channel.into(),
            payload: payload.into(),
        }
    }

    #[test]
    fn failover_steps_are_read_from_events() {
        let start = Instant::now();
        let fault = start + Duration::from_millis(100);
        let events = [
            event(start, 50, 0, "+sdown", "master g 127.0.0.1 1"),
            event(start, 110, 0, "+sdown", "slave 127.0.0.1:2 127.0.0.1 2 @ g 127.0.0.1 1"),
            event(start, 120, 0, "+sdown", "master g 127.0.0.1 1"),
            event(start, 125, 1, "+sdown", "master g 127.0.0.1 1"),
            event(start, 130, 1, "+odown", "master g 127.0.0.1 1 #quorum 2/2"),
            event(start, 140, 1, "+elected-leader", "master g 127.0.0.1 1"),
            event(start, 150, 1, "+promoted-slave", "slave 127.0.0.1:2 127.0.0.1 2 @ g 127.0.0.1 1"),
            event(start, 160, 1, "+switch-master", "g 127.0.0.1 1 127.0.0.1 2"),
            event(start, 170, 0, "+switch-master", "g 127.0.0.1 1 127.0.0.1 2"),
            event(start, 175, 0, "+switch-master", "g 127.0.0.1 1 127.0.0.1 2"),
        ];
        let mut t = Timeline::default();
        t.read_events(&events, "g", fault, 3);
        assert_eq!((t.sdown, t.odown, t.elected), (Some(20.0), Some(30.0), Some(40.0)));
        assert_eq!((t.promoted, t.switched, t.switched_all), (Some(50.0), Some(60.0), None));
        t.read_events(&events, "g", fault, 2);
        assert_eq!(t.switched_all, Some(70.0), "the first event of the second sentinel");
    }

    #[test]
    fn write_gap_covers_all_writers() {
        let ms = Duration::from_millis;
        let log = |acks: &[u64], first: (u64, &str)| WriterRecord {
            acks: acks.iter().map(|a| ms(*a)).collect(),
            first_acks: vec![(ms(first.0), first.1.parse().unwrap())],
            ..WriterRecord::default()
        };
        let logs = [
            log(&[0, 500, 1000, 1010, 1400], (1400, "127.0.0.1:2")),
            log(&[1005, 1300], (1300, "127.0.0.1:1")),
        ];
        let mut t = Timeline::default();
        t.read_writers(&logs, ms(1000)..ms(1400), "127.0.0.1:2".parse().unwrap());
        assert_eq!(t.gap, 290.0, "gaps before the fault do not count");
        assert_eq!(t.first_ack, Some(400.0));
    }
}
