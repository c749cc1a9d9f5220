//! Checks the configuration of a group with the parsers of the node and the sentinel, before any member is started.

pub(crate) mod directives;

use std::path::Path;

use anyhow::{Context, Result, anyhow, bail};
use tanist_local::group::config::{self, read_node};
use tanist_local::group::{GroupSpec, Layout, Member};
use tanist_local::process::Program;
use tanist_runtime::config_dir::ConfigDir;
use tanist_sentinel_core::{BadConfig, Config};
use tanist_text::lossless;
use tanist_topology::{Directives, Kind, Topology};

/// Completes the directives that decide when a primary counts as down. Only Tanist has heartbeats, so the last argument says
/// whether it runs the nodes, and the sentinels.
pub(crate) fn add_detection(topology: &mut Topology, [own_nodes, own_sentinels]: [bool; 2]) -> Result<()> {
    let directives = &mut topology.directives;
    if topology.shards > 0 {
        directives.move_to_cluster()?;
        if own_nodes {
            directives.add_cluster_silent_after_default();
        }
    } else if own_sentinels {
        directives.add_silent_after_default();
    }
    Ok(())
}

/// Completes the directives about quorum commit in a new group of Tanist's programs.
pub(crate) fn add_quorum_commit(topology: &mut Topology) {
    let mut lines = topology.quorum_commit_lines();
    lines.retain(|line| !topology.directives.node.contains(line));
    topology.directives.node.splice(..0, lines);
}

/// Checks the description of a group that is about to be created, and prints the warnings.
pub fn checked(spec: GroupSpec) -> Result<GroupSpec> {
    directives::warn(&check(&spec)?.1);
    Ok(spec)
}

/// Checks the description of a new group, and changes nothing. Returns its layout and the warnings.
pub(crate) fn check(spec: &GroupSpec) -> Result<(Layout, Vec<String>)> {
    let layout = spec.plan()?;
    let directives = &spec.topology.directives;
    let warnings = directives::check(directives, &layout)?;
    for (program, option) in [(&spec.server, "--server-bin"), (&spec.sentinel, "--sentinel-bin")] {
        if let Program::Path(path) = program
            && !program_exists(path)
        {
            bail!("{option} {}: there is no such program", path.display());
        }
    }
    for member in &layout.members {
        require_usable(&layout, member, config::first(&layout, member, directives).as_bytes())
            .context("with these directives")?;
    }
    require_group(&layout, directives)?;
    Ok((layout, warnings))
}

/// Rejects settings with which the members would never agree on a primary.
fn require_group(layout: &Layout, directives: &Directives) -> Result<()> {
    // Other programs may have other directives.
    let read = |node| read_node(layout, node, config::first(layout, node, directives).as_bytes()).ok();
    let configs = Vec::from_iter(layout.nodes().filter_map(read).map(|loaded| loaded.config));
    let Some((primary, others)) = configs.split_first() else { return Ok(()) };
    let renames_config = primary.lists.renames.iter().any(|rename| rename.old.eq_ignore_ascii_case("config"));
    if primary.quorum_commit.is_required() && renames_config && !layout.is_cluster() {
        bail!(
            "quorum commit is started with CONFIG. Leave out its rename-command, and deny it with ACL rules instead"
        );
    }
    let is_shared = |own: u16, first: u16| own != 0 && own == first;
    let has_one_address = layout.nodes().all(|node| layout.nodes().all(|other| other.ip == node.ip));
    for other in others {
        let shares_port = is_shared(other.metrics_port, primary.metrics_port)
            || !layout.tls && is_shared(other.tls_port, primary.tls_port);
        if shares_port && has_one_address {
            bail!("all nodes would listen on the same port. Leave out metrics-port and tls-port");
        }
        // Further passwords of the user default are in its rules.
        let has_one_password =
            !primary.requirepass.is_empty() && primary.lists.users.is_empty() && primary.aclfile.is_empty();
        if has_one_password && other.masteruser.is_empty() && other.masterauth != primary.requirepass {
            bail!(
                "the primary would reject the masterauth of its replicas. Leave it out: it is set to requirepass"
            );
        }
        if !other.replica_announced && !layout.is_cluster() {
            bail!("with 'replica-announced no', the sentinels never list all nodes. Leave it out");
        }
    }
    Ok(())
}

/// Reads a sentinel's configuration as the sentinel does.
pub(crate) fn read_sentinel(layout: &Layout, member: &Member, text: &str) -> Result<Config, BadConfig> {
    let dir = ConfigDir::at(layout.member_dir(member));
    Config::parse_with(text, "", &mut |pattern| dir.include(pattern))
}

/// Rejects a configuration that the member cannot read, or in which its port or group is missing, because the member
/// would then not belong to the group.
pub(crate) fn require_usable(layout: &Layout, member: &Member, text: &[u8]) -> Result<()> {
    let name = layout.conf(member).display().to_string();
    let lost = |what: &str| {
        anyhow!(
            "{name} is incomplete: {what} is missing. Nothing was started; restore the file, or create a new group with \
             another --dir"
        )
    };
    if *layout.program(member.kind) != Program::Own {
        // Files of other programs are not checked.
        return if text.is_empty() { Err(lost("everything")) } else { Ok(()) };
    }
    let listen_port = layout.listen_port(member);
    let port = format!("'port {listen_port}'");
    match member.kind {
        Kind::Node => {
            let loaded = read_node(layout, member, text).map_err(|e| anyhow!("{name}: {e}"))?;
            if [loaded.config.port, loaded.config.tls_port].iter().all(|port| *port != listen_port) {
                return Err(lost(&port));
            }
        }
        Kind::Sentinel => {
            let config = read_sentinel(layout, member, &lossless::text(text))
                .map_err(|e| anyhow!("{}", e.of(&name)))?;
            if [config.server().port, config.server().tls_port].iter().all(|port| *port != listen_port) {
                return Err(lost(&port));
            }
            if !config.monitors(&layout.name) {
                return Err(lost(&format!("'sentinel monitor {}'", layout.name)));
            }
        }
    }
    Ok(())
}

/// Whether the program exists, at its path or, if it is only a name, in `PATH`.
fn program_exists(program: &Path) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    program.is_file()
        || program.components().count() == 1
            && std::env::split_paths(&path).any(|d| d.join(program).is_file())
}

/// Returns a stopped group with one node and one sentinel.
#[cfg(test)]
pub(crate) fn sample() -> Layout {
    let topology = tanist_topology::Topology::local("tanist", (1, 7001), (1, 7101)).unwrap();
    GroupSpec::new("/nowhere".into(), topology).plan().unwrap()
}
