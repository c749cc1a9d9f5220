//! The start of a standby, and its promotion (rule OB4). `docs/operate/standby.md` describes both for operators.

use super::NewRole;
use crate::clients::session::SessionId;
use crate::error::Error;
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::Author;
use tanist_config::{PrimaryAddr, ServerConfig};
use tanist_replication::{Address, DurableRole, PersistentState};
use tanist_types::Now;

/// OB4: removes the directives with which a promoted standby would follow its former group. Returns whether there were any.
pub(super) fn drop_outdated_directives(config: &mut ServerConfig, stored: &PersistentState) -> bool {
    let Some(record) = stored.contacts.standby.as_ref().filter(|record| record.is_promoted) else {
        return false;
    };
    let is_former =
        |at: &PrimaryAddr| record.nodes.iter().any(|node| node.host == at.host && node.port == at.port);
    // Its file can name a primary from before its time as a standby. Until its group has grown, no node can have replaced it.
    let is_alone =
        stored.contacts.peers == Default::default() && !matches!(stored.role, DurableRole::Replica(_));
    let is_outdated =
        config.replica_observer || config.replicaof.as_ref().is_some_and(|at| is_alone || is_former(at));
    if is_outdated {
        (config.replica_observer, config.replicaof) = (false, None);
    }
    is_outdated
}

impl Node {
    /// Lets a standby search for its primary, beginning at this address. Unlike another replica, it keeps its preconditions.
    pub(crate) fn observe_group(
        &mut self,
        first: Address,
        by: Option<SessionId>,
        now: Now,
        outs: &mut Outputs,
    ) {
        // A starting node has served no client as the primary.
        if !self.is_replica() {
            self.take_role(outs);
        }
        let stored = self.repl.election.durable();
        match stored.role.clone() {
            // The operator may have named a wrong address.
            DurableRole::Replica(last) if last != first && stored.log.identity.is_some() => {
                self.repl.election.replace_observed_primary(last, &first)
            }
            _ => self.repl.election.set_primary(&first),
        }
        self.change_role(NewRole::Replica(first), by, now, outs);
    }

    /// OB4: makes a standby the primary of a new group, and its only member if the observed one uses quorum commit.
    ///
    /// # Errors
    /// If it has no complete copy of the data.
    pub(crate) fn promote_standby(&mut self, now: Now, outs: &mut Outputs) -> Result<(), Error> {
        self.check_whole_entries()?;
        if self.repl.copy.erased.is_some() {
            return Err(Error::fixed(
                "ERR this standby has deleted its data for a full resync. Restart it to load its files, and try again",
            ));
        }
        let is_new =
            self.repl.copy.author == Author::ThisProcess || self.repl.election.durable().facts().is_unused();
        if is_new && self.data.total_keys() == 0 && !self.repl.is_fresh_replica() {
            return Err(Error::fixed("ERR this standby has no copy of the data of its group"));
        }
        let nodes = self.repl.observed_nodes(&self.log);
        self.repl.election.leave_observed_group(nodes, &mut self.rng);
        (self.config.replica_observer, self.repl.settings.standby_of) = (false, None);
        self.promote_manually(now, outs);
        self.found_again(outs);
        self.save_new_data(now);
        let text = format!(
            "This standby is now the primary of a new group, with {} keys. Run CONFIG REWRITE, and keep clients away from \
             the former group",
            self.data.total_keys()
        );
        outs.log(LogLevel::Warning, text);
        Ok(())
    }
}
