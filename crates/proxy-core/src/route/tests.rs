use super::*;

fn at(millis: u64) -> Mono {
    Mono::from_millis(millis)
}

fn node(host: &str) -> Address {
    Address { host: host.into(), port: 1 }
}

fn address(sentinel: usize) -> Address {
    node(&format!("sentinel-{sentinel}"))
}

fn view(millis: u64, host: &str, epoch: usize) -> View {
    View { asked_at: at(millis), primary: (!host.is_empty()).then(|| node(host)), epoch, ..View::default() }
}

#[test]
fn highest_epoch_wins_until_its_sentinel_has_been_silent_for_long() {
    let mut route = Route::new((0..3).map(address));
    for (sentinel, view, expected) in [
        (0, view(0, "a", 1), "a"),
        (1, view(0, "alias", 1), "a"),
        (2, view(10, "b", 2), "b"),
        (1, view(9_000, "a", 1), "b"),
        (0, view(11_000, "", 1), "a"),
        (1, view(11_000, "", 1), ""),
    ] {
        route.report(&address(sentinel), view);
        assert_eq!(route.primary().map_or("", |primary| &primary.host), expected);
    }
}

#[test]
fn sentinel_of_another_group_does_not_win_with_its_epoch() {
    let mut route = Route::new((0..3).map(address));
    for (sentinel, millis, host, epoch, id) in
        [(0, 0, "a", 1, 1), (2, 0, "x", 9, 2), (1, 0, "a", 1, 1), (2, 20_000, "x", 9, 2)]
    {
        route.report(
            &address(sentinel),
            View { group: Some(GroupId::from_bytes([id; 20])), ..view(millis, host, epoch) },
        );
        assert_eq!(route.primary(), (millis == 0).then_some(&node("a")));
    }
}

#[test]
fn client_that_the_primary_has_closed_waits_for_the_end_of_the_switchover() {
    let mut route = Route::new((0..2).map(address));
    (0..2).for_each(|sentinel| route.report(&address(sentinel), view(0, "a", 1)));
    assert!(!route.admits(at(1), at(1)), "no connection shows that the node has kept its role");
    assert!(route.admits(at(1), at(11)));
    route.note_opened();
    assert!(route.admits(at(1), at(1)));
    route.note_closed_by_node(at(2));
    route.report(&address(0), view(3, "a", 1));
    assert!(!route.admits(at(3), at(4)), "the other sentinel may be the leader");
    assert!(route.admits(at(3), at(1001)), "or lost");
    // The switch can come between the two requests of a view.
    for named in ["a", "b"] {
        route.report(&address(1), View { replacing: Some(node("a")), ..view(5, named, 1) });
        assert!(!route.admits(at(3), at(6)));
    }
    route.report(&address(1), view(7, "b", 2));
    assert!(route.admits(at(3), at(8)));
}

/// Reports the view of a sentinel in a group, which lists these others.
fn report(route: &mut Route, sentinel: usize, group: u8, view: View, others: &[usize]) {
    let others = others.iter().map(|other| (other.to_string(), address(*other))).collect();
    let group = Some(GroupId::from_bytes([group; 20]));
    route.report(&address(sentinel), View { id: Some(sentinel.to_string()), others, group, ..view });
}

#[test]
fn listed_sentinels_replace_the_given_ones() {
    let mut route = Route::new([address(0)]);
    report(&mut route, 0, 1, view(0, "a", 1), &[1, 2]);
    report(&mut route, 1, 1, view(20_000, "b", 2), &[3]);
    assert_eq!(Vec::from_iter(route.sentinels().cloned()), [0, 1, 3].map(address));
    report(&mut route, 3, 1, view(40_000, "c", 3), &[]);
    assert_eq!((route.primary(), route.replying(at(40_000))), (Some(&node("c")), 1));
}

#[test]
fn sentinel_that_has_lost_its_address_is_not_learned() {
    let mut route = Route::new([address(0)]);
    let others = vec![("1".into(), Address { port: 0, ..address(1) }), ("2".into(), address(2))];
    route.report(&address(0), View { others, ..view(0, "a", 1) });
    assert_eq!(Vec::from_iter(route.sentinels().cloned()), [0, 2].map(address));
}

#[test]
fn sentinels_of_another_group_are_neither_learned_nor_followed() {
    let mut route = Route::new((0..3).map(address));
    (0..2).for_each(|sentinel| report(&mut route, sentinel, 1, view(0, "a", 1), &[3, 4, 5]));
    report(&mut route, 2, 2, view(0, "x", 9), &[6]);
    (3..6).for_each(|sentinel| report(&mut route, sentinel, 2, view(0, "x", 9), &[7]));
    assert_eq!(Vec::from_iter(route.sentinels().cloned()), [0, 1, 2, 3, 4, 5].map(address));
    assert_eq!(route.primary(), Some(&node("a")));
}

#[test]
fn given_sentinel_is_not_asked_again_at_its_listed_address() {
    let mut route = Route::new([address(0), node("alias")]);
    report(&mut route, 0, 1, view(0, "a", 1), &[1]);
    assert_eq!(route.sentinels().count(), 3);
    let group = Some(GroupId::from_bytes([1; 20]));
    route.report(&node("alias"), View { id: Some("1".into()), group, ..view(0, "a", 1) });
    assert_eq!(route.sentinels().count(), 2);
}

#[test]
fn new_group_at_the_given_addresses_replaces_the_listed_sentinels() {
    let mut route = Route::new([address(0)]);
    report(&mut route, 0, 1, view(0, "a", 5), &[1, 2]);
    (1..3).for_each(|sentinel| report(&mut route, sentinel, 1, view(0, "a", 5), &[0]));
    report(&mut route, 0, 2, view(1_000, "x", 1), &[3]);
    assert_eq!(route.primary(), Some(&node("a")), "the group is still there");
    report(&mut route, 0, 2, view(20_000, "x", 1), &[3]);
    assert_eq!((route.primary(), route.sentinels().count()), (Some(&node("x")), 2));
}

#[test]
fn listed_address_of_a_group_without_an_id_counts_only_with_the_listed_sentinel() {
    let mut route = Route::new([address(0)]);
    route.report(&address(0), View { others: vec![("1".into(), address(1))], ..view(0, "a", 1) });
    for (id, expected) in [(Some("other"), "a"), (None, "a"), (Some("1"), "b")] {
        route.report(&address(1), View { id: id.map(Into::into), ..view(0, "b", 9) });
        assert_eq!(route.primary(), Some(&node(expected)));
    }
}
