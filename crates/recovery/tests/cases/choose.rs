//! Reads the cases of `choose.txt` and `choose_by_info.txt`.

use std::time::Duration;
use tanist_protocol::{
    Address, AutoMembers, DiskCondition, Identity, LinkState, NodeRole, NodeStatus, Partner, Promise,
    Readiness, RemovalState, Removals, Removed, Seal, Standing, WitnessRecord,
};
use tanist_recovery::guesses::{ClassicGroup, ClassicNode, FailedPrimary, History, has_missed_end_of_quorum};
use tanist_recovery::{
    Awaited, Cause, Choice, Guarantee, Health, Merit, Node, Obstacle, Policy, Replies, Reply, Witnesses,
    choose,
};
use tanist_types::{BootCount, Epoch, Id, Incarnation, LogEnd, LogPos, Rng};

const CASES: &str = include_str!("choose.txt");
const CASES_BY_INFO: &str = include_str!("choose_by_info.txt");

/// The words of one line: `flag` or `name=value`.
struct Words<'a>(Vec<&'a str>);

impl<'a> Words<'a> {
    fn of(line: &'a str, known: &str) -> Words<'a> {
        let words: Vec<&str> = line.split_whitespace().collect();
        for word in &words[1..] {
            let name = word.split('=').next().unwrap();
            assert!(known.split(' ').any(|known| known == name), "unknown word {word} in: {line}");
        }
        Words(words)
    }

    fn has(&self, flag: &str) -> bool {
        self.0.contains(&flag)
    }

    fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
    }

    fn number(&self, name: &str) -> Option<u64> {
        self.get(name).map(|value| value.parse().unwrap())
    }

    fn cause(&self) -> Cause {
        match self.0[0] {
            "crash" => Cause::Crash,
            "switchover" => Cause::Switchover,
            "repair" if self.has("suspected") => Cause::Repair(Health::Suspected),
            "repair" => Cause::Repair(Health::Up),
            "forced" => Cause::Forced,
            "accept-loss" => Cause::AcceptLoss,
            other => panic!("unknown cause {other}"),
        }
    }
}

const GROUP_WORDS: &str = "best-effort majority quorum-commit suspected shard members generation witnesses more-witnesses \
    before no-record auto had-files";
const NODE_WORDS: &str = "primary target fork passive dispensable pending missing unsaved log ids accepted floor led priority members \
    no-members dropped isolated failed-disk restarted loading resync lacking blank behind damaged restored expired \
    saw-other-run generation other-group partners removed volatile auto";

fn id<K>(name: &str) -> Id<K> {
    Id::from_bytes([name.as_bytes()[0]; 20])
}

fn log_end(text: &str) -> LogEnd {
    let (epoch, pos) = text.split_once('/').unwrap();
    LogEnd { epoch: Epoch(epoch.parse().unwrap()), pos: LogPos(pos.parse().unwrap_or(u64::MAX)) }
}

/// Returns the identity after an override in this epoch, or before any.
fn identity(group: &str, epoch: u64) -> Identity {
    let mut identity = Identity::new(id(group), Seal::Sealed);
    if epoch > 0 {
        identity.begin_generation(Epoch(epoch), &mut Rng::from_seed(1));
    }
    identity
}

