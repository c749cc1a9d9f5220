//! Encodes and decodes Bloom filters as Redis does: in snapshots and `DUMP` payloads, and for `BF.SCANDUMP`.

use super::Malformed;
use super::module::Stored;
use tanist_keyspace::collections::bloom::{BloomFilter, Chunk, Growth, Layer, Shape};
use tanist_rdb::{Encoder, ModuleType, ModuleValue};

/// The options of a filter whose sizes are not rounded to powers of two, and whose hashes have 64 bits.
const CURRENT: u32 = 0b101;
const NOT_SCALING: u32 = 0b1000;

const INVALID: Malformed = Malformed("invalid Bloom filter");
/// With another hash, it would deny items that it contains.
const EARLY: Malformed = Malformed("a Bloom filter of RedisBloom 1, whose hashing is not supported");

fn options(filter: &BloomFilter) -> u32 {
    if filter.growth().is_scaling { CURRENT } else { CURRENT | NOT_SCALING }
}

fn growth(options: u64, expansion: u64) -> Result<Growth, Malformed> {
    if options & u64::from(CURRENT) != u64::from(CURRENT) {
        return Err(EARLY);
    }
    let expansion = expansion.try_into().map_err(|_| INVALID)?;
    Ok(Growth { is_scaling: options & u64::from(NOT_SCALING) == 0, expansion })
}

pub(super) fn encode(filter: &BloomFilter, to: &mut Encoder<'_>) {
    begin(filter, to);
    filter.chunks_from(0).for_each(|chunk| put(chunk, to));
    to.end_module();
}

/// Encodes what precedes the layers.
pub(super) fn begin(filter: &BloomFilter, to: &mut Encoder<'_>) {
    to.begin_module(ModuleType::BLOOM);
    let numbers = [
        filter.items(),
        filter.layers().len() as u64,
        options(filter).into(),
        filter.growth().expansion.into(),
    ];
    numbers.into_iter().for_each(|n| to.module_value(ModuleValue::Integer(n)));
}

/// Encodes a part of a bitmap, and the rest of its layer if it is the first or the last.
pub(super) fn put(chunk: Chunk<'_>, to: &mut Encoder<'_>) {
    use ModuleValue::{Double, Integer};
    let Shape { capacity, error, probes, bits_per_item, bits, bytes } = chunk.layer.shape();
    if chunk.offset == 0 {
        let no_exponent = Integer(0);
        let head = [
            Integer(capacity),
            Double(error),
            Integer(probes.into()),
            Double(bits_per_item),
            Integer(bits),
            no_exponent,
        ];
        head.into_iter().for_each(|value| to.module_value(value));
        to.begin_module_string(bytes);
    }
    to.raw(chunk.bytes);
    if chunk.offset + chunk.bytes.len() == bytes {
        to.module_value(Integer(chunk.layer.items()));
    }
}

pub(super) fn decode(kind: ModuleType, stored: &mut Stored) -> Result<BloomFilter, Malformed> {
    let mut integer = || stored.integer().ok_or(INVALID);
    let (_items, count, options) = (integer()?, integer()?, integer()?);
    let growth = growth(options, if kind == ModuleType::BLOOM { integer()? } else { 2 })?;
    let layers = (0..count).map(|_| {
        let (capacity, error, probes) =
            (stored.integer()?, stored.double()?, stored.integer()?.try_into().ok()?);
        let (bits_per_item, bits) = (stored.double()?, stored.integer()?);
        stored.integer().filter(|exponent| *exponent == 0)?;
        let bitmap = stored.string()?;
        let shape = Shape { capacity, error, probes, bits_per_item, bits, bytes: bitmap.len() };
        let mut layer = Layer::new(shape, stored.integer()?)?;
        layer.write(0, &bitmap);
        Some(layer)
    });
    BloomFilter::of_layers(growth, layers.collect::<Option<Vec<_>>>().ok_or(INVALID)?).ok_or(INVALID)
}

/// Returns the first chunk of `BF.SCANDUMP`, which has all but the bitmaps.
pub(crate) fn header(filter: &BloomFilter) -> Vec<u8> {
    let mut out = filter.items().to_le_bytes().to_vec();
    out.extend(
        [filter.layers().len() as u32, options(filter), filter.growth().expansion]
            .map(u32::to_le_bytes)
            .concat(),
    );
    for layer in filter.layers() {
        let Shape { capacity, error, probes, bits_per_item, bits, bytes } = layer.shape();
        out.extend(
            [bytes as u64, bits, layer.items(), error.to_bits(), bits_per_item.to_bits()]
                .map(u64::to_le_bytes)
                .concat(),
        );
        let no_exponent = [0];
        out.extend([&probes.to_le_bytes()[..], &capacity.to_le_bytes(), &no_exponent].concat());
    }
    out
}

/// Returns a filter without set bits. Its bitmaps may have `max_bytes` together.
pub(crate) fn from_header(mut header: &[u8], mut max_bytes: u64) -> Result<BloomFilter, Malformed> {
    let mut take = |len: usize| {
        let bytes = header.split_off(..len).ok_or(INVALID)?;
        Ok(bytes.iter().rfold(0, |n, byte| n << 8 | u64::from(*byte)))
    };
    let (_items, count, growth) = (take(8)?, take(4)?, growth(take(4)?, take(4)?)?);
    let layers = (0..count).map(|_| {
        let (bytes, bits, items) = (take(8)?, take(8)?, take(8)?);
        let (error, bits_per_item) = (f64::from_bits(take(8)?), f64::from_bits(take(8)?));
        let shape = Shape {
            probes: take(4)? as u32,
            capacity: take(8)?,
            error,
            bits_per_item,
            bits,
            bytes: bytes as usize,
        };
        if take(1)? != 0 {
            return Err(EARLY);
        }
        max_bytes =
            max_bytes.checked_sub(bytes).ok_or(Malformed("the filter would exceed proto-max-bulk-len"))?;
        Layer::new(shape, items).ok_or(INVALID)
    });
    let layers = layers.collect::<Result<Vec<_>, _>>()?;
    BloomFilter::of_layers(growth, layers).filter(|_| header.is_empty()).ok_or(INVALID)
}
