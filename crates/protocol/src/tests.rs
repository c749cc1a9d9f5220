//! The messages of 0.3.0, which members exchange during an upgrade, and round trips of random ones.

use super::*;
use proptest::collection::vec;
use proptest::option;
use proptest::prelude::*;
use proptest::sample::select;
use std::time::Duration;
use tanist_resp::{Decoder, Proto, Reply, Value};
use tanist_types::{BootCount, ConfigEpoch, Epoch, Id, Incarnation, LogEnd, LogPos};

/// The status of a replica.
const RELEASED_STATUS: &str = "node-id=<a> run-id=<b> boot=2 group=g role=replica promised-epoch=7 \
    promised-leader=<c> accepted-epoch=6 last-epoch=5 offset=400 floor-epoch=4 floor-offset=300 voting=1 \
    ex-primary-epoch=-1 replid=<d> link=up primary-host=::1 primary-port=6379 priority=90 \
    majority=1 members=<a>+<e> quorum-commit=1 isolated=0 processes=<e>:3:<f>:6 handover=0 foreign-primary=1 \
    restored=0 disk=append-only-failed misconf=1 newcomer=0 starting=0 incomplete=0 outdated=0";

const REQUIRED_STATUS: &str =
    "node-id=<a> run-id=<b> role=idle promised-epoch=7 accepted-epoch=6 last-epoch=5 offset=400 voting=0";

/// Returns the id that consists of one hexadecimal digit.
fn id<K>(digit: char) -> Id<K> {
    digit.to_string().repeat(40).parse().unwrap()
}

/// Replaces `<a>` to `<f>` by the ids of these digits.
fn with_ids(text: &str) -> String {
    ('a'..='f').fold(text.to_owned(), |text, d| text.replace(&format!("<{d}>"), &d.to_string().repeat(40)))
}

fn at(host: &str, port: u16) -> Address {
    Address { host: host.to_owned(), port }
}

fn end(epoch: u64, pos: u64) -> LogEnd {
    LogEnd { epoch: Epoch(epoch), pos: LogPos(pos) }
}

/// Converts `name=value ...` to a reply in RESP2.
fn status_reply(fields: &str) -> Value {
    Value::Array(with_ids(fields).split([' ', '=']).map(|word| Value::Bulk(word.into())).collect())
}

fn decoded(bytes: &[u8]) -> Value {
    let mut decoder = Decoder::new();
    decoder.feed(bytes);
    decoder.next().unwrap().unwrap()
}

fn written(status: &NodeStatus, proto: Proto) -> Value {
    let mut bytes = Vec::new();
    status.write(&mut Reply::new(&mut bytes, proto));
    decoded(&bytes)
}

fn parse_request<W: AsRef<[u8]>>(args: &[W]) -> Result<Request, BadRequest> {
    Request::parse(&args.iter().map(AsRef::as_ref).collect::<Vec<_>>())
}

fn parse_line(line: &str) -> Result<Request, BadRequest> {
    parse_request(&with_ids(line).split(' ').collect::<Vec<_>>())
}

#[test]
fn status_is_parsed_and_written() {
    let released = NodeStatus {
        node_id: id('a'),
        run_id: id('b'),
        boot: BootCount(2),
        group: "g".into(),
        role: NodeRole::Replica,
        promised: Promise { epoch: Epoch(7), leader: Some(id('c')) },
        accepted: Epoch(6),
        log_end: end(5, 400),
        floor: Some(end(4, 300)),
        voting: true,
        ex_primary: None,
        history: Some(id('d')),
        link: LinkState::Up,
        primary: Some(at("::1", 6379)),
        priority: 90,
        majority: true,
        witnesses: Vec::new(),
        dropped: None,
        seeks_witnesses: false,
        auto: None,
        successor: None,
        members: Some(vec![id('a'), id('e')]),
        quorum_commit: true,
        is_isolated: false,
        processes: vec![Incarnation { node: id('e'), boot: BootCount(3), run: id('f'), epoch: Epoch(6) }],
        requests_handover: false,
        accepts_passive: false,
        sync_refusal: Some(SyncRefusal::Foreign),
        identity: None,
        former_replicas: Vec::new(),
        partners: Vec::new(),
        is_volatile: false,
        removals: Removals::default(),
        removal_key: None,
        moved: None,
        disk: DiskCondition::AppendOnlyFailed,
        is_misconf: true,
        slow_disks: vec![],
        standing: Default::default(),
        readiness: Default::default(),
        heard: None,
        earlier: Vec::new(),
    };
    assert_eq!(NodeStatus::parse(&status_reply(RELEASED_STATUS)), Some(released.clone()));
    assert_eq!(written(&released, Proto::Resp2), status_reply(RELEASED_STATUS));
}

