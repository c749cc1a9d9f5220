//! Saving a snapshot file while a client waits, and loading it at the start.

use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tanist_local::Server;

use super::load::{self, Form, Runner};
use super::{Contender, Sample, Setting};

/// Commands of the mixed data, each with the share of keys that it creates.
const MIX: [(&Form, u64); 6] = [
    (&load::SET, 2),
    (&load::SETEX, 1),
    (&load::HASH, 1),
    (&load::MEMBERS, 1),
    (&load::SCORES, 1),
    (&load::ELEMENTS, 1),
];
const TIMEOUT: Duration = Duration::from_secs(300);

pub(super) fn small_strings(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 300_000 } else { 10_000_000 };
    let server = setting.start(contender, 0, &[])?;
    Runner::fill(server.addr, &load::SET, keys, 8)?;
    save_and_load(server, "strings")
}

pub(super) fn mixed(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 10_000 } else { 300_000 };
    let server = setting.start(contender, 0, &[])?;
    for (form, share) in MIX {
        Runner::fill(server.addr, form, keys * share, 20)?;
    }
    // Large ones.
    for form in [&load::HSET, &load::SADD, &load::ZADD] {
        Runner::fill(server.addr, form, keys * 2, 20)?;
    }
    save_and_load(server, "mixed")
}

fn save_and_load(mut server: Server, data: &str) -> Result<Vec<Sample>> {
    let keys = server.request("DBSIZE")?;
    let mut client = server.connect()?;
    client.set_timeout(Some(TIMEOUT))?;
    let start = Instant::now();
    client.request(&["SAVE"])?;
    let save = start.elapsed();
    server.process.kill();
    let start = Instant::now();
    server.restart(TIMEOUT)?;
    let load = start.elapsed();
    if server.request("DBSIZE")? != keys {
        bail!("keys are missing after the restart");
    }
    Ok(vec![
        Sample { row: format!("save-{data}"), value: save.as_secs_f64() },
        Sample { row: format!("load-{data}"), value: load.as_secs_f64() },
    ])
}
