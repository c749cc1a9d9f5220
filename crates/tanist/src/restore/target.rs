//! Which group gets the restored data: that of the node, or a new one.

use std::fs;
use std::io::{IsTerminal as _, stdin, stdout};

use anyhow::{Result, ensure};
use clap::Args;
use tanist_admin::output;
use tanist_config::ServerConfig;
use tanist_replication::{DurableRole, Identity, Members, PersistentState, Seal};
use tanist_text::lossless;
use tanist_types::{GroupId, Rng};

#[derive(Args, Debug)]
#[group(multiple = false, requires = "node_files")]
pub(super) struct Target {
    /// Take the node out of its group and begin a new one, as for the test of a backup or with a clone of a host
    #[arg(long)]
    new_group: bool,
    /// Replace the data of the node's group without a question
    #[arg(long)]
    replace_group: bool,
}

impl Target {
    /// Fails unless the operator means the group that would get the data. `in_backup` are the members that the backup lists.
    pub(super) fn confirm(
        &self,
        state: Option<&PersistentState>,
        in_backup: Option<&Members>,
        config: &ServerConfig,
    ) -> Result<()> {
        ensure!(
            !(self.new_group && config.cluster_enabled),
            "nothing was changed: in a cluster, the cluster-config-file decides the group of a node, so --new-group cannot be used"
        );
        let Some(state) =
            state.filter(|state| state.has_dependents() && !self.new_group && !self.replace_group)
        else {
            return Ok(());
        };
        if stdin().is_terminal() && stdout().is_terminal() {
            let question = format!(
                "This replaces the data of the node's whole group. {} Continue?",
                reach(state, config)
            );
            ensure!(output::confirm(question), "nothing was changed");
            return Ok(());
        }
        ensure!(
            config.cluster_enabled || !in_backup.is_some_and(|members| is_addition(state, members)),
            "nothing was changed: this node has joined its group after the backup, and has replaced no member, so it may be a test \
             host. To replace the data of the whole group, add --replace-group. To test the backup, add --new-group"
        );
        Ok(())
    }

    /// Returns the state with which the node is to start, given the stored one.
    pub(super) fn state(&self, stored: Option<PersistentState>, rng: &mut Rng) -> PersistentState {
        stored.filter(|_| !self.new_group).unwrap_or_else(|| {
            let mut state = PersistentState::fresh(rng);
            // The seal keeps the sentinels of its former group away.
            state.log.identity = self.new_group.then(|| Identity::new(GroupId::random(rng), Seal::Sealed));
            state
        })
    }

    /// Returns what the restored data does, as the end of a sentence.
    pub(super) fn effect(&self) -> &'static str {
        if self.new_group { "begins a new group" } else { "replaces that of its group" }
    }
}

/// Returns whether the node is a replica that was added to these members, which are all still there and a majority.
fn is_addition(state: &PersistentState, earlier: &Members) -> bool {
    let has_all = |now: &Members| {
        earlier.nodes().iter().all(|member| now.contains(member.id))
            && earlier.nodes().len() >= now.majority()
    };
    matches!(state.role, DurableRole::Replica(_))
        && !earlier.contains(state.node)
        && state.members().is_some_and(has_all)
}

/// Returns a sentence that names the group whose data the node will replace, as far as its files show it.
pub(super) fn reach(state: &PersistentState, config: &ServerConfig) -> String {
    const FOR_A_TEST: &str =
        "If you only want to test the backup, repeat the command with --new-group before you start the node.";
    let map = lossless::path(&config.dir).join(lossless::path(&config.cluster_config_file));
    let nodes =
        fs::read_to_string(&map).map_or(0, |text| text.lines().filter(|line| line.contains('@')).count());
    if config.cluster_enabled && nodes > 1 {
        return format!(
            "That group is its shard in the cluster of {nodes} nodes in {}. If you only want to test the backup, delete that \
             file and the .state file: otherwise this node replaces the original one as soon as that stops.",
            map.display()
        );
    }
    let sentinels = state.contacts.peers.sentinels();
    if let Some(first) = sentinels.first() {
        let all: Vec<String> = sentinels.iter().map(|sentinel| sentinel.address.to_string()).collect();
        return format!("That group is {}, with the sentinels {}. {FOR_A_TEST}", first.group, all.join(", "));
    }
    match (&state.role, state.contacts.peers.replicas().first(), &config.replicaof) {
        (DurableRole::Replica(primary), ..) => format!("The node was a replica of {primary}. {FOR_A_TEST}"),
        (_, Some(replica), _) => format!("The node was the primary of {replica}. {FOR_A_TEST}"),
        (.., Some(primary)) => format!(
            "Its configuration names the primary {} {}. If you only want to test the backup, delete that replicaof line: \
             otherwise the node joins that group at its second start.",
            primary.host, primary.port
        ),
        _ => "Its files name no other node or sentinel.".to_owned(),
    }
}
