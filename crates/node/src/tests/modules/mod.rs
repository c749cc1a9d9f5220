//! JSON documents and Bloom filters as data types of the node.

mod recorded;

use super::effects::check_in;
use super::saving::save_all;
use super::snapshots::{load, save};
use super::*;

const ON: [(&str, &str); 4] = [NO_SAVES, DEBUG_ON, ("json-commands", "yes"), ("bloom-commands", "yes")];

fn with_modules() -> (World, SessionId) {
    World::configured(&ON).with_client()
}

/// Returns a document of about 60 bytes for each of its users.
fn users(count: usize) -> String {
    let user = |n| format!(r#""u{n}":{{"name":"user-{n}","age":{},"tags":["a","b"],"on":true}}"#, n % 90);
    format!("{{{}}}", Vec::from_iter((0..count).map(user)).join(","))
}

fn fill(w: &mut World, c: SessionId) {
    let set = format!("JSON.SET large $ {}", users(8_000));
    w.assert_replies(
        c,
        &[(&set, "OK"), ("JSON.SET small $ [1,2.5]", "OK"), ("BF.RESERVE wide 0.001 300000", "OK")],
    );
    for n in 0..500 {
        w.run_all(c, &[&format!("BF.ADD grown {n}"), &format!("BF.ADD wide {n}")]);
    }
    w.run(c, "EXPIRE large 1000");
}

#[test]
fn commands_exist_only_on_request_and_values_outlast_them() {
    let (mut w, c) = World::configured(&[NO_SAVES, DEBUG_ON]).with_client();
    let is_hidden = |w: &mut World| {
        let listings =
            ["COMMAND LIST", "COMMAND DOCS", "MODULE LIST", "INFO everything", "ACL CAT", "HELLO 2"];
        let text = listings.map(|line| w.run(c, line).to_lowercase().replace("cmdstat_json", "")).concat();
        let is_listed =
            ["rejson", "[json.set", " json.get json", " bloom]"].iter().any(|word| text.contains(word));
        !is_listed
            && w.run(c, "JSON.GET").starts_with("-ERR unknown command")
            && w.run(c, "COMMAND INFO bf.add") == "[(nil)]"
    };
    assert!(is_hidden(&mut w));
    w.assert_replies(c, &[("CONFIG SET json-commands yes", "OK"), ("JSON.SET k $ [1]", "OK")]);
    assert!(
        w.run(c, "MODULE LIST").contains("ReJSON")
            && w.run(c, "BF.ADD f x").starts_with("-ERR unknown command")
    );
    w.assert_replies(c, &[("CONFIG SET json-commands no", "OK"), ("TYPE k", "ReJSON-RL")]);
    assert!(is_hidden(&mut w));
    let file = save(&mut w);
    assert_eq!(load(&mut w, &file), Ok(1));
    w.assert_replies(c, &[("CONFIG SET json-commands yes", "OK"), ("JSON.GET k", "[1]")]);
}

#[test]
fn replica_without_the_commands_gets_the_values_by_snapshot_and_by_log() {
    let mut group = Group::new(2);
    group.run(1, "CONFIG SET replicate-settings no");
    for line in ["CONFIG SET json-commands yes bloom-commands yes", "JSON.SET old $ {}", "BF.ADD f a"] {
        group.run(0, line);
    }
    group.follow(1, 0);
    for line in ["JSON.SET old $.n 1", "JSON.NUMINCRBY old n 2", "BF.ADD f b", "BF.ADD new c"] {
        group.run(0, line);
    }
    assert!(group.run(1, "JSON.GET old").starts_with("-ERR unknown command"));
    group.run(1, "CONFIG SET json-commands yes bloom-commands yes");
    assert_eq!(
        ["JSON.GET old", "BF.MEXISTS f a b c", "BF.CARD new"].map(|line| group.run(1, line)),
        [r#"{"n":3}"#, "[:1 :1 :0]", ":1"]
    );
}

#[test]
fn snapshot_has_the_values_of_its_beginning_while_they_change() {
    let (mut w, c) = with_modules();
    fill(&mut w, c);
    let before = w.run(c, "DEBUG DIGEST");
    w.node.save_begin(w.now, crate::snapshot::SaveKind::Background, &mut w.outs);
    w.run_all(
        c,
        &["JSON.DEL large $.u7000", "JSON.NUMINCRBY large $..age 1", "BF.ADD wide more", "DEL grown"],
    );
    let file = save_all(&mut w).expect("a file");
    assert_ne!(w.run(c, "DEBUG DIGEST"), before);
    assert_eq!(load(&mut w, &file), Ok(4));
    assert_eq!(w.run(c, "DEBUG DIGEST"), before);
}

#[test]
fn values_survive_as_commands_payloads_and_copies() {
    let (mut w, c) = with_modules();
    fill(&mut w, c);
    let digest = w.run(c, "DEBUG DIGEST");
    for threshold in [crate::snapshot::PIECE_THRESHOLD, 1] {
        let (mut rebuilt, d) = with_modules();
        super::model::apply(&mut rebuilt, &super::data_as_commands::as_commands(&mut w, threshold, |_| {}));
        assert_eq!(rebuilt.run(d, "DEBUG DIGEST"), digest);
    }
    for key in ["small", "grown", "wide"] {
        let payload = w.call(c, &[b"DUMP", key.as_bytes()]);
        let restored = w.call(c, &[b"RESTORE", b"moved", b"0", payload.as_bytes().unwrap()]);
        assert_eq!(show(&restored), "OK");
        w.run_all(c, &[&format!("COPY moved {key} REPLACE"), "DEL moved"]);
    }
    assert_eq!(w.run(c, "DEBUG DIGEST"), digest);
}

#[test]
fn memory_follows_the_values_and_they_are_evicted() {
    let (mut w, c) = with_modules();
    let text = users(2_000);
    w.run(c, &format!("JSON.SET k $ {text}"));
    let usage = |w: &mut World| w.run(c, "MEMORY USAGE k")[1..].parse::<usize>().unwrap();
    assert!((text.len()..2 * text.len()).contains(&usage(&mut w)), "{} for {}", usage(&mut w), text.len());
    w.run(c, "JSON.CLEAR k");
    assert!(usage(&mut w) < 200);
    w.run(c, "CONFIG SET maxmemory-policy allkeys-random maxmemory 10mb");
    for n in 0..40 {
        w.run_all(c, &[&format!("BF.RESERVE f{n} 0.01 500000"), &format!("JSON.SET d{n} $ {text}")]);
    }
    assert!(w.info(c, "evicted_keys").parse::<u32>().unwrap() > 20);
}

#[test]
fn effects_do_not_depend_on_the_replica() {
    for (commands, effects) in [
        ("JSON.SET k $ [1,2]; JSON.ARRAPPEND k $ 3", "JSON.ARRAPPEND k $ 3"),
        ("JSON.SET k $ [1,2]; JSON.CLEAR k $[0]", "JSON.SET k $[0] 0"),
        (
            "JSON.SET k $ [1,[2]]; JSON.MERGE k $[0,1,1] 3",
            "MULTI; JSON.SET k $[0] 3; JSON.SET k $[1] 3; EXEC",
        ),
        ("JSON.SET k $ [2.0]; JSON.NUMPOWBY k $[0] 2", "JSON.SET k $[0] 4.0"),
        ("JSON.SET k $ [1]; JSON.DEL k $[0]", "DEL k"),
        ("JSON.SET k $ [1]; JSON.TOGGLE k $[0]", ""),
        ("BF.ADD f a", "MULTI; BF.RESERVE f 1e-2 100 EXPANSION 2; BF.MADD f a; EXEC"),
        ("BF.ADD f a; BF.MADD f a b", "BF.MADD f b"),
        ("BF.ADD f a; BF.ADD f a", ""),
    ] {
        check_in(World::configured(&ON), commands, effects);
    }
}

#[test]
fn results_for_a_long_key_are_logged_as_one_document() {
    let (mut w, c) = with_modules();
    let key = "k".repeat(5_000);
    w.run(c, &format!("JSON.SET {key} $ [{}2]", "2,".repeat(1_000)));
    w.record();
    w.run(c, &format!("JSON.NUMPOWBY {key} $[*] 2"));
    assert!((7_000..8_000).contains(&w.node.log.recorded.take().unwrap().len()));
}

#[test]
fn failed_write_changes_none_of_its_matches() {
    let (mut w, c) = with_modules();
    let text = "[1,9223372036854775807]";
    w.run(c, &format!("JSON.SET k $ {text}"));
    assert_eq!(w.run(c, "JSON.NUMINCRBY k $[*] 1"), "-ERR numeric overflow");
    assert!(w.run(c, "JSON.MSET k $[0] 5 other $.a 1").starts_with('-'));
    w.assert_replies(c, &[("JSON.GET k", text), ("EXISTS other", ":0")]);
}

#[test]
fn depth_size_and_work_are_bounded() {
    let (mut w, c) = with_modules();
    let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
    assert_eq!(w.run(c, &format!("JSON.SET k $ {}", nested(128))), "OK");
    let too_deep = "-ERR the document would have more than 128 levels";
    assert_eq!(w.run(c, &format!("JSON.SET other $ {}", nested(129))), too_deep);
    assert_eq!(w.run(c, "JSON.ARRAPPEND k $..* []"), too_deep);
    assert!(w.run(c, &format!("JSON.SET other $ {}", nested(100_000))).contains("recursion limit"));
    assert!(w.run(c, &format!("JSON.GET k ${}", "..*".repeat(12))).contains("too many steps"));
    w.run_all(c, &["CONFIG SET proto-max-bulk-len 1mb", &format!("JSON.SET k $ {}", users(2_000))]);
    assert!(
        w.run(c, &format!("JSON.SET k $.*.name \"{}\"", "x".repeat(1000))).contains("proto-max-bulk-len")
    );
    assert!(w.run(c, "BF.RESERVE f 0.001 100000000").contains("proto-max-bulk-len"));
}

#[test]
fn categories_and_events_cover_the_commands() {
    let (mut w, [c, listener, limited]) = World::configured(&ON).with_clients();
    w.run_all(c, &["CONFIG SET notify-keyspace-events EA", "ACL SETUSER reader on nopass ~* +@json -@write"]);
    w.run(listener, "SUBSCRIBE __keyevent@0__:json.set");
    w.run(c, "JSON.SET k $ 1");
    assert_eq!(w.pushed(listener), ["[message __keyevent@0__:json.set k]"]);
    w.assert_replies(limited, &[("AUTH reader x", "OK"), ("JSON.GET k", "1")]);
    assert!(
        ["JSON.SET k $ 2", "BF.EXISTS f a"].iter().all(|line| w.run(limited, line).starts_with("-NOPERM"))
    );
}

#[test]
fn all_work_of_a_command_shares_one_budget() {
    let (mut w, c) = with_modules();
    w.run_all(c, &[r#"JSON.SET k $ ["Ann"]"#, "JSON.SET small $ [[0]]"]);
    w.run(c, &format!("JSON.SET long $ [[[{}0]]]", "0,".repeat(100_000)));
    let mut call =
        |words: &[&str]| show(&w.call(c, &Vec::from_iter(words.iter().map(|word| word.as_bytes()))));
    let filter = |pattern: &str| format!(r#"$[?(@=~"{pattern}")]"#);
    assert_eq!(call(&["JSON.GET", "k", &filter(r"(?i)^a\w{2,64}$")]), r#"["Ann"]"#);
    let (union, classes) = (|count| format!("[{}0]", "0,".repeat(count)), filter(&r"\w{0}".repeat(600)));
    for words in [
        &["JSON.GET", "k", &filter(&format!("(?i){}", r"\p{Any}{0}".repeat(10)))][..],
        &["JSON.GET", "k", &filter(&r"\w".repeat(60_000))],
        &["JSON.GET", "k", &classes, &classes],
        &["JSON.ARRINDEX", "long", &format!("$[0]{}", union(1_000)), "2"],
        &[&["JSON.MGET"][..], &["long"; 100], &["$..none"]].concat(),
        &[&["JSON.MSET"][..], &["long", "$..[1]", "1"].repeat(100)].concat(),
        &["JSON.ARRINSERT", "long", &format!("${}", union(200).repeat(2)), "0", "1"],
        &["JSON.MGET", "small", "small", "small", &format!("${}", union(600).repeat(2))],
    ] {
        assert!(call(words).contains("too many steps"), "{}", words[0]);
    }
}

#[test]
fn documents_and_filters_cannot_outgrow_a_payload() {
    let (mut w, c) = with_modules();
    w.run_all(
        c,
        &["CONFIG SET proto-max-bulk-len 1mb", &format!("JSON.SET k $ [{}1]", "1,".repeat(100_000))],
    );
    assert!(w.run(c, "JSON.NUMMULTBY k $[*] 0.123456789012").contains("proto-max-bulk-len"));
    w.run(c, "BF.RESERVE f 1e-200 2000 EXPANSION 1");
    assert!((0..20_000).any(|n| w.run(c, &format!("BF.ADD f {n}")).contains("proto-max-bulk-len")));
    assert!(w.run(c, "BF.INFO f SIZE").trim_matches(['[', ':', ']']).parse::<u32>().unwrap() < 1_100_000);
    w.assert_replies(c, &[("SCAN 0 TYPE ReJSON-RL", "[0 [k]]"), ("SCAN 0 TYPE MBbloom--", "[0 [f]]")]);
}

#[test]
fn rules_may_forbid_the_commands_of_other_servers() {
    let (mut w, c) = with_modules();
    assert_eq!(w.run(c, "ACL SETUSER app +@all -BLESS -cf.add"), "OK");
    assert!(w.run(c, "ACL LIST").contains("+@all -bless -cf.add"));
    assert!(
        ["+bless", "-blees"]
            .iter()
            .all(|rule| w.run(c, &format!("ACL SETUSER app {rule}")).contains("Unknown"))
    );
}
