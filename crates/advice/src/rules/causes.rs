//! Finds the findings that follow from others, so that one cause is shown once.
//!
//! No rule refers to another one. A rule that sees why something is lacking marks its finding with [`Finding::explains`], and a
//! rule that sees only the result marks its own with [`Finding::follows_from`]. Without its cause, a result stands by itself.

use super::Finding;
use crate::deployment::{Deployment, Member};

/// Something that a deployment lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Lack {
    /// The member with this name does not do its part.
    Member(String),
    /// Some members of a group are gone.
    Presence,
    /// It has too few hosts.
    Hosts,
    /// The shard with this number has fewer replicas than its `min-replicas-to-write` demands.
    Replicas(usize),
}

/// How a finding is related to others.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Links {
    /// The lacks that it is the reason for.
    pub(crate) explains: Vec<Lack>,
    /// The lacks that together lead to it.
    pub(crate) follows_from: Vec<Lack>,
}

impl<M: AsRef<Member>> From<&M> for Lack {
    fn from(member: &M) -> Lack {
        Lack::Member(member.as_ref().name.clone())
    }
}

impl Finding {
    /// Marks it as the reason for these lacks. Its fix must end them.
    pub(super) fn explains(&mut self, lacks: impl IntoIterator<Item: Into<Lack>>) -> &mut Finding {
        self.links.explains.extend(lacks.into_iter().map(Into::into));
        self
    }

    /// Marks it as a result of these lacks. It must end when they do, because its own fix is not shown beside their reason.
    pub(super) fn follows_from(&mut self, lacks: impl IntoIterator<Item: Into<Lack>>) -> &mut Finding {
        self.links.follows_from.extend(lacks.into_iter().map(Into::into));
        self
    }

    /// Marks it as one of several signs of a lack. The first of them stands for all.
    pub(super) fn shows(&mut self, lack: Lack) -> &mut Finding {
        self.explains([lack.clone()]).follows_from([lack])
    }

    /// Marks it as a sign that members of a group are gone. Its fix must cover all of them.
    pub(super) fn shows_absence(&mut self, group: &Deployment) -> &mut Finding {
        self.shows(Lack::Presence).explains(group.absent())
    }
}

/// Returns for each finding the index of its first cause, which has no cause itself. `may_hide` gets the indices of a cause and
/// a result.
pub(crate) fn causes(all: &[&Links], may_hide: impl Fn(usize, usize) -> bool) -> Vec<Option<usize>> {
    let mut causes = vec![None; all.len()];
    // Of two findings that explain each other, the earlier one stays.
    for (index, links) in all.iter().enumerate().rev() {
        let reason = |lack: &Lack| {
            let explaining = (0..all.len()).filter(|other| all[*other].explains.contains(lack));
            let mut roots = explaining.map(|other| causes[other].unwrap_or(other));
            roots.find(|root| *root != index && may_hide(*root, index))
        };
        let reasons: Option<Vec<usize>> = links.follows_from.iter().map(reason).collect();
        if let Some(root) = reasons.into_iter().flatten().min() {
            causes.iter_mut().filter(|cause| **cause == Some(index)).for_each(|cause| *cause = Some(root));
            causes[index] = Some(root);
        }
    }
    causes
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a finding: the lacks that it follows from, a colon, and those that it explains.
    fn causes_of(text: &str) -> Vec<Option<usize>> {
        let lacks = |letters: &str| letters.chars().map(|name| Lack::Member(name.into())).collect();
        let links = text.split(' ').filter_map(|word| word.split_once(':'));
        let all =
            Vec::from_iter(links.map(|(from, to)| Links { follows_from: lacks(from), explains: lacks(to) }));
        causes(&Vec::from_iter(&all), |_, _| true)
    }

    #[test]
    fn result_is_folded_only_if_all_its_lacks_have_a_reason() {
        assert_eq!(causes_of("ab: :a a:"), [None, None, Some(1)]);
        assert_eq!(causes_of("ab: :a :b"), [Some(1), None, None]);
    }

    #[test]
    fn chain_ends_at_its_first_cause_and_circle_keeps_one_finding() {
        assert_eq!(causes_of("b: a:b :a"), [Some(2), Some(2), None]);
        assert_eq!(causes_of(":a a:b b:"), [None, Some(0), Some(0)]);
        assert_eq!(causes_of("a:a a:a a:a"), [None, Some(0), Some(0)]);
    }
}
