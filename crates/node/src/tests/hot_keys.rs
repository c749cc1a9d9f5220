//! `HOTKEYS`, and the sizes of values in `INFO`.

use super::*;

#[test]
fn keys_are_ranked_by_their_traffic_until_the_session_ends() {
    let (mut w, c) = World::new().with_client();
    w.run(c, &format!("SET before {}", "x".repeat(5000)));
    assert_eq!(w.run(c, "HOTKEYS START METRICS 1 NET COUNT 2 DURATION 5"), "OK");
    for (key, size) in [("small", 1), ("large", 1000), ("medium", 100)] {
        w.run(c, &format!("SET {key} {}", "x".repeat(size)));
    }
    assert!(w.run(c, "HOTKEYS RESET").starts_with("-ERR hotkey tracking session in progress"));
    w.advance_ms(5_000);
    w.run(c, "GET before");
    let result = w.run(c, "HOTKEYS GET");
    let (head, ranking) = result.split_once("by-net-bytes [").unwrap();
    assert!(head.contains("tracking-active :0"), "{head}");
    assert_eq!(ranking.split(' ').step_by(2).collect::<Vec<_>>(), ["large", "medium"]);
    w.assert_replies(c, &[("HOTKEYS RESET", "OK"), ("HOTKEYS GET", "(nil)")]);
}

#[test]
fn sizes_of_few_keys_are_counted_at_once_and_those_of_many_in_the_background() {
    let (mut w, c) = World::new().with_client();
    w.run_all(c, &["SET a 12345", "RPUSH l a b c"]);
    let sizes = w.run(c, "INFO keysizes");
    assert!(sizes.contains("db0_distrib_strings_sizes:4=1") && sizes.contains("lists_items:2=1"), "{sizes}");
    (0..10_000).for_each(|n| _ = w.run(c, &format!("SET k{n} x")));
    assert_eq!(w.run(c, "INFO keysizes"), sizes);
    w.advance_times(10, 100);
    assert!(w.run(c, "INFO keysizes").contains("db0_distrib_strings_sizes:1=10000,4=1"));
}
