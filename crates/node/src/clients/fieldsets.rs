//! The named lists of fields that a connection has prepared for `HIMPORT SET`.

use std::collections::BTreeMap;
use std::sync::Arc;
use tanist_resp::{Args, OwnedArgs};

#[derive(Debug, Default)]
pub(crate) struct Fieldsets {
    by_name: BTreeMap<Box<[u8]>, Arc<OwnedArgs>>,
    /// In bytes.
    memory: usize,
}

/// The memory of a list besides its name and its fields, in bytes.
const OVERHEAD: usize = 96;

impl Fieldsets {
    pub(crate) fn get(&self, name: &[u8]) -> Option<&Arc<OwnedArgs>> {
        self.by_name.get(name)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &[u8]> {
        self.by_name.keys().map(|name| &**name)
    }

    pub(crate) fn memory(&self) -> usize {
        self.memory
    }

    /// Defines or replaces a list. Returns false, with nothing changed, if all lists would take more than `limit` bytes.
    pub(crate) fn insert(&mut self, name: &[u8], fields: Args<'_, '_>, limit: u64) -> bool {
        let (fields, size) =
            (OwnedArgs::new(&fields), |fields: &OwnedArgs| OVERHEAD + name.len() + fields.memory());
        let memory = self.memory + size(&fields) - self.get(name).map_or(0, |old| size(old));
        if memory as u64 <= limit {
            self.by_name.insert(name.into(), Arc::new(fields));
            self.memory = memory;
        }
        memory as u64 <= limit
    }

    /// Returns whether there was such a list.
    pub(crate) fn remove(&mut self, name: &[u8]) -> bool {
        let removed = self.by_name.remove(name);
        removed.inspect(|fields| self.memory -= OVERHEAD + name.len() + fields.memory()).is_some()
    }
}
