//! Rejoins a node whose log has diverged, by copying only the keys that either log has touched since the fork.
//!
//! Both nodes had the same data at the fork, so all other keys are still equal. The difference is a snapshot that lists its
//! keys. It takes the path of a full resync that is loaded next to the old data, up to the step that replaces that data.
//!
//! Rules (`docs/internals/invariants.md`): D1 to D5.

use crate::log::touched::{NoDifference, TouchedKeys};
use crate::node::Node;
use crate::output::{LogLevel, Outputs};
use crate::replication::{DataSample, Difference, Upstream};
use crate::snapshot::Loaded;
use crate::values::commands::CommandEncoder;
use std::collections::BTreeSet;
use tanist_keyspace::{KeyList, KeySet, Keyspace};
use tanist_protocol::Note;
use tanist_replication::{Consistency, LinkFault, LinkId};
use tanist_resp::encode_command;
use tanist_types::LogPos;

/// Number of log bytes that a primary searches between other commands.
const SLICE: usize = 128 << 10;
/// Maximum memory in bytes of the values that are appended to the append-only file. Beyond it, the file is rewritten.
const MAX_APPENDED: usize = 64 << 20;

impl Node {
    /// D1: sends the primary the keys that this node has touched after `fork`, or requests a full resync.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn name_tail(&mut self, up: &mut Upstream, fork: LogPos, outs: &mut Outputs) {
        self.sample_data();
        let keys = self.tail_keys(fork).inspect_err(|why| {
            outs.log(LogLevel::Notice, format!("This node needs a full resync, because {why}"));
        });
        up.name_tail(fork, keys.as_ref().ok().map(KeySet::list), &self.log, outs);
    }

    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    fn tail_keys(&self, fork: LogPos) -> Result<KeySet, NoDifference> {
        let mut touched = TouchedKeys::since(fork);
        while !touched.search(&self.log.backlog, &self.table, &self.data, SLICE)? {}
        Ok(touched.into_keys())
    }

    /// D1: searches a slice of the log for the difference of this link. Returns its keys when the search has reached the end
    /// of the log; the snapshot must then begin before the next entry.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn advance_difference(&mut self, link: LinkId, outs: &mut Outputs) -> Option<Difference> {
        let is_saving = self.snapshot_running();
        let (replicas, consistency) = (&mut self.repl.replicas, self.repl.election.consistency());
        let size = SLICE / replicas.scale;
        let keys = replicas.differences.advance(link, |touched| {
            if consistency == Consistency::Altered {
                return Err(NoDifference::Altered);
            }
            let has_ended = touched.search(&self.log.backlog, &self.table, &self.data, size)?;
            Ok(has_ended && (touched.is_small() || !is_saving))
        });
        let name = replicas.replica_name(link);
        match keys.transpose()? {
            Ok(keys) => {
                self.stats.sync_difference += 1;
                let count = keys.list().iter().count();
                outs.log(LogLevel::Notice, format!("Replica {name} has writes that this node lacks, so it gets the {count} keys that differ"));
                self.sample_data();
                Some(if is_saving { Difference::AtOnce(keys) } else { Difference::InSlices(keys) })
            }
            Err(why) => {
                self.stats.sync_full += 1;
                outs.log(LogLevel::Notice, format!("Replica {name} gets a full resync, because {why}"));
                replicas.links.cancel_difference(link);
                None
            }
        }
    }

    /// D4: checks that the data is still the one whose tail this node has named.
    #[cfg_attr(debug_assertions, tanist_sabotage::switch)]
    pub(super) fn check_base(&self, up: &Upstream) -> Result<(), LinkFault> {
        if up.has_named_tail_of(&self.log) && self.repl.election.consistency() == Consistency::Exact {
            return Ok(());
        }
        Err(LinkFault::Connection("the data of this node has changed while it received a difference".into()))
    }

    /// D5: returns the transaction that applies a difference to the present data, if the append-only file can continue with it.
    pub(super) fn difference_for_file(&self, loaded: &Loaded) -> Option<Vec<u8>> {
        let keys = loaded.difference.as_ref().filter(|_| self.log.file_takes_difference())?;
        // Entries can only change the users and the ledger, and not replace them.
        let is_confined = loaded.users == self.snapshot_users()
            && loaded.slots.ledger == self.snapshot_ledger().map(String::into_bytes);
        if !is_confined || loaded.data.used_memory() > MAX_APPENDED {
            return None;
        }
        let (mut out, mut encoder) = (Vec::new(), CommandEncoder::default());
        encode_command(&mut out, &[b"MULTI"]);
        let search = keys.search();
        for db in
            BTreeSet::from_iter([&self.data, &loaded.data].into_iter().flat_map(Keyspace::filled_databases))
        {
            let (old, new) = (self.data.db(db), loaded.data.db(db));
            for key in search.candidates(old) {
                let hash = self.data.hash(key);
                if old.find(key, hash).is_some() && new.find(key, hash).is_none() {
                    encoder.put_removal(db, key, &mut out);
                }
            }
            for entry in
                search.candidates(new).into_iter().filter_map(|key| new.find(key, self.data.hash(key)))
            {
                encoder.put_replacing(db, entry, &mut out);
            }
        }
        Note::Reset.put("", &mut out);
        loaded.notes.iter().for_each(|note| encode_command(&mut out, &[b"PING", note]));
        encode_command(&mut out, &[b"EXEC"]);
        Some(out)
    }

    /// D3: replaces or removes the keys of a difference. The caller moves the log to its position in the same step.
    pub(super) fn apply_difference(&mut self, keys: &KeyList, values: Keyspace, outs: &mut Outputs) {
        self.sample_data();
        self.data.replace_keys(keys, values);
        outs.push_garbage(self.data.take_garbage());
    }

    /// Records the data for the simulator.
    pub(super) fn sample_data(&mut self) {
        if let Some(mut samples) = self.repl.replicas.differences.samples.take() {
            let position = (self.log.lineage.current().id, self.log.end());
            samples.push(DataSample { position, digest: self.digest() });
            self.repl.replicas.differences.samples = Some(samples);
        }
    }

    /// Returns the data that this node had at each step of a difference since the last call. Only the simulator calls this,
    /// and nothing is recorded before it does.
    pub fn take_data_samples(&mut self) -> Vec<DataSample> {
        self.repl.replicas.differences.samples.replace(Vec::new()).unwrap_or_default()
    }
}
