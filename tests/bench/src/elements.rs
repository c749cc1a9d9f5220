//! Resident memory per element: a million elements in collections of ten, a thousand or a million, and small
//! strings.

use anyhow::Result;
use tanist_client::Client;

use super::memory::stable_memory;
use super::{Contender, Sample, Setting};

/// Length in bytes of members, field names and field values.
const NAME_BYTES: usize = 16;

/// Number of elements that are added and flushed before the empty server is measured.
const WARM_UP_ELEMENTS: u64 = 1000;

/// Commands that are sent at once: up to about 32 kB, so that the buffers of the server stay small.
const BATCH: usize = 300;

/// Returns the command that adds element `i` to the collection `key`.
type Add = fn(key: &str, i: u64) -> Vec<String>;

const TYPES: [(&str, Add); 5] = [
    ("hash", |key, i| words(&["HSET", key, &name(i), &name(i ^ 0x5555)])),
    ("set", |key, i| words(&["SADD", key, &name(i)])),
    ("zset", |key, i| words(&["ZADD", key, &format!("{}.5", i % 10_000), &name(i)])),
    ("list", |key, i| words(&["RPUSH", key, &name(i)])),
    ("stream", |key, i| words(&["XADD", key, &format!("1700000000000-{}", i + 1), "field", &name(i)])),
];

const STRINGS: [(&str, Add); 2] = [
    ("plain", |key, i| words(&["SET", key, &format!("{i:08}")])),
    ("expiring", |key, i| words(&["SET", key, &format!("{i:08}"), "EX", "86400"])),
];

fn words(words: &[&str]) -> Vec<String> {
    words.iter().map(|&word| word.to_owned()).collect()
}

/// Returns 16 bytes that are no number, in no order.
fn name(i: u64) -> String {
    format!("{:0NAME_BYTES$x}", (i + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15))
}

pub(super) fn elements(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let total: u64 = if setting.quick { 100_000 } else { 1_000_000 };
    let mut out = Vec::new();
    for (kind, add) in STRINGS {
        out.push(Sample {
            row: format!("strings-{kind}"),
            value: measure(setting, contender, total, 1, add)?,
        });
    }
    for (kind, add) in TYPES {
        for size in [10, 1000, 1_000_000] {
            let value = measure(setting, contender, total, size, add)?;
            out.push(Sample { row: format!("elements-{kind}-{size}"), value });
        }
    }
    Ok(out)
}

/// Returns the bytes per element, for `total` elements in collections of `size`.
fn measure(setting: &Setting, contender: &Contender, total: u64, size: u64, add: Add) -> Result<f64> {
    let server = setting.start(contender, 0, &[])?;
    let mut client = server.connect()?;
    // The first commands load code and buffers, which would add 0.2 bytes to each of a million elements.
    fill(&mut client, WARM_UP_ELEMENTS, size, add)?;
    client.request(&["FLUSHALL"])?;
    let empty = stable_memory(&server)?;
    fill(&mut client, total, size, add)?;
    let full = stable_memory(&server)?;
    Ok(full.saturating_sub(empty) as f64 / total as f64)
}

/// Adds `total` elements.
fn fill(client: &mut Client, total: u64, size: u64, add: Add) -> Result<()> {
    for from in (0..total).step_by(BATCH) {
        let batch = from..total.min(from + BATCH as u64);
        for i in batch.clone() {
            let command = add(&format!("{:012}", i / size), i);
            client.queue(&command.iter().map(String::as_bytes).collect::<Vec<_>>());
        }
        client.complete(batch.count())?;
    }
    Ok(())
}
