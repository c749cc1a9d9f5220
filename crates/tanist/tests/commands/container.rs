//! Groups whose members are started as in containers: described by environment variables or by a file.

use std::fs;
use std::net::SocketAddr;

use tanist_client::{Client, fields};
use tanist_local::{TIMEOUT, wait_until};

use crate::containers::{Group, PASSWORD, check_restarts};

#[test]
fn containers_form_a_group_and_survive_restarts_and_a_lost_disk() {
    check_restarts(Group::new("variables").with_lists().started());
}

#[test]
fn containers_found_a_group_with_quorum_commit_that_survives_a_crash_of_all() {
    let group = Group::new("quorum");
    let lines = (0..6).map(|i| format!("{} 127.0.0.1 {}\n", ["node", "sentinel"][i / 3], group.ports[i]));
    let file = group.dir.join("topology.conf");
    fs::write(&file, lines.collect::<String>() + "node-directive appendonly yes\n").unwrap();
    let variables = vec![
        ("TANIST_QUORUM_COMMIT", "yes".to_owned()),
        ("TANIST_TOPOLOGY", file.display().to_string()),
        ("TANIST_PASSWORD", PASSWORD.to_owned()),
    ];
    let group = group.with(variables).started();
    wait_until("three members", || {
        group.call(0, &["INFO", "replication"]).is_some_and(|info| info.contains("tanist_quorum_members:3"))
    });
    check_restarts(group);
}

#[test]
fn containers_without_the_variable_keep_quorum_commit() {
    let mut group =
        Group::new("kept").with_lists().with(vec![("TANIST_QUORUM_COMMIT", "yes".to_owned())]).started();
    let shows = |group: &Group, member, field: &str| {
        group.call(member, &["INFO", "replication"]).is_some_and(|info| info.contains(field))
    };
    wait_until("three members", || (0..3).all(|member| shows(&group, member, "tanist_quorum_members:3")));
    wait_until("a write", || group.call(0, &["SET", "k", "1"]).as_deref() == Some("OK"));
    group.unset("TANIST_QUORUM_COMMIT");
    // Without sentinels, no other node replaces the first one.
    (3..6).for_each(|sentinel| group.stop(sentinel));
    group.restart(1, drop);
    group.restart(0, |dir| fs::remove_dir_all(dir).unwrap());
    for member in [0, 1] {
        wait_until("the start", || shows(&group, member, "role:"));
        let address = SocketAddr::from(([127, 0, 0, 1], group.ports[member]));
        let mut node = Client::login(address, TIMEOUT, Some(PASSWORD)).unwrap();
        assert_eq!(node.setting("appendfsync").unwrap(), "always");
        wait_until("the data is loaded", || !node.status().unwrap().unwrap().readiness.is_loading());
        assert!(node.request(&["SET", "k", "2"]).is_err());
    }
}

#[test]
fn container_keeps_the_files_that_it_replaces_with_those_of_the_first_node() {
    let group = Group::new("former").with_lists();
    let (volume, snapshot) =
        (group.member_dir(1), include_bytes!("../../../rdb/tests/snapshots/valkey-9.1.2.snapshot"));
    for volume in [&group.member_dir(0), &volume] {
        fs::create_dir_all(volume).unwrap();
        fs::write(volume.join("dump.rdb"), snapshot).unwrap();
    }
    let group = group.started();
    group.wait_until_ready();
    tanist_local::wait_until("quorum commit", || {
        group.call(0, &["INFO", "replication"]).is_some_and(|info| info.contains("tanist_quorum_members:3"))
    });
    assert_eq!(group.call(1, &["SAVE"]).as_deref(), Some("OK"));
    assert_ne!(fs::read(volume.join("dump.rdb")).unwrap(), snapshot);
    assert_eq!(fs::read(volume.join("before-join-1/dump.rdb")).unwrap(), snapshot);
}

#[test]
fn containers_with_a_file_get_its_directives() {
    let group = Group::new("file");
    let lines = (0..6).map(|i| format!("{} 127.0.0.1 {}\n", ["node", "sentinel"][i / 3], group.ports[i]));
    let directives = format!(
        "node-directive requirepass {0}\nnode-directive maxclients 500\nnode-directive logfile other\n\
         sentinel-directive failover-timeout 54321\nmember-directive 127.0.0.1 {1} maxclients 600\n",
        tanist_text::words::quote(PASSWORD.as_bytes()),
        group.ports[1]
    );
    let file = group.dir.join("topology.conf");
    fs::write(&file, lines.collect::<String>() + &directives).unwrap();
    let group = group.with(vec![("TANIST_TOPOLOGY", file.display().to_string())]).started();
    group.wait_until_ready();
    let value = |member: usize, command: &[&str], name: &str| {
        let address = SocketAddr::from(([127, 0, 0, 1], group.ports[member]));
        let password = if member < 3 { PASSWORD } else { "s" };
        let mut client = Client::login(address, TIMEOUT, Some(password)).unwrap();
        fields(&client.call(command).unwrap()).remove(name)
    };
    let max_clients = |member| value(member, &["CONFIG", "GET", "maxclients"], "maxclients");
    assert_eq!([0, 1].map(max_clients), [Some("500".to_owned()), Some("600".to_owned())]);
    assert_eq!(value(3, &["SENTINEL", "MASTER", "mymaster"], "failover-timeout").as_deref(), Some("54321"));
    assert!(group.member_dir(0).join("log").exists() && !group.member_dir(0).join("other").exists());
    check_restarts(group);
}
