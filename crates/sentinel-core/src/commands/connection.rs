//! `PING`, `AUTH`, `HELLO`, `QUIT`, `RESET`, `ROLE` and `SHUTDOWN`.

use super::{Call, Done, Outcome, SYNTAX};
use crate::Sentinel;
use crate::clients::ReplyMode;
use tanist_acl::{DEFAULT, Reason};
use tanist_resp::{Proto, Reply};

/// The reported Redis version; clients detect features by it.
pub(crate) const REDIS_VERSION: &str = "7.2.4";

const NO_PASSWORD: &str = "ERR AUTH <password> called without any password configured for the default user. Are you \
                           sure your configuration is correct?";

impl Sentinel {
    pub(crate) fn cmd_ping(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if call.args.len() > 2 {
            return Err(super::wrong_arity("ping"));
        }
        let listening = self.sessions.all.get(&call.session).is_some_and(|s| s.is_subscriber());
        match (listening, call.args.get(1)) {
            (true, arg) => {
                r.array(2);
                r.bulk(b"pong");
                r.bulk(arg.map_or(b"", |a| a.as_slice()));
            }
            (false, None) => r.simple("PONG"),
            (false, Some(text)) => r.bulk(text),
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_auth(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        match call.args {
            [_, pass] if self.try_node_password(call.session, pass) => {}
            [_, _] if self.acl.users.default().no_password => return Err(NO_PASSWORD.into()),
            [_, pass] => self.log_in(call, DEFAULT, pass)?,
            [_, user, pass] => self.log_in(call, user, pass)?,
            _ => return Err(SYNTAX.into()),
        }
        r.ok();
        Ok(Done::Now)
    }

    fn log_in(&mut self, call: &Call<'_>, name: &[u8], pass: &[u8]) -> Result<(), &'static str> {
        // The client may also name the user that the sentinel has on the nodes.
        let has_node_password = self.try_node_password(call.session, pass);
        let user = self.acl.users.get(name).or(has_node_password.then(|| self.acl.users.default()));
        let Some(user) = user.filter(|user| user.check_password(pass)) else {
            self.record_refusal(call.session, Reason::Auth, &call.args[0], name);
            return Err("WRONGPASS invalid username-password pair or user is disabled.");
        };
        if let Some(s) = self.sessions.all.get_mut(&call.session) {
            (s.user, s.authenticated) = (user.clone(), true);
        }
        Ok(())
    }

    pub(crate) fn cmd_hello(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let proto = match call.number(1) {
            _ if call.args.len() == 1 => self.sessions.proto(call.session),
            None => return Err("ERR Protocol version is not an integer or out of range".into()),
            Some(2) => Proto::Resp2,
            Some(3) => Proto::Resp3,
            Some(_) => return Err("NOPROTO unsupported protocol version".into()),
        };
        // The last option of each kind counts.
        let (mut login, mut name) = (None, None);
        let mut i = 2;
        while i < call.args.len() {
            let left = call.args.len() - i - 1;
            match call.word(i).as_str() {
                "auth" if left >= 2 => {
                    login = Some((&call.args[i + 1], &call.args[i + 2]));
                    i += 3;
                }
                "setname" if left >= 1 => {
                    name = Some(call.text(i + 1));
                    i += 2;
                }
                _ => return Err(format!("ERR Syntax error in HELLO option '{}'", call.text(i))),
            }
        }
        super::client::check_plain(name.as_deref().unwrap_or_default(), "Client names")?;
        login.map_or(Ok(()), |(user, password)| self.log_in(call, user, password))?;
        let open = self.acl.users.default().is_open();
        let is_public = self.acl.is_public("hello", call.args);
        let Some(s) = self.sessions.all.get_mut(&call.session) else { return Ok(Done::Later) };
        if !s.authenticated && !open && !is_public {
            return Err("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH \
                 <user> <pass> option can be used to authenticate the client and select the RESP protocol version at \
                 the same time".into());
        }
        if let Some(name) = name {
            s.name = name;
        }
        s.proto = proto;
        let id = s.id.0;
        r.set_proto(proto);
        r.map(6);
        for (field, value) in [("server", "redis"), ("version", REDIS_VERSION)] {
            r.bulk_str(field);
            r.bulk_str(value);
        }
        r.bulk_str("proto");
        r.int(if proto == Proto::Resp3 { 3 } else { 2 });
        r.bulk_str("id");
        r.int(i64::try_from(id).unwrap_or(i64::MAX));
        r.bulk_str("mode");
        r.bulk_str("sentinel");
        r.bulk_str("modules");
        r.array(0);
        Ok(Done::Now)
    }

    pub(crate) fn cmd_quit(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.ok();
        Ok(Done::Now)
    }

    pub(crate) fn cmd_reset(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let user = self.acl.users.default().clone();
        if let Some(s) = self.sessions.all.get_mut(&call.session) {
            s.channels.clear();
            s.patterns.clear();
            s.name.clear();
            s.proto = Proto::Resp2;
            s.authenticated = user.is_open();
            s.node_passwords.clear();
            s.user = user;
            s.quiet = ReplyMode::No;
            s.no_evict = false;
            s.no_touch = false;
        }
        r.set_proto(Proto::Resp2);
        r.simple("RESET");
        Ok(Done::Now)
    }

    pub(crate) fn cmd_role(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.array(2);
        r.bulk(b"sentinel");
        r.array(self.groups.len());
        for g in self.groups.values() {
            r.bulk(g.name.as_bytes());
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_shutdown(&mut self, call: &Call<'_>, _: &mut Reply<'_>) -> Outcome {
        let words: Vec<String> = (1..call.args.len()).map(|i| call.word(i)).collect();
        let known = |word: &String| matches!(word.as_str(), "nosave" | "save" | "now" | "force" | "safe");
        if words == ["abort"] {
            return Err("ERR No shutdown in progress.".into());
        }
        let both = ["save", "nosave"].iter().all(|word| words.iter().any(|w| w == word));
        if both || !words.iter().all(known) {
            return Err(SYNTAX.into());
        }
        self.terminate();
        Ok(Done::Later)
    }
}
