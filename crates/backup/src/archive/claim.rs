//! Whose archive this is, and which process follows the log.
//!
//! Claims are numbered, a number can be written only once, and the last claim counts. So of two processes that begin at the same
//! time, one finds the claim of the other.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde::{Deserialize, Serialize};

use super::{Archive, Document};

pub(super) const DIRECTORY: &str = "claims";

/// Whether an object has the name of a claim.
pub(super) fn is_claim(name: &str) -> bool {
    name.strip_suffix(".json")
        .and_then(|name| name.rsplit('/').next())
        .is_some_and(|number| number.parse::<u64>().is_ok())
}

/// What tells a deployment from others, over failovers, restarts and reshardings.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fingerprint {
    /// The ids of the group or of the shards. Redis, Valkey and a node that has never had a replica have none.
    pub(crate) groups: BTreeSet<String>,
    pub(crate) replication_ids: BTreeSet<String>,
    pub(crate) addresses: BTreeSet<String>,
}

impl Fingerprint {
    /// Whether a deployment with this fingerprint is the one that had the `earlier` one. Addresses are reused, so they count only
    /// where there is no id.
    fn continues(&self, earlier: &Fingerprint) -> bool {
        !self.groups.is_disjoint(&earlier.groups)
            || !self.replication_ids.is_disjoint(&earlier.replication_ids)
            || earlier.groups.is_empty() && !self.addresses.is_disjoint(&earlier.addresses)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ownership {
    number: u64,
    /// The number of the first claim of this deployment.
    pub(crate) owner: u64,
    pub(crate) marks: Fingerprint,
    /// The name that the process which follows the log has chosen.
    pub(crate) follower: Option<String>,
}

/// What a process asks for.
#[derive(Clone, Copy, Default)]
pub(crate) struct Role<'a> {
    /// Its name, to replace the process that follows the log.
    pub(crate) follower: Option<&'a str>,
    /// Whether it may take the archive from another deployment.
    pub(crate) adopts: bool,
}

impl Ownership {
    fn name(&self) -> String {
        format!("{DIRECTORY}/{:010}.json", self.number)
    }

    /// Returns the number by which the process that follows the log is listed on the primaries.
    pub(crate) fn follower_number(&self) -> Option<u32> {
        u32::from_str_radix(self.follower.as_ref()?.rsplit('-').next()?, 16).ok()
    }

    /// Fails unless it is for the deployment with this fingerprint.
    pub(crate) fn require_for(&self, marks: &Fingerprint, archive: &Archive) -> Result<()> {
        ensure!(
            marks.continues(&self.marks),
            "{} has the backups of another deployment, which was at {}. Choose another place. If this one has replaced \
             it, add --adopt; the earlier backups stay until --keep removes them",
            archive.store.location,
            Vec::from_iter(self.marks.addresses.iter().take(3).map(String::as_str)).join(", ")
        );
        Ok(())
    }
}

impl Archive {
    /// Checks the store, and claims the archive for a process that starts. `keep` is for a store that is full.
    pub(crate) fn begin(
        &self,
        marks: &Fingerprint,
        role: Role<'_>,
        keep: Option<Duration>,
    ) -> Result<Ownership> {
        // Some stores would create a mistyped bucket at the first write.
        self.last_claim()?;
        let claim = self
            .making_room(keep, marks, || self.require_conditions().and_then(|()| self.claim(marks, role)))?;
        claim.require_for(marks, self).map(|()| claim)
    }

    /// Fails if the store lacks conditional writes, or its listings lack them. The object of this trial stays, so it needs no permission to delete.
    fn require_conditions(&self) -> Result<()> {
        let (name, bytes) = (format!("{DIRECTORY}/trial"), "A backup cannot replace this object.\n".into());
        let exists = || match self.store.write_or_read(&name, &bytes) {
            Err(error) if error.to_string().contains("501 Not Implemented") => Ok(false),
            present => present.map(|present| present.is_some()),
        };
        ensure!(
            exists()? || exists()?,
            "{} lacks conditional writes (If-None-Match), so two processes could damage the archive. Upgrade that store, or \
             use a directory",
            self.store.location
        );
        ensure!(
            self.store.list(DIRECTORY)?.iter().any(|object| object.name == name),
            "{} does not list what was written to it, so that may be in another place. Check AWS_ENDPOINT_URL and \
             AWS_VIRTUAL_HOSTED_STYLE_REQUEST",
            self.store.location
        );
        Ok(())
    }

