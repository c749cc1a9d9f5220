//! The stored result of one finished measurement. Results are combined only if they have the same origin.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use crate::results::Results;

/// The programs and the machine of a measurement.
#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
pub(super) struct Origin {
    /// As `tanist --version` prints it.
    pub(super) commit: String,
    /// A hash of the program, because a debug build or one with uncommitted changes prints the same commit.
    pub(super) build: u64,
    /// Names and versions, in the order of the columns.
    pub(super) servers: Vec<String>,
    pub(super) machine: String,
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) struct Record {
    pub(super) origin: Origin,
    pub(super) date: String,
    /// The load average when the command was started.
    pub(super) load: f64,
    pub(super) outcome: Outcome,
}

#[derive(Debug, Deserialize, Serialize)]
pub(super) enum Outcome {
    /// The rows of a measurement of this program.
    Rows(Results),
    /// The table or the picture that a tool has printed.
    Text(String),
}

impl Record {
    /// Returns `None` if the file does not exist. Fails if it has another origin.
    pub(super) fn load(path: &Path, origin: &Origin) -> Result<Option<Record>> {
        if !path.exists() {
            return Ok(None);
        }
        let record: Record = serde_json::from_slice(&fs::read(path)?)
            .with_context(|| format!("{} is damaged; remove it", path.display()))?;
        ensure!(
            record.origin == *origin,
            "{} is from another commit, build, peer or machine; remove its directory to begin again\n\
             stored: {:?}\nnow:    {origin:?}",
            path.display(),
            record.origin
        );
        Ok(Some(record))
    }

    /// An interruption leaves no partial file.
    pub(super) fn save(&self, path: &Path) -> Result<()> {
        let temporary = path.with_extension("new");
        fs::write(&temporary, serde_json::to_vec_pretty(self)?)
            .and_then(|()| fs::rename(&temporary, path))
            .with_context(|| format!("cannot write {}", path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::results::tests::example;

    #[test]
    fn result_of_another_commit_build_peer_or_machine_is_refused() {
        let dir = tanist_local::Directory::new("record").unwrap();
        let path = dir.join("gap-crash.json");
        let origin = || Origin {
            commit: "aaaa".into(),
            build: u64::MAX,
            servers: vec!["ours".into(), "a peer".into()],
            machine: "2 cores".into(),
        };
        assert!(Record::load(&path, &origin()).unwrap().is_none());
        let outcome = Outcome::Rows(example());
        Record { origin: origin(), date: "2026-01-01".into(), load: 0.0, outcome }.save(&path).unwrap();
        let loaded = Record::load(&path, &origin()).unwrap().unwrap();
        assert!(matches!(loaded.outcome, Outcome::Rows(results) if results == example()));
        for other in [
            Origin { commit: "bbbb".into(), ..origin() },
            Origin { build: 1, ..origin() },
            Origin { servers: vec!["ours".into()], ..origin() },
            Origin { machine: "4 cores".into(), ..origin() },
        ] {
            assert!(Record::load(&path, &other).unwrap_err().to_string().contains("is from another commit"));
        }
    }
}
