//! `replicate-settings`: `CONFIG SET` on the primary reaches the replicas, and yields to a later edit of a file.

use super::*;

const POLICY: &str = "maxmemory-policy";

fn value(c: &Group, i: usize, name: &str) -> String {
    c.members[i].world.node.config.get(name).expect("a directive")
}

/// Restarts a replica whose configuration has this policy, or no line for it.
fn restart(c: &mut Group, i: usize, boot: u64, policy: &str) {
    c.advance_times(4, 500);
    c.stop(i);
    c.start_with(i, boot, |node| {
        if !policy.is_empty() {
            node.config.set(POLICY, &[policy]).expect("a policy");
        }
        node.note_files_read();
    });
    c.advance_times(4, 500);
}

/// Lets a node save its configuration.
fn rewrite(c: &mut Group, i: usize) {
    let w = &mut c.members[i].world;
    let lines = w.node.rewritten_lines();
    w.node.group_settings.rewrites.push_back(lines);
    w.step(Input::Rewritten { session: None, result: Ok(()) });
}

fn promote(c: &mut Group, i: usize) {
    c.run(i, "REPLICAOF NO ONE");
    c.advance_times(4, 500);
    c.follow(1 - i, i);
    c.advance_times(4, 500);
}

#[test]
fn settings_stay_with_a_node_that_does_not_replicate_them() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET replicate-settings no");
    let end = c.end(0);
    c.run(0, "CONFIG SET notify-keyspace-events Egx");
    assert_eq!((value(&c, 1, "notify-keyspace-events"), c.end(0)), (String::new(), end));
}

#[test]
fn keyspace_events_continue_after_a_promotion_and_settings_of_the_host_stay() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET notify-keyspace-events E$ maxmemory 1gb");
    promote(&mut c, 1);
    assert_eq!([value(&c, 1, "maxmemory"), value(&c, 1, "replicate-settings")], ["0", "yes"]);
    let subscriber = c.members[1].world.connect();
    c.members[1].world.run(subscriber, "SUBSCRIBE __keyevent@0__:set");
    c.run(1, "SET session 1");
    assert!(c.members[1].replies[&subscriber].ends_with(b"session\r\n"));
}

#[test]
fn each_replicated_directive_takes_the_value_that_another_node_reports() {
    for name in tanist_config::REPLICATED {
        let mut c = Group::replicated(2);
        let values = ["yes", "allkeys-lfu", "0.02", "7", "3000000", "Kh"];
        let is_set = |value: &&str| c.run(0, &format!("CONFIG SET {name} {value}")) == "OK";
        values.into_iter().find(is_set).expect(name);
        assert_ne!(Some(value(&c, 0, name)), ServerConfig::of_redis().get(name));
        assert_eq!(value(&c, 1, name), value(&c, 0, name), "{name}");
    }
}

#[test]
fn full_resync_brings_the_settings_and_keeps_those_that_it_lacks() {
    let mut c = Group::new(4);
    c.run(0, "CONFIG SET maxmemory-policy allkeys-lru");
    assert_eq!(c.end(0), 0, "a standalone node logs nothing");
    c.follow(1, 0);
    c.follow(2, 0);
    assert_eq!([1, 2].map(|i| value(&c, i, POLICY)), ["allkeys-lru"; 2]);
    c.follow(2, 3);
    assert_eq!(value(&c, 2, POLICY), "allkeys-lru");
}

#[test]
fn command_on_a_replica_changes_only_that_node_also_after_its_promotion() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET maxmemory-policy volatile-lru");
    assert_eq!(c.run(1, "CONFIG SET maxmemory-policy allkeys-lru lfu-log-factor 3"), "OK");
    c.run(0, "CONFIG SET maxmemory-samples 7");
    promote(&mut c, 1);
    assert_eq!([0, 1].map(|i| value(&c, i, POLICY)), ["volatile-lru", "allkeys-lru"]);
    assert_eq!([0, 1].map(|i| value(&c, i, "lfu-log-factor")), ["10", "3"]);
}

