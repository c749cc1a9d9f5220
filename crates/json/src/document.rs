//! The value of a key.

use crate::value::Value;
use crate::view::View;
use tanist_collections::{Collection, Encoding, Mover, size_class};

/// A document as one pointer. A clone shares what is long.
#[derive(Clone, Default, Debug)]
pub struct Document(Box<Value>);

impl Document {
    /// Returns its root for reading.
    #[inline]
    #[must_use]
    pub fn root(&self) -> View<'_> {
        self.0.view()
    }

    /// Returns its root for a change.
    pub fn root_mut(&mut self) -> &mut Value {
        &mut self.0
    }
}

impl From<Value> for Document {
    fn from(root: Value) -> Document {
        Document(Box::new(root))
    }
}

impl PartialEq for Document {
    fn eq(&self, other: &Document) -> bool {
        self.root().to_text() == other.root().to_text()
    }
}

impl Collection for Document {
    fn len(&self) -> usize {
        1
    }

    fn encoding(&self) -> Encoding {
        Encoding::Raw
    }

    fn allocated(&self) -> usize {
        size_class(size_of::<Value>()) + self.root().allocated()
    }

    fn free_effort(&self) -> usize {
        self.root().text_len() / crate::value::MAX_SHORT
    }

    fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<u64> {
        if from == 0 && mover.takes(size_of::<Value>()) {
            *self = Document::from(std::mem::take(&mut *self.0));
        }
        self.0.defragment(from, mover)
    }
}
