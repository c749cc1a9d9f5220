//! `cargo xtask durability`: what each setting can lose, as a table in `docs/internals/measured-losses.md`.
//!
//! Each round runs `tanist durability` for every server and setting. Its results are stored, so a long measurement can be
//! interrupted and continued.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::thread;

use anyhow::{Context, Result, ensure};
use clap::Args;
use serde_json::Value;

use crate::shell::{release_binary, root, target_dir};

/// Options of `cargo xtask durability`.
#[derive(Args, Debug)]
pub(crate) struct Durability {
    /// Number of rounds
    #[arg(long, default_value_t = 10)]
    runs: u32,
    /// Server of a peer, with its sentinel in the same directory. Can be repeated
    #[arg(long, value_name = "PATH", default_value = "/usr/bin/redis-server")]
    peer: Vec<PathBuf>,
    /// Tanist program [default: the release build]
    #[arg(long, value_name = "PATH")]
    tanist: Option<PathBuf>,
    /// Number of clusters that are measured at the same time
    #[arg(long, default_value_t = 1)]
    side_by_side: usize,
    /// Print the table, but do not write docs/internals/measured-losses.md
    #[arg(long)]
    no_write: bool,
}

/// Settings: a name for files, the text for the table, and the directives.
const SETTINGS: [(&str, &str, &[&str]); 5] = [
    ("default", "default", &[]),
    ("lag-10", "`min-replicas-to-write 1`, `min-replicas-max-lag 10`", &["min-replicas-to-write 1"]),
    (
        "lag-1",
        "`min-replicas-to-write 1`, `min-replicas-max-lag 1`",
        &["min-replicas-to-write 1", "min-replicas-max-lag 1"],
    ),
    ("always", "`appendfsync always`", &["appendonly yes", "appendfsync always"]),
    (OWN_SETTING, "`quorum-commit yes`", &["quorum-commit yes"]),
];
/// Only Tanist has this setting. After a crash of all nodes an operator decides which one continues, unless all of them
/// had written everything to their disks.
const OWN_SETTING: &str = "quorum";
const NEEDS_OPERATOR: &str = "outage";

/// Writes per second of each client. More would keep the machine busy, and the losses would depend on its speed.
const RATE: &str = "200";
const FAULTS: [&str; 6] = ["crash", "hang", "cut-off", "reboot", "planned", "outage"];

const BEGIN: &str = "<!-- begin: written by `cargo xtask durability` -->\n";
const END: &str = "<!-- end -->";

/// A server program and what `tanist durability` calls it.
struct Contender {
    /// For files and as the column's title.
    name: String,
    args: Vec<String>,
}

impl Contender {
    fn has_setting(&self, key: &str) -> bool {
        self.args.is_empty() || key != OWN_SETTING
    }
}

/// Several runs of one fault.
#[derive(Default)]
struct Cell {
    runs: u32,
    /// Writes of the run that lost the most: acknowledged, lost, and without a reply.
    worst: (u64, u64, u64),
    /// Longest time without an acknowledged write in any run, in milliseconds.
    gap: f64,
}

impl Durability {
    pub(crate) fn run(&self) -> Result<()> {
        let tanist = self.tanist.clone().map_or_else(release_binary, Ok)?;
        let contenders = self.contenders()?;
        let dir = target_dir().join("durability");
        fs::create_dir_all(&dir)?;
        self.measure_all(&tanist, &contenders, &dir)?;
        let table = self.table(&dir, &contenders)?;
        println!("{table}");
        if self.no_write {
            return Ok(());
        }
        let page = root().join("docs/internals/measured-losses.md");
        let text = fs::read_to_string(&page)?;
        let marks = text.split_once(BEGIN).and_then(|(before, rest)| Some((before, rest.split_once(END)?.1)));
        let (before, after) =
            marks.context("docs/internals/measured-losses.md has no marks for the table")?;
        Ok(fs::write(page, format!("{before}{BEGIN}{table}{END}{after}"))?)
    }

    /// Measures what has no stored result yet.
    fn measure_all(&self, tanist: &Path, contenders: &[Contender], dir: &Path) -> Result<()> {
        let mut missing = Vec::new();
        for round in 1..=self.runs {
            for (key, _, directives) in SETTINGS {
                for contender in contenders.iter().filter(|contender| contender.has_setting(key)) {
                    let path = dir.join(format!("{}-{key}-{round}.json", contender.name));
                    if !path.exists() {
                        missing.push((contender, directives, path));
                    }
                }
            }
        }
        let all = missing.len();
        let missing = Mutex::new(missing.into_iter().enumerate());
        let next = || missing.lock().unwrap_or_else(PoisonError::into_inner).next();
        let work = || -> Result<()> {
            while let Some((number, (contender, directives, path))) = next() {
                println!("{} of {all}: {}, {}", number + 1, contender.name, directives.join(", "));
                measure(tanist, contender, directives, &path)?;
            }
            Ok(())
        };
        thread::scope(|scope| {
            let workers: Vec<_> = (0..self.side_by_side.max(1)).map(|_| scope.spawn(work)).collect();
            workers.into_iter().try_for_each(|worker| worker.join().expect("no worker panics"))
        })
    }

