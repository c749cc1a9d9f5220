//! Requests to a sentinel that several commands share: the login, its lists, and the choice of a group.

use std::io::{self, ErrorKind};

use anyhow::{Result, bail};
use tanist_topology::{Endpoint, Kind};

use crate::account::Account;
use crate::client::{Client, Fields, Login, Lookup, Value, fields, items, text};
use crate::host;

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
        let packaged = crate::join::configured_sentinel();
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

/// Returns the description of each group's primary.
pub(crate) fn groups(sentinel: &mut Client) -> io::Result<Vec<Fields>> {
    Ok(items(&sentinel.request(&["SENTINEL", "MASTERS"])?).iter().map(fields).collect())
}

/// Returns the descriptions of the `REPLICAS` or the other `SENTINELS` of a group.
pub fn members(sentinel: &mut Client, kind: &str, group: &str) -> io::Result<Vec<Fields>> {
    Ok(items(&sentinel.request(&["SENTINEL", kind, group])?).iter().map(fields).collect())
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

/// Returns the address in the description of a member.
pub(crate) fn endpoint(member: &Fields) -> Option<Endpoint> {
    Some(Endpoint::new(member.get("ip")?, member.get("port")?.parse().ok()?))
}

/// Returns whether the description of a member shows that the sentinel reaches it.
pub(crate) fn is_usable(member: &Fields) -> bool {
    !member.text("flags").split(',').any(|flag| ["s_down", "o_down", "disconnected"].contains(&flag))
}

/// Returns the name of the group to use: the given one, else the sentinel's only group, else the first one that is
/// `preferred`. The error continues a sentence about the sentinel.
pub(crate) fn choose(
    groups: &[Fields],
    name: Option<&str>,
    preferred: impl Fn(&Fields) -> bool,
) -> Result<String> {
    let names: Vec<&str> = groups.iter().filter_map(|group| Some(group.get("name")?.as_str())).collect();
    let preferred = groups.iter().find(|group| preferred(group)).and_then(|group| group.get("name"));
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
pub(crate) fn nodes(sentinel: &mut Client, group: &Fields) -> io::Result<Vec<Endpoint>> {
    let replicas = members(sentinel, "REPLICAS", group.text("name"))?;
    Ok([group].into_iter().chain(&replicas).filter_map(endpoint).collect())
}

/// Returns this name of a group, and the others under which the sentinel monitors any of its nodes.
pub(crate) fn names(sentinel: &mut Client, name: &str) -> io::Result<Vec<String>> {
    let (own, others): (Vec<Fields>, Vec<Fields>) =
        groups(sentinel)?.into_iter().partition(|group| group.text("name") == name);
    let mut names = vec![name.to_owned()];
    for (own, other) in own.iter().cycle().zip(&others) {
        let (ours, theirs) = (nodes(sentinel, own)?, nodes(sentinel, other)?);
        if ours.iter().any(|node| theirs.iter().any(|other| host::is_same_member(node, other))) {
            names.push(other.text("name").to_owned());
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
            let groups: Vec<Fields> = names.iter().map(|n| [("name".into(), (*n).into())].into()).collect();
            choose(&groups, name, |group| group["name"] == "b").unwrap_or_else(|e| e.to_string())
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
