//! What `repl-compression` saves and costs while a client stores records of JSON text.

use anyhow::{Context, Result};
use tanist_local::Server;

use super::{Contender, Sample, Setting, modules};

const CODECS: [&str; 3] = ["no", "lz4", "zstd"];
/// The number of commands that reach the replica together.
const PIPELINES: [usize; 2] = [1, 100];

/// Returns the bytes sent to the replica, and the CPU time of both nodes in µs.
fn totals([primary, replica]: [&Server; 2]) -> Result<[f64; 3]> {
    let stats = primary.connect()?.info("stats")?;
    let bytes = stats.get("total_net_repl_output_bytes").context("no count of bytes")?.parse()?;
    Ok([bytes, primary.process.cpu()?.as_secs_f64() * 1e6, replica.process.cpu()?.as_secs_f64() * 1e6])
}

pub(super) fn costs(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let (mut samples, rounds) = (Vec::new(), if setting.quick { 100 } else { 5_000 });
    for codec in CODECS.into_iter().filter(|_| contender.own()) {
        let options = ["--repl-compression", codec];
        let (primary, replica) =
            (setting.start(contender, 0, &options)?, setting.start(contender, 1, &options)?);
        replica.follow(&primary)?;
        let mut client = primary.connect()?;
        for pipeline in PIPELINES {
            let (before, commands) = (totals([&primary, &replica])?, rounds * pipeline);
            for first in (0..commands).step_by(pipeline) {
                for n in first..first + pipeline {
                    client.queue(&[
                        b"SET",
                        format!("user:{}", n % 10_000).as_bytes(),
                        modules::user(n).as_bytes(),
                    ]);
                }
                client.complete(pipeline)?;
            }
            client.request(&["WAIT", "1", "0"])?;
            for ((name, after), before) in
                ["bytes", "primary", "replica"].iter().zip(totals([&primary, &replica])?).zip(before)
            {
                let value = (after - before) / commands as f64;
                samples.push(Sample { row: format!("compression-{codec}-p{pipeline}-{name}"), value });
            }
        }
    }
    Ok(samples)
}
