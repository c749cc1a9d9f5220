//! Checks before a command runs: authentication, arity, permissions, and the state of session and node.

use super::{CallTraits, Run};
use crate::clients::session::Session;
use crate::command::{Command, Family, Flags};
use crate::commit::Room;
use crate::error::Error;
use crate::keys;
use crate::node::Node;
use crate::replication::{Author, takes_job};
use crate::table::CommandIndex;
use std::time::Duration;
use tanist_config::choice::{MaxmemoryPolicy, ProtectedAction};
use tanist_keyspace::KeyHash;
use tanist_replication::PsyncReply;
use tanist_resp::{Args, Proto};
use tanist_types::{LogPos, Now};

/// A reply may reveal the whole log.
const ANY_CHANGE: LogPos = LogPos(u64::MAX);
/// How long a `TANIST PAUSE` that has not run yet holds writes, in case its sentinel disconnects.
const EARLY_HOLD: Duration = Duration::from_secs(2);

/// Libraries repeat a command after this code, or send it to another node.
const NO_DATA_YET: Error = Error::fixed("LOADING This replica has not received the data of its primary yet");

/// Result of the checks.
pub(super) enum Verdict {
    Pass,
    Refuse(Error),
    /// Delay the command and the rest of the session's batch.
    Hold,
    /// Close the connection without a reply.
    Close,
}

/// Which states of the node may reject or delay commands.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Conditions {
    None,
    /// Only those of a primary with quorum commit.
    Quorum,
    Any,
}

