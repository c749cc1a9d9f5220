//! Finds the commit of the sources: in the variable `TANIST_COMMIT`, or else in their Git repository.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-env-changed=TANIST_COMMIT");
    let given = std::env::var("TANIST_COMMIT").ok().filter(|commit| !commit.is_empty());
    let commit = given.or_else(checked_out_commit);
    println!("cargo::rustc-env=BUILT_COMMIT={:.8}", commit.as_deref().unwrap_or("unknown"));
}

fn checked_out_commit() -> Option<String> {
    // A commit or a checkout changes at least one of these. Cargo counts a missing file as changed.
    for name in ["HEAD", "refs/heads", "reftable"] {
        let path = rev_parse(&["--git-path", name])?;
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    rev_parse(&["HEAD"])
}

fn rev_parse(args: &[&str]) -> Option<String> {
    // An archive of the sources may have been unpacked in the repository of another project.
    let output = Command::new("git").args(["--git-dir=../../.git", "rev-parse"]).args(args).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
