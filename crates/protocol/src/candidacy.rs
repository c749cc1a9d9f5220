//! The messages from which a primary decides about its members: a replica's `REPLCONF tanist-candidate`, and the list that a node
//! with `quorum-commit auto` reports to sentinels.

use std::fmt;
use tanist_types::NodeId;

/// A replica's settings and plans, as far as they concern its membership. Text form: `100,declared,leaving`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Candidacy {
    /// `replica-priority`
    pub priority: u32,
    /// Its own configuration has `quorum-commit yes`.
    pub is_declared: bool,
    /// It has `replica-read-only no`, or data that such clients have changed.
    pub is_writable: bool,
    /// It keeps its data in files.
    pub has_files: bool,
    /// It is about to stop, or to follow another primary.
    pub is_leaving: bool,
}

impl Candidacy {
    /// MB6: returns whether `auto` never makes this replica a member.
    #[must_use]
    pub fn rules_out_auto(self) -> bool {
        self.is_writable || self.priority == 0
    }

    /// The option of `REPLCONF`, which has no reply.
    pub const OPTION: &str = "tanist-candidate";

    /// Parses the text form.
    #[must_use]
    pub fn parse(text: &str) -> Option<Candidacy> {
        let has = |flag: &str| text.split(',').any(|word| word == flag);
        Some(Candidacy {
            priority: text.split(',').next()?.parse().ok()?,
            is_declared: has("declared"),
            is_writable: has("writable"),
            has_files: has("files"),
            is_leaving: has("leaving"),
        })
    }
}

impl fmt::Display for Candidacy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.priority)?;
        let flags = [
            ("declared", self.is_declared),
            ("writable", self.is_writable),
            ("files", self.has_files),
            ("leaving", self.is_leaving),
        ];
        flags.iter().filter(|(_, is_set)| *is_set).try_for_each(|(flag, _)| write!(f, ",{flag}"))
    }
}

/// The latest members in the log or the state file of a node with `quorum-commit auto`. Text form: `7+id+id`, or `7f+id` with `had_files`.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct AutoMembers {
    /// The version of the list; 0 if the node has none.
    pub version: u64,
    /// Whether a member has had data files.
    pub had_files: bool,
    #[allow(missing_docs)]
    pub nodes: Vec<NodeId>,
}

impl AutoMembers {
    pub(crate) fn parse(text: &str) -> Option<AutoMembers> {
        let mut words = text.split('+');
        let first = words.next()?;
        let (version, had_files) =
            (first.strip_suffix('f').unwrap_or(first).parse().ok()?, first.ends_with('f'));
        Some(AutoMembers {
            version,
            had_files,
            nodes: words.map(|id| id.parse().ok()).collect::<Option<_>>()?,
        })
    }
}

impl fmt::Display for AutoMembers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.version, if self.had_files { "f" } else { "" })?;
        self.nodes.iter().try_for_each(|id| write!(f, "+{id}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_types::Rng;

    #[test]
    fn text_forms_round_trip_and_their_prefixes_do_not_panic() {
        let rng = &mut Rng::from_seed(1);
        for _ in 0..200 {
            let [is_declared, is_writable, has_files, is_leaving] = [(); 4].map(|()| rng.chance(1, 2));
            let candidacy = Candidacy {
                priority: rng.next_u64() as u32,
                is_declared,
                is_writable,
                has_files,
                is_leaving,
            };
            assert_eq!(Candidacy::parse(&format!("{candidacy},later")), Some(candidacy));
            let nodes = (0..rng.below(6)).map(|_| NodeId::random(rng)).collect();
            let members = AutoMembers { version: rng.next_u64(), had_files: has_files, nodes };
            let text = members.to_string();
            let part = &text[..rng.below(text.len() as u64) as usize];
            assert_ne!(AutoMembers::parse(part).as_ref(), Some(&members));
            assert_eq!(AutoMembers::parse(&text), Some(members));
        }
        assert_eq!(Candidacy::parse("leaving"), None);
    }
}
