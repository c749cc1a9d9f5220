//! Writes and checks the configuration files of a group's members.
//!
//! They are created with the group. Afterwards members and users change them, and a later start only appends the
//! directives that it was given.

use std::fmt::Write as _;
use std::fs;
use std::net::Ipv4Addr;

use anyhow::{Context, Result, anyhow};
use tanist_config::file::{ConfigFile, Statement};
use tanist_config::{LoadError, Loaded};
use tanist_runtime::config_dir::ConfigDir;
use tanist_runtime::durable;
use tanist_sentinel::core::{BadConfig, Config};
use tanist_text::lossless;
use tanist_text::words::quote_if_needed;

use super::certificates;
use super::hosts::Network;
use super::layout::{Kind, Layout, Member, Program};
use super::relocate::{RELATIVE, relative};
use crate::topology::Directives;

/// `down-after-milliseconds` of a new group.
const DOWN_AFTER_MS: u64 = 1000;

/// Returns the configuration of a member in a new group.
pub fn first(layout: &Layout, member: &Member, directives: &Directives) -> String {
    match member.kind {
        Kind::Node => node(layout, member, directives),
        Kind::Sentinel => sentinel(layout, member, directives),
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
    durable::write_secret(&path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// Returns the lines to append for a later start; later lines win. A new password of the nodes is also set on the other
/// nodes and the sentinels, which must send it.
pub fn addition(layout: &Layout, member: &Member, directives: &Directives) -> String {
    let password = directives.requirepass(Kind::Node).map(|p| quote_if_needed(&lossless::bytes(&p)));
    let mut text: String = match (member.kind, password) {
        (Kind::Node, Some(password)) => format!("masterauth {password}\n"),
        (Kind::Sentinel, Some(password)) => format!("sentinel auth-pass {} {password}\n", layout.name),
        (_, None) => String::new(),
    };
    text.extend(directives.lines_of(member.kind, member.index, &layout.name).into_iter().map(|l| l + "\n"));
    text
}

/// Returns the configuration for the next start: with relative paths and these additional lines.
pub fn next(layout: &Layout, member: &Member, addition: &str) -> Result<Vec<u8>> {
    let path = layout.conf(member);
    let text = durable::read_text(&path).with_context(|| format!("cannot read {}", path.display()))?;
    let text = relative(layout, member, &text).unwrap_or(text);
    require_usable(layout, member, &text)?;
    let addition = &missing(&text, addition);
    if addition.is_empty() {
        return Ok(text);
    }
    let whole = [&text[..], with_line_break(&text, addition).as_bytes()].concat();
    require_usable(layout, member, &whole).context("with these directives")?;
    Ok(whole)
}

/// Whether these lines would change the member's configuration.
pub fn lacks(layout: &Layout, member: &Member, addition: &str) -> bool {
    let text = durable::read_text(&layout.conf(member));
    !text.map_or_else(|_| addition.to_owned(), |text| missing(&text, addition)).is_empty()
}

/// Returns those of the additional lines that are not in effect yet. The lines of one directive belong together: it is in
/// effect if the file ends with them, apart from other directives.
fn missing(text: &[u8], addition: &str) -> String {
    let (Ok(old), Ok(new)) = (ConfigFile::parse(text), ConfigFile::parse(&lossless::bytes(addition))) else {
        return addition.to_owned();
    };
    let subject = |statement: &Statement| match statement.name.as_str() {
        // A setting of a group.
        "sentinel" => (statement.name.clone(), statement.args.iter().take(2).cloned().collect()),
        _ => (statement.name.clone(), Vec::new()),
    };
    let lines_about = |file: &ConfigFile, wanted: &Statement| -> Vec<Vec<Vec<u8>>> {
        let same = file.statements().filter(|statement| subject(statement) == subject(wanted));
        same.map(|statement| statement.args.clone()).collect()
    };
    let is_missing = |line: &&Statement| !lines_about(&old, line).ends_with(&lines_about(&new, line));
    new.statements().filter(is_missing).map(|line| lossless::text(&line.raw) + "\n").collect()
}

/// Returns the additional lines, with a line break before them if needed.
fn with_line_break(text: &[u8], addition: &str) -> String {
    let between = if text.ends_with(b"\n") || text.is_empty() { "" } else { "\n" };
    format!("{between}{addition}")
}

/// Reads a node's configuration as the node does.
pub fn read_node(layout: &Layout, member: &Member, text: &[u8]) -> Result<Loaded, LoadError> {
    let dir = ConfigDir::at(layout.member_dir(member));
    Loaded::read(text, &mut |pattern| dir.include(pattern))
}

/// Reads a sentinel's configuration as the sentinel does.
pub fn read_sentinel(layout: &Layout, member: &Member, text: &str) -> Result<Config, BadConfig> {
    let dir = ConfigDir::at(layout.member_dir(member));
    Config::parse_with(text, "", &mut |pattern| dir.include(pattern))
}

/// Rejects a configuration that the member cannot read, or in which its port or group is missing, because the member
/// would then not belong to the group.
pub fn require_usable(layout: &Layout, member: &Member, text: &[u8]) -> Result<()> {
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

fn node(layout: &Layout, member: &Member, directives: &Directives) -> String {
    let mut out = head(layout, member);
    if let Some(password) = &layout.password {
        let _ = writeln!(out, "masterauth {}", quote_if_needed(&lossless::bytes(password)));
    }
    if announces(layout, member) {
        let _ = writeln!(out, "replica-announce-ip {}\nreplica-announce-port {}", member.ip, member.port);
    }
    if layout.network == Network::Namespaces {
        out.push_str("protected-mode no\n");
    }
    // A local group has no other replicas to wait for before the first full sync.
    out.push_str("repl-diskless-sync-delay 0\n");
    for line in directives.lines_of(Kind::Node, member.index, &layout.name) {
        let _ = writeln!(out, "{line}");
    }
    if member.index > 1 {
        let _ = writeln!(out, "replicaof {}", first_node(layout));
    }
    out
}

fn sentinel(layout: &Layout, member: &Member, directives: &Directives) -> String {
    let name = &layout.name;
    let mut out = head(layout, member);
    if announces(layout, member) {
        let _ = writeln!(out, "sentinel announce-ip {}\nsentinel announce-port {}", member.ip, member.port);
    }
    let _ = writeln!(out, "sentinel monitor {name} {} {}", first_node(layout), layout.quorum);
    let _ = writeln!(out, "sentinel down-after-milliseconds {name} {DOWN_AFTER_MS}");
    let _ = writeln!(out, "sentinel failover-timeout {name} 10000");
    let _ = writeln!(out, "sentinel parallel-syncs {name} {}", layout.nodes().count().max(1));
    if let Some(password) = &layout.password {
        let _ = writeln!(out, "sentinel auth-pass {name} {}", quote_if_needed(&lossless::bytes(password)));
    }
    for line in directives.lines_of(Kind::Sentinel, member.index, name) {
        let _ = writeln!(out, "{line}");
    }
    out
}

/// Whether others would see another address than the member's own: that of a proxy, or the first one of the loopback device.
fn announces(layout: &Layout, member: &Member) -> bool {
    match layout.network {
        Network::Proxies => true,
        Network::Direct => member.ip != Ipv4Addr::LOCALHOST,
        Network::Namespaces => false,
    }
}

/// Returns address and port of the first primary.
fn first_node(layout: &Layout) -> String {
    layout.nodes().find(|n| n.index == 1).map(|n| format!("{} {}", n.ip, n.port)).unwrap_or_default()
}

fn head(layout: &Layout, member: &Member) -> String {
    let relative = match layout.program(member.kind) {
        Program::Own => format!("{RELATIVE}\n"),
        Program::Path(_) => String::new(),
    };
    let source = match layout.network {
        Network::Direct | Network::Namespaces => String::new(),
        Network::Proxies => format!("bind-source-addr {}\n", layout.host(member).source()),
    };
    let port = match layout.tls {
        true => certificates::directives(layout, member),
        false => format!("port {}\n", layout.listen_port(member)),
    };
    format!(
        "# {} of the group \"{}\", created by `tanist up`.\nbind {}\n{port}{source}{relative}dir .\n",
        member.label(),
        layout.name,
        member.ip,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use tanist_text::words::quote;

    #[test]
    fn directives_in_effect_are_not_added_again() {
        let text = b"port 1\nsave 60 1\nsave 5 2\nsentinel auth-pass a x\nmaxmemory 1gb\nmaxmemory 2gb\n";
        for in_effect in
            ["Save \"5\" 2\n", "save 60 1\nsave 5 2\n", "sentinel auth-pass a x\n", "maxmemory 2gb\n", ""]
        {
            assert_eq!(missing(text, in_effect), "", "{in_effect}");
        }
        for new in ["save 60 1\n", "sentinel auth-pass b x\n", "sentinel auth-pass a y\n", "maxmemory 1gb\n"]
        {
            assert_eq!(missing(text, new), new);
        }
        assert_eq!(
            missing(text, "port 1\nmaxclients 9\nport 1\nport 1\n"),
            "port 1\nmaxclients 9\nport 1\nport 1\n"
        );
    }

    #[test]
    fn passwords_are_quoted_in_configuration_files() {
        for password in ["plain", "a b", "\"quoted\"", "back\\slash", "é#'"] {
            let layout = Layout { password: Some(password.to_owned()), ..Layout::sample() };
            let line = format!("requirepass {}", quote(&lossless::bytes(password)));
            let directives = Directives { node: vec![line], ..Directives::default() };
            assert_eq!(directives.password(Kind::Node).as_deref(), Some(password));
            for more in [false, true] {
                let text = |member| {
                    let addition = if more { addition(&layout, member, &directives) } else { String::new() };
                    first(&layout, member, &directives) + &addition
                };
                let node =
                    read_node(&layout, &layout.members[0], text(&layout.members[0]).as_bytes()).unwrap();
                assert_eq!(node.config.masterauth, password);
                let sentinel = text(&layout.members[1]);
                require_usable(&layout, &layout.members[1], sentinel.as_bytes()).unwrap();
                let line_read = sentinel.lines().rfind(|l| l.starts_with("sentinel auth-pass")).unwrap();
                assert_eq!(tanist_text::words::split(line_read.as_bytes()).unwrap()[3], password.as_bytes());
            }
        }
    }
}
