//! Finds and starts the process of this host's sentinel, with the port and the client settings of the group's sentinels.

use std::net::TcpListener;
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_client::sentinels;
use tanist_observation::Monitored;
use tanist_topology::{Endpoint, Kind};

use super::login::Logins;
use super::members::{self, OtherSentinel};
use super::node::require_tanist;
use super::{probe, warn};
use crate::REPLY_TIMEOUT;
use crate::host;
use crate::output::print_result;
use crate::sentinel_file::{Change, PATH, SentinelFile, port_directive};

/// Unit of the Debian package and the release archive.
const UNIT: &str = "tanist-sentinel.service";
/// Time for a started sentinel to listen.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// The default of `maxclients`. A sentinel that reports less may only lack file descriptors.
const MAX_CLIENTS: u32 = 10_000;

/// The sentinel of this host, before the first change.
pub(super) struct Service {
    /// Where it listens after the start.
    pub(super) address: Endpoint,
    file: Option<SentinelFile>,
    running: Option<Running>,
    /// Whether the operator has named the port.
    has_given_port: bool,
    changes: Vec<Change>,
}

struct Running {
    sentinel: OtherSentinel,
    /// The systemd service that runs it.
    unit: Option<String>,
}

impl Running {
    /// Fails unless the sentinel can save its configuration. It would lose its password at its next start.
    fn checked(mut self) -> Result<Running> {
        let saved = self.sentinel.client.request(&["SENTINEL", "FLUSHCONFIG"]);
        saved.context(
            "the sentinel cannot save its configuration; check the owner of its file, and the free space",
        )?;
        Ok(self)
    }
}

fn find(address: &Endpoint, logins: &Logins) -> Result<Option<Running>> {
    let read = || -> Result<Option<OtherSentinel>> {
        let Ok(client) = members::connect(address)? else { return Ok(None) };
        client.set_timeout(Some(REPLY_TIMEOUT))?;
        OtherSentinel::read(address, client, &logins.local(&logins.sentinel)).map(Some)
    };
    let found = read().map_err(|e| members::explain(e, "the sentinel on this host", "REDISCLI_AUTH"))?;
    let Some(mut sentinel) = found else { return Ok(None) };
    require_tanist(&mut sentinel.client, "sentinel")?;
    let unit = sentinel.client.process()?.id.and_then(host::service_of);
    Ok(Some(Running { sentinel, unit }))
}

impl Service {
    /// Looks for the sentinel at its configured port and at the given one.
    pub(super) fn find(port: Option<u16>, logins: &Logins) -> Result<Service> {
        let file = SentinelFile::read()?;
        let default = Endpoint::new("127.0.0.1", port.unwrap_or(Kind::Sentinel.default_port()));
        let address = file.as_ref().map_or(Ok(default), SentinelFile::address)?;
        let wanted = Endpoint::new(&address.host, port.unwrap_or(address.port));
        let mut service = Service {
            running: find(&wanted, logins)?,
            address: wanted,
            file,
            has_given_port: port.is_some(),
            changes: Vec::new(),
        };
        if service.running.is_none() && service.address != address {
            service.running = find(&address, logins)?;
            if !service.can_restart() {
                bail!(
                    "the sentinel on this host listens on port {}; change that in its configuration",
                    address.port
                );
            }
            service.move_to(service.address.port)?;
        }
        if service.running.is_none() && host::systemctl(&["is-active", "--quiet", UNIT]).is_ok() {
            // It may have begun to listen since the first attempt.
            service.running = find(&service.address, logins)?;
            if service.running.is_none() {
                bail!(
                    "the sentinel on this host runs, but does not listen on {address}. Name its port with --sentinel-port"
                );
            }
        }
        Ok(service)
    }

    /// Returns the groups that it monitors now.
    pub(super) fn groups(&self) -> &[Monitored] {
        self.running.as_ref().map_or(&[], |running| &running.sentinel.groups)
    }

    /// Returns the groups in its file if it is stopped. It monitors them again after its start.
    pub(super) fn stored_groups(&self) -> Vec<Monitored> {
        self.file.iter().filter(|_| self.running.is_none()).flat_map(SentinelFile::groups).collect()
    }

    /// Plans a new id if the sentinel of another host has the same one, as after cloning. The group would count both as one.
    pub(super) fn separate_from(&mut self, others: &mut [OtherSentinel]) -> Result<()> {
        let id = match &mut self.running {
            Some(running) => sentinels::id(&mut running.sentinel.client),
            None => self.file.as_ref().and_then(SentinelFile::id),
        };
        for other in others.iter_mut().filter(|other| id.is_some() && !host::is_local(&other.address.host)) {
            if sentinels::id(&mut other.client) != id {
                continue;
            }
            if !self.can_restart() {
                bail!(
                    "the sentinel on this host has the id of the sentinel {}. Stop it, delete the line with myid from its \
                     configuration, and start it again",
                    other.address
                );
            }
            self.changes.push(Change::NewId);
            break;
        }
        Ok(())
    }

