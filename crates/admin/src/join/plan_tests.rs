use super::super::scene::Scene;
use tanist_observation::{History, Position};

use super::*;

fn at(host: u8) -> Endpoint {
    Endpoint::new(&format!("10.0.0.{host}"), 6379)
}

fn node(host: u8, follows: Option<u8>, has_data: bool) -> (Endpoint, NodeState) {
    (at(host), NodeState { follows: follows.map(at), has_data, ..NodeState::default() })
}

#[test]
fn node_that_was_promoted_manually_is_not_replaced_by_an_empty_one() {
    let (address, mut survivor) = node(2, None, true);
    survivor.log.end.offset += 1;
    let refusal = require_fit_primary("g", &NodeState::default(), &[(address, survivor)], None).unwrap_err();
    assert!(refusal.to_string().contains("10.0.0.2:6379 is a primary with writes"), "{refusal}");
}

#[test]
fn replica_with_the_most_writes_is_recommended() {
    let nodes =
        [with_log(2, Some(1), "a", 100), with_log(3, Some(1), "a", 200), with_log(4, Some(1), "a", 50)];
    let refusal = require_fit_primary("g", &NodeState::default(), &nodes, None).unwrap_err();
    assert!(refusal.to_string().contains("to 10.0.0.3:6379"), "{refusal}");
}

#[test]
fn running_group_keeps_its_name() {
    let choice = |given, groups: &[(&str, u8)]| {
        let group = |(name, host): &(&str, u8)| -> Monitored {
            Monitored { name: (*name).to_owned(), ..super::super::scene::view(&host.to_string(), &[]) }
        };
        let groups: Vec<Monitored> = groups.iter().map(group).collect();
        name(given, &[at(1), at(2)], &[node(2, Some(7), true)], &groups).unwrap_or_else(|e| e.to_string())
    };
    assert_eq!(choice(None, &[]), "mymaster");
    assert_eq!(choice(None, &[("shop", 2), ("mymaster", 9)]), "shop");
    assert_eq!(choice(None, &[("shop", 7)]), "shop", "the primary is not in the list");
    assert_eq!(choice(Some("new"), &[("shop", 9)]), "new");
    assert!(choice(Some("new"), &[("shop", 2)]).contains("already form the group shop"));
    assert!(choice(None, &[("shop", 9)]).contains("--name"));
}

#[test]
fn nodes_without_sentinels_keep_their_primary() {
    let primary = |nodes: &[_]| primary_without_sentinels(&[at(1), at(2), at(3)], nodes).ok();
    assert_eq!(primary(&[node(3, None, false)]), Some(at(1)));
    assert_eq!(primary(&[node(1, None, false), node(2, None, true)]), Some(at(2)));
    assert_eq!(primary(&[node(1, None, true), node(2, None, true)]), Some(at(1)));
    assert_eq!(primary(&[node(1, None, false), node(2, Some(3), true)]), Some(at(3)));
    assert_eq!(primary(&[node(1, None, false), node(2, None, true), node(3, None, true)]), None);
}

fn with_log(host: u8, follows: Option<u8>, id: &str, offset: u64) -> (Endpoint, NodeState) {
    let log = History { end: Position { id: id.into(), offset }, ..History::default() };
    (at(host), NodeState { log, ..node(host, follows, true).1 })
}

#[test]
fn node_without_the_writes_of_the_replicas_does_not_replace_the_primary() {
    let nodes = [with_log(2, Some(1), "a", 100)];
    let access = Access { sentinel: "10.0.0.2:26379".into(), ..Access::default() };
    let error = require_fit_primary("g", &NodeState::default(), &nodes, Some(&access)).unwrap_err();
    assert!(
        error.to_string().contains("`tanist failover --allow-lost-writes --sentinel 10.0.0.2:26379`"),
        "{error}"
    );
    let is_fit = |id, offset, (previous, end): (&str, u64)| {
        let mut own = with_log(1, None, id, offset).1;
        own.log.previous_end = Some(Position { id: previous.into(), offset: end });
        require_fit_primary("g", &own, &nodes, None).is_ok()
    };
    assert!(is_fit("a", 100, ("", 0)) && is_fit("b", 500, ("a", 100)));
    assert!(!is_fit("b", 500, ("", 0)), "it has other keys");
    assert!(!is_fit("a", 99, ("", 0)) && !is_fit("b", 500, ("a", 99)), "it has an old snapshot");
    assert!(require_fit_primary("g", &NodeState::default(), &[node(2, Some(1), false)], None).is_ok());
}

