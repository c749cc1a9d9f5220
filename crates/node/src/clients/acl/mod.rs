//! Access control: checks the node's commands against the users of `tanist-acl`.
//!
//! Every session holds its user. For sessions with all permissions only one flag is read
//! (`Session::unrestricted`).
//!
//! - `check`: checks a command and its arguments against a user.
//! - `denials`: logs and counts denied commands.

mod check;
mod denials;

pub(crate) use check::{AccessRequest, denial, sentence};
pub(crate) use tanist_acl::{Context, DEFAULT, Denials, Denied, RuleError, User, Users};

use tanist_acl::{AclContext, Selector};

use crate::table::{CommandIndex, CommandTable};
use tanist_config::ServerConfig;
use tanist_config::choice::AclPubsubDefault;

impl tanist_acl::Commands for CommandTable {
    fn find(&self, full_name: &[u8]) -> Option<usize> {
        self.find_original(full_name).map(CommandIndex::slot)
    }

    fn is_sub(&self, row: usize) -> bool {
        self.all().nth(row).is_some_and(|(_, command)| command.is_sub())
    }

    fn subs(&self, row: usize) -> Vec<usize> {
        let command = self.all().nth(row);
        command.map_or_else(Vec::new, |(index, _)| self.subs(index).map(CommandIndex::slot).collect())
    }

    fn in_category(&self, category: &str) -> Vec<usize> {
        self.all().filter(|(_, c)| c.in_category(category)).map(|(index, _)| index.slot()).collect()
    }
}

/// Returns the context in which this node's ACL rules are parsed.
pub(crate) fn surroundings<'a>(table: &'a CommandTable, config: &ServerConfig) -> AclContext<'a> {
    AclContext { table, channels: config.acl_pubsub_default == AclPubsubDefault::AllChannels }
}
