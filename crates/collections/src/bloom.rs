//! Scalable Bloom filters (Almeida et al., 2007), with the sizes and the hashing of Redis.
//!
//! An imported filter denies items that it contains if a single probe differs. So nothing here may ever change which bits an
//! item has.
//!
//! A bitmap consists of pages that are shared copy-on-write. A snapshot therefore keeps a filter without copying it, and the
//! pages of a new filter take no time until they are written.

use crate::murmur::murmur;
use crate::{Collection, Encoding, Mover, size_class};
use std::f64::consts::LN_2;
use std::sync::Arc;

/// With its reference counts, a page takes 16 KiB.
const PAGE: usize = (16 << 10) - 16;
/// The square of [`LN_2`], with the digits that Redis uses.
const LN_2_SQUARED: f64 = 0.480_453_013_918_201;
/// The smallest error rate that a double holds needs fewer probes.
const MAX_PROBES: u32 = 1100;

/// A filter as one pointer. A clone shares the pages.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct BloomFilter(Box<Chain>);

#[derive(Clone, PartialEq, Default, Debug)]
struct Chain {
    growth: Growth,
    layers: Vec<Layer>,
    layer_bytes: usize,
}

/// What happens when the last layer is full.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub struct Growth {
    /// Whether another layer follows.
    pub is_scaling: bool,
    /// The factor by which its capacity is larger.
    pub expansion: u32,
}

/// The dimensions of a layer.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Shape {
    /// The number of items for which it has its error rate.
    pub capacity: u64,
    /// Its share of false positives when it is full.
    pub error: f64,
    /// The number of bits that an item sets.
    pub probes: u32,
    /// The size that the error rate needs.
    pub bits_per_item: f64,
    /// The modulus of the probes.
    pub bits: u64,
    /// The length of the bitmap.
    pub bytes: usize,
}

/// A plain Bloom filter.
#[derive(Clone, PartialEq, Debug)]
pub struct Layer {
    shape: Shape,
    items: u64,
    pages: Vec<Arc<[u8]>>,
}

/// Why an item was not added.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Full {
    /// The filter does not scale.
    Fixed,
    /// Its next layer would be too large.
    Limit,
}

/// The two hashes from which the probes of an item follow.
#[derive(Clone, Copy)]
struct Probes(u64, u64);

impl Probes {
    #[inline]
    fn of(item: &[u8]) -> Probes {
        let first = murmur(item, 0xc6a4_a793_5bd1_e995);
        Probes(first, murmur(item, first))
    }

    /// Returns the page, the byte in it and the mask of each bit.
    #[inline]
    fn in_layer(self, shape: Shape) -> impl Iterator<Item = (usize, usize, u8)> {
        (0..u64::from(shape.probes)).map(move |i| {
            let bit = (self.0.wrapping_add(i.wrapping_mul(self.1)) % shape.bits) as usize;
            (bit / 8 / PAGE, bit / 8 % PAGE, 1 << (bit % 8))
        })
    }
}

impl Shape {
    /// Returns the shape for a capacity and an error rate; `None` if that needs more than `max_bytes`.
    fn new(capacity: u64, error: f64, max_bytes: u64) -> Option<Shape> {
        let bits_per_item = -error.ln() / LN_2_SQUARED;
        let bytes = ((capacity as f64 * bits_per_item) as u64).max(1).div_ceil(64) * 8;
        let (probes, bits) = ((LN_2 * bits_per_item).ceil() as u32, bytes.checked_mul(8)?);
        (bytes <= max_bytes).then_some(Shape {
            capacity,
            error,
            probes,
            bits_per_item,
            bits,
            bytes: bytes as usize,
        })
    }
}

impl Layer {
    /// Returns a layer without set bits that counts this many items; `None` if the shape is impossible.
    #[must_use]
    pub fn new(shape: Shape, items: u64) -> Option<Layer> {
        let is_valid = (1..=(shape.bytes as u64).saturating_mul(8)).contains(&shape.bits)
            && (1..=MAX_PROBES).contains(&shape.probes)
            && shape.capacity > 0
            && shape.error > 0.0
            && shape.error < 1.0
            && shape.bits_per_item.is_finite();
        is_valid.then(|| {
            let zeros = |len: usize| -> Arc<[u8]> { std::iter::repeat_n(0, len).collect() };
            let (whole, rest) = (shape.bytes / PAGE, shape.bytes % PAGE);
            let mut pages = Vec::with_capacity(shape.bytes.div_ceil(PAGE));
            if whole > 0 {
                pages.resize(whole, zeros(PAGE));
            }
            pages.extend((rest > 0).then(|| zeros(rest)));
            Layer { shape, items, pages }
        })
    }

