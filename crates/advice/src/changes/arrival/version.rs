//! The conditions for joining a group that has servers of Redis or Valkey.

use tanist_observation::Process;
use tanist_topology::Endpoint;

use super::{Hosts, Plan};
use crate::changes::{Rejection, require};

/// The first version of Redis whose snapshots `rdb-version-check strict` refuses. Valkey reports 7.2, and sends a replica what it can read.
const UNREADABLE_REDIS: (u32, u32) = (8, 13);

/// Fails if the node would have to copy such a server. Returns a warning for each one that may become the primary later.
/// `check` is its `rdb-version-check`.
pub fn require_readable(plan: &Plan, hosts: &Hosts, check: &str) -> Result<Vec<String>, Rejection> {
    let source = hosts.model(plan).filter(|_| plan.follows()).map(|(at, _)| at);
    let mut warnings = Vec::new();
    for (at, other) in hosts.nodes.iter().filter(|_| check != "relaxed") {
        let Some(version) = unreadable(&other.info.process) else { continue };
        let fact = format!("{at} is Redis {version}, whose snapshots rdb-version-check strict refuses");
        require!(
            source != Some(at),
            "{fact}, so the node on this host could not copy it. Set that directive to relaxed"
        );
        warnings.push(format!("{fact}. The node on this host cannot copy it if it becomes the primary"));
    }
    Ok(warnings)
}

/// Fails if a node or sentinel of another host is Redis or Valkey, which cannot take part in quorum commit.
pub fn require_tanist(address: &Endpoint, process: &Process) -> Result<(), Rejection> {
    require!(
        process.is_tanist(),
        "{address} is Redis or Valkey. Add --quorum-commit when all nodes and sentinels are Tanist's"
    );
    Ok(())
}

/// Returns the version of a server if its snapshots cannot be loaded.
fn unreadable(info: &Process) -> Option<&str> {
    let version = info.redis_version.as_deref()?;
    let mut numbers = version.split('.').map(|number| number.parse().ok());
    let is_later = (numbers.next()??, numbers.next()??) >= UNREADABLE_REDIS;
    (is_later && !info.is_tanist()).then_some(version)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_node_that_would_be_copied_stops_the_command() {
        let warnings = |primary: &str, replica: &str, check| {
            let hosts =
                Hosts::of(&format!("3; 1 log=a replicas redis={primary}; 2 of=1 log=a redis={replica}"));
            require_readable(&hosts.plan().unwrap(), &hosts, check).ok().map(|warnings| warnings.len())
        };
        assert_eq!(warnings("8.14.0", "8.12.0", "strict"), None);
        assert_eq!(warnings("8.12.0", "8.14.0", "strict"), Some(1));
        assert_eq!(warnings("8.14.0", "8.14.0", "relaxed"), Some(0));
    }

    #[test]
    fn versions_are_compared_as_numbers() {
        let is_refused = |version: &str| {
            unreadable(&Process { redis_version: Some(version.into()), ..Process::default() }).is_some()
        };
        assert_eq!(["7.2.4", "7.10.0", "8.12.9", ""].map(is_refused), [false; 4]);
        assert_eq!(["8.14.0", "8.14.1", "10.0.0"].map(is_refused), [true; 3]);
    }
}
