use super::RemovalState::{Excluded, Left, Returned};
use super::*;
use proptest::prelude::*;

fn subject(number: u8) -> Removed {
    match number % 3 {
        0 => Removed::Node(NodeId::from_bytes([number; 20])),
        1 => Removed::Sentinel(RunId::from_bytes([number; 20])),
        _ => Removed::at("fe80::1%eth0", number.into()).unwrap(),
    }
}

fn key(serial: u32) -> RemovalKey {
    RemovalKey { serial, digest: tanist_types::Id::from_bytes([9; 20]) }
}

/// Lists after up to `steps` changes of subjects below `subjects`.
fn lists(subjects: u8, steps: usize) -> impl Strategy<Value = Removals> {
    proptest::collection::vec((0..subjects, 0..7u8), 0..steps).prop_map(|changes| {
        let mut list = Removals::default();
        for (number, change) in changes {
            match change {
                0 => list.remove(subject(number), Excluded),
                1 => list.remove(subject(number), Left),
                2 => list.advance(&subject(number), Left),
                3 => list.advance(&subject(number), Returned),
                _ => list.add_key(&subject(number), key(u32::from(change) - 4)),
            }
        }
        list
    })
}

#[test]
fn late_copy_of_a_removal_does_not_undo_a_return() {
    let (mut group, mut late) = (Removals::default(), Removals::default());
    late.remove(subject(4), Excluded);
    late.remove(subject(1), Excluded);
    group.remove(subject(1), Excluded);
    group.advance(&subject(1), Returned);
    let mut merged = group.merged(&late);
    assert!(!merged.excludes(&subject(1)) && merged.excludes(&subject(4)));
    merged.remove(subject(1), Excluded);
    assert!(group.merged(&merged).excludes(&subject(1)));
}

#[test]
fn address_excludes_only_a_node_of_the_group_that_lacks_its_removal() {
    let (mut list, none, node) = (Removals::default(), Removals::default(), NodeId::from_bytes([3; 20]));
    list.remove(Removed::at("Host", 1).unwrap(), Excluded);
    let suspect = Suspect { node, address: Some(("hOST", 1)), removals: &none };
    assert!(list.excludes_node(suspect));
    assert!(!list.excludes_node(Suspect { address: None, ..suspect }));
    assert!(!list.excludes_node(Suspect { address: Some(("host", 2)), ..suspect }));
    assert!(!list.excludes_node(Suspect { removals: &list, ..suspect }));
    list.remove(Removed::Node(node), Excluded);
    assert!(list.excludes_node(Suspect { node, address: None, removals: &list }));
}

#[test]
fn list_has_the_last_key_from_before_a_removal_until_that_ends() {
    let mut list = Removals::default();
    [1, 2].into_iter().for_each(|number| list.remove(subject(number), Excluded));
    let without = list.clone();
    [1, 0, 2].into_iter().for_each(|serial| list.add_key(&subject(2), key(serial)));
    assert_eq!(without.merged(&list).key(&subject(2)), Some(key(1)));
    let mut later = without;
    later.advance(&subject(2), Returned);
    assert_eq!(list.merged(&later).key(&subject(2)), None);
}

#[test]
fn each_sentinel_keeps_its_own_key_of_the_same_serial() {
    let keys = [key(0), RemovalKey { serial: 0, digest: tanist_types::Id::from_bytes([1; 20]) }];
    for (first, second) in [(keys[0], keys[1]), (keys[1], keys[0])] {
        let mut logged = Removals::default();
        logged.remove(subject(2), Excluded);
        logged.add_key(&subject(2), first);
        let mut late = logged.clone();
        late.add_key(&subject(2), second);
        assert_eq!(late.merged(&logged).key(&subject(2)), Some(second));
        assert_eq!(logged.merged(&late), logged);
    }
}

#[test]
fn full_list_drops_the_oldest_removal() {
    let mut list = Removals::default();
    (0..=MAX_REMOVALS as u8).rev().for_each(|number| list.remove(subject(number), Excluded));
    assert_eq!(list.all().len(), MAX_REMOVALS);
    assert!(list.excludes(&subject(0)) && !list.excludes(&subject(MAX_REMOVALS as u8)));
}

proptest! {
    #[test]
    fn order_of_merges_does_not_matter(a in lists(6, 12), b in lists(6, 12), c in lists(6, 12)) {
        prop_assert_eq!(a.merged(&b), b.merged(&a));
        prop_assert_eq!(a.merged(&b).merged(&c), a.merged(&b.merged(&c)));
    }

    #[test]
    fn one_exchange_makes_even_full_lists_equal(sentinel in lists(255, 900), primary in lists(255, 900)) {
        let sent = sentinel.merged(&primary);
        prop_assert_eq!(primary.merged(&sent), sent);
    }

    #[test]
    fn list_round_trips_and_skips_later_entries(list in lists(9, 12)) {
        let group = GroupId::from_bytes([1; 20]);
        prop_assert_eq!(&Removals::parse(&format!("1/later/1/x=y,{list}/more")), &list);
        let note = list.note(group);
        let body = str::from_utf8(crate::Note::Removals.body_of(&note).unwrap()).unwrap();
        prop_assert_eq!(Removals::parse_note(body), Some((group, list)));
    }

    #[test]
    fn accepted_text_is_stable(text in "([0-9]{0,11}/(left|x)/[0-9]{1,2}/(address=[aB:, ]{0,4}:[0-9]{0,6}|node=a{40}),?){0,4}") {
        let list = Removals::parse(&text);
        prop_assert_eq!(Removals::parse(&list.to_string()), list);
    }
}
