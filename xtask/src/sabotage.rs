//! `cargo xtask sabotage`: removes the protocol's rules one by one and checks that the simulator detects each.
//!
//! `crates/sabotage` has the rules, and the switch that a debug build of the simulator contains.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, bail, ensure};
use xtask::shell::{output, root};

const RULES: &str = "crates/sabotage/rules.txt";

/// Maximum number of seeds to try, starting with the listed one. Changes of the cores change what a seed
/// does.
const MAX_SEEDS: u64 = 2_000;

/// Maximum number of events in these seeds, or about two minutes. All seeds of a cluster would take an hour.
const MAX_EVENTS: u64 = 50_000_000;

/// A rule, and where its absence is detected.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Rule {
    pub(crate) name: String,
    pub(crate) stage: String,
    seed: u64,
    pub(crate) invariant: String,
    pub(crate) description: String,
}

impl Rule {
    pub(crate) fn read_all() -> Result<Vec<Rule>> {
        let text = fs::read_to_string(root().join(RULES))?;
        let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        lines.map(|line| Rule::parse(line).with_context(|| format!("{RULES}: {line}"))).collect()
    }

    pub(crate) fn parse(line: &str) -> Result<Rule> {
        let (head, description) = line.split_once(": ").context("the description is missing")?;
        let words: Vec<&str> = head.split(' ').collect();
        let [name, stage, seed, invariant] = words[..] else {
            bail!("expected: name, stage, seed and invariant")
        };
        Ok(Rule {
            name: name.into(),
            stage: stage.into(),
            seed: seed.parse()?,
            invariant: invariant.into(),
            description: description.into(),
        })
    }
}

/// Tests all rules, or only the given one, with a debug build of the simulator.
pub(crate) fn sabotage(simulator: &Path, only: Option<&str>) -> Result<()> {
    let mut rules = Rule::read_all()?;
    rules.retain(|rule| only.is_none_or(|name| name == rule.name));
    ensure!(!rules.is_empty(), "no rule with this name");
    let (next, undetected) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    let workers = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(|| {
                while let Some(rule) = rules.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if let Err(e) = check_detected(simulator, rule) {
                        println!("{}: {e:#}", rule.name);
                        undetected.lock().unwrap_or_else(|e| e.into_inner()).push(rule.name.clone());
                    }
                }
            });
        }
    });
    let undetected = undetected.into_inner().unwrap_or_else(|e| e.into_inner());
    ensure!(undetected.is_empty(), "disabled without being detected: {}", undetected.join(" "));
    println!("== every disabled rule was detected");
    Ok(())
}

/// Checks that the invariant breaks without the rule, and that the same seed passes with it.
fn check_detected(simulator: &Path, rule: &Rule) -> Result<()> {
    let stage = |seed: &str| {
        let mut run = Command::new(simulator);
        run.args(["--stage", &rule.stage, "--start", seed]);
        run
    };
    let mut search = stage(&rule.seed.to_string());
    search.args(["--seeds", &MAX_SEEDS.to_string(), "--until", &rule.invariant, "--without", &rule.name]);
    search.args(["--max-events", &MAX_EVENTS.to_string()]);
    let found = output(&mut search).context("not detected")?;
    println!("{}: {}: seed {}", rule.name, rule.description, found.trim());
    let seed = found.split(' ').next().unwrap_or_default();
    // This runs the changed copies with all rules, so a mistake in a change cannot pass for a detection.
    output(stage(seed).args(["--seeds", "1", "--without", "nothing"]))
        .context("the seed also fails with the rule enabled")?;
    Ok(())
}