#[test]
fn missing_values_of_a_status_have_their_placeholders() {
    let status = NodeStatus::parse(&status_reply(REQUIRED_STATUS)).unwrap();
    let expected = "node-id=<a> run-id=<b> boot=0 group= role=idle promised-epoch=7 promised-leader= \
        accepted-epoch=6 last-epoch=5 offset=400 floor-epoch=-1 floor-offset=-1 voting=0 ex-primary-epoch=-1 \
        link=none primary-host= primary-port=0 priority=100 majority=0 members= quorum-commit=0 isolated=0 \
        processes= handover=0 foreign-primary=0 restored=0 disk=ok misconf=0 newcomer=0 starting=0 incomplete=0 outdated=0";
    assert_eq!(written(&status, Proto::Resp2), status_reply(expected));
}

#[test]
fn unknown_fields_and_values_of_a_status_are_accepted() {
    let with = |more: &str| NodeStatus::parse(&status_reply(&format!("{REQUIRED_STATUS} {more}"))).unwrap();
    assert_eq!(with("colour=blue link=sideways"), with("priority=100"));
    assert_eq!(with("floor-epoch=4").floor, Some(end(4, u64::MAX)));
    assert_eq!(with("disk=on-fire").disk, DiskCondition::StateFailed);
    let Value::Array(mut items) = status_reply(REQUIRED_STATUS) else { unreachable!() };
    items.extend([Value::Bulk("boot".into()), Value::Int(3)]);
    items.extend([Value::Bulk("ex-primary-epoch".into()), Value::Int(-1)]);
    assert_eq!(NodeStatus::parse(&Value::Array(items)), Some(with("boot=3")));
}

#[test]
fn status_without_a_required_field_is_rejected() {
    for field in REQUIRED_STATUS.split(' ') {
        let rest: Vec<&str> = REQUIRED_STATUS.split(' ').filter(|other| *other != field).collect();
        assert_eq!(NodeStatus::parse(&status_reply(&rest.join(" "))), None, "{field}");
    }
    assert_eq!(NodeStatus::parse(&Value::Int(3)), None);
}

#[test]
fn requests_have_their_released_words() {
    let (g, epoch, leader, time) = (|| "g".to_owned(), Epoch(7), id('c'), Duration::from_millis(1500));
    let prepare = |target| Request::Prepare(PrepareRequest { group: g(), epoch, leader, time, target });
    let (node, run, log_end) = (id('a'), id('b'), end(5, 400));
    let promote = |force| {
        Request::Promote(PromoteRequest {
            group: g(),
            epoch,
            leader,
            node,
            run,
            log_end,
            force,
            alone: false,
        })
    };
    let follow = |node| Request::Follow(FollowRequest { group: g(), epoch, primary: at("h", 1), node });
    for (line, request) in [
        ("STATUS", Request::Status),
        ("HEARTBEAT", Request::Heartbeat),
        ("PROBE <b>", Request::Probe(Some(run))),
        ("POLICY g majority", Request::Policy(g(), PickPolicy::Majority)),
        ("POLICY g best-effort", Request::Policy(g(), PickPolicy::BestEffort)),
        ("FORGET <a>", Request::Forget(node)),
        ("FORGET h 1", Request::ForgetPeer(at("h", 1))),
        ("RESTORE", Request::Restore(None)),
        ("RESTORE FROM h 1", Request::Restore(Some(at("h", 1)))),
        ("FENCE g 7 <c> 0", Request::Fence(FenceRequest { group: g(), epoch, leader, identity: None })),
        ("PREPARE g 7 <c> 1500", prepare(false)),
        ("PREPARE g 7 <c> 1500 TARGET", prepare(true)),
        ("PROMOTE g 7 <c> <a> <b> 5 400", promote(false)),
        ("PROMOTE g 7 <c> <a> <b> 5 400 FORCE", promote(true)),
        ("FOLLOW g 7 h 1 -", follow(None)),
        ("FOLLOW g 7 h 1 <a>", follow(Some(node))),
        ("PAUSE g 1500", Request::Pause(g(), time, None)),
        ("PAUSE g 1500 h 1", Request::Pause(g(), time, Some(at("h", 1)))),
        ("RESUME g", Request::Resume(g())),
    ] {
        assert_eq!(request.words().join(" "), with_ids(&format!("TANIST {line}")));
        assert_eq!(parse_line(line).as_ref(), Ok(&request));
        assert_eq!(parse_line(&line.to_lowercase()), Ok(request));
    }
    assert_eq!(parse_line("POLICY g MAJORITY"), Ok(Request::Policy(g(), PickPolicy::Majority)));
    assert_eq!(parse_line("PROBE x"), Ok(Request::Probe(None)));
}

