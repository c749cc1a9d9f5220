//! Content of a snapshot file besides the data, and which files are accepted.

use super::saving::save_all;
use super::*;
use crate::LoadError;
use tanist_rdb::RdbError;

fn with_settings(settings: &[(&str, &str)]) -> (World, SessionId) {
    World::configured(&[&[NO_SAVES, DEBUG_ON], settings].concat()).with_client()
}

pub(super) fn save(w: &mut World) -> Vec<u8> {
    w.node.save_begin(w.now, crate::snapshot::SaveKind::Background, &mut w.outs);
    save_all(w).expect("a file")
}

pub(super) fn load(w: &mut World, file: &[u8]) -> Result<u64, LoadError> {
    w.node.load_begin(w.now, None);
    w.node.load_bytes(w.now, file)?;
    w.node.load_end(w.now, &mut w.outs)
}

#[test]
fn wrong_checksum_is_rejected_unless_checks_are_off() {
    let (mut w, c) = with_settings(&[]);
    w.run(c, "SET a 1");
    let mut file = save(&mut w);
    *file.last_mut().expect("a checksum") ^= 1;
    assert!(matches!(load(&mut w, &file), Err(LoadError::Rdb(RdbError::Checksum { .. }))));
    let (mut unchecked, c) = with_settings(&[("rdbchecksum", "no")]);
    assert_eq!(load(&mut unchecked, &file), Ok(1));
    assert_eq!(unchecked.run(c, "GET a"), "1");
    let (mut debugged, c) = with_settings(&[]);
    debugged.run(c, "DEBUG SET-SKIP-CHECKSUM-VALIDATION 1");
    assert_eq!(load(&mut debugged, &file), Ok(1));
}

/// Large collections are written by other code.
#[test]
fn snapshot_keeps_idle_time_or_frequency_by_policy() {
    const POLICIES: [&str; 3] = ["allkeys-lru", "volatile-lfu", "noeviction"];
    let files = POLICIES.map(|policy| {
        let (mut w, c) = with_settings(&[("maxmemory-policy", policy), ("lfu-decay-time", "1")]);
        for i in 0..200 {
            w.run(c, &format!("HSET large field:{i} {}", "x".repeat(1000)));
        }
        w.run(c, "SET short 1");
        w.run(c, "DUMP short");
        if policy == "volatile-lfu" {
            for key in ["short", "large"] {
                let dump = w.raw(c, format!("DUMP {key}\r\n").as_bytes()).0;
                let dump = decode(&dump)[0].as_bytes().expect("a payload").to_vec();
                let args: [&[u8]; 7] = [b"RESTORE", key.as_bytes(), b"0", &dump, b"REPLACE", b"FREQ", b"100"];
                w.send(c, &args);
            }
        }
        w.advance_ms(600_000);
        save(&mut w)
    });
    for (file, saved_policy) in files.iter().zip(POLICIES) {
        for loaded_policy in POLICIES {
            let (mut w, c) = with_settings(&[("maxmemory-policy", loaded_policy), ("lfu-decay-time", "1")]);
            assert_eq!(load(&mut w, file), Ok(2));
            let (subcommand, expected) = match (saved_policy, loaded_policy) {
                ("volatile-lfu", "volatile-lfu") => ("FREQ", ":90"),
                (_, "volatile-lfu") => ("FREQ", ":5"),
                ("allkeys-lru", _) => ("IDLETIME", ":600"),
                _ => ("IDLETIME", ":0"),
            };
            for key in ["short", "large"] {
                assert_eq!(
                    w.run(c, &format!("OBJECT {subcommand} {key}")),
                    expected,
                    "{saved_policy}, {loaded_policy}: {key}"
                );
            }
        }
    }
}

#[test]
fn save_hangs_while_its_chunk_stays_unwritten() {
    let (mut w, c) = with_settings(&[]);
    w.run(c, "BGSAVE");
    w.advance_ms(0);
    w.advance_ms(29_000);
    assert!(!w.node.saving.hangs(w.now.mono));
    w.advance_ms(1_000);
    assert!(w.node.saving.hangs(w.now.mono));
    w.step(Input::SaveWritten(Ok(())));
    assert!(!w.node.saving.hangs(w.now.mono));
}

#[test]
fn flushall_cancels_a_background_save() {
    let (mut w, c) = with_settings(&[]);
    w.run(c, "SET a 1");
    w.run(c, "BGSAVE");
    w.advance_ms(0);
    assert!(w.outs.drain().any(|o| matches!(o, Output::SaveBytes { last: true, .. })));
    assert!(w.node.awaits_snapshot());
    assert_eq!(w.run(c, "FLUSHALL"), "OK");
    assert!(w.outs.drain().any(|o| matches!(o, Output::SaveCancel)));
    assert!(!w.node.awaits_snapshot(), "the shell must not replace the snapshot file");
    w.step(Input::SaveWritten(Err("cancelled".into())));
    assert!(w.node.awaits_snapshot());
    assert_eq!(w.run(c, "SET b 1"), "OK", "no save has failed");
}
