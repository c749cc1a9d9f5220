//! The script cache of `EVAL` and `EVALSHA`.
//!
//! Scripts loaded with `SCRIPT LOAD` stay until `SCRIPT FLUSH`. Of those loaded by `EVAL`, at most
//! [`MAX_EVAL_SCRIPTS`] are kept and the least recently used are evicted, as in Valkey, so that clients that embed
//! values in their scripts do not fill the memory.

use crate::engine::{Engine, FunctionRef, Purpose, Versions};
use crate::flags::{self, Flags};
use crate::sha1;
use crate::sources::Sources;
use hashbrown::{DefaultHashBuilder, HashMap, HashTable};
use std::hash::BuildHasher;

/// Maximum number of cached scripts that were loaded by `EVAL`.
const MAX_EVAL_SCRIPTS: usize = 500;

/// A compiled script.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Found {
    /// SHA-1 of the source.
    pub sha: [u8; 20],
    /// The compiled code.
    pub function: FunctionRef,
    /// Flags; `None` if the script has no `#!` line.
    pub flags: Option<Flags>,
}

#[derive(Debug)]
struct Script {
    found: Found,
    body: Box<[u8]>,
    /// Whether it can be evicted: only `EVAL` has loaded it. Then it is in the LRU list.
    evaled: bool,
    newer: Option<usize>,
    older: Option<usize>,
}

/// All cached scripts and the Lua state that runs them.
#[derive(Debug)]
pub struct Scripts {
    /// The scripts of the group. They count as cached, and are compiled at their first use.
    pub replicated: Sources,
    engine: Option<Box<Engine>>,
    /// Whether a run has taken the state, see [`Scripts::take_engine`].
    engine_in_use: bool,
    versions: Versions,
    slots: Vec<Option<Script>>,
    free: Vec<usize>,
    by_sha: HashMap<[u8; 20], usize>,
    by_body: HashTable<usize>,
    hasher: DefaultHashBuilder,
    newest: Option<usize>,
    oldest: Option<usize>,
    evaled: usize,
    bytes: usize,
    evicted: u64,
}

impl Scripts {
    /// Creates an empty cache.
    #[must_use]
    pub fn new(versions: Versions) -> Scripts {
        Scripts {
            replicated: Sources::default(),
            engine: None,
            engine_in_use: false,
            versions,
            slots: Vec::new(),
            free: Vec::new(),
            by_sha: HashMap::new(),
            by_body: HashTable::new(),
            hasher: DefaultHashBuilder::default(),
            newest: None,
            oldest: None,
            evaled: 0,
            bytes: 0,
            evicted: 0,
        }
    }

    /// Returns the Lua state, created on first use.
    ///
    /// # Errors
    /// The text of an error reply, if there is no memory or the state is in use.
    pub fn engine(&mut self) -> Result<&mut Engine, String> {
        if self.engine.is_none() && !self.engine_in_use {
            let engine = Engine::new(Purpose::Scripts, self.versions);
            self.engine =
                Some(Box::new(engine.map_err(|error| format!("ERR No memory for scripts: {error}"))?));
        }
        self.engine.as_deref_mut().ok_or_else(|| "ERR a script is running".into())
    }

    /// Finds a script by its SHA-1 and marks it as used.
    pub fn find(&mut self, sha: &[u8; 20]) -> Option<Found> {
        if let Some(&slot) = self.by_sha.get(sha) {
            return self.mark_used(slot);
        }
        let source = self.replicated.get(sha)?.to_vec();
        self.load(&source, true).ok()
    }

    /// Adds a compiled script to those of the group. Returns its source if it was not among them.
    pub fn replicate(&mut self, sha: &[u8; 20]) -> Option<&[u8]> {
        let script = self.slots[*self.by_sha.get(sha)?].as_ref()?;
        self.replicated.add(&script.body).then_some(&script.body)
    }