#[test]
fn invalid_requests_get_their_released_errors() {
    for (line, error) in [
        ("FENCE é x x 0", "ERR invalid group"),
        ("FENCE g -1 x 0", "ERR invalid epoch"),
        ("FENCE g 1 x 0", "ERR invalid run id"),
        ("FORGET x", "ERR invalid node id"),
        ("POLICY é any", "ERR invalid group"),
        ("POLICY g any", "ERR syntax error"),
        ("PREPARE é 1 <c> 1 TARGET x", "ERR syntax error"),
        ("PREPARE g 1 <c> x", "ERR invalid milliseconds"),
        ("PROMOTE é 1 <c> <a> <b> 1 1 x", "ERR syntax error"),
        ("PROMOTE g 1 <c> <a> <b> 1 x", "ERR invalid offset"),
        ("FOLLOW é 1 \t 65536 -", "ERR Invalid master port"),
        ("FOLLOW é 1 \t 1 -", "ERR Invalid master host"),
        ("PAUSE g x h", "ERR invalid milliseconds"),
        ("PAUSE g 1 h", "ERR syntax error"),
        ("RESTORE TO h 1", "ERR syntax error"),
        ("RESUME ", "ERR invalid group"),
    ] {
        assert_eq!(parse_line(line).unwrap_err().to_string(), error, "{line}");
    }
}

#[test]
fn replies_have_their_released_texts() {
    let promise = Promise { epoch: Epoch(7), leader: Some(id('c')) };
    for (text, refusal) in [
        ("FENCED 7 <c>", Refusal::Fenced(promise)),
        ("FENCED 7 ", Refusal::Fenced(Promise { leader: None, ..promise })),
        ("NOPROMISE the current promise is 7 <c>", Refusal::NoPromise(promise)),
        ("WRONGRUN this is run <b>", Refusal::WrongRun(id('b'))),
        ("NOTVOTING the log may lack entries that this node has acknowledged", Refusal::NotVoting),
        ("STALE the log ends at 5 400", Refusal::Stale(end(5, 400))),
        ("WRONGGROUP this node belongs to g", Refusal::WrongGroup("g".into())),
        ("LEASED for 250 ms", Refusal::Leased(Duration::from_millis(250))),
        ("ERR epoch 7 is too far ahead", Refusal::Jump(Epoch(7))),
    ] {
        assert_eq!(refusal.to_string(), with_ids(text));
        assert_eq!(Refusal::parse(with_ids(text).as_bytes()), Some(refusal));
    }
    assert!(matches!(Refusal::parse(b"FENCED 7 x more"), Some(Refusal::Fenced(_))));
    for other in ["", "FENCED", "FENCED x", "LEASED for -1 ms", "LEASED for 1 s", "ERR syntax error"] {
        assert_eq!(Refusal::parse(other.as_bytes()), None, "{other}");
    }
    let preparations = [Preparation::Durable, Preparation::Pending, Preparation::Unsaved];
    assert_eq!(preparations.map(Preparation::word), ["OK", "PENDING", "UNSAVED"]);
}

