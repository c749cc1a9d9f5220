//! An operator who sends the commands of the doctor's fixes in their order never gets a new finding, or a former value back.

use std::sync::Arc;
use std::time::Duration;

use tanist_advice::deployment::{NodeState, Program};
use tanist_advice::rules::{Finding, Severity};
use tanist_advice::units::Bytes;
use tanist_advice::{Capacity, Deployment, Input, Requirements, examine};
use tanist_observation::{Database, Info};
use tanist_topology::Topology;
use tanist_types::Rng;

const LAYOUTS: [&str; 5] = [
    "node a",
    "node a; node b; node c",
    "node a 1; node a 2; node a 3",
    "node a; node b; sentinel a; sentinel b; sentinel c",
    "shards 3; node a; node b; node c; node b 1; node c 1; node a 1",
];
const DIRECTIVES: [(&str, &[&str]); 12] = [
    ("maxmemory", &["0", "1gb", "6gb", "30gb"]),
    ("maxmemory-policy", &["noeviction", "allkeys-lru", "volatile-lru"]),
    ("appendonly", &["yes", "no"]),
    ("appendfsync", &["always", "everysec", "no"]),
    ("save", &["", "60 1"]),
    ("no-appendfsync-on-rewrite", &["yes", "no"]),
    ("aof-load-truncated", &["yes", "no"]),
    ("min-replicas-to-write", &["0", "1", "2"]),
    ("replica-read-only", &["yes", "no"]),
    ("replica-ignore-maxmemory", &["yes", "no"]),
    ("repl-timeout", &["5", "60"]),
    ("cluster-node-timeout", &["50", "30000"]),
];
const WATCHES: [(&str, &[&str]); 3] = [
    ("quorum", &["1", "2", "3"]),
    ("down-after-milliseconds", &["50", "2000", "30000"]),
    ("silent-after-milliseconds", &["0", "300"]),
];
const NEEDS: [(Input, &[&str]); 6] = [
    (Input::Use, &["store", "cache"]),
    (Input::MaxLoss, &["0", "5s"]),
    (Input::MaxDowntime, &["1s", "10s"]),
    (Input::Survive, &["process", "host,power"]),
    (Input::Data, &["2gb", "20gb"]),
    (Input::HostMemory, &["8gb"]),
];

fn pick<T: Copy>(rng: &mut Rng, values: &[T]) -> T {
    values[rng.below(values.len() as u64) as usize]
}

/// Returns one of the values in one of `odds` calls.
fn sometimes<T: Copy>(rng: &mut Rng, odds: u64, values: &[T]) -> Option<T> {
    (rng.below(odds) == 0).then(|| pick(rng, values))
}

/// Returns a running deployment whose nodes use this many bytes. Host `a` has 24 GB, and the others have 16.
fn running(layout: &str, used: u64) -> Deployment {
    let text = format!("{layout}; quorum-commit no; node-directive appendonly no").replace("; ", "\n");
    let topology = Topology::parse(text.as_bytes(), "t").unwrap();
    let mut deployment = Deployment { is_running: true, ..Deployment::of_topology(&topology).unwrap() };
    for node in &mut deployment.nodes {
        let total: u64 = if node.member.host == "a" { 24 << 30 } else { 16 << 30 };
        let databases = [(0, Database { keys: 1000, ..Database::default() })].into();
        let (is_replica, system_memory) = (!node.is_primary, Some(total));
        let mut info = Info { used_memory: used, system_memory, databases, is_replica, ..Info::default() };
        info.process.config_file = Some("node.conf".into());
        node.state = Some(NodeState { info, ..NodeState::default() });
    }
    deployment
}

