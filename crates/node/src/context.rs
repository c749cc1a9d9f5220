//! Context of a running command. The node's own commands get the whole node ([`Ctx`]); data commands get only the parts
//! that [`Ctx::with_data`] lends them.

use crate::clients::session::Session;
use crate::command::{Command, Family, Flags};
use crate::environment::NodeEnvironment;
use crate::error::{Error, Outcome};
use crate::input::Stopwatch;
use crate::memory::expiry::is_importing;
use crate::node::Node;
use crate::output::{LogLevel, Output, Outputs};
use tanist_commands::entry::EntryOf;
use tanist_commands::{Caller, Changes, Ctx as DataCtx};
use tanist_keyspace::{Db, KeyHash};
use tanist_resp::{Args, Reply};
use tanist_types::{DbIndex, Mono, Now, UnixMs};

/// Runs a command of the node whose name, arity and preconditions have been checked.
pub(crate) type NodeHandler = fn(&mut Ctx<'_>, Args<'_, '_>) -> Outcome;

/// The table entry of a command of the node.
pub(crate) type TableEntry = EntryOf<NodeHandler>;

/// The handler of any command.
#[derive(Clone, Copy)]
pub(crate) enum Handler {
    Data(tanist_commands::Handler),
    Node(NodeHandler),
}

pub(crate) struct Ctx<'a> {
    pub(crate) node: &'a mut Node,
    /// The session that sent the command; while it runs, `node.clients.sessions` does not contain it.
    pub(crate) session: &'a mut Session,
    /// Reply buffer.
    pub(crate) out: &'a mut Vec<u8>,
    pub(crate) outs: &'a mut Outputs,
    /// Measures the time of commands called by this one.
    pub(crate) watch: &'a dyn Stopwatch,
    pub(crate) now: Now,
    pub(crate) command: &'static Command,
    /// Runs inside `EXEC` or a script and must not block.
    pub(crate) in_transaction: bool,
}

impl Ctx<'_> {
    /// Runs the handler of a data command. `first_hash` is the hash of its first key, if that is already computed.
    #[inline(always)]
    pub(crate) fn run_data(
        mut self,
        handler: tanist_commands::Handler,
        args: Args<'_, '_>,
        first_hash: Option<KeyHash>,
    ) -> (Outcome, Changes) {
        let checks_fields = self.command.family == Family::Hash && self.node.data.has_expiring_fields();
        self.lend_data(first_hash, |ctx| {
            if checks_fields {
                ctx.remove_hidden_fields_of_command(args);
            }
            let outcome = handler(ctx, args);
            ctx.publish_new_keys();
            (outcome, ctx.changes)
        })
    }

    /// Runs the handler of a command of the node. It may run other commands, whose changes are their own.
    #[inline(never)]
    pub(crate) fn run(mut self, handler: NodeHandler, args: Args<'_, '_>) -> (Outcome, Changes) {
        let outer = (self.node.log.dirty, self.node.log.rewritten);
        (self.node.log.dirty, self.node.log.rewritten) = (0, false);
        let outcome = handler(&mut self, args);
        if self.node.data.has_created() {
            self.with_data(|ctx| ctx.publish_new_keys());
        }
        let changes = Changes { count: self.node.log.dirty, is_rewritten: self.node.log.rewritten };
        (self.node.log.dirty, self.node.log.rewritten) = outer;
        (outcome, changes)
    }

    /// Calls `f` with the context of a data command. Its changes count as those of the running command.
    pub(crate) fn with_data<R>(&mut self, f: impl FnOnce(&mut DataCtx<'_>) -> R) -> R {
        let (result, changes) = self.lend_data(None, |ctx| (f(ctx), ctx.changes));
        self.node.log.dirty += changes.count;
        self.node.log.rewritten |= changes.is_rewritten;
        result
    }

    /// Always inlined, so that only the context of the data command is built in memory.
    #[inline(always)]
    fn lend_data<R>(&mut self, first_hash: Option<KeyHash>, f: impl FnOnce(&mut DataCtx<'_>) -> R) -> R {
        let caller = self.caller();
        let node = &mut *self.node;
        let mut ctx = DataCtx {
            data: &mut node.data,
            out: self.out,
            now: self.now,
            command: self.command,
            first_hash,
            caller,
            config: &node.config,
            rng: &mut node.rng,
            usage: &node.memory.usage,
            stats: &mut node.stats.keys,
            changes: Changes::default(),
            events: node.clients.events,
            // Reads hardly ever change a key, so they skip the check.
            has_observers: !self.command.flags.has(Flags::WRITE)
                || node.clients.observes_keys()
                || node.memory.usage.counts_only_changes(),
            env: &mut NodeEnvironment {
                session: self.session,
                outs: self.outs,
                clients: &mut node.clients,
                log: &mut node.log,
                repl: &node.repl,
                config: &node.config,
                table: &node.table,
                shutdown: &node.shutdown,
                migration: &node.migration,
                saving: &node.saving,
                cluster: node.cluster.as_deref(),
                skips_checksums: node.debug.skip_checksums,
            },
        };
        f(&mut ctx)
    }

    #[inline]
    fn caller(&self) -> Caller {
        Caller {
            db: self.session.db,
            proto: self.session.proto,
            no_touch: self.session.no_touch,
            is_primary: self.session.is_primary(),
            is_importing: self.session.import_source && is_importing(&self.node.config, &self.node.repl),
            in_transaction: self.in_transaction,
        }
    }

    /// Returns the reply encoder for the session's protocol.
    pub(crate) fn reply(&mut self) -> Reply<'_> {
        Reply::new(self.out, self.session.proto)
    }

    pub(crate) fn db_index(&self) -> DbIndex {
        self.session.db
    }

    pub(crate) fn db(&self) -> &Db {
        self.node.data.db(self.session.db)
    }

    /// Logs `args` instead of the received command.
    pub(crate) fn effect(&mut self, args: &[&[u8]]) {
        self.no_effect();
        self.node.log.add_effect(self.session.db, args);
    }

    /// Keeps the command out of the log although it changed something: the change is local to this node.
    pub(crate) fn no_effect(&mut self) {
        self.node.log.rewritten = true;
    }

    pub(crate) fn log(&mut self, level: LogLevel, text: impl Into<String>) {
        self.outs.log(level, text);
    }

    /// Passes memory to the background thread that frees it.
    pub(crate) fn discard(&mut self, garbage: tanist_keyspace::Garbage) {
        self.node.stats.lazyfreed_objects += garbage.entries() as u64;
        self.outs.push(Output::Discard(garbage));
    }

    pub(crate) fn wall(&self) -> UnixMs {
        self.now.wall()
    }

    /// The time against which expiry is checked.
    pub(crate) fn expiry_now(&self) -> UnixMs {
        self.caller().expiry_now(self.now)
    }

    /// Parses a timeout in milliseconds and returns its deadline; `None` for zero, which means no timeout.
    pub(crate) fn milliseconds(&self, text: &[u8]) -> Result<Option<Mono>, Error> {
        tanist_commands::blocking::milliseconds(text, self.now)
    }

    /// Error for a wrong number of arguments that only the handler can detect.
    pub(crate) fn arity_error(&self) -> Error {
        Error::arity(self.command.full_name)
    }
}
