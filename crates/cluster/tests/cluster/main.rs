//! Clusters of several nodes, on a simulated network.

mod network;

use network::{Network, TIMEOUT_MS, slots};
use tanist_cluster::{Action, Cluster, Refusal, Reset, Route};
use tanist_types::HashSlot;

const ALL: &[usize] = &[0, 1, 2];

fn serves(network: &Network, i: usize, slot: u16) -> bool {
    network.core(i).is_up() && network.core(i).route(HashSlot::new(slot).unwrap()) == Route::Here
}

#[test]
fn nodes_that_meet_the_first_one_at_once_agree_and_get_distinct_epochs() {
    for (seed, size) in [(1, 1), (2, 2), (3, 3), (4, 3), (5, 5), (6, 8)] {
        let network = Network::formed(size, seed);
        network.assert_agreement(&Vec::from_iter(0..size), &format!("seed {seed}"));
        let epochs: std::collections::BTreeSet<_> =
            (0..size).map(|i| network.core(i).own().config_epoch).collect();
        assert_eq!(epochs.len(), size);
    }
}

#[test]
fn one_meeting_merges_two_clusters_and_each_disputed_slot_gets_one_owner() {
    for seed in 0..8 {
        let mut network = Network::new(4, seed);
        for (i, first, last) in [(0, 0, 9000), (1, 9001, 12_000), (2, 8000, 10_000), (3, 10_001, 16_383)] {
            network.with(i, |core, now| core.add_slots(&slots(first, last), now)).unwrap();
        }
        for (i, other) in [(0, 1), (2, 3), (1, 3)] {
            network.meet(i, other);
            network.run(500);
        }
        network.assert_agreement(&[0, 1, 2, 3], &format!("seed {seed}"));
    }
}

#[test]
fn maps_agree_again_after_random_changes_crashes_and_lost_connections() {
    for seed in 0..12 {
        let mut network = Network::formed(4, seed);
        for _ in 0..40 {
            let (i, slot) = (network.rng.below(4) as usize, network.rng.below(3) as u16);
            match network.rng.below(8) {
                0 => network.start(i),
                1 => network.break_a_connection(),
                2 => network.hosts[i].is_cut_off ^= true,
                3 => network.hosts[i].has_full_disk ^= true,
                4 => drop(network.with(i, |core, now| core.delete_slots(&slots(slot, slot), now))),
                5 => drop(network.with(i, |core, now| core.add_slots(&slots(slot, slot), now))),
                6 => network.run(300),
                _ => (0..20).for_each(|_| _ = network.step()),
            }
        }
        network.hosts.iter_mut().for_each(|host| (host.is_cut_off, host.has_full_disk) = (false, false));
        network.run(3 * TIMEOUT_MS);
        for slot in 0..3 {
            // The slot may have an owner.
            let _ = network.with(3, |core, now| core.add_slots(&slots(slot, slot), now));
        }
        network.run(100);
        network.assert_agreement(&[0, 1, 2, 3], &format!("seed {seed}"));
    }
}

#[test]
fn change_is_published_only_when_the_file_has_it() {
    let mut network = Network::formed(3, 1);
    let before = network.map(1);
    network.hosts[0].has_full_disk = true;
    network.with(0, |core, now| core.delete_slots(&slots(5, 5), now)).unwrap();
    network.run(2 * TIMEOUT_MS);
    assert_eq!(network.map(1), before);
    assert_eq!(network.hosts[0].log.matches("no space").count(), 1);
    network.hosts[0].has_full_disk = false;
    network.run(1100);
    assert_eq!(network.field(1, "cluster_slots_assigned"), "16383");
}

#[test]
fn all_nodes_restart_at_new_addresses_and_find_each_other_by_name() {
    let mut network = Network::formed(3, 1);
    ALL.iter().for_each(|&i| network.crash(i));
    // Two of them get an address that another node has had.
    for (i, last) in [(0, 2), (1, 1), (2, 77)] {
        network.hosts[i].ip = [10, 0, 0, last].into();
        network.start(i);
    }
    network.run(2 * TIMEOUT_MS);
    network.assert_agreement(ALL, "");
    assert!(
        network.map(0).iter().any(|line| line.contains(" 10.0.0.77:6379@16379,n2 ")),
        "{:?}",
        network.map(0)
    );
    // Other connections, such as those of a failover, need no name server.
    network.hosts[0].dialed.clear();
    network.with(0, |core, now| core.publish(tanist_cluster::Audience::Cluster, b"channel", b"text", now));
    network.hosts[0].dialed.sort();
    assert_eq!(network.hosts[0].dialed, ["10.0.0.1", "10.0.0.77"]);
}

