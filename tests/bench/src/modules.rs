//! The costs of JSON documents and Bloom filters, beside those of hashes and sets.

use std::time::Duration;

use anyhow::{Context, Result};
use tanist_local::Server;

use super::{Contender, Sample, Setting, turns};

const PIPELINE: usize = 100;
const ROWS: [(&str, &str); 8] = [
    ("json-get-1kb", "JSON.GET small $.user5.city"),
    ("json-get-1mb", "JSON.GET large $.user5.city"),
    ("json-get-field", "JSON.GET flat $.field10"),
    ("hget", "HGET hash field10"),
    ("json-set-1kb", "JSON.SET small $.user5.age 31"),
    ("json-set-1mb", "JSON.SET large $.user5.age 31"),
    ("bf-exists", "BF.EXISTS filter item5000"),
    ("sismember", "SISMEMBER set item5000"),
];

/// Returns an object of about 130 bytes.
pub(super) fn user(n: usize) -> String {
    let (age, city, id) = (n % 90, ["Oslo", "Lima", "Accra"][n % 3], n.wrapping_mul(0x9e37_79b9_7f4a_7c15));
    format!(
        r#"{{"id":"{id:016x}","mail":"user{n}@example.com","age":{age},"city":"{city}","active":true,"tags":["new","paid"]}}"#
    )
}

fn object(count: usize, name: &str, value: impl Fn(usize) -> String) -> String {
    format!("{{{}}}", Vec::from_iter((0..count).map(|n| format!(r#""{name}{n}":{}"#, value(n)))).join(","))
}

/// Returns the memory of each document, relative to its text.
fn fill(server: &Server) -> Result<Vec<Sample>> {
    let (mut client, mut samples) = (server.connect()?, Vec::new());
    let flat = object(20, "field", |n| format!(r#""value{n}""#));
    for (key, text) in [
        ("tiny", user(1)),
        ("flat", flat),
        ("small", object(8, "user", user)),
        ("large", object(8_000, "user", user)),
    ] {
        client.request(&["JSON.SET", key, "$", &text])?;
        let bytes = tanist_client::text(&client.request(&["MEMORY", "USAGE", key])?).context("no memory")?;
        samples.push(Sample {
            row: format!("modules-memory-{key}"),
            value: bytes.parse::<f64>()? / text.len() as f64,
        });
    }
    (0..20).try_for_each(|n| client.request_line(&format!("HSET hash field{n} value{n}")).map(drop))?;
    client.request_line("BF.RESERVE filter 0.01 10000")?;
    for n in 0..10_000 {
        ["BF.ADD filter", "SADD set"]
            .iter()
            .try_for_each(|add| client.request_line(&format!("{add} item{n}")).map(drop))?;
    }
    Ok(samples)
}

/// The rows take turns, so that changes of the machine's speed affect all.
pub(super) fn costs(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    if !contender.own() {
        return Ok(Vec::new());
    }
    let server = setting.start(contender, 0, &["--json-commands", "yes", "--bloom-commands", "yes"])?;
    let (mut samples, mut sums, count) =
        (fill(&server)?, [0.0; ROWS.len()], if setting.quick { 1 } else { 10 });
    for _ in 0..count {
        for ((_, line), sum) in ROWS.iter().zip(&mut sums) {
            let (mut client, words) = (server.connect()?, Vec::from_iter(line.split(' ').map(str::as_bytes)));
            let work = Box::new(move || {
                (0..PIPELINE).for_each(|_| client.queue(&words));
                Ok(client.complete(PIPELINE).map(|()| PIPELINE as u64)?)
            });
            *sum +=
                turns::costs(vec![(&server, work)], 1, Duration::from_millis(30))?[0].cpu / f64::from(count);
        }
    }
    samples.extend(
        ROWS.iter().zip(sums).map(|((name, _), value)| Sample { row: format!("modules-{name}"), value }),
    );
    Ok(samples)
}