fn random(rng: &mut Rng) -> (Deployment, Requirements) {
    let mut deployment = running(pick(rng, &LAYOUTS), pick(rng, &[1 << 20, 1 << 30, 7 << 30]));
    let program = pick(rng, &[Program::Tanist, Program::Redis]);
    for (name, values) in DIRECTIVES {
        let usual = sometimes(rng, 2, values);
        for node in &mut deployment.nodes {
            if let Some(value) = sometimes(rng, 12, values).or(usual) {
                Arc::make_mut(&mut node.config).set(name, &Vec::from_iter(value.split(' '))).unwrap();
            }
        }
    }
    for node in &mut deployment.nodes {
        let state = node.state.as_mut().unwrap();
        state.log_rate = Bytes(sometimes(rng, 4, &[2 << 20, 60 << 20]).unwrap_or(0));
        state.slowest_command = Duration::from_secs(sometimes(rng, 12, &[2, 8]).unwrap_or(0));
        node.member.program = program;
    }
    for sentinel in &mut deployment.sentinels {
        sentinel.member.program = program;
        for (name, values) in WATCHES {
            sometimes(rng, 4, values).into_iter().for_each(|value| sentinel.watch.set(name, value));
        }
    }
    let mut needs = Requirements::default();
    for (input, values) in NEEDS {
        sometimes(rng, 4, values).into_iter().for_each(|value| needs.set(input, value).unwrap());
    }
    (deployment, needs)
}

fn findings(deployment: &Deployment, needs: &Requirements) -> Vec<Finding> {
    examine(deployment, needs, &Capacity::estimate(needs)).findings
}

/// Sends the commands in the text of a fix to the members that it names. Returns their number.
fn follow(finding: &Finding, deployment: &mut Deployment) -> usize {
    let named = deployment.nodes.iter().filter(|node| finding.members.contains(&node.member.name));
    let (shards, count) = (Vec::from_iter(named.map(|node| node.shard)), deployment.nodes.len());
    let mut sent = 0;
    for sentence in finding.fix.split(". ") {
        let is_for_all = sentence.contains("every node") || finding.fix.contains("the same on every node");
        for command in sentence.split('`').skip(1).step_by(2) {
            let words = tanist_text::words::split(command.as_bytes()).unwrap();
            match &Vec::from_iter(words.iter().map(|word| str::from_utf8(word).unwrap()))[..] {
                ["SENTINEL", "SET", _, name, value] => {
                    deployment.sentinels.iter_mut().for_each(|sentinel| sentinel.watch.set(name, value));
                }
                ["CONFIG", "SET", pairs @ ..] => {
                    for node in deployment.nodes.iter_mut().filter(|node| {
                        finding.members.contains(&node.member.name)
                            || is_for_all && shards.contains(&node.shard)
                    }) {
                        for pair in pairs.chunks(2) {
                            Arc::make_mut(&mut node.config)
                                .set(pair[0], &Vec::from_iter(pair[1].split(' ')))
                                .unwrap();
                        }
                        if node.config.quorum_commit.is_required() {
                            let info = &mut node.state.as_mut().unwrap().info;
                            info.quorum_size = Some(count);
                        }
                    }
                }
                _ => continue,
            }
            sent += 1;
        }
    }
    sent
}

/// Returns each directive of each node, with its value.
fn settings(deployment: &Deployment) -> impl Iterator<Item = (&'static str, Option<String>)> {
    deployment.nodes.iter().flat_map(|node| DIRECTIVES.map(|(name, _)| (name, node.config.get(name))))
}

fn topic(finding: &Finding) -> (&str, Option<&str>, Option<&str>) {
    let directive = finding.evidence.split(' ').next().filter(|_| finding.rule == "settings-differ");
    (finding.rule, finding.requirement.as_deref(), directive)
}