    /// Returns its dimensions.
    #[must_use]
    pub fn shape(&self) -> Shape {
        self.shape
    }

    /// Returns the number of items that were added to it.
    #[must_use]
    pub fn items(&self) -> u64 {
        self.items
    }

    /// Overwrites a part of the bitmap, which must be within it.
    pub fn write(&mut self, mut offset: usize, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let page = &mut Arc::make_mut(&mut self.pages[offset / PAGE])[offset % PAGE..];
            let (part, rest) = bytes.split_at(page.len().min(bytes.len()));
            page[..part.len()].copy_from_slice(part);
            (offset, bytes) = (offset + part.len(), rest);
        }
    }

    #[inline]
    fn contains(&self, probes: Probes) -> bool {
        probes.in_layer(self.shape).all(|(page, byte, mask)| self.pages[page][byte] & mask != 0)
    }

    /// Counts all pages, because they will be written.
    fn allocated(&self) -> usize {
        let last = self.pages.last().map_or(0, |page| size_class(16 + page.len()));
        size_of::<Layer>()
            + size_class(size_of_val(&*self.pages))
            + (self.pages.len() - 1) * (16 + PAGE)
            + last
    }
}

/// A part of a layer's bitmap.
#[derive(Clone, Copy, PartialEq, Debug)]
pub struct Chunk<'a> {
    /// The layer.
    pub layer: &'a Layer,
    /// The offset of the part in the layer.
    pub offset: usize,
    /// Its offset in the bitmaps of all layers together.
    pub position: usize,
    /// The bits; the lowest of each byte comes first.
    pub bytes: &'a [u8],
}

impl BloomFilter {
    /// Returns an empty filter; `None` if its bitmap needs more than `max_bytes`.
    #[must_use]
    pub fn new(capacity: u64, error: f64, growth: Growth, max_bytes: u64) -> Option<BloomFilter> {
        // The error rates of all layers add up to the requested one.
        let error = if growth.is_scaling { error / 2.0 } else { error };
        BloomFilter::of_layers(growth, [Layer::new(Shape::new(capacity, error, max_bytes)?, 0)?])
    }

    /// Returns a filter of these layers; `None` if there are none, or it could not grow.
    pub fn of_layers(growth: Growth, layers: impl IntoIterator<Item = Layer>) -> Option<BloomFilter> {
        let layers = Vec::from_iter(layers);
        let is_valid = !layers.is_empty() && (growth.expansion > 0 || !growth.is_scaling);
        let layer_bytes = layers.iter().map(Layer::allocated).sum();
        is_valid.then(|| BloomFilter(Box::new(Chain { growth, layers, layer_bytes })))
    }

    /// Returns how it grows.
    #[must_use]
    pub fn growth(&self) -> Growth {
        self.0.growth
    }

    /// Returns its layers, the oldest first.
    #[must_use]
    pub fn layers(&self) -> &[Layer] {
        &self.0.layers
    }

    /// Returns the number of items that were added and not taken for earlier ones.
    #[must_use]
    pub fn items(&self) -> u64 {
        self.layers().iter().map(Layer::items).fold(0, u64::saturating_add)
    }

    /// Returns whether an item may have been added.
    #[inline]
    #[must_use]
    pub fn contains(&self, item: &[u8]) -> bool {
        self.has(Probes::of(item))
    }

    #[inline]
    fn has(&self, probes: Probes) -> bool {
        self.layers().iter().rev().any(|layer| layer.contains(probes))
    }

    /// Adds an item unless the filter seems to have it. Returns whether it did.
    ///
    /// # Errors
    /// If the last layer is full, and all would take more than `max_bytes` with the next one.
    pub fn add(&mut self, item: &[u8], max_bytes: u64) -> Result<bool, Full> {
        let probes = Probes::of(item);
        if self.has(probes) {
            return Ok(false);
        }
        let Chain { growth, layers, layer_bytes } = &mut *self.0;
        if let Some(Layer { shape, .. }) = layers.last().filter(|last| last.items >= last.shape.capacity) {
            if !growth.is_scaling {
                return Err(Full::Fixed);
            }
            let next = Shape::new(
                shape.capacity.saturating_mul(growth.expansion.into()),
                shape.error / 2.0,
                max_bytes.saturating_sub(layers.iter().map(|layer| layer.shape.bytes as u64).sum()),
            );
            let layer = next.and_then(|shape| Layer::new(shape, 0)).ok_or(Full::Limit)?;
            *layer_bytes += layer.allocated();
            layers.reserve_exact(1);
            layers.push(layer);
        }
        let Some(last) = layers.last_mut() else { unreachable!("a stored filter has a layer") };
        for (page, byte, mask) in probes.in_layer(last.shape) {
            Arc::make_mut(&mut last.pages[page])[byte] |= mask;
        }
        last.items += 1;
        Ok(true)
    }