    /// Finds a script by its source and marks it as used; compiles it if it is new. `evaled`: loaded by
    /// `EVAL`, so it can be evicted.
    ///
    /// # Errors
    /// The text of an error reply.
    pub fn load(&mut self, body: &[u8], evaled: bool) -> Result<Found, String> {
        let hash = self.hasher.hash_one(body);
        let slots = &self.slots;
        let has = |slot: &usize| slots[*slot].as_ref().is_some_and(|s| *s.body == *body);
        if let Some(&slot) = self.by_body.find(hash, has) {
            if !evaled {
                self.unlink(slot);
            }
            return self.mark_used(slot).ok_or_else(|| "ERR script was evicted".into());
        }
        self.compile(body, hash, evaled)
    }

    fn compile(&mut self, body: &[u8], hash: u64, evaled: bool) -> Result<Found, String> {
        let flags = flags::of_script(body)?;
        let code = match flags {
            Some(_) => body.iter().position(|&b| b == b'\n').map_or(body, |end| &body[end..]),
            None => body,
        };
        let function = self.engine()?.compile(code).map_err(|message| {
            format!("ERR Error compiling script (new function): {}", String::from_utf8_lossy(&message))
        })?;
        let found = Found { sha: sha1::digest(body), function, flags };
        if evaled && self.evaled >= MAX_EVAL_SCRIPTS {
            self.evict();
        }
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        self.bytes += body.len() + size_of::<Script>();
        self.slots[slot] = Some(Script { found, body: body.into(), evaled: false, newer: None, older: None });
        self.by_sha.insert(found.sha, slot);
        let (slots, hasher) = (&self.slots, &self.hasher);
        let rehash = |slot: &usize| slots[*slot].as_ref().map_or(0, |s| hasher.hash_one(&*s.body));
        self.by_body.insert_unique(hash, slot, rehash);
        if evaled {
            self.link(slot);
        }
        Ok(found)
    }

    /// Marks a script as used and returns it.
    fn mark_used(&mut self, slot: usize) -> Option<Found> {
        let script = self.slots[slot].as_ref()?;
        let found = script.found;
        if script.evaled && self.newest != Some(slot) {
            self.unlink(slot);
            self.link(slot);
        }
        Some(found)
    }

    /// Puts a script at the front of the LRU list.
    fn link(&mut self, slot: usize) {
        let older = self.newest.replace(slot);
        if let Some(script) = &mut self.slots[slot] {
            (script.evaled, script.newer, script.older) = (true, None, older);
        }
        match older {
            Some(older) => self.set_newer(older, Some(slot)),
            None => self.oldest = Some(slot),
        }
        self.evaled += 1;
    }

    /// Removes a script from the LRU list.
    fn unlink(&mut self, slot: usize) {
        let Some(script) = self.slots[slot].as_mut().filter(|s| s.evaled) else { return };
        script.evaled = false;
        let (newer, older) = (script.newer.take(), script.older.take());
        match newer {
            Some(newer) => {
                if let Some(script) = &mut self.slots[newer] {
                    script.older = older;
                }
            }
            None => self.newest = older,
        }
        match older {
            Some(older) => self.set_newer(older, newer),
            None => self.oldest = newer,
        }
        self.evaled -= 1;
    }

    fn set_newer(&mut self, slot: usize, newer: Option<usize>) {
        if let Some(script) = &mut self.slots[slot] {
            script.newer = newer;
        }
    }

    /// Evicts the least recently used script.
    fn evict(&mut self) {
        let Some(slot) = self.oldest else { return };
        self.unlink(slot);
        let Some(script) = self.slots[slot].take() else { return };
        self.free.push(slot);
        self.by_sha.remove(&script.found.sha);
        let hash = self.hasher.hash_one(&*script.body);
        if let Ok(entry) = self.by_body.find_entry(hash, |&other| other == slot) {
            entry.remove();
        }
        self.bytes -= script.body.len() + size_of::<Script>();
        self.evicted += 1;
        if let Some(engine) = &mut self.engine {
            engine.forget(script.found.function);
        }
    }

    /// Returns the source of a script.
    #[must_use]
    pub fn body(&self, sha: &[u8; 20]) -> Option<&[u8]> {
        let Some(&slot) = self.by_sha.get(sha) else { return self.replicated.get(sha) };
        self.slots[slot].as_ref().map(|script| &*script.body)
    }

