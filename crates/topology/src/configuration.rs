//! The directives with which a node or a sentinel is a member of a group.
//!
//! Only this file spells them. `tanist up` writes them into a file, a container passes them as options, and `tanist join`
//! sends them to running members.

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};

use tanist_config::Directive;
use tanist_text::words::{quote_if_needed, split};

use crate::{Directives, Endpoint, Kind};

/// Directive that makes paths relative to the configuration file, so that a member can be started from any directory.
pub const RELATIVE_PATHS: &str = "config-relative-paths yes";

/// Returns the quorum of a group with this many sentinels.
pub fn majority(sentinels: usize) -> usize {
    sentinels / 2 + 1
}

/// The files with which a member uses TLS, and which clients need a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsFiles {
    /// Path of the member's certificate.
    pub certificate: String,
    /// Path of its key.
    pub key: String,
    /// Path of the certificates of the authorities.
    pub authority: String,
    /// The value of `tls-auth-clients`.
    pub auth_clients: Option<String>,
    /// The value of `tls-key-file-pass`.
    pub key_password: Option<String>,
}

/// Directives of one member, in the order in which they were added. Later ones override earlier ones.
#[derive(Clone, Debug)]
pub struct Configuration {
    kind: Kind,
    /// Name of the group.
    group: String,
    lines: Vec<String>,
}

impl Configuration {
    /// Creates an empty configuration.
    pub fn new(kind: Kind, group: &str) -> Configuration {
        Configuration { kind, group: group.to_owned(), lines: Vec::new() }
    }

    /// Adds a line as it is.
    pub fn line(&mut self, line: impl Into<String>) -> &mut Self {
        self.lines.push(line.into());
        self
    }

    /// Adds a directive with one value, which is quoted if necessary.
    pub fn set(&mut self, name: &str, value: impl AsRef<[u8]>) -> &mut Self {
        self.line(format!("{name} {}", quote_if_needed(value.as_ref())))
    }

    /// Adds a sentinel's setting for the group.
    pub fn set_for_group(&mut self, name: &str, value: impl AsRef<[u8]>) -> &mut Self {
        self.set(&format!("sentinel {name} {}", quote_if_needed(self.group.as_bytes())), value)
    }

    /// Listens only at this address, without TLS.
    pub fn listen(&mut self, ip: Ipv4Addr, port: u16) -> &mut Self {
        self.set("bind", ip.to_string()).port(port)
    }

    /// Listens on this port without TLS.
    pub fn port(&mut self, port: u16) -> &mut Self {
        self.set("port", port.to_string())
    }

    /// Listens on this port with TLS, and on none without it.
    pub fn tls_port(&mut self, port: u16) -> &mut Self {
        self.port(0).set("tls-port", port.to_string())
    }

    /// Uses these certificates, also for connections to other members.
    pub fn tls(&mut self, files: &TlsFiles) -> &mut Self {
        self.set("tls-replication", "yes").set("tls-cert-file", &files.certificate);
        self.set("tls-key-file", &files.key).set("tls-ca-cert-file", &files.authority);
        files.auth_clients.iter().for_each(|value| _ = self.set("tls-auth-clients", value));
        files.key_password.iter().for_each(|value| _ = self.set("tls-key-file-pass", value));
        self
    }

    /// Announces the address at which others reach the member; without a port, that on which it listens.
    pub fn announce(&mut self, host: &str, port: Option<u16>) -> &mut Self {
        let prefix = if self.kind == Kind::Node { "replica-" } else { "sentinel " };
        self.set(&format!("{prefix}announce-ip"), host);
        port.iter().for_each(|port| _ = self.set(&format!("{prefix}announce-port"), port.to_string()));
        self
    }

    /// Puts the node on this host into cluster mode. The others try its name when all addresses have changed.
    pub fn cluster_mode(&mut self, host: &str, uses_tls: bool) -> &mut Self {
        let kind = if host.parse::<IpAddr>().is_ok() { "ip" } else { "hostname" };
        self.set("cluster-enabled", "yes").set(&format!("cluster-announce-{kind}"), host);
        if uses_tls { self.set("tls-cluster", "yes") } else { self }
    }

    /// Lets a sentinel accept host names.
    pub fn resolve_names(&mut self) -> &mut Self {
        self.set("sentinel resolve-hostnames", "yes")
    }

    /// Lets a sentinel report host names.
    pub fn announce_names(&mut self) -> &mut Self {
        self.set("sentinel announce-hostnames", "yes")
    }

