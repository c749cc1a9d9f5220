use super::*;
use crate::ports::local;

/// Returns the `INFO` of a primary with these lines changed.
fn info(lines: &str) -> Info {
    let usual = "run_id:r uptime_in_seconds:1 role:master master_replid:a master_repl_offset:0 connected_slaves:0 \
        connected_clients:1 used_memory:9 maxmemory:0 maxmemory_policy:noeviction evicted_keys:0 rdb_changes_since_last_save:0";
    let fields = usual.split_whitespace().chain(lines.lines()).filter_map(|line| line.split_once(':'));
    Info::read(&fields.map(|(name, value)| (name.into(), value.into())).collect()).unwrap()
}

fn sentinel(port: u16) -> SentinelView {
    let others = [101, 102, 103].into_iter().filter(|p| *p != port);
    SentinelView {
        answers: true,
        primary: parse_addr("127.0.0.1", "1"),
        flags: "master".into(),
        replicas: [2, 3].map(|port| (local(port), "slave".to_owned())).into(),
        sentinels: others.map(|p| (local(p), "sentinel".to_owned())).collect(),
        config_epoch: 4,
        ..SentinelView::new(&format!("sentinel-{}", port - 100), local(port))
    }
}

fn consistent_view() -> View {
    let node = |port: u16| NodeView {
        answers: true,
        role: if port == 1 { "primary" } else { "replica" }.into(),
        follows: (port != 1).then(|| parse_addr("127.0.0.1", "1").unwrap()),
        link: if port == 1 { "" } else { "up" }.into(),
        online: if port == 1 { [2, 3].map(local).to_vec() } else { vec![] },
        ..NodeView::new(&format!("node-{port}"), local(port))
    };
    View {
        nodes: (1..=3).map(node).collect(),
        sentinels: (101..=103).map(sentinel).collect(),
        ..View::default()
    }
}

#[test]
fn consistent_group_agrees() {
    assert_eq!(consistent_view().agreement(), Ok(parse_addr("127.0.0.1", "1").unwrap()));
}

/// After a failover, sentinels show for seconds what others last reported about the old primary.
#[test]
fn outdated_master_down_flag_is_ignored() {
    let mut view = consistent_view();
    view.sentinels[0].sentinels.insert(local(103), "sentinel,master_down".to_owned());
    assert!(view.agreement().is_ok());
    view.sentinels[0].sentinels.insert(local(103), "s_down,sentinel,master_down".to_owned());
    assert!(view.agreement().is_err());
}

#[test]
fn loading_node_is_reported() {
    let read_node = |lines: &[(&str, &str)]| {
        let mut node = NodeView::new("node-1", local(1));
        read_info(
            &mut node,
            &info(&lines.iter().map(|(name, value)| format!("{name}:{value}\n")).collect::<String>()),
        );
        node
    };
    let loading = [
        ("role", "slave"),
        ("loading", "1"),
        ("loading_loaded_bytes", "42"),
        ("loading_loaded_perc", "41.7"),
    ];
    let node = read_node(&loading);
    assert_eq!(
        (node.loading_text().as_deref(), node.progress),
        (Some("node-1 is loading its data (42 %)"), 42)
    );
    let mut view = consistent_view();
    view.nodes[2] = node;
    assert_eq!(view.agreement(), Err("node-1 is loading its data (42 %)".into()));
    assert_eq!(read_node(&[("loading", "1")]).loading_text().as_deref(), Some("node-1 is loading its data"));
    let node = read_node(&[("loading", "0"), ("master_sync_read_bytes", "7")]);
    assert_eq!((node.loading_text(), node.progress), (None, 7));
}

/// Each disagreement is detected and described.
#[test]
fn every_disagreement_is_described() {
    type Change = fn(&mut View);
    let cases: [(&str, Change); 11] = [
        ("the group is not running", |v| {
            v.nodes.iter_mut().for_each(|n| n.answers = false);
            v.sentinels.iter_mut().for_each(|s| s.answers = false);
        }),
        ("names no primary", |v| v.sentinels[1].primary = None),
        ("different primaries", |v| v.sentinels[2].primary = parse_addr("127.0.0.1", "2")),
        ("does not answer", |v| v.nodes[2].answers = false),
        ("its role is idle", |v| v.nodes[0].role = "idle".into()),
        ("does not follow", |v| v.nodes[1].follows = parse_addr("127.0.0.1", "3")),
        ("not in sync", |v| v.nodes[1].link = "down".into()),
        ("1 of 2 replicas online", |v| v.nodes[0].online = vec![local(3)]),
        ("master,s_down", |v| v.sentinels[0].flags = "master,s_down".into()),
        ("does not know sentinel-3", |v| drop(v.sentinels[0].sentinels.remove(&local(103)))),
        ("another configuration epoch", |v| v.sentinels[2].config_epoch = 5),
    ];
    for (expected, change) in cases {
        let mut view = consistent_view();
        change(&mut view);
        let reason = view.agreement().unwrap_err();
        assert!(reason.contains(expected), "{reason:?} should say {expected:?}");
    }
}

#[test]
fn info_of_primary_and_replica_is_read() {
    let mut primary = NodeView::new("node-1", local(7001));
    let text = "role:master\nslave0:ip=127.0.0.1,port=7002,state=online,offset=9,lag=0\n\
                slave1:ip=127.0.0.1,port=7003,state=wait_bgsave,offset=0,lag=0\nmaster_repl_offset:12\n\
                slave_expires_tracked_keys:0\nredis_version:7.0.15";
    read_info(&mut primary, &info(text));
    assert_eq!(
        (primary.role.as_str(), primary.offset, primary.online),
        ("primary", Some(12), vec![local(7002)])
    );
    assert_eq!(primary.version, "redis 7.0.15");
    let mut replica = NodeView::new("node-2", local(7002));
    let text = "role:slave\nmaster_host:127.0.0.1\nmaster_port:7001\nmaster_link_status:up\n\
                slave_repl_offset:9\nmaster_repl_offset:9";
    read_info(&mut replica, &info(text));
    assert_eq!((replica.role.as_str(), replica.offset, replica.link.as_str()), ("replica", Some(9), "up"));
    assert_eq!(replica.follows, parse_addr("127.0.0.1", "7001"));
}

#[test]
fn members_with_the_same_port_are_told_apart() {
    let addr = |host: u8, port| SocketAddr::from(([127, 0, 0, host], port));
    let mut view = consistent_view();
    for (node, host) in view.nodes.iter_mut().zip(1..) {
        node.addr = addr(host, 1);
    }
    for sentinel in &mut view.sentinels {
        sentinel.replicas = [2, 3].map(|host| (addr(host, 1), "slave".to_owned())).into();
    }
    assert_eq!(view.agreement(), Ok(addr(1, 1)));
    view.nodes[1].follows = Some(addr(3, 1));
    assert_eq!(view.agreement(), Err("node-2 does not follow 127.0.0.1:1 yet".into()));
    // Groups can be told to use other addresses; then the port must do.
    let named = |view: &View, reported| view.node_at(reported).map(|node| node.label.clone());
    assert_eq!(named(&view, addr(9, 1)), None);
    assert_eq!(named(&consistent_view(), addr(9, 2)).as_deref(), Some("node-2"));
}
