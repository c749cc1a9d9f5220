use std::time::Duration;

use serde_json::{Value, json};
use tanist_observation::Info;
use tanist_protocol::NodeRole;
use tanist_protocol::report::{FailoverInfo, GroupStatus, NodeStatus, PastFailover};

use super::charts::SPAN;
use super::observation::{Observation, Reading};
use super::page::{Content, MAX_REPORT_AGE};

const PRIMARY: &str = "role:master";
const REPLICA: &str = "role:slave";

/// Returns the group `g` of the nodes `a:1` and `b:1`, in which these members have replied to `INFO`.
fn group(replies: &[(&str, &str)]) -> Observation {
    let nodes = ["a:1", "b:1"].map(|address| NodeStatus { address: address.into(), ..NodeStatus::default() });
    let read = |text: &str| {
        let field = |name: &str| {
            tanist_protocol::info::fields(text).find(|field| field.0 == name).map(|field| field.1)
        };
        let info = field("role").map(|role| Info {
            is_replica: role == "slave",
            tanist_role: field("tanist_role").and_then(NodeRole::parse),
            good_replicas: field("min_slaves_good_slaves").map(|_| 1),
            used_memory: 7,
            ..Info::default()
        });
        Reading::of(info.as_ref(), FailoverInfo::read(field))
    };
    Observation {
        groups: vec![GroupStatus { name: "g".into(), nodes: nodes.into(), ..GroupStatus::default() }],
        readings: replies.iter().map(|(address, info)| ((*address).to_owned(), read(info))).collect(),
        ..Observation::default()
    }
}

fn shown(content: &mut Content, observation: Observation, now: u64) -> Value {
    content.update(observation, now);
    content.json(now)["groups"][0].take()
}

fn record(group: &str, at: u64, duration: Option<Duration>) -> String {
    let (result, primary) = (PastFailover::DONE.into(), "b:1".into());
    let record = PastFailover { at, epoch: Some(1), result, primary, duration, ..PastFailover::default() };
    format!("tanist_failover0:{}", record.field(group))
}

#[test]
fn fault_is_shown_at_its_node() {
    let mut observation = group(&[("a:1", PRIMARY), ("b:1", REPLICA)]);
    observation.groups[0].nodes[1].address = "node-2, b:1".into();
    observation.health.faults.insert("b:1".into(), vec!["its disk is full".into()]);
    let nodes = &shown(&mut Content::default(), observation, 9)["nodes"];
    assert_eq!([&nodes[0]["faults"], &nodes[1]["faults"]], [&json!([]), &json!(["its disk is full"])]);
}

#[test]
fn best_record_of_a_failover_is_listed_once_and_outlasts_its_sentinel() {
    let mut content = Content::default();
    let mut times = |observation| -> Value {
        let group = shown(&mut content, observation, 9);
        group["failovers"].as_array().unwrap().iter().map(|one| one["at"].clone()).collect()
    };
    let led = Some(Duration::ZERO);
    assert_eq!(times(group(&[("a:1", PRIMARY), ("s:1", &record("other", 1, led))])), json!([]));
    assert_eq!(times(group(&[("b:1", PRIMARY)])), json!([9]));
    assert_eq!(times(group(&[("s:1", &record("g", 2, None))])), json!([2]));
    assert_eq!(times(group(&[("s:0", &record("g", 3, led)), ("s:1", &record("g", 2, None))])), json!([3]));
    times(Observation::failed("g".into(), "no reply".into()));
    assert_eq!(times(group(&[("b:1", PRIMARY)])), json!([3]));
}

#[test]
fn charts_have_no_values_for_a_silent_node_and_drop_old_samples() {
    let mut content = Content::default();
    content.update(group(&[("a:1", PRIMARY)]), 0);
    content.update(Observation::failed("g".into(), "no reply".into()), 1);
    let group = shown(&mut content, group(&[("a:1", PRIMARY)]), SPAN + 1);
    assert_eq!(group["nodes"][0]["samples"], json!([[1, null, null, null], [SPAN + 1, null, 7, null]]));
}

#[test]
fn guarantee_is_unknown_unless_exactly_one_node_is_the_primary() {
    for (a, b, expected) in [
        (PRIMARY, REPLICA, json!("asynchronous")),
        (REPLICA, "role:master\nmin_slaves_good_slaves:1", json!("min-replicas")),
        (PRIMARY, PRIMARY, Value::Null),
        ("role:master\ntanist_role:idle", REPLICA, Value::Null),
    ] {
        assert_eq!(
            shown(&mut Content::default(), group(&[("a:1", a), ("b:1", b)]), 0)["guarantee"],
            expected
        );
    }
}

#[test]
fn report_from_before_a_change_is_marked_and_renewed() {
    let mut content = Content::default();
    content.update(group(&[("a:1", PRIMARY)]), 1);
    content.set_report(Err(String::new()), 1);
    content.update(group(&[("a:1", PRIMARY)]), 2);
    assert!(!content.needs_doctor(2) && content.needs_doctor(1 + MAX_REPORT_AGE));
    content.update(group(&[("a:1", REPLICA)]), 3);
    assert!(content.needs_doctor(3));
    assert_eq!(content.json(3)["doctor"]["outdated"], true);
}
