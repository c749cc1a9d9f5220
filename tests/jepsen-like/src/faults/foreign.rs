//! Another deployment whose group has the same name, at the address of one of our nodes.

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use tanist_admin::client::{Client, items, text};
use tanist_lab::group::LocalGroup;
use tanist_lab::process::Program;
use tanist_topology::{Host, Kind};

use super::RECOVERY_TIMEOUT;

/// A key of the other deployment.
const KEY: &str = "foreign";

/// A primary, its replica and a sentinel on one host. They are killed when this is dropped, or when this process ends.
#[derive(Debug)]
pub(super) struct Deployment {
    processes: Vec<Child>,
    primary: SocketAddr,
    sentinel: SocketAddr,
    group: String,
}

impl Deployment {
    /// Starts it. Its primary is at the address of a stopped node.
    pub(super) fn start(group: &LocalGroup, node: usize) -> Result<Deployment> {
        let layout = &group.layout;
        let member = &layout.members[node];
        let (host, ip) = (layout.host(member), member.ip);
        let last_port = layout.addresses().iter().map(SocketAddr::port).max().unwrap_or(0);
        let mut all = Deployment {
            processes: Vec::new(),
            primary: member.addr(),
            sentinel: SocketAddr::new(ip.into(), last_port + 2),
            group: layout.name.clone(),
        };
        let dir = layout.dir.join("foreign");
        let node = "save \"\"\nprotected-mode no\nrepl-diskless-sync-delay 0";
        let (port, replica) = (member.port, last_port + 1);
        all.run(group, host, &dir.join("node-1"), Kind::Node, &format!("{}{node}\n", head(ip, port)))?;
        let follow = format!("{}{node}\nreplicaof {ip} {port}\n", head(ip, replica));
        all.run(group, host, &dir.join("node-2"), Kind::Node, &follow)?;
        let mut client = all.wait_replica()?;
        client.call(&["SET", KEY, "1"])?;
        let monitor = format!(
            "{}sentinel monitor {group} {ip} {port} 1\nsentinel down-after-milliseconds {group} 1000\n",
            head(ip, all.sentinel.port()),
            group = all.group
        );
        all.run(group, host, &dir.join("sentinel-1"), Kind::Sentinel, &monitor)?;
        Ok(all)
    }

    fn run(&mut self, group: &LocalGroup, host: Host, dir: &Path, kind: Kind, text: &str) -> Result<()> {
        fs::create_dir_all(dir)?;
        fs::write(dir.join("conf"), text)?;
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]);
        match group.layout.program(kind) {
            Program::Path(path) => command.arg(path),
            Program::Own => {
                let role = if kind == Kind::Node { "server" } else { "sentinel" };
                command.arg(std::env::current_exe()?).arg(role)
            }
        };
        let log = File::create(dir.join("log"))?;
        command.arg("conf").current_dir(dir).stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let links = group.links().context("another deployment needs hosts")?;
        self.processes.push(links.on_host(host, || command.spawn())??);
        Ok(())
    }

    /// Waits until the replica has the primary's data. Returns a connection to the primary.
    fn wait_replica(&self) -> Result<Client> {
        let start = Instant::now();
        while start.elapsed() < RECOVERY_TIMEOUT {
            if let Ok(mut client) = Client::connect(self.primary, RECOVERY_TIMEOUT)
                && let Ok(info) = client.info("replication")
                && info.get("slave0").is_some_and(|replica| replica.contains("state=online"))
            {
                return Ok(client);
            }
            sleep(Duration::from_millis(20));
        }
        bail!("the other deployment does not start")
    }

    /// Fails if our group has changed the other one, or the other way round.
    pub(super) fn check(&self) -> Result<()> {
        let mut client = Client::connect(self.primary, RECOVERY_TIMEOUT)?;
        let role = client.info("replication")?.remove("role").unwrap_or_default();
        ensure!(role == "master", "the primary of another deployment has become a {role}");
        let size = client.call(&["DBSIZE"])?;
        ensure!(
            text(&client.call(&["GET", KEY])?).as_deref() == Some("1"),
            "another deployment has lost its data: it has {size:?} keys"
        );
        let mut sentinel = Client::connect(self.sentinel, RECOVERY_TIMEOUT)?;
        let address = sentinel.call(&["SENTINEL", "GET-MASTER-ADDR-BY-NAME", &self.group])?;
        let address: Vec<String> = items(&address).iter().filter_map(text).collect();
        let expected = [self.primary.ip().to_string(), self.primary.port().to_string()];
        ensure!(address == expected, "the sentinel of another deployment names our primary {address:?}");
        let others = items(&sentinel.call(&["SENTINEL", "SENTINELS", &self.group])?).len();
        ensure!(others == 0, "the sentinel of another deployment has found {others} of our sentinels");
        Ok(())
    }
}

impl Drop for Deployment {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

fn head(ip: Ipv4Addr, port: u16) -> String {
    format!("bind {ip}\nport {port}\ndir .\n")
}
