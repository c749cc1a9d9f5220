//! `oom-score-adj`: how likely the kernel is to kill this process when memory runs out.
//!
//! The value that `/proc/self/oom_score_adj` had before the first change is the base for `relative`, and is restored
//! when the directive is set to `no`. With `no` from the start, the file is not touched.

use std::io;
use std::path::{Path, PathBuf};
use tanist_config::ServerConfig;
use tanist_config::choice::OomScoreAdj;

/// Values that the kernel accepts.
const RANGE: std::ops::RangeInclusive<i32> = -1000..=1000;

/// The file, and the change made to it.
#[derive(Debug)]
pub struct OomScore {
    file: PathBuf,
    state: Option<Adjusted>,
}

#[derive(Clone, Copy, Debug)]
struct Adjusted {
    /// Value before the first change.
    base: i32,
    /// Value written last.
    score: i32,
}

impl Default for OomScore {
    fn default() -> Self {
        OomScore { file: Path::new("/proc/self/oom_score_adj").into(), state: None }
    }
}

impl OomScore {
    /// Writes the score that the configuration sets for this role, if it differs from the current one. After an error
    /// nothing has changed.
    ///
    /// # Errors
    /// If the kernel refuses the score.
    pub fn adjust(&mut self, config: &ServerConfig, is_replica: bool) -> io::Result<()> {
        let value = config.oom_score_adj_values[usize::from(is_replica)];
        let base = || self.state.map_or_else(|| self.read(), |adjusted| Ok(adjusted.base));
        let target = match config.oom_score_adj {
            OomScoreAdj::No => None,
            OomScoreAdj::Absolute => Some((base()?, value)),
            OomScoreAdj::Yes | OomScoreAdj::Relative => {
                let base = base()?;
                Some((base, base.saturating_add(value)))
            }
        };
        let target =
            target.map(|(base, score)| Adjusted { base, score: score.clamp(*RANGE.start(), *RANGE.end()) });
        let score = match (target, self.state) {
            (None, None) => return Ok(()),
            (None, Some(old)) => old.base,
            (Some(new), old) if old.is_some_and(|old| old.score == new.score) => return Ok(()),
            (Some(new), _) => new.score,
        };
        std::fs::write(&self.file, score.to_string())?;
        self.state = target;
        Ok(())
    }

    /// Like [`OomScore::adjust`], but only logs errors.
    pub fn follow(&mut self, config: &ServerConfig, is_replica: bool) {
        if let Err(error) = self.adjust(config, is_replica) {
            tracing::warn!(
                "The kernel refused the value for oom_score_adj: {}",
                crate::listen::describe(&error)
            );
        }
    }

    fn read(&self) -> io::Result<i32> {
        let text = std::fs::read_to_string(&self.file)?;
        text.trim().parse().map_err(|_| io::ErrorKind::InvalidData.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oom_score_is_applied_and_restored() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("oom_score_adj");
        std::fs::write(&file, "22\n").expect("a file");
        let mut oom = OomScore { file, state: None };
        let mut config = ServerConfig::default();
        let mut written = |config: &ServerConfig, is_replica| {
            oom.adjust(config, is_replica).expect("it can be written");
            std::fs::read_to_string(&oom.file).expect("a file").trim().to_owned()
        };
        config.set("oom-score-adj-values", &["9", "990", "0"]).expect("three numbers");
        assert_eq!(written(&config, false), "22");
        for (word, primary, replica) in
            [("yes", "31", "1000"), ("absolute", "9", "990"), ("relative", "31", "1000")]
        {
            config.set("oom-score-adj", &[word]).expect("a mode");
            assert_eq!(written(&config, false), primary, "{word}");
            assert_eq!(written(&config, true), replica, "{word}");
        }
        config.set("oom-score-adj", &["no"]).expect("a mode");
        assert_eq!(written(&config, true), "22");
    }
}
