//! Context of a running data command: the data, the reply, the effects and the time.
//!
//! - `lookup`: reads and changes keys; `expiry`: removes expired ones on the way; `hidden`: what quorum commit adds.
//! - `changes`: every change of data ends in [`Ctx::changed`] or a method built on it.
//! - `environment`: the rest of the node.

mod changes;
mod environment;
mod expiry;
mod hidden;
mod lookup;

pub use changes::Changes;
pub use environment::Environment;
pub(crate) use lookup::{live, typed};

use crate::Error;
use crate::command::Command;
use crate::usage::Usage;
use tanist_config::{NotifyFlags, ServerConfig};
use tanist_keyspace::collections::IGNORE_EXPIRY;
use tanist_keyspace::{Db, DbMut, KeyHash, Keyspace};
use tanist_resp::{Args, Limits, Proto, Reply};
use tanist_types::{DbIndex, Now, Rng, UnixMs};

/// What the handler of a data command can access. The node builds one for every call, so it must stay small.
pub struct Ctx<'a> {
    /// All databases.
    pub data: &'a mut Keyspace,
    /// Reply buffer.
    pub out: &'a mut Vec<u8>,
    /// The time of the call.
    pub now: Now,
    /// The running command.
    pub command: &'static Command,
    /// Hash of the command's first key, if it is already computed.
    pub first_hash: Option<KeyHash>,
    /// Who runs it, and how.
    pub caller: Caller,
    /// Limits and options.
    pub config: &'a ServerConfig,
    /// Chooses random elements, and advances access counters.
    pub rng: &'a mut Rng,
    /// How accesses are recorded.
    pub usage: &'a Usage,
    /// Counts hits, misses and expiries.
    pub stats: &'a mut KeyStats,
    /// What the command has changed so far.
    pub changes: Changes,
    /// Classes of keyspace events that are published.
    pub events: NotifyFlags,
    /// `false` if neither [`Environment::key_changed`] nor the eviction policy has anything to do for a changed key.
    pub has_observers: bool,
    /// The rest of the node.
    pub env: &'a mut dyn Environment,
}

/// The settings of the session that runs a command.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// The selected database.
    pub db: DbIndex,
    /// Protocol of the reply.
    pub proto: Proto,
    /// `CLIENT NO-TOUCH`
    pub no_touch: bool,
    /// The command comes from a replication log or an append-only file, not from a client.
    pub is_primary: bool,
    /// `CLIENT IMPORT-SOURCE`, on a primary in `import-mode`.
    pub is_importing: bool,
    /// The command runs inside `EXEC` or a script and must not block.
    pub in_transaction: bool,
}

/// Statistics on keys.
#[derive(Clone, Copy, Debug, Default)]
pub struct KeyStats {
    /// Lookups by reads that found their key.
    pub hits: u64,
    /// Those that did not.
    pub misses: u64,
    /// Keys that were removed because they had expired.
    pub expired_keys: u64,
    /// Hash fields that were removed or overwritten because they had expired.
    pub expired_fields: u64,
}

impl Caller {
    /// The time against which expiry is checked. Nothing has expired for the commands of a log, or for the import source:
    /// the server that ran them first has decided that, and sends the removals.
    #[inline]
    pub fn expiry_now(self, now: Now) -> UnixMs {
        if self.replays() { IGNORE_EXPIRY } else { now.wall() }
    }

    /// Whether another server has run the command first. Its log can have forms that clients may not send.
    #[inline]
    pub(crate) fn replays(self) -> bool {
        self.is_primary || self.is_importing
    }
}

impl Ctx<'_> {
    /// Returns the reply encoder for the caller's protocol.
    pub(crate) fn reply(&mut self) -> Reply<'_> {
        Reply::new(self.out, self.caller.proto)
    }

    /// Maximum length of the reply buffer. A client that exceeds it is closed and gets none of the replies
    /// (`client-output-buffer-limit`), so commands may stop writing.
    pub(crate) fn reply_bound(&self) -> usize {
        self.out.len().saturating_add(self.env.reply_limit())
    }

    pub(crate) fn db_index(&self) -> DbIndex {
        self.caller.db
    }

    pub(crate) fn db(&self) -> &Db {
        self.data.db(self.caller.db)
    }

    /// The selected database, mutable. The caller reports changes with [`Ctx::changed`].
    pub(crate) fn db_mut(&mut self) -> DbMut<'_> {
        self.data.db_mut(self.caller.db)
    }

    /// Returns the hash of argument `i`, which is a key. The hash of the first key is already computed.
    #[inline(always)]
    pub(crate) fn hash(&self, args: Args<'_, '_>, i: usize) -> KeyHash {
        match self.first_hash {
            Some(hash) if i == self.command.first_key() => hash,
            _ => self.hash_later_key(args.at(i)),
        }
    }

    #[inline(never)]
    fn hash_later_key(&self, key: &[u8]) -> KeyHash {
        self.data.hash(key)
    }

    /// Calls `each` with the index and hash of every argument in `keys`. The entries of several keys are
    /// prefetched together, so that their cache misses overlap.
    pub(crate) fn each_key(
        &mut self,
        args: Args<'_, '_>,
        mut keys: impl Iterator<Item = usize>,
        mut each: impl FnMut(&mut Self, usize, KeyHash),
    ) {
        const KEYS_PER_PREFETCH: usize = 16;
        let mut ahead = [(0, KeyHash(0)); KEYS_PER_PREFETCH];
        loop {
            let mut count = 0;
            for (slot, i) in ahead.iter_mut().zip(&mut keys) {
                *slot = (i, self.hash(args, i));
                count += 1;
            }
            let ahead = &ahead[..count];
            if count > 1 {
                let db = self.db();
                ahead.iter().for_each(|&(_, hash)| db.prefetch(hash));
                ahead.iter().for_each(|&(_, hash)| db.prefetch_entry(hash));
            }
            ahead.iter().for_each(|&(i, hash)| each(self, i, hash));
            if count < KEYS_PER_PREFETCH {
                return;
            }
        }
    }

    pub(crate) fn wall(&self) -> UnixMs {
        self.now.wall()
    }

    /// The time against which expiry is checked.
    #[inline]
    pub(crate) fn expiry_now(&self) -> UnixMs {
        self.caller.expiry_now(self.now)
    }

    /// Maximum length of a string that the command may create, in bytes. `proto-max-bulk-len` applies only to clients: a
    /// logged command has passed the limit that was in effect when it first ran.
    pub fn max_string_len(&self) -> u64 {
        if self.caller.is_primary { Limits::MAX_COMMAND as u64 } else { self.config.proto_max_bulk_len }
    }

    /// Returns whether argument `i` is this option, which is the only one and was added to a command with a fixed arity.
    #[inline]
    pub(crate) fn last_option(&self, args: Args<'_, '_>, i: usize, option: &str) -> Result<bool, Error> {
        match args.get(i) {
            None => Ok(false),
            Some(word) if args.len() == i + 1 && word.eq_ignore_ascii_case(option.as_bytes()) => Ok(true),
            Some(_) => Err(self.arity_error()),
        }
    }

    /// Error for a wrong number of arguments that only the handler can detect.
    pub(crate) fn arity_error(&self) -> Error {
        Error::arity(self.command.full_name)
    }
}
