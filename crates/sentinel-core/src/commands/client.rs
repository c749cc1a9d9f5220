//! `CLIENT`: names, lists and closes connections.

use super::{Call, Done, NOT_A_NUMBER, Outcome};
use crate::clients::Session;
use crate::{Sentinel, SessionId};
use tanist_connection::client::{Library, check_name, on_or_off};
use tanist_connection::{ClientKind, Described, Filters, Flags};
use tanist_resp::{Proto, Reply};
use tanist_types::Mono;

impl Sentinel {
    /// Changes the session of a command, and replies `OK`.
    fn change_session(
        &mut self,
        call: &Call<'_>,
        r: &mut Reply<'_>,
        f: impl FnOnce(&mut Session),
    ) -> Outcome {
        let Some(session) = self.sessions.all.get_mut(&call.session) else { return Ok(Done::Later) };
        f(session);
        r.ok();
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_setname(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        check_name(&call.args[2])?;
        self.change_session(call, r, |s| s.name = call.text(2))
    }

    pub(crate) fn cmd_client_getname(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        match self.sessions.all.get(&call.session) {
            Some(s) if !s.name.is_empty() => r.bulk(s.name.as_bytes()),
            _ => r.null(),
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_setinfo(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let library = Library::parse(&call.args[2], &call.args[3])?;
        self.change_session(call, r, |s| match library {
            Library::Name(_) => s.lib_name = call.text(3),
            Library::Version(_) => s.lib_ver = call.text(3),
        })
    }

    pub(crate) fn cmd_client_id(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.int(i64::try_from(call.session.0).unwrap_or(i64::MAX));
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_info(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if let Some(s) = self.sessions.all.get(&call.session) {
            let line = self.client_line(s);
            r.verbatim(*b"txt", line.as_bytes());
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_list(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let filters = Filters::parse(call.words(2), false, &self.acl.users, 1)?;
        let listed = self.matching(&filters, call.session);
        r.verbatim(*b"txt", listed.map(|s| self.client_line(s)).collect::<String>().as_bytes());
        Ok(Done::Now)
    }

    /// Returns the sessions that match the filters of the session `own`.
    fn matching(&self, filters: &Filters<'_>, own: SessionId) -> impl Iterator<Item = &Session> {
        self.sessions.all.values().filter(move |s| filters.matches(&described(s, self.now.mono), s.id == own))
    }

    pub(crate) fn client_line(&self, s: &Session) -> String {
        let now = self.now.mono;
        let flags = flags(s);
        format!(
            "id={} addr={} laddr={} fd=-1 name={} age={} idle={} flags={flags} capa= db=0 sub={} psub={} ssub=0 multi=-1 \
             watch=0 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r \
             cmd={} user={} redir=-1 resp={} lib-name={} lib-ver={} tot-net-in={} tot-net-out={} tot-cmds={}\n",
            s.id,
            s.remote,
            s.local,
            s.name,
            now.since(s.since).as_secs(),
            now.since(s.last).as_secs(),
            s.channels.len(),
            s.patterns.len(),
            s.last_command,
            String::from_utf8_lossy(&s.user.name),
            if s.proto == Proto::Resp3 { 3 } else { 2 },
            s.lib_name,
            s.lib_ver,
            s.bytes_in,
            s.bytes_out,
            s.commands,
        )
    }

    pub(crate) fn cmd_client_kill(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let old_form = call.args.len() == 3;
        let filters = if old_form {
            Filters::at_address(&call.args[2])
        } else {
            Filters::parse(call.words(2), true, &self.acl.users, 1)?
        };
        let victims = Vec::from_iter(self.matching(&filters, call.session).map(|s| s.id));
        match (old_form, victims.is_empty()) {
            (true, true) => r.error("ERR No such client"),
            (true, false) => r.ok(),
            (false, _) => r.int(victims.len() as i64),
        }
        self.end_sessions(&victims, Some(call.session));
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_reply(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let Some(s) = self.sessions.all.get_mut(&call.session) else { return Ok(Done::Later) };
        if s.reply_mode.change(&call.args[2])? {
            r.ok();
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_no_evict(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let on = on_or_off(&call.args[2])?;
        self.change_session(call, r, |s| s.no_evict = on)
    }

    pub(crate) fn cmd_client_no_touch(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let on = on_or_off(&call.args[2])?;
        self.change_session(call, r, |s| s.no_touch = on)
    }
}

/// Commands about keys: a sentinel has none, so nothing is tracked or blocked.
impl Sentinel {
    pub(crate) fn cmd_client_tracking(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if on_or_off(&call.args[2])? {
            r.error("ERR a sentinel has no keys to track")
        } else {
            r.ok()
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_trackinginfo(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.map(3);
        r.bulk(b"flags");
        r.set(1);
        r.bulk(b"off");
        r.bulk(b"redirect");
        r.int(-1);
        r.bulk(b"prefixes");
        r.array(0);
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_getredir(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.int(-1);
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_caching(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.error(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode \
             enabled",
        );
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_unblock(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if call.args.len() > 3 && !matches!(call.word(3).as_str(), "timeout" | "error") {
            return Err("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR".into());
        }
        call.number(2).ok_or(NOT_A_NUMBER)?;
        r.int(0);
        Ok(Done::Now)
    }
}

fn flags(s: &Session) -> Flags {
    Flags::of(&[(s.subscriptions() > 0, b'P'), (s.no_evict, b'e'), (s.no_touch, b'T')])
}

fn described(s: &Session, now: Mono) -> Described<'_> {
    Described {
        id: s.id.0,
        kind: if s.subscriptions() > 0 { ClientKind::Pubsub } else { ClientKind::Normal },
        user: Some(&s.user.name),
        addr: &s.remote,
        laddr: &s.local,
        name: s.name.as_bytes(),
        lib_name: s.lib_name.as_bytes(),
        lib_version: s.lib_ver.as_bytes(),
        flags: flags(s),
        redirects: false,
        db: 0,
        age: now.since(s.since),
        idle: now.since(s.last),
    }
}