/// Plans for a listed host. The ports are closed, and all hosts of the list are loopback addresses.
fn plan(own: &NodeState, this: usize, mut survey: Survey) -> Result<Plan> {
    let group = Group::read(&|name| (name == "TANIST_NODES").then(|| "127.0.0.1:1 127.0.0.2:1".into()))?;
    let (this, login) = (&group.topology.nodes[this], Login { user: None, password: String::new() });
    Plan::new(&group, this, own, &mut survey, &login, &Access::default())
}

fn unreachable(host: &str) -> Vec<(Endpoint, String)> {
    vec![(Endpoint::new(host, 1), "cannot be reached".into())]
}

#[test]
fn no_group_begins_while_a_host_cannot_be_reached() {
    let new = NodeState::default();
    assert!(!plan(&new, 0, Survey::default()).unwrap().follows());
    for (this, other) in [(0, "127.0.0.2"), (1, "127.0.0.1")] {
        let error =
            plan(&new, this, Survey { unknown: unreachable(other), ..Survey::default() }).unwrap_err();
        assert!(error.to_string().contains("second primary"), "{error}");
    }
    let primary = NodeState { has_replicas: true, ..new };
    assert!(plan(&primary, 0, Survey { unknown: unreachable("127.0.0.2"), ..Survey::default() }).is_ok());
}

#[test]
fn unlisted_primary_that_never_ran_is_replaced() {
    let primary = |has_data, replicas: &str| {
        let mut groups = vec![super::super::scene::view("11", &[&format!("replicas={replicas}")])];
        groups[0].primary.address.port = 1;
        let own =
            NodeState { follows: Some(Endpoint::new("10.0.0.11", 1)), has_data, ..NodeState::default() };
        // The survey has this result already, so nothing connects to the address.
        let survey = Survey { groups, unknown: unreachable("10.0.0.11"), ..Survey::default() };
        plan(&own, 0, survey).unwrap().primary.host
    };
    assert_eq!(primary(false, "0"), "127.0.0.1");
    assert_eq!([primary(true, "0"), primary(false, "2")], ["10.0.0.11"; 2], "it has run and is down");
}

