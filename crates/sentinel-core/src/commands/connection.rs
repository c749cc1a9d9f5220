//! `PING`, `AUTH`, `HELLO`, `QUIT`, `RESET`, `ROLE` and `SHUTDOWN`.

use super::{Call, Done, Outcome, SYNTAX};
use crate::Sentinel;
use tanist_acl::Reason;
use tanist_connection::client::ReplyMode;
use tanist_connection::login::{Greeting, HELLO_BEFORE_LOGIN, Hello, Login};
use tanist_connection::subscriber::pong;
use tanist_resp::{Proto, Reply};

/// The reported Redis version; clients detect features by it.
pub(crate) const REDIS_VERSION: &str = "7.2.4";

impl Sentinel {
    pub(crate) fn cmd_ping(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if call.args.len() > 2 {
            return Err(super::wrong_arity("ping"));
        }
        let listening = self.sessions.all.get(&call.session).is_some_and(|s| s.is_subscriber());
        pong(call.words(1).next(), listening, r);
        Ok(Done::Now)
    }

    pub(crate) fn cmd_auth(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if !matches!(call.args, [_, password] if self.try_node_password(call.session, password)) {
            self.log_in(call, Login::of_auth(call.words(1), &self.acl.users)?)?;
        }
        r.ok();
        Ok(Done::Now)
    }

    fn log_in(
        &mut self,
        call: &Call<'_>,
        Login { user: name, password: pass }: Login<'_>,
    ) -> Result<(), &'static str> {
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
        let hello = Hello::parse(call.words(1))?;
        hello.login.map_or(Ok(()), |login| self.log_in(call, login))?;
        let is_admitted = self.acl.users.default().is_open() || self.acl.is_public("hello", call.args);
        let Some(s) = self.sessions.all.get_mut(&call.session) else { return Ok(Done::Later) };
        if !s.authenticated && !is_admitted {
            return Err(HELLO_BEFORE_LOGIN.into());
        }
        if let Some(name) = hello.name {
            s.name = String::from_utf8_lossy(name).into_owned();
        }
        s.proto = hello.proto.unwrap_or(s.proto);
        r.set_proto(s.proto);
        Greeting { version: REDIS_VERSION, proto: s.proto, id: s.id.0, mode: "sentinel" }.write(1, r);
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
            s.reply_mode = ReplyMode::On;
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
