//! Subscriptions to events, and hello messages of other sentinels.

use super::{Call, Done, Outcome};
use crate::Sentinel;
use crate::clients::Session;
use crate::peers::parse_hello;
use crate::removals::EXCLUDED;
use std::collections::BTreeSet;
use tanist_connection::subscriber::confirm;
use tanist_protocol::HELLO_CHANNEL;
use tanist_resp::Reply;

#[derive(Clone, Copy)]
enum Kind {
    Channel,
    Pattern,
}

impl Kind {
    /// Returns a session's subscriptions of this kind.
    fn names(self, s: &mut Session) -> &mut BTreeSet<Vec<u8>> {
        match self {
            Kind::Channel => &mut s.channels,
            Kind::Pattern => &mut s.patterns,
        }
    }
}

impl Sentinel {
    pub(crate) fn cmd_subscribe(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        self.subscribe(call, r, Kind::Channel, "subscribe")
    }

    pub(crate) fn cmd_psubscribe(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        self.subscribe(call, r, Kind::Pattern, "psubscribe")
    }

    pub(crate) fn cmd_unsubscribe(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        self.unsubscribe(call, r, Kind::Channel, "unsubscribe")
    }

    pub(crate) fn cmd_punsubscribe(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        self.unsubscribe(call, r, Kind::Pattern, "punsubscribe")
    }

    fn subscribe(&mut self, call: &Call<'_>, r: &mut Reply<'_>, kind: Kind, word: &str) -> Outcome {
        let Some(s) = self.sessions.all.get_mut(&call.session) else { return Ok(Done::Later) };
        for name in &call.args[1..] {
            kind.names(s).insert(name.clone());
            confirm(word, Some(name), s.subscriptions(), r);
        }
        Ok(Done::Now)
    }

    fn unsubscribe(&mut self, call: &Call<'_>, r: &mut Reply<'_>, kind: Kind, word: &str) -> Outcome {
        let Some(s) = self.sessions.all.get_mut(&call.session) else { return Ok(Done::Later) };
        let all: Vec<Vec<u8>> = kind.names(s).iter().cloned().collect();
        let names = if call.args.len() > 1 { call.args[1..].to_vec() } else { all };
        if names.is_empty() {
            confirm(word, None, s.subscriptions(), r);
        }
        for name in &names {
            kind.names(s).remove(name);
            confirm(word, Some(name), s.subscriptions(), r);
        }
        Ok(Done::Now)
    }

    /// Handles a hello that another sentinel sends directly.
    pub(crate) fn cmd_publish(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if call.args[1] != HELLO_CHANNEL.as_bytes() {
            return Err("ERR Only HELLO messages are accepted by Sentinel instances.".into());
        }
        if let Some(hello) = parse_hello(&call.args[2])
            && let Some(g) = self.group_named(&hello.group)
        {
            if g.excludes(hello.run_id) {
                return Err(EXCLUDED.into());
            }
            self.with_group(g.id, |s, g| s.hello_received(g, hello));
        }
        r.int(1);
        Ok(Done::Now)
    }
}
