//! Configuration files as they occur in practice.

use tanist_sentinel_core::{Config, Input, Output, ProcessInfo, Sentinel};
use tanist_types::{Mono, Now};

fn bad(text: &str) -> (usize, String) {
    let bad = Config::parse(text).expect_err("an invalid file");
    (bad.number, bad.why)
}

/// Returns the file that a sentinel writes after it started with `text`.
fn written(text: &str) -> String {
    let now = Now { mono: Mono::from_millis(1), wall_us: 0 };
    let mut sentinel =
        Sentinel::new(Config::parse(text).expect("a good file"), ProcessInfo::default(), now, 7);
    let mut outputs = Vec::new();
    sentinel.step(now, Input::Tick, &mut outputs);
    outputs
        .into_iter()
        .find_map(|o| match o {
            Output::Persist { text, .. } => Some(text),
            _ => None,
        })
        .expect("a sentinel without an id writes its file")
}

#[test]
fn example_file_is_valid_and_kept() {
    let text = include_str!("../../../../deploy/sentinel.conf");
    assert_eq!(Config::parse(text).expect("a good file").server().port, 26379);
    assert!(written(text).starts_with(text), "a rewrite only appends");
}

#[test]
fn file_written_by_redis_is_loaded() {
    let text = "port 26379\ndir \"/tmp\"\nprotected-mode no\nuser default on nopass sanitize-payload ~* &* +@all\n\
                latency-tracking-info-percentiles 50 99 99.9\n\
                sentinel myid e76ac0ac66ee7b6e249fbb8ad0b1d4dec8b493ef\n\
                sentinel monitor mymaster 127.0.0.1 6379 2\nsentinel config-epoch mymaster 3\n\
                sentinel leader-epoch mymaster 4\nsentinel current-epoch 4\n\
                sentinel known-slave mymaster 127.0.0.1 6380\nsentinel known-replica mymaster 127.0.0.1 6381\n\
                sentinel known-sentinel mymaster 127.0.0.1 26380 36d0ad72f2e6572648e5da60442aaa58b7f317ad\n";
    let now = Now { mono: Mono::from_millis(1), wall_us: 0 };
    let sentinel = Sentinel::new(Config::parse(text).expect("a good file"), ProcessInfo::default(), now, 7);
    assert_eq!(sentinel.id().to_string(), "e76ac0ac66ee7b6e249fbb8ad0b1d4dec8b493ef");
    assert_eq!(sentinel.primary_of("mymaster"), Some(("127.0.0.1".to_owned(), 6379)));
}

#[test]
fn order_of_lines_does_not_matter() {
    let text = "sentinel down-after-milliseconds m 77\nsentinel monitor m db.example 6379 1\n\
                sentinel resolve-hostnames yes\n";
    assert!(written(text).contains("sentinel down-after-milliseconds m 77\n"));
    assert!(written(text).contains("sentinel monitor m db.example 6379 1\n"));
}

#[test]
fn invalid_lines_are_reported() {
    assert_eq!(bad("port 1\nnonsense 1\n").0, 2);
    assert_eq!(bad("sentinel nonsense\n").1, "Unknown sentinel directive or wrong number of arguments.");
    assert_eq!(bad("sentinel monitor m 127.0.0.1 6379 0\n").1, "The quorum must be a number of at least 1.");
    for name in ["a,b", &"n".repeat(256)] {
        let (_, why) = bad(&format!("sentinel monitor {name} 127.0.0.1 6379 1\n"));
        assert!(why.starts_with("The name of a group must be printable ASCII"), "{why}");
    }
    assert_eq!(
        bad("sentinel monitor m db.example 6379 1\n").1,
        "A host name needs 'sentinel resolve-hostnames yes'."
    );
    assert_eq!(bad("sentinel monitor m 127.0.0.1 99999 1\n").1, "The port must be a number from 1 to 65535.");
    assert_eq!(bad("sentinel parallel-syncs m 1\n").1, "No earlier line monitors a group with this name.");
    let monitor = "sentinel monitor m 127.0.0.1 6379 1\n";
    assert_eq!(bad(&format!("{monitor}{monitor}")).1, "An earlier line monitors a group with this name.");
    assert_eq!(
        bad(&format!("{monitor}sentinel down-after-milliseconds m 0\n")).1,
        "The time must be at least 1 millisecond."
    );
    assert_eq!(bad("port \"1\n").1, "A quote is not closed, or is not followed by a blank");
    assert_eq!(bad("sentinel myid short\n").1, "A sentinel's id has 40 hexadecimal digits.");
}

