//! Tests of the survey of a cluster.

use tanist_observation::{ClusterInfo, Fields};
use tanist_protocol::{LinkState, NodeRole};

use super::*;
use crate::Deployment;
use crate::deployment::{Member, Node};
use crate::health::{Disagreement, Health};

const MAP: &str = "a h1:1@2 master - 0 0 1 connected 0-99\nb h2:1@2 slave a 0 0 1 connected\n\
                   c h2:3@4 master - 0 0 2 connected 100-16383\nd h3:1@2 slave c 0 0 2 connected";

#[test]
fn shard_of_three_or_more_needs_a_majority_outside_each_place() {
    let cases: [&[&str]; 4] = [&["a", "b"], &["a", "b", "c"], &["b", "a", "a"], &["a", "b", "c", "c"]];
    assert_eq!(cases.map(crowded_place), [None, None, Some("a"), Some("c")]);
}

/// What a node of the tests reports.
#[derive(Clone)]
struct Reading {
    map: Map,
    summary: ClusterInfo,
    info: Info,
}

impl Reading {
    fn with_files(mut self, files: Files) -> Reading {
        (self.info.has_aof, self.info.has_incomplete_aof) = (true, files == Files::Incomplete);
        self.info.has_failed_append = files == Files::Failing;
        self
    }
}

fn silent<T>() -> Result<T, Absence> {
    Err(Absence::new(Cause::Silent, "it does not reply"))
}

fn refused<T>() -> Result<T, Absence> {
    Err(Absence::new(Cause::Refused, "in any words"))
}

/// Returns what is missing in a cluster with this map, whose node `b` is changed.
fn missing(text: &str, change: impl Fn(Reading) -> Result<Reading, Absence>) -> Vec<String> {
    health(&cluster(text, |id, reading| if id == "b" { change(reading) } else { Ok(reading) })).missing
}

fn health(cluster: &Deployment) -> Health {
    Health::of(cluster, Disagreement::of(cluster))
}

fn survey(text: &str, change: impl Fn(&str, Reading) -> Result<Reading, Absence>) -> Arc<Survey> {
    cluster(text, change).survey.unwrap()
}

fn cluster(text: &str, change: impl Fn(&str, Reading) -> Result<Reading, Absence>) -> Deployment {
    let map = Map::parse(text, "");
    let read = |node: &Listed| {
        let own = text
            .replace(&format!("{}@{} ", node.address, node.bus_port), &format!("{}@0 myself,", node.address));
        let info = Info { is_replica: node.primary.is_some(), link: Some(LinkState::Up), ..Info::default() };
        let summary = ClusterInfo { is_up: true, ..ClusterInfo::default() };
        let Reading { map, summary, info } =
            change(&node.id, Reading { map: Map::parse(&own, ""), summary, info })?;
        let cluster = Some(Arc::new(ClusterState { map, info: summary, exports: Vec::new() }));
        Ok(NodeState { info, cluster, ..NodeState::default() })
    };
    let states: Vec<Result<NodeState, Absence>> = map.nodes().iter().map(read).collect();
    let mut all = Deployment { is_cluster: true, is_running: true, ..Deployment::default() };
    for (listed, state) in map.nodes().iter().zip(states.clone()) {
        let (name, host) = (listed.address.clone(), listed.host().to_owned());
        let member = Member { name, host, failure: state.clone().err(), ..Member::default() };
        let node =
            Node { member, is_primary: listed.primary.is_none(), state: state.ok(), ..Node::default() };
        match map.owners().position(|owner| Some(owner) == map.primary_of(&listed.id)) {
            Some(shard) => all.nodes.push(Node { shard, ..node }),
            None => all.spare_nodes.push(node),
        }
    }
    Deployment { survey: Some(Arc::new(Survey::new(map, states.iter().map(Result::as_ref)))), ..all }
}

