//! Collects what a module has stored for one value.

use super::{Malformed, UNEXPECTED, bloom, json};
use tanist_keyspace::Object;
use tanist_keyspace::collections::Seed;
use tanist_rdb::{ModuleType, ModuleValue, Part};

#[derive(Default, Debug)]
pub(super) struct ModuleBuilder {
    kind: Option<(ModuleType, Seed)>,
    values: Vec<ModuleValue<Vec<u8>>>,
}

/// The values that are not decoded yet. A method returns `None` if the next one is missing or has another type.
pub(super) struct Stored(std::vec::IntoIter<ModuleValue<Vec<u8>>>);

impl ModuleBuilder {
    pub(super) fn push(&mut self, part: Part<'_>, seed: Seed) -> Result<(), Malformed> {
        match part {
            Part::ModuleType(kind) => self.kind = Some((kind, seed)),
            Part::Module(ModuleValue::Integer(n)) => self.values.push(ModuleValue::Integer(n)),
            Part::Module(ModuleValue::Double(x)) => self.values.push(ModuleValue::Double(x)),
            Part::Module(ModuleValue::String(text)) => self.values.push(ModuleValue::String(text.to_vec())),
            _ => return Err(UNEXPECTED),
        }
        Ok(())
    }

    pub(super) fn finish(self) -> Result<Object, Malformed> {
        let ((kind, seed), mut stored) = (self.kind.ok_or(UNEXPECTED)?, Stored(self.values.into_iter()));
        let object = match kind {
            ModuleType::BLOOM | ModuleType::BLOOM_DOUBLING => bloom::decode(kind, &mut stored)?.into(),
            _ => json::decode(kind, &mut stored, seed)?.into(),
        };
        if stored.0.next().is_some() { Err(UNEXPECTED) } else { Ok(object) }
    }
}

impl Stored {
    pub(super) fn integer(&mut self) -> Option<u64> {
        if let ModuleValue::Integer(n) = self.0.next()? { Some(n) } else { None }
    }

    pub(super) fn double(&mut self) -> Option<f64> {
        if let ModuleValue::Double(x) = self.0.next()? { Some(x) } else { None }
    }

    pub(super) fn string(&mut self) -> Option<Vec<u8>> {
        if let ModuleValue::String(bytes) = self.0.next()? { Some(bytes) } else { None }
    }
}
