//! RM3: sends a removed node the removals of its group, however late it can be reached.
//!
//! A primary that was only cut off never contacts the group, and its own sentinels may be gone. So each sentinel keeps trying every
//! excluded address, until a member has it again. Another server may have that address by then, and a removed host must not get a
//! later password, so the sentinel never logs in there. It sends the key of the removed node (RM6), which stops no other server,
//! and stays valid if the group gets a new id. Without a valid key, it sends the removals if `TANIST PROBE` shows the id of the group.
//! Only a node without a password accepts those.

use crate::group::Group;
use crate::links::{Addr, Awaiting, Link, LinkRole, connect_timeout};
use crate::{Level, Sentinel, timing};
use std::collections::BTreeMap;
use tanist_protocol::{Address, RemovalState, Removed, Request};
use tanist_resp::Value;
use tanist_types::{Mono, RunId};

/// Id of an excluded address within its group.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub(crate) struct NoticeIx(u32);

/// The attempts to reach one excluded address.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Notice {
    pub(crate) addr: Addr,
    pub(crate) link: Link,
    /// When the node there has last refused to stop.
    refused_at: Option<Mono>,
}

/// The excluded addresses of a group.
pub(crate) type Notices = BTreeMap<NoticeIx, Notice>;

impl Notice {
    /// Returns when the next attempt begins.
    pub(crate) fn opens_at(&self) -> Option<Mono> {
        self.link.attempt_at().map(|at| at + timing::NOTICE_PERIOD)
    }

    fn is_refused(&self, now: Mono) -> bool {
        self.refused_at.is_some_and(|at| now.since(at) < timing::NOTICE_REFUSAL_TTL)
    }

    /// Returns when the running attempt is cancelled.
    pub(crate) fn ends_at(&self, g: &Group) -> Option<Mono> {
        let opening = self.link.opening_since().map(|since| since + connect_timeout(g));
        opening.or(self.link.up_since().map(|since| since + timing::NOTICE_TIMEOUT))
    }
}

impl Group {
    /// Returns the excluded addresses whose nodes refuse to stop, separated by commas, or `None` if there are none.
    pub(crate) fn refused_notices(&self, now: Mono) -> Option<String> {
        let refused = self.notices.values().filter(|notice| notice.is_refused(now));
        let all = Vec::from_iter(refused.map(|notice| notice.addr.name(true)));
        (!all.is_empty()).then(|| all.join(","))
    }
}

/// Returns the request that asks a server whether it has the id of the group.
fn probe(g: &Group) -> (Request, Awaiting) {
    let id = g.logged_removals().map(|(group, _)| RunId::from_bytes(*group.as_bytes()));
    (Request::Probe(id), Awaiting::Probe)
}

/// Returns whether this error shows that a server lacks a request that needs no login.
fn is_unsupported(error: &str) -> bool {
    error.starts_with("ERR unknown") || error.starts_with("NOAUTH")
}

impl Sentinel {
    /// Begins and ends the attempts. Only removals in the log count: the copy of a sentinel that was down may lack a return.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn update_notices(&mut self, g: &mut Group) {
        let is_logged = |subject| g.logged_removals().is_some_and(|(_, logged)| logged.excludes(subject));
        let address = |(subject, state)| match (subject, state) {
            (&Removed::Address(ref host, port), RemovalState::Excluded) if is_logged(subject) => {
                Some(Addr::new(host, port))
            }
            _ => None,
        };
        let all = g.removals.all().into_iter().filter_map(address);
        let wanted: Vec<Addr> = all.filter(|addr| g.node_at(addr).is_none()).collect();
        for (_, notice) in g.notices.extract_if(.., |_, notice| !wanted.contains(&notice.addr)) {
            self.close_link(&notice.link);
        }
        for addr in wanted {
            if g.notices.values().all(|notice| notice.addr != addr) {
                let ix = NoticeIx(g.notices.last_key_value().map_or(0, |(last, _)| last.0 + 1));
                g.notices.insert(ix, Notice { addr, link: Link::new(self.now.mono), refused_at: None });
            }
        }
    }

    /// Begins an attempt with the key, or else with the request for the id of the group.
    pub(crate) fn notice_connected(&mut self, g: &mut Group, ix: NoticeIx) {
        let at = g.notices.get(&ix).and_then(|notice| Removed::at(notice.addr.host(), notice.addr.port()));
        let first = match at.and_then(|subject| g.removals.key(&subject)) {
            Some(key) => (Request::Dismiss(key, self.senders(g)), Awaiting::Dismiss),
            None => probe(g),
        };
        self.continue_notice(g, ix, Some(first));
    }

    /// Handles a reply from an excluded address. Each error is reported, unless it shows another server or an outdated key.
    pub(crate) fn notice_replied(&mut self, g: &mut Group, ix: NoticeIx, what: Awaiting, reply: &Value) {
        let Some(at) = g.notices.get(&ix).map(|notice| notice.addr.announced(true)) else { return };
        let next = match (what, reply.as_error().map(String::from_utf8_lossy)) {
            (Awaiting::Dismiss, Some(error)) if error.starts_with("WRONGPASS") || is_unsupported(&error) => {
                Some(probe(g))
            }
            (Awaiting::Probe, None) if reply.as_int() == Some(1) => {
                self.notice(g, Some(at)).map(|request| (request, Awaiting::Notice))
            }
            (Awaiting::Probe, Some(error)) if is_unsupported(&error) => None,
            (_, Some(error)) => {
                self.notice_refused(g, ix, &at, &error);
                None
            }
            (_, None) => None,
        };
        self.continue_notice(g, ix, next);
    }

    /// Sends the next request of an attempt, or ends it.
    fn continue_notice(&mut self, g: &mut Group, ix: NoticeIx, next: Option<(Request, Awaiting)>) {
        match next.zip(g.notices.get_mut(&ix)) {
            Some(((request, what), notice)) => _ = self.request(&mut notice.link, &request, what),
            None => self.drop_link(g, LinkRole::Notice(ix)),
        }
    }

    fn notice_refused(&mut self, g: &mut Group, ix: NoticeIx, at: &Address, error: &str) {
        let Some(notice) = g.notices.get_mut(&ix) else { return };
        let is_new = !notice.is_refused(self.now.mono);
        notice.refused_at = Some(self.now.mono);
        if is_new {
            let line = format!(
                "A server runs at the removed address {at}, and refuses to stop serving: {error}. If it is a primary of {}, \
                 stop the side whose writes you do not need, and join its hosts to the other one",
                g.name
            );
            self.log(Level::Warning, line);
        }
    }
}
