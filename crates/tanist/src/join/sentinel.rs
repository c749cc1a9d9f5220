//! Starts, protects and configures the sentinel of this host.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use tanist_sentinel::core::ANONYMOUS_USER;

use super::Passwords;
use super::node::{REPLY_TIMEOUT, require_tanist};
use super::plan::Plan;
use super::settings::set_user;
use super::survey::{self, OtherSentinel, Survey};
use crate::client::{Client, Fields, Lookup, Value, fields, items};
use crate::host;
use crate::output::print_stderr;
use crate::sentinels;
use crate::topology::{DEFAULT_NAME, Endpoint, Kind};

/// Unit of the Debian package and the release archive.
const UNIT: &str = "tanist-sentinel";
/// Time for a started sentinel to listen.
const START_TIMEOUT: Duration = Duration::from_secs(10);
/// Settings of a group that a new sentinel copies from another one.
const COPIED: [&str; 6] = [
    "down-after-milliseconds",
    "failover-timeout",
    "parallel-syncs",
    "fast-crash-detection",
    "pick-policy",
    "stale-view-timeout",
];
/// What clients need to find the primary and to follow its changes. `PUBLISH` and the votes can move the primary.
const DISCOVERY: &str = "on nopass &* +ping +info +role +command +client|setname +client|setinfo +client|getname +client|id \
    +subscribe +psubscribe +unsubscribe +punsubscribe +sentinel|get-master-addr-by-name +sentinel|get-primary-addr-by-name \
    +sentinel|masters +sentinel|primaries +sentinel|master +sentinel|primary +sentinel|replicas +sentinel|slaves \
    +sentinel|sentinels +sentinel|ckquorum +sentinel|myid";

/// The sentinel of this host, before the first change.
pub(super) struct LocalSentinel {
    address: Endpoint,
    /// Present if it runs.
    running: Option<OtherSentinel>,
    /// The other sentinels of the group.
    others: Vec<OtherSentinel>,
    /// Whether the nodes report `pick-policy majority`, which earlier sentinels do not list.
    picks_by_majority: bool,
}

/// The sentinel of this host, running and protected.
pub(super) struct Started {
    client: Client,
    /// The description of the group by the example in the packages, with the operator's changes.
    example: Fields,
    others: Vec<OtherSentinel>,
    picks_by_majority: bool,
}

fn find(address: &Endpoint, passwords: &Passwords) -> Result<Option<OtherSentinel>> {
    let read = |password: &str| -> Result<Option<OtherSentinel>> {
        let Some(client) = survey::connect(address)? else { return Ok(None) };
        client.set_timeout(Some(REPLY_TIMEOUT))?;
        OtherSentinel::read(address, client, password).map(Some)
    };
    let mut found = read(&passwords.sentinel);
    for earlier in [Some(&passwords.node), passwords.former.as_ref()].into_iter().flatten() {
        if found.as_ref().is_err_and(survey::is_denied) {
            found = read(earlier);
        }
    }
    let mut found = found.map_err(|e| survey::explain(e, "the sentinel on this host", "REDISCLI_AUTH"))?;
    found.iter_mut().try_for_each(|sentinel| require_tanist(&mut sentinel.client, "sentinel"))?;
    Ok(found)
}

impl LocalSentinel {
    pub(super) fn find(passwords: &Passwords) -> Result<LocalSentinel> {
        let address = Endpoint::new("127.0.0.1", Kind::Sentinel.default_port());
        Ok(LocalSentinel {
            running: find(&address, passwords)?,
            address,
            others: Vec::new(),
            picks_by_majority: false,
        })
    }

    /// Returns the groups that it monitors.
    pub(super) fn groups(&self) -> Vec<Fields> {
        self.running.iter().flat_map(|sentinel| sentinel.groups.clone()).collect()
    }

    /// Takes what the sentinel copies from the other hosts.
    pub(super) fn prepare(&mut self, plan: &Plan, mut survey: Survey) -> Result<()> {
        if let Some(node) = survey.model(plan) {
            let status = fields(&node.client.call(&["TANIST", "STATUS"])?);
            self.picks_by_majority = status.text("majority") == "1" && status.text("quorum-commit") != "1";
        }
        self.others =
            survey.sentinels.into_iter().filter(|other| other.group(&plan.name).is_some()).collect();
        Ok(())
    }

