//! RM3: sends a removed node the removals of its group, however late it can be reached.
//!
//! A primary that was only cut off never contacts the group, and its own sentinels may be gone. So each sentinel keeps trying every
//! excluded address, until a member has it again. Another server may have that address by then, so the sentinel logs in only after
//! `TANIST PROBE` has shown the id of the group, and the node decides whether the removals mean it.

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
    /// The last error of the node there, which has been logged.
    refusal: Option<String>,
}

/// The excluded addresses of a group.
pub(crate) type Notices = BTreeMap<NoticeIx, Notice>;

impl Notice {
    /// Returns when the next attempt begins.
    pub(crate) fn opens_at(&self) -> Option<Mono> {
        self.link.attempt_at().map(|at| at + timing::NOTICE_PERIOD)
    }

    /// Returns when the running attempt is cancelled.
    pub(crate) fn ends_at(&self, g: &Group) -> Option<Mono> {
        let opening = self.link.opening_since().map(|since| since + connect_timeout(g));
        opening.or(self.link.up_since().map(|since| since + timing::NOTICE_TIMEOUT))
    }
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
                g.notices.insert(ix, Notice { addr, link: Link::new(self.now.mono), refusal: None });
            }
        }
    }

    /// Asks the server at an excluded address whether it has the id of the group.
    pub(crate) fn notice_connected(&mut self, g: &mut Group, ix: NoticeIx) {
        let id = g.logged_removals().map(|(group, _)| RunId::from_bytes(*group.as_bytes()));
        if let Some(notice) = g.notices.get_mut(&ix) {
            self.request(&mut notice.link, &Request::Probe(id), Awaiting::Probe);
        }
    }

    /// Handles a reply from an excluded address.
    pub(crate) fn notice_replied(&mut self, g: &mut Group, ix: NoticeIx, what: Awaiting, reply: &Value) {
        let Some(at) = g.notices.get(&ix).map(|notice| notice.addr.announced(true)) else { return };
        match what {
            Awaiting::Probe if reply.as_int() == Some(1) => {
                self.send_handshake(g, LinkRole::Notice(ix), "cmd");
                if let Some((request, notice)) = self.notice(g, Some(at)).zip(g.notices.get_mut(&ix)) {
                    self.request(&mut notice.link, &request, Awaiting::Notice);
                }
            }
            Awaiting::Probe => self.drop_link(g, LinkRole::Notice(ix)),
            Awaiting::Notice => {
                self.log_refused_notice(g, ix, &at, reply);
                self.drop_link(g, LinkRole::Notice(ix));
            }
            _ => {}
        }
    }

    fn log_refused_notice(&mut self, g: &mut Group, ix: NoticeIx, at: &Address, reply: &Value) {
        let error = reply.as_error().map(|error| String::from_utf8_lossy(error).into_owned());
        let Some(notice) = g.notices.get_mut(&ix).filter(|notice| notice.refusal != error) else { return };
        notice.refusal.clone_from(&error);
        if let Some(error) = error {
            let line = format!(
                "A node of {} runs at the removed address {at}, and refuses to stop serving: {error}. If it is a primary, \
                 stop the side whose writes you do not need, and join its hosts to the other one",
                g.name
            );
            self.log(Level::Warning, line);
        }
    }
}
