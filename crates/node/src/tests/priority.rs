//! The sessions and commands that may overtake the queue of clients.

use super::*;
use crate::SentinelUse;

#[test]
fn only_a_named_session_that_may_change_roles_and_uses_no_data_has_priority() {
    let mut w = World::new();
    let admin = w.connect();
    w.run_all(
        admin,
        &[
            "ACL SETUSER app on nopass ~* +@all -@admin",
            "ACL SETUSER ours on nopass +client +tanist",
            "ACL SETUSER classic on nopass +client +slaveof",
        ],
    );
    const NAME: &str = "CLIENT SETNAME sentinel-1234abcd-cmd";
    for (lines, expected) in [
        (&[NAME][..], true),
        (&["AUTH ours x", NAME], true),
        (&["AUTH classic x", NAME], true),
        (&["AUTH app x", NAME], false),
        (&["TANIST STATUS"], false),
        (&["GET a", NAME], false),
        (&[NAME, "MULTI", "KEYS *"], false),
    ] {
        let id = w.connect();
        lines.iter().for_each(|line| _ = w.run(id, line));
        assert_eq!(w.node.has_priority(id), expected, "{lines:?}");
    }
    w.run_all(admin, &["CONFIG SET requirepass secret"]);
    let id = w.connect();
    w.run(id, NAME);
    assert!(!w.node.has_priority(id));
}

#[test]
fn only_commands_that_sentinels_send_are_orders() {
    let preparer = World::new().node.preparer();
    let use_of = |line: &str| {
        let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        preparer.sentinel_use(tanist_resp::Args::from_slices(&words))
    };
    for line in ["auth x", "CLIENT SETNAME a", "TANIST LOGIN a b c"] {
        assert_eq!(use_of(line), Some(SentinelUse::Login), "{line}");
    }
    for line in ["PING", "TANIST FOLLOW g 1 h 1 -", "CLIENT KILL TYPE normal", "PUBLISH __sentinel__:hello x"]
    {
        assert_eq!(use_of(line), Some(SentinelUse::Order), "{line}");
    }
    for line in ["TANIST FENCE g 1 a 0", "SLAVEOF NO ONE", "EXEC"] {
        assert_eq!(use_of(line), Some(SentinelUse::Detach), "{line}");
    }
    for line in [
        "GET a",
        "KEYS *",
        "CLIENT",
        "CLIENT LIST",
        "PUBLISH news x",
        "SUBSCRIBE news",
        "TANIST WATCH",
        "NOSUCH",
    ] {
        assert_eq!(use_of(line), None, "{line}");
    }
}