    /// Starts the service, removes the example and sets the password. If the sentinel turns out to be unusable, it is stopped
    /// again.
    pub(super) fn start(mut self, plan: &Plan, passwords: &Passwords) -> Result<Started> {
        let enabled = host::systemctl(&["enable", "--now", "--quiet", UNIT]);
        let mut own = match self.running.take() {
            Some(running) => {
                if let Err(e) = enabled {
                    print_stderr(format_args!(
                        "warning: make sure that the sentinel starts with the host: {e:#}"
                    ));
                }
                running
            }
            None => enabled.and_then(|()| self.await_start(passwords)).map_err(|e| {
                let _ = host::systemctl(&["disable", "--now", "--quiet", UNIT]);
                e.context("the sentinel does not start; nothing was changed")
            })?,
        };
        self.protect(&mut own, passwords)?;
        let mut example = Fields::new();
        for group in sentinels::groups(&mut own.client)?.into_iter().filter(survey::is_example) {
            let name = group.text("name");
            let is_own_node = [usize::from(plan.this.port), Kind::Node.default_port().into()]
                .contains(&group.number("port"));
            if name == plan.name || name == DEFAULT_NAME && is_own_node {
                own.client.request(&["SENTINEL", "REMOVE", name])?;
                example = group;
            }
        }
        Ok(Started {
            client: own.client,
            example,
            others: self.others,
            picks_by_majority: self.picks_by_majority,
        })
    }

    fn await_start(&self, passwords: &Passwords) -> Result<OtherSentinel> {
        let start = Instant::now();
        loop {
            match find(&self.address, passwords)? {
                Some(sentinel) => return Ok(sentinel),
                None if start.elapsed() > START_TIMEOUT => bail!("it does not listen on {}", self.address),
                None => sleep(Duration::from_millis(50)),
            }
        }
    }

    /// Makes the password necessary for changes. Clients and sentinels that have used the group before keep working.
    fn protect(&mut self, own: &mut OtherSentinel, passwords: &Passwords) -> Result<()> {
        let password = passwords.sentinel.as_str();
        let is_public = match self.others.first() {
            Some(model) => model.is_public,
            None => !passwords.is_separate && own.is_public,
        };
        let client = &mut own.client;
        let mut login = (String::new(), password.to_owned());
        let mut users = Value::Array(Vec::new());
        if let Some(model) = self.others.first_mut() {
            // Sentinels before Redis 6.2 have neither command.
            users = model.client.call(&["ACL", "LIST"])?;
            let theirs = fields(&model.client.call(&["SENTINEL", "CONFIG", "GET", "sentinel-*"])?);
            if !theirs.text("sentinel-user").is_empty() {
                login = (theirs.text("sentinel-user").to_owned(), theirs.text("sentinel-pass").to_owned());
            }
        }
        if is_public {
            let rules: Vec<Vec<u8>> = DISCOVERY.split(' ').map(Into::into).collect();
            set_user(client, ANONYMOUS_USER.as_bytes(), &rules, &[])?;
        } else {
            client.request(&["ACL", "DELUSER", ANONYMOUS_USER])?;
        }
        if own.is_open || client.authenticate(Some(password)).is_err() {
            client.request(&["ACL", "SETUSER", "default", "resetpass", &format!(">{password}")])?;
            client.request(&["AUTH", password])?;
            // Connections from before the password would stay logged in.
            client.request(&["CLIENT", "KILL", "USER", "default", "SKIPME", "yes"])?;
        }
        for line in items(&users).iter().filter_map(Value::as_bytes) {
            let words: Vec<Vec<u8>> = line.split(|byte| *byte == b' ').skip(1).map(<[u8]>::to_vec).collect();
            if let Some((name, rules)) = words.split_first().filter(|(name, _)| *name != b"default")
                && let Err(e) = set_user(client, name, rules, &[])
            {
                let name = String::from_utf8_lossy(name);
                print_stderr(format_args!("warning: the sentinels' user '{name}' was not copied: {e:#}"));
            }
        }
        let present = fields(&client.request(&["SENTINEL", "CONFIG", "GET", "sentinel-user"])?);
        if !login.0.is_empty() || present.text("sentinel-user").is_empty() {
            client.request(&[
                "SENTINEL",
                "CONFIG",
                "SET",
                "sentinel-user",
                &login.0,
                "sentinel-pass",
                &login.1,
            ])?;
        }
        // Only a sentinel with an ACL file needs and accepts this.
        client.call(&["ACL", "SAVE"])?;
        self.others
            .iter_mut()
            .filter(|other| other.is_open)
            .try_for_each(|other| share_password(other, password))
    }
}