#[test]
fn primary_is_disputed_if_it_serves_no_keys_or_half_of_the_nodes_are_silent() {
    for (silent, is_up, expected) in [("b", true, true), ("b", false, false), ("bc", true, false)] {
        let survey = survey(MAP, |id, reading| match silent.contains(id) {
            true => self::silent(),
            false => Ok(Reading { summary: ClusterInfo { is_up, ..reading.summary }, ..reading }),
        });
        assert_eq!(survey.is_undisputed(&survey.map.nodes()[0]), expected, "{silent} {is_up}");
    }
}

#[test]
fn primary_is_undisputed_if_the_other_nodes_have_crashed() {
    let survey = survey(MAP, |id, reading| if id == "a" { Ok(reading) } else { refused() });
    assert!(survey.is_undisputed(&survey.map.nodes()[0]));
}

#[test]
fn primary_is_disputed_if_a_replica_and_most_voters_of_its_shard_do_not_vouch_for_it() {
    let others: String =
        "fghij".chars().map(|id| format!("\n{id} {id}:1@2 slave c 0 0 2 connected")).collect();
    let (pair, three) =
        (format!("{MAP}{others}"), format!("{MAP}{others}\ne h4:1@2 slave a 0 0 1 connected"));

    let elsewhere = three.replace("slave a", "slave e").replace("h1:1@2 master -", "h1:1@2 slave e");
    for (map, witnesses, absent, dissenting, expected) in [
        (&three, "", "b", "", true),
        (&three, "", "be", "", false),
        (&three, "", "e", "b", false),
        (&pair, "fgh", "bfij", "", true),
        (&pair, "fgh", "bfg", "", false),
        (&pair, "fgh", "fgh", "", true),
    ] {
        let survey = survey(map, |id, mut reading| {
            reading.summary.witnesses = Some(witnesses.chars().map(String::from).collect());
            if dissenting.contains(id) {
                reading.map = Map::parse(&elsewhere.replace("h2:1@2 ", "h2:1@2 myself,"), "");
            }
            if absent.contains(id) { refused() } else { Ok(reading) }
        });
        assert_eq!(
            survey.is_undisputed(&survey.map.nodes()[0]),
            expected,
            "{witnesses} {absent} {dissenting}"
        );
    }
}

#[test]
fn replica_without_a_link_need_not_agree_and_is_removed_after_a_silent_one() {
    let stale = Map::parse(&MAP.replace("h2:1@2 ", "h2:1@2 myself,").replace("slave c", "slave a"), "");
    let with = |is_silent| {
        survey(MAP, |id, mut reading| {
            if id == "b" {
                reading.map = stale.clone();
                reading.info.link = Some(LinkState::Down);
            }
            if id == "d" && is_silent { self::silent() } else { Ok(reading) }
        })
    };
    assert!(with(false).dissent().is_some() && with(false).dissent_of_working_nodes().is_none());
    let survey = with(true);
    let first = survey.map.nodes().iter().min_by_key(|node| survey.removal_order(node));
    assert_eq!(first.map(|node| &*node.id), Some("d"));
}

#[test]
fn no_replica_covers_one_that_is_loading_its_files() {
    for (is_loading, expected) in [(false, true), (true, false)] {
        let survey =
            survey(MAP, |_, reading| Ok(Reading { info: Info { is_loading, ..reading.info }, ..reading }));
        let node = |id| survey.map.node(id).unwrap();
        assert_eq!(survey.covers(node("d"), node("b"), node("a")), expected);
    }
}

#[test]
fn cluster_is_not_healthy_while_a_primary_awaits_a_witness() {
    let all = cluster(MAP, |id, reading| {
        Ok(Reading { summary: ClusterInfo { awaits_witness: id == "c", ..reading.summary }, ..reading })
    });
    assert!(health(&all).missing[0].starts_with("h2:3 is changing its witnesses"));
}