    fn contenders(&self) -> Result<Vec<Contender>> {
        let mut contenders = vec![Contender { name: "tanist".to_owned(), args: Vec::new() }];
        for server in &self.peer {
            let file = server.file_name().and_then(|name| name.to_str()).context("a peer needs a name")?;
            let name = file.trim_end_matches("-server").to_owned();
            let sentinel = server.with_file_name(format!("{name}-sentinel"));
            ensure!(sentinel.exists(), "{} is missing", sentinel.display());
            let (server, sentinel) = (server.display().to_string(), sentinel.display().to_string());
            let args = ["--server-bin", &server, "--sentinel-bin", &sentinel].map(str::to_owned).to_vec();
            contenders.push(Contender { name, args });
        }
        Ok(contenders)
    }

    fn table(&self, dir: &Path, contenders: &[Contender]) -> Result<String> {
        let mut results = Vec::new();
        for (key, ..) in SETTINGS {
            for contender in contenders.iter().filter(|contender| contender.has_setting(key)) {
                for round in 1..=self.runs {
                    let path = dir.join(format!("{}-{key}-{round}.json", contender.name));
                    let result: Value = serde_json::from_slice(&fs::read(&path)?)?;
                    results.push((key, contender.name.as_str(), result));
                }
            }
        }
        let version = |name: &str| {
            let result = results.iter().find(|(_, contender, _)| *contender == name);
            result.and_then(|(.., result)| result["version"].as_str()).unwrap_or(name).to_owned()
        };
        let mut out = String::from("| setting | fault |");
        for contender in contenders {
            let _ = write!(out, " {} |", version(&contender.name));
        }
        let _ = writeln!(out, "\n|---|---|{}", "---|".repeat(contenders.len()));
        // `WAIT` is not a setting of the server: some clients of each run send it.
        let wait = ("default", "`WAIT 1` after the write returned 1", true);
        let rows = SETTINGS.iter().map(|(key, text, _)| (*key, *text, false));
        for (key, text, confirmed) in rows.chain([wait]) {
            for fault in FAULTS {
                let _ = write!(out, "| {text} | {fault} |");
                for contender in contenders {
                    if !contender.has_setting(key) {
                        out.push_str(" - |");
                        continue;
                    }
                    if key == OWN_SETTING && fault == NEEDS_OPERATOR {
                        out.push_str(" an operator decides |");
                        continue;
                    }
                    let of = results.iter().filter(|(k, name, _)| *k == key && *name == contender.name);
                    let cell = worst(of.map(|(.., result)| result), fault, confirmed);
                    let _ = match cell.runs {
                        0 => write!(out, " not measured |"),
                        _ => {
                            let (all, lost, unknown) = cell.worst;
                            write!(out, " {lost} of {all}, {unknown} unknown, {} |", seconds(cell.gap))
                        }
                    };
                }
                out.push('\n');
            }
        }
        let _ = writeln!(
            out,
            "\nEach cell: lost and acknowledged writes, and those without a reply, in the run of {} that lost the most; then the \
             longest time without an acknowledged write in any of them.",
            self.runs
        );
        Ok(out)
    }
}

fn measure(tanist: &Path, contender: &Contender, directives: &[&str], path: &Path) -> Result<()> {
    let mut command = Command::new(tanist);
    command.args(["durability", "--json", "--rate", RATE]).args(&contender.args);
    if directives.contains(&"quorum-commit yes") {
        let faults = FAULTS.into_iter().filter(|fault| *fault != NEEDS_OPERATOR);
        command.args(faults.flat_map(|fault| ["--fault", fault]));
    }
    for directive in directives {
        command.args(["--directive", directive]);
    }
    let output = command.stderr(Stdio::inherit()).output()?;
    // The exit status says whether writes were lost.
    let result: Value = serde_json::from_slice(&output.stdout)
        .with_context(|| format!("{} ended with {} and no result", tanist.display(), output.status))?;
    Ok(fs::write(path, result.to_string())?)
}

fn worst<'r>(results: impl Iterator<Item = &'r Value>, fault: &str, confirmed: bool) -> Cell {
    let mut cell = Cell::default();
    let (all, lost) = if confirmed { ("confirmed", "lost_confirmed") } else { ("acknowledged", "lost") };
    for result in results {
        let faults = result["faults"].as_array().into_iter().flatten();
        for run in faults.filter(|run| run["fault"] == fault && run["result"].is_object()) {
            let (writes, times) = (&run["result"]["writes"], &run["result"]["times"]);
            cell.runs += 1;
            let count = |name: &str| writes[name].as_u64().unwrap_or(0);
            let run = (count(all), count(lost), count("unknown"));
            if cell.runs == 1 || run.1 > cell.worst.1 {
                cell.worst = run;
            }
            cell.gap = cell.gap.max(times["gap_ms"].as_f64().unwrap_or(0.0));
        }
    }
    cell
}

fn seconds(milliseconds: f64) -> String {
    if milliseconds < 1000.0 {
        format!("{milliseconds:.0} ms")
    } else {
        format!("{:.1} s", milliseconds / 1000.0)
    }
}
