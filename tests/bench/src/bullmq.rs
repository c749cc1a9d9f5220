//! BullMQ's script for adding a job, as shipped in its package.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};
use tanist_client::flat;
use tanist_local::Server;
use xtask::shell::{output, root, target_dir};

use super::load::{Form, Load, Reply, Runner, Word};
use super::{Contender, Sample, Setting, cpu};

/// The script's path in the package.
const SCRIPT: &str = "node_modules/bullmq/dist/cjs/scripts/addStandardJob-9.js";

/// The script's keys, in order.
const KEYS: [&str; 9] = [
    "bull:mail:wait",
    "bull:mail:paused",
    "bull:mail:meta",
    "bull:mail:id",
    "bull:mail:completed",
    "bull:mail:delayed",
    "bull:mail:active",
    "bull:mail:events",
    "bull:mail:marker",
];

/// The data of a job.
const DATA: &[u8] = br#"{"to":"someone@example.org","template":"welcome","attempt":1}"#;

/// Adds jobs to one queue one by one, like `queue.add`.
pub(super) fn add_job(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let server = setting.start(contender, 0, &[])?;
    let sha = load_script(&server, &script()?)?;
    let leak = |text: String| -> &'static str { text.leak() };
    let head: Vec<&'static str> = ["EVALSHA", leak(sha), "9"].into_iter().chain(KEYS).collect();
    let words = vec![Word::Bytes(arguments().leak()), Word::Bytes(DATA), Word::Bytes(options().leak())];
    // The reply is the job's id as a string.
    let form: &'static Form = Box::leak(Box::new(Form {
        times: 1,
        head: head.leak(),
        words: words.leak(),
        reply: Reply::Lines(2),
    }));
    // The queue's limit for the length of its event stream.
    server.request("HSET bull:mail:meta opts.maxLenEvents 10000")?;
    Runner::fill(server.addr, form, 20_000, 0)?;
    let load = Load { form, connections: setting.connections, pipeline: 100, keys: 1, value: 0 };
    let us = cpu::per_command(setting, &[&server], load)?[0];
    Ok(vec![Sample { row: "addjob".into(), value: us }])
}

/// Returns the script from the package version that the compatibility tests use.
fn script() -> Result<String> {
    let dir = target_dir().join("compat-clients");
    let path = dir.join(SCRIPT);
    if !path.exists() {
        install(&dir)?;
    }
    let text = fs::read_to_string(&path).with_context(|| format!("no script at {}", path.display()))?;
    let literal = text.split_once("const content = `").and_then(|(_, rest)| rest.split_once("`;"));
    let (content, _) = literal.with_context(|| format!("no script in {}", path.display()))?;
    if content.contains(['\\', '$']) {
        bail!("{}: escapes in the script are not supported", path.display());
    }
    Ok(content.to_owned())
}

fn install(dir: &Path) -> Result<()> {
    fs::create_dir_all(dir)?;
    fs::copy(root().join("tests/compat/clients/package.json"), dir.join("package.json"))?;
    output(Command::new("npm").args(["install", "--silent", "--no-audit", "--no-fund"]).current_dir(dir))
        .context("cannot install BullMQ's package with npm")?;
    Ok(())
}

/// Runs `SCRIPT LOAD` and returns the script's SHA-1.
fn load_script(server: &Server, script: &str) -> Result<String> {
    Ok(flat(&server.connect()?.request(&["SCRIPT", "LOAD", script])?))
}

/// The arguments as packed by the client: prefix, custom id, name, time, and fields for job flows.
fn arguments() -> Vec<u8> {
    let mut packed = vec![0x9a];
    for text in ["bull:mail:", "", "welcome"] {
        put_text(&mut packed, text);
    }
    packed.push(0xcf);
    packed.extend(1_700_000_000_000_u64.to_be_bytes());
    packed.extend([0xc0; 6]);
    packed
}

/// The options of a job: `{attempts: 3, backoff: {type: "exponential", delay: 1000}}`.
fn options() -> Vec<u8> {
    let mut packed = vec![0x82];
    put_text(&mut packed, "attempts");
    packed.push(3);
    put_text(&mut packed, "backoff");
    packed.push(0x82);
    put_text(&mut packed, "type");
    put_text(&mut packed, "exponential");
    put_text(&mut packed, "delay");
    packed.extend([0xcd, 0x03, 0xe8]);
    packed
}

/// Appends a short MessagePack string.
fn put_text(packed: &mut Vec<u8>, text: &str) {
    debug_assert!(text.len() < 32);
    packed.push(0xa0 | text.len() as u8);
    packed.extend_from_slice(text.as_bytes());
}