    pub(crate) fn last_claim(&self) -> Result<Option<Ownership>> {
        let all = self.store.list(DIRECTORY)?;
        let Some(last) = all.iter().rfind(|object| is_claim(&object.name)) else { return Ok(None) };
        let path = self.path(&last.name);
        let bytes = self.store.read(&last.name)?.with_context(|| format!("{path} has disappeared"))?;
        Document::decode(&bytes).with_context(|| format!("cannot read {path}")).map(Some)
    }

    /// Replaces the follower in the claim `last`. Returns `None` if another claim has followed it meanwhile.
    pub(crate) fn take_over(
        &self,
        last: &Ownership,
        marks: &Fingerprint,
        follower: &str,
    ) -> Result<Option<Ownership>> {
        last.require_for(marks, self)?;
        let new = Ownership {
            number: last.number + 1,
            owner: last.owner,
            marks: marks.clone(),
            follower: Some(follower.into()),
        };
        Ok(self.store.write_new(&new.name(), &Document::encode(&new))?.then_some(new))
    }

    /// Records that the archive belongs to the deployment with this fingerprint, unless it has that already. Returns the claim in
    /// effect, which is that of another deployment if this one may not take the archive.
    pub(crate) fn claim(&self, marks: &Fingerprint, role: Role<'_>) -> Result<Ownership> {
        const ATTEMPTS: usize = 10;
        for _ in 0..ATTEMPTS {
            let last = self.last_claim()?;
            let number = last.as_ref().map_or(1, |last| last.number + 1);
            let mut new = Ownership {
                number,
                owner: number,
                marks: marks.clone(),
                follower: role.follower.map(Into::into),
            };
            match last {
                Some(last) if marks.continues(&last.marks) => {
                    (new.owner, new.follower) = (last.owner, new.follower.or(last.follower.clone()));
                    if (&new.marks, &new.follower) == (&last.marks, &last.follower) {
                        return Ok(last);
                    }
                }
                Some(last) if !role.adopts => return Ok(last),
                _ => {}
            }
            let (name, bytes) = (new.name(), Document::encode(&new));
            if self.store.write_new(&name, &bytes)? {
                return Ok(new);
            }
        }
        bail!("other processes keep claiming {}", self.store.location)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::archive::temporary;

    /// Parses the groups, replication ids and addresses, one letter each, with slashes between the three.
    fn marks(text: &str) -> Fingerprint {
        let mut sets = text.split('/').map(|letters| letters.chars().map(String::from).collect());
        let [groups, replication_ids, addresses] = [(); 3].map(|()| sets.next().unwrap());
        Fingerprint { groups, replication_ids, addresses }
    }

    #[test]
    fn address_identifies_only_a_deployment_without_an_id() {
        for (earlier, now, is_same) in [
            ("g/r/a", "g/s/b", true),
            ("gh/r/a", "hi/s/b", true),
            ("g/r/a", "h/s/a", false),
            ("g/r/a", "/s/a", false),
            ("/r/a", "/s/ab", true),
            ("/r/a", "g/r/b", true),
            ("/r/a", "/s/b", false),
        ] {
            assert_eq!(marks(now).continues(&marks(earlier)), is_same, "{earlier} {now}");
        }
    }

    #[test]
    fn only_one_of_two_waiting_processes_takes_over() {
        let ((archive, _dir), marks) = (temporary(), marks("g/r/a"));
        let last = archive.claim(&marks, Role { follower: Some("one"), adopts: false }).unwrap();
        let [two, three] = ["two", "three"].map(|name| archive.take_over(&last, &marks, name).unwrap());
        assert!(two.is_some() && three.is_none() && archive.last_claim().unwrap() == two);
    }

    #[test]
    fn only_an_adoption_changes_the_owner_and_only_a_follower_replaces_one() {
        let (archive, _dir) = temporary();
        let claim = |text, follower, adopts| {
            let claim = archive.claim(&marks(text), Role { follower, adopts }).unwrap();
            (
                claim.require_for(&marks(text), &archive).is_ok(),
                claim.owner,
                claim.follower.unwrap_or_default(),
            )
        };
        assert_eq!(claim("g/r/a", Some("one"), false), (true, 1, "one".into()));
        assert_eq!(claim("g/s/a", None, true), (true, 1, "one".into()));
        assert_eq!(claim("h/t/a", Some("two"), false), (false, 1, "one".into()));
        assert_eq!(claim("g/s/a", Some("two"), false), (true, 1, "two".into()));
        assert_eq!(claim("h/t/a", None, true), (true, 4, String::new()));
        assert_eq!(claim("g/s/a", None, false), (false, 4, String::new()));
    }
}
