//! Tests whether the nodes could log in to each other. A replica keeps its connection when a password changes, so a wrong
//! `masterauth` shows only in the next failover.

use std::collections::BTreeMap;
use std::io;

use crate::client::{Client, Value, items};
use crate::remote::connect;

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

/// Returns for each node, given by its address, the other nodes that would reject it.
pub(super) fn rejections(nodes: &[(&str, &Login)]) -> Vec<Vec<String>> {
    // The nodes usually have the same credentials, which are then tested once on each.
    let mut tested = BTreeMap::new();
    let mut all = vec![Vec::new(); nodes.len()];
    for ((own, login), rejecting) in nodes.iter().zip(&mut all) {
        let Some(credentials) = &login.credentials else { continue };
        for (address, other) in nodes {
            if address == own || credentials.password.is_empty() && other.accepts_certificates {
                continue;
            }
            if *tested.entry((address, credentials)).or_insert_with(|| rejects(address, credentials)) {
                rejecting.push((*address).to_owned());
            }
        }
    }
    all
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
