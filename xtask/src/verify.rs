//! `cargo xtask verify`: all checks before a merge, except tests.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail};
use xtask::shell::{cargo, output, root, step};

/// Crates for I/O, clocks and randomness. No core may depend on them, directly or indirectly.
const IMPURE: [&str; 6] = ["tokio", "mio", "getrandom", "socket2", "rustix", "tracing"];

/// Runs all checks, and reports each that fails. Clippy and rustdoc take long and can be skipped.
pub(crate) fn verify(lints: bool) -> Result<()> {
    let results = [
        step("format", cargo().args(["fmt", "--all", "--check"])),
        lint_python(),
        check_dependencies(),
        if lints { clippy() } else { Ok(()) },
        if lints { rustdoc() } else { Ok(()) },
        cores_are_pure(),
        crate::crates::check(),
        crate::layers::check(),
        text_is_clean(),
        versions_agree(),
        crate::links::check(),
        crate::rules::check(),
        crate::removed_rules::check(),
        crate::standing::check(),
    ];
    let errors: Vec<String> = results.into_iter().filter_map(Result::err).map(|e| format!("{e:#}")).collect();
    if !errors.is_empty() {
        bail!("{}", errors.join("\n"));
    }
    println!("== all checks passed");
    Ok(())
}

/// Runs Clippy on all Rust code.
pub(crate) fn clippy() -> Result<()> {
    step(
        "lints",
        cargo().args(["clippy", "--quiet", "--workspace", "--all-targets", "--", "--deny", "warnings"]),
    )
}

/// Builds the documentation of all crates. A warning, such as a broken link, is an error.
pub(crate) fn rustdoc() -> Result<()> {
    let arguments = ["doc", "--quiet", "--workspace", "--no-deps", "--keep-going"];
    step("rustdoc", cargo().args(arguments).env("RUSTDOCFLAGS", "--deny warnings"))
}

/// Checks that the chart and the changelog have the version of the program.
fn versions_agree() -> Result<()> {
    let version = env!("CARGO_PKG_VERSION");
    let chart = "deploy/helm/tanist/Chart.yaml";
    for (file, prefix) in [(chart, "version: "), (chart, "appVersion: "), ("CHANGELOG.md", "## ")] {
        let text = fs::read_to_string(root().join(file))?;
        let found = text.lines().find_map(|line| line.strip_prefix(prefix)).unwrap_or_default();
        if found.trim_matches('"') != version {
            bail!("{file} has `{prefix}{found}`, but Cargo.toml has the version {version}");
        }
    }
    println!("== versions agree");
    Ok(())
}

/// Runs Ruff on all Python files.
fn lint_python() -> Result<()> {
    let mut ruff = tool("RUFF", "ruff")
        .context("install Ruff in the version that ruff.toml requires, for example with pip")?;
    step("lints of Python", ruff.args(["check", "--quiet"]))
}

/// Checks the licences, duplicate versions and sources of all dependencies against `deny.toml`.
fn check_dependencies() -> Result<()> {
    let mut deny = tool("CARGO_DENY", "cargo-deny")
        .context("install cargo-deny, for example with `cargo install --locked cargo-deny`")?;
    // An exception that is no longer needed is an error, too.
    let unneeded =
        ["--deny", "unmatched-skip", "--deny", "unnecessary-skip", "--deny", "license-not-encountered"];
    step(
        "dependencies",
        deny.args(["--workspace", "check"]).args(unneeded).args(["licenses", "bans", "sources"]),
    )
}

/// Returns a command that runs `program`, or the program in `variable`, in the repository. Fails if it is not installed.
fn tool(variable: &str, program: &str) -> Result<Command> {
    let mut tool = Command::new(std::env::var_os(variable).unwrap_or_else(|| program.into()));
    output(Command::new(tool.get_program()).arg("--version"))?;
    tool.current_dir(root());
    Ok(tool)
}

/// Checks that no core depends on an impure crate, and that each has the lint file that forbids clocks, files
/// and hash maps with random order.
fn cores_are_pure() -> Result<()> {
    let lints = fs::read_to_string(root().join("xtask/core-clippy.toml"))?;
    for core in crate::crates::pure()? {
        tree_is_pure(&format!("tanist-{core}"))?;
        let path = root().join("crates").join(core).join("clippy.toml");
        let own = fs::read_to_string(&path).unwrap_or_default();
        if own != lints {
            bail!("{} is not a copy of xtask/core-clippy.toml", path.display());
        }
    }
    println!("== cores are pure");
    Ok(())
}

fn tree_is_pure(package: &str) -> Result<()> {
    let tree = output(cargo().args([
        "tree",
        "--package",
        package,
        "--edges",
        "normal",
        "--prefix",
        "none",
        "--format",
        "{lib}",
    ]))?;
    // A repeated crate is followed by a mark.
    let mut names = tree.lines().filter_map(|l| l.split_whitespace().next());
    match names.find(|dependency| IMPURE.contains(dependency)) {
        Some(impure) => bail!("{package} is a core, but depends on {impure}"),
        None => Ok(()),
    }
}

/// Checks that no tracked file contains a path of a developer's machine or a word that `CONTRIBUTING.md` replaces.
fn text_is_clean() -> Result<()> {
    // Split, so that this file passes the check.
    let needles = [concat!("/ho", "me/"), concat!("/ro", "ot/"), concat!("/wo", "rk/"), concat!("/tm", "p/")];
    let words = [
        concat!("past its ", "time"),
        concat!("come ", "to be"),
        concat!("past their ", "time"),
        concat!("who", "ever"),
    ];
    // Paths in well-known example configurations.
    let allowed = ["redis.sock", "valkey.sock"];
    let files = output(Command::new("git").current_dir(root()).args(["ls-files", "-z"]))?;
    for file in files.split('\0').filter(|f| !f.is_empty() && *f != "Cargo.lock") {
        let path = root().join(file);
        let Ok(text) = fs::read_to_string(&path) else { continue };
        check_text(Path::new(file), &text, &needles, &allowed).context("path of a developer's machine")?;
        check_text(Path::new(file), &text.to_lowercase(), &words, &[]).context("not plain English")?;
    }
    println!("== texts are clean");
    Ok(())
}

fn check_text(file: &Path, text: &str, needles: &[&str], allowed: &[&str]) -> Result<()> {
    for (number, line) in text.lines().enumerate() {
        let found = needles.iter().any(|n| line.contains(n));
        if found && !allowed.iter().any(|a| line.contains(a)) {
            bail!("{}:{}: {}", file.display(), number + 1, line.trim());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn machine_paths_are_found_except_examples() {
        let check = |text| check_text(Path::new("f"), text, &["/secret/"], &["known.sock"]);
        assert!(check("all is well").is_ok());
        assert!(check("unixsocket /secret/known.sock").is_ok());
        let error = check("first\n  see /secret/x").unwrap_err().to_string();
        assert_eq!(error, "f:2: see /secret/x");
    }
}