impl Node {
    /// Runs all checks. If several fail, the error is the same as in Valkey. `hash` is that of the first key.
    pub(super) fn admit(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        args: Args<'_, '_>,
        (index, command): (CommandIndex, &'static Command),
        hash: Option<KeyHash>,
    ) -> Verdict {
        if !session.unrestricted {
            if let Some(error) = self.refusal_of_reserve(session, command.full_name) {
                return Verdict::Refuse(error);
            }
            if !command.flags.has(Flags::NO_AUTH) && self.must_authenticate(session) {
                return Verdict::Refuse(Error::NO_AUTH);
            }
        }
        if !command.accepts(args.len()) {
            return Verdict::Refuse(Error::arity(command.full_name));
        }
        if command.flags.has(Flags::PROTECTED)
            && let Some(error) = self.refusal_of_protected(session, command)
        {
            return Verdict::Refuse(error);
        }
        if session.multi.is_some() && command.flags.has(Flags::NO_MULTI) {
            return Verdict::Refuse(Error::not_in_multi(command.full_name));
        }
        if !session.unrestricted
            && let Err(error) = self.check_permissions(run.now, session, args, index, command)
        {
            return Verdict::Refuse(error);
        }
        if self.cluster.is_some()
            && let Some(verdict) = self.misrouting(session, (index, command), args, hash)
        {
            return verdict;
        }
        if takes_job(session, command) && self.repl.role.primary().is_some_and(|own| own.pops.are_held()) {
            return Verdict::Hold;
        }
        if command.flags.has(Flags::ADMIN) && self.waits_for_workers(session, command, run.now) {
            return Verdict::Hold;
        }
        self.check_state(run, session, index, command, args)
    }

    /// Whether a command stops all writes, and must first leave workers the time to record their jobs.
    #[cold]
    fn waits_for_workers(&mut self, session: &Session, command: &Command, now: Now) -> bool {
        matches!(command.full_name, "tanist|pause" | "client|pause" | "failover" | "shutdown")
            && session.multi.is_none()
            && !self.scripting.is_suspended()
            && self.repl.role.await_workers(now.mono)
    }

    /// Returns the error for a command that must be enabled by a directive.
    #[cold]
    fn refusal_of_protected(&self, session: &Session, command: &Command) -> Option<Error> {
        let (from, name, directive) = match command.full_name {
            "debug" => (self.config.enable_debug_command, "DEBUG", "enable-debug-command"),
            _ => (self.config.enable_module_command, "MODULE", "enable-module-command"),
        };
        let allowed = match from {
            ProtectedAction::Yes => true,
            ProtectedAction::Local => session.peer.local,
            ProtectedAction::No => false,
        };
        (!allowed).then(|| {
            Error::new(format!(
                "ERR {name} command not allowed. If the {directive} option is set to \"local\", you can run it from a \
                 local connection, otherwise you need to set this option in the configuration file, and then restart \
                 the server."
            ))
        })
    }

    /// Whether the client must authenticate first. Until then it gets `NOAUTH`, for unknown commands too.
    pub(super) fn must_authenticate(&self, session: &Session) -> bool {
        !session.authenticated && !self.clients.users.default().is_open()
    }

    /// Checks whether the state of node and session allows the command. The commands of a transaction are
    /// checked when they are queued and together when `EXEC` begins; then each only with [`Node::refusal`].
    fn check_state(
        &mut self,
        run: &mut Run<'_>,
        session: &mut Session,
        index: CommandIndex,
        command: &'static Command,
        args: Args<'_, '_>,
    ) -> Verdict {
        let conditions = *run.conditions.get_or_insert_with(|| self.conditions());
        debug_assert_eq!(
            conditions,
            self.conditions(),
            "a command for data has changed the state of the node"
        );
        // Usually there are none, and the command's own flags are enough.
        let has_conditions = conditions != Conditions::None;
        let limited = self.config.maxmemory > 0;
        if conditions == Conditions::Quorum && !limited && self.is_plain_call(session, command) {
            self.observe(session, command, CallTraits::of(command), args);
            return Verdict::Pass;
        }
        let traits = if has_conditions || limited {
            self.call_traits(session, command, args)
        } else {
            CallTraits::of(command)
        };
        if has_conditions && session.outlived_role && self.is_replica() && traits.uses_data() {
            return Verdict::Close;
        }
        if self.repl.role.awaits_primary().is_some() && self.waits_for_primary(session, command, traits) {
            return Verdict::Hold;
        }
        if has_conditions && let Some(redirection) = self.redirection(session, traits) {
            return Verdict::Refuse(redirection);
        }
        // A message would reach only the subscribers that have not left yet.
        if has_conditions
            && self.awaits_majority()
            && !session.is_sentinel()
            && (traits.uses_data() || traits.logs() && !traits.changes_users())
        {
            return Verdict::Hold;
        }
        // Also commands that do not look up keys may reveal what is not committed.
        let reveals_log = has_conditions
            && !traits.uses_data()
            && self.repl.commits_by_quorum(&self.log)
            && self.reveals_data(session, index, command, args);
        if has_conditions && traits.uses_data() || reveals_log {
            if self.repl.commits_by_quorum(&self.log) {
                if !self.commit.quorum.is_reached() {
                    return Verdict::Refuse(self.no_quorum());
                }
            } else if self.repl.awaits_group(&self.log)
                && (!self.is_replica()
                    || self.repl.is_without_role()
                    || self.repl.copy.author == Author::ThisProcess)
            {
                // Also as a new replica: it may have the address of a primary whose files were lost.
                return Verdict::Refuse(self.repl.no_group_error(&self.log));
            }
        }
        // While a script is suspended nothing is evicted, because its effects are not in the log yet.
        if limited
            && traits.adds()
            && !self.scripting.is_suspended()
            && run.ctx(self, session, command).lacks_memory()
        {
            return Verdict::Refuse(Error::OOM);
        }
        if has_conditions
            && traits.writes()
            && let Some(error) = self.refusal_of_write(self.obstacle(false))
        {
            return Verdict::Refuse(error);
        }
        if session.proto == Proto::Resp2 && session.is_subscribed() && !allowed_while_subscribed(command) {
            return Verdict::Refuse(Error::new(tanist_connection::subscriber::refusal(command.full_name)));
        }
        if !has_conditions {
            return Verdict::Pass;
        }
        if let Some(error) = self.refusal_of_state(command, traits) {
            return Verdict::Refuse(error);
        }
        if traits.changes_users()
            && let Some(error) = self.refusal_of_user_change(session)
        {
            return Verdict::Refuse(error);
        }
        if command.full_name == "tanist|pause" && self.has_running_write() && !self.is_replica() {
            return self.delay_pause(run.now);
        }
        if let Some(busy) = self.scripting.busy()
            && !self.may_interrupt_script(command)
        {
            return busy.map_or(Verdict::Hold, Verdict::Refuse);
        }
        if self.must_wait(session, command, traits) || reveals_log && self.holds_reads() {
            return Verdict::Hold;
        }
        if let Some(error) = self.refusal_of_stranded(command, args) {
            // Like a write, it waits for a rewrite that has not failed yet.
            return self.log.write_failure(&self.config).map_or(Verdict::Hold, |_| Verdict::Refuse(error));
        }
        if lacks_room(self.commit.room(), traits)
            && !run.is_retry
            && may_be_throttled(session, command, traits)
        {
            return Verdict::Hold;
        }
        // A blocked client has had its turn.
        if self.repl.replicas.throttle.is_closed()
            && !run.is_retry
            && self.waits_for_turn(session, command, traits)
        {
            return Verdict::Hold;
        }
        if traits.uses_data() && self.repl.commits_by_quorum(&self.log) {
            self.observe(session, command, traits, args);
        } else if reveals_log {
            session.uses_data = true;
            self.commit.observe(ANY_CHANGE);
        } else if self.repl.guards_reads() {
            return self.admit_on_replica(run, session, (index, command), traits, args);
        } else if self.is_replica() && traits.reads() && !command.keys.is_empty() {
            self.repl.reads.local += 1;
        }
        Verdict::Pass
    }

    /// Whether the reply to a command, or to one in the transaction that it runs, may reveal data.
    fn reveals_data(
        &self,
        session: &Session,
        index: CommandIndex,
        command: &Command,
        args: Args<'_, '_>,
    ) -> bool {
        match &session.multi {
            Some(multi) if command.full_name == "exec" => {
                args.len() > 1
                    || multi.queue.iter().any(|q| self.table.reveals_data(q.index, q.args.as_args()))
            }
            _ => self.table.reveals_data(index, args),
        }
    }

    /// Whether a command must wait until the session's earlier replies have left. An administrative command may end the
    /// rule that they wait for, and the log that follows `PSYNC` does not wait at all.
    #[cold]
    pub(super) fn waits_for_replies(
        &self,
        run: &Run<'_>,
        session: &Session,
        command: &Command,
        args: Args<'_, '_>,
    ) -> bool {
        let is_admin = |command: &Command| command.flags.has(Flags::ADMIN);
        let is_behind = !session.held.is_empty();
        let follows_data = session.uses_data && run.has_output();
        match &session.multi {
            _ if matches!(command.full_name, "psync" | "sync") => {
                is_behind || follows_data && self.positions().rule.is_some()
            }
            Some(multi)
                if command.full_name != "exec" || !multi.queue.iter().any(|q| is_admin(q.command)) =>
            {
                false
            }
            multi => {
                let at = self.positions();
                let is_unwritten = at.rule.is_some_and(|rule| rule.up_to < session.last_write.min(at.end));
                let mut queued = multi.iter().flat_map(|multi| &multi.queue);
                let leaves_file = may_leave_file(command, args)
                    || queued.any(|q| may_leave_file(q.command, q.args.as_args()));
                follows_data && (is_unwritten && leaves_file || self.commit.has_open_promises(at))
            }
        }
    }

    /// Whether a primary with quorum commit, and no other condition, can run this command for data without more checks.
    #[inline]
    fn is_plain_call(&self, session: &Session, command: &Command) -> bool {
        command.flags.has(Flags::READONLY.and(Flags::WRITE))
            && command.family != Family::Scripting
            && self.commit.quorum.is_reached()
            && !session.is_subscribed()
    }

    /// S-FO4: after the reply to `TANIST PAUSE`, the log must have every write that is or will be acknowledged. So the command
    /// waits for the one that is running, and no other may begin meanwhile.
    #[cold]
    fn delay_pause(&mut self, now: Now) -> Verdict {
        if let Some(Some(error)) = self.scripting.busy() {
            return Verdict::Refuse(error);
        }
        if self.repl.role.hold().is_none() {
            self.hold_writes(now.mono + EARLY_HOLD, None);
            self.repl.mark_dirty();
        }
        Verdict::Hold
    }

    /// Whether a command runs while a script is suspended. A primary keeps its role until the script has ended: otherwise
    /// its log would get only a part of the script's changes. So does a replica with waiting entries that may be acknowledged.
    #[cold]
    fn may_interrupt_script(&self, command: &Command) -> bool {
        let keeps_role = !self.is_replica() || self.scripting.holds_entries() && !self.log.has_members();
        let ends_role = keeps_role && matches!(command.full_name, "tanist|fence" | "tanist|follow");
        command.flags.has(Flags::ALLOW_BUSY) && !ends_role
    }

    /// Records for the reply gate which changes the reply may reveal.
    #[inline]
    pub(super) fn observe(
        &mut self,
        session: &mut Session,
        command: &Command,
        traits: CallTraits,
        args: Args<'_, '_>,
    ) {
        session.uses_data = true;
        self.commit.observe(self.revealed_change(session, command, traits, args));
    }

    /// The end of the last change that the reply to a command may reveal.
    #[inline]
    pub(super) fn revealed_change(
        &self,
        session: &Session,
        command: &Command,
        traits: CallTraits,
        args: Args<'_, '_>,
    ) -> LogPos {
        match &session.multi {
            _ if traits.may_write() => ANY_CHANGE,
            // The failure of a transaction reveals a change, too.
            Some(multi)
                if command.full_name == "exec"
                    && args.len() == 1
                    && session.watched.is_empty()
                    && !session.watched_key_changed =>
            {
                let changes = multi.queue.iter().map(|q| self.last_change(q.command, q.args.as_args()));
                changes.max().unwrap_or_default()
            }
            Some(_) if command.full_name == "exec" => ANY_CHANGE,
            _ => self.last_change(command, args),
        }
    }

    /// Lets the replies of the running batch wait until all entries so far are committed.
    pub(super) fn observe_whole_log(&mut self) {
        if self.repl.commits_by_quorum(&self.log) {
            self.commit.observe(ANY_CHANGE);
        }
    }

    /// The end of the last change of the keys that a command refers to; the maximum if it may read others.
    fn last_change(&self, command: &Command, args: Args<'_, '_>) -> LogPos {
        // Functions are data too, but have no key. Administrative commands may show any part of the log.
        if command.family == Family::Scripting || command.flags.has(Flags::ADMIN) {
            return ANY_CHANGE;
        }
        if let Some(last) = self.commit.recent_changes.last_if_committed() {
            return last;
        }
        let reads_others = command.keys.is_empty()
            || command.flags.has(Flags::TOUCHES_ARBITRARY_KEYS)
            || matches!(command.name, "sort" | "sort_ro" | "clusterscan");
        if reads_others {
            return ANY_CHANGE;
        }
        let mut last = LogPos::ZERO;
        let changes = &self.commit.recent_changes;
        keys::visit(command, args, &mut |key| last = last.max(changes.last(args.at(key.index))))
            .map_or(ANY_CHANGE, |()| last)
    }

    /// Checks role and state of the node for a command from a transaction's queue: earlier commands of the
    /// queue may have changed them. An obstacle that has appeared since `EXEC` began would tear the transaction apart.
    pub(super) fn refusal(&self, session: &Session, command: &Command, args: Args<'_, '_>) -> Option<Error> {
        if self.conditions() == Conditions::None {
            return None;
        }
        let traits = self.single_call_traits(command, args);
        self.redirection(session, traits)
            .or_else(|| self.refusal_of_write(session.last_exec.obstacle.clone()).filter(|_| traits.writes()))
            .or_else(|| self.refusal_of_state(command, traits))
            .or_else(|| self.refusal_of_stranded(command, args).filter(|_| session.last_exec.hides_stranded))
            .or_else(|| traits.changes_users().then(|| self.refusal_of_user_change(session))?)
    }

    /// Returns what keeps the node from accepting writes for now: its disk, or a lack of replicas. If both do, a command
    /// in a script gets the other error, as in Valkey.
    pub(crate) fn obstacle(&self, in_script: bool) -> Option<Error> {
        let unsaved = self.cannot_save().then_some(Error::MISCONF);
        let unsaved = unsaved.or_else(|| {
            let why = self.log.write_failure(&self.config)?;
            Some(Error::new(format!("MISCONF Errors writing to the AOF file: {why}")))
        });
        let lacks_replicas = !self.repl.replicas.are_enough || self.refuses_single_copy();
        let alone = (!self.is_replica() && lacks_replicas).then_some(Error::NO_REPLICAS);
        let alone =
            (!self.is_replica() && self.config.quorum_commit_forming).then_some(Error::FORMING).or(alone);
        let alone = self.is_shard_forming().then_some(super::routing::FORMING).or(alone);
        if in_script { alone.or(unsaved) } else { unsaved.or(alone) }
    }

    /// Returns why the node rejects a write: because of this obstacle, or because of its role.
    pub(crate) fn refusal_of_write(&self, obstacle: Option<Error>) -> Option<Error> {
        let is_read_only =
            self.is_replica() && (self.config.replica_read_only || self.repl.shares_data(&self.log));
        // Clients of a primary that was replaced because of its disk ask the sentinels again only after `READONLY`.
        let reason = obstacle.filter(|_| !(is_read_only && self.repl.belongs_to_group()));
        reason.or_else(|| is_read_only.then_some(Error::READ_ONLY))
    }

    /// Returns the error that a write gets on a primary now, or a read on any other node, whatever its key and its user are.
    #[must_use]
    pub fn refusal_of_role(&self) -> Option<String> {
        let cannot_evict =
            self.config.maxmemory_policy == MaxmemoryPolicy::NoEviction || self.memory.eviction.is_stuck;
        let error = if self.is_loading() {
            Some(Error::LOADING)
        } else if let Some(busy) = self.scripting.busy().flatten() {
            Some(busy)
        } else if self.cluster.as_ref().is_some_and(|cluster| !cluster.core.is_up()) {
            Some(super::routing::DOWN)
        } else if self.repl.is_without_role() {
            Some(self.repl.no_role_error(&self.log))
        } else if self.is_replica() {
            self.is_stale().then(|| self.stale_error())
        } else if self.repl.commits_by_quorum(&self.log) && !self.commit.quorum.is_reached() {
            Some(self.no_quorum())
        } else if cannot_evict && self.memory_users().exceed_limit() {
            Some(Error::OOM)
        } else {
            self.obstacle(false)
        };
        error.map(|error| error.text().to_owned())
    }

    /// Returns the reply of a replica that serves no data without its primary.
    pub(crate) fn stale_error(&self) -> Error {
        const REMOVED: Error = Error::fixed(
            "MASTERDOWN An operator has removed this node from its group. To add it again, run `tanist join` on its host.",
        );
        if self.repl.election.is_removed() { REMOVED } else { Error::MASTER_DOWN }
    }

    /// Returns why the node rejects reads, or all commands.
    fn refusal_of_state(&self, command: &Command, traits: CallTraits) -> Option<Error> {
        // A restarted primary copies its data back while the link is down. `PSYNC` refuses all others itself.
        let is_exempt = || {
            let copy = &self.repl.copy;
            command.full_name == "psync"
                && !self.repl.is_without_role()
                && !copy.is_broken()
                && copy.freshness.is_readable()
        };
        if self.is_stale() && !traits.runs_stale() && !is_exempt() {
            match self.repl.is_without_role() || self.repl.last_primary.is_forgotten() {
                // After any other error Redis tries `SYNC`, without a pause, and then never acknowledges the log.
                _ if command.full_name == "psync" => Some(Error::fixed(PsyncReply::NO_LINK)),
                // A node without a role answers `PING`: otherwise liveness probes would kill it, or an
                // orchestrator would not start the nodes that it waits for.
                true if command.full_name == "ping" => None,
                true => Some(self.repl.no_role_error(&self.log)),
                false if self.repl.copy.stalls.has_partial_entry() => {
                    (command.full_name != "ping").then_some(Error::PARTIAL_ENTRY)
                }
                false => Some(self.stale_error()),
            }
        } else if (self.is_loading() || self.repl.is_flushed_for_load()) && !traits.runs_loading() {
            Some(Error::LOADING)
        } else {
            let lacks_data =
                traits.uses_data() && self.repl.lacks_first_copy(&self.config) && self.data.total_keys() == 0;
            // A script that allows stale data runs, and its commands get the error above.
            (lacks_data && !self.is_stale()).then_some(NO_DATA_YET)
        }
    }

    /// Whether the command must wait for another operation to end.
    fn must_wait(&self, session: &Session, command: &'static Command, traits: CallTraits) -> bool {
        // A sentinel's other commands would wait behind its hello, and the node would seem to hang. It is not logged.
        let is_local_hello = || {
            !traits.may_write() && (session.is_only_sentinel() || self.is_replica() && session.is_sentinel())
        };
        if let Some(pause) = self.clients.pause
            && session.kind == crate::SessionKind::Normal
            && !command.flags.has(Flags::NO_AUTH)
            && (pause.all && command.name != "client" || traits.logs() && !is_local_hello())
        {
            return true;
        }
        // During a shutdown or switchover no writes are accepted, so that replicas can catch up. Messages
        // published by sentinels are not writes.
        let frozen = self.repl.role.holds_writes() && (!session.is_sentinel() || traits.may_write());
        if (self.shutdown.holds_writes() && !is_local_hello() || frozen) && traits.logs() {
            return true;
        }
        if traits.uses_data() && self.holds_reads() {
            return true;
        }
        if self.config_changes.drains_until().is_some() && traits.logs() && !session.is_sentinel() {
            return true;
        }
        let is_failing = self.log.rewrites.failures > 0 || self.log.file.failure().is_some();
        if self.log.file.would_mislead_start() && !is_failing && command.full_name == "config|rewrite" {
            return true;
        }
        let is_only_in_memory = self.log.lacks_base() && self.repl.replicas.links.online().next().is_none();
        let awaits_rewrite =
            (is_only_in_memory || self.log.awaits_rewrite(&self.config)) && self.log.rewrites.failures == 0;
        let is_held = (awaits_rewrite || self.repl.awaits_copies()) && !self.is_replica();
        if (self.log.holds_writes() || is_held) && traits.may_write() {
            return true;
        }
        if self.log.rewrites.is_switching() && self.config.replicate_users && traits.changes_users() {
            return true;
        }
        // Keys that are being migrated, and data that is being reloaded, must not change.
        (self.migration.running.is_some() || self.saving.reloading.is_some()) && traits.may_write()
    }

    /// Whether a command must wait because a replica lags, and queues its session then.
    #[cold]
    fn waits_for_turn(&mut self, session: &Session, command: &Command, traits: CallTraits) -> bool {
        traits.logs()
            && may_be_throttled(session, command, traits)
            && self.repl.replicas.throttle.delay(session)
    }

    /// Whether all commands for data must wait.
    pub(super) fn holds_reads(&self) -> bool {
        // With quorum commit a read needs entries too: for its confirmation, and to remove expired data.
        let reads_need_log = !self.is_replica() && self.repl.needs_confirmation(&self.log);
        reads_need_log && self.is_log_frozen()
            || self.config_changes.drains_until().is_some()
            || self.repl.role.awaits_former_group()
    }

    /// Whether the command must wait until the new primary is known. In the last step of a `FAILOVER` these
    /// are writes, `WAIT`, and reads that `replica-serve-stale-data no` forbids; otherwise only commands that
    /// will be redirected.
    #[cold]
    fn waits_for_primary(&self, session: &Session, command: &'static Command, traits: CallTraits) -> bool {
        let writes = traits.writes() || traits.changes_users();
        if session.redirects && (writes || traits.uses_data() && !session.readonly) {
            return true;
        }
        let waits = writes
            || traits.logs() && !session.is_sentinel()
            || command.flags.has(Flags::BLOCKING) && !traits.reads()
            || self.is_stale() && !traits.runs_stale();
        waits && self.repl.role.is_handing_over()
    }

    /// Whether the data of this replica is too old to be read, or contains a part of an entry.
    pub(crate) fn is_stale(&self) -> bool {
        self.is_replica()
            && (self.repl.is_resuming()
                || self.repl.last_primary.is_forgotten()
                || self.repl.copy.stalls.has_partial_entry()
                || (!self.repl.copy.freshness.is_readable() || !self.config.replica_serve_stale_data)
                    && !self.repl.is_fresh_replica())
    }

    /// Returns the redirection to the primary for clients that support it. Reads and scripts are redirected too, except
    /// after `READONLY`.
    pub(crate) fn redirection(&self, session: &Session, traits: CallTraits) -> Option<Error> {
        let reads = traits.uses_data() && !session.readonly;
        (reads || traits.writes()).then(|| self.redirection_to_primary(session))?
    }

    /// The error that names the primary, if this node knows it and the client follows redirections.
    pub(super) fn redirection_to_primary(&self, session: &Session) -> Option<Error> {
        let primary = self
            .repl
            .role
            .upstream()
            .filter(|_| session.redirects && !self.repl.is_without_role() && self.cluster.is_none())?;
        Some(Error::new(format!("REDIRECT {}:{}", primary.address.host, primary.address.port)))
    }

    /// Whether writes are rejected because the last save failed: they would be lost with the process. Unlike
    /// in Redis, `PING` still works, so that a full disk does not make a supervisor kill a process whose data
    /// is only in memory.
    pub(crate) fn cannot_save(&self) -> bool {
        !self.saving.last_ok && self.config.stop_writes_on_bgsave_error && !self.config.save.is_empty()
    }

    /// Returns whether commands must be checked against the node's state at all.
    #[inline]
    pub(super) fn conditions(&self) -> Conditions {
        let has_any = self.clients.pause.is_some()
            || self.scripting.is_suspended()
            || self.config_changes.drains_until().is_some()
            || self.is_loading()
            || self.log.file.is_stalled()
            || self.log.file.would_mislead_start()
            || self.log.holds_writes()
            || self.repl.awaits_copies()
            || self.repl.role.awaits_former_group()
            || self.is_log_frozen()
            || self.commit.room() != Room::Free
            || self.repl.replicas.throttle.is_closed()
            || self.migration.running.is_some()
            || self.saving.reloading.is_some()
            || self.is_replica()
            || self.cannot_save()
            || self.config.quorum_commit_forming
            || self.lacks_second_member()
            || self.config.min_replicas_to_write > 0;
        match (has_any, self.log.has_members()) {
            (false, true) => Conditions::Quorum,
            (false, false) if !self.config.quorum_commit.is_required() => Conditions::None,
            _ => Conditions::Any,
        }
    }
}

/// A9: whether replies may no longer wait for the append-only file after this command.
fn may_leave_file(command: &Command, args: Args<'_, '_>) -> bool {
    let names = |name: &str| (2..args.len()).any(|at| args.at(at).eq_ignore_ascii_case(name.as_bytes()));
    match command.full_name {
        "config|set" => names("appendonly") || names("dir"),
        name => matches!(
            name.split('|').next(),
            Some("replicaof" | "slaveof" | "failover" | "tanist" | "cluster")
        ),
    }
}

/// A transaction waits at its `EXEC`. Operators and sentinels may be needed to end the wait.
fn may_be_throttled(session: &Session, command: &Command, traits: CallTraits) -> bool {
    let runs_now = session.multi.is_none() || command.full_name == "exec";
    let is_exempt = command.flags.has(Flags::ADMIN) || session.is_sentinel() && !traits.may_write();
    runs_now && !is_exempt
}

/// Whether a command waits for room in the reply gate.
fn lacks_room(room: Room, traits: CallTraits) -> bool {
    match room {
        Room::Free => false,
        Room::Full => traits.logs() || traits.uses_data(),
        Room::Stuck => traits.logs() && !traits.uses_data(),
    }
}

fn allowed_while_subscribed(command: &Command) -> bool {
    matches!(
        command.full_name,
        "subscribe"
            | "unsubscribe"
            | "psubscribe"
            | "punsubscribe"
            | "ssubscribe"
            | "sunsubscribe"
            | "ping"
            | "quit"
            | "reset"
    )
}