/// The server's directives are checked by the server's rules: an ignored value would start a sentinel with
/// settings that its operator did not choose.
#[test]
fn invalid_values_are_reported_with_their_line() {
    let monitor = "sentinel monitor m 127.0.0.1 6379 1\n";
    let wrong = "Unknown sentinel directive or wrong number of arguments.";
    for (line, why) in [
        ("tcp-backlog x", "argument couldn't be parsed into an integer"),
        ("tcp-backlog -1", "argument must be between 0 and 2147483647 inclusive"),
        ("tcp-keepalive 1 2", "wrong number of arguments"),
        ("log-format xml", "argument(s) must be one of the following: legacy, logfmt, json"),
        ("log-timestamp-format x", "argument(s) must be one of the following: legacy, iso8601, milliseconds"),
        (
            "loglevel loud",
            "argument(s) must be one of the following: debug, verbose, notice, warning, nothing",
        ),
        ("supervised x", "argument(s) must be one of the following: upstart, systemd, auto, no"),
        ("daemonize maybe", "argument must be 'yes' or 'no'"),
        ("port 70000", "argument must be between 0 and 65535 inclusive"),
        ("maxclients 0", "argument must be between 1 and 4294967295 inclusive"),
        ("requirepass a b", "wrong number of arguments"),
        ("appendfsync x", "argument(s) must be one of the following: everysec, always, no"),
        ("user", "Unknown directive or wrong number of arguments"),
        ("sentinel", wrong),
        ("sentinel announce-ip 1.2.3.4,5", "announce-ip must not contain blanks or commas."),
        ("sentinel announce-port x", "The port must be a number from 1 to 65535."),
        ("sentinel announce-port 70000", "The port must be a number from 1 to 65535."),
        ("sentinel quorum m 2", wrong),
        ("sentinel failover-timeout m x", "The time must be at least 1 millisecond."),
        ("sentinel master-reboot-down-after-period m -1", "The time must be 0 or more milliseconds."),
    ] {
        assert_eq!(bad(&format!("# first\n{monitor}{line}\nport 26379\n")), (3, why.to_owned()), "{line}");
    }
    // Valid directives of the server that a sentinel ignores.
    let text = "appendfsync always\ndatabases 4\nsave \"\"\ntcp-backlog 0\nlog-format json\n";
    assert_eq!(Config::parse(text).err(), None);
}

#[test]
fn own_monitor_line_replaces_an_included_one() {
    let included =
        b"sentinel monitor m 10.0.0.1 6379 2\nsentinel down-after-milliseconds m 5000\nloglevel verbose\n";
    let mut reader = |path: &str| {
        assert_eq!(path, "more.conf");
        Ok(vec![tanist_config::Included { path: path.to_owned(), bytes: included.to_vec() }])
    };
    // After a switch the file has another primary than the included one.
    let text = "include more.conf\nsentinel monitor m 10.0.0.2 6379 2\n";
    let config = Config::parse_with(text, "loglevel \"warning\"", &mut reader).expect("a good file");
    assert_eq!(config.server().loglevel, tanist_config::choice::LogLevel::Warning, "the command line wins");
    let now = Now { mono: Mono::from_millis(1), wall_us: 0 };
    let mut sentinel = Sentinel::new(config, ProcessInfo::default(), now, 7);
    let mut outputs = Vec::new();
    sentinel.step(now, Input::Tick, &mut outputs);
    let connects = outputs.iter().any(|o| matches!(o, Output::Connect { host, .. } if host == "10.0.0.2"));
    assert!(connects, "{outputs:?}");
    let written = outputs.into_iter().find_map(|o| match o {
        Output::Persist { text, .. } => Some(text),
        _ => None,
    });
    let written = written.expect("a sentinel without an id writes its file");
    assert!(written.starts_with(text), "{written}");
    assert!(!written.contains("down-after") && !written.contains("loglevel"), "{written}");
    assert_eq!(
        bad("include more.conf").1,
        "can't read the included file 'more.conf': include is not supported here"
    );
    assert_eq!(bad("include").1, "Unknown directive or wrong number of arguments");
}

