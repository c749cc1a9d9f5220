//! Runs the scripts in `traces/` and compares their output with the recorded one.
//!
//! `TANIST_REWRITE_TRACES=1 cargo test -p tanist-sentinel-core traces` records the current output; review
//! the diff.

#![allow(clippy::disallowed_methods, reason = "the traces are files")]

use crate::world;

use std::path::PathBuf;

#[test]
fn traces_match_the_recorded_output() {
    let dir = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("tests/traces");
    let rewrite = std::env::var_os("TANIST_REWRITE_TRACES").is_some();
    let mut paths: Vec<PathBuf> = std::fs::read_dir(&dir)
        .expect("the directory of the traces")
        .map(|entry| entry.expect("a trace").path())
        .filter(|path| path.extension().is_some_and(|e| e == "txt"))
        .collect();
    paths.sort();
    assert!(!paths.is_empty());
    let mut different = Vec::new();
    for path in paths {
        let expected = std::fs::read_to_string(&path).expect("a readable trace");
        let shown = world::run(&expected);
        assert_eq!(shown, world::run(&expected), "{}: the same inputs give the same outputs", path.display());
        if shown == expected {
            continue;
        }
        if rewrite {
            std::fs::write(&path, shown).expect("a writable trace");
        } else {
            different.push(format!("--- {}\n{shown}", path.display()));
        }
    }
    assert!(different.is_empty(), "the output of these has changed:\n{}", different.join("\n"));
}