    /// Returns the index of the layer that has a position of all bitmaps together, and the offset in it.
    fn locate(&self, mut position: usize) -> Option<(usize, usize)> {
        let index = self.layers().iter().position(|layer| {
            position.checked_sub(layer.shape.bytes).map(|rest| position = rest).is_none()
        })?;
        Some((index, position))
    }

    /// Returns the bitmaps from a position on, in parts of at most 16 KiB.
    pub fn chunks_from(&self, position: usize) -> impl Iterator<Item = Chunk<'_>> {
        let chunk_at = |position: usize| {
            let (index, offset) = self.locate(position)?;
            let layer = &self.layers()[index];
            Some(Chunk { layer, offset, position, bytes: &layer.pages[offset / PAGE][offset % PAGE..] })
        };
        std::iter::successors(chunk_at(position), move |chunk| chunk_at(chunk.position + chunk.bytes.len()))
    }

    /// Overwrites bytes at a position of all bitmaps together. Returns false unless they are within one layer.
    pub fn write(&mut self, position: usize, bytes: &[u8]) -> bool {
        let fits =
            |(index, offset): &(usize, usize)| offset + bytes.len() <= self.layers()[*index].shape.bytes;
        let Some((index, offset)) = self.locate(position).filter(fits) else { return false };
        self.0.layers[index].write(offset, bytes);
        true
    }
}

impl Collection for BloomFilter {
    fn len(&self) -> usize {
        self.items() as usize
    }

    fn encoding(&self) -> Encoding {
        Encoding::Raw
    }

    fn allocated(&self) -> usize {
        size_class(size_of::<Chain>()) + self.0.layer_bytes
    }

    fn free_effort(&self) -> usize {
        self.0.layer_bytes / PAGE
    }

    /// Whole pages have no neighbours in a slab, so only the last one of each layer is moved.
    fn defragment(&mut self, _: u64, mover: &mut Mover) -> Option<u64> {
        self.0 = mover.rebox(std::mem::take(&mut self.0));
        mover.vec(&mut self.0.layers);
        for layer in &mut self.0.layers {
            mover.vec(&mut layer.pages);
            if let Some(page) = layer.pages.last_mut().filter(|page| mover.takes(16 + page.len())) {
                *page = Arc::from(&**page);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SCALING: Growth = Growth { is_scaling: true, expansion: 2 };

    fn bitmaps(filter: &BloomFilter) -> Vec<u8> {
        filter.chunks_from(0).flat_map(|chunk| chunk.bytes).copied().collect()
    }

    #[test]
    fn item_sets_the_bits_that_redis_documents() {
        let mut filter = BloomFilter::new(10, 0.1, SCALING, u64::MAX).unwrap();
        assert_eq!([filter.add(b"item1", u64::MAX), filter.add(b"item1", u64::MAX)], [Ok(true), Ok(false)]);
        assert_eq!(bitmaps(&filter), [0x01, 0x08, 0x00, 0x80, 0x00, 0x04, 0x20, 0x00]);
    }

    #[test]
    fn grown_filter_has_all_items_within_its_error_rate_and_its_clone_is_unchanged() {
        let mut filter = BloomFilter::new(20_000, 0.01, SCALING, u64::MAX).unwrap();
        let (empty, item) = (filter.clone(), |n: u32| n.to_le_bytes());
        (0..100_000).for_each(|n| _ = filter.add(&item(n), u64::MAX).unwrap());
        assert_eq!(filter.layers().len(), 3);
        assert!((0..100_000).all(|n| filter.contains(&item(n))));
        assert!((100_000..200_000).filter(|n| filter.contains(&item(*n))).count() < 1000);
        assert!(bitmaps(&empty).iter().all(|byte| *byte == 0));
    }

    #[test]
    fn full_filter_stays_unchanged() {
        for (growth, why) in [(Growth { is_scaling: false, ..SCALING }, Full::Fixed), (SCALING, Full::Limit)]
        {
            let mut filter = BloomFilter::new(1, 1e-9, growth, 8).unwrap();
            filter.add(b"a", 8).unwrap();
            let before = filter.clone();
            assert_eq!((filter.add(b"b", 8), filter), (Err(why), before));
        }
    }
}
