//! `ACL`: users, their permissions, and the log of denied commands.

use super::{Call, Done, rows};
use crate::core::clients::Blocker;
use crate::core::clients::acl::{check, object};
use crate::core::{Level, Output, Sentinel, SessionId};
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
    pub(crate) fn cmd_acl_whoami(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        if let Some(s) = self.sessions.all.get(&call.session) {
            r.bulk(&s.user.name);
        }
        Done::Now
    }

    pub(crate) fn cmd_acl_users(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Done {
        r.array(self.acl.users.iter().len());
        self.acl.users.iter().for_each(|user| r.bulk(&user.name));
        Done::Now
    }

    pub(crate) fn cmd_acl_list(&mut self, _: &Call<'_>, r: &mut Reply<'_>) -> Done {
        r.array(self.acl.users.iter().len());
        self.acl.users.iter().for_each(|user| r.bulk(&user.line()));
        Done::Now
    }

    pub(crate) fn cmd_acl_getuser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        match self.acl.users.get(&call.args[2]) {
            Some(user) => user.write_to(r),
            None => r.null(),
        }
        Done::Now
    }

    pub(crate) fn cmd_acl_setuser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let rules: Vec<&[u8]> = call.args[3..].iter().map(Vec::as_slice).collect();
        match self.acl.users.edited(&call.args[2], &rules, self.acl_surroundings()) {
            Ok(user) => {
                self.acl.users.put(user);
                r.ok();
                self.users_changed(call.session)
            }
            Err(why) => {
                r.error(&why);
                Done::Now
            }
        }
    }

    pub(crate) fn cmd_acl_deluser(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let names = &call.args[2..];
        if names.iter().any(|name| name == DEFAULT) {
            r.error("ERR The 'default' user cannot be removed");
            return Done::Now;
        }
        let removed = names.iter().filter(|name| self.acl.users.remove(name)).count();
        r.int(removed as i64);
        if removed > 0 { self.users_changed(call.session) } else { Done::Now }
    }

    pub(crate) fn cmd_acl_cat(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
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
        Done::Now
    }

    pub(crate) fn cmd_acl_genpass(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let bits = match call.args.len() {
            2 => Some(256),
            3 => Self::required_number(call, 2, r),
            _ => {
                r.error(&too_many(call));
                None
            }
        };
        match bits.map(|bits| random_password(bits, &mut self.rng)) {
            Some(Ok(password)) => r.bulk_str(&password),
            Some(Err(why)) => r.error(why),
            None => {}
        }
        Done::Now
    }

    pub(crate) fn cmd_acl_dryrun(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let Some(user) = self.acl.users.get(&call.args[2]) else {
            r.error(&format!("ERR User '{}' not found", call.text(2)));
            return Done::Now;
        };
        let args = &call.args[3..];
        let Ok(command) = super::resolve(&Call { session: call.session, args }) else {
            r.error(&format!("ERR Command '{}' not found", call.text(3)));
            return Done::Now;
        };
        let name = command.full_name();
        if !super::arity_fits(command.spec.arity, args.len()) {
            r.error(&format!("ERR wrong number of arguments for '{name}' command"));
            return Done::Now;
        }
        match check(user, &name, args) {
            Ok(()) => r.ok(),
            Err(denied) => r.bulk(&denied.sentence(user, object(denied, &name, args))),
        }
        Done::Now
    }

    pub(crate) fn cmd_acl_log(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let max = match (call.args.len(), call.word(2).as_str()) {
            (2, _) => Some(LOG_ENTRIES),
            (3, "reset") => {
                self.acl.log.entries.clear();
                r.ok();
                return Done::Now;
            }
            (3, _) => Self::required_number(call, 2, r),
            _ => {
                r.error(&too_many(call));
                None
            }
        };
        if let Some(max) = max {
            self.acl.log.write_to(r, usize::try_from(max).unwrap_or(0), self.now.wall());
        }
        Done::Now
    }

    pub(crate) fn cmd_acl_load(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let path = self.globals.acl_file.clone();
        self.use_acl_file(call, r, Output::ReadUsers { session: call.session, path })
    }

    pub(crate) fn cmd_acl_save(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        let (path, bytes) = (self.globals.acl_file.clone(), self.acl.users.write());
        self.use_acl_file(call, r, Output::WriteUsers { session: call.session, path, bytes })
    }

    /// Requests access to the ACL file. The session waits for the result.
    fn use_acl_file(&mut self, call: &Call<'_>, r: &mut Reply<'_>, request: Output) -> Done {
        if self.globals.acl_file.is_empty() {
            r.error(NO_FILE);
            return Done::Now;
        }
        if let Some(s) = self.sessions.all.get_mut(&call.session) {
            s.waiting = Some((Blocker::AclFile, call.args.to_vec()));
        }
        self.out.push(request);
        Done::Later
    }

    /// Handles the contents of the file for `ACL LOAD`. They replace all users, or none if one is invalid.
    pub(crate) fn users_read(&mut self, id: SessionId, result: Result<Vec<u8>, String>) {
        let path = &self.globals.acl_file;
        let pass = self.globals.requirepass.as_deref().unwrap_or_default();
        let users = result
            .map_err(|why| format!("Error loading ACLs, opening file '{path}': {why}"))
            .and_then(|bytes| Users::read(&bytes, path, self.acl_surroundings(), pass));
        let reply = match users {
            Ok(users) => {
                self.acl.users = users;
                Ok(())
            }
            Err(why) => Err(format!("ERR {}", why.replace(['\r', '\n'], " "))),
        };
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

    pub(crate) fn cmd_acl_help(&mut self, call: &Call<'_>, r: &mut Reply<'_>) -> Done {
        super::command::help(call, r, "ACL")
    }
}

fn too_many(call: &Call<'_>) -> String {
    format!("ERR unknown subcommand or wrong number of arguments for '{}'. Try ACL HELP.", call.text(1))
}