    /// Returns the flags of a script without marking it as used.
    #[must_use]
    pub fn flags(&self, sha: &[u8; 20]) -> Option<Flags> {
        let Some(&slot) = self.by_sha.get(sha) else { return Flags::of_script(self.replicated.get(sha)?) };
        self.slots[slot].as_ref().and_then(|script| script.found.flags)
    }

    /// Deletes all scripts and the Lua state with its data.
    pub fn flush(&mut self) {
        *self = Scripts { evicted: self.evicted, ..Scripts::new(self.versions) };
    }

    /// The number of scripts.
    #[must_use]
    pub fn len(&self) -> usize {
        self.by_sha.len()
    }

    /// Whether the cache is empty.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.by_sha.is_empty()
    }

    /// Memory in bytes of the Lua state, and of the scripts outside of it.
    #[must_use]
    pub fn memory(&self) -> (usize, usize) {
        (self.engine.as_ref().map_or(0, |engine| engine.memory()), self.bytes + self.replicated.bytes())
    }

    /// The number of evicted scripts since the last reset.
    #[must_use]
    pub fn evicted(&self) -> u64 {
        self.evicted
    }

    /// Resets the counter of evicted scripts.
    pub fn reset_evicted(&mut self) {
        self.evicted = 0;
    }

    /// Takes the Lua state for the duration of a run.
    pub fn take_engine(&mut self) -> Option<Box<Engine>> {
        self.engine_in_use = self.engine.is_some();
        self.engine.take()
    }

    /// Returns the Lua state after a run. It is dropped if `SCRIPT FLUSH` ran in the meantime.
    pub fn return_engine(&mut self, engine: Box<Engine>) {
        if std::mem::take(&mut self.engine_in_use) {
            self.engine = Some(engine);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::VERSIONS;

    #[test]
    fn scripts_are_compiled_once_and_found_by_sha_and_source() {
        let mut scripts = Scripts::new(VERSIONS);
        let found = scripts.load(b"return 1", true).expect("good");
        assert_eq!(scripts.load(b"return 1", true), Ok(found));
        assert_eq!(scripts.find(&found.sha), Some(found));
        assert_eq!(scripts.body(&found.sha), Some(b"return 1".as_slice()));
        assert_eq!(&sha1::hex(&found.sha), b"e0e1f9fabfc9d4800c877a703b823ac0578ff8db");
        scripts.flush();
        assert!(scripts.find(&found.sha).is_none() && scripts.is_empty());
    }

    #[test]
    fn flush_during_a_run_drops_the_old_state() {
        let mut scripts = Scripts::new(VERSIONS);
        scripts.load(b"return 1", true).expect("good");
        let engine = scripts.take_engine().expect("a state");
        assert!(scripts.load(b"return 2", true).is_err());
        assert!(scripts.load(b"return 1", true).is_ok(), "already compiled");
        scripts.flush();
        let fresh = scripts.load(b"return 3", true).expect("in a new state");
        scripts.return_engine(engine);
        assert_eq!(scripts.load(b"return 3", true), Ok(fresh));
        assert!(scripts.take_engine().is_some());
    }

    #[test]
    fn eval_scripts_are_evicted_in_lru_order() {
        let mut scripts = Scripts::new(VERSIONS);
        let loaded = scripts.load(b"return 'loaded'", false).expect("good");
        let both = scripts.load(b"return 'both'", true).expect("good");
        scripts.load(b"return 'both'", false).expect("good");
        let first = scripts.load(b"return 'first'", true).expect("good");
        let second = scripts.load(b"return 'second'", true).expect("good");
        for i in 2..MAX_EVAL_SCRIPTS {
            scripts.load(format!("return {i}").as_bytes(), true).expect("good");
        }
        assert_eq!((scripts.evicted(), scripts.len()), (0, MAX_EVAL_SCRIPTS + 2));
        assert!(scripts.find(&first.sha).is_some(), "now the most recently used");
        scripts.load(b"return 'more'", true).expect("good");
        assert_eq!(scripts.evicted(), 1);
        assert!(scripts.find(&second.sha).is_none());
        for found in [loaded, both, first] {
            assert!(scripts.find(&found.sha).is_some());
        }
    }
}
