//! `cargo xtask sabotage`: disables the protocol's rules one by one and checks that the simulator detects
//! each.
//!
//! The changes in `crates/sim/sabotage.txt` are applied to a copy of the sources and built once. An
//! environment variable selects the disabled rule. So neither the sources nor the released binaries contain
//! these switches.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use anyhow::{Context, Result, bail, ensure};
use xtask::shell::{cargo, output, root, step, target_dir};

/// Environment variable with the name of the disabled rule.
const VARIABLE: &str = "TANIST_LEFT_OUT";

/// Maximum number of seeds to try, starting with the listed one. Changes of the cores change what a seed
/// does.
const MAX_SEEDS: u64 = 2_000;

/// Maximum number of events in these seeds, or about two minutes. All seeds of a cluster would take an hour.
const MAX_EVENTS: u64 = 50_000_000;

/// The function that the changed code calls; appended to the crate on which all others depend.
const SWITCH: &str = r#"
#[doc(hidden)]
pub fn left_out(rule: &str) -> bool {
    static RULE: std::sync::OnceLock<Option<String>> = std::sync::OnceLock::new();
    RULE.get_or_init(|| std::env::var("TANIST_LEFT_OUT").ok()).as_deref() == Some(rule)
}
"#;

/// A rule, and where its absence is detected.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Rule {
    name: String,
    stage: String,
    seed: u64,
    invariant: String,
    description: String,
}

/// Lines of a file and their replacement.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Change {
    file: String,
    old: Vec<String>,
    new: Vec<String>,
}

/// The rules and changes of `sabotage.txt`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Plan {
    rules: Vec<Rule>,
    changes: Vec<Change>,
}

impl Plan {
    fn read() -> Result<Plan> {
        Plan::parse(&fs::read_to_string(root().join("crates/sim/sabotage.txt"))?)
    }

    fn parse(text: &str) -> Result<Plan> {
        let mut plan = Plan::default();
        for (number, line) in text.lines().enumerate() {
            plan.parse_line(line).with_context(|| format!("line {}: {line}", number + 1))?;
        }
        for rule in &plan.rules {
            let used = plan.changes.iter().flat_map(|c| &c.new).any(|l| l.contains(&placeholder(&rule.name)));
            ensure!(used, "no change uses {}", rule.name);
        }
        Ok(plan)
    }

    fn parse_line(&mut self, line: &str) -> Result<()> {
        let last = self.changes.last_mut();
        match line.split_once(' ').unwrap_or((line, "")) {
            ("" | "#", _) => {}
            ("rule", rest) => {
                let (head, description) = rest.split_once(": ").context("the description is missing")?;
                let words: Vec<&str> = head.split(' ').collect();
                let [name, stage, seed, invariant] = words[..] else {
                    bail!("expected: name, stage, seed and invariant")
                };
                self.rules.push(Rule {
                    name: name.into(),
                    stage: stage.into(),
                    seed: seed.parse()?,
                    invariant: invariant.into(),
                    description: description.into(),
                });
            }
            ("in", file) => self.changes.push(Change { file: file.into(), ..Change::default() }),
            ("-", old) => last.context("no file")?.old.push(old.trim().into()),
            ("+", new) => last.context("no file")?.new.push(new.into()),
            _ => bail!("expected: rule, in, - or +"),
        }
        Ok(())
    }

    /// Returns the changed text of each file. `text` reads the original.
    fn apply(&self, text: impl Fn(&str) -> Result<String>) -> Result<BTreeMap<String, String>> {
        let mut files = BTreeMap::new();
        for change in &self.changes {
            let before = match files.remove(&change.file) {
                Some(text) => text,
                None => text(&change.file)?,
            };
            files.insert(change.file.clone(), change.apply(&before)?);
        }
        for (file, text) in &mut files {
            for rule in &self.rules {
                let call = format!("tanist_types::left_out(\"{}\")", rule.name);
                *text = text.replace(&placeholder(&rule.name), &call);
            }
            ensure!(!text.contains("WITHOUT("), "{file}: a change uses a rule that is not in the list");
        }
        Ok(files)
    }
}

impl Change {
    fn apply(&self, text: &str) -> Result<String> {
        let lines: Vec<&str> = text.lines().collect();
        let same = |window: &[&str]| window.iter().zip(&self.old).all(|(line, old)| line.trim() == old);
        ensure!(!self.old.is_empty(), "{}: no lines to replace", self.file);
        let positions: Vec<usize> =
            lines.windows(self.old.len()).enumerate().filter(|(_, w)| same(w)).map(|(at, _)| at).collect();
        let [at] = positions[..] else {
            bail!("{}: found {} times instead of once: {}", self.file, positions.len(), self.old.join(" / "));
        };
        let new = self.new.iter().map(String::as_str);
        let rest = &lines[at + self.old.len()..];
        let all: Vec<&str> = lines[..at].iter().copied().chain(new).chain(rest.iter().copied()).collect();
        Ok(all.join("\n") + "\n")
    }
}

fn placeholder(rule: &str) -> String {
    format!("WITHOUT({rule})")
}

/// Checks that all changes can be applied to the sources, without building.
pub(crate) fn check_list() -> Result<()> {
    changed()?;
    println!("== sabotage.txt matches the sources");
    Ok(())
}

