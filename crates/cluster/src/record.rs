//! What a node publishes about itself.

use crate::claims::Claims;
use crate::shard::{Lead, Process, Revision};
use std::fmt::Write as _;
use tanist_types::{ConfigEpoch, Epoch, NodeId, ShardId};

/// Maximum length in bytes of a name in an address.
const MAX_NAME: usize = 255;

/// Orders the records of one node. It begins with the time of day in microseconds, so it need not be stored: a record from
/// the file has version zero.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Version(pub(crate) u64);

/// A node's description of itself.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Record {
    /// The id of the node.
    pub id: NodeId,
    /// The id of its shard.
    pub shard: ShardId,
    /// Decides between claims of the same generation.
    pub config_epoch: ConfigEpoch,
    pub(crate) version: Version,
    pub(crate) address: Address,
    /// The slots of its shard.
    pub(crate) claims: Claims,
    pub(crate) revision: Revision,
    pub(crate) lead: Lead,
    /// `None` if the record is from the file, or from a version without replicas.
    pub(crate) process: Option<Process>,
}

/// Where a node is reached. Empty texts and ports of 0 are not set.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Address {
    /// An IP address, or a name that the operator has announced instead.
    pub ip: String,
    /// The port for clients without TLS.
    pub port: u16,
    /// The port for clients with TLS.
    pub tls_port: u16,
    /// The port for other nodes.
    pub bus_port: u16,
    /// Other nodes try it if `ip` does not reply.
    pub hostname: String,
    /// A name for log messages.
    pub name: String,
    /// Replaces `ip` for clients that use IPv4.
    pub client_ipv4: String,
    /// Replaces `ip` for clients that use IPv6.
    pub client_ipv6: String,
    /// Replaces `port` for clients.
    pub client_port: u16,
    /// Replaces `tls_port` for clients.
    pub client_tls_port: u16,
    /// The availability zone.
    pub zone: String,
}

impl Address {
    fn texts(&mut self) -> [&mut String; 6] {
        let Address { ip, hostname, name, client_ipv4, client_ipv6, zone, .. } = self;
        [ip, hostname, name, client_ipv4, client_ipv6, zone]
    }

    /// Removes the texts that would break a line of the file or of `CLUSTER NODES`.
    pub(crate) fn without_unsafe_texts(mut self) -> Address {
        let is_separator = |c: char| c.is_whitespace() || c.is_control() || ",=@\"'\\".contains(c);
        self.texts()
            .into_iter()
            .filter(|text| text.len() > MAX_NAME || text.contains(is_separator))
            .for_each(String::clear);
        self
    }

    /// Returns the second column of the file: `ip:port@bus,hostname,name=value,...`.
    pub(crate) fn encode(&self, shard: ShardId) -> String {
        let (port, other) = match self.port {
            0 if self.tls_port != 0 => (self.tls_port, "tcp-port=0".to_owned()),
            port => (port, format!("tls-port={}", self.tls_port)),
        };
        let mut text =
            format!("{}:{port}@{},{},{other},shard-id={shard}", self.ip, self.bus_port, self.hostname);
        let number = |port: u16| if port == 0 { String::new() } else { port.to_string() };
        for (name, value) in [
            ("nodename", &self.name),
            ("client-ipv4", &self.client_ipv4),
            ("client-ipv6", &self.client_ipv6),
            ("client-tcp-port", &number(self.client_port)),
            ("client-tls-port", &number(self.client_tls_port)),
            ("availability-zone", &self.zone),
        ] {
            if !value.is_empty() {
                let _ = write!(text, ",{name}={value}");
            }
        }
        text
    }

