//! The metrics of `tanist proxy`.

use crate::text::{Text, counter, gauge};
use std::collections::BTreeMap;

/// What a proxy counts.
#[derive(Clone, Debug, Default)]
pub struct ProxyCounts {
    /// Open connections of clients.
    pub clients: usize,
    /// Those of them that have no session.
    pub plain: usize,
    /// Those that wait for a primary.
    pub held: usize,
    /// Bytes of requests and replies in memory.
    pub buffered: usize,
    /// How often a session has continued on a new connection.
    pub resumed: usize,
    /// Replies that have arrived after their client had stopped waiting.
    pub abandoned: usize,
    /// Sessions that could not continue, by reason.
    pub closed: BTreeMap<&'static str, usize>,
    /// Whether the sentinels name a primary.
    pub has_primary: bool,
    /// Sentinels of the group that reply.
    pub sentinels: usize,
}

/// Returns the page of a proxy.
#[must_use]
pub fn proxy(counts: &ProxyCounts) -> String {
    let mut text = Text::default();
    for (metric, value) in [
        (
            gauge("tanist_proxy_primary_known", "Whether the sentinels name a primary"),
            counts.has_primary.into(),
        ),
        (
            gauge("tanist_proxy_sentinels", "Sentinels of the group that have recently replied"),
            counts.sentinels,
        ),
        (gauge("tanist_proxy_clients", "Open connections of clients"), counts.clients),
        (
            gauge("tanist_proxy_plain_clients", "Connections without a session, which a failover closes"),
            counts.plain,
        ),
        (gauge("tanist_proxy_held_clients", "Clients that wait for a primary"), counts.held),
        (gauge("tanist_proxy_buffered_bytes", "Requests and replies in memory"), counts.buffered),
        (
            counter("tanist_proxy_resumed_total", "Sessions that have continued on a new connection"),
            counts.resumed,
        ),
        (
            counter(
                "tanist_proxy_abandoned_replies_total",
                "Commands that have run although their client had stopped waiting",
            ),
            counts.abandoned,
        ),
    ] {
        text.put(metric, &[], value);
    }
    for (reason, count) in &counts.closed {
        text.put(
            counter("tanist_proxy_closed_total", "Sessions that could not continue"),
            &[("reason", reason)],
            count,
        );
    }
    text.finish()
}
