//! Measures the capacity of one node on this machine, with the user's values and pipelines.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_advice::{Capacity, Requirements};
use tanist_client::Client;
use tanist_local::process::Program;
use tanist_local::{Directory, Server, ports};
use tanist_topology::Kind;

/// The node gets this much data, or this many keys if that is less.
const DATA: u64 = 128 << 20;
const MAX_KEYS: u64 = 300_000;
/// Maximum number of bytes in one pipeline. The client reads no reply before it has sent all of it.
const MAX_PIPELINE_BYTES: u64 = 4 << 20;
/// Number of connections that send at the same time, as in the benchmarks.
const CONNECTIONS: usize = 50;
/// Time for which operations are measured.
const DURATION: Duration = Duration::from_secs(2);

pub(super) fn capacity(needs: &Requirements) -> Result<Capacity> {
    let size = needs.value_size.0;
    ensure!(size <= MAX_PIPELINE_BYTES, "--measure needs values of at most 4 MB");
    let options = [
        "--bind",
        "127.0.0.1",
        "--save",
        "",
        "--enable-debug-command",
        "yes",
        "--rdbcompression",
        "no",
        "--io-threads",
        "1",
    ];
    let server = Server::node(
        Program::Own.command(Kind::Node, &[])?,
        ports::free_block(1)?,
        Directory::new("measure")?,
        &options,
    )?;
    let mut load = Load {
        clients: vec![server.connect()?],
        value: vec![b'v'; size as usize],
        keys: (DATA / size).min(MAX_KEYS),
        sent: 0,
    };
    let batch = |length: u64| length.min(MAX_PIPELINE_BYTES / size);

    let empty = load.figure("memory", &["used_memory"])?;
    while load.sent < load.keys {
        load.send(batch(1000), 1.0)?;
    }
    let key_memory = (load.figure("memory", &["used_memory"])? - empty) / load.keys as f64;

    while load.clients.len() < CONNECTIONS {
        load.clients.push(server.connect()?);
    }
    const CPU: [&str; 2] = ["used_cpu_sys", "used_cpu_user"];
    let (start, before, sent) = (Instant::now(), load.figure("cpu", &CPU)?, load.sent);
    while start.elapsed() < DURATION {
        load.send(batch(needs.pipeline), needs.writes)?;
    }
    let operation_time = (load.figure("cpu", &CPU)? - before) / (load.sent - sent) as f64;
    ensure!(operation_time > 0.0, "the node has reported no processor time");

    // It saves and loads the data, like the two ends of a full resync.
    let start = Instant::now();
    load.clients[0].request(&["DEBUG", "RELOAD"]).context("cannot measure the time to load the data")?;
    Ok(Capacity {
        key_memory,
        operation_time,
        key_load_time: start.elapsed().as_secs_f64() / load.keys as f64,
        is_measured: true,
    })
}

struct Load {
    clients: Vec<Client>,
    value: Vec<u8>,
    keys: u64,
    /// The number of commands so far.
    sent: u64,
}

impl Load {
    /// Sends one pipeline on each connection, in which this share of the commands writes.
    fn send(&mut self, length: u64, writes: f64) -> Result<()> {
        for client in &mut self.clients {
            for number in self.sent..self.sent + length {
                let key = format!("key:{:012}", number % self.keys);
                if ((number + 1) as f64 * writes).floor() > (number as f64 * writes).floor() {
                    client.queue(&[b"SET", key.as_bytes(), &self.value]);
                } else {
                    client.queue(&[b"GET", key.as_bytes()]);
                }
            }
            self.sent += length;
            client.flush()?;
        }
        // In the order of sending, each reply would wake this thread, at the expense of the node.
        Ok(self.clients.iter_mut().rev().try_for_each(|client| client.complete(length as usize))?)
    }

    /// Returns the sum of some fields of `INFO`.
    fn figure(&mut self, section: &str, fields: &[&str]) -> Result<f64> {
        let info = self.clients[0].info(section)?;
        fields
            .iter()
            .map(|field| {
                info.get(*field)
                    .and_then(|value| value.parse::<f64>().ok())
                    .with_context(|| format!("INFO lacks {field}"))
            })
            .sum()
    }
}
