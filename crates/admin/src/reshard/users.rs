//! Gives a shard the users of the applications before it gets their keys.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use tanist_client::{items, text};

use super::steps::Worker;
use crate::cluster::{Listed, Map};
use crate::output::print_progress;

impl Worker {
    /// Copies the users of the source that all other shards with slots have too. A user of only some shards serves no cluster client.
    pub(super) fn copy_users(&self, map: &Map, source: &Listed, target: &Listed) -> Result<()> {
        let Some((mut missing, present)) = self.users(source)?.zip(self.users(target)?) else {
            return Ok(());
        };
        // A shard that is in use may be the first to have removed a password.
        let is_new = map.owners().all(|owner| owner.id != target.id);
        // Of an existing user, only further passwords are copied: it keeps the permissions that the operator has given it.
        missing.retain(|name, rules| {
            let Some(own) = present.get(name) else { return true };
            *rules = rules
                .split(' ')
                .filter(|rule| rule.starts_with('#') && !own.contains(rule))
                .collect::<Vec<_>>()
                .join(" ");
            is_new && !rules.is_empty() && !own.split(' ').any(|rule| rule == "nopass")
        });
        for other in map.owners().filter(|other| other.id != target.id) {
            if !missing.is_empty()
                && let Some(theirs) = self.users(other)?
            {
                missing.retain(|name, rules| {
                    theirs.get(name).is_some_and(|theirs| {
                        !present.contains_key(name) || rules.split(' ').all(|hash| theirs.contains(hash))
                    })
                });
            }
        }
        for (name, rules) in missing {
            let (address, mut node) = (&target.address, self.connect(&target.address)?);
            ensure!(
                node.setting("replicate-users")? == "yes",
                "{address} lacks the user {name} or a password of it, which would lose access to the moved keys. Add it on all nodes of that shard, or \
                 send that primary `CONFIG SET replicate-users yes` to have it copied"
            );
            let words: Vec<&str> = ["ACL", "SETUSER", &name].into_iter().chain(rules.split(' ')).collect();
            node.request(&words).with_context(|| format!("cannot copy the user {name} to {address}"))?;
            print_progress(format_args!("   copied the user {name} to {address}"));
        }
        Ok(())
    }

    /// Returns the rules of each user of a node; `None` if it does not list them.
    fn users(&self, node: &Listed) -> Result<Option<BTreeMap<String, String>>> {
        let list = self.connect(&node.address)?.call(&["ACL", "LIST"])?;
        let split = |line: String| {
            line.strip_prefix("user ")?.split_once(' ').map(|(name, rules)| (name.into(), rules.into()))
        };
        Ok(list
            .as_error()
            .is_none()
            .then(|| items(&list).iter().filter_map(text).filter_map(split).collect()))
    }
}
