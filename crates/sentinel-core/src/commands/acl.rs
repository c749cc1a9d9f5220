//! `ACL`: users, their permissions, and the log of denied commands.

use super::{Call, Done, Outcome, Spec, rows};
use crate::clients::Blocker;
use crate::clients::acl::{check, object};
use crate::{Level, Output, Sentinel, SessionId};
use tanist_acl::Users;
use tanist_connection::users;
use tanist_resp::Reply;
use tanist_text::acl::CATEGORIES;

const NO_FILE: &str = "ERR This instance is not configured to use an ACL file. You may want to specify users via the ACL \
                       SETUSER command and then issue a CONFIG REWRITE (assuming you have a configuration file set) in \
                       order to store users in the configuration.";

const SAVE_FAILED: &str =
    "ERR There was an error trying to save the ACLs. Please check the server logs for more information";

impl Sentinel {
    pub(crate) fn cmd_acl_whoami(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if let Some(s) = self.sessions.all.get(&call.session) {
            r.bulk(&s.user.name);
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_users(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        users::names(&self.acl.users, r);
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_list(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        users::list(&self.acl.users, r);
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_getuser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        users::describe(&self.acl.users, &call.args[2], r);
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_setuser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let rules = Vec::from_iter(call.words(3));
        let user = self.acl.users.edited(&call.args[2], &rules, self.acl_surroundings())?;
        self.acl.users.put(user);
        r.ok();
        Ok(self.users_changed(call.session))
    }

    pub(crate) fn cmd_acl_deluser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        users::require_deletable(call.words(2))?;
        let removed = call.words(2).filter(|name| self.acl.users.remove(name)).count();
        r.int(removed as i64);
        Ok(if removed > 0 { self.users_changed(call.session) } else { Done::Now })
    }

    pub(crate) fn cmd_acl_cat(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let commands = |category: &str| {
            let is_in_it =
                |spec: &Spec| spec.categories.iter().any(|own| own.strip_prefix('@') == Some(category));
            let names = rows()
                .filter(|(spec, _)| is_in_it(spec))
                .map(|(spec, parent)| super::full_name(spec, parent));
            CATEGORIES.contains(&category).then(|| names.collect())
        };
        users::categories(call.words(1), CATEGORIES.into_iter().map(String::from), commands, r)?;
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_genpass(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        users::generate_password(call.words(1), &mut self.rng, r)?;
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_dryrun(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let user =
            self.acl.users.get(&call.args[2]).ok_or(format!("ERR User '{}' not found", call.text(2)))?;
        let args = &call.args[3..];
        let Ok(command) = super::resolve(&Call { session: call.session, args }) else {
            return Err(format!("ERR Command '{}' not found", call.text(3)));
        };
        let name = command.full_name();
        super::check_arity(command.spec, &name, args)?;
        match check(user, &name, args) {
            Ok(()) => r.ok(),
            Err(denied) => r.bulk(&denied.sentence(user, object(denied, &name, args))),
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_log(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        users::log(call.words(1), &mut self.acl.log, self.now.wall(), r)?;
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_load(&mut self, call: &Call<'_>, _: &mut Reply<'_>) -> Outcome {
        let path = self.globals.acl_file.clone();
        self.use_acl_file(call, Output::ReadUsers { session: call.session, path })
    }

    pub(crate) fn cmd_acl_save(&mut self, call: &Call<'_>, _: &mut Reply<'_>) -> Outcome {
        let (path, bytes) = (self.globals.acl_file.clone(), self.acl.users.write());
        self.use_acl_file(call, Output::WriteUsers { session: call.session, path, bytes })
    }

    /// Requests access to the ACL file. The session waits for the result.
    fn use_acl_file(&mut self, call: &Call<'_>, request: Output) -> Outcome {
        if self.globals.acl_file.is_empty() {
            return Err(NO_FILE.into());
        }
        self.sessions.block(call.session, Blocker::AclFile, call.args);
        self.out.push(request);
        Ok(Done::Later)
    }

    /// Handles the contents of the file for `ACL LOAD`. They replace all users, or none if one is invalid.
    pub(crate) fn users_read(&mut self, id: SessionId, result: Result<Vec<u8>, String>) {
        let path = &self.globals.acl_file;
        let pass = self.globals.requirepass.as_deref().unwrap_or_default();
        let users = result
            .map_err(|why| format!("Error loading ACLs, opening file '{path}': {why}"))
            .and_then(|bytes| Users::read(&bytes, path, self.acl_surroundings(), pass));
        let reply = users.map(|users| self.acl.users = users);
        let reply = reply.map_err(|why| format!("ERR {}", why.replace(['\r', '\n'], " ")));
        let changed = reply.is_ok();
        self.finish_acl_file(id, reply);
        if changed {
            self.adopt_users(None);
        }
    }

    /// Handles the result of `ACL SAVE`.
    pub(crate) fn users_written(&mut self, id: SessionId, result: Result<(), String>) {
        let reply = result.map_err(|why| {
            let line = format!("Cannot write the ACL file '{}': {why}", self.globals.acl_file);
            self.log(Level::Warning, line);
            SAVE_FAILED.to_owned()
        });
        self.finish_acl_file(id, reply);
    }
}
