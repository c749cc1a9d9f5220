//! The sentinels of removed hosts, which every sentinel of a group must reject: also one that has never met them.

use std::io;

use tanist_client::Client;
use tanist_observation::Monitored;

/// The option of `SENTINEL SET`.
const NAME: &str = "excluded";

/// The ids of excluded sentinels, oldest first.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub(crate) struct Exclusions(Vec<String>);

impl Exclusions {
    /// Returns the ids that any of these descriptions of a group has.
    pub(crate) fn of<'a>(descriptions: impl IntoIterator<Item = &'a Monitored>) -> Exclusions {
        let mut all = Exclusions::default();
        for id in descriptions
            .into_iter()
            .flat_map(|group| &group.excluded)
            .flat_map(|ids| ids.split_terminator(','))
        {
            if !all.contains(id) {
                all.0.push(id.to_owned());
            }
        }
        all
    }

    pub(crate) fn contains(&self, id: &str) -> bool {
        self.0.iter().any(|other| other == id)
    }

    pub(crate) fn without(mut self, id: &str) -> Exclusions {
        self.0.retain(|other| other != id);
        self
    }

    /// Gives these exclusions to a sentinel with this `description` of the group, unless it has them.
    pub(crate) fn assign(&self, sentinel: &mut Client, description: &Monitored) -> io::Result<()> {
        let present = Exclusions::of([description]);
        if present.0.len() != self.0.len() || !self.0.iter().all(|id| present.contains(id)) {
            sentinel.request(&["SENTINEL", "SET", &description.name, NAME, &self.0.join(",")])?;
        }
        Ok(())
    }
}
