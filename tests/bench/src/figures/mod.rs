//! `cargo xtask figures`: makes every measurement that the manual publishes, and rewrites all figures.
//!
//! Each finished measurement is stored in `target/figures/COMMIT`, and a later run makes only the missing ones. No page
//! changes until all of them exist, and have the same programs and the same machine.

mod headline;
mod marks;
mod pages;
mod record;
mod tables;
mod tools;

use std::hash::{DefaultHasher, Hasher as _};
use std::path::PathBuf;
use std::process::Command;
use std::time::Instant;
use std::{env, fs};

use anyhow::{Context, Result, ensure};
use clap::Args;
use xtask::shell::{output, root, target_dir};

use super::measurements::MEASUREMENTS;
use super::{Contender, Setting, machine};
use record::{Origin, Outcome, Record};
use tools::TOOLS;

/// These measurements get fewer rounds than usual, so that the whole run takes about 50 minutes on two cores.
const FEWER_ROUNDS: [(&str, u32); 7] = [
    ("stock", 2),
    ("lock", 2),
    ("sweep", 1),
    ("proxy-delays", 2),
    ("cluster-gap", 2),
    ("groups", 1),
    ("move-slots", 1),
];

/// Options of `cargo xtask figures`.
#[derive(Args, Debug)]
pub(crate) struct Figures {
    /// Server of a peer, with its sentinel in the same directory. Can be repeated [default: $REDIS_8 and $VALKEY]
    #[arg(long, value_name = "PATH")]
    peer: Vec<PathBuf>,
    /// Use this program instead of building the shipped one, to continue its run after a later commit
    #[arg(long, value_name = "PATH")]
    tanist: Option<PathBuf>,
    /// Make only the missing measurement with this name. Can be repeated
    #[arg(long, value_name = "NAME", value_parser = names())]
    only: Vec<String>,
    /// Use little data and one round, and write the pages beside the results; only for testing this command
    #[arg(long)]
    quick: bool,
}

/// Returns the names of the published measurements, in the order in which they run.
pub(crate) fn names() -> Vec<&'static str> {
    let is_published = |name: &&str| tables::TABLES.iter().any(|table| table.measurements.contains(name));
    let own = MEASUREMENTS.iter().map(|measurement| measurement.name).filter(is_published);
    own.chain(TOOLS.iter().map(|tool| tool.name)).collect()
}

impl Figures {
    pub(crate) fn run(&self, port: u16) -> Result<()> {
        let load = machine::load_average();
        let (setting, contenders) = self.prepare(port)?;
        let origin = origin(&setting, &contenders)?;
        let suffix = if self.quick { "-quick" } else { "" };
        let dir = target_dir().join(format!("figures/{}{suffix}", origin.commit));
        fs::create_dir_all(&dir)?;
        let file = |name: &str| dir.join(format!("{name}.json"));
        let stored = || -> Result<(Vec<_>, Vec<_>)> {
            let (mut records, mut missing) = (Vec::new(), Vec::new());
            for name in names() {
                match Record::load(&file(name), &origin)? {
                    Some(record) => records.push((name, record)),
                    None => missing.push(name),
                }
            }
            Ok((records, missing))
        };

        let (_, mut selected) = stored()?;
        selected.retain(|name| self.only.is_empty() || self.only.iter().any(|only| only == name));
        for (index, name) in selected.iter().enumerate() {
            println!("== {name} ({} of {})", index + 1, selected.len());
            let start = Instant::now();
            match measure(name, &setting, &contenders) {
                Ok(outcome) => {
                    let record = Record { origin: origin.clone(), date: machine::today(), load, outcome };
                    record.save(&file(name))?;
                    println!("== {name} took {:.0?}", start.elapsed());
                }
                Err(error) => eprintln!("== {name} failed: {error:#}"),
            }
        }

        let (records, missing) = stored()?;
        ensure!(
            missing.is_empty(),
            "the pages are unchanged, because {} lacks {}. To continue, run the command again with --tanist {}",
            dir.display(),
            missing.join(", "),
            setting.tanist.display()
        );
        pages::write(&origin, records, &if self.quick { dir } else { root() })
    }

    fn prepare(&self, port: u16) -> Result<(Setting, Vec<Contender>)> {
        let mut peers = self.peer.clone();
        if peers.is_empty() {
            peers.extend(["REDIS_8", "VALKEY"].into_iter().filter_map(env::var_os).map(PathBuf::from));
        }
        ensure!(!peers.is_empty(), "no peer; pass --peer, or set the variables of `.ci/install figures`");
        // The tools run in another directory.
        let peers = peers.iter().map(std::path::absolute).collect::<Result<Vec<_>, _>>()?;
        ensure!(
            self.tanist.is_some() || !has_changed_sources()?,
            "the program would differ from its commit; commit your changes, or pass --tanist"
        );
        let setting = Setting { quick: self.quick, ..Setting::new(self.tanist.clone(), port)? };
        let contenders = setting.contenders(true, &peers)?;
        tools::valkey(&contenders)?;
        Ok((setting, contenders))
    }
}

/// Returns whether a file other than those of the manual differs from the commit.
fn has_changed_sources() -> Result<bool> {
    let status = ["status", "--porcelain", "--untracked-files=no", "--", ":/", ":!docs", ":!README.md"];
    Ok(!output(Command::new("git").current_dir(root()).args(status))?.is_empty())
}

fn origin(setting: &Setting, contenders: &[Contender]) -> Result<Origin> {
    let version = output(Command::new(&setting.tanist).arg("--version"))?;
    let commit = version.split(['(', ')']).nth(1).filter(|commit| *commit != "unknown");
    let mut build = DefaultHasher::new();
    build.write(&fs::read(&setting.tanist)?);
    Ok(Origin {
        commit: commit.with_context(|| format!("the program has no commit: {version}"))?.to_owned(),
        build: build.finish(),
        servers: contenders.iter().map(|contender| contender.name.clone()).collect(),
        machine: machine::facts(),
    })
}

fn measure(name: &str, setting: &Setting, contenders: &[Contender]) -> Result<Outcome> {
    if let Some(tool) = TOOLS.iter().find(|tool| tool.name == name) {
        let text = tool.run(&setting.tanist, contenders, setting.quick)?;
        if name != tools::PICTURE {
            print!("{text}");
        }
        return Ok(Outcome::Text(text));
    }
    let measurement = MEASUREMENTS.iter().find(|one| one.name == name).context("no such measurement")?;
    let rounds =
        FEWER_ROUNDS.iter().find(|(slow, _)| *slow == name).map_or(measurement.rounds, |(_, rounds)| *rounds);
    measurement.run(setting, contenders, if setting.quick { 1 } else { rounds }).map(Outcome::Rows)
}
