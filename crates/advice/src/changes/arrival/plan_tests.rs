use super::super::scene::at;
use super::*;

#[test]
fn running_group_keeps_its_name() {
    let choice = |given, views: &str| {
        let hosts = Hosts::of(&format!("1; 2 of=7 log=a{views}"));
        name(&hosts, given, &hosts.nodes, &hosts.groups()).unwrap_or_else(|e| e.to_string())
    };
    assert_eq!(choice(None, ""), "mymaster");
    assert_eq!(choice(None, "; view 2 name=shop; view 9"), "shop");
    assert_eq!(choice(None, "; view 7 name=shop"), "shop", "the primary is not in the list");
    assert_eq!(choice(Some("new"), "; view 9 name=shop"), "new");
    assert!(choice(Some("new"), "; view 2 name=shop").contains("already form the group shop"));
    assert!(choice(None, "; view 9 name=shop").contains("--name"));
}

#[test]
fn primary_that_is_not_listed_is_requested_and_then_used() {
    let mut hosts = Hosts::of("1 open; 2 of=7 log=a");
    assert_eq!(hosts.plan().unwrap_err(), "asks 10.0.0.7:6379");
    hosts.further.insert(at("7"), Ok(Hosts::of("7 log=a replicas").own));
    assert!(hosts.plan().unwrap().is_primary_up);
}

#[test]
fn hosts_decide_between_founding_joining_and_refusing() {
    // See `Hosts::of` for the notation. The command runs on the first host of each line.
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
        // Nodes without sentinels keep their primary.
        ("3", "awaits 1"),
        ("1; 2 log=a", "joins 2"),
        ("2 log=b; 1 log=a", "joins 1"),
        ("1; 2 of=3 log=a", "joins 3"),
        ("1; 2 log=a; 3 log=b", "both primaries"),
        // Only a node with all writes of the replicas replaces their primary.
        ("1 log=b@500 after=a; 2 of=1 log=a", "joins 1"),
        ("1 log=b@500; 2 of=1 log=a", "lacks writes"),
        ("1 log=a@99; 2 of=1 log=a", "lacks writes"),
        ("1 log=b@500 after=a@99; 2 of=1 log=a", "lacks writes"),
        ("1; 2 of=1 log=a; 3 of=1 log=a@200; 4 of=1 log=a@50", "to 10.0.0.3:6379"),
        ("1; 2 of=1 log=a; view 1", "`tanist failover --allow-lost-writes --sentinel 10.0.0.2:26379`"),
        // A primary that is not listed is replaced only if it has never run.
        ("1 of=11; 11 lost; view 11", "founds without"),
        ("1 of=11 log=a; 11 lost; view 11", "joins 11"),
        ("1 of=11; 11 lost; view 11 replicas=2", "joins 11"),
        // No group begins while a host cannot be reached.
        ("2; 1 lost", "second primary"),
        ("1 replicas; 2 lost", "joins 1"),
        ("1 open; 2 lost", "second primary"),
        ("2 open; 3 lost", "second primary"),
        // Other refusals.
        ("1 of=2 log=a; view 1 seen", "its node is a replica of 10.0.0.2"),
        ("1 open; 2 replicas; 3 replicas", "both primaries"),
        ("2 open; 1 open replicas", "has no password"),
    ];
    let number = |at: &Endpoint| at.host.replace("10.0.0.", "");
    for (text, expected) in cases {
        let result = Hosts::of(text).plan().map_or_else(
            |e| e.to_string(),
            |plan| match &plan.origin {
                Origin::Existing => format!("joins {}", number(&plan.primary)),
                Origin::Awaited => format!("awaits {}", number(&plan.primary)),
                Origin::Founded(silent) => format!("founds without {}", silent.join(" ")),
            },
        );
        assert!(result.contains(expected), "{text}: {result}");
    }
}

#[test]
fn new_host_counts_beside_those_that_are_not_listed() {
    let mut hosts = Hosts::of("3 open; 1 log=a replicas; view 1 seen peers=1");
    hosts.listed = ["1", "3"].map(at).into();
    assert_eq!(hosts.plan().unwrap().hosts, 3);
    // A host that joins again is counted once.
    hosts.is_local = |host| host == "10.0.0.3";
    let own =
        crate::deployment::Listed { name: "10.0.0.3:26379".into(), is_sentinel: true, ..Default::default() };
    hosts.sentinels[0].1.listed.push(own);
    assert_eq!(hosts.plan().unwrap().hosts, 2);
}

#[test]
fn new_group_is_a_warning_only_while_hosts_are_silent() {
    let warning = |text| Hosts::of(text).plan().unwrap().founding_warning();
    assert!(
        warning("1 open; 2 of=1")
            .unwrap()
            .contains("NEW group mymaster, because no node replies on 10.0.0.3.")
    );
    assert_eq!(["1 open; 2 of=1; 3 of=1", "2 open", "1 replicas"].map(warning), [None, None, None]);
}
