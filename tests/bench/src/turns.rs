//! Lets servers work in short turns, because the speed of a virtual machine can change by half within a second.

use std::time::{Duration, Instant};

use anyhow::Result;
use tanist_local::Server;

use super::{Contender, Setting, machine};

/// Gives a server a little work, and returns the number of its units.
pub(super) type Work<'a> = Box<dyn FnMut() -> Result<u64> + 'a>;

/// What a unit of work has taken, in µs.
#[derive(Clone, Copy, Debug)]
pub(super) struct Cost {
    /// The time of all threads of the server.
    pub(super) cpu: f64,
    pub(super) elapsed: f64,
    /// How often its threads have got a core. This is a number, not a time.
    pub(super) wakeups: f64,
}

/// Returns how often the threads of a server have got a core so far.
fn wakeups(server: &Server) -> Result<f64> {
    let of_thread = |thread: std::io::Result<std::fs::DirEntry>| {
        let text = std::fs::read_to_string(thread.ok()?.path().join("schedstat")).ok()?;
        text.split_whitespace().nth(2)?.parse::<f64>().ok()
    };
    Ok(std::fs::read_dir(format!("/proc/{}/task", server.process.pid()))?.filter_map(of_thread).sum())
}

/// Repeats the work of each server for `length`, then that of the next one, and all that `turns` times.
pub(super) fn costs(mut all: Vec<(&Server, Work<'_>)>, turns: u32, length: Duration) -> Result<Vec<Cost>> {
    for (_, work) in &mut all {
        (0..3).try_for_each(|_| work().map(drop))?;
    }
    let before = all.iter().map(|(server, _)| Ok((server.process.cpu()?, wakeups(server)?)));
    let before = before.collect::<Result<Vec<_>>>()?;
    let mut totals = vec![(0, Duration::ZERO); all.len()];
    for _ in 0..turns {
        for ((_, work), (units, elapsed)) in all.iter_mut().zip(&mut totals) {
            let start = Instant::now();
            *units += work()?;
            while start.elapsed() < length {
                *units += work()?;
            }
            *elapsed += start.elapsed();
        }
    }
    let mut costs = Vec::new();
    for (((server, _), (cpu, woken)), (units, elapsed)) in all.iter().zip(before).zip(totals) {
        let per_unit = |time: Duration| time.as_secs_f64() * 1e6 / units as f64;
        costs.push(Cost {
            cpu: per_unit(server.process.cpu()? - cpu),
            elapsed: per_unit(elapsed),
            wakeups: (wakeups(server)? - woken) / units as f64,
        });
    }
    Ok(costs)
}

/// Starts a server of each contender, all on the same core.
pub(super) fn start(setting: &Setting, contenders: &[Contender], options: &[&str]) -> Result<Vec<Server>> {
    contenders
        .iter()
        .zip(0..)
        .map(|(contender, index)| setting.start_on(contender, index, machine::SERVER_CORE, options))
        .collect()
}