#[test]
fn value_that_the_primary_has_already_corrects_a_replica() {
    let mut c = Group::replicated(2);
    for _ in 0..2 {
        c.run(1, "CONFIG SET maxmemory-policy allkeys-lru");
        c.run(0, "CONFIG SET maxmemory-policy noeviction");
        assert_eq!(value(&c, 1, POLICY), "noeviction");
    }
}

#[test]
fn change_that_is_saved_before_it_can_be_logged_reaches_the_replicas() {
    let mut c = Group::replicated(2);
    c.run(0, "CLIENT PAUSE 1000 WRITE");
    c.run(0, "CONFIG SET maxmemory-policy allkeys-lru");
    rewrite(&mut c, 0);
    c.advance_times(4, 500);
    assert_eq!(value(&c, 1, POLICY), "allkeys-lru");
}

#[test]
fn restart_keeps_the_value_of_the_group_also_with_an_older_snapshot() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET maxmemory-policy allkeys-lru");
    c.run(1, "SAVE");
    c.run(0, "CONFIG SET maxmemory-policy volatile-ttl");
    c.stop(0);
    restart(&mut c, 1, 2, "");
    assert_eq!([value(&c, 1, POLICY), value(&c, 1, "replicate-settings")], ["volatile-ttl", "yes"]);
}

#[test]
fn edited_file_wins_on_its_node_and_for_the_group_after_its_promotion() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET maxmemory-policy allkeys-lru");
    for boot in [2, 3] {
        restart(&mut c, 1, boot, "volatile-lru");
        c.run(0, &format!("CONFIG SET maxmemory-samples {boot}"));
        assert_eq!(
            [value(&c, 1, POLICY), value(&c, 1, "maxmemory-samples")],
            ["volatile-lru".into(), boot.to_string()]
        );
    }
    promote(&mut c, 1);
    assert_eq!(value(&c, 0, POLICY), "volatile-lru");
}

#[test]
fn line_with_the_default_is_an_edit_too() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET maxmemory-policy allkeys-lru");
    restart(&mut c, 1, 2, "noeviction");
    assert_eq!(value(&c, 1, POLICY), "noeviction");
}

#[test]
fn saved_file_can_be_edited_back_to_its_first_value() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET maxmemory-policy allkeys-lru");
    rewrite(&mut c, 1);
    c.advance_times(4, 500);
    restart(&mut c, 1, 2, "");
    assert_eq!(value(&c, 1, POLICY), "noeviction");
    c.run(0, "CONFIG SET maxmemory-policy volatile-ttl");
    assert_eq!(value(&c, 1, POLICY), "volatile-ttl", "a later command wins again");
}

#[test]
fn turning_it_off_keeps_the_values_until_the_next_start() {
    let mut c = Group::replicated(2);
    c.run(0, "CONFIG SET maxmemory-policy allkeys-lru");
    c.run(0, "CONFIG SET replicate-settings no maxmemory-policy volatile-lru");
    assert_eq!([value(&c, 1, "replicate-settings"), value(&c, 1, POLICY)], ["no", "allkeys-lru"]);
    restart(&mut c, 1, 2, "noeviction");
    assert_eq!(value(&c, 1, POLICY), "noeviction");
}

#[test]
fn reply_waits_for_the_commit_unless_the_majority_is_lost() {
    for (pause, waits) in [(0, true), (3000, false)] {
        let mut c = Group::new(3);
        c.run(0, "CONFIG SET quorum-commit yes");
        (1..3).for_each(|i| c.follow(i, 0));
        c.advance_ms(100);
        (1..3).for_each(|i| c.members[i].frozen = true);
        c.advance_ms(pause);
        let id = c.members[0].world.connect();
        assert_eq!(
            c.members[0].world.replies(id, "CONFIG SET maxmemory-policy allkeys-lru").is_empty(),
            waits
        );
        (1..3).for_each(|i| c.members[i].frozen = false);
        c.advance_times(4, 500);
        assert_eq!(c.members[0].replies.get(&id).is_some_and(|reply| reply == b"+OK\r\n"), waits);
        assert_eq!(value(&c, 1, POLICY), "allkeys-lru");
    }
}