fn changed() -> Result<(Plan, BTreeMap<String, String>)> {
    let plan = Plan::read().context("crates/sim/sabotage.txt")?;
    let files =
        plan.apply(|file| fs::read_to_string(root().join(file)).with_context(|| format!("no {file}")))?;
    Ok((plan, files))
}

/// Builds the changed copy and tests all rules, or only the given one.
pub(crate) fn sabotage(only: Option<&str>) -> Result<()> {
    let (plan, files) = changed()?;
    let tree = target_dir().join("sabotage-tree");
    copy(&tree, files).context("cannot copy the sources")?;
    let simulator = build(&tree)?;
    let rules: Vec<&Rule> = plan.rules.iter().filter(|r| only.is_none_or(|o| o == r.name)).collect();
    ensure!(!rules.is_empty(), "no rule with this name");
    let (next, undetected) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    let workers = std::thread::available_parallelism().map_or(1, usize::from);
    std::thread::scope(|scope| {
        for _ in 0..workers {
            scope.spawn(|| {
                while let Some(rule) = rules.get(next.fetch_add(1, Ordering::Relaxed)) {
                    if let Err(e) = check_detected(&simulator, rule) {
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
    search.args(["--seeds", &MAX_SEEDS.to_string(), "--until", &rule.invariant]).env(VARIABLE, &rule.name);
    search.args(["--max-events", &MAX_EVENTS.to_string()]);
    let found = output(&mut search).context("not detected")?;
    println!("{}: {}: seed {}", rule.name, rule.description, found.trim());
    let seed = found.split(' ').next().unwrap_or_default();
    output(stage(seed).args(["--seeds", "1"])).context("the seed also fails with the rule enabled")?;
    Ok(())
}

/// Updates the copy. Unchanged files are not written, so that cargo rebuilds little.
fn copy(tree: &Path, mut files: BTreeMap<String, String>) -> Result<()> {
    let types = "crates/types/src/lib.rs";
    let text = fs::read_to_string(root().join(types))?;
    files.insert(types.into(), text + SWITCH);
    let listed = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
    let names = output(Command::new("git").current_dir(root()).args(listed))?;
    let kept: BTreeSet<PathBuf> = names.split('\0').map(|n| tree.join(n)).collect();
    remove_others(tree, &kept)?;
    for name in names.split('\0').filter(|n| !n.is_empty()) {
        let from = root().join(name);
        let content = match files.remove(name) {
            Some(text) => text.into_bytes(),
            None if from.is_file() => fs::read(&from)?,
            None => continue,
        };
        let to = tree.join(name);
        if fs::read(&to).ok().as_ref() != Some(&content) {
            fs::create_dir_all(to.parent().unwrap_or(tree))?;
            fs::write(&to, content)?;
        }
    }
    Ok(())
}

/// Deletes files in the copy that no longer exist in the sources.
fn remove_others(dir: &Path, kept: &BTreeSet<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(dir).into_iter().flatten() {
        let path = entry?.path();
        if path.is_dir() {
            remove_others(&path, kept)?;
        } else if !kept.contains(&path) {
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}

/// Builds the simulator with a profile that is almost as fast as a release but builds faster.
fn build(tree: &Path) -> Result<PathBuf> {
    let mut build = cargo();
    build.current_dir(tree).env("CARGO_TARGET_DIR", target_dir());
    build.args([
        "build",
        "--quiet",
        "--package",
        "tanist-sim",
        "--no-default-features",
        "--profile",
        "sabotage",
    ]);
    let settings = ["inherits=\"release\"", "lto=\"off\"", "debug=false", "opt-level=2"];
    for setting in settings {
        build.args(["--config", &format!("profile.sabotage.{setting}")]);
    }
    step("build the sabotaged simulator", &mut build)?;
    Ok(target_dir().join("sabotage/tanist-sim"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIST: &str =
        "# why\n\nrule A storm 7 W1: a demand\nin f.rs\n- if x\n- && y\n+ if x && !WITHOUT(A)\n";

    fn applied(list: &str, text: &str) -> Result<String> {
        let files = Plan::parse(list)?.apply(|_| Ok(text.to_owned()))?;
        Ok(files["f.rs"].clone())
    }

    #[test]
    fn unique_lines_are_replaced() {
        let text = applied(LIST, "fn f() {\n    if x\n        && y\n    {}\n}\n").unwrap();
        assert_eq!(text, "fn f() {\nif x && !tanist_types::left_out(\"A\")\n    {}\n}\n");
    }

    #[test]
    fn list_that_does_not_match_the_sources_is_rejected() {
        let twice = applied(LIST, "if x\n&& y\nif x\n&& y\n").unwrap_err().to_string();
        assert_eq!(twice, "f.rs: found 2 times instead of once: if x / && y");
        assert!(applied(LIST, "if y\n").unwrap_err().to_string().contains("found 0 times"));
        let unknown = LIST.replace("WITHOUT(A)", "WITHOUT(A) && WITHOUT(B)");
        assert!(applied(&unknown, "if x\n&& y\n").unwrap_err().to_string().contains("not in the list"));
        let unused = Plan::parse("rule A storm 7 W1: a demand\n").unwrap_err().to_string();
        assert_eq!(unused, "no change uses A");
    }

    #[test]
    fn committed_list_matches_the_sources() {
        check_list().unwrap();
    }
}
