//! Server CPU time per command: 64-byte strings with 1 M random keys, and other types with a million
//! elements.

use std::time::Duration;

use anyhow::Result;
use tanist_local::Server;

use super::load::{self, Form, Load, Runner};
use super::{Contender, Sample, Setting};

const VALUE_BYTES: usize = 64;

pub(super) fn pipeline_100(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    measure(setting, contender, 100)
}

pub(super) fn pipeline_16(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    measure(setting, contender, 16)
}

pub(super) fn pipeline_1(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    measure(setting, contender, 1)
}

fn measure(setting: &Setting, contender: &Contender, pipeline: usize) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 100_000 } else { 1_000_000 };
    let server = setting.start(contender, 0, &[])?;
    Runner::fill(server.addr, &load::SET, keys, VALUE_BYTES)?;
    let mut out = Vec::new();
    for (form, name) in [(&load::PING, "ping"), (&load::SET, "set"), (&load::GET, "get")] {
        let load = Load { form, connections: setting.connections, pipeline, keys, value: VALUE_BYTES };
        let us = per_command(setting, &[&server], load)?[0];
        out.push(Sample { row: format!("cpu-p{pipeline}-{name}"), value: us });
    }
    Ok(out)
}

/// Length of elements and values in bytes, as in `valkey-benchmark`.
const SHORT: usize = 3;

/// Commands on one large hash, set, sorted set or list, on counters, and a script; pipeline 100.
pub(super) fn types_100(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let rows: [(&Form, &str); 6] = [
        (&load::INCR, "incr"),
        (&load::HSET, "hset"),
        (&load::ZADD, "zadd"),
        (&load::SADD, "sadd"),
        (&load::LPUSH, "lpush"),
        (&load::EVALSHA, "evalsha"),
    ];
    types(setting, contender, 100, &rows)
}

/// Commands with many elements or keys; pipeline 16.
pub(super) fn types_16(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    types(setting, contender, 16, &[(&load::LRANGE, "lrange"), (&load::MSET, "mset")])
}

fn types(
    setting: &Setting,
    contender: &Contender,
    pipeline: usize,
    rows: &[(&'static Form, &str)],
) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 100_000 } else { 1_000_000 };
    let mut out = Vec::new();
    for (form, name) in rows {
        let server = setting.start(contender, 0, &[])?;
        server.connect()?.request(&["SCRIPT", "LOAD", load::SCRIPT])?;
        // `LRANGE` needs a list; the other commands create their own data.
        let filler = if *name == "lrange" { &load::LPUSH } else { *form };
        Runner::fill(server.addr, filler, keys, SHORT)?;
        let load = Load { form, connections: setting.connections, pipeline, keys, value: SHORT };
        let us = per_command(setting, &[&server], load)?[0];
        out.push(Sample { row: format!("types-p{pipeline}-{name}"), value: us });
    }
    Ok(out)
}

/// Sizes of the sorted sets for rank queries, as powers of ten.
const RANKED: std::ops::RangeInclusive<u32> = 3..=7;

/// `ZRANK`, and `ZRANGE` of one rank, in sorted sets of a thousand to ten million members.
pub(super) fn rank(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let server = setting.start(contender, 0, &[])?;
    let mut out = Vec::new();
    for exponent in RANKED {
        let keys = 10u64.pow(if setting.quick { exponent.min(5) } else { exponent });
        Runner::fill(server.addr, &load::ZADD, keys, 0)?;
        for (form, name) in [(&load::ZRANK, "zrank"), (&load::ZRANGE, "zrange")] {
            let load = Load { form, connections: setting.connections, pipeline: 100, keys, value: 0 };
            let us = per_command(setting, &[&server], load)?[0];
            out.push(Sample { row: format!("{name}-1e{exponent}"), value: us });
        }
    }
    Ok(out)
}

/// Returns the CPU microseconds per command on each server, while `load` runs against the first.
pub(super) fn per_command(setting: &Setting, servers: &[&Server], load: Load) -> Result<Vec<f64>> {
    let time = Duration::from_millis(if setting.quick { 250 } else { 1000 });
    let mut runner = Runner::connect(servers[0].addr, load)?;
    runner.run(time / 5)?;
    let before = servers.iter().map(|s| s.process.cpu()).collect::<Result<Vec<_>>>()?;
    let commands = runner.run(time)?;
    let after = servers.iter().map(|s| s.process.cpu()).collect::<Result<Vec<_>>>()?;
    Ok(before.iter().zip(&after).map(|(b, a)| (*a - *b).as_secs_f64() * 1e6 / commands as f64).collect())
}
