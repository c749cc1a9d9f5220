//! Protects and configures the sentinel of this host.

use anyhow::{Context, Result};
use tanist_advice::changes::arrival::{Hosts, Plan};
use tanist_client::{Client, Value, items, sentinels};
use tanist_config::SILENT_AFTER_MS;
use tanist_observation::{Fields, Monitored, SentinelInfo};
use tanist_protocol::{ANONYMOUS_USER, DISCOVERY_COMMANDS};
use tanist_topology::{Configuration, DEFAULT_NAME, Endpoint, Kind, majority};

use super::login::{Login, Logins};
use super::members::{self, Members, OtherSentinel};
use super::node::{has_other_source, is_of_neighbour};
use super::service::Service;
use super::settings::{set_user, surplus_users};
use super::warn;
use crate::exclusions::Exclusions;
use crate::host;
use crate::output::{print_result, print_stderr};
use crate::sentinel_file::{PATH, SentinelFile};

/// Settings of a group that a new sentinel copies from another one.
const COPIED: [&str; 7] = [
    "down-after-milliseconds",
    "silent-after-milliseconds",
    "failover-timeout",
    "parallel-syncs",
    "fast-crash-detection",
    "pick-policy",
    "stale-view-timeout",
];

/// The sentinel of this host, before the first change.
pub(super) struct LocalSentinel {
    service: Service,
    /// Differences from the other sentinels that remain.
    warnings: Vec<String>,
    /// The other sentinels of the group.
    others: Vec<OtherSentinel>,
}

/// The sentinel of this host, running and protected.
pub(super) struct Started {
    client: Client,
    /// The description of the group by the example in the packages, with the operator's changes.
    example: Fields,
    others: Vec<OtherSentinel>,
}

impl LocalSentinel {
    /// Takes what the sentinel copies from the other hosts.
    pub(super) fn prepare(
        mut service: Service,
        plan: &Plan,
        listed: &[Endpoint],
        members: &mut Members,
    ) -> Result<LocalSentinel> {
        let mut others = std::mem::take(&mut members.sentinels);
        service.separate_from(&mut others)?;
        others.retain(|other| other.group(&plan.name).is_some());
        // The first one is copied, so it must not be on a host that has a group of its own.
        others.sort_by_key(|other| !other.names_primary_of(plan));
        let is_listed = |at: &&Endpoint| listed.iter().any(|node| host::is_same(&node.host, &at.host));
        let mut ports = others.iter().map(|other| &other.address).filter(is_listed).map(|at| at.port);
        let port = ports.next().filter(|first| ports.all(|port| port == *first));
        let warnings = others.first_mut().map_or(Ok(Vec::new()), |model| service.copy(model, port))?;
        Ok(LocalSentinel { service, warnings, others })
    }

    /// Starts the service, sets the password, and removes the example, a mistyped primary, or a former group of the node.
    pub(super) fn start(mut self, plan: &Plan, logins: &Logins) -> Result<Started> {
        let mut own = self.service.start(logins)?;
        self.warnings.iter().for_each(warn);
        protect(&mut own, &mut self.others, logins)?;
        let mut example = Fields::new();
        for group in sentinels::groups(&mut own.client)? {
            let name = group.name.as_str();
            let is_own_node =
                [plan.this.port, Kind::Node.default_port()].contains(&group.primary.address.port);
            let is_example = crate::sentinel_file::is_example(&group)
                && (name == plan.name || name == DEFAULT_NAME && is_own_node);
            let is_mistyped =
                name == plan.name && group.is_unconfirmed() && !members::has_primary(&group, &plan.primary);
            if is_example || is_mistyped || name == plan.name && plan.replaces_own_group {
                sentinels::remove(&mut own.client, name)?;
                example = group.settings;
            } else if name != plan.name && is_former_group(&mut own.client, &group, plan, &self.others)? {
                sentinels::remove(&mut own.client, name)?;
                print_result(format_args!(
                    "the sentinel of this host no longer monitors its former group {name}"
                ))?;
            }
        }
        Ok(Started { client: own.client, example, others: self.others })
    }
}

/// Whether a group lists the node of this host, and is not a second name of the one that it joins. The sentinel would direct
/// that node without the votes of the others.
fn is_former_group(
    own: &mut Client,
    group: &Monitored,
    plan: &Plan,
    others: &[OtherSentinel],
) -> Result<bool> {
    let has_primary = |group: &Monitored| members::has_primary(group, &plan.primary);
    let is_second_name = has_primary(group) && group.other_sentinels > 0
        || others.iter().filter_map(|other| other.group(&group.name)).any(has_primary);
    let is_this = |at: &Endpoint| at.port == plan.this.port && host::is_local(&at.host);
    Ok(!is_second_name && sentinels::nodes(own, group)?.iter().any(is_this))
}