#[test]
fn hosts_decide_between_founding_joining_and_refusing() {
    // See `Scene::of` for the notation. The command runs on the first host of each line.
    let cases = [
        // A first installation, in any order.
        ("1 open", "founds without 10.0.0.2 10.0.0.3"),
        ("2 open", "awaits 1"),
        ("3 open; 2 of=1; view 1", "awaits 1"),
        ("1 open; 2 of=1; view 1", "founds without 10.0.0.3"),
        ("1 open; 2 of=1; 3 of=1; view 1", "founds without "),
        ("2 open; 1; view 1 seen", "joins 1"),
        ("1; own-view 1 seen", "joins 1"),
        // A running group keeps its primary.
        ("1 open; 2 log=a replicas; 3 of=2 log=a; view 2 seen", "joins 2"),
        ("1 open; 2 log=a replicas; 3 of=2 log=a", "joins 2"),
        ("1 open; 2 log=a; 3 log=b; view 2 epoch=1; view 3 epoch=2", "joins 3"),
        ("1 open; 2 log=a; 3; view 2 seen; view 3 epoch=2", "joins 2"),
        ("1 log=a replicas; 2 of=1 log=a; 3 lost; view 1 replicas=2", "joins 1"),
        ("3 open; view 2 replicas=2", "joins 2"),
        (
            "3 log=b replicas; 1 log=a replicas; view 1 replicas=1; own-view 3 replicas=1",
            "two running groups",
        ),
        ("3 log=b; 1 log=a replicas; view 1 replicas=1; own-view 3 epoch=2", "joins 1"),
        // The host of the primary was reinstalled.
        ("1 open; 2 of=1 log=a; view 1 replicas=2", "lacks writes that 10.0.0.2:6379 has"),
        ("1 open; 2 of=1 log=a", "`REPLICAOF NO ONE` to 10.0.0.2"),
        ("1 open; 2 log=a; view 1 replicas=2", "is a primary with writes"),
        ("1 open; view 1 replicas=2", "replicas that may have its data do not reply"),
        ("1 open; own-view 1 replicas=2", "replicas that may have its data do not reply"),
        ("1 open log=b; 2 of=1; view 1 replicas=2", "replicas that may have its data do not reply"),
        (
            "1 open; 2 of=1 log=a; view 1 epoch=2; view 2 epoch=1; own-view 1 epoch=2",
            "when the sentinels agree",
        ),
        ("1 open; 2 of=1 log=a; view 2 epoch=1", "is a replica of this host's"),
        // Only its node has lost its files, or its sentinel is stopped.
        ("1 new; own-view 1 replicas=2", "this host had the primary"),
        ("1 new; stored-view 1 replicas=2", "this host had the primary"),
        ("1 new; 2 of=1; 3 of=1; own-view 1 replicas=2", "founds without "),
        ("1 new; own-view 1 seen", "joins 1"),
        ("1 open; stored-view 3 replicas=2", "joins 3"),
        ("1 open; 2 log=a replicas; view 2 seen; stored-view 3 epoch=9", "joins 2"),
        // A replica would make such a node look like the former primary.
        ("2 open; 1 new; view 1 replicas=2", "10.0.0.1 had the primary"),
        ("2 open; 1 new; 3 of=1 log=a; view 1 replicas=2", "lacks writes that 10.0.0.3:6379 has"),
        ("2 open; 1 new log=a; 3 of=1 log=a; view 1 replicas=3", "joins 1"),
        ("2 open; 1 new; 3 of=1; view 1 replicas=2", "joins 1"),
        ("2 open; 1 new log=a; view 1 seen", "joins 1"),
        (
            "1 log=b replicas; 3 of=1 log=a refuses; view 1 replicas=2",
            "10.0.0.3:6379 has the data of an earlier",
        ),
        // It has the files of the former primary, or has only lost its replicas.
        ("1 open log=a; 2 of=1 log=a; view 1 replicas=2", "joins 1"),
        ("1 log=a; own-view 1 replicas=2", "joins 1"),
        // Other refusals.
        ("1 open; 2 lost", "second primary"),
        ("2 open; 3 lost", "second primary"),
        ("1 of=2 log=a; view 1 seen", "its node is a replica of 10.0.0.2"),
        ("1 open; 2 replicas; 3 replicas", "both primaries"),
        ("2 open; 1 open replicas", "has no password"),
    ];
    let number = |at: &Endpoint| at.host.replace("10.0.0.", "");
    for (text, expected) in cases {
        let result = Scene::of(text).plan().map_or_else(
            |e| e.to_string(),
            |plan| match &plan.origin {
                Origin::Existing => format!("joins {}", number(&plan.primary)),
                Origin::Awaited => format!("awaits {}", number(&plan.primary)),
                Origin::Founded { silent } => format!("founds without {}", silent.join(" ")),
            },
        );
        assert!(result.contains(expected), "{text}: {result}");
    }
}

#[test]
fn new_group_is_a_warning_only_while_hosts_are_silent() {
    let warning = |text| Scene::of(text).plan().unwrap().founding_warning();
    assert!(
        warning("1 open; 2 of=1")
            .unwrap()
            .contains("NEW group mymaster, because no node replies on 10.0.0.3.")
    );
    assert_eq!(["1 open; 2 of=1; 3 of=1", "2 open", "1 replicas"].map(warning), [None, None, None]);
}