    /// Makes a node a replica.
    pub fn follow(&mut self, primary: &Endpoint) -> &mut Self {
        self.line(format!("replicaof {} {}", quote_if_needed(primary.host.as_bytes()), primary.port))
    }

    /// Makes a sentinel monitor the group.
    pub fn monitor(&mut self, primary: &Endpoint, quorum: usize) -> &mut Self {
        let [group, host] = [&self.group, &primary.host].map(|word| quote_if_needed(word.as_bytes()));
        self.line(format!("sentinel monitor {group} {host} {} {quorum}", primary.port))
    }

    /// Sets the password that the member sends to the nodes.
    pub fn node_password(&mut self, password: impl AsRef<[u8]>) -> &mut Self {
        match self.kind {
            Kind::Node => self.set("masterauth", password),
            Kind::Sentinel => self.set_for_group("auth-pass", password),
        }
    }

    /// Sets the user and the password that the member sends to the nodes. An empty name stands for the user `default`.
    pub fn node_login(&mut self, user: &str, password: &str) -> &mut Self {
        match self.kind {
            Kind::Node => self.set("masteruser", user),
            Kind::Sentinel => self.set_for_group("auth-user", user),
        }
        .node_password(password)
    }

    /// Adds the directives of the group for the member with this number, from 1.
    pub fn directives(&mut self, directives: &Directives, index: usize) -> &mut Self {
        self.lines.extend(directives.lines_of(self.kind, index, &self.group));
        self
    }

    /// Returns the main names of the directives of a server that are set.
    pub fn names(&self) -> impl Iterator<Item = &'static str> {
        self.lines.iter().filter_map(|line| main_name(line))
    }

    /// Removes the directives with these main names.
    pub fn omit(&mut self, names: &BTreeSet<&str>) -> &mut Self {
        self.lines.retain(|line| !main_name(line).is_some_and(|name| names.contains(name)));
        self
    }

    /// Returns the text of a configuration file.
    pub fn file(&self) -> String {
        self.lines.iter().map(|line| format!("{line}\n")).collect()
    }

    /// Returns options for a command line.
    pub fn options(&self) -> Vec<String> {
        self.lines.iter().map(|line| format!("--{line}")).collect()
    }

    /// Returns the commands that configure a running member. Consecutive settings are one command, so that they take
    /// effect together. Only for the directives of the methods above.
    pub fn commands(&self) -> Vec<Vec<Vec<u8>>> {
        let mut commands: Vec<Vec<Vec<u8>>> = Vec::new();
        for line in &self.lines {
            let words = split(line.as_bytes()).unwrap_or_default();
            let words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
            let (start, rest): (&[&[u8]], &[&[u8]]) = match words[..] {
                [b"replicaof", ..] => (&[b"REPLICAOF"], &words[1..]),
                [b"sentinel", b"monitor", ..] => (&[b"SENTINEL", b"MONITOR"], &words[2..]),
                [b"sentinel", name, group, value] => (&[b"SENTINEL", b"SET", group], &[name, value]),
                [b"sentinel", ..] => (&[b"SENTINEL", b"CONFIG", b"SET"], &words[1..]),
                _ => (&[b"CONFIG", b"SET"], &words),
            };
            let [start, rest] =
                [start, rest].map(|words| Vec::from_iter(words.iter().map(|word| word.to_vec())));
            match commands.last_mut() {
                Some(last) if start.contains(&b"SET".to_vec()) && last.starts_with(&start) => {
                    last.extend(rest)
                }
                _ => commands.push([start, rest].concat()),
            }
        }
        commands
    }
}

fn main_name(line: &str) -> Option<&'static str> {
    Directive::find(line.split_ascii_whitespace().next()?).map(|directive| directive.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_member_gets_the_directives_as_commands() {
        let commands = |config: &Configuration| -> Vec<String> {
            config.commands().iter().map(|words| String::from_utf8(words.join(&b'|')).unwrap()).collect()
        };
        let primary = Endpoint::new("a", 1);
        let node = commands(Configuration::new(Kind::Node, "g").node_login("", "x \"y").follow(&primary));
        assert_eq!(node, ["CONFIG|SET|masteruser||masterauth|x \"y", "REPLICAOF|a|1"]);
        let mut sentinel = Configuration::new(Kind::Sentinel, "g");
        sentinel.announce("b", None).monitor(&primary, 2).node_login("u", "p");
        assert_eq!(
            commands(&sentinel).join(" "),
            "SENTINEL|CONFIG|SET|announce-ip|b SENTINEL|MONITOR|g|a|1|2 SENTINEL|SET|g|auth-user|u|auth-pass|p"
        );
    }
}