/// Makes the password necessary for changes. Clients and sentinels that have used the group before keep working.
fn protect(own: &mut OtherSentinel, others: &mut [OtherSentinel], logins: &Logins) -> Result<()> {
    let (login, password) = (&logins.sentinel, logins.sentinel.password.as_str());
    let is_public = match others.first() {
        Some(model) => model.is_public,
        None => !logins.is_separate && own.is_public,
    };
    // The user `default` is copied if the command logs in as another one, because it may be switched off.
    let copies_default = login.user.is_some() && others.first().is_some_and(|model| !model.is_open);
    let client = &mut own.client;
    let mut for_peers = login.clone();
    let mut users = Value::Array(Vec::new());
    if let Some(model) = others.first_mut() {
        // Sentinels before Redis 6.2 have neither command.
        users = model.client.call(&["ACL", "LIST"])?;
        if let Some(user) = sentinels::setting(&mut model.client, "sentinel-user")? {
            let password = sentinels::setting(&mut model.client, "sentinel-pass")?.unwrap_or_default();
            for_peers = Login { user: Some(user), password };
        }
    }
    if is_public {
        let rules: Vec<Vec<u8>> = ["on", "nopass", "&*"]
            .map(str::to_owned)
            .into_iter()
            .chain(DISCOVERY_COMMANDS.map(|name| format!("+{name}")))
            .map(Into::into)
            .collect();
        set_user(client, ANONYMOUS_USER.as_bytes(), &rules, &[])?;
    } else {
        client.request(&["ACL", "DELUSER", ANONYMOUS_USER])?;
    }
    let needs_password = own.is_open || login.user.is_none() && login.send(client).is_err();
    if needs_password {
        client.request(&["ACL", "SETUSER", "default", "resetpass", &format!(">{password}")])?;
    }
    login.establish(client)?;
    if needs_password {
        // Connections from before the password would stay logged in.
        client.request(&["CLIENT", "KILL", "USER", "default", "SKIPME", "yes"])?;
    }
    for line in items(&users).iter().filter_map(Value::as_bytes) {
        let words: Vec<Vec<u8>> = line.split(|byte| *byte == b' ').skip(1).map(<[u8]>::to_vec).collect();
        if let Some((name, rules)) =
            words.split_first().filter(|(name, _)| copies_default || *name != b"default")
            && let Err(e) = set_user(client, name, rules, &[])
        {
            warn(format_args!(
                "the sentinels' user '{}' was not copied: {e:#}",
                String::from_utf8_lossy(name)
            ));
        }
    }
    if !items(&users).is_empty() {
        let surplus = surplus_users(&client.request(&["ACL", "LIST"])?, &users);
        for name in
            surplus.iter().filter(|name| *name != ANONYMOUS_USER && Some(*name) != login.user.as_ref())
        {
            warn(format_args!(
                "this sentinel has the user '{name}', which the others lack. If it must not log in, send `ACL DELUSER {name}` \
                 to this sentinel"
            ));
        }
    }
    if for_peers.user.is_some() || sentinels::setting(client, "sentinel-user")?.is_none() {
        let (user, password) = (for_peers.user.unwrap_or_default(), for_peers.password);
        client.request(&["SENTINEL", "CONFIG", "SET", "sentinel-user", &user, "sentinel-pass", &password])?;
    }
    // Only a sentinel with an ACL file needs and accepts this.
    client.call(&["ACL", "SAVE"])?;
    others.iter_mut().filter(|other| other.is_open).try_for_each(|other| share_password(other, password))
}

/// Removes the timeouts if they are the defaults of their sentinel. As choices, they would turn the heartbeats off or fix them.
fn drop_default_timeouts(settings: &mut Fields, is_foreign: bool) {
    let has = |name: &str, value: &str| settings.get(name).is_some_and(|own| own == value);
    if has("down-after-milliseconds", "30000")
        && (is_foreign || has("silent-after-milliseconds", &SILENT_AFTER_MS.to_string()))
    {
        settings.remove("down-after-milliseconds");
        settings.remove("silent-after-milliseconds");
    }
}

/// Returns the quorum for a group of `sentinels` that gets one more, if it changes. A majority stays a majority; any other
/// quorum is the operator's choice.
fn raised_quorum(quorum: usize, sentinels: usize) -> Option<usize> {
    (quorum == majority(sentinels) && quorum < majority(sentinels + 1)).then_some(quorum + 1)
}