#[test]
fn primary_with_a_linked_replica_is_unreachable_at_its_announced_address() {
    let other = Map::parse(&MAP.replace("h2:1@2 ", "h2:1@2 myself,"), "");
    for leads_to_another in [false, true] {
        let all = cluster(MAP, |id, reading| match id {
            "a" if leads_to_another => Ok(Reading { map: other.clone(), ..reading }),
            "a" => refused(),
            _ => Ok(reading),
        });
        let text = &health(&all).missing[0];
        assert!(text.starts_with("h1:1 ") && text.contains("unreachable at its announced address"), "{text}");
        assert!(text.contains("Set its `cluster-announce-ip`") && !text.contains("FORGET"), "{text}");
    }
}

#[test]
fn node_that_differs_is_named() {
    assert_eq!(missing(MAP, Ok), [""; 0]);
    assert_eq!(
        missing(MAP, |_| self::silent()),
        [
            "h2:1 cannot be asked: it does not reply. Start it. If it runs, check its `cluster-announce-ip` and `cluster-announce-port`"
        ]
    );
    assert_eq!(
        missing(MAP, |b| Ok(Reading { summary: ClusterInfo::default(), ..b })),
        ["h2:1 reports that the cluster is down"]
    );
    assert_eq!(
        missing(MAP, |b| Ok(Reading { info: Info { link: None, ..b.info }, ..b })),
        ["h2:1 is not in sync with its primary"]
    );
    assert_eq!(
        missing(MAP, |b| Ok(b.with_files(Files::Incomplete))),
        ["h2:1 has not completed its append-only file yet"]
    );
    for (from, to, note) in [
        ("0-99", "0-98", "another map"),
        ("h3:1@2 ", "h3:1@2 fail?,", "cannot reach h3:1"),
        ("b h2", "e h2", "another id"),
    ] {
        let map = Map::parse(&MAP.replace("h2:1@2 ", "h2:1@2 myself,").replace(from, to), "");
        let found = missing(MAP, |b| Ok(Reading { map: map.clone(), ..b }));
        assert!(found[0].contains(note), "{found:?}");
    }
}

#[test]
fn silent_shard_without_slots_may_have_some_until_all_owners_lead_and_move_none() {
    let text = format!("{MAP}\ne h4:1@2 master,fail - 0 0 0 disconnected");
    for (slots, role, is_loading, expected) in [
        (0, None, false, false),
        (1, None, false, true),
        (0, Some(NodeRole::Idle), false, true),
        (0, Some(NodeRole::Primary), true, true),
    ] {
        let survey = survey(&text, |id, mut reading| {
            if id == "a" {
                (reading.summary.moving_slots, reading.info.is_loading, reading.info.tanist_role) =
                    (Some(slots), is_loading, role);
            }
            if id == "e" { self::silent() } else { Ok(reading) }
        });
        assert_eq!(
            survey.may_have_unclaimed_slots(survey.map.node("e").unwrap()),
            expected,
            "{slots} {role:?}"
        );
    }
}

#[test]
fn moving_slots_are_a_problem_only_if_they_are_undecided() {
    let map = Map::parse(&MAP.replace("h2:1@2 ", "h2:1@2 myself,").replace("0-99", "0-98"), "");
    let moving = |undecided| {
        let summary =
            |usual| ClusterInfo { moving_slots: Some(1), undecided_slots: Some(undecided), ..usual };
        missing(MAP, |b| Ok(Reading { map: map.clone(), summary: summary(b.summary), ..b }))
    };
    assert_eq!(moving(0), [""; 0]);
    assert!(moving(1)[0].contains("waits for the other shard"));
}

#[test]
fn replica_of_a_forgotten_primary_is_promoted_instead_of_giving_its_slots_away() {
    let map = MAP.split_once('\n').unwrap().1.replace("slave a", "slave -");
    let found = missing(&map, |b| Ok(Reading { info: Info { link: None, ..b.info }, ..b }));
    assert!(found[0].contains("TAKEOVER"), "{found:?}");
}

