//! Starts the programs on local ports, and compares their data.

use std::collections::BTreeMap;
use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;
use std::sync::atomic::{AtomicU16, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use tanist_client::{Value, flat};
use tanist_local::{Directory, Server, within};
use tanist_topology::{Configuration, Endpoint};

/// Keys by database, each with its value and expiry time.
type Data = BTreeMap<(u8, Vec<u8>), (Vec<u8>, String)>;

/// The next port to try.
static NEXT_PORT: AtomicU16 = AtomicU16::new(0);

/// Sets the first port.
pub(crate) fn set_first_port(first: u16) {
    NEXT_PORT.store(first, Ordering::Relaxed);
}

/// A program to test, with its name in reports.
#[derive(Clone, Debug)]
pub(crate) struct Kind {
    pub(crate) name: &'static str,
    pub(crate) program: PathBuf,
}

impl Kind {
    /// Returns the version that the program prints: `7.0.15` in `Redis server v=7.0.15 sha=...`.
    pub(crate) fn version(&self) -> String {
        let output = Command::new(&self.program).arg("--version").output();
        let text =
            output.map(|output| String::from_utf8_lossy(&output.stdout).into_owned()).unwrap_or_default();
        let version = text.split_once("v=").and_then(|(_, rest)| rest.split(' ').next());
        version.unwrap_or_default().to_owned()
    }
}

/// Starts a server with additional arguments, and waits until it responds.
pub(crate) fn start(kind: &Kind, args: &[&str]) -> Result<Server> {
    Server::node(Command::new(&kind.program), free_port(), Directory::new(kind.name)?, args)
}

/// Starts three sentinels for a primary, and waits until they have found each other.
pub(crate) fn start_sentinels(kind: &Kind, primary: &Server) -> Result<Vec<Server>> {
    let start = |_| {
        let (port, dir) = (free_port(), Directory::new("sentinel")?);
        let mut config = Configuration::new(tanist_topology::Kind::Sentinel, "g");
        config.listen(Ipv4Addr::LOCALHOST, port).monitor(&Endpoint::new("127.0.0.1", primary.addr.port()), 2);
        fs::write(dir.join("conf"), config.set_for_group("down-after-milliseconds", "2000").file())?;
        let mut command = Command::new(&kind.program);
        command.arg(dir.join("conf")).arg("--sentinel");
        Server::start(command, port, dir)
    };
    let all = (0..3).map(start).collect::<Result<Vec<_>>>()?;
    for sentinel in &all {
        eventually("the sentinels have found each other", || {
            Ok(sentinel.call("SENTINEL CKQUORUM g")?.starts_with("OK 3"))
        })?;
    }
    Ok(all)
}

/// Returns the port of the primary that the first sentinel names.
pub(crate) fn named_port(sentinels: &[Server]) -> Result<u16> {
    let reply = sentinels[0].call("SENTINEL GET-MASTER-ADDR-BY-NAME g")?;
    reply
        .rsplit(' ')
        .next()
        .and_then(|port| port.parse().ok())
        .with_context(|| format!("no address: {reply}"))
}

/// Returns the next free port.
pub(crate) fn free_port() -> u16 {
    loop {
        let port = NEXT_PORT.fetch_add(1, Ordering::Relaxed);
        if std::net::TcpListener::bind(("127.0.0.1", port)).is_ok() {
            return port;
        }
    }
}

/// Returns all keys of all databases with their value and expiry time in milliseconds.
pub(crate) fn data(server: &Server) -> Result<Data> {
    let mut client = server.connect()?;
    let mut all = BTreeMap::new();
    for db in 0..4u8 {
        client.request(&["SELECT", &db.to_string()])?;
        let mut cursor = b"0".to_vec();
        loop {
            let Value::Array(reply) = client.call(&[&b"SCAN"[..], &cursor, b"COUNT", b"1000"])? else {
                bail!("SCAN did not reply with an array");
            };
            let [next, Value::Array(keys)] = reply.as_slice() else {
                bail!("SCAN did not reply with two elements");
            };
            for key in keys.iter().filter_map(Value::as_bytes) {
                let value = client.call(&[b"GET", key])?;
                let expiry = client.call(&[b"PEXPIRETIME", key])?;
                let value = value.as_bytes().unwrap_or_default().to_vec();
                all.insert((db, key.to_vec()), (value, flat(&expiry)));
            }
            cursor = next.as_bytes().unwrap_or(b"0").to_vec();
            if cursor == b"0" {
                break;
            }
        }
    }
    Ok(all)
}

/// Waits until a condition holds, at most ten seconds.
pub(crate) fn eventually(what: &str, condition: impl FnMut() -> Result<bool>) -> Result<()> {
    within(Duration::from_secs(10), what, condition)
}

/// Waits until two servers have the same data.
pub(crate) fn same_data(a: &Server, b: &Server) -> Result<()> {
    eventually("both have the same data", || Ok(data(a)? == data(b)?)).with_context(|| {
        let count = |server| data(server).map_or(0, |data| data.len());
        format!("{} and {} keys\n{}", count(a), count(b), b.process.log_tail())
    })
}