#[test]
fn push_has_its_released_text() {
    let (node, run, role, link) = (id('a'), id('b'), NodeRole::Loading, LinkState::Down);
    let (epoch, offset, primary) = (Epoch(7), LogPos(400), at("h", 1));
    for word in ["role", "quorum", "handover", "disk", "link", "replica-joined", "replica-left", "caught-up"]
    {
        let change = StateChange::parse(word).unwrap();
        for (primary, shown) in [(None, ":0"), (Some(&primary), "h:1")] {
            let text = StatePush { node, run, role, epoch, offset, link, primary, change }.to_string();
            let state = with_ids("node=<a> run=<b> role=loading epoch=7 offset=400 link=down");
            assert_eq!(text, format!("{state} primary={shown} event={word}"));
            assert_eq!(StateChange::of_push(text.as_bytes()), Some(change));
        }
    }
    assert_eq!(StateChange::of_push(b"event=new node=x"), Some(StateChange::Other));
    assert_eq!((StateChange::of_push(b"hello"), StateChange::of_push(b"\xff")), (None, None));
}

#[test]
fn hello_has_the_format_of_redis() {
    let text = with_ids("10.0.0.9,26379,<c>,7,my group,::1,6379,6");
    let hello = Hello {
        addr: at("10.0.0.9", 26379),
        run_id: id('c'),
        epoch: Some(Epoch(7)),
        group: "my group".into(),
        primary: at("::1", 6379),
        config_epoch: ConfigEpoch(6),
    };
    assert_eq!(hello.to_string(), text);
    assert_eq!(Hello::parse(text.as_bytes()), Some(hello));
    for bad in [&text[1..40], "", ",,,,,,,", &text.replace("6379", "99999"), &format!("{text},9")] {
        assert_eq!(Hello::parse(bad.as_bytes()), None, "{bad}");
    }
}

#[test]
fn requests_between_sentinels_have_the_format_of_redis() {
    let parse =
        |line: &str| DownRequest::parse(&with_ids(line).split(' ').map(Vec::from).collect::<Vec<_>>());
    let report = DownRequest { primary: Some(at("::1", 6379)), epoch: Epoch(7), candidate: None };
    for (line, request) in [
        ("::1 6379 7 <c>", DownRequest { candidate: Some(id('c')), ..report.clone() }),
        ("::1 6379 7 *", report),
        ("0.0.0.0 0 0 *", DownRequest::default()),
    ] {
        assert_eq!(request.words().join(" "), with_ids(&format!("SENTINEL is-master-down-by-addr {line}")));
        assert_eq!(parse(line), Some(request));
    }
    assert_eq!(parse("h 65536 0 x"), Some(DownRequest::default()));
    assert_eq!(["h x 0 *", "h 1 -1 *", "h 1 0"].map(parse), [None, None, None]);
    let name = connection_name(id('c'), "cmd");
    assert_eq!(name, "sentinel-cccccccc-cmd");
    assert!(is_connection_of(&name, id('c')) && !is_connection_of(&name, id('d')));
}

#[test]
fn replies_between_sentinels_have_the_format_of_redis() {
    let granted = DownReply { is_down: true, vote: Vote { epoch: Epoch(7), leader: Some(id('c')) } };
    for (text, reply) in [(":1 $40 <c> :7 ", granted), (":0 $1 * :0 ", DownReply::default())] {
        for proto in [Proto::Resp2, Proto::Resp3] {
            let mut bytes = Vec::new();
            reply.write(&mut Reply::new(&mut bytes, proto));
            assert_eq!(bytes, with_ids(&format!("*3 {text}")).replace(' ', "\r\n").as_bytes());
            assert_eq!(DownReply::parse(&decoded(&bytes)), Some(reply));
        }
    }
    let negative = decoded(with_ids("*3\r\n:1\r\n$40\r\n<c>\r\n:-1\r\n").as_bytes());
    assert_eq!(DownReply::parse(&negative), Some(DownReply { is_down: true, ..DownReply::default() }));
    assert_eq!(DownReply::parse(&decoded(b"-NOPERM\r\n")), None);
}

#[test]
fn info_is_split_into_fields_and_parts() {
    let text =
        "# Replication\r\nmaster_host:::1\r\n\r\nslave0:ip=::1,x,port=7,port=8\nconfig_file:a \r\nempty:";
    let replica = "ip=::1,x,port=7,port=8";
    let expected = [("master_host", "::1"), ("slave0", replica), ("config_file", "a "), ("empty", "")];
    assert_eq!(info::fields(text).collect::<Vec<_>>(), expected);
    assert_eq!(
        ["ip", "port", "x", "p"].map(|name| info::part(replica, name)),
        [Some("::1"), Some("7"), None, None]
    );
    assert_eq!(["slave12", "slave", "slave_priority"].map(info::is_replica), [true, false, false]);
}

