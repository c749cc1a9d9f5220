//! Tagged pointer that owns one of three types, distinguished by its low bits. It represents a collection in
//! its keyspace entry.
//!
//! The first type is itself a pointer and is stored without tag, so a reference to the tagged pointer is a
//! reference to the value. The second type is boxed. The third is accessed through a guard.
#![allow(unsafe_code)]

use crate::intset::IntSet;
use crate::listpack::Listpack;
use crate::mover::Mover;
use std::fmt;
use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::ops::{Deref, DerefMut};
use std::ptr::NonNull;

/// A type that consists of one owning pointer.
///
/// # Safety
/// The type is `repr(transparent)` over `NonNull<u8>`, the pointer is aligned to at least four bytes, and the
/// type is `Send` and `Sync`.
pub(crate) unsafe trait ThinPtr {}

// SAFETY: transparent over a blob, which is transparent over a pointer aligned to 8 and owns plain memory.
unsafe impl ThinPtr for Listpack {}
// SAFETY: as above.
unsafe impl ThinPtr for IntSet {}

/// Stands for "no third type".
pub(crate) enum Never {}

// SAFETY: the type has no values.
unsafe impl ThinPtr for Never {}

/// Mask of the tag. Tag 0 is the first type.
const TAG_MASK: usize = 3;
const BOXED_TAG: usize = 1;
const THIRD_TAG: usize = 2;
/// Replaces [`THIRD_TAG`] while a [`GuardMut`] has the value. It stays if the guard is leaked, when the pointer
/// may be stale.
const LENT_TAG: usize = 3;

/// Owns an `A`, a boxed `T` or a `C`. See the module's documentation.
pub(crate) struct TaggedPtr<A: ThinPtr, T, C: ThinPtr = Never> {
    tagged: NonNull<u8>,
    owns: PhantomData<(A, Box<T>, C)>,
}

/// The value behind a tagged pointer.
pub(crate) enum Kind<A, B, C> {
    /// A compact encoding.
    Compact(A),
    /// The encoding of large collections.
    Large(B),
    /// Another compact encoding.
    Other(C),
}

/// Shared access to a value of the third type.
pub(crate) struct Guard<'a, C> {
    value: ManuallyDrop<C>,
    borrows: PhantomData<&'a C>,
}

impl<C> Deref for Guard<'_, C> {
    type Target = C;

    fn deref(&self) -> &C {
        &self.value
    }
}

/// Mutable access to a value of the third type. Dropping the guard stores the value's pointer, which may have
/// changed.
pub(crate) struct GuardMut<'a, C: ThinPtr> {
    value: ManuallyDrop<C>,
    word: &'a mut NonNull<u8>,
}

impl<C: ThinPtr> Deref for GuardMut<'_, C> {
    type Target = C;

    fn deref(&self) -> &C {
        &self.value
    }
}

impl<C: ThinPtr> DerefMut for GuardMut<'_, C> {
    fn deref_mut(&mut self) -> &mut C {
        &mut self.value
    }
}

impl<C: ThinPtr> Drop for GuardMut<'_, C> {
    fn drop(&mut self) {
        // SAFETY: `C` is a pointer, as `ThinPtr` guarantees; the copy left in `value` is not used again.
        let ptr: NonNull<u8> = unsafe { std::mem::transmute_copy(&self.value) };
        *self.word = tag(ptr, THIRD_TAG);
    }
}

fn tag(ptr: NonNull<u8>, tag: usize) -> NonNull<u8> {
    ptr.map_addr(|addr| addr | tag)
}

impl<A: ThinPtr, T, C: ThinPtr> TaggedPtr<A, T, C> {
    /// Makes a pointer that owns a value of the first type.
    pub(crate) fn compact(value: A) -> Self {
        let value = ManuallyDrop::new(value);
        // SAFETY: `A` is a pointer, as `ThinPtr` guarantees, and the original is not used again.
        TaggedPtr { tagged: unsafe { std::mem::transmute_copy(&value) }, owns: PhantomData }
    }

    /// Makes a pointer that owns a value of the second type.
    pub(crate) fn large(value: Box<T>) -> Self {
        const { assert!(align_of::<T>() > TAG_MASK) };
        let ptr = NonNull::from(Box::leak(value)).cast();
        TaggedPtr { tagged: tag(ptr, BOXED_TAG), owns: PhantomData }
    }

