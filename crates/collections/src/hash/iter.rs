//! Iterator over a hash.

use super::Pair;
use super::times::Times;
use crate::element_table::{self, ElementTable, Field};
use crate::listpack::{Listpack, Pairs};
use crate::tagged_ptr::Kind;
use std::iter::Enumerate;

/// Iterator over the fields of a hash. See [`super::Hash::iter`].
pub struct HashIter<'a>(Inner<'a>);

enum Inner<'a> {
    Pack(Enumerate<Pairs<'a>>, Times<'a>),
    Table(element_table::Iter<'a, Field>),
}

impl<'a> HashIter<'a> {
    pub(super) fn new<C>(kind: Kind<&'a Listpack, &'a ElementTable<Field>, C>) -> HashIter<'a> {
        HashIter(match kind {
            Kind::Compact(pack) => Inner::Pack(pack.pairs().enumerate(), Times::of(pack)),
            Kind::Large(members) => Inner::Table(members.iter()),
            Kind::Other(_) => unreachable!("a hash has only two encodings"),
        })
    }
}

impl<'a> Iterator for HashIter<'a> {
    type Item = Pair<'a>;

    #[inline]
    fn next(&mut self) -> Option<Pair<'a>> {
        match &mut self.0 {
            Inner::Pack(pairs, times) => {
                pairs.next().map(|(number, (field, value))| Pair { field, value, expiry: times.get(number) })
            }
            Inner::Table(iter) => iter.next().map(Pair::of),
        }
    }
}

impl std::fmt::Debug for HashIter<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HashIter").finish_non_exhaustive()
    }
}