fn set_quorum<'a>(
    others: impl Iterator<Item = &'a mut OtherSentinel>,
    name: &str,
    quorum: usize,
) -> Result<()> {
    let mut config = Configuration::new(Kind::Sentinel, name);
    config.set_for_group("quorum", quorum.to_string());
    for other in others {
        if let Err(e) = other.client.configure(&config) {
            warn(format_args!("the sentinel {} keeps its quorum: {e}", other.address));
        }
    }
    Ok(print_result(format_args!("the quorum of the sentinels is {quorum} now"))?)
}

/// Lets a sentinel without a password log in to ours, so that the two can vote together.
fn share_password(other: &mut OtherSentinel, password: &str) -> Result<()> {
    let address = &other.address;
    if sentinels::setting(&mut other.client, "sentinel-pass")?.is_none()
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
    /// Makes the sentinel monitor the group, and reject the same removed hosts as the others.
    pub(super) fn monitor(&mut self, plan: &Plan, login: &Login) -> Result<()> {
        let name = plan.name.as_str();

        let mut members: Vec<_> =
            self.others.iter_mut().filter(|other| other.names_primary_of(plan)).collect();
        let mut all = Exclusions::of(members.iter().filter_map(|other| other.group(name)));
        let id = self.client.request(&["SENTINEL", "MYID"])?.as_str().unwrap_or_default().to_owned();
        if all.contains(&id) {
            // This host was removed. The others may accept its sentinel once that has lost its old list of the group.
            // It may have none. The next commands report a broken connection.
            let _ = sentinels::remove(&mut self.client, name);
            all = all.without(&id);
            for other in &mut members {
                let description = other.group(name).cloned().unwrap_or_default();
                all.assign(&mut other.client, &description).with_context(|| {
                    format!("the sentinel {} still excludes the one of this host", other.address)
                })?;
            }
        }
        self.add_group(plan, login)?;
        if all != Exclusions::default() {
            let description = sentinels::group(&mut self.client, name)?;
            if let Err(e) = all.assign(&mut self.client, &description) {
                warn(format_args!("this sentinel would accept those of removed hosts: {e}"));
            }
        }
        Ok(())
    }

    /// Adds the group to the sentinel, unless it has it already.
    fn add_group(&mut self, plan: &Plan, login: &Login) -> Result<()> {
        let name = plan.name.as_str();
        let (user, password) = (login.user.as_deref().unwrap_or_default(), login.password.as_str());
        let new = || Configuration::new(Kind::Sentinel, name);
        let own = sentinels::groups(&mut self.client)?.into_iter().find(|group| group.name == name);
        // The login comes last, so a group that lacks it and has reached no node is that of an interrupted command.
        let users = SentinelInfo::read(&self.client.info("default")?)?.users;
        let lacks_login = users.get(name).is_some_and(String::is_empty);
        if own.as_ref().is_none_or(|own| own.is_unconfirmed() && lacks_login) {
            self.announce(plan)?;
            let model = self.others.first().and_then(|model| model.group(name)).cloned();
            let count = self.others.len().max(model.as_ref().map_or(1, Monitored::sentinels));
            let is_new = !self.others.iter_mut().any(|other| other.lists_this_host(name));
            let usual = model.as_ref().map(|model| model.quorum);
            let raised = usual.and_then(|quorum| raised_quorum(quorum, count)).filter(|_| is_new);
            let quorum = raised.or(usual).unwrap_or(majority(plan.hosts));
            if own.is_none() {
                self.client.configure(new().monitor(&plan.primary, quorum)).context("SENTINEL MONITOR")?;
            }
            let mut settings = std::mem::take(&mut self.example);
            // The sentinels of an existing group show this setting only if they have it.
            let is_foreign = self
                .others
                .first_mut()
                .is_some_and(|model| model.client.process().is_ok_and(|own| !own.is_this_program()));
            if let Some(model) = model {
                settings.remove("silent-after-milliseconds");
                settings.extend(model.settings);
            }
            drop_default_timeouts(&mut settings, is_foreign);
            let mut config = new();
            for (option, value) in COPIED.iter().filter_map(|option| settings.get_key_value(*option)) {
                config.set_for_group(option, value);
            }
            self.client.configure(config.node_login(user, password)).context("SENTINEL SET")?;
            for script in ["notification-script", "client-reconfig-script"] {
                if let Some(path) = settings.get(script) {
                    print_stderr(format_args!(
                        "warning: scripts are not copied; add `sentinel {script} {name} {path}` to the sentinel's configuration"
                    ));
                }
            }
            if let Some(quorum) = raised {
                set_quorum(self.others.iter_mut(), name, quorum)?;
            }
            self.report_omissions(name);
            return Ok(());
        }
        // An interrupted command may have given only some sentinels the quorum of the larger group.
        let (count, quorum) = (self.others.len(), own.map_or(0, |own| own.quorum));
        let is_behind = |other: &&mut OtherSentinel| {
            other.group(name).is_some_and(|group| raised_quorum(group.quorum, count) == Some(quorum))
        };
        let behind = Vec::from_iter(self.others.iter_mut().filter(is_behind));
        if !behind.is_empty() {
            set_quorum(behind.into_iter(), name, quorum)?;
        }
        if sentinels::setting(&mut self.client, "announce-ip")?.is_some_and(|ip| is_of_neighbour(plan, &ip)) {
            self.client.configure(new().announce(&plan.this.host, None))?;
        }
        // The password of the command is not that of a user which the operator has given the sentinel.
        if login.user.is_none() && SentinelFile::read()?.is_some_and(|file| file.has_node_user(name)) {
            return Ok(());
        }
        Ok(self.client.configure(new().node_login(user, password))?)
    }

    /// Names the replicas of a primary that is down to the sentinel, which could only find them through that primary. It finds
    /// the other sentinels through them, and points the node of this host to the next primary.
    pub(super) fn learn_replicas(&mut self, plan: &Plan, hosts: &Hosts) -> Result<()> {
        let members = self.others.iter_mut().filter(|other| other.names_primary_of(plan));
        let lists = members.map(|other| sentinels::addresses(&mut other.client, "REPLICAS", &plan.name));
        let listed = lists.flatten().flatten();
        let found = hosts.replicas_of(&plan.primary);
        let mut known = vec![plan.primary.clone()];
        for replica in listed.chain(found.map(|(at, _)| at.clone())).chain([plan.this.clone()]) {
            // Alone, the node of this host would be the best one for `ACCEPT-LOSS` although it has no data.
            let is_alone = known.len() == 1 && replica == plan.this;
            if !is_alone && !known.iter().any(|other| host::is_same_member(other, &replica)) {
                known.push(replica);
            }
        }
        if known.len() == 1 {
            warn(
                "the primary is down, and no other replica was found. Repeat this command when the group has a primary",
            );
        }
        for Endpoint { host, port } in &known[1..] {
            let learn = ["SENTINEL", "LEARN", &plan.name, host, &port.to_string()];
            self.client.request(&learn).with_context(|| format!("the sentinel cannot monitor {host}"))?;
        }
        Ok(())
    }

    /// Warns about the groups and settings of a replaced sentinel. Its groups are not copied, because sentinels do not reveal
    /// the passwords for them.
    fn report_omissions(&mut self, name: &str) {
        let file = SentinelFile::read().ok().flatten();
        if let Some((former, lines)) = file.and_then(|file| file.left_behind(name)) {
            if !lines.is_empty() {
                warn(format_args!(
                    "these lines of {former} were not copied: `{}`. If you need them, stop the sentinel, add them to {PATH} \
                     with all other lines of the groups that they name, and start it again",
                    lines.join("`, `")
                ));
            }
            return;
        }
        let own = sentinels::groups(&mut self.client).unwrap_or_default();
        let Some(model) = self.others.iter_mut().max_by_key(|other| other.groups.len()) else { return };
        for group in model.groups.clone() {
            let (Monitored { name, quorum, .. }, Endpoint { host: ip, port }) =
                (&group, &group.primary.address);
            if own.iter().all(|own| own.name != *name) && model.lists_this_host(name) {
                warn(format_args!(
                    "the group {name} has lost its sentinel on this host. Stop the new one, add `sentinel monitor {name} {ip} \
                     {port} {quorum}` and the other lines of that group to its configuration, and start it again"
                ));
            }
        }
    }

    /// Uses host names if the list or the other sentinels do.
    fn announce(&mut self, plan: &Plan) -> Result<()> {
        let mut is_usual = |name| -> Result<bool> {
            let value = self
                .others
                .first_mut()
                .map(|model| sentinels::setting(&mut model.client, name))
                .transpose()?;
            Ok(value.flatten().as_deref() == Some("yes"))
        };
        let mut config = Configuration::new(Kind::Sentinel, &plan.name);
        if plan.uses_names || is_usual("resolve-hostnames")? {
            config.resolve_names();
        }
        let is_name = plan.primary.host.parse::<std::net::IpAddr>().is_err();
        if is_name || is_usual("announce-hostnames")? {
            config.announce_names().announce(&plan.this.host, None);
        } else if has_other_source(plan) {
            config.announce(&plan.this.host, None);
        }
        Ok(self.client.configure(&config)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quorum_of_a_majority_grows_with_the_group() {
        let raised =
            [(1, 1), (2, 2), (2, 3), (3, 4)].map(|(quorum, sentinels)| raised_quorum(quorum, sentinels));
        assert_eq!(raised, [Some(2), None, Some(3), None]);
        assert_eq!([raised_quorum(1, 3), raised_quorum(2, 1), raised_quorum(0, 1)], [None; 3]);
    }
}
