//! A node in a group with Redis or Valkey, whose sentinels use `SLAVEOF`.

use super::*;

#[test]
fn node_stays_in_its_group_if_a_sentinel_names_its_primary_again() {
    for (client, expected) in [("sentinel-1-cmd", Some("g")), ("operator", None)] {
        let mut c = Group::replicated(2);
        assert_eq!(c.run(1, "TANIST FOLLOW g 0 h 7000 -"), "OK");
        let world = &mut c.members[1].world;
        let session = world.connect();
        world.run(session, &format!("CLIENT SETNAME {client}"));
        assert!(world.run(session, "SLAVEOF h 7000").starts_with("OK Already"));
        c.advance_ms(100);
        let stored = crate::decode_state(c.members[1].states.last().unwrap()).unwrap();
        assert_eq!(stored.group.as_deref(), expected);
    }
}
