//! For tests: the members on the hosts 10.0.0.1 to 10.0.0.3, from a line of text.

use tanist_observation::{Info, Position};
use tanist_protocol::{Identity, LinkState, NodeRole, NodeStatus, SyncRefusal};
use tanist_recovery::trust;
use tanist_resp::Value;
use tanist_topology::DEFAULT_NAME;

use super::*;
use crate::Invocation;

pub(super) fn at(host: &str) -> Endpoint {
    Endpoint::new(&format!("10.0.0.{host}"), 6379)
}

fn setting(word: &str) -> (&str, &str) {
    word.split_once('=').unwrap_or((word, ""))
}

fn node(words: &[&str]) -> NodeState {
    let reply = format!(
        "node-id {0} run-id {0} role replica promised-epoch 0 accepted-epoch 0 last-epoch 0 offset 0 voting 1",
        "a".repeat(40)
    );
    let reply = Value::Array(reply.split(' ').map(|word| Value::Bulk(word.into())).collect());
    let (mut info, mut status) = (Info::default(), NodeStatus::parse(&reply).unwrap());
    info.log.end.id = "empty".into();
    let position = |id: &str| Position::parse(id).unwrap_or(Position { id: id.into(), offset: 100 });
    for word in words {
        match setting(word) {
            ("open", _) => {}
            ("new", _) => trust::count_as_blank(&mut status),
            ("refuses", _) => status.sync_refusal = Some(SyncRefusal::Foreign),
            ("conflict", _) => status.sync_refusal = Some(SyncRefusal::Conflict),
            ("group", digit) => {
                status.identity = Identity::parse(&format!("{}:sealed:0.0", digit.repeat(40)))
            }
            ("promised", epoch) => status.promised.epoch.0 = epoch.parse().unwrap(),
            ("redis", version) => info.process.redis_version = Some(version.into()),
            ("idle", _) => info.tanist_role = Some(NodeRole::Idle),
            ("replicas", _) => info.connected_replicas = 1,
            ("unused", _) => info.has_unused_aof = true,
            ("ids", ids) => info.log.starts = ids.split(',').map(position).collect(),
            ("linked", _) => info.link = Some(LinkState::Up),
            ("syncing", _) => info.is_syncing = true,
            (how @ ("of" | "left"), host) => {
                (info.is_replica, info.tanist_role) = (true, Some(NodeRole::Replica));
                info.primary_host = Some(at(host).host);
                info.primary_port = Some(if how == "of" { 6379 } else { 0 });
            }
            ("log", id) => (info.libraries, info.log.end) = (Some(1), position(id)),
            ("after", id) => info.log.previous_end = Some(position(id)),
            _ => panic!("unknown word {word}"),
        }
    }
    NodeState { info, status: Some(status), is_open: words.contains(&"open"), ..NodeState::default() }
}

fn view(primary: &str, words: &[&str]) -> Monitored {
    let mut view = Monitored { name: DEFAULT_NAME.to_owned(), ..Monitored::default() };
    view.primary.address = at(primary);
    for word in words {
        match setting(word) {
            ("name", name) => view.name = name.into(),
            ("seen", _) => view.primary.run_id = Some("id".to_owned()),
            ("replicas", count) => view.replicas = count.parse().unwrap(),
            ("peers", count) => view.other_sentinels = count.parse().unwrap(),
            ("epoch", epoch) => view.epoch = epoch.parse().unwrap(),
            _ => panic!("unknown word {word}"),
        }
    }
    view
}

impl Hosts {
    /// Parses parts that are separated by semicolons. `2 of=1 log=a` is the node on 10.0.0.2, a replica of 10.0.0.1 with data
    /// of the replication id `a`; `2 lost` cannot be reached. The first node is that of this host, and nodes without a part
    /// refuse the connection. `view 1` is another host's sentinel that names 10.0.0.1, and `own-view 1` is this host's.
    /// `stored-view 1` is the file of this host's stopped sentinel.
    pub(super) fn of(text: &str) -> Hosts {
        let parts: Vec<Vec<&str>> = text.split("; ").map(|part| part.split(' ').collect()).collect();
        let absent = ["1", "2", "3"].into_iter().filter(|host| parts.iter().all(|part| part[0] != *host));
        let mut hosts = Hosts {
            listed: ["1", "2", "3"].map(at).into(),
            this: at(parts[0][0]),
            own: node(&parts[0][1..]),
            own_groups: Vec::new(),
            are_stored: text.contains("stored-view"),
            nodes: Vec::new(),
            sentinels: Vec::new(),
            absent: absent.map(|host| (at(host), Absence::new(Cause::Refused, ""))).collect(),
            further: BTreeMap::new(),
            is_same_host: |a, b| a == b,
            is_local: |host| host == "127.0.0.1",
        };
        for part in &parts[1..] {
            match part[..] {
                ["view", primary, ..] => {
                    let state =
                        SentinelState { group: view(primary, &part[2..]), ..SentinelState::default() };
                    hosts.sentinels.push((Endpoint::new("10.0.0.2", 26379), state));
                }
                ["own-view" | "stored-view", primary, ..] => hosts.own_groups.push(view(primary, &part[2..])),
                [host, "lost"] => {
                    hosts.add_node(&at(host), Err(Absence::new(Cause::Silent, "cannot be reached")))
                }
                _ => hosts.add_node(&at(part[0]), Ok(node(&part[1..]))),
            }
        }
        hosts
    }

    pub(super) fn plan(&self) -> Result<Plan, String> {
        let invocation = |at: &Endpoint, _: &str| Invocation {
            member: format!(" --sentinel {at}"),
            ..Invocation::default()
        };
        match Plan::new(self.clone(), None, invocation) {
            Ok((plan, _)) => Ok(plan),
            Err(Halt::Unasked(at)) => Err(format!("asks {at}")),
            Err(Halt::Rejection(rejection)) => Err(rejection.to_string()),
        }
    }
}

#[test]
fn new_node_with_the_files_of_the_primary_copies_the_settings_of_a_replica() {
    for (text, has_model) in [
        ("1 open log=a; 2 of=1 log=a ids=a@0", true),
        // The replica is Redis, and the operator has set the password of the new node.
        ("1 log=a; 2 of=1 log=a", true),
        // The command is repeated, also just after a restart.
        ("1 log=a replicas; 2 of=1 log=a", false),
        ("1 log=a; 2 of=1 log=a ids=a@0", false),
    ] {
        let scene = Hosts::of(&format!("{text}; view 1 replicas=1"));
        assert!(!scene.plan().unwrap().follows());
        assert_eq!(scene.model_for_primary().is_some(), has_model, "{text}");
    }
}

#[test]
fn group_on_other_ports_of_the_listed_hosts_is_joined_only_by_name() {
    let mut scene = Hosts::of("3 open; view 1 replicas=2 seen");
    scene.sentinels[0].1.group.primary.address.port = 6380;
    let error = scene.plan().unwrap_err();
    assert!(error.ends_with("choose the group, or a new one, with --name"), "{error}");
}