    /// Parses the text of [`Address::encode`], or that of Redis since 4.0. Unknown fields are ignored.
    pub(crate) fn parse(text: &str) -> Option<(Address, Option<ShardId>)> {
        let mut parts = text.split(',');
        let (endpoint, bus_port) = parts.next()?.split_once('@')?;
        let (ip, port) = endpoint.rsplit_once(':')?;
        let (ip, hostname) = (ip.to_owned(), parts.next().unwrap_or_default().to_owned());
        let mut address = Address { ip, hostname, bus_port: bus_port.parse().ok()?, ..Address::default() };
        let (mut shard, mut tcp_port, mut tls_port) = (None, None, None);
        for field in parts {
            match field.split_once('=')? {
                ("shard-id", id) => shard = Some(id.parse().ok()?),
                ("tcp-port", port) => tcp_port = Some(port.parse().ok()?),
                ("tls-port", port) => tls_port = Some(port.parse().ok()?),
                ("nodename", name) => name.clone_into(&mut address.name),
                ("client-ipv4", ip) => ip.clone_into(&mut address.client_ipv4),
                ("client-ipv6", ip) => ip.clone_into(&mut address.client_ipv6),
                ("client-tcp-port", port) => address.client_port = port.parse().ok()?,
                ("client-tls-port", port) => address.client_tls_port = port.parse().ok()?,
                ("availability-zone", zone) => zone.clone_into(&mut address.zone),
                _ => {}
            }
        }
        // The first port is the one that no field names.
        let port = port.parse().ok()?;
        address.port = tcp_port.unwrap_or(port);
        address.tls_port = tls_port.or(tcp_port.map(|_| port)).unwrap_or(0);
        Some((address.without_unsafe_texts(), shard))
    }
}

impl Record {
    /// Orders the copies of a record that come from files, which have no version. Its author may be down, and only some nodes
    /// may have stored that it has taken slots.
    pub(crate) fn stored_rank(&self) -> Option<(ConfigEpoch, Revision, Epoch)> {
        (self.version == Version::default()).then_some((self.config_epoch, self.revision, self.lead.epoch))
    }

    /// Returns the record of a node that is alone in its shard, and has no slots.
    pub(crate) fn new(id: NodeId, shard: ShardId, address: Address) -> Record {
        let (config_epoch, version, claims, revision) = Default::default();
        Record {
            id,
            shard,
            config_epoch,
            version,
            address,
            claims,
            revision,
            lead: Lead::first(id),
            process: None,
        }
    }

    /// Returns the address at which replicas reach it, if it has one.
    pub(crate) fn replication_address(&self, uses_tls: bool) -> Option<tanist_protocol::Address> {
        let Address { ip, port, tls_port, .. } = &self.address;
        let port = if uses_tls { *tls_port } else { *port };
        (!ip.is_empty() && port != 0).then(|| tanist_protocol::Address { host: ip.clone(), port })
    }

    /// Records that its claims were changed.
    pub(crate) fn revise(&mut self) {
        self.revision = self.revision.next(self.lead.epoch);
    }

    /// Returns its id and address for a log message.
    pub(crate) fn label(&self) -> String {
        let Address { ip, port, tls_port, name, .. } = &self.address;
        let port = if *port == 0 { tls_port } else { port };
        format!(
            "{name}{}{ip}:{port} (id {:.8})",
            if name.is_empty() { "" } else { " at " },
            self.id.to_string()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn first_port_is_the_one_that_no_field_names() {
        let ports =
            |text| Address::parse(text).map(|(address, _)| (address.ip, address.port, address.tls_port));
        assert_eq!(ports("::1:7000@17000"), Some(("::1".into(), 7000, 0)));
        assert_eq!(ports(":7000@17000,,tls-port=7001,future=1"), Some((String::new(), 7000, 7001)));
        assert_eq!(ports("a:7001@17000,h,tcp-port=7000"), Some(("a".into(), 7000, 7001)));
        assert_eq!(["a:7000", "a@1", "a:70000@1", "a:1@1,,shard-id=x"].map(ports), [None, None, None, None]);
    }

    proptest! {
        #[test]
        fn any_announced_address_is_one_word_that_parses_back(
            texts in prop::array::uniform6(prop::collection::vec(prop::sample::select(vec!['a', ':', ',', '=', '@', ' ', '\n', 'é']), 0..3)),
            ports in prop::array::uniform5(0u16..3),
        ) {
            let [port, tls_port, bus_port, client_port, client_tls_port] = ports;
            let mut address = Address { port, tls_port, bus_port, client_port, client_tls_port, ..Address::default() };
            address.texts().into_iter().zip(texts).for_each(|(field, text)| field.extend(text));
            let (address, shard) = (address.without_unsafe_texts(), ShardId::from_bytes([7; 20]));
            let text = address.encode(shard);
            prop_assert!(!text.contains(char::is_whitespace));
            prop_assert_eq!(Address::parse(&text), Some((address, Some(shard))));
        }
    }
}