#[test]
fn fixes_in_their_order_create_no_finding_on_any_member_and_undo_no_earlier_one() {
    let (mut sent, mut conflicts) = (0, 0);
    for seed in 0..1000 {
        let (mut deployment, needs) = random(&mut Rng::from_seed(seed));
        let mut before = findings(&deployment, &needs);
        let mut values = Vec::from_iter(settings(&deployment).map(|value| vec![value]));
        for finding in before.clone() {
            conflicts += usize::from(finding.fix.contains("would cause"));
            let commands @ 1.. = follow(&finding, &mut deployment) else { continue };
            let after = findings(&deployment, &needs);
            for new in &after {
                let alike =
                    || before.iter().filter(|old| topic(old) == topic(new) && old.severity >= new.severity);
                let had_it = |member| alike().any(|old| old.members.contains(member));
                let is_old = alike().next().is_some() && new.members.iter().all(had_it);
                assert!(is_old, "seed {seed}: {finding:#?} has caused {new:#?}");
            }
            for (past, value) in values.iter_mut().zip(settings(&deployment)) {
                assert!(
                    past.last() == Some(&value) || !past.contains(&value),
                    "seed {seed}: {finding:#?} undoes {past:?}"
                );
                past.push(value);
            }
            (before, sent) = (after, sent + commands);
        }
    }
    // A doctor without commands would pass too.
    assert!(sent > 5 * conflicts, "{sent} commands, {conflicts} conflicts");
}

#[test]
fn mistake_of_a_primary_is_not_copied_to_its_replicas() {
    let mut group = running("node a; node b; node c", 0);
    Arc::make_mut(&mut group.nodes[0].config).min_replicas_to_write = 2;
    let all = findings(&group, &Requirements::default());
    let fixes =
        Vec::from_iter(all.iter().map(|one| &one.fix).filter(|fix| fix.contains("min-replicas-to-write")));
    assert_eq!(
        fixes,
        ["Send `CONFIG SET min-replicas-to-write 1` and `CONFIG REWRITE`. Do the same on every node."]
    );
}

#[test]
fn proposed_limit_divides_a_host_and_fits_the_smallest_one() {
    for (layout, limit) in
        [("node a", "18432mb"), ("node a 1; node a 2; node a 3", "6144mb"), ("node a; node b", "12288mb")]
    {
        let all = findings(&running(layout, 0), &Requirements::default());
        let fixes =
            all.into_iter().filter(|finding| finding.rule == "memory-limit").map(|finding| finding.fix);
        assert_eq!(
            Vec::from_iter(fixes),
            [format!("Send `CONFIG SET maxmemory {limit}` and `CONFIG REWRITE`.")]
        );
    }
}

#[test]
fn primary_of_a_tanist_store_without_a_backup_gets_a_note() {
    let noted = |deployment: &Deployment, usage: Option<&str>| {
        let mut needs = Requirements::default();
        usage.into_iter().for_each(|usage| needs.set(Input::Use, usage).unwrap());
        let all = findings(deployment, &needs).into_iter().filter(|finding| finding.rule == "no-backup");
        all.inspect(|finding| assert_eq!(finding.severity, Severity::Note))
            .flat_map(|one| one.members)
            .count()
    };
    let mut cluster = running(LAYOUTS[4], 0);
    assert_eq!([None, Some("store"), Some("cache")].map(|usage| noted(&cluster, usage)), [3, 3, 0]);

    let mut primaries = cluster.nodes.iter_mut().filter(|node| node.is_primary);
    primaries
        .next()
        .unwrap()
        .state
        .as_mut()
        .unwrap()
        .info
        .backups
        .push(tanist_observation::Backup { name: 1, offset: 0 });
    primaries.next().unwrap().member.program = Program::Redis;
    let evicting = Arc::make_mut(&mut primaries.next().unwrap().config);
    evicting.set("maxmemory", &["1gb"]).unwrap();
    evicting.set("maxmemory-policy", &["allkeys-lru"]).unwrap();
    assert_eq!([None, Some("store")].map(|usage| noted(&cluster, usage)), [0, 1]);
}

#[test]
fn missing_file_is_named_before_a_rewrite_that_would_fail() {
    let mut single = running("node a", 0);
    single.nodes[0].state.as_mut().unwrap().info.process.config_file = None;
    let all = findings(&single, &Requirements::default());
    let fix = &all.iter().find(|finding| finding.rule == "memory-limit").unwrap().fix;
    assert!(fix.starts_with("On a node without a configuration file (a:6379), leave out"), "{fix}");
}
