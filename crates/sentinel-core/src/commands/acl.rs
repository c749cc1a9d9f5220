//! `ACL`: users, their permissions, and the log of denied commands.

use super::{Call, Done, Outcome, rows};
use crate::clients::Blocker;
use crate::clients::acl::{check, object};
use crate::{Level, Output, Sentinel, SessionId};
use tanist_acl::{DEFAULT, Users, random_password};
use tanist_resp::Reply;
use tanist_text::acl::CATEGORIES;

const NO_FILE: &str = "ERR This instance is not configured to use an ACL file. You may want to specify users via the ACL \
                       SETUSER command and then issue a CONFIG REWRITE (assuming you have a configuration file set) in \
                       order to store users in the configuration.";

const SAVE_FAILED: &str =
    "ERR There was an error trying to save the ACLs. Please check the server logs for more information";

/// Default number of entries in the reply to `ACL LOG`.
const LOG_ENTRIES: i64 = 10;

impl Sentinel {
    pub(crate) fn cmd_acl_whoami(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        if let Some(s) = self.sessions.all.get(&call.session) {
            r.bulk(&s.user.name);
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_users(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.array(self.acl.users.iter().len());
        self.acl.users.iter().for_each(|user| r.bulk(&user.name));
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_list(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.array(self.acl.users.iter().len());
        self.acl.users.iter().for_each(|user| r.bulk(&user.line()));
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_getuser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        match self.acl.users.get(&call.args[2]) {
            Some(user) => user.write_to(r),
            None => r.null(),
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_setuser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let rules: Vec<&[u8]> = call.args[3..].iter().map(Vec::as_slice).collect();
        let user = self.acl.users.edited(&call.args[2], &rules, self.acl_surroundings())?;
        self.acl.users.put(user);
        r.ok();
        Ok(self.users_changed(call.session))
    }

    pub(crate) fn cmd_acl_deluser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        let names = &call.args[2..];
        if names.iter().any(|name| name == DEFAULT) {
            return Err("ERR The 'default' user cannot be removed".into());
        }
        let removed = names.iter().filter(|name| self.acl.users.remove(name)).count();
        r.int(removed as i64);
        Ok(if removed > 0 { self.users_changed(call.session) } else { Done::Now })
    }

    pub(crate) fn cmd_acl_cat(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        match call.args.len() {
            2 => {
                r.array(CATEGORIES.len());
                CATEGORIES.iter().for_each(|c| r.bulk_str(c));
            }
            3 if CATEGORIES.contains(&call.word(2).as_str()) => {
                let category = format!("@{}", call.word(2));
                let names: Vec<String> = rows()
                    .filter(|(spec, _)| spec.categories.contains(&category.as_str()))
                    .map(|(spec, parent)| super::full_name(spec, parent))
                    .collect();
                r.array(names.len());
                names.iter().for_each(|n| r.bulk_str(n));
            }
            3 => r.error(&format!("ERR Unknown category '{}'", call.text(2))),
            _ => r.error(&too_many(call)),
        }
        Ok(Done::Now)
    }

    pub(crate) fn cmd_acl_genpass(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Outcome {
        r.bulk_str(&random_password(optional_number(call, 256)?, &mut self.rng)?);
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
        if call.args.len() == 3 && call.word(2) == "reset" {
            self.acl.log.entries.clear();
            r.ok();
        } else {
            let max = optional_number(call, LOG_ENTRIES)?;
            self.acl.log.write_to(r, usize::try_from(max).unwrap_or(0), self.now.wall());
        }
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

/// Returns the only argument of a subcommand as a number, or `default` without one.
fn optional_number(call: &Call<'_>, default: i64) -> Result<i64, String> {
    match call.args.len() {
        2 => Ok(default),
        3 => Ok(call.number(2).ok_or(super::NOT_A_NUMBER)?),
        _ => Err(too_many(call)),
    }
}

fn too_many(call: &Call<'_>) -> String {
    format!("ERR unknown subcommand or wrong number of arguments for '{}'. Try ACL HELP.", call.text(1))
}