/// Lets a sentinel without a password log in to ours, so that the two can vote together.
fn share_password(other: &mut OtherSentinel, password: &str) -> Result<()> {
    let address = &other.address;
    let present = fields(&other.client.call(&["SENTINEL", "CONFIG", "GET", "sentinel-pass"])?);
    let has_one = !present.text("sentinel-pass").is_empty();
    if !has_one
        && let Some(why) =
            other.client.call(&["SENTINEL", "CONFIG", "SET", "sentinel-pass", password])?.as_error()
    {
        let why = String::from_utf8_lossy(why);
        print_stderr(format_args!("warning: the sentinel {address} cannot get the vote of this one: {why}"));
    }
    print_stderr(format_args!(
        "warning: anyone can reconfigure the sentinel {address}, which has no password, until `tanist join` has run there"
    ));
    Ok(())
}

impl Started {
    /// Makes the sentinel monitor the group, unless it does already.
    pub(super) fn monitor(&mut self, plan: &Plan, password: &str) -> Result<()> {
        let name = plan.name.as_str();
        let is_member = sentinels::groups(&mut self.client)?.iter().any(|group| group.text("name") == name);
        if !is_member {
            self.announce(plan)?;
            let model = self.others.first().and_then(|model| model.group(name)).cloned().unwrap_or_default();
            let quorum = model.get("quorum").cloned().unwrap_or_else(|| (plan.hosts / 2 + 1).to_string());
            let Endpoint { host, port } = &plan.primary;
            self.client
                .request(&["SENTINEL", "MONITOR", name, host, &port.to_string(), &quorum])
                .context("SENTINEL MONITOR")?;
            let mut settings = std::mem::take(&mut self.example);
            settings
                .extend(self.picks_by_majority.then(|| ("pick-policy".to_owned(), "majority".to_owned())));
            settings.extend(model);
            let mut words = vec!["SENTINEL", "SET", name, "auth-pass", password];
            words
                .extend(COPIED.iter().filter_map(|option| Some([*option, settings.get(*option)?])).flatten());
            self.client.request(&words).context("SENTINEL SET")?;
            for script in ["notification-script", "client-reconfig-script"] {
                if let Some(path) = settings.get(script) {
                    print_stderr(format_args!(
                        "warning: scripts are not copied; add `sentinel {script} {name} {path}` to the sentinel's configuration"
                    ));
                }
            }
            return Ok(());
        }
        // The user is set too, because the password is that of the default user.
        self.client.request(&["SENTINEL", "SET", name, "auth-user", "", "auth-pass", password])?;
        Ok(())
    }

    /// Uses host names if the list or the other sentinels do.
    fn announce(&mut self, plan: &Plan) -> Result<()> {
        let theirs = self
            .others
            .first_mut()
            .map(|model| model.client.call(&["SENTINEL", "CONFIG", "GET", "*-hostnames"]));
        let theirs = theirs.transpose()?.as_ref().map(fields).unwrap_or_default();
        let mut set =
            |name: &str, value: &str| self.client.request(&["SENTINEL", "CONFIG", "SET", name, value]);
        if plan.uses_names || theirs.text("resolve-hostnames") == "yes" {
            set("resolve-hostnames", "yes")?;
        }
        let is_name = plan.primary.host.parse::<std::net::IpAddr>().is_err();
        if is_name || theirs.text("announce-hostnames") == "yes" {
            set("announce-hostnames", "yes")?;
            set("announce-ip", &plan.this.host)?;
        }
        Ok(())
    }
}