#[test]
fn truncated_file_is_rejected() {
    let whole = written("port 26379\nsentinel monitor m 10.0.0.1 6379 2\n");
    assert!(Config::parse(&whole).is_ok());
    let mark = whole.find("# Generated by").expect("a mark") + "# Generated by CONFIG REWRITE".len();
    let end = whole.find("sentinel current-epoch").expect("an epoch");
    for cut in [mark, mark + 1, end, end + 10, whole.len() - 1] {
        let (number, why) = bad(&whole[..cut]);
        assert!(why.starts_with("The file is cut off"), "at {cut}: {why}");
        assert_eq!(number, whole[..cut].lines().count());
    }
    // Files that no sentinel has written may end anywhere.
    assert!(Config::parse("port 26379\nsentinel monitor m 10.0.0.1 6379 2").is_ok());
    assert!(Config::parse("").is_ok());
}

#[test]
fn errors_have_the_file_and_the_line() {
    let latin_1 = tanist_text::lossless::text(b"port 1\n# \xff\nnonsense \xff");
    let bad = Config::parse(&latin_1).expect_err("nonsense").of("s.conf");
    assert!(
        bad.to_string().starts_with("In the configuration file s.conf, at line 3\n>>> 'nonsense \u{fffd}'\n"),
        "{bad}"
    );
    let mut reader = |path: &str| {
        Ok(vec![tanist_config::Included { path: path.to_owned(), bytes: b"\nnonsense 1\n".to_vec() }])
    };
    let bad = Config::parse_with("include more.conf\n", "", &mut reader).expect_err("nonsense").of("s.conf");
    assert!(bad.to_string().starts_with("In the configuration file more.conf, at line 2\n"), "{bad}");
    let bad = Config::parse("port 1\nnonsense 1\n").expect_err("nonsense").of("s.conf");
    assert!(bad.to_string().starts_with("In the configuration file s.conf, at line 2\n"), "{bad}");
}

/// An ignored restriction would leave the sentinel open.
#[test]
fn access_rules_are_applied_or_rejected() {
    for text in [
        "user default on nopass sanitize-payload ~* &* alldbs +@all\n",
        "user default on sanitize-payload #2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b ~* &* +@all\n\
         requirepass secret\n",
        "user default on >secret allkeys allchannels allcommands\n",
        "user default on >one >two ~* &* +@all -shutdown\nuser guest on nopass +ping\n",
        "aclfile \"\"\n",
        "aclfile users.acl\n",
    ] {
        assert_eq!(Config::parse(text).err(), None, "{text}");
    }
    for (text, why) in [
        ("user guest on +get\n", "'+get': Unknown command or category name in ACL"),
        ("user guest on nonsense\n", "'nonsense': Syntax error"),
        ("user guest (+ping\n", "Unmatched parenthesis in selector definition"),
        ("user guest on #abcdef\n", "'#abcdef': The password hash must be exactly 64 characters"),
        ("user guest on\nuser guest on\n", "Duplicate user found."),
        ("user guest on\naclfile users.acl\n", "The configuration has both 'user' lines and an ACL file"),
    ] {
        let (number, given) = bad(&format!("port 26379\n{text}"));
        assert!(number >= 2 && given.starts_with(why), "{text}: {given}");
    }
}

