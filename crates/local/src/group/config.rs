//! Writes and reads the configuration files of a group's members.
//!
//! They are created with the group. Afterwards members and users change them, and a later start only appends the
//! directives that it was given.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, Result};
use tanist_config::{LoadError, Loaded};
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::durable;
use tanist_text::lossless;
use tanist_topology::{Configuration, Directives, Endpoint, Kind, Network, RELATIVE_PATHS, TlsFiles};

use super::layout::{Layout, Member, TLS_DIR};
use crate::certificates;
use crate::process::Program;

/// `down-after-milliseconds` of a new group.
pub const DOWN_AFTER_MS: u64 = 1000;

/// Returns the configuration of a member in a new group.
pub fn first(layout: &Layout, member: &Member, directives: &Directives) -> String {
    let mut config = Configuration::new(member.kind, &layout.name);
    config.line(format!("# {} of the group \"{}\", created by `tanist up`.", member.label(), layout.name));
    listen(&mut config, layout, member);
    if *layout.program(member.kind) == Program::Own {
        config.line(RELATIVE_PATHS);
    }
    config.line("dir .");
    let primary = layout.nodes().next().unwrap_or(member);
    let primary = Endpoint::new(&primary.ip.to_string(), primary.port);
    match member.kind {
        // A local group has no other replicas to wait for before the first full sync.
        Kind::Node => config.line("repl-diskless-sync-delay 0"),
        Kind::Sentinel => config
            .monitor(&primary, layout.quorum)
            .set_for_group("down-after-milliseconds", DOWN_AFTER_MS.to_string())
            .set_for_group("failover-timeout", "10000")
            .set_for_group("parallel-syncs", layout.nodes().count().max(1).to_string()),
    };
    if layout.is_cluster() {
        config.set("cluster-enabled", "yes").set("cluster-node-timeout", DOWN_AFTER_MS.to_string());
        config.set("cluster-announce-ip", member.ip.to_string());
        if layout.tls {
            config.set("tls-cluster", "yes");
        }
    }
    if let Some(password) = &layout.password {
        config.node_password(lossless::bytes(password));
    }
    config.directives(directives, member.index);
    if member.kind == Kind::Node && member.index > 1 && !layout.is_cluster() {
        config.follow(&primary);
    }
    config.file()
}

/// Adds the addresses of the member, and its certificates.
fn listen(config: &mut Configuration, layout: &Layout, member: &Member) {
    let (ip, port) = (member.ip.to_string(), layout.listen_port(member));
    if layout.tls {
        // The files are named relative to the member's directory.
        let files = certificates::files(&Path::new("..").join(TLS_DIR));
        config
            .set("bind", &ip)
            .tls_port(port)
            .tls(&TlsFiles { auth_clients: Some("no".to_owned()), ..files });
    } else {
        config.listen(member.ip, port);
    }
    if layout.network == Network::Proxies {
        config.set("bind-source-addr", layout.host(member).source().to_string());
    }
    if layout.network == Network::Namespaces && member.kind == Kind::Node {
        config.line("protected-mode no");
    }
    if announces(layout, member) {
        config.announce(&ip, Some(member.port));
    }
}

/// Creates the member's directory, and writes its configuration if it has changed.
pub fn write(layout: &Layout, member: &Member, text: &[u8]) -> Result<()> {
    let dir = layout.member_dir(member);
    fs::create_dir_all(&dir).with_context(|| format!("cannot create {}", dir.display()))?;
    let path = layout.conf(member);
    if fs::read(&path).is_ok_and(|old| old == text) {
        return Ok(());
    }
    durable::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// Reads a node's configuration as the node does.
pub fn read_node(layout: &Layout, member: &Member, text: &[u8]) -> Result<Loaded, LoadError> {
    let dir = ConfigDir::at(layout.member_dir(member));
    Loaded::read(text, &mut |pattern| dir.include(pattern))
}

/// Whether others would see another address than the member's own: that of a proxy, or the first one of the loopback device.
fn announces(layout: &Layout, member: &Member) -> bool {
    match layout.network {
        Network::Proxies => true,
        Network::Direct => member.ip != Ipv4Addr::LOCALHOST,
        Network::Namespaces => false,
    }
}
