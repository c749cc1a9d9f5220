//! Prefetches data for a window of commands before the first of them runs, so that the cache misses of a
//! pipeline overlap: hash buckets, then entries of the first keys, then elements of large collections and
//! their positions in sorted sets.

use super::preparation::{Prepared, look_up};
use crate::clients::session::Session;
use crate::command::OrderPrefetch;
use crate::node::Node;
use tanist_commands::parse_double;
use tanist_keyspace::collections::{Prefetch, ScoreProbe};
use tanist_keyspace::{Db, KeyHash};
use tanist_resp::Batch;

/// Number of commands per window: enough parallel cache misses to hide the latency of memory.
pub(crate) const WINDOW: usize = 16;

impl Node {
    /// Looks up the commands of a window and prefetches their data.
    pub(crate) fn prepare(
        &self,
        window: &mut [Prepared],
        session: &Session,
        batch: &Batch,
        buf: &[u8],
        from: usize,
    ) {
        look_up(&self.table, self.data.hasher(), (batch, buf), from, window);
        self.prefetch(window, session, batch, buf, from);
    }

    /// Prefetches the data for a window, which begins at the index `from` of the batch.
    #[inline]
    pub(super) fn prefetch(
        &self,
        window: &[Prepared],
        session: &Session,
        batch: &Batch,
        buf: &[u8],
        from: usize,
    ) {
        let db = self.data.db(session.db);
        // Separate loops for each step, so that all their cache and TLB misses are in flight together.
        let (mut last, mut has_elements) = (None, false);
        for prepared in window {
            prepared.hash.into_iter().for_each(|hash| db.prefetch(hash));
            if std::mem::replace(&mut last, prepared.index) != prepared.index {
                has_elements |= prepared.index.is_some_and(|index| self.table.element(index) != 0);
            }
        }
        if window.len() > 1 {
            let mut last = None;
            for hash in window.iter().filter_map(|p| p.hash).filter(|hash| last.replace(*hash) != Some(*hash))
            {
                db.prefetch_entry(hash);
            }
            if has_elements {
                self.prefetch_elements(window, db, batch, buf, from);
            }
        }
    }

    /// Prefetches the elements of large collections that the commands will access.
    fn prefetch_elements(&self, window: &[Prepared], db: &Db, batch: &Batch, buf: &[u8], from: usize) {
        let mut elements = [None; WINDOW];
        // Adjacent commands often have the same key. If only the hash is the same, the prefetch is merely
        // useless.
        let mut last: Option<(KeyHash, Option<Prefetch<'_>>)> = None;
        for (i, (prepared, element)) in window.iter().zip(&mut elements).enumerate() {
            let Some((index, hash)) = prepared.index.zip(prepared.hash) else { continue };
            let args = batch.args(from + i, buf);
            // Index of the argument that names the element: from the end if negative, 0 if there is none.
            let at = match self.table.element(index) {
                0 => continue,
                at if at < 0 => args.len().wrapping_sub(usize::from(at.unsigned_abs())),
                at => usize::from(at.unsigned_abs()),
            };
            if at >= args.len() {
                continue;
            }
            let prefetch = match last {
                Some((known, prefetch)) if known == hash => prefetch,
                _ => db
                    .find(args.at(self.table.first_key(index)), hash)
                    .and_then(|entry| entry.value().ahead()),
            };
            last = Some((hash, prefetch));
            *element = prefetch.map(|prefetch| (prefetch, prefetch.bucket(args.at(at))));
        }
        for (prefetch, element) in elements.iter().flatten() {
            prefetch.element(*element);
        }
        if window.iter().filter_map(|p| p.index).any(|i| self.table.order_prefetch(i) != OrderPrefetch::None)
        {
            self.prefetch_positions(window, &elements, batch, buf, from);
        }
    }

    /// Prefetches the current and new positions of elements in sorted sets.
    fn prefetch_positions(
        &self,
        window: &[Prepared],
        elements: &[Option<(Prefetch<'_>, KeyHash)>],
        batch: &Batch,
        buf: &[u8],
        from: usize,
    ) {
        let (mut probes, mut len) = ([ScoreProbe::default(); 2 * WINDOW], 0);
        let mut last: Option<Prefetch<'_>> = None;
        for (i, (prepared, element)) in window.iter().zip(elements).enumerate() {
            let (Some(index), Some((prefetch, hash))) = (prepared.index, *element) else { continue };
            let order = self.table.order_prefetch(index);
            if order == OrderPrefetch::None {
                continue;
            }
            if let Some(last) = last.filter(|last| !last.is_same_sorted_set(prefetch)) {
                last.positions(&probes[..len]);
                len = 0;
            }
            last = Some(prefetch);
            let new = || {
                let args = batch.args(from + i, buf);
                args.len().checked_sub(2).and_then(|at| parse_double(args.at(at)))
            };
            let new = if order == OrderPrefetch::OwnAndNew { new() } else { None };
            for (score, is_new) in [(prefetch.score(hash), false), (new, true)] {
                if let Some(score) = score {
                    probes[len] = ScoreProbe { score, is_new };
                    len += 1;
                }
            }
        }
        if let Some(last) = last {
            last.positions(&probes[..len]);
        }
    }
}
