//! Large strings that are shared give the same replies and the same log as copies.

use super::{TestStopwatch, World, request};
use crate::{MIN_SHARED, SessionId};
use bytes::Bytes;
use tanist_resp::{Batch, Inserts, Limits, Piece};

/// Returns the commands of a line, with a large string for `%`.
fn commands(line: &str, fill: u8) -> Bytes {
    let large = vec![fill; 3 * MIN_SHARED];
    let encode = |command: &str| {
        request(
            &command
                .split(' ')
                .map(|word| if word == "%" { &large } else { word.as_bytes() })
                .collect::<Vec<_>>(),
        )
    };
    line.split("; ").flat_map(encode).collect()
}

fn run_shared(w: &mut World, id: SessionId, bytes: &Bytes) -> (Vec<u8>, Inserts) {
    let (mut batch, mut out) = (Batch::new(), Vec::new());
    batch.parse(bytes, &Limits::default(), 1000).expect("well-formed commands");
    let watch = TestStopwatch::new(w.now.mono, w.watch_step);
    let run = |node: &mut crate::Node| node.run(w.now, id, &batch, bytes, 0, &mut out, &mut w.outs, &watch);
    let inserts = w.node.share_strings(id, Some(bytes.clone()), run).1;
    (out, inserts)
}

#[test]
fn replies_log_and_statistics_are_those_of_copies() {
    let [(mut shares, a), (mut copies, b)] = [(); 2].map(|()| World::new().with_client());
    shares.record();
    copies.record();
    for (line, fill) in [
        "SET a %",
        "GET a; SET a % EX 100; GET a; PING; GET a",
        "SETNX b %; RPUSH list x; MGET a list none b; GET list",
        "SET c % NX GET; COPY c d; SETRANGE c 1 x; APPEND d y; MGET c d",
        "MSET a % b %; RENAME a e; PERSIST e; EXPIRE e 100; GET e",
        "GET e; MULTI; SET e %; GET e; EXEC; GET e",
        "GET e; EVAL return(#redis.call('get','e')) 0",
        "CLIENT REPLY SKIP; GET e; GET b; FLUSHALL",
        "SETEX f 10 %; GET f; DEL f",
        "GETSET f %",
        "GETSET f %; GETEX f EX 0; GETEX f EX 9; APPEND f x; GETDEL f; GETDEL f",
        "SET f %; COPY f h; GETDEL f; GETEX h PXAT 1; GET h",
        "CONFIG SET client-output-buffer-limit normal\t300kb\t0\t0; SET g %",
        "GET g; GET g",
    ]
    .into_iter()
    .zip(b'a'..)
    {
        let bytes = commands(line, fill);
        let (mut out, mut inserts) = run_shared(&mut shares, a, &bytes);
        inserts.copy_into(&mut out);
        assert!(out == copies.raw(b, &bytes).0, "{line}");
        assert!(shares.node.log.recorded == copies.node.log.recorded, "{line}");
        assert_eq!(shares.node.digest(), copies.node.digest(), "{line}");
        assert_eq!(shares.node.stats.net_out, copies.node.stats.net_out, "{line}");
    }
}

#[test]
fn keyspace_log_and_reply_refer_to_the_request() {
    for line in ["SET k %", "SET k % NX EX 100", "SETEX k 100 %", "GETSET k %"] {
        let ((mut w, c), bytes) = (World::new().with_client(), commands(line, b'x'));
        w.node.log.backlog.activate();
        run_shared(&mut w, c, &bytes);
        let is_in_request = |part: &[u8]| bytes.as_ptr_range().contains(&part.as_ptr());
        let middle = tanist_types::LogPos(w.node.log.end().0 / 2);
        assert!(w.node.log.backlog.slice_at(middle).is_some_and(is_in_request), "{line}");
        let ((out, inserts), mut shared) = (run_shared(&mut w, c, &commands("GET k", 0)), 0);
        inserts.for_each_piece(&out, |piece| {
            shared += usize::from(matches!(piece, Piece::Shared(part) if is_in_request(part)))
        });
        assert_eq!(shared, 1, "{line}");
    }
}

#[test]
fn string_does_not_keep_a_much_larger_request() {
    let ((mut w, c), bytes) = (World::new().with_client(), commands("MSET a % b %", b'x'));
    run_shared(&mut w, c, &bytes);
    assert!(bytes.is_unique());
}
