//! The sweep: CPU time of every data command on small and on large data, of new connections, and of messages to many
//! subscribers.

mod data;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tanist_admin::client::{Client, Value, items, text};
use tanist_lab::Server;

use super::results::{Results, number};
use super::{Contender, Sample, Setting};
use data::{LARGE, SMALL};

pub(super) const NAME: &str = "sweep";
const CASES: &str = include_str!("cases.txt");
/// The categories whose commands must all have a case.
const CATEGORIES: [&str; 9] =
    ["string", "bitmap", "hyperloglog", "list", "hash", "set", "sortedset", "geo", "stream"];
const SUBSCRIBERS: usize = 200;
/// Number of ratios that the summary lists, unless more are above 1.
const WORST: usize = 10;

type Command = Vec<Vec<u8>>;
type Measure = fn(&Setting, &Server) -> Result<f64>;

fn queue(client: &mut Client, commands: &[Command]) {
    for command in commands {
        client.queue(&command.iter().map(Vec::as_slice).collect::<Vec<_>>());
    }
}

/// Returns each line of commands, and whether it takes longer on large data.
fn cases() -> impl Iterator<Item = (&'static str, bool)> {
    let lines = CASES.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    lines.map(|line| line.strip_prefix("! ").map_or((line, false), |line| (line, true)))
}

pub(super) fn sweep(setting: &Setting, contender: &Contender) -> Result<Vec<Sample>> {
    let mut out = Vec::new();
    let is_selected = |row: &str| setting.rows.as_ref().is_none_or(|text| row.contains(text));
    for size in [SMALL, LARGE] {
        let server = setting.start(contender, 0, &[])?;
        let mut client = server.connect()?;
        size.fill(&mut client)?;
        let Value::Bulk(dump) = client.request(&["DUMP", "hash"])? else {
            anyhow::bail!("DUMP has no payload")
        };
        for (line, grows) in cases().filter(|(line, _)| size == LARGE || !line.contains("megabyte")) {
            let (row, commands) = (format!("{}: {line}", size.name), size.commands(line, &dump));
            if !is_selected(&row) || !contender.own() && !has_all(&mut client, &commands)? {
                continue;
            }
            let repeats = if grows && size == LARGE { 1 } else { 50 };
            let value = cpu_time(setting, &server, repeats, || {
                (0..repeats).for_each(|_| queue(&mut client, &commands));
                Ok(client.complete(repeats * commands.len())?)
            });
            out.push(Sample { value: value.with_context(|| row.clone())?, row });
        }
    }
    let server = setting.start(contender, 0, &[])?;
    if contender.own() {
        require_all_commands(&mut server.connect()?)?;
    }
    let others: [(_, Measure); 3] = [
        ("a new connection with one GET", connections),
        ("PUBLISH to 200 subscribers", |setting, server| publish(setting, server, 1)),
        ("PUBLISH to 200 subscribers, in pipelines of 20", |setting, server| publish(setting, server, 20)),
    ];
    for (row, measure) in others.into_iter().filter(|(row, _)| is_selected(row)) {
        out.push(Sample { row: row.to_owned(), value: measure(setting, &server)? });
    }
    Ok(out)
}

/// Returns the server's CPU time in µs for each of the `count` units that one call of `work` does.
fn cpu_time(
    setting: &Setting,
    server: &Server,
    count: usize,
    mut work: impl FnMut() -> Result<()>,
) -> Result<f64> {
    let time = Duration::from_millis(if setting.quick { 5 } else { 60 });
    (0..3).try_for_each(|_| work())?;
    let (before, start, mut calls) = (server.process.cpu()?, Instant::now(), 0);
    while calls < 3 || start.elapsed() < time {
        work()?;
        calls += 1;
    }
    Ok((server.process.cpu()? - before).as_secs_f64() * 1e6 / (calls * count) as f64)
}

fn connections(setting: &Setting, server: &Server) -> Result<f64> {
    cpu_time(setting, server, 1, || Ok(server.connect()?.request(&["GET", "key"]).map(drop)?))
}

fn publish(setting: &Setting, server: &Server, pipeline: usize) -> Result<f64> {
    let mut publisher = server.connect()?;
    let mut subscribers = (0..SUBSCRIBERS).map(|_| server.connect()).collect::<Result<Vec<_>>>()?;
    subscribers.iter_mut().try_for_each(|client| client.request(&["SUBSCRIBE", "news"]).map(drop))?;
    cpu_time(setting, server, pipeline, || {
        (0..pipeline).for_each(|_| publisher.queue(&[b"PUBLISH", b"news", &[b'v'; 64]]));
        publisher.complete(pipeline)?;
        Ok(subscribers.iter_mut().try_for_each(|client| client.complete(pipeline))?)
    })
}

/// Whether a peer has these commands.
fn has_all(client: &mut Client, commands: &[Command]) -> Result<bool> {
    let names = commands.iter().map(|command| command[0].as_slice());
    let reply = client.request(&[&b"COMMAND"[..], b"INFO"].into_iter().chain(names).collect::<Vec<_>>())?;
    Ok(items(&reply).iter().all(|info| !items(info).is_empty()))
}

fn require_all_commands(client: &mut Client) -> Result<()> {
    let words =
        cases().flat_map(|(line, _)| line.split("; ")).filter_map(|command| command.split(' ').next());
    let measured: BTreeSet<String> =
        words.map(str::to_lowercase).chain(["pfdebug".into(), "pfselftest".into()]).collect();
    for category in CATEGORIES {
        for name in items(&client.request(&["ACL", "CAT", category])?).iter().filter_map(text) {
            ensure!(
                measured.contains(name.split('|').next().unwrap_or_default()),
                "the sweep has no case for {name}"
            );
        }
    }
    Ok(())
}

/// Returns the worst ratios of the first contender to the best of the others, and the geometric mean of all.
pub(super) fn summary(results: &Results) -> Option<String> {
    let ratio = |row| {
        let mut medians = results.row(row).map(|(_, summary)| summary.map(|summary| summary.median));
        Some((medians.next()?? / medians.flatten().reduce(f64::min)?, row))
    };
    let mut ratios: Vec<(f64, &str)> = results.rows(NAME).filter_map(ratio).collect();
    ratios.sort_by(|a, b| b.0.total_cmp(&a.0));
    let mean = (ratios.iter().map(|(ratio, _)| ratio.ln()).sum::<f64>() / ratios.len() as f64).exp();
    let behind = ratios.iter().filter(|(ratio, _)| *ratio > 1.0).count();
    let lines =
        ratios.iter().take(behind.max(WORST)).map(|(ratio, row)| format!("{:>6}  {row}\n", number(*ratio)));
    let head = format!(
        "Ratios to the better peer: {behind} of {} are above 1, and the geometric mean is {}",
        ratios.len(),
        number(mean)
    );
    (!ratios.is_empty()).then(|| format!("{head}\n{}", lines.collect::<String>()))
}