#[test]
fn silent_node_fails_by_majority_and_a_minority_stops_serving() {
    let mut network = Network::formed(3, 1);
    network.hosts[2].is_cut_off = true;
    network.run(TIMEOUT_MS);
    assert!(ALL.iter().all(|&i| network.core(i).is_up()));
    network.run(TIMEOUT_MS);
    assert_eq!([0, 1, 2].map(|i| network.field(i, "cluster_nodes_fail")), ["1", "1", "0"]);
    assert!(ALL.iter().all(|&i| !network.core(i).is_up()));
    for &i in ALL {
        network.hosts[i].settings.requires_full_coverage = false;
        let settings = network.hosts[i].settings.clone();
        network.with(i, |core, now| core.configure(settings, now));
    }
    assert_eq!([0, 1, 2].map(|i| network.core(i).is_up()), [true, true, false]);
    network.hosts[2].is_cut_off = false;
    network.run(2 * TIMEOUT_MS);
    assert_eq!(network.field(0, "cluster_slots_ok"), "16384");
}

#[test]
fn slot_that_is_deleted_and_added_in_one_transaction_never_lacks_its_owner() {
    let mut network = Network::formed(3, 1);
    network.run(TIMEOUT_MS);
    let slots = [HashSlot::FIRST];
    network
        .with(0, |core, now| core.delete_slots(&slots, now).and_then(|()| core.add_slots(&slots, now)))
        .unwrap();
    while network.step() {
        assert!(ALL.iter().all(|&i| network.core(i).is_up()));
    }
    network.assert_agreement(ALL, "afterwards");
}

#[test]
fn restarted_node_never_serves_a_slot_that_was_taken_meanwhile() {
    for seed in 0..8 {
        let mut network = Network::formed(3, seed);
        let (slot, heir) = (HashSlot::FIRST, network.id(1));
        assert_eq!(
            network.with(1, |core, now| core.delete_slots(&[slot], now)),
            Err(Refusal::OtherOwner(slot))
        );
        network.crash(0);
        network.run(2 * TIMEOUT_MS);
        network.with(1, |core, now| core.set_owner(slot, heir, false, now)).unwrap();
        network.run(100);
        network.start(0);
        while network.step() {
            assert!(!serves(&network, 0, 0), "seed {seed}");
        }
        network.run(1100);
        network.assert_agreement(ALL, &format!("seed {seed}"));
        assert!(serves(&network, 1, 0) && serves(&network, 0, 1));
    }
}

#[test]
fn slot_is_not_taken_without_its_keys_in_a_move_or_by_a_node_that_is_cut_off() {
    for is_cut_off in [false, true] {
        let mut network = Network::formed(3, 1);
        let (slot, owner, heir) = (HashSlot::FIRST, network.id(0), network.id(1));
        if !is_cut_off {
            network
                .with(1, |core, now| core.open_slot(slot, tanist_cluster::Direction::Import, owner, now))
                .unwrap();
        }
        network.hosts[usize::from(is_cut_off)].is_cut_off = true;
        network.run(2 * TIMEOUT_MS);
        let job = network.with(1, |core, now| core.set_owner(slot, heir, false, now)).unwrap();
        assert!(job.is_some() && !network.core(1).is_in_own_shard(slot));
    }
}

#[test]
fn slot_that_was_opened_is_taken_without_its_keys_only_after_the_move_is_called_off() {
    let mut network = Network::formed(3, 1);
    let (slot, owner, heir) = (HashSlot::FIRST, network.id(0), network.id(1));
    network.with(1, |core, now| core.open_slot(slot, tanist_cluster::Direction::Import, owner, now)).unwrap();
    network.crash(0);
    for _ in 0..3 {
        network.run(61_000);
        _ = network.with(1, |core, now| core.set_owner(slot, heir, false, now));
        assert!(!network.core(1).is_open(slot) && !network.core(1).is_in_own_shard(slot));
    }
    network.with(1, |core, _| core.close_slot(slot));
    assert_eq!(network.with(1, |core, now| core.set_owner(slot, heir, false, now)), Ok(None));
    assert!(network.core(1).is_in_own_shard(slot));
}

#[test]
fn former_owner_learns_from_the_files_of_the_others_while_the_new_one_is_down() {
    let mut network = Network::formed(4, 1);
    network.crash(0);
    network.run(2 * TIMEOUT_MS);
    let heir = network.id(1);
    network.with(1, |core, now| core.set_owner(HashSlot::FIRST, heir, false, now)).unwrap();
    network.run(100);
    (1..4).for_each(|i| network.crash(i));
    [2, 3, 0].into_iter().for_each(|i| network.start(i));
    while network.step() {
        assert!(!serves(&network, 0, 0));
    }
    network.run(300);
    assert!(serves(&network, 0, 1) && !serves(&network, 0, 0));
}