#[test]
fn node_that_has_not_joined_is_not_told_to_take_all_slots() {
    let found = missing("a h1:1@2 master - 0 0 0 connected", Ok);
    assert!(found[0].contains("has not joined") && !found[0].contains("ADDSLOTS"), "{found:?}");
}

#[test]
fn cluster_that_would_not_survive_a_failure_is_not_healthy() {
    for (from, to, lack) in [
        ("0-99", "0-89", "10 slots have no owner"),
        ("slave c", "slave a", "h2:3 has no replica"),
        ("b h2:1", "b h1:5", "h1:1: its replicas are on its own host"),
        ("d h3:1", "d h1:5", "with two hosts"),
    ] {
        let found = missing(&MAP.replace(from, to), Ok);
        assert!(found.len() == 1 && found[0].starts_with(lack), "{found:?}");
    }
}

/// Returns a cluster whose first shard has `a`, `b` and `e`, of which quorum commit counts the first two.
fn with_quorum_commit(failing: &str) -> Arc<Survey> {
    survey(&format!("{MAP}\ne h4:1@2 slave a 0 0 1 connected"), |id, mut reading| {
        let fields = [
            ("tanist_quorum_members", "2"),
            ("tanist_committed_offset", "0"),
            ("tanist_member0", "id=a,address=h1:1,state=primary"),
            ("tanist_member1", "id=b,address=h2:1,state=online"),
        ];
        let fields: Fields = fields.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        reading.info.quorum = QuorumStatus::read(|name| fields.get(name).map(String::as_str));
        Ok(reading.with_files(if id == failing { Files::Failing } else { Files::Working }))
    })
}

#[test]
fn replica_beyond_the_members_is_a_learner() {
    let survey = with_quorum_commit("");
    assert_eq!(
        ["a", "b", "e"].map(|id| survey.is_learner(survey.map.node(id).unwrap())),
        [false, false, true]
    );
}

#[test]
fn working_replica_is_needed_while_a_possible_witness_has_a_failing_disk() {
    for (failing, expected) in [("", None), ("d", Some("d")), ("b", None), ("e", None)] {
        let survey = with_quorum_commit(failing);
        let [primary, leaving] = ["a", "e"].map(|id| survey.map.node(id).unwrap());
        assert_eq!(survey.failing_witness(leaving, primary).map(|(node, _)| &*node.id), expected);
    }
}

#[test]
fn idle_node_without_replicas_is_stranded_only_without_slots_and_hand_overs() {
    let others = MAP.replace("100-16383", "100-16382");
    for (slots, undecided, expected) in [("", 0, true), (" 16383", 0, false), ("", 1, false)] {
        let survey =
            survey(&format!("{others}\ne h4:1@2 master - 0 0 3 connected{slots}"), |id, mut reading| {
                match id {
                    "e" => reading.info.tanist_role = Some(NodeRole::Idle),
                    _ => reading.summary.undecided_slots = Some(undecided),
                }
                Ok(reading)
            });
        let idle = survey.map.node("e").unwrap();
        assert_eq!(survey.is_stranded(idle), expected, "{slots} {undecided}");
        assert!(survey.note(idle).unwrap().contains("has no replica"));
    }
}

#[test]
fn takeover_is_named_only_if_the_replica_has_lost_its_primary_too() {
    for (link, is_named) in [(LinkState::Up, false), (LinkState::Down, true)] {
        let survey = survey(MAP, |id, mut reading| {
            reading.info.link = Some(link);
            if id == "a" { self::silent() } else { Ok(reading) }
        });
        let text = survey.disagreement().unwrap();
        assert!(text.starts_with("h1:1 cannot be asked"), "{text}");
        assert_eq!(text.contains("`CLUSTER FAILOVER TAKEOVER` on h2:1"), is_named, "{text}");
    }
}