    /// Makes a pointer that owns a value of the third type.
    pub(crate) fn other(value: C) -> Self {
        let value = ManuallyDrop::new(value);
        // SAFETY: as in `compact`.
        let ptr: NonNull<u8> = unsafe { std::mem::transmute_copy(&value) };
        TaggedPtr { tagged: tag(ptr, THIRD_TAG), owns: PhantomData }
    }

    #[inline]
    fn tag(&self) -> usize {
        self.tagged.addr().get() & TAG_MASK
    }

    #[inline]
    fn ptr(&self, tag: usize) -> NonNull<u8> {
        // SAFETY: `tag` is the tag that was added to the pointer.
        unsafe { self.tagged.byte_sub(tag) }
    }

    /// Returns a second owner of a value of the third type.
    ///
    /// # Safety
    /// The value is of neither other type. While one owner changes or drops it, the other is not used.
    #[inline]
    unsafe fn third(&self) -> ManuallyDrop<C> {
        // The first condition removes the check for `Never`.
        assert!(size_of::<C>() == 0 || self.tag() != LENT_TAG, "a guard was leaked");
        // SAFETY: the pointer is a `C`, as `ThinPtr` guarantees.
        unsafe { std::mem::transmute_copy(&self.ptr(THIRD_TAG)) }
    }

    /// Returns a reference to the value.
    #[inline]
    pub(crate) fn get(&self) -> Kind<&A, &T, Guard<'_, C>> {
        match self.tag() {
            // SAFETY: without a tag this is an `A`, which has the same layout.
            0 => Kind::Compact(unsafe { NonNull::from(&self.tagged).cast::<A>().as_ref() }),
            // SAFETY: this is the pointer of a box that `self` owns, borrowed as long as `self`.
            BOXED_TAG => Kind::Large(unsafe { self.ptr(BOXED_TAG).cast::<T>().as_ref() }),
            // SAFETY: the copy is never dropped and lives no longer than the borrow of `self`.
            _ => Kind::Other(Guard { value: unsafe { self.third() }, borrows: PhantomData }),
        }
    }

    /// Returns a mutable reference to the value.
    #[inline]
    pub(crate) fn get_mut(&mut self) -> Kind<&mut A, &mut T, GuardMut<'_, C>> {
        match self.tag() {
            // SAFETY: as in `get`, borrowed uniquely.
            0 => Kind::Compact(unsafe { NonNull::from(&mut self.tagged).cast::<A>().as_mut() }),
            // SAFETY: as in `get`, borrowed uniquely.
            BOXED_TAG => Kind::Large(unsafe { self.ptr(BOXED_TAG).cast::<T>().as_mut() }),
            _ => {
                // SAFETY: as in `get`; `self` cannot reach the value until the guard stores the pointer back.
                let value = unsafe { self.third() };
                self.tagged = tag(self.tagged, LENT_TAG);
                Kind::Other(GuardMut { value, word: &mut self.tagged })
            }
        }
    }

    /// Returns the value if it is of the second type.
    #[inline]
    pub(crate) fn large_ref(&self) -> Option<&T> {
        // SAFETY: as in `get`.
        (self.tag() == BOXED_TAG).then(|| unsafe { self.ptr(BOXED_TAG).cast::<T>().as_ref() })
    }

    /// Returns a mutable reference to the value if it is of the second type.
    #[inline]
    pub(crate) fn large_mut(&mut self) -> Option<&mut T> {
        // SAFETY: as in `get_mut`.
        (self.tag() == BOXED_TAG).then(|| unsafe { self.ptr(BOXED_TAG).cast::<T>().as_mut() })
    }

    /// Returns the owned value.
    pub(crate) fn into_kind(self) -> Kind<A, Box<T>, C> {
        let word = ManuallyDrop::new(self);
        match word.tag() {
            // SAFETY: `word` owned an `A` and is not used again.
            0 => Kind::Compact(unsafe { std::mem::transmute_copy(&word.tagged) }),
            // SAFETY: as above; the pointer is from a box.
            BOXED_TAG => Kind::Large(unsafe { Box::from_raw(word.ptr(BOXED_TAG).cast::<T>().as_ptr()) }),
            // SAFETY: as above.
            _ => Kind::Other(ManuallyDrop::into_inner(unsafe { word.third() })),
        }
    }
}

