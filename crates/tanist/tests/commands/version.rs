//! `--version` of the three programs.

use crate::support::{succeeds, tanist};

#[test]
fn each_program_shows_its_version_and_commit() {
    let (version, commit) = (env!("CARGO_PKG_VERSION"), tanist_version::COMMIT);
    succeeds(tanist(&["--version"]), &format!("tanist {version} ({commit})\n"));
    succeeds(
        tanist(&["server", "--version"]),
        &format!("v={version} malloc=jemalloc bits=64 sha={commit}\n"),
    );
    succeeds(tanist(&["sentinel", "--version"]), &format!("v={version} sha={commit}\n"));
}
