//! The writes that a running group must keep in a fault of its primary, and the directives that would save more of them.

use serde::Serialize;
use tanist_config::ServerConfig;
use tanist_config::choice::{AppendFsync, QuorumCommit};
use tanist_recovery::Guarantee;

use crate::case::Case;
use crate::choice::Group;
use crate::deployment::Node;
use crate::outcome::Fault;
use crate::{Capacity, Deployment, Requirements};

const ON_DISK: &str = "All acknowledged writes: with appendfsync always they are on disk.";
const NOT_ON_DISK: &str = "Nothing: no node that had the writes kept running, and without appendonly yes and appendfsync \
    always the last ones may not be on disk.";
const ON_MAJORITY: &str = "All acknowledged writes: with quorum-commit a majority of the nodes has them.";
const ASYNCHRONOUS: &str = "Only writes that a replica had confirmed (the client sends WAIT 1 after the write). Replication \
    is asynchronous: the primary acknowledges a write before its replicas have it.";

/// The writes that must be kept. In the JSON of a drill, it is the name of a field of `writes`, or `nothing`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Kept {
    /// All acknowledged writes.
    Acknowledged,
    /// The writes that a replica had confirmed.
    Confirmed,
    /// None.
    Nothing,
}

/// The promise of a group for one fault.
#[derive(Clone, Debug)]
pub struct Promise {
    #[allow(missing_docs)]
    pub kept: Kept,
    /// The promise in sentences, with its reason.
    pub text: String,
    /// The directives that would prevent a loss, or most of it.
    pub missing: &'static [&'static str],
    /// Whether the group has quorum commit.
    pub has_quorum_commit: bool,
}

impl Promise {
    /// Returns the promise of the group, or of the shard, of this primary.
    #[must_use]
    pub fn of(deployment: &Deployment, primary: &Node, fault: Fault) -> Promise {
        let needs = Requirements::default();
        let capacity = Capacity::estimate(&needs);
        let case = &Case::new(deployment, &needs, &capacity);
        let nodes = &Vec::from_iter(deployment.nodes.iter().filter(|node| node.shard == primary.shard));
        let is_only_member = primary.info().is_some_and(|info| info.quorum_size == Some(1));
        let has_quorum_commit =
            Group { case, nodes, primary }.guarantee() == Guarantee::QuorumCommit && !is_only_member;
        let (kept, text) = match fault {
            Fault::Power if nodes.iter().all(|node| node.syncs_each_write()) => {
                (Kept::Acknowledged, ON_DISK.to_owned())
            }
            Fault::Power => (Kept::Nothing, NOT_ON_DISK.to_owned()),
            _ if has_quorum_commit => (Kept::Acknowledged, ON_MAJORITY.to_owned()),
            _ => (Kept::Confirmed, asynchronous(primary)),
        };
        Promise { kept, text, missing: missing_directives(primary, fault), has_quorum_commit }
    }
}

fn asynchronous(primary: &Node) -> String {
    let (count, lag) = (primary.min_replicas(), primary.config.min_replicas_max_lag);
    if count == 0 {
        return ASYNCHRONOUS.to_owned();
    }
    format!(
        "{ASYNCHRONOUS} min-replicas-to-write {count} does not confirm a write: it only refuses writes while fewer than \
         {count} replicas have reported within {lag} s."
    )
}

fn missing_directives(primary: &Node, fault: Fault) -> &'static [&'static str] {
    let config: &ServerConfig = &primary.config;
    match fault {
        _ if primary.is_config_hidden => &[],
        Fault::Power if !config.appendonly => &["appendonly yes", "appendfsync always"],
        Fault::Power if config.appendfsync != AppendFsync::Always => &["appendfsync always"],
        Fault::Power => &[],
        _ if primary.member.is_tanist() && config.quorum_commit == QuorumCommit::No => &["quorum-commit yes"],
        _ if !fault.is_partition() => &[],
        _ if config.min_replicas_to_write == 0 => &["min-replicas-to-write 1", "min-replicas-max-lag 1"],
        _ if config.min_replicas_max_lag != 1 => &["min-replicas-max-lag 1"],
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::deployment::{Member, Program};

    fn promise(program: Program, fault: Fault, directives: &[(&str, &str)]) -> Promise {
        let mut config = ServerConfig::of_redis();
        directives.iter().for_each(|(name, value)| config.set(name, &[value]).unwrap());
        let node = |index: usize| Node {
            member: Member { name: index.to_string(), program, ..Member::default() },
            is_primary: index == 0,
            config: config.clone().into(),
            ..Node::default()
        };
        let deployment = Deployment { nodes: (0..3).map(node).collect(), ..Deployment::default() };
        Promise::of(&deployment, &deployment.nodes[0], fault)
    }

    #[test]
    fn power_failure_leaves_only_what_is_synced() {
        let kept = |directives: &[_]| promise(Program::Tanist, Fault::Power, directives).kept;
        let synced = [("appendonly", "yes"), ("appendfsync", "always")];
        assert_eq!(kept(&synced), Kept::Acknowledged);
        assert_eq!(kept(&[("appendonly", "yes"), ("appendfsync", "everysec")]), Kept::Nothing);
        assert_eq!(kept(&[synced[0], synced[1], ("no-appendfsync-on-rewrite", "yes")]), Kept::Nothing);
        assert_eq!(kept(&[("quorum-commit", "yes")]), Kept::Nothing, "all nodes have lost their memory");
    }

    #[test]
    fn quorum_commit_promises_all_acknowledged_writes() {
        let kept = |value| promise(Program::Tanist, Fault::HostCutOff, &[("quorum-commit", value)]).kept;
        assert_eq!((kept("yes"), kept("no")), (Kept::Acknowledged, Kept::Confirmed));
    }

    #[test]
    fn missing_directives_depend_on_the_fault_and_the_server() {
        let (write, lag) = ("min-replicas-to-write", "min-replicas-max-lag");
        let missing = |fault, directives: &[_]| promise(Program::Redis, fault, directives).missing.join(", ");
        assert_eq!(missing(Fault::HostCutOff, &[]), "min-replicas-to-write 1, min-replicas-max-lag 1");
        assert_eq!(missing(Fault::HostCutOff, &[(write, "1")]), "min-replicas-max-lag 1");
        assert_eq!(missing(Fault::HostCutOff, &[(write, "1"), (lag, "1")]), "");
        assert_eq!(missing(Fault::Process, &[]), "");
        assert_eq!(missing(Fault::Power, &[]), "appendonly yes, appendfsync always");
        assert_eq!(missing(Fault::Power, &[("appendonly", "yes")]), "appendfsync always");
        let own = promise(Program::Tanist, Fault::Process, &[("quorum-commit", "no")]);
        assert_eq!(own.missing, ["quorum-commit yes"]);
    }

    #[test]
    fn min_replicas_is_explained_only_when_set() {
        let text = |count| {
            let directives = [("min-replicas-to-write", count), ("min-replicas-max-lag", "7")];
            promise(Program::Redis, Fault::Process, &directives).text
        };
        assert!(!text("0").contains("min-replicas"));
        assert!(text("2").contains("fewer than 2 replicas have reported within 7 s"), "{}", text("2"));
    }
}