impl<T, C: ThinPtr> TaggedPtr<Listpack, T, C> {
    /// Moves the listpack, or the box if `from` is zero. Returns the value in the box.
    pub(crate) fn defragment(&mut self, from: u64, mover: &mut Mover) -> Option<&mut T> {
        if let Kind::Compact(pack) = self.get_mut() {
            mover.copy(pack, Listpack::allocated);
        }
        if from == 0 && self.large_ref().is_some() {
            let Kind::Large(old) = std::mem::replace(self, TaggedPtr::compact(Listpack::new())).into_kind()
            else {
                unreachable!("checked above")
            };
            *self = TaggedPtr::large(mover.rebox(old));
        }
        self.large_mut()
    }
}

impl<A: ThinPtr, T, C: ThinPtr> Drop for TaggedPtr<A, T, C> {
    fn drop(&mut self) {
        let word = TaggedPtr::<A, T, C> { tagged: self.tagged, owns: PhantomData };
        // `word` now owns the value; `into_kind` takes it without calling this function again.
        drop(word.into_kind());
    }
}

impl<A: ThinPtr + Clone, T: Clone, C: ThinPtr + Clone> Clone for TaggedPtr<A, T, C> {
    fn clone(&self) -> Self {
        match self.get() {
            Kind::Compact(value) => TaggedPtr::compact(value.clone()),
            Kind::Large(value) => TaggedPtr::large(Box::new(value.clone())),
            Kind::Other(value) => TaggedPtr::other(value.clone()),
        }
    }
}

impl<A: ThinPtr + fmt::Debug, T: fmt::Debug, C: ThinPtr + fmt::Debug> fmt::Debug for TaggedPtr<A, T, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.get() {
            Kind::Compact(value) => value.fmt(f),
            Kind::Large(value) => value.fmt(f),
            Kind::Other(value) => value.fmt(f),
        }
    }
}

impl fmt::Debug for Never {
    fn fmt(&self, _: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {}
    }
}

impl Clone for Never {
    fn clone(&self) -> Self {
        match *self {}
    }
}

// SAFETY: access to the owned value follows Rust's borrowing rules, and `ThinPtr` types are `Send`.
unsafe impl<A: ThinPtr, T: Send, C: ThinPtr> Send for TaggedPtr<A, T, C> {}
// SAFETY: as above; `ThinPtr` types are `Sync`.
unsafe impl<A: ThinPtr, T: Sync, C: ThinPtr> Sync for TaggedPtr<A, T, C> {}

const _: () = assert!(size_of::<Option<TaggedPtr<Never, u64>>>() == 8);

#[cfg(test)]
mod tests {
    use super::*;

    type Any = TaggedPtr<Listpack, Vec<String>, IntSet>;

    fn all() -> [Any; 3] {
        let mut ints = IntSet::new();
        ints.insert(7);
        let mut pack = Listpack::new();
        pack.push_back(b"seven".as_slice()).expect("a small listpack");
        [TaggedPtr::compact(pack), TaggedPtr::large(Box::new(vec!["seven".into()])), TaggedPtr::other(ints)]
    }

    fn text(word: &Any) -> String {
        match word.get() {
            Kind::Compact(pack) => format!("compact {:?}", pack.iter().collect::<Vec<_>>()),
            Kind::Large(list) => format!("large {list:?}"),
            Kind::Other(ints) => format!("other {:?}", ints.iter().collect::<Vec<_>>()),
        }
    }

    #[test]
    fn clone_has_the_same_type_and_value() {
        let words = all();
        let copies = words.clone();
        let texts: Vec<String> = words.iter().map(text).collect();
        drop(words);
        assert_eq!(copies.iter().map(text).collect::<Vec<_>>(), texts);
        assert!(
            texts[0].starts_with("compact") && texts[1] == "large [\"seven\"]" && texts[2] == "other [7]"
        );
    }

    #[test]
    fn changes_persist_when_the_value_moves() {
        for mut word in all() {
            for n in 0..2000i64 {
                match word.get_mut() {
                    Kind::Compact(pack) => pack.push_back_int(n).expect("a small listpack"),
                    Kind::Large(list) => list.push(n.to_string()),
                    Kind::Other(mut ints) => assert_eq!(ints.insert(n * 1_000_003), n * 1_000_003 != 7),
                }
            }
            let len = match word.into_kind() {
                Kind::Compact(pack) => pack.len(),
                Kind::Large(list) => list.len(),
                Kind::Other(ints) => ints.len(),
            };
            assert_eq!(len, 2001);
        }
    }

    #[test]
    #[should_panic = "a guard was leaked"]
    fn pointer_is_unusable_after_its_guard_was_leaked() {
        let [.., word] = all();
        let mut word = ManuallyDrop::new(word);
        std::mem::forget(word.get_mut());
        word.get();
    }
}
