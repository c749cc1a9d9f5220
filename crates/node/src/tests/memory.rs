//! `maxmemory` under `noeviction`.

use super::*;

const OOM: &str = "-OOM command not allowed when used memory > 'maxmemory'.";

/// Returns a world at its memory limit, and a client.
fn full() -> (World, SessionId) {
    let (mut w, c) = World::configured(&[NO_SAVES, ("maxmemory", "200kb")]).with_client();
    let value = "x".repeat(10_000);
    for i in 0.. {
        if w.run(c, &format!("SET k{i} {value}")) == OOM {
            assert!(i > 5, "full too early");
            return (w, c);
        }
        assert!(i < 100, "never full");
    }
    unreachable!()
}

#[test]
fn oom_rejects_only_commands_that_may_add_data() {
    let (mut w, c) = full();
    for line in ["SET a 1", "APPEND k0 x", "INCR n", "MSET a 1", "SETRANGE k0 0 x", "COPY k0 z", "SET a 1 XX"]
    {
        assert_eq!(w.run(c, line), OOM, "{line}");
    }
    for line in ["GET nokey", "DEL nokey", "EXPIRE nokey 1", "RENAME k0 k00", "GETDEL nokey", "PERSIST k1"] {
        assert_ne!(w.run(c, line), OOM, "{line}");
    }
    w.run(c, "FLUSHALL");
    assert_eq!(w.run(c, "SET a 1"), "OK");
}

#[test]
fn oom_rejects_whole_transaction() {
    let (mut w, c) = full();
    w.run(c, "MULTI");
    assert_eq!(w.run(c, "SET a 1"), OOM);
    assert_eq!(w.run(c, "EXEC"), "-EXECABORT Transaction discarded because of previous errors.");
    // Queued below the limit, run above it.
    w.run(c, "FLUSHALL");
    w.run(c, "MULTI");
    assert_eq!(w.run(c, "SET a 1"), "QUEUED");
    let other = w.connect();
    while w.run(other, &format!("APPEND big {}", "x".repeat(50_000))) != OOM {}
    assert_eq!(
        w.run(c, "EXEC"),
        "-EXECABORT Transaction discarded because of: OOM command not allowed when used memory > 'maxmemory'."
    );
    assert_eq!(w.run(c, "EXEC"), "-ERR EXEC without MULTI");
    assert_eq!(w.run(c, "GET a"), "(nil)");
}
