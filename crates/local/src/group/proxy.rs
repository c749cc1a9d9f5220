//! Runs `tanist proxy` in front of a local group or cluster.

use std::net::SocketAddr;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;
use std::{fs, io};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use tanist_text::lossless;
use tanist_topology::Kind;

use super::layout::TLS_DIR;
use super::stop::STOP_GRACE;
use super::{Layout, LocalGroup};
use crate::process::{self, Identity, lock_starts};
use crate::{TIMEOUT, certificates, ports, within};

/// The proxy of a group, as the file `proxy/process.json` in its directory stores it. It is no member, so it may be missing.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
struct Stored {
    process: Identity,
    port: u16,
}

const FILE: &str = "process.json";

impl Layout {
    fn proxy_dir(&self) -> PathBuf {
        self.dir.join("proxy")
    }

    fn stored_proxy(&self) -> Option<Stored> {
        serde_json::from_slice(&fs::read(self.proxy_dir().join(FILE)).ok()?).ok()
    }

    /// Returns the running proxy. In a copied directory, the stored one belongs to the original.
    pub fn proxy(&self) -> Option<(Identity, SocketAddr)> {
        let Stored { process, port } = self.stored_proxy()?;
        let is_own =
            process.alive() && fs::read_link(format!("/proc/{}/cwd", process.pid)).ok()? == self.proxy_dir();
        is_own.then(|| (process, ports::local(port)))
    }

    /// Returns the port that the proxy had last.
    pub fn proxy_port(&self) -> Option<u16> {
        self.stored_proxy().map(|stored| stored.port)
    }

    /// Stops the proxy if it runs.
    pub fn stop_proxy(&self) {
        self.proxy().map(|(process, _)| process.stop(STOP_GRACE));
    }

    fn proxy_command(&self, port: u16) -> io::Result<Command> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["proxy", "--bind", "127.0.0.1", "--port", &port.to_string()]);
        // The variables of the caller may describe another group.
        let inherited = std::env::vars_os().map(|(name, _)| name).filter(|name| name != "TANIST_PROGRAM");
        inherited
            .filter(|name| name.as_encoded_bytes().starts_with(b"TANIST_"))
            .for_each(|name| _ = command.env_remove(name));
        if self.is_cluster() {
            let nodes: Vec<String> = self.nodes().map(|node| node.addr().to_string()).collect();
            command.args(["--cluster", &nodes.join(",")]).env_remove("REDISCLI_AUTH");
            command.envs(self.password(Kind::Node).map(|password| ("TANIST_PASSWORD", password)));
        } else {
            let sentinels: Vec<String> =
                self.sentinels().map(|sentinel| sentinel.addr().to_string()).collect();
            command.arg(format!("--name={}", self.name)).env("TANIST_SENTINELS", sentinels.join(" "));
            command
                .envs(self.password(Kind::Sentinel).map(|password| ("TANIST_SENTINEL_PASSWORD", password)));
        }
        if self.tls {
            let files = certificates::files(&PathBuf::from("..").join(TLS_DIR));
            command.args(["--tls", "--encrypt"]);
            for (option, file) in [
                ("--cacert", files.authority),
                ("--server-cert", files.certificate),
                ("--server-key", files.key),
            ] {
                command.arg(option).arg(lossless::path(&file));
            }
        }
        command.current_dir(self.proxy_dir()).process_group(0);
        Ok(command)
    }
}

impl LocalGroup {
    /// Starts the proxy on this port, or with 0 on any, unless it runs there. It stops with the group. Returns its address.
    pub fn start_proxy(&mut self, port: u16) -> Result<SocketAddr> {
        let layout = &self.layout;
        if let Some((_, address)) = layout.proxy().filter(|(_, address)| port == 0 || address.port() == port)
        {
            return Ok(address);
        }
        layout.stop_proxy();
        let (_guard, log) = (lock_starts(), layout.proxy_dir().join("log"));
        fs::create_dir_all(layout.proxy_dir())?;
        fs::write(&log, "")?;
        let child = process::log_to(&mut layout.proxy_command(port)?, &log)?.spawn()?;
        let process = Identity::of(child.id() as i32);
        self.children.push(child);
        let mut address: Option<SocketAddr> = None;
        let started = within(TIMEOUT, "the start of the proxy", || {
            let text = fs::read_to_string(&log)?;
            address =
                text.split_once("listening on ").and_then(|(_, rest)| rest.split_once('\n')?.0.parse().ok());
            Ok(address.is_some() || !process.is_some_and(|process| process.alive()))
        });
        let stored = started.and_then(|()| {
            let (process, address) = process
                .zip(address)
                .with_context(|| format!("the proxy has stopped:\n{}", process::log_tail(&log, 4)))?;
            fs::write(
                layout.proxy_dir().join(FILE),
                serde_json::to_vec(&Stored { process, port: address.port() })?,
            )?;
            Ok(address)
        });
        // No later command would find the process.
        stored.inspect_err(|_| process.iter().for_each(Identity::kill))
    }
}
