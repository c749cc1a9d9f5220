//! The format of `cluster.json`. Earlier versions wrote files without the optional fields.

use std::net::Ipv4Addr;
use std::path::PathBuf;

use anyhow::{Result, bail};
use serde::{Deserialize, Serialize};
use tanist_text::lossless;
use tanist_topology::{Host, Kind, Network};

use super::layout::{Layout, Member, path_text};
use crate::process::{Identity, Program};

/// The fields of a [`Layout`] that are stored.
#[derive(Deserialize, Serialize)]
pub(super) struct Stored {
    dir: Option<String>,
    name: String,
    quorum: usize,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    shards: Option<usize>,
    members: Vec<StoredMember>,
    network: Option<String>,
    server: Option<String>,
    sentinel: Option<String>,
    #[serde(default)]
    tls: bool,
    password: Option<String>,
    sentinel_password: Option<String>,
    supervisor: Option<Identity>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    forming: bool,
}

#[derive(Deserialize, Serialize)]
struct StoredMember {
    name: String,
    ip: Option<Ipv4Addr>,
    port: u16,
    host: Option<u8>,
    process: Option<Identity>,
}

const NETWORKS: [(Network, &str); 2] = [(Network::Proxies, "proxies"), (Network::Namespaces, "namespaces")];

impl Stored {
    pub(super) fn of(layout: &Layout) -> Stored {
        let member = |m: &Member| {
            let host = m.host.map(|host| host.0);
            StoredMember { name: m.label(), ip: Some(m.ip), port: m.port, host, process: m.process }
        };
        let program = |program: &Program| match program {
            Program::Own => None,
            Program::Path(path) => Some(path_text(path)),
        };
        Stored {
            dir: layout.home.as_deref().map(path_text),
            name: layout.name.clone(),
            quorum: layout.quorum,
            shards: layout.is_cluster().then_some(layout.shards),
            members: layout.members.iter().map(member).collect(),
            network: NETWORKS.iter().find(|known| known.0 == layout.network).map(|known| known.1.to_owned()),
            server: program(&layout.server),
            sentinel: program(&layout.sentinel),
            tls: layout.tls,
            password: layout.password.clone(),
            sentinel_password: layout.sentinel_password.clone(),
            supervisor: layout.supervisor,
            forming: layout.is_forming,
        }
    }

    /// Returns the group, which is in `dir` now.
    pub(super) fn into_layout(self, dir: PathBuf) -> Result<Layout> {
        let program = |path: Option<String>| path.map_or(Program::Own, |p| Program::Path(lossless::path(&p)));
        let network = NETWORKS.iter().find(|known| Some(known.1) == self.network.as_deref());
        let mut layout = Layout {
            dir,
            home: self.dir.as_deref().map(lossless::path),
            name: self.name,
            quorum: self.quorum,
            shards: self.shards.unwrap_or_default(),
            members: self.members.into_iter().map(StoredMember::into_member).collect::<Result<_>>()?,
            network: network.map_or(Network::Direct, |known| known.0),
            server: program(self.server),
            sentinel: program(self.sentinel),
            wrapper: Vec::new(),
            tls: self.tls,
            password: self.password,
            sentinel_password: self.sentinel_password,
            supervisor: self.supervisor,
            is_forming: self.forming,
        };
        layout.set_addresses();
        Ok(layout)
    }
}

impl StoredMember {
    fn into_member(self) -> Result<Member> {
        let (kind, index) = match self.name.rsplit_once('-') {
            Some(("node", n)) => (Kind::Node, n.parse()?),
            Some(("sentinel", n)) => (Kind::Sentinel, n.parse()?),
            _ => bail!("unknown member {:?}", self.name),
        };
        let (ip, host) = (self.ip.unwrap_or(Ipv4Addr::LOCALHOST), self.host.map(Host));
        Ok(Member { kind, index, ip, port: self.port, host, process: self.process })
    }
}
