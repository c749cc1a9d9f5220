//! Tests whether replicas and sentinels could log in to the nodes, and run their commands there. They keep their connections
//! when a password changes, so a wrong `masterauth` or a missing permission shows only in the next failover.

use std::collections::BTreeMap;
use std::io;

use super::Node;
use crate::account::Account;
use crate::client::{Client, Value, items};
use crate::remote::connect;

/// Commands for `ACL DRYRUN`: the name in an ACL rule, and the number of arguments.
type Commands = &'static [(&'static str, usize)];

const REPLICATION: Commands = &[("psync", 2), ("replconf", 2)];
const FAILOVER: Commands = &[
    ("tanist|status", 0),
    ("tanist|pause", 2),
    ("tanist|fence", 4),
    ("tanist|promote", 7),
    ("tanist|follow", 5),
];
/// For a Redis or Valkey node, a sentinel uses these instead. One denied command cancels the transaction.
const CLASSIC_FAILOVER: Commands =
    &[("multi", 0), ("slaveof", 2), ("config|rewrite", 0), ("client|kill", 2), ("exec", 0)];

/// Why a node would not serve a replica or a sentinel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Rejection {
    Password,
    /// The user lacks permissions. Has the arguments of `ACL SETUSER` that grant them.
    Permissions(String),
}

/// `masteruser` and `masterauth`; empty if they are not set.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Credentials {
    user: Vec<u8>,
    password: Vec<u8>,
}

/// What a node sends to its primary, and what it accepts from its replicas.
#[derive(Clone, Debug, Default)]
pub(super) struct Login {
    /// `None` if the node does not report them.
    credentials: Option<Credentials>,
    /// A certificate can log a replica in, which this process cannot test.
    accepts_certificates: bool,
}

impl Login {
    pub(super) fn read(node: &mut Client) -> io::Result<Login> {
        let mut get = |name: &str| -> io::Result<Option<Vec<u8>>> {
            Ok(match items(&node.call(&["CONFIG", "GET", name])?) {
                [_, Value::Bulk(value)] => Some(value.to_vec()),
                _ => None,
            })
        };
        let credentials = get("masteruser")?.zip(get("masterauth")?);
        Ok(Login {
            credentials: credentials.map(|(user, password)| Credentials { user, password }),
            accepts_certificates: get("tls-auth-clients-user")?.is_some_and(|field| field != b"off"),
        })
    }
}

/// Returns a command that replicas or sentinels need, and that `rename-command` has taken from this node.
pub(super) fn renamed_command(node: &mut Client, is_tanist: bool) -> io::Result<Option<&'static str>> {
    for name in REPLICATION.iter().map(|(name, _)| *name).chain(is_tanist.then_some("tanist")) {
        if matches!(items(&node.call(&["COMMAND", "INFO", name])?), [entry] if items(entry).is_empty()) {
            return Ok(Some(name));
        }
    }
    Ok(None)
}

/// Returns for each node, given by its address, the other nodes that would reject it.
pub(super) fn rejections(nodes: &[(&str, &Login)], account: &Account) -> Vec<BTreeMap<String, Rejection>> {
    // The nodes usually have the same credentials, which are then tested once on each.
    let mut tested = BTreeMap::new();
    let mut all = vec![BTreeMap::new(); nodes.len()];
    for ((own, login), rejecting) in nodes.iter().zip(&mut all) {
        let Some(credentials) = &login.credentials else { continue };
        for (address, other) in nodes {
            if address == own || credentials.password.is_empty() && other.accepts_certificates {
                continue;
            }
            let test = || match credentials {
                _ if rejects(address, credentials) => Some(Rejection::Password),
                Credentials { user, password } if user.is_empty() || password.is_empty() => {
                    denials(address, account, "default", REPLICATION)
                }
                Credentials { user, .. } => {
                    denials(address, account, &String::from_utf8_lossy(user), REPLICATION)
                }
            };
            if let Some(why) = tested.entry((address, credentials)).or_insert_with(test) {
                rejecting.insert((*address).to_owned(), why.clone());
            }
        }
    }
    all
}

/// Returns why a node would reject a Tanist sentinel that logs in as `user`, which is empty without a password. A sentinel
/// tests its password itself.
pub(super) fn sentinel_rejection(node: &Node, user: &str, account: &Account) -> Option<Rejection> {
    let commands = if node.status.is_some() { FAILOVER } else { CLASSIC_FAILOVER };
    match user {
        "" if node.login.accepts_certificates => None,
        "" if rejects(&node.address, &Credentials::default()) => Some(Rejection::Password),
        "" => denials(&node.address, account, "default", commands),
        user => denials(&node.address, account, user, commands),
    }
}

/// Tests the permissions of a user. Finds nothing on a node before Redis 7, or if `account` may not run `ACL DRYRUN`.
fn denials(address: &str, account: &Account, user: &str, commands: Commands) -> Option<Rejection> {
    let mut node = account.connect(address).ok()?;
    let mut rules = String::new();
    for (name, count) in commands {
        let words = ["ACL", "DRYRUN", user].into_iter().chain(name.split('|')).chain(vec!["0"; *count]);
        if let Value::Bulk(_) = node.call(&words.collect::<Vec<_>>()).ok()? {
            rules += &format!(" +{name}");
        }
    }
    (!rules.is_empty()).then(|| Rejection::Permissions(format!("{user}{rules}")))
}

fn rejects(address: &str, Credentials { user, password }: &Credentials) -> bool {
    let command: &[&[u8]] = match (&user[..], &password[..]) {
        (_, []) => &[b"PING"],
        ([], password) => &[b"AUTH", password],
        (user, password) => &[b"AUTH", user, password],
    };
    let reply = connect(address, None).ok().and_then(|mut node| node.call(command).ok());
    let error = reply.as_ref().and_then(Value::as_error).unwrap_or_default();
    ["NOAUTH", "WRONGPASS", "ERR invalid password"].iter().any(|start| error.starts_with(start.as_bytes()))
}