fn status(node: &Words<'_>, group: &Words<'_>) -> NodeStatus {
    let end = log_end(node.get("log").unwrap_or("0/0"));
    let mut ids: Vec<&str> = node.get("ids").unwrap_or("x").split(',').collect();
    let history = ids.pop().map(id);
    let earlier = ids.iter().map(|it| (id(it), LogPos(it[2..].parse().unwrap())));
    let members = node.get("members").or(group.get("members")).filter(|_| !node.has("no-members"));
    let auto = node.get("auto").or(group.get("auto")).filter(|_| !node.has("no-members")).map(|text| {
        let mut words = text.split(',');
        AutoMembers {
            version: words.next().unwrap().parse().unwrap(),
            had_files: group.has("had-files"),
            nodes: words.map(id).collect(),
        }
    });
    let standings = [
        ("blank", Standing::Blank),
        ("behind", Standing::Behind),
        ("damaged", Standing::Damaged),
        ("restored", Standing::Restored),
        ("expired", Standing::RestoreExpired),
    ];
    let other_run = |name| Incarnation { node: id(name), boot: BootCount(1), run: id("?"), epoch: end.epoch };
    // `d@b` is the node d at the address of b.
    let partner = |name: &str| Partner {
        id: id(name),
        address: Address { host: name[name.len() - 1..].to_owned(), port: 1 },
    };
    let mut removals = Removals::default();
    if let Some(name) = node.get("removed") {
        removals.remove(Removed::Node(id(name)), RemovalState::Excluded);
    }
    NodeStatus {
        node_id: id(node.0[0]),
        run_id: id(node.0[0]),
        boot: BootCount(1),
        group: "mymaster".to_owned(),
        role: if node.has("resync") { NodeRole::Loading } else { NodeRole::Idle },
        promised: Promise { epoch: end.epoch, leader: None },
        accepted: node.number("accepted").map_or(end.epoch, Epoch),
        log_end: end,
        floor: node.get("floor").map(log_end),
        voting: !node.has("restarted") && !node.has("resync"),
        ex_primary: node.number("led").map(Epoch),
        history,
        earlier: earlier.collect(),
        link: LinkState::None,
        primary: None,
        heard: None,
        priority: node.number("priority").unwrap_or(100) as u32,
        majority: true,
        members: members.map(|names| names.split(',').map(id).collect()),
        witnesses: group.get("witnesses").map_or(Vec::new(), |_| ["1", "2", "3"].map(id).to_vec()),
        dropped: node.get("dropped").map(id),
        seeks_witnesses: false,
        quorum_commit: members.is_some() || auto.as_ref().is_some_and(|list| list.version > 0),
        auto,
        successor: None,
        is_isolated: node.has("isolated"),
        processes: node.get("saw-other-run").map(other_run).into_iter().collect(),
        requests_handover: false,
        accepts_passive: false,
        sync_refusal: None,
        identity: node
            .number("generation")
            .map(|it| identity(if node.has("other-group") { "h" } else { "g" }, it)),
        former_replicas: Vec::new(),
        partners: node.get("partners").map_or(Vec::new(), |names| names.split(',').map(partner).collect()),
        is_volatile: node.has("volatile"),
        removals,
        removal_key: None,
        moved: None,
        disk: if node.has("failed-disk") { DiskCondition::StateFailed } else { DiskCondition::Working },
        is_misconf: false,
        slow_disks: Vec::new(),
        standing: standings.iter().find(|(word, _)| node.has(word)).map_or(Standing::Regular, |(_, it)| *it),
        readiness: Readiness::new(node.has("loading"), node.has("lacking")),
    }
}

fn policy(group: &Words<'_>) -> Policy {
    let guarantee = match group.0[1] {
        "best-effort" => Guarantee::BestEffort,
        "majority" => Guarantee::Majority,
        _ => Guarantee::QuorumCommit,
    };
    let mut policy = Policy::new(guarantee, group.cause());
    policy.has_record = !group.has("no-record");
    policy.is_shard = group.has("shard");
    policy.identity = group.number("generation").map(|epoch| identity("g", epoch));
    let has_elapsed = |name| group.get("before").is_none_or(|all| all.split(',').all(|it| it != name));
    policy.elapsed = tanist_recovery::Elapsed {
        replies: has_elapsed("replies"),
        candidate: has_elapsed("candidate"),
        more_data: has_elapsed("more-data"),
        starts: has_elapsed("starts"),
        former_replicas: has_elapsed("former-replicas"),
    };
    policy
}

