//! Requests to a sentinel that several commands share: the login, its lists, and the choice of a group.

use std::io::{self, ErrorKind};

use anyhow::{Result, bail};
use tanist_observation::{Fields, Listing, Missing, Monitored};
use tanist_topology::{Endpoint, Kind};

use crate::account::Account;
use crate::client::{Client, Login, Value, fields, items, text};
use crate::host;
use crate::sentinel_file::SentinelFile;

/// How the password of the sentinels is given, as the end of an error.
pub(crate) const PASSWORD_HINT: &str =
    "Set TANIST_SENTINEL_PASSWORD, or REDISCLI_AUTH if the nodes have the same password";

/// Continues [`PASSWORD_HINT`] in a command that can log in as a named user.
pub(crate) const USER_HINT: &str = "; for a named user, add --sentinel-user";

/// The sentinel of this host that a command prefers if two of them run.
#[derive(Clone, Copy, Debug)]
pub(crate) enum OwnSentinel {
    /// The one in the configuration file of the package.
    Packaged,
    /// The one on the default port.
    OnDefaultPort,
}

impl OwnSentinel {
    /// Returns the address of the one that runs. If none does, that is the address in the file.
    pub(crate) fn find(self) -> Endpoint {
        let default = Endpoint::new("127.0.0.1", Kind::Sentinel.default_port());
        let packaged = SentinelFile::read().ok().flatten().and_then(|file| file.address().ok());
        self.choose(default, packaged, |sentinel| sentinel.login(None).is_ok())
    }

    fn choose(
        self,
        default: Endpoint,
        packaged: Option<Endpoint>,
        runs: impl Fn(&Endpoint) -> bool,
    ) -> Endpoint {
        match (packaged.filter(|packaged| *packaged != default), self) {
            (Some(packaged), OwnSentinel::Packaged) if runs(&packaged) => packaged,
            (Some(packaged), _) if !runs(&default) => packaged,
            _ => default,
        }
    }
}

/// Logs in. If the sentinel rejects the password but lists its groups without one, the connection is used as it is.
/// Returns whether the password was accepted.
pub(crate) fn log_in(sentinel: &mut Client, account: &Account) -> io::Result<bool> {
    match account.log_in(sentinel) {
        Err(e) if e.kind() == ErrorKind::PermissionDenied => groups(sentinel).map(|_| false).map_err(|_| e),
        result => result.map(|()| true),
    }
}

fn list<T>(reply: &Value, read: fn(&Fields) -> Result<T, Missing>) -> io::Result<Vec<T>> {
    items(reply).iter().map(|item| Ok(read(&fields(item))?)).collect()
}

/// Returns all groups of a sentinel.
pub(crate) fn groups(sentinel: &mut Client) -> io::Result<Vec<Monitored>> {
    list(&sentinel.request(&["SENTINEL", "MASTERS"])?, Monitored::read)
}

/// Returns the group with this name.
pub(crate) fn group(sentinel: &mut Client, name: &str) -> io::Result<Monitored> {
    Ok(Monitored::read(&fields(&sentinel.request(&["SENTINEL", "MASTER", name])?))?)
}

/// Returns the `REPLICAS` or the other `SENTINELS` of a group.
pub fn members(sentinel: &mut Client, kind: &str, group: &str) -> io::Result<Vec<Listing>> {
    list(&sentinel.request(&["SENTINEL", kind, group])?, Listing::read)
}

/// Like [`members`], but returns only their addresses.
pub(crate) fn addresses(sentinel: &mut Client, kind: &str, group: &str) -> io::Result<Vec<Endpoint>> {
    Ok(members(sentinel, kind, group)?.into_iter().map(|member| member.address).collect())
}

/// Returns a setting of the sentinel itself, unless it is empty or not reported.
pub(crate) fn setting(sentinel: &mut Client, name: &str) -> io::Result<Option<String>> {
    Ok(fields(&sentinel.call(&["SENTINEL", "CONFIG", "GET", name])?)
        .remove(name)
        .filter(|value| !value.is_empty()))
}

