//! The sweep: CPU time of every data command on small and on large data, of new connections, and of messages to many
//! subscribers.

mod data;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use tanist_client::{Client, Value, items, text};
use tanist_local::Server;

use super::measurements::Columns;
use super::results::{Results, number};
use super::turns::{self, Work};
use super::{Contender, Sample, Setting};
use data::{LARGE, SMALL, Size};

pub(super) const NAME: &str = "sweep";
const CASES: &str = include_str!("cases.txt");
/// The categories whose commands must all have a case.
const CATEGORIES: [&str; 9] =
    ["string", "bitmap", "hyperloglog", "list", "hash", "set", "sortedset", "geo", "stream"];
/// Each server gets this many turns of this length for a row.
const TURNS: u32 = 10;
const TURN: Duration = Duration::from_millis(6);
const SUBSCRIBERS: usize = 200;
/// Number of ratios that the summary lists, unless more are above 1.
const WORST: usize = 10;

type Command = Vec<Vec<u8>>;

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

pub(super) fn sweep(setting: &Setting, contenders: &[Contender]) -> Result<Columns> {
    let mut columns = vec![Vec::new(); contenders.len()];
    for size in [SMALL, LARGE] {
        let servers = turns::start(setting, contenders, &[])?;
        servers.iter().try_for_each(|server| size.fill(&mut server.connect()?))?;
        for (line, grows) in cases().filter(|(line, _)| size == LARGE || !line.contains("megabyte")) {
            let repeats = if grows && size == LARGE { 1 } else { 50 };
            let row = format!("{}: {line}", size.name);
            measure(setting, &servers, &mut columns, &row, |server| commands(server, size, line, repeats))?;
        }
    }
    let servers = turns::start(setting, contenders, &[])?;
    for (server, _) in servers.iter().zip(contenders).filter(|(_, contender)| contender.own()) {
        require_all_commands(&mut server.connect()?)?;
    }
    measure(setting, &servers, &mut columns, "a new connection with one GET", |server| {
        Ok(Some(Box::new(|| Ok(server.connect()?.request(&["GET", "key"]).map(|_| 1)?))))
    })?;
    for (suffix, pipeline) in [("", 1), (", in pipelines of 20", 20)] {
        let row = format!("PUBLISH to {SUBSCRIBERS} subscribers{suffix}");
        measure(setting, &servers, &mut columns, &row, |server| publish(server, pipeline).map(Some))?;
    }
    Ok(columns)
}

/// Adds a row, if it is selected, to the column of each server that can do its work.
fn measure<'a>(
    setting: &Setting,
    servers: &'a [Server],
    columns: &mut Columns,
    row: &str,
    work_of: impl Fn(&'a Server) -> Result<Option<Work<'a>>>,
) -> Result<()> {
    if setting.rows.as_ref().is_some_and(|text| !row.contains(text)) {
        return Ok(());
    }
    let (mut all, mut able) = (Vec::new(), Vec::new());
    for (server, column) in servers.iter().zip(columns) {
        if let Some(work) = work_of(server)? {
            all.push((server, work));
            able.push(column);
        }
    }
    let costs =
        turns::costs(all, if setting.quick { 1 } else { TURNS }, TURN).with_context(|| row.to_owned())?;
    able.into_iter()
        .zip(costs)
        .for_each(|(column, cost)| column.push(Sample { row: row.to_owned(), value: cost.cpu }));
    Ok(())
}

/// Returns the work of a line, unless the server lacks one of its commands.
fn commands(server: &Server, size: Size, line: &str, repeats: usize) -> Result<Option<Work<'static>>> {
    let mut client = server.connect()?;
    let dump = match line.contains("{dump}").then(|| client.request(&["DUMP", "hash"])).transpose()? {
        Some(Value::Bulk(dump)) => dump.to_vec(),
        _ => Vec::new(),
    };
    let commands = size.commands(line, &dump);
    if !has_all(&mut client, &commands)? {
        return Ok(None);
    }
    Ok(Some(Box::new(move || {
        (0..repeats).for_each(|_| queue(&mut client, &commands));
        client.complete(repeats * commands.len())?;
        Ok(repeats as u64)
    })))
}

fn publish(server: &Server, pipeline: usize) -> Result<Work<'static>> {
    let mut publisher = server.connect()?;
    let mut subscribers = (0..SUBSCRIBERS).map(|_| server.connect()).collect::<Result<Vec<_>>>()?;
    subscribers.iter_mut().try_for_each(|client| client.request(&["SUBSCRIBE", "news"]).map(drop))?;
    Ok(Box::new(move || {
        (0..pipeline).for_each(|_| publisher.queue(&[b"PUBLISH", b"news", &[b'v'; 64]]));
        publisher.complete(pipeline)?;
        // A reader that follows the server's order would make it pay for a wake-up with each write, and one in the
        // opposite order would not. So both ends come first.
        let last = subscribers.len() - 1;
        [last].into_iter().chain(0..last).try_for_each(|at| subscribers[at].complete(pipeline))?;
        Ok(pipeline as u64)
    }))
}

/// Whether a server has these commands.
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

/// Returns the ratio of the first contender to the best of the others in each row, the worst first, and their geometric mean.
fn ratios(results: &Results) -> (Vec<(f64, &str)>, f64) {
    let ratio = |row| {
        let mut medians = results.row(row).map(|(_, summary)| summary.map(|summary| summary.median));
        Some((medians.next()?? / medians.flatten().reduce(f64::min)?, row))
    };
    let mut ratios: Vec<(f64, &str)> = results.rows(NAME).filter_map(ratio).collect();
    ratios.sort_by(|a, b| b.0.total_cmp(&a.0));
    let mean = (ratios.iter().map(|(ratio, _)| ratio.ln()).sum::<f64>() / ratios.len() as f64).exp();
    (ratios, mean)
}

/// Returns the summary for the manual, which names the worst rows.
pub(super) fn paragraph(results: &Results) -> Option<String> {
    let (ratios, mean) = ratios(results);
    let behind = ratios.iter().filter(|(ratio, _)| *ratio > 1.01);
    let worst = behind.clone().take(WORST).map(|(ratio, row)| format!("`{row}` ({ratio:.2})"));
    let worst = worst.collect::<Vec<_>>().join(", ");
    let text = format!(
        "Over its {} rows, the geometric mean of Tanist's CPU time is {mean:.2} of that of the better peer. \
         Tanist is more than 1% above that peer in {} of them.",
        ratios.len(),
        behind.count()
    );
    let list = if worst.is_empty() { worst } else { format!(" The highest ratios are those of {worst}.") };
    (!ratios.is_empty()).then(|| text + &list)
}

/// Returns the worst ratios, and the geometric mean of all.
pub(super) fn summary(results: &Results) -> Option<String> {
    let (ratios, mean) = ratios(results);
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
