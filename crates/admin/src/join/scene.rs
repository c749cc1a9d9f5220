//! For tests: the result of a survey of the hosts 10.0.0.1 to 10.0.0.3, from a line of text. No such host is contacted.

use std::net::TcpListener;
use std::time::Duration;

use anyhow::Result;
use tanist_observation::{Monitored, Position};
use tanist_topology::{DEFAULT_NAME, Endpoint};

use super::login::Login;
use super::plan::Plan;
use super::survey::{NodeState, OtherNode, Survey};
use crate::client::Client;
use crate::environment::Group;
use crate::suggest::Access;

pub(super) struct Scene {
    this: Endpoint,
    pub(super) own: NodeState,
    pub(super) survey: Survey,
}

fn at(host: &str) -> Endpoint {
    Endpoint::new(&format!("10.0.0.{host}"), 6379)
}

fn setting(word: &str) -> (&str, &str) {
    word.split_once('=').unwrap_or((word, ""))
}

fn node(words: &[&str]) -> NodeState {
    let mut state = NodeState::default();
    state.log.end.id = "empty".into();
    for word in words {
        match setting(word) {
            ("open", _) => state.is_open = true,
            ("new", _) => state.standing = tanist_protocol::Standing::Blank,
            ("refuses", _) => state.objection = Some(tanist_protocol::Objection::Foreign),
            ("conflict", _) => state.objection = Some(tanist_protocol::Objection::Conflict),
            ("group", digit) => {
                state.identity = tanist_protocol::Identity::parse(&format!("{}:sealed:0.0", digit.repeat(40)))
            }
            ("idle", _) => state.is_idle = true,
            ("replicas", _) => state.has_replicas = true,
            ("unused", _) => state.has_unused_file = true,
            ("ids", ids) => state.log.starts = ids.split(',').filter_map(Position::parse).collect(),
            ("linked", _) => state.is_linked = true,
            ("syncing", _) => state.is_syncing = true,
            ("promised", epoch) => state.promised = epoch.parse().unwrap(),
            ("of", host) => state.follows = Some(at(host)),
            ("left", host) => state.detached_from = Some(at(host).host),
            ("log", id) => (state.has_data, state.log.end) = (true, Position { id: id.into(), offset: 100 }),
            ("after", id) => state.log.previous_end = Some(Position { id: id.into(), offset: 100 }),
            _ => panic!("unknown word {word}"),
        }
    }
    state
}

pub(super) fn view(primary: &str, words: &[&str]) -> Monitored {
    let mut view = Monitored { name: DEFAULT_NAME.to_owned(), ..Monitored::default() };
    view.primary.address = at(primary);
    for word in words {
        match setting(word) {
            ("seen", _) => view.primary.run_id = Some("id".to_owned()),
            ("replicas", count) => view.replicas = count.parse().unwrap(),
            ("epoch", epoch) => view.epoch = epoch.parse().unwrap(),
            _ => panic!("unknown word {word}"),
        }
    }
    view
}

impl Scene {
    /// Parses parts that are separated by semicolons. `2 of=1 log=a` is the node on 10.0.0.2, a replica of 10.0.0.1 with data
    /// of the replication id `a`; `2 lost` cannot be reached. The first node is that of this host, and nodes without a part
    /// refuse the connection. `view 1` is another host's sentinel that names 10.0.0.1, and `own-view 1` is this host's.
    /// `stored-view 1` is the file of this host's stopped sentinel, and comes last.
    pub(super) fn of(text: &str) -> Scene {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let parts: Vec<Vec<&str>> = text.split("; ").map(|part| part.split(' ').collect()).collect();
        let mut survey = Survey::default();
        for part in &parts[1..] {
            match part[..] {
                ["view", primary, ..] => survey.groups.push(view(primary, &part[2..])),
                ["own-view", primary, ..] => {
                    survey.groups.push(view(primary, &part[2..]));
                    survey.own_groups.push(view(primary, &part[2..]));
                }
                ["stored-view", primary, ..] => survey.add_stored(vec![view(primary, &part[2..])]),
                [host, "lost"] => survey.unknown.push((at(host), "cannot be reached".into())),
                _ => survey.nodes.push(OtherNode {
                    address: at(part[0]),
                    state: node(&part[1..]),
                    client: Client::connect(listener.local_addr().unwrap(), Duration::from_secs(60)).unwrap(),
                }),
            }
        }
        let absent = ["1", "2", "3"].into_iter().filter(|host| parts.iter().all(|part| part[0] != *host));
        survey.refused = absent.map(at).collect();
        Scene { this: at(parts[0][0]), own: node(&parts[0][1..]), survey }
    }

    pub(super) fn plan(&mut self) -> Result<Plan> {
        let group =
            Group::read(&|name| (name == "TANIST_NODES").then(|| "10.0.0.1 10.0.0.2 10.0.0.3".into()))?;
        let login = Login { user: None, password: String::new() };
        Plan::new(&group, &self.this, &self.own, &mut self.survey, &login, &Access::default())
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
        let mut scene = Scene::of(&format!("{text}; view 1 replicas=1"));
        let plan = scene.plan().unwrap();
        assert_eq!(scene.survey.model_for_primary(&plan, &scene.own).is_some(), has_model, "{text}");
    }
}

#[test]
fn group_on_other_ports_of_the_listed_hosts_is_joined_only_by_name() {
    let mut scene = Scene::of("3 open; view 1 replicas=2 seen");
    scene.survey.groups[0].primary.address.port = 6380;
    let error = scene.plan().err().unwrap().to_string();
    assert!(error.ends_with("choose the group, or a new one, with --name"), "{error}");
}