/// Returns the id under which other sentinels list this one. Those before Redis 6.2 do not report it.
pub(crate) fn id(sentinel: &mut Client) -> Option<String> {
    text(&sentinel.request(&["SENTINEL", "MYID"]).ok()?)
}

/// Returns the address in a reply to `SENTINEL GET-MASTER-ADDR-BY-NAME`.
pub(crate) fn named(reply: &Value) -> Option<Endpoint> {
    let [host, port] = items(reply) else { return None };
    Some(Endpoint { host: text(host)?, port: text(port)?.parse().ok()? })
}

/// Returns the name of the group to use: the given one, else the sentinel's only group, else the first one that is
/// `preferred`. The error continues a sentence about the sentinel.
pub(crate) fn choose(
    groups: &[Monitored],
    name: Option<&str>,
    preferred: impl Fn(&Monitored) -> bool,
) -> Result<String> {
    let names: Vec<&str> = groups.iter().map(|group| group.name.as_str()).collect();
    let preferred = groups.iter().find(|group| preferred(group)).map(|group| &group.name);
    Ok(match (name, &names[..], preferred) {
        (Some(name), names, _) if names.contains(&name) => name.to_owned(),
        (Some(name), [], _) => bail!("monitors no group '{name}', and no other one"),
        (Some(name), names, _) => bail!("monitors no group '{name}', but {}", names.join(", ")),
        (None, [only], _) => (*only).to_owned(),
        (None, [], _) => bail!("monitors no group"),
        (None, _, Some(name)) => name.clone(),
        (None, names, None) => bail!("monitors several groups; choose one with --name: {}", names.join(", ")),
    })
}

/// Returns the addresses of the nodes in the description of a group, and of its replicas.
pub(crate) fn nodes(sentinel: &mut Client, group: &Monitored) -> io::Result<Vec<Endpoint>> {
    Ok([vec![group.primary.address.clone()], addresses(sentinel, "REPLICAS", &group.name)?].concat())
}

/// Returns this name of a group, and the others under which the sentinel monitors any of its nodes.
pub(crate) fn names(sentinel: &mut Client, name: &str) -> io::Result<Vec<String>> {
    let (own, others): (Vec<Monitored>, Vec<Monitored>) =
        groups(sentinel)?.into_iter().partition(|group| group.name == name);
    let mut names = vec![name.to_owned()];
    for (own, other) in own.iter().cycle().zip(&others) {
        let (ours, theirs) = (nodes(sentinel, own)?, nodes(sentinel, other)?);
        if ours.iter().any(|node| theirs.iter().any(|other| host::is_same_member(node, other))) {
            names.push(other.name.clone());
        }
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_group_is_chosen_and_wrong_name_is_explained() {
        let choice = |names: &[&str], name| {
            let groups = Vec::from_iter(
                names.iter().map(|name| Monitored { name: (*name).into(), ..Monitored::default() }),
            );
            choose(&groups, name, |group| group.name == "b").unwrap_or_else(|e| e.to_string())
        };
        assert_eq!(choice(&["a"], None), "a");
        assert_eq!(choice(&["a", "b"], None), "b");
        assert_eq!(choice(&["a", "b"], Some("a")), "a");
        assert_eq!(choice(&["a"], Some("x")), "monitors no group 'x', but a");
        assert_eq!(choice(&["a", "c"], None), "monitors several groups; choose one with --name: a, c");
        assert_eq!(choice(&[], None), "monitors no group");
    }

    #[test]
    fn own_sentinel_is_the_one_that_runs_or_else_the_packaged_one() {
        let at = |port| Endpoint::new("127.0.0.1", port);
        let port = |preferred: OwnSentinel, running: &[u16]| {
            preferred.choose(at(1), Some(at(2)), |sentinel| running.contains(&sentinel.port)).port
        };
        let cases: [&[u16]; 4] = [&[], &[1], &[2], &[1, 2]];
        assert_eq!(cases.map(|running| port(OwnSentinel::Packaged, running)), [2, 1, 2, 2]);
        assert_eq!(cases.map(|running| port(OwnSentinel::OnDefaultPort, running)), [2, 1, 2, 1]);
        assert_eq!(OwnSentinel::Packaged.choose(at(1), None, |_| false), at(1));
    }
}