fn describe(choice: Choice, nodes: &[Words<'_>]) -> String {
    match choice {
        Choice::Promote { node, why, gives_up_writes } => {
            let loss = if gives_up_writes { ", giving up writes" } else { "" };
            format!("promote {}: {why:?}{loss}", nodes[node].0[0])
        }
        Choice::Wait(why) => format!("wait: {why:?}"),
        Choice::Refuse(why) => format!("refuse: {why:?}"),
    }
}

fn decide(lines: &[&str]) -> String {
    let group = Words::of(lines[0], GROUP_WORDS);
    let words: Vec<_> = lines[1..].iter().map(|line| Words::of(line, NODE_WORDS)).collect();
    let statuses: Vec<_> = words.iter().map(|node| status(node, &group)).collect();
    if group.0[0] == "end-of-quorum" {
        let has_missed = has_missed_end_of_quorum(&statuses[0], &Vec::from_iter(&statuses));
        return (if has_missed { "ended" } else { "in effect" }).to_owned();
    }
    let nodes = words.iter().zip(&statuses).map(|(node, status)| {
        let report = node.get("log").and(Some(status));
        let reply = match () {
            () if node.has("missing") => Reply::Missing(report),
            () if node.has("pending") => Reply::Pending(report),
            () if node.has("unsaved") => Reply::Unsaved(status),
            () => Reply::Fenced(status),
        };
        let [is_primary, is_target, is_fork, is_passive, is_dispensable] =
            ["primary", "target", "fork", "passive", "dispensable"].map(|it| node.has(it));
        Node { reply, is_primary, is_target, is_fork, is_passive, is_dispensable }
    });
    let floors = group.get("witnesses").into_iter().flat_map(|all| all.split(','));
    let record =
        |(name, floor)| WitnessRecord { id: id(name), promised: statuses[0].promised, floor: log_end(floor) };
    let records: Vec<_> = ["1", "2", "3"].into_iter().zip(floors).map(record).collect();
    let witnesses =
        if group.has("more-witnesses") { Witnesses::Pending(&records) } else { Witnesses::Replied(&records) };
    describe(choose(&Replies { nodes: nodes.collect(), witnesses }, &policy(&group)), &words)
}

fn decide_by_info(lines: &[&str]) -> String {
    let group = Words::of(lines[0], "just-failed returned offset empty");
    let known = "offset priority link-down never-synced empty loading missing";
    let words: Vec<_> = lines[1..].iter().map(|line| Words::of(line, known)).collect();
    let node = |node: &Words<'_>, role| ClassicNode {
        run_id: Some(id(node.0[0])),
        role: Some(role),
        priority: node.number("priority").unwrap_or(100) as u32,
        link_down_secs: if node.has("never-synced") {
            -1
        } else {
            node.number("link-down").unwrap_or(0) as i64
        },
        log_ids: if role == NodeRole::Primary {
            [Some(id("y")), Some(id("x"))]
        } else {
            [Some(id("x")), None]
        },
        offset: node.number("offset").unwrap_or(1),
        is_loading: node.has("loading"),
        has_keys: !node.has("empty"),
        is_reachable: !node.has("missing"),
        is_fresh: true,
        is_ours: true,
        ..ClassicNode::default()
    };
    let primary = FailedPrimary {
        node: node(&group, NodeRole::Primary),
        has_just_failed: group.has("just-failed"),
        has_returned: group.has("returned"),
        ..FailedPrimary::default()
    };
    let replicas = words.iter().map(|words| node(words, NodeRole::Replica)).collect();
    let down_after = Duration::from_secs(5);
    describe(
        ClassicGroup { primary, replicas, history: &History::default(), down_after }.choose(group.cause()),
        &words,
    )
}

#[test]
fn choices_match_the_cases() {
    super::check(CASES, decide);
    super::check(CASES_BY_INFO, decide_by_info);
}

#[test]
fn each_reason_of_a_choice_has_a_case() {
    // The sentinel finds the target of a switchover itself.
    let cases = format!("{CASES}{CASES_BY_INFO}=> NoTarget");
    super::assert_covers::<Merit>(&cases);
    super::assert_covers::<Awaited>(&cases);
    super::assert_covers::<Obstacle>(&cases);
}
