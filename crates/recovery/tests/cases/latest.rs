//! The cases of `latest.txt`.

use super::{assert_covers, check};
use tanist_recovery::start::{Evidence, LaterSnapshot, latest_file};

const CASES: &str = include_str!("latest.txt");

fn decide(lines: &[&str]) -> String {
    let mut snapshot = LaterSnapshot { has_rival: true, ..LaterSnapshot::default() };
    for word in lines[0].split_whitespace() {
        match word {
            "recorded" => snapshot.is_recorded = Some(true),
            "unrecorded" => snapshot.is_recorded = Some(false),
            "saved-here" => snapshot.seems_saved_here = true,
            "copied" => snapshot.seems_saved_here = false,
            "ahead" => snapshot.is_ahead = true,
            "contained" => snapshot.is_contained = true,
            "left" => snapshot.was_left = true,
            "returned" => snapshot.has_returned = true,
            "resynced" => snapshot.follows_resync = true,
            "empty" => snapshot.is_empty = true,
            "expected" => snapshot.is_expected_to_load = true,
            "no-rival" => snapshot.has_rival = false,
            _ => panic!("unknown word {word}"),
        }
    }
    let (latest, evidence) = latest_file(&snapshot);
    format!("{latest:?}: {evidence:?}")
}

#[test]
fn cases() {
    check(CASES, decide);
}

#[test]
fn each_reason_has_a_case() {
    assert_covers::<Evidence>(CASES);
}
