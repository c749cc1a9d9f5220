//! What limits a node on many cores: the time under its lock, and the throughput with half of this machine's cores.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

use super::load::{self, Form, Load, Runner};
use super::{Contender, Sample, Setting, machine};

const PIPELINE: usize = 100;
const VALUE_BYTES: usize = 64;
const CONNECTIONS_PER_THREAD: usize = 4;

fn load_of(setting: &Setting, form: &'static Form, connections: usize) -> (Load, Duration) {
    let (keys, millis) = if setting.quick { (100_000, 250) } else { (1_000_000, 1500) };
    (Load { form, connections, pipeline: PIPELINE, keys, value: VALUE_BYTES }, Duration::from_millis(millis))
}

/// The cycles of a node are the times for which a thread holds it. The peers have no such figure.
pub(super) fn lock(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let forms = [
        &load::PING,
        &load::SET,
        &load::GET,
        &load::INCR,
        &load::HSET,
        &load::SADD,
        &load::ZADD,
        &load::LPUSH,
    ];
    let mut out = Vec::new();
    for form in forms.into_iter().filter(|_| contender.own()) {
        let (server, (load, time)) = (setting.start(contender, 0, &[])?, load_of(setting, form, 1));
        let name = form.head[0].to_lowercase();
        Runner::fill(server.addr, if name == "get" { &load::SET } else { form }, load.keys, load.value)?;
        let mut runner = Runner::connect(server.addr, load)?;
        server.request("CONFIG RESETSTAT")?;
        let commands = runner.run(time)?;
        let nanos = server.info("stats", "eventloop_duration_sum")?.parse::<f64>()? * 1e3 / commands as f64;
        out.push(Sample { row: format!("lock-{name}"), value: nanos });
        out.push(Sample { row: format!("lock-{name}-allows"), value: 1e3 / nanos });
    }
    Ok(out)
}

/// The server gets the first half of the cores with one I/O thread on each, and the load one thread on each of the others.
pub(super) fn throughput(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let half = (machine::cores() / 2).max(1);
    let server =
        setting.start_on(contender, 0, &format!("0-{}", half - 1), &["--io-threads", &half.to_string()])?;
    let (mut out, addr) = (Vec::new(), server.addr);
    for form in [&load::SET, &load::GET] {
        let (load, time) = load_of(setting, form, CONNECTIONS_PER_THREAD);
        Runner::fill(addr, &load::SET, load.keys, load.value)?;
        let start = Instant::now();
        let run = move |core: usize| {
            machine::move_this_thread(&core.to_string());
            Runner::connect(addr, load)?.run(time)
        };
        let threads: Vec<_> = (half..2 * half).map(|core| thread::spawn(move || run(core))).collect();
        let counts = threads
            .into_iter()
            .map(|thread| thread.join().map_err(|_| anyhow!("a thread of the load failed"))?);
        let value = counts.sum::<Result<u64>>()? as f64 / start.elapsed().as_secs_f64() / 1e6;
        out.push(Sample { row: format!("cores-{half}-{}", form.head[0].to_lowercase()), value });
    }
    Ok(out)
}