#[test]
fn password_of_a_user_line_is_required() {
    let text =
        "user default on >secret ~* &* +@all\nsentinel myid e76ac0ac66ee7b6e249fbb8ad0b1d4dec8b493ef\n";
    let now = Now { mono: Mono::from_millis(1), wall_us: 0 };
    let mut sentinel =
        Sentinel::new(Config::parse(text).expect("a good file"), ProcessInfo::default(), now, 7);
    let mut outputs = Vec::new();
    let session = tanist_sentinel_core::SessionId(1);
    let opened = Input::SessionOpened { session, remote: "1.2.3.4:5".into(), local: "1.2.3.4:6".into() };
    sentinel.step(now, opened, &mut outputs);
    let mut ask = |line: &str| {
        outputs.clear();
        let args = line.split(' ').map(|w| w.as_bytes().to_vec()).collect();
        sentinel.step(now, Input::Command { session, args }, &mut outputs);
        let reply = outputs.iter().find_map(|o| match o {
            Output::Reply { bytes, .. } => Some(String::from_utf8_lossy(bytes).into_owned()),
            _ => None,
        });
        reply.expect("a reply")
    };
    assert!(ask("PING").starts_with("-NOAUTH"));
    assert!(ask("AUTH wrong").starts_with("-WRONGPASS"));
    assert_eq!(ask("AUTH secret"), "+OK\r\n");
    assert_eq!(ask("PING"), "+PONG\r\n");
}

#[test]
fn directives_without_effect_are_reported() {
    let named = |text: &str| Config::parse(text).expect("a good file").without_effect().collect::<Vec<_>>();
    assert_eq!(named("timeout 3\ntls-auth-clients-user CN\nmaxclients 3\n"), [""; 0]);
    let commands = "rename-command PING PONG\nclient-output-buffer-limit pubsub 1mb 1mb 60\n";
    assert_eq!(named(commands), ["client-output-buffer-limit"]);
    assert_eq!(named("protected-mode no\nTLS-PORT 0\nunixsocket \"\"\nsave 60 1\n"), [""; 0]);
}

#[test]
fn invalid_maxclients_is_rejected() {
    let why = |line: &str| {
        Config::parse(&format!("port 1\n{line}\n")).map(|_| ()).map_err(|bad| (bad.number, bad.why))
    };
    assert_eq!(why("maxclients 1"), Ok(()));
    for line in [
        "maxclients 0",
        "maxclients x",
        "maxclients -1",
        "maxclients",
        "maxclients 1 2",
        "maxclients 4294967296",
    ] {
        assert_eq!(why(line).map_err(|(number, _)| number), Err(2), "{line}");
    }
}

#[test]
fn changes_during_a_write_are_saved_together_after_it() {
    let (now, session) = (Now { mono: Mono::from_millis(1), wall_us: 0 }, tanist_sentinel_core::SessionId(1));
    let mut sentinel = Sentinel::new(Config::parse("").unwrap(), ProcessInfo::default(), now, 7);
    let mut step = |input| {
        let mut outputs = Vec::new();
        sentinel.step(now, input, &mut outputs);
        outputs.retain(|o| matches!(o, Output::Persist { .. } | Output::Reply { .. }));
        outputs
    };
    let [Output::Persist { id, .. }] =
        step(Input::SessionOpened { session, remote: "127.0.0.1:1".into(), local: "127.0.0.1:2".into() })[..]
    else {
        panic!()
    };
    for group in 1..=20 {
        let args =
            format!("SENTINEL MONITOR g{group} 127.0.0.1 {group} 2").split(' ').map(Vec::from).collect();
        assert!(step(Input::Command { session, args }).is_empty());
    }
    let [Output::Persist { id, ref text }] = step(Input::Persisted { id, result: Ok(()) })[..] else {
        panic!()
    };
    assert_eq!(text.matches("sentinel monitor").count(), 20);
    assert_eq!(step(Input::Persisted { id, result: Ok(()) }).len(), 20);
}
