//! The option `--quorum-commit` of all commands that create a group.

use clap::Args;
use tanist_topology::yes_or_no;

/// See [`tanist_topology::quorum_commit`].
#[derive(Args, Clone, Copy, Debug, Default)]
pub struct QuorumOption {
    /// Acknowledge a write when a majority of the nodes has it; =no replicates asynchronously, as Redis does [default: yes, or the
    /// nodes' 'quorum-commit auto' if they do not sync each write or are too few]
    #[arg(long = "quorum-commit", id = "quorum_commit", value_name = "yes|no", num_args = 0..=1, require_equals = true,
        default_missing_value = "yes", value_parser = QuorumOption::parse)]
    pub choice: Option<bool>,
}

impl QuorumOption {
    /// Parses its value.
    pub fn parse(word: &str) -> Result<bool, &'static str> {
        yes_or_no(word).ok_or("expected yes or no")
    }

    /// Returns the value of the directive, if the option is given.
    #[must_use]
    pub fn word(self) -> Option<&'static str> {
        self.choice.map(|is_on| if is_on { "yes" } else { "no" })
    }
}