#[test]
fn forgotten_node_stays_out_until_it_is_met_again() {
    let mut network = Network::formed(4, 1);
    let forgotten = network.id(3);
    assert_eq!(
        network.with(0, |core, now| core.forget(forgotten, now)),
        Err(Refusal::RunningPrimary(forgotten))
    );
    [2, 3].into_iter().for_each(|i| network.crash(i));
    network.run(100);
    network.with(0, |core, now| core.forget(forgotten, now)).unwrap();
    network.run(100);
    assert_eq!(network.with(1, |core, now| core.forget(forgotten, now)), Ok(()));
    network.with(0, |core, now| core.add_slots(&slots(12_288, 16_383), now)).unwrap();
    network.run(100);
    (0..4).for_each(|i| network.start(i));
    network.run(3 * TIMEOUT_MS);
    network.assert_agreement(ALL, "");
    assert!(!network.core(3).is_up() && network.hosts[3].log.contains("it has forgotten this node"));
    network.meet(1, 3);
    network.run(2 * TIMEOUT_MS);
    network.assert_agreement(&[0, 1, 2, 3], "");
    assert!(serves(&network, 0, 16_383), "its old claims have lost");
}

#[test]
fn last_owner_keeps_the_forgotten_nodes_out_when_it_meets_a_new_one() {
    let mut network = Network::new(4, 1);
    network.with(0, |core, now| core.add_slots(&slots(0, 16_383), now)).unwrap();
    [1, 2].into_iter().for_each(|i| network.meet(i, 0));
    network.run(500);
    for id in [1, 2].map(|i| network.id(i)) {
        network.with(0, |core, now| core.forget(id, now)).unwrap();
    }
    for other in [3, 1] {
        network.meet(0, other);
        network.run(2 * TIMEOUT_MS);
    }
    network.assert_agreement(&[0, 1, 3], "");
}

#[test]
fn reset_node_is_not_drawn_back_into_its_cluster() {
    for reset in [Reset::Soft, Reset::Hard] {
        let mut network = Network::formed(3, 1);
        let (id, epoch) = (network.id(2), network.field(2, "cluster_current_epoch"));
        network.with(2, |core, now| core.reset(reset, now));
        assert_eq!(
            network.field(2, "cluster_current_epoch"),
            if reset == Reset::Soft { &epoch } else { "0" }
        );
        network.run(2 * TIMEOUT_MS);
        assert_eq!((network.map(2).len(), network.field(2, "cluster_slots_assigned")), (1, "0".to_owned()));
        assert_eq!(network.id(2) == id, reset == Reset::Soft);
    }
}

#[test]
fn reset_node_claims_no_slots_for_the_keys_of_an_old_snapshot() {
    let mut network = Network::formed(3, 1);
    network.with(2, |core, now| core.reset(Reset::Soft, now));
    network.run(100);
    let (host, rng) = (&network.hosts[2], tanist_types::Rng::from_seed(1));
    let mut core = Cluster::open(host.file.as_bytes(), host.settings.clone(), rng, network.now).unwrap();
    core.start([HashSlot::FIRST].into_iter(), network.now);
    assert_eq!(core.route(HashSlot::FIRST), Route::Unassigned);
}

#[test]
fn copy_of_a_running_node_is_refused_but_a_lost_host_is_replaced() {
    let mut network = Network::formed(3, 1);
    let before = network.map(0);
    network.hosts.push(Network::new(4, 2).hosts.remove(3));
    network.hosts[3].file = network.hosts[2].file.clone();
    network.start(3);
    network.run(3 * TIMEOUT_MS);
    assert_eq!(network.map(0), before);
    assert!(serves(&network, 2, 16_383) && !serves(&network, 3, 16_383));
    assert!(network.hosts[3].log.contains("another running node has the id"));
    network.hosts[2].is_cut_off = true;
    network.run(3 * TIMEOUT_MS);
    network.assert_agreement(&[0, 1, 3], "");
}

#[test]
fn node_without_the_password_changes_nothing_in_either_direction() {
    for (passwords, from, to) in [(vec![], 0, 1), (vec![], 1, 0), (vec![b"other".to_vec()], 1, 0)] {
        let mut network = Network::new(2, 1);
        network.hosts[1].settings.passwords = passwords;
        network.start(1);
        network.meet(from, to);
        network.run(2 * TIMEOUT_MS);
        assert_eq!([0, 1].map(|i| network.map(i).len()), [1, 1]);
        assert!(network.hosts[from].log.contains("share no password"), "{}", network.hosts[from].log);
    }
}