fn ids<K: 'static>() -> impl Strategy<Value = Id<K>> {
    any::<u128>().prop_map(|n| format!("{n:040x}").parse().unwrap())
}

fn epochs() -> impl Strategy<Value = Epoch> {
    any::<u64>().prop_map(Epoch)
}

fn ends() -> impl Strategy<Value = LogEnd> {
    any::<(u64, u64)>().prop_map(|(epoch, pos)| end(epoch, pos))
}

fn promises() -> impl Strategy<Value = Promise> {
    (epochs(), option::of(ids())).prop_map(|(epoch, leader)| Promise { epoch, leader })
}

/// Printable names without spaces and commas.
fn names() -> impl Strategy<Value = String> {
    vec(b'-'..=b'~', 1..12).prop_map(|bytes| String::from_utf8(bytes).unwrap())
}

fn addresses() -> impl Strategy<Value = Address> {
    // The arguments of a request must not look like a URL.
    (names(), 1..=u16::MAX).prop_map(|(host, port)| Address { host: host.replace(['@', '/'], "-"), port })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn status_round_trips(
        (node_id, run_id, history, group) in (ids(), ids(), option::of(ids()), names()),
        (promised, accepted, log_end, floor) in (promises(), epochs(), ends(), option::of(ends())),
        (ex_primary, primary, members) in (option::of(epochs()), option::of(addresses()), option::of(vec(ids(), 1..4))),
        (boot, priority, majority, flags) in any::<(u64, u32, bool, [bool; 11])>(),
        processes in vec((ids(), any::<u64>(), ids(), epochs()), 0..3),
        role in select(&["primary", "replica", "idle", "loading"][..]),
        link in select(&["up", "down", "none"][..]),
        disk in select(&["ok", "recovered", "snapshot-failed", "append-only-failed", "state-failed"][..]),
    ) {
        let [voting, commits, is_isolated, requests_handover, has_foreign_primary, is_restored, is_misconf, is_newcomer, is_starting, is_incomplete, has_outdated_files] =
            flags;
        let incarnation = |(node, boot, run, epoch)| Incarnation { node, boot: BootCount(boot), run, epoch };
        let status = NodeStatus {
            boot: BootCount(boot),
            role: NodeRole::parse(role).unwrap(),
            link: LinkState::parse(link).unwrap(),
            disk: DiskCondition::parse(disk).unwrap(),
            quorum_commit: commits,
            processes: processes.into_iter().map(incarnation).collect(),
            node_id, run_id, group, promised, accepted, log_end, floor, voting, ex_primary, history, primary, priority,
            majority, members, is_isolated, requests_handover, is_misconf,
            accepts_passive: requests_handover && voting,
            sync_refusal: has_foreign_primary.then_some(if voting { SyncRefusal::Foreign } else { SyncRefusal::Conflict }),
            identity: commits.then(|| Identity::new(id('e'), Seal::Sealed)),
            former_replicas: vec![Address { host: "::1".into(), port: 7 }; usize::from(voting) * 2],
            partners: vec![Partner { id: id('c'), address: Address { host: "::1".into(), port: 7 } }; usize::from(voting) * 2],
            is_volatile: is_isolated,
            removals: Removals::parse(if voting { "2/left/3/address=::1:7" } else { "" }),
            moved: crate::ListenerMove::parse("10.0.0.1:1+[::1]:2").filter(|_| voting),
            removal_key: voting.then(|| RemovalKey { serial: 3, digest: id('d') }),
            standing: if is_restored { Standing::Restored } else { Standing::with_defects(is_newcomer, has_outdated_files) },
            readiness: Readiness::new(is_starting, is_incomplete),
            witnesses: vec![id('d'); usize::from(is_isolated) * 3],
            dropped: is_restored.then_some(node_id),
            seeks_witnesses: is_misconf,
            slow_disks: vec![node_id; usize::from(commits) * 2],
            auto: is_misconf.then(|| crate::AutoMembers { version: 7, had_files: is_misconf, nodes: vec![id('a')] }),
            successor: is_misconf.then(|| id('b')),
            earlier: vec![(id('c'), log_end.pos); usize::from(voting) * 2],
            heard: is_starting.then_some(Duration::from_millis(7)),
        };
        for proto in [Proto::Resp2, Proto::Resp3] {
            prop_assert_eq!(NodeStatus::parse(&written(&status, proto)), Some(status.clone()));
        }
    }

    #[test]
    fn requests_round_trip(
        (name, epoch, leader, node, run, log_end) in (names(), epochs(), ids(), ids(), ids(), ends()),
        (primary, ms, flag) in (addresses(), any::<u64>(), any::<bool>()),
    ) {
        let (group, time, address) = (|| name.clone(), Duration::from_millis(ms), flag.then(|| primary.clone()));
        for request in [
            Request::Probe(flag.then_some(run)),
            Request::Forget(node),
            Request::Seal(id('e')),
            Request::Idle,
            Request::Removals(RemovalsRequest {
                group: id('e'),
                removals: Removals::parse("1/excluded/1/address=a:1"),
                senders: if flag { vec![Removed::Sentinel(run), Removed::Node(node)] } else { Vec::new() },
                reached_at: address.clone(),
            }),
            Request::Dismiss(RemovalKey { serial: 3, digest: id('d') }, vec![Removed::Sentinel(run), Removed::Node(node)]),
            Request::ForgetPeer(primary.clone()),
            Request::Restore(address.clone()),
            Request::Fence(FenceRequest { group: group(), epoch, leader, identity: flag.then(|| Identity::new(id('e'), Seal::Sealed)) }),
            Request::Prepare(PrepareRequest { group: group(), epoch, leader, time, target: flag }),
            Request::Promote(PromoteRequest { group: group(), epoch, leader, node, run, log_end, force: flag, alone: !flag }),
            Request::Follow(FollowRequest { group: group(), epoch, primary, node: flag.then_some(node) }),
            Request::Pause(group(), time, address),
            Request::Resume(group()),
        ] {
            prop_assert_eq!(parse_request(&request.words()[1..]), Ok(request));
        }
    }

    #[test]
    fn refusals_round_trip(promise in promises(), run in ids(), log_end in ends(), group in names(), ms: u64) {
        for refusal in [
            Refusal::Fenced(promise),
            Refusal::NoPromise(promise),
            Refusal::WrongRun(run),
            Refusal::Stale(log_end),
            Refusal::WrongGroup(group),
            Refusal::Leased(Duration::from_millis(ms)),
            Refusal::Jump(promise.epoch),
        ] {
            prop_assert_eq!(Refusal::parse(refusal.to_string().as_bytes()), Some(refusal));
        }
    }

    #[test]
    fn hello_round_trips(
        (addr, run_id, epoch, group, primary) in (addresses(), ids(), epochs(), names(), addresses()),
        config: u64,
    ) {
        let hello = Hello { addr, run_id, epoch: Some(epoch), group, primary, config_epoch: ConfigEpoch(config) };
        prop_assert_eq!(Hello::parse(hello.to_string().as_bytes()), Some(hello));
    }

    #[test]
    fn malformed_messages_cause_no_panic(
        name in select(&["POLICY", "RESTORE", "FENCE", "PREPARE", "PROMOTE", "FOLLOW", "PAUSE", "STALE", "FENCED"][..]),
        mut words in vec(vec(any::<u8>(), 0..4), 0..10),
    ) {
        words.insert(0, name.into());
        let _ = parse_request(&words);
        let _ = (Refusal::parse(&words.join(&b' ')), StateChange::of_push(&words.join(&b' ')));
        let _ = Hello::parse(&words.join(&b','));
        let _ = NodeStatus::parse(&Value::Array(words.into_iter().map(Value::Bulk).collect()));
    }
}

#[test]
fn members_in_info_round_trip() {
    for (value, endpoint) in [
        ("id=a,address=h:1,state=primary", Some(("h", 1))),
        ("id=a,address=::1:6380,state=lost", Some(("::1", 6380))),
        ("id=a,address=[::1]:6380,state=online", Some(("::1", 6380))),
        ("id=a,address=h:0", None),
        ("id=a,address=?", None),
    ] {
        let member = crate::info::Member::parse(value).unwrap();
        assert_eq!((member.to_string().as_str(), member.endpoint()), (value, endpoint));
    }
}
