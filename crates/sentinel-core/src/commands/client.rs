//! `CLIENT`: names, lists and closes connections.

use super::{Call, Done, NOT_A_NUMBER, Outcome, SYNTAX};
use crate::clients::{ReplyMode, Session};
use crate::{Sentinel, SessionId};
use tanist_acl::Users;
use tanist_resp::{Proto, Reply};
use tanist_types::Mono;

/// Checks that a value is allowed in a line of `CLIENT LIST`. `what` names it in the error.
pub(super) fn check_plain(value: &str, what: &str) -> Result<(), String> {
    let is_plain = value.bytes().all(|b| b.is_ascii_graphic());
    is_plain.then_some(()).ok_or(format!("ERR {what} cannot contain spaces, newlines or special characters."))
}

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
        check_plain(&call.text(2), "Client names")?;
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
        let (field, value) = (call.word(2), call.text(3));
        if !matches!(field.as_str(), "lib-name" | "lib-ver") {
            return Err(format!("ERR Unrecognized option '{}'", call.text(2)));
        }
        check_plain(&value, &field)?;
        self.change_session(
            call,
            r,
            |s| if field == "lib-name" { s.lib_name = value } else { s.lib_ver = value },
        )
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
        let mut filter = Filter::default();
        match (call.args.len(), call.word(2).as_str()) {
            (2, _) => {}
            // Only `CLIENT KILL` has this type.
            (4, "type") if call.word(3) == "primary" => return Err(unknown_type(&call.text(3))),
            (4, "type" | "user") => {
                filter = Filter { skip_me: false, ..Filter::parse(call, &self.acl.users)? }
            }
            (n, "id") if n > 3 => {
                let ids: Option<Vec<i64>> = (3..n).map(|i| call.number(i)).collect();
                filter.ids = ids
                    .ok_or("ERR Invalid client ID")?
                    .into_iter()
                    .map(session_id)
                    .collect::<Result<_, _>>()?;
            }
            _ => return Err(SYNTAX.into()),
        }
        let listed = self.sessions.all.values().filter(|s| filter.fits(s, call.session, self.now.mono));
        r.verbatim(*b"txt", listed.map(|s| self.client_line(s)).collect::<String>().as_bytes());
        Ok(Done::Now)
    }

    pub(crate) fn client_line(&self, s: &Session) -> String {
        let now = self.now.mono;
        let flags = match (kind_of(s), s.no_evict, s.no_touch) {
            ("pubsub", ..) => "P",
            (_, true, _) => "e",
            (_, _, true) => "T",
            _ => "N",
        };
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
        let filter = if old_form {
            Filter { addr: Some(call.text(2)), skip_me: false, ..Filter::default() }
        } else {
            Filter::parse(call, &self.acl.users)?
        };
        let victims = self.sessions.all.values().filter(|s| filter.fits(s, call.session, self.now.mono));
        let victims: Vec<SessionId> = victims.map(|s| s.id).collect();
        match (old_form, victims.is_empty()) {
            (true, true) => r.error("ERR No such client"),
            (true, false) => r.ok(),
            (false, _) => r.int(victims.len() as i64),
        }
        self.end_sessions(&victims, Some(call.session));
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_reply(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let quiet = match call.word(2).as_str() {
            "on" => ReplyMode::No,
            "off" => ReplyMode::Off,
            "skip" => ReplyMode::SkipNext,
            _ => return Err(SYNTAX.into()),
        };
        if let Some(s) = self.sessions.all.get_mut(&call.session) {
            s.quiet = quiet;
        }
        if quiet == ReplyMode::No {
            r.ok();
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_client_no_evict(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let on = on_off(call)?;
        self.change_session(call, r, |s| s.no_evict = on)
    }

    pub(crate) fn cmd_client_no_touch(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let on = on_off(call)?;
        self.change_session(call, r, |s| s.no_touch = on)
    }
}

/// Commands about keys: a sentinel has none, so nothing is tracked or blocked.
impl Sentinel {
    pub(crate) fn cmd_client_tracking(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if on_off(call)? {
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

fn on_off(call: &Call<'_>) -> Result<bool, &'static str> {
    match call.word(2).as_str() {
        "on" => Ok(true),
        "off" => Ok(false),
        _ => Err(SYNTAX),
    }
}

fn session_id(id: i64) -> Result<SessionId, &'static str> {
    u64::try_from(id).ok().filter(|id| *id > 0).map(SessionId).ok_or("ERR client-id should be greater than 0")
}

fn unknown_type(name: &str) -> String {
    format!("ERR Unknown client type '{name}'")
}

fn kind_of(s: &Session) -> &'static str {
    if s.subscriptions() > 0 { "pubsub" } else { "normal" }
}

/// The filter of `CLIENT KILL` and `CLIENT LIST`.
#[derive(Default)]
struct Filter {
    /// Empty for any.
    ids: Vec<SessionId>,
    addr: Option<String>,
    laddr: Option<String>,
    kind: Option<String>,
    user: Option<Vec<u8>>,
    max_age: Option<u64>,
    skip_me: bool,
}

impl Filter {
    fn parse(call: &Call<'_>, users: &Users) -> Result<Filter, String> {
        let mut f = Filter { skip_me: true, ..Filter::default() };
        for i in (2..call.args.len()).step_by(2) {
            let value = call.args.get(i + 1).ok_or(SYNTAX)?;
            let (text, word) = (call.text(i + 1), call.word(i + 1));
            match (call.word(i).as_str(), word.as_str()) {
                ("id", _) => f.ids = vec![session_id(call.number(i + 1).unwrap_or(0))?],
                ("addr", _) => f.addr = Some(text),
                ("laddr", _) => f.laddr = Some(text),
                ("type", "normal" | "pubsub" | "master" | "replica" | "slave" | "primary") => {
                    f.kind = Some(word)
                }
                ("type", _) => return Err(unknown_type(&text)),
                ("user", _) if users.get(value).is_none() => {
                    return Err(format!("ERR No such user '{text}'"));
                }
                ("user", _) => f.user = Some(value.clone()),
                ("maxage", _) => {
                    let age = call.number(i + 1).ok_or("ERR maxage is not an integer or out of range")?;
                    let age = u64::try_from(age).ok().filter(|age| *age > 0);
                    f.max_age = Some(age.ok_or("ERR maxage should be greater than 0")?);
                }
                ("skipme", "yes" | "no") => f.skip_me = word == "yes",
                _ => return Err(SYNTAX.into()),
            }
        }
        Ok(f)
    }

    fn fits(&self, s: &Session, me: SessionId, now: Mono) -> bool {
        (self.ids.is_empty() || self.ids.contains(&s.id))
            && self.addr.as_ref().is_none_or(|a| *a == s.remote)
            && self.laddr.as_ref().is_none_or(|a| *a == s.local)
            && self.kind.as_deref().is_none_or(|k| k == kind_of(s))
            && self.user.as_ref().is_none_or(|user| *s.user.name == **user)
            && self.max_age.is_none_or(|limit| now.since(s.since).as_secs() >= limit)
            && !(self.skip_me && s.id == me)
    }
}
