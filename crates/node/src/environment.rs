//! Connects a running data command with the clients, the replication log and the role of the node.

use crate::clients::Clients;
use crate::clients::acl::AccessRequest;
use crate::clients::blocking::Wait;
use crate::clients::session::{DebugMode, ReplyMode, Session, Waiting};
use crate::clients::tracking::ChangedBy;
use crate::cluster::ClusterState;
use crate::command::Command;
use crate::log::Log;
use crate::memory::expiry::{is_paused_for_expiry, may_expire};
use crate::migration::Migrations;
use crate::output::Outputs;
use crate::replication::Repl;
use crate::shutdown::Shutdowns;
use crate::snapshot::Saving;
use crate::table::CommandTable;
use tanist_commands::Environment;
use tanist_config::ServerConfig;
use tanist_keyspace::SharedStr;
use tanist_resp::Args;
use tanist_types::{DbIndex, SlotSet};

/// The components that a data command can reach through [`Environment`]. Built for every call, so it must stay small.
pub(crate) struct NodeEnvironment<'a> {
    /// The running session. `clients` does not contain it, so it is notified separately.
    pub(crate) session: &'a mut Session,
    pub(crate) outs: &'a mut Outputs,
    pub(crate) clients: &'a mut Clients,
    pub(crate) log: &'a mut Log,
    pub(crate) repl: &'a Repl,
    pub(crate) config: &'a ServerConfig,
    pub(crate) table: &'a CommandTable,
    pub(crate) shutdown: &'a Shutdowns,
    pub(crate) migration: &'a Migrations,
    pub(crate) saving: &'a Saving,
    pub(crate) cluster: Option<&'a ClusterState>,
    pub(crate) skips_checksums: bool,
}

impl Environment for NodeEnvironment<'_> {
    fn is_replica(&self) -> bool {
        self.repl.is_replica()
    }

    fn may_expire(&self) -> bool {
        // The source of imported slots sends the removals.
        may_expire(self.config, self.log, self.repl) && !self.session.is_primary()
    }

    fn is_paused_for_expiry(&self) -> bool {
        is_paused_for_expiry(self.clients, self.repl, self.shutdown, self.migration, self.saving)
    }

    fn needs_confirmation(&self) -> bool {
        self.repl.needs_confirmation(self.log)
    }

    fn reports_expired(&self) -> bool {
        self.clients.expiry_check.is_on()
    }

    fn report_expired(&mut self, db: DbIndex, key: &[u8], fields: &[Vec<u8>]) {
        self.clients.expiry_check.note(db, key, fields);
    }

    fn is_disk_stalled(&self) -> bool {
        self.log.file.is_stalled()
    }

    fn skips_checksums(&self) -> bool {
        self.skips_checksums
    }

    fn share_argument(&self, argument: &[u8]) -> Option<SharedStr> {
        self.log.request.share(argument)
    }

    fn insert_reply(&mut self, out: &mut Vec<u8>, string: SharedStr) {
        let replies = &mut self.clients.shared_replies;
        let is_plain = self.session.reply_mode == ReplyMode::On
            && self.session.debug == DebugMode::Off
            && (self.session.attachment.is_none() || self.session.has_only_read());
        if replies.receiver == Some(self.session.id) && is_plain {
            replies.inserts.push(out, string.into());
        } else {
            out.extend_from_slice(string.bytes());
        }
    }

    fn routed_slots(&self) -> Option<SlotSet> {
        self.cluster.filter(|_| self.session.is_routed()).map(|cluster| cluster.core.served_slots())
    }

    fn reply_limit(&self) -> usize {
        // Results returned to a script are not limited.
        if self.session.in_script() { usize::MAX } else { self.clients.batch_reply_limit }
    }

    fn reads_every_key(&self, command: &'static Command, args: Args<'_, '_>, databases: u16) -> bool {
        let (user, db) = (&self.session.user, (self.session.db, databases));
        let reads = |index| AccessRequest::new(self.table, index, command, args, db).reads_every_key(user);
        user.has_all_permissions()
            || self.table.find_original(command.full_name.as_bytes()).is_some_and(reads)
    }

    fn key_changed(&mut self, db: DbIndex, key: &[u8]) {
        self.clients.invalidate(key, ChangedBy::of(self.session), self.outs);
        self.clients.mark_watchers(db, key);
        self.mark_own_watch(db, key);
    }

    fn key_expired(&mut self, db: DbIndex, key: &[u8]) {
        self.clients.key_expired(db, key, self.outs);
        if self.session.watched_key_expired(db, key) {
            self.clients.watchers.fail_watch(self.session);
        }
        self.clients.own_event(self.session, b'x', "expired", db, key);
    }

    fn fields_expired(&mut self, db: DbIndex, key: &[u8], fields: &[&[u8]], is_emptied: bool) {
        self.clients.fields_expired(db, key, fields, is_emptied, self.outs);
        self.mark_own_watch(db, key);
        self.clients.own_event(self.session, b'h', "hexpired", db, key);
        self.clients.own_fields(self.session, "hexpired", db, key, fields);
        if is_emptied {
            self.clients.own_event(self.session, b'g', "del", db, key);
        }
    }

    fn wake_blocked(&mut self, db: DbIndex, key: &[u8]) {
        self.clients.signal(db, key);
    }

    fn publish(&mut self, class: u8, event: &str, db: DbIndex, key: &[u8]) {
        self.clients.publish_event(class, event, db, key, self.outs);
        self.clients.own_event(self.session, class, event, db, key);
    }

    fn publish_fields(&mut self, event: &str, db: DbIndex, key: &[u8], fields: &[&[u8]]) {
        self.clients.publish_fields(event, db, key, fields, self.outs);
        self.clients.own_fields(self.session, event, db, key, fields);
    }

    fn add_effect(&mut self, db: DbIndex, args: &[&[u8]]) {
        self.log.add_effect(db, args);
    }

    fn add_removal(&mut self, db: DbIndex, args: &[&[u8]]) {
        self.log.add_removal(db, args);
    }

    fn commit_effects(&mut self) {
        self.log.commit_effects();
        self.session.last_write = self.log.end();
    }

    fn block(&mut self, again: Args<'_, '_>, keys: &mut dyn Iterator<Item = &[u8]>, wait: Wait) {
        let repeated =
            self.session.attachment.as_ref().map(|attachment| attachment.repeated).unwrap_or_default();
        let wait = Wait { until: wait.until.map(|until| until - repeated.blocked), ..wait };
        let place = repeated.place.unwrap_or_else(|| self.clients.blocking.next_place(self.log.end()));
        let until = self.clients.blocking.wait((self.session.id, self.session.db, place), again, keys, wait);
        self.session.waiting = Some(Waiting::Blocked { until });
    }
}

impl NodeEnvironment<'_> {
    /// Fails the transaction of the running session if it watches `key`.
    fn mark_own_watch(&mut self, db: DbIndex, key: &[u8]) {
        if self.session.watched.contains(db, key) {
            self.clients.watchers.fail_watch(self.session);
        }
    }
}
