//! The scripts that a client has sent. A library such as ioredis sends each only once on a connection, but the next `EVALSHA` may
//! go to another shard. So its lane loads the script first.

use std::collections::BTreeMap;
use std::sync::Arc;
use tanist_commands::command::Command;
use tanist_resp::{Args, encode_command};
use tanist_types::Id;

/// With more bytes of scripts, the earlier ones are forgotten. Their `EVALSHA` can then get `NOSCRIPT`, as after an eviction.
const MAX_BYTES: usize = 1 << 20;

/// The SHA-1 of a script.
type Digest = Id<Script>;

#[derive(Clone, Debug)]
pub(super) struct Script {
    /// Counts the scripts of its client. One that is sent again after a flush gets a new number, so that lanes load it again.
    pub(super) number: u64,
    /// Its `SCRIPT LOAD`.
    pub(super) load: Arc<[u8]>,
}

#[derive(Debug, Default)]
pub(super) struct Scripts {
    all: BTreeMap<Digest, Script>,
    bytes: usize,
    count: u64,
}

impl Scripts {
    /// Records the script that a command contains. Returns the one that it needs, if that is known.
    pub(super) fn note(&mut self, command: &Command, args: Args<'_, '_>) -> Option<Script> {
        match command.full_name {
            "evalsha" | "evalsha_ro" => return self.all.get(&Digest::parse(args.at(1)).ok()?).cloned(),
            "eval" | "eval_ro" => self.add(args.at(1)),
            "script|load" => self.add(args.at(2)),
            "script|flush" => self.clear(),
            _ => {}
        }
        None
    }

    fn add(&mut self, body: &[u8]) {
        let digest = Digest::from_bytes(tanist_scripting::sha1::digest(body));
        if body.len() > MAX_BYTES || self.all.contains_key(&digest) {
            return;
        }
        let mut load = Vec::new();
        encode_command(&mut load, &[b"SCRIPT", b"LOAD", body]);
        if self.bytes + load.len() > MAX_BYTES {
            self.clear();
        }
        (self.bytes, self.count) = (self.bytes + load.len(), self.count + 1);
        self.all.insert(digest, Script { number: self.count, load: load.into() });
    }

    fn clear(&mut self) {
        *self = Scripts { count: self.count, ..Scripts::default() };
    }
}
