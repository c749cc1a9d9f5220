//! Requests to a sentinel that several commands share: the login, its lists, and the choice of a group.

use std::io::{self, ErrorKind};

use anyhow::{Result, bail};
use tanist_observation::{Fields, Listing, Missing, Monitored};
use tanist_topology::Endpoint;

use crate::{Account, Client, Value, fields, items, text};

/// How the password of the sentinels is given, as the end of an error.
pub const PASSWORD_HINT: &str =
    "Set TANIST_SENTINEL_PASSWORD, or REDISCLI_AUTH if the nodes have the same password";

/// Continues [`PASSWORD_HINT`] in a command that can log in as a named user.
pub const USER_HINT: &str = "; for a named user, add --sentinel-user";

/// Logs in. If the sentinel rejects the password but lists its groups without one, the connection is used as it is.
/// Returns whether the password was accepted.
pub fn log_in(sentinel: &mut Client, account: &Account) -> io::Result<bool> {
    match account.log_in(sentinel) {
        Err(e) if e.kind() == ErrorKind::PermissionDenied => groups(sentinel).map(|_| false).map_err(|_| e),
        result => result.map(|()| true),
    }
}

fn list<T>(reply: &Value, read: fn(&Fields) -> Result<T, Missing>) -> io::Result<Vec<T>> {
    items(reply).iter().map(|item| Ok(read(&fields(item))?)).collect()
}

/// Returns all groups of a sentinel.
pub fn groups(sentinel: &mut Client) -> io::Result<Vec<Monitored>> {
    list(&sentinel.request(&["SENTINEL", "MASTERS"])?, Monitored::read)
}

/// Returns the group with this name.
pub fn group(sentinel: &mut Client, name: &str) -> io::Result<Monitored> {
    Ok(Monitored::read(&fields(&sentinel.request(&["SENTINEL", "MASTER", name])?))?)
}

/// Returns the `REPLICAS` or the other `SENTINELS` of a group.
pub fn members(sentinel: &mut Client, kind: &str, group: &str) -> io::Result<Vec<Listing>> {
    list(&sentinel.request(&["SENTINEL", kind, group])?, Listing::read)
}

/// Like [`members`], but returns only their addresses.
pub fn addresses(sentinel: &mut Client, kind: &str, group: &str) -> io::Result<Vec<Endpoint>> {
    Ok(members(sentinel, kind, group)?.into_iter().map(|member| member.address).collect())
}

/// Returns a setting of the sentinel itself, unless it is empty or not reported.
pub fn setting(sentinel: &mut Client, name: &str) -> io::Result<Option<String>> {
    Ok(fields(&sentinel.call(&["SENTINEL", "CONFIG", "GET", name])?)
        .remove(name)
        .filter(|value| !value.is_empty()))
}

/// Returns the id under which other sentinels list this one. Those before Redis 6.2 do not report it.
pub fn id(sentinel: &mut Client) -> Option<String> {
    text(&sentinel.request(&["SENTINEL", "MYID"]).ok()?)
}

/// Returns the address in a reply to `SENTINEL GET-MASTER-ADDR-BY-NAME`.
pub fn named(reply: &Value) -> Option<Endpoint> {
    let [host, port] = items(reply) else { return None };
    Some(Endpoint { host: text(host)?, port: text(port)?.parse().ok()? })
}

/// Returns the name of the group to use: the given one, else the sentinel's only group, else the first one that is
/// `preferred`. The error continues a sentence about the sentinel.
pub fn choose(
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
pub fn nodes(sentinel: &mut Client, group: &Monitored) -> io::Result<Vec<Endpoint>> {
    Ok([vec![group.primary.address.clone()], addresses(sentinel, "REPLICAS", &group.name)?].concat())
}

/// Makes a sentinel stop monitoring a group, even if it is a witness that the group needs.
pub fn remove(sentinel: &mut Client, name: &str) -> io::Result<Value> {
    match sentinel.request(&["SENTINEL", "REMOVE", name]) {
        // Other sentinels do not have that option.
        Err(error) if error.to_string().contains(tanist_protocol::NEEDED_WITNESS) => {
            sentinel.request(&["SENTINEL", "REMOVE", name, "FORCE"])
        }
        reply => reply,
    }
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
}
