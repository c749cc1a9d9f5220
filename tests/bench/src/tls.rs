//! TLS: server CPU per command and per new connection. The load comes from `redis-benchmark` and `openssl`, which use the
//! same library for all contenders.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result};
use xtask::shell::output;

use super::load::{self, Runner};
use super::{Contender, Sample, Setting};

const VALUE_BYTES: usize = 64;

pub(super) fn tls(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let keys = if setting.quick { 100_000 } else { 1_000_000 };
    let [certificate, key] =
        ["tls.crt", "tls.key"].map(|name| setting.scratch.join(name).display().to_string());
    create(&certificate, &key)?;
    let port = (setting.port + 1).to_string();
    let files = [
        ["--tls-port", port.as_str()],
        ["--tls-auth-clients", "no"],
        ["--tls-cert-file", &certificate],
        ["--tls-key-file", &key],
        ["--tls-ca-cert-file", &certificate],
    ];
    let server = setting.start(contender, 0, &files.concat())?;
    Runner::fill(server.addr, &load::SET, keys, VALUE_BYTES)?;

    let mut out = Vec::new();
    for (pipeline, requests) in [(1, 40_000), (16, 400_000)] {
        let requests = if setting.quick { requests / 10 } else { requests };
        for command in ["set", "get"] {
            let send = |requests: u32| {
                let mut load = Command::new("redis-benchmark");
                load.args(["--tls", "--cacert", &certificate, "-p", &port, "-c", "1", "-q", "-t", command]);
                load.args([
                    "-P",
                    &pipeline.to_string(),
                    "-n",
                    &requests.to_string(),
                    "-r",
                    &keys.to_string(),
                ]);
                output(load.args(["-d", &VALUE_BYTES.to_string()])).map(drop)
            };
            send(requests / 5)?;
            let before = server.process.cpu()?;
            send(requests)?;
            out.push(sample(&format!("tls-p{pipeline}-{command}"), server.process.cpu()? - before, requests));
        }
    }
    for (row, kind) in [("tls-connect", "-new"), ("tls-resume", "-reuse")] {
        let before = server.process.cpu()?;
        let mut load = Command::new("openssl");
        // With TLS 1.3, this program does not wait for what it needs to resume a session.
        load.args(["s_time", "-tls1_2", "-connect", &format!("127.0.0.1:{port}"), "-time", "2", kind]);
        let text = output(&mut load)?;
        let line = text.lines().rfind(|line| line.contains(" connections in ")).context("no connections")?;
        let connections = line.split(' ').next().unwrap_or_default().parse()?;
        out.push(sample(row, server.process.cpu()? - before, connections));
    }
    Ok(out)
}

fn sample(row: &str, cpu: Duration, count: u32) -> Sample {
    Sample { row: row.to_owned(), value: cpu.as_secs_f64() * 1e6 / f64::from(count.max(1)) }
}

/// Creates a certificate that is its own authority, as most deployments of Redis have it: RSA with 2048 bits.
fn create(certificate: &str, key: &str) -> Result<()> {
    if Path::new(certificate).exists() {
        return Ok(());
    }
    let mut openssl = Command::new("openssl");
    openssl.args(["req", "-x509", "-nodes", "-newkey", "rsa:2048", "-subj", "/CN=bench", "-days", "3650"]);
    output(openssl.args(["-keyout", key, "-out", certificate])).map(drop)
}