    fn can_restart(&self) -> bool {
        self.file.is_some()
            && self.running.as_ref().is_none_or(|running| running.unit.as_deref() == Some(UNIT))
    }

    fn move_to(&mut self, port: u16) -> Result<()> {
        TcpListener::bind((self.address.host.as_str(), port)).with_context(|| {
            format!("the sentinel cannot use port {port}. Stop the program that has it, or choose another one with --sentinel-port")
        })?;
        self.address.port = port;
        self.changes.push(Change::Set(port_directive(), port.to_string()));
        Ok(())
    }

    /// Plans to copy the settings of another sentinel that clients depend on. `port` is that of the sentinels on the other
    /// hosts. Returns a warning for each difference that remains.
    pub(super) fn copy(&mut self, model: &mut OtherSentinel, port: Option<u16>) -> Result<Vec<String>> {
        let Some(own) = self.file.as_ref().map(|file| file.config.clone()) else { return Ok(Vec::new()) };
        let max_clients = model.client.process().ok().and_then(|process| process.max_clients);
        let port = port.filter(|_| !self.has_given_port);
        let theirs = [
            (port_directive(), port.map(|port| port.to_string()), Kind::Sentinel.default_port().to_string()),
            (
                "tls-auth-clients",
                probe::relaxed_client_authentication(&model.address).map(Into::into),
                "yes".into(),
            ),
            (
                "maxclients",
                max_clients.filter(|count| *count > MAX_CLIENTS).map(|count| count.to_string()),
                MAX_CLIENTS.to_string(),
            ),
        ];
        let mut warnings = Vec::new();
        for (name, value, default) in theirs {
            let present = own.get(name).unwrap_or_default();
            let Some(value) = value.filter(|value| *value != present) else { continue };
            if present != default {
                warnings.push(format!("this sentinel keeps its `{name} {present}`; the group has `{value}`"));
            } else if !self.can_restart() || !self.groups().is_empty() {
                warnings.push(format!(
                    "the group's sentinels have `{name} {value}`. Stop this one, set that in its configuration, and start it again"
                ));
            } else if let Some(port) = port.filter(|_| name == port_directive()) {
                self.move_to(port)?;
            } else {
                self.changes.push(Change::Set(name, value));
            }
        }
        Ok(warnings)
    }

    /// Starts and enables the service. If the sentinel turns out to be unusable, the service and its settings are as before.
    pub(super) fn start(mut self, logins: &Logins) -> Result<OtherSentinel> {
        let was_running = self.running.is_some();
        let running = match self.running.take().filter(|_| self.changes.is_empty()) {
            Some(running) => running.checked().context("nothing was changed")?,
            None => {
                self.restart(logins).and_then(Running::checked).map_err(|e| match self.undo(was_running) {
                    Ok(()) => e.context("the sentinel does not start; nothing was changed"),
                    Err(why) => e.context(format!(
                        "the sentinel does not start; check {PATH} and the service ({why:#})"
                    )),
                })?
            }
        };
        let unit =
            running.unit.as_deref().or((!was_running).then_some(UNIT)).context("it is no systemd service");
        if let Err(e) = unit.and_then(|unit| host::systemctl(&["enable", "--quiet", unit])) {
            warn(format_args!("make sure that the sentinel starts with the host: {e:#}"));
        }
        if !self.changes.is_empty() {
            let describe = |change: &Change| match change {
                Change::Set(name, value) => format!("{name} {value}"),
                Change::NewId => "a new id, because another sentinel has the same one".to_owned(),
            };
            let lines: Vec<String> = self.changes.iter().map(describe).collect();
            print_result(format_args!("set in {PATH}: {}", lines.join(", ")))?;
        }
        Ok(running.sentinel)
    }

    fn restart(&self, logins: &Logins) -> Result<Running> {
        host::systemctl(&["stop", UNIT])?;
        SentinelFile::change(&self.changes)?;
        host::systemctl(&["start", UNIT])?;
        let start = Instant::now();
        loop {
            match find(&self.address, logins)? {
                Some(running) => return Ok(running),
                None if start.elapsed() > START_TIMEOUT => bail!("it does not listen on {}", self.address),
                None => sleep(Duration::from_millis(50)),
            }
        }
    }

    fn undo(&self, was_running: bool) -> Result<()> {
        // This fails if there is no such service, and then nothing was started.
        let _ = host::systemctl(&["stop", UNIT]);
        let before = |change: &Change| {
            let Change::Set(name, _) = change else { return None };
            Some(Change::Set(name, self.file.as_ref()?.config.get(name)?))
        };
        SentinelFile::change(&self.changes.iter().filter_map(before).collect::<Vec<_>>())?;
        if was_running { host::systemctl(&["start", UNIT]) } else { Ok(()) }
    }
}
