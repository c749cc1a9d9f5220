//! Decides whether a node gets the directives for `quorum-commit yes`.
//!
//! A description that lacks the setting gives a new group the default of [`tanist_topology::quorum_commit`], and changes no
//! existing one: a member keeps what its volume records, and a new volume takes the setting from the running nodes.

use tanist_admin::environment::{Group, Users};
use tanist_admin::output::print_stderr;
use tanist_config::choice::QuorumCommit;
use tanist_config::{ServerConfig, UserLine};
use tanist_observation::Info;
use tanist_replication::PersistentState;
use tanist_topology::Kind;

use super::{former_data, running_nodes};

/// Why a node gets the directives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Origin {
    /// The description has `yes`, or a new node has that by default, so the node also turns quorum commit on.
    Described,
    /// The group has `yes` already. An operator can turn it off.
    Kept,
}

/// Returns why the node with this configuration and state file gets the directives; `None` if it does not.
pub(super) fn origin(
    group: &Group,
    config: &ServerConfig,
    state: Option<&PersistentState>,
) -> Option<Origin> {
    let is_member = state.and_then(PersistentState::members).is_some_and(|members| !members.is_auto());
    let is_new = state.is_none_or(|state| state.facts().is_unused());
    let has_fixed_members = |info: &Info| {
        info.quorum_size > Some(0) && !info.quorum.as_ref().is_some_and(|quorum| quorum.is_auto)
    };
    // Nodes with the files of another server would each wait for the group that the others seem to have.
    let is_default = || {
        let has_former_data = state.is_none() && !former_data::data_files(config).is_empty();
        group.topology.fixes_members(config) && obstacle(group, config).is_none() && !has_former_data
    };
    match group.topology.quorum_commit {
        _ if group.topology.nodes.is_empty() => None,
        Some(true) => Some(Origin::Described),
        Some(false) if is_member => {
            print_stderr(
                "warning: this node is a member of quorum commit, but its description sets that to no. Send the primary `CONFIG SET \
                 quorum-commit no`, or remove the setting, so that the node does not start as an empty primary if it loses its files",
            );
            None
        }
        Some(false) => None,
        None if config.is_chosen("quorum-commit") && config.quorum_commit == QuorumCommit::Auto => None,
        None if is_new && is_default() => Some(Origin::Described),
        None => (is_member || is_new && running_nodes::any(group, has_fixed_members)).then_some(Origin::Kept),
    }
}

/// Returns why the container could not send its node the command that begins quorum commit.
pub(super) fn obstacle(group: &Group, config: &ServerConfig) -> Option<&'static str> {
    let is_off = |user: &UserLine| {
        user.args.first().is_some_and(|name| name == b"default") && user.args.contains(&b"off".to_vec())
    };
    if config.lists.renames.iter().any(|rename| rename.old.eq_ignore_ascii_case("config")) {
        Some("CONFIG is renamed. Remove that rename-command, and deny the command with ACL rules instead")
    } else if config.port == 0 && group.tls.is_none() {
        Some(
            "the node only accepts TLS. Name the certificate, its key and the authority in the variables TANIST_TLS_*",
        )
    } else if config.lists.users.iter().any(is_off)
        && Users::default().account(Kind::Node, group).user.is_none()
    {
        Some("the user default is off. Name another one in TANIST_USER")
    } else {
        None
    }
}
