//! Users in `sentinel.conf`: `user` lines, `requirepass`, `aclfile`.
//!
//! The line of a user that has not changed since the start is kept, because it may contain the plain text
//! password, which is sent to other sentinels.

use super::file::{File, WantedStatement};
use super::{BadConfig, Loaded};
use crate::Sentinel;
use crate::clients::acl::Table;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tanist_acl::{AclContext, DEFAULT, RuleError, User, Users};
use tanist_config::choice::AclPubsubDefault;
use tanist_config::{ServerConfig, UserLine};
use tanist_text::lossless;

#[derive(Clone, PartialEq, Debug)]
pub(crate) struct UserSource {
    /// The line.
    text: String,
    /// Whether the line is in an included file, which is never written.
    included: bool,
    /// The user when the file was read.
    pub(crate) user: Arc<User>,
}

/// All users of the file.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct FileUsers {
    pub(crate) users: Users,
    pub(crate) sources: BTreeMap<Box<[u8]>, UserSource>,
}

impl Default for FileUsers {
    fn default() -> FileUsers {
        FileUsers { users: Users::new(""), sources: BTreeMap::new() }
    }
}

const TWO_SOURCES: &str = "The configuration has both 'user' lines and an ACL file ('aclfile'). Move the lines to the ACL \
                           file, or remove 'aclfile'.";

fn surroundings(server: &ServerConfig) -> AclContext<'static> {
    AclContext { table: &Table, channels: server.acl_pubsub_default == AclPubsubDefault::AllChannels }
}

/// Loads the `user` lines. A line of the file itself replaces one of an included file.
pub(super) fn load(loaded: &mut Loaded, file: &File) -> Result<(), BadConfig> {
    let server = &loaded.server.config;
    let mut found = FileUsers { users: Users::new(&server.requirepass), ..FileUsers::default() };
    for included in [true, false] {
        let mut seen = BTreeSet::new();
        for line in file.lines().filter(|l| l.included == included && l.is("user")) {
            if !server.aclfile.is_empty() {
                return Err(line.bad(TWO_SOURCES));
            }
            let args: Vec<Vec<u8>> =
                line.words[1..].iter().map(|w| lossless::bytes(w).into_owned()).collect();
            let user = User::from_line(&args, surroundings(server)).map_err(|why| line.bad(why))?;
            if !seen.insert(user.name.clone()) {
                return Err(line.bad(RuleError::DuplicateUser.to_string()));
            }
            if *user.name == *DEFAULT && loaded.globals.requirepass.is_none() {
                let clear = line.words.iter().find_map(|word| word.strip_prefix('>'));
                loaded.globals.requirepass = clear.map(str::to_owned);
            }
            let user = found.users.put(user);
            let source = UserSource { text: line.text.clone(), included, user: user.clone() };
            found.sources.insert(user.name.clone(), source);
        }
    }
    require_password(&mut found, server);
    loaded.users = found;
    Ok(())
}

/// Adds the password of `requirepass` to the default user: files that Redis has written also have a `user
/// default` line, with an older password or none.
fn require_password(found: &mut FileUsers, server: &ServerConfig) {
    if server.requirepass.is_empty() {
        return;
    }
    let rule = [b">", &*lossless::bytes(&server.requirepass)].concat();
    if let Ok(user) = found.users.changed(DEFAULT, &[rule], surroundings(server)) {
        let user = found.users.put(user);
        if let Some(source) = found.sources.get_mut(DEFAULT) {
            source.user = user;
        }
    }
}

impl super::Config {
    /// Returns the path of the ACL file; empty if there is none.
    #[must_use]
    pub fn acl_file(&self) -> &str {
        &self.loaded.globals.acl_file
    }

    /// Loads the users from the contents of the ACL file.
    ///
    /// # Errors
    /// All errors in the file.
    pub fn load_users(&mut self, bytes: &[u8]) -> Result<(), String> {
        let server = &self.loaded.server.config;
        let users = Users::read(bytes, &server.aclfile, surroundings(server), &server.requirepass)?;
        self.loaded.users = FileUsers { users, ..FileUsers::default() };
        Ok(())
    }
}

impl Sentinel {
    /// Returns the `user` lines for the file; none if there is an ACL file.
    pub(super) fn user_statements(&self) -> Vec<WantedStatement> {
        if !self.globals.acl_file.is_empty() {
            return Vec::new();
        }
        let implied = Users::new(self.globals.requirepass.as_deref().unwrap_or_default());
        let statement = |name: &[u8], text: String, required: bool| {
            let identity = vec!["user".to_owned(), lossless::text(name)];
            WantedStatement { identity, text, required }
        };
        let current = self.acl.users.iter().map(|user| {
            let unchanged = self.acl.sources.get(&user.name).filter(|source| source.user == *user);
            let text = unchanged.map_or_else(|| line_of(user), |source| source.text.trim().to_owned());
            statement(&user.name, text, user != implied.default())
        });
        let deleted = self
            .acl
            .sources
            .iter()
            // Without this line the included file would restore a deleted user.
            .filter(|(name, source)| source.included && self.acl.users.get(name).is_none())
            .map(|(name, _)| statement(name, line_of(&User::without_permissions(name, false)), false));
        current.chain(deleted).collect()
    }
}

fn line_of(user: &User) -> String {
    UserLine::new([vec![user.name.to_vec()], user.words()].concat()).text()
}