#[test]
fn connection_is_closed_for_anything_but_a_handshake() {
    let mut network = Network::formed(2, 1);
    let (before, ip) = (network.map(0), network.hosts[0].ip);
    let ban = format!("*3\r\n$3\r\nBAN\r\n$40\r\n{}\r\n$1\r\n1\r\n", network.id(1));
    let long = format!("*9\r\n{}", format!("$600\r\n{}\r\n", "x".repeat(600)).repeat(2));
    for input in [&ban, &long, "*1\r\n$2000\r\n", "GET / HTTP/1.1\r\n", "RCmb", "*0\r\n"] {
        let closes = network.with(0, |core, now| {
            let link = core.accept(ip, None, now);
            core.received(link, input.as_bytes(), now);
            core.take_actions(now).contains(&Action::Close(link))
        });
        assert!(closes, "{input}");
    }
    (0..1000).for_each(|_| _ = network.with(0, |core, now| core.accept(ip, None, now)));
    assert!(network.core(0).connections() < 300);
    network.run(TIMEOUT_MS);
    assert_eq!((network.map(0), network.core(0).connections()), (before, 2));
}

#[test]
fn published_messages_reach_each_other_node_once_and_in_order() {
    let mut network = Network::formed(3, 1);
    for payload in ["one", "two", "three"] {
        network.with(0, |core, now| {
            core.publish(tanist_cluster::Audience::Cluster, b"news", payload.as_bytes(), now)
        });
        (0..9).for_each(|_| _ = network.step());
    }
    network.run(100);
    assert_eq!(
        [0, 1, 2].map(|i| network.hosts[i].messages.join(" ")),
        ["", "one two three", "one two three"]
    );
}

#[test]
fn idle_nodes_send_only_pings() {
    let mut network = Network::formed(5, 1);
    let sent = |network: &Network| network.field(0, "cluster_stats_messages_sent").parse::<u64>().unwrap();
    let before = sent(&network);
    network.run(5 * TIMEOUT_MS);
    assert_eq!(sent(&network) - before, 4 * 2 * 10);
}

#[test]
fn node_that_has_missed_a_change_gets_only_that_record() {
    let mut network = Network::new(4, 1);
    for i in 0..3 {
        let share: Vec<HashSlot> = HashSlot::all().skip(i).step_by(3).collect();
        network.with(i, |core, now| core.add_slots(&share, now)).unwrap();
        network.meet(i + 1, 0);
    }
    network.run(2 * TIMEOUT_MS);
    let sent = |network: &Network| network.field(1, "cluster_stats_bytes_sent").parse::<usize>().unwrap();
    let before = sent(&network);
    // The broadcast is lost with the connections, which are closed for their silence.
    network.hosts[3].is_cut_off = true;
    network.run(2 * TIMEOUT_MS);
    network.hosts[3].settings.address.hostname = "renamed".into();
    let settings = network.hosts[3].settings.clone();
    network.with(3, |core, now| core.configure(settings, now));
    network.hosts[3].is_cut_off = false;
    network.run(2 * TIMEOUT_MS);
    network.assert_agreement(&[0, 1, 2, 3], "after the partition");
    assert!(network.map(1).iter().any(|line| line.contains("renamed")));
    let scattered_record = "999:1,".len() * HashSlot::COUNT / 3;
    assert!(sent(&network) - before < scattered_record, "{}", sent(&network) - before);
}

#[test]
fn burst_of_claims_is_stored_by_its_owner_at_once_and_by_others_at_their_next_tick() {
    let mut network = Network::new(2, 1);
    network.meet(1, 0);
    network.run(500);
    for (first, last) in [(0, 9), (10, 16_383)] {
        network.with(0, |core, now| core.add_slots(&slots(first, last), now)).unwrap();
        while network.step() {}
    }
    assert!(
        network.hosts[1].file.contains("connected 0-16383"),
        "the first owner of a slot is stored at once"
    );
    network.with(0, |core, now| core.delete_slots(&slots(10, 16_383), now)).unwrap();
    while network.step() {}
    assert_eq!(network.field(1, "cluster_slots_assigned"), "10");
    let have_stored = |network: &Network| [0, 1].map(|i| network.hosts[i].file.contains("connected 0-9"));
    assert_eq!(have_stored(&network), [true, false]);
    network.run(200);
    assert_eq!(have_stored(&network), [true, true]);
}
