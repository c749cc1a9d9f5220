//! Loading from files, command line and includes, and the error messages.

use proptest::prelude::*;
use tanist_config::{
    CommandLine, Directive, Included, LoadError, Loaded, MAX_INCLUDE_DEPTH, SavePoint, ServerConfig,
    rewritten,
};

fn load(text: &str) -> Result<Loaded, LoadError> {
    Loaded::read(text.as_bytes(), &mut |_| Ok(Vec::new()))
}

fn error_of(text: &str) -> String {
    load(text).expect_err("invalid").to_string()
}

#[test]
fn later_lines_win_and_save_points_add_up() {
    let loaded = load("port 1\nSAVE 900 1\nslave-priority 5\nsave 60 2 30 3\nport 2\n").expect("fine");
    assert_eq!(loaded.config.port, 2);
    assert_eq!(loaded.config.replica_priority, 5);
    let point = |(seconds, changes)| SavePoint { seconds, changes };
    assert_eq!(loaded.config.save, [(900, 1), (60, 2), (30, 3)].map(point));
    assert!(loaded.seen.contains_key("replica-priority") && !loaded.seen.contains_key("bind"));
    assert!(load("save \n").expect("fine").config.save.is_empty());
    assert!(load("save 1 1\nsave \"\"\n").expect("fine").config.save.is_empty());
    assert!(load(r#"save "\"\"""#).expect("fine").config.save.is_empty(), "quotes within quotes");
    assert_eq!(load("save \"60 2 30 3\"\n").expect("fine").config.save, [(60, 2), (30, 3)].map(point));
}

#[test]
fn empty_octal_mode_is_zero() {
    assert_eq!(load("unixsocketperm \"\"\n").expect("fine").config.unixsocketperm, 0);
}

#[test]
fn buffer_limits_are_set_per_client_class() {
    let loaded = load("client-output-buffer-limit slave 1gb 2mb 3\n").expect("fine");
    let text = loaded.config.get("client-output-buffer-limit");
    assert_eq!(text.as_deref(), Some("normal 0 0 0 slave 1073741824 2097152 3 pubsub 33554432 8388608 60"));
}

#[test]
fn errors_quote_line_and_number() {
    assert!(error_of("port 1\nfoo bar\n").ends_with(
        ") ***\nIn the configuration file, at line 2\n>>> 'foo bar'\nUnknown directive or wrong number of arguments. \
        If it belongs to a later Redis or Valkey, or to a module, remove this line to start without it"
    ));
    for (line, reason) in [
        ("port 1 2", "wrong number of arguments"),
        ("port", "wrong number of arguments"),
        ("port 99999", "argument must be between 0 and 65535 inclusive"),
        ("port x", "argument couldn't be parsed into an integer"),
        ("port \"99", "A quote is not closed, or is not followed by a blank"),
        ("save 12", "Invalid save parameters"),
        ("save 0 1", "Invalid save parameters"),
        ("slaveof a", "wrong number of arguments"),
        ("slaveof a b", "Invalid primary port"),
        ("rename-command a", "Unknown directive or wrong number of arguments"),
        ("include", "Unknown directive or wrong number of arguments"),
        ("sentinel x", "this directive is for sentinels; start the file with tanist-sentinel"),
        ("unixsocketperm 7777", "argument must be between 0 and 777 inclusive"),
        ("unixsocketperm x", "argument couldn't be parsed as an octal number"),
        ("supervised x", "argument(s) must be one of the following: upstart, systemd, auto, no"),
        ("appendfilename a/b", "appendfilename can't be a path, just a filename"),
        (r"dbfilename a\b", "dbfilename can't be a path, just a filename"),
        (r#"dir """#, "dir can't be empty"),
        (r#"cluster-config-file """#, "cluster-config-file can't be empty"),
        (
            "client-output-buffer-limit a 1 1 1",
            "Invalid client class specified in buffer limit configuration.",
        ),
    ] {
        assert!(error_of(line).ends_with(&format!(">>> '{line}'\n{reason}")), "{line}: {}", error_of(line));
    }
}

#[test]
fn ineffective_directives_warn_and_obsolete_ones_do_not() {
    let text = "tls-dh-params-file a.dh\nsanitize-dump-payload no\nloadmodule /x.so a\ndynamic-hz yes\n";
    let loaded = load(text);
    let loaded = loaded.expect("accepted");
    let warns_about = |name: &str| loaded.warnings.iter().any(|w| w.starts_with(&format!("'{name}'")));
    assert!(
        warns_about("tls-dh-params-file")
            && warns_about("sanitize-dump-payload")
            && warns_about("loadmodule")
    );
    assert!(!warns_about("dynamic-hz"));
    assert_eq!(loaded.config.lists.modules, [["/x.so", "a"]]);
}

#[test]
fn command_line_options_override_the_file() {
    let args = ["a.conf", "--port", "7", "--bind", "::1", "127.0.0.1", "--requirepass", "a b", "--save", ""];
    let line = CommandLine::parse(&args);
    assert_eq!(line.file.as_deref(), Some("a.conf"));
    let text = line.text(b"port 6\nmaxclients 9", b"");
    let config = Loaded::read(&text, &mut |_| Ok(Vec::new())).expect("fine").config;
    assert_eq!((config.port, config.maxclients), (7, 9));
    assert_eq!(config.bind, ["::1", "127.0.0.1"]);
    assert_eq!(config.requirepass, "a b");
    assert!(config.save.is_empty());

    let lines = |args: &[&str]| CommandLine::parse(args).lines;
    assert_eq!(
        lines(&["--logfile", "--a", "--port", "--loglevel", "debug"]),
        "logfile \"--a\"\nport \"--loglevel\" \"debug\""
    );
    assert_eq!(
        lines(&["--maxmemory 7mb", "--save", "--bind", "a", "b"]),
        "maxmemory 7mb\nsave\nbind \"a\" \"b\""
    );
    assert_eq!(lines(&["a.conf", "loglevel", "debug", "--save"]), "\"loglevel\" \"debug\"\nsave");

    let stdin = CommandLine::parse(&["-", "--sentinel", "--port", "1"]);
    assert!(stdin.stdin && stdin.sentinel && stdin.file.is_none());
    assert_eq!(stdin.text(b"", b"port 3"), b"\nport 3\nport \"1\"");
    let last = CommandLine::parse(&["a.conf", "--port", "1", "-"]);
    assert_eq!((last.stdin, last.lines.as_str()), (true, "port \"1\""));
    let value = CommandLine::parse(&["--masterauth", "-"]);
    assert_eq!((value.stdin, value.lines.as_str()), (false, "masterauth \"-\""));
    assert!(CommandLine::parse::<&str>(&[]).lines.is_empty());
}

#[test]
fn includes_are_read_in_place() {
    let mut reader = |pattern: &str| match pattern {
        "none-*.conf" => Ok(Vec::new()),
        "two" => Ok(["port 2\n", "include nested\n"]
            .map(|text| Included { path: "x".into(), bytes: text.into() })
            .to_vec()),
        "nested" => Ok(vec![Included { path: "n".into(), bytes: b"timeout 9".to_vec() }]),
        _ => Err("No such file or directory".to_owned()),
    };
    let loaded = Loaded::read(b"port 1\ninclude none-*.conf\ninclude two\nmaxclients 3\n", &mut reader);
    let config = loaded.expect("fine").config;
    assert_eq!((config.port, config.timeout, config.maxclients), (2, 9, 3));
    let error = Loaded::read(b"include gone\n", &mut reader).expect_err("missing");
    assert_eq!(error.to_string(), "Can't read the configuration file 'gone': No such file or directory");
}

#[test]
fn dir_applies_to_the_lines_after_it() {
    let mut requested = Vec::new();
    let mut reader = |path: &str| {
        requested.push(path.to_owned());
        Ok(Vec::new())
    };
    let text = b"include a\ndir data\ninclude b\ninclude /c\ndir more\ninclude d-*\n";
    let loaded = Loaded::read(text, &mut reader).expect("fine");
    assert_eq!(loaded.config.dir, "data/more");
    assert!(loaded.directive_error("dir", "gone").ends_with("at line 5\n>>> 'dir more'\ngone"));
    assert_eq!(requested, ["a", "data/b", "/c", "data/more/d-*"]);
    assert_eq!(load("dir /a\ndir /b\n").expect("fine").config.dir, "/b");
}

#[test]
fn recursive_include_stops_at_the_maximum_depth() {
    let mut opened = 0;
    let mut reader = |_: &str| {
        opened += 1;
        Ok(vec![Included { path: "self".into(), bytes: b"include self".to_vec() }])
    };
    assert!(Loaded::read(b"include self", &mut reader).is_err());
    assert_eq!(opened, MAX_INCLUDE_DEPTH);
}

#[test]
fn config_set_is_atomic_with_redis_errors() {
    let config = ServerConfig::default();
    let error = |pairs: &[(&str, &str)]| config.check_set(pairs, false).expect_err("invalid").to_string();
    let failed =
        |name: &str, why: &str| format!("CONFIG SET failed (possibly related to argument '{name}') - {why}");
    assert_eq!(
        error(&[("maxmemory", "1x"), ("foo", "1")]),
        "Unknown option or number of arguments for CONFIG SET - 'foo'"
    );
    assert_eq!(
        error(&[("timeout", "1"), ("maxmemory", "1x"), ("port", "-1")]),
        failed("maxmemory", "argument must be a memory value")
    );
    assert_eq!(error(&[("maxmemory", "1"), ("MAXMEMORY", "1")]), failed("MAXMEMORY", "duplicate parameter"));
    assert_eq!(error(&[("databases", "1"), ("foo", "1")]), failed("databases", "can't set immutable config"));
    assert_eq!(error(&[("HZ", "x")]), failed("hz", "argument couldn't be parsed into an integer"));
    assert_eq!(error(&[("dir", "/x")]), failed("dir", "can't set protected config"));
    assert_eq!(error(&[("hz", "-1")]), failed("hz", "argument must be between 0 and 2147483647 inclusive"));
    assert_eq!(
        error(&[("notify-keyspace-events", "Q")]),
        failed("notify-keyspace-events", "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.")
    );
    let set =
        config.check_set(&[("timeout", "5"), ("save", "1 2 3 4"), ("bind", "* -::*")], false).expect("fine");
    assert_eq!((set.config.timeout, set.config.save.len(), set.directives.len()), (5, 2, 3));
    let names = [("slowlog-max-len", "5"), ("commandlog-slow-execution-max-len", "6")];
    assert_eq!(config.check_set(&names, false).expect("two names").config.slowlog_max_len, 6);
}

#[test]
fn event_classes_are_printed_as_by_redis() {
    let mut config = ServerConfig::default();
    for (given, printed) in
        [("KEAmn", "AKEm"), ("g$lshzxetmdEn", "AEm"), ("gn", "gn"), ("", ""), ("Kl$", "$lK")]
    {
        config.set("notify-keyspace-events", &[given]).expect("accepted");
        assert_eq!(config.get("notify-keyspace-events").as_deref(), Some(printed));
    }
    assert!(config.notify_keyspace_events.has(b'K') && !config.notify_keyspace_events.has(b'x'));
}

proptest! {
    #[test]
    fn random_bytes_do_not_panic(bytes in proptest::collection::vec(any::<u8>(), 0..300)) {
        let _ = Loaded::read(&bytes, &mut |_| Ok(Vec::new()));
    }

    #[test]
    fn rewritten_users_are_read_back(
        users in proptest::collection::vec(
            proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..6), 1..4),
            0..4,
        ),
        blanks in "[ \t\x0c\x0b]{1,3}",
    ) {
        let line = |words: &Vec<Vec<u8>>| {
            let quoted: Vec<_> = words.iter().map(|word| tanist_text::words::quote(word)).collect();
            format!("{blanks}user{blanks}{}", quoted.join(&blanks))
        };
        let text = users.iter().map(line).collect::<Vec<_>>().join("\n\n\n");
        let loaded = load(&text).expect("readable");
        let words: Vec<_> = loaded.config.lists.users.iter().map(|user| user.args.clone()).collect();
        prop_assert_eq!(&words, &users);
        let file = rewritten(&loaded.config, text.as_bytes()).expect("readable");
        let again = Loaded::read(&file, &mut |_| Ok(Vec::new())).expect("readable");
        prop_assert_eq!(again.config, loaded.config);
    }

    #[test]
    fn rewritten_arguments_are_read_back(
        pick in any::<prop::sample::Index>(),
        words in prop::collection::vec("[ -~]{0,6}|[0-9]{1,3}|\\PC{0,3}", 1..4),
    ) {
        let directive = pick.get(Directive::all());
        let quoted: Vec<String> = words.iter().map(|word| tanist_text::words::quote(word.as_bytes())).collect();
        let text = format!("{} {}\n", directive.name, quoted.join(" "));
        if let Ok(loaded) = load(&text) {
            let file = rewritten(&loaded.config, text.as_bytes()).expect("readable");
            let again = Loaded::read(&file, &mut |_| Ok(Vec::new())).expect("readable");
            prop_assert_eq!(values(&again.config), values(&loaded.config), "{}", text);
        }
    }

    #[test]
    fn config_set_accepts_its_own_output(pick in any::<prop::sample::Index>(), value in "\\PC{0,12}|[-0-9a-z% ]{0,20}") {
        let all = tanist_config::Directive::all();
        let directive = pick.get(all);
        if let Ok(change) = ServerConfig::default().check_set(&[(directive.name, &value)], true) {
            let text = change.config.value(directive);
            let again = change.config.check_set(&[(directive.name, &text)], true).expect("its own text");
            prop_assert_eq!(again.config.value(directive), text);
        }
    }
}

#[test]
fn rewrite_with_defaults_has_every_directive() {
    let mut config = ServerConfig::default();
    config.set("port", &["7"]).expect("fine");
    let text = tanist_config::rewritten_whole(&config, b"# mine\nport 6\n").expect("fine");
    let loaded = Loaded::read(&text, &mut |_| Ok(Vec::new())).expect("can be read again");
    assert_eq!(values(&loaded.config), values(&config));
    assert!(
        Directive::all()
            .iter()
            .filter(|d| !(d.aliases.contains(&"slaveof")))
            .all(|d| { loaded.seen.contains_key(d.name) || config.value(d).is_empty() })
    );
}

#[test]
fn suspended_sync_of_every_write_causes_a_warning() {
    for (policy, warnings) in [("always", 1), ("everysec", 0)] {
        let text = format!("appendonly yes\nappendfsync {policy}\nno-appendfsync-on-rewrite yes\n");
        assert_eq!(load(&text).unwrap().warnings.len(), warnings, "{policy}");
    }
}

#[test]
fn rewrite_overrides_included_files_once() {
    let included = b"appendonly no\nmasterauth old\nsave 5 5\nmaxmemory 1gb\n";
    let mut reader =
        |path: &str| Ok(vec![tanist_config::Included { path: path.to_owned(), bytes: included.to_vec() }]);
    let mut config = tanist_config::ServerConfig::default();
    for (name, value) in [("appendonly", "yes"), ("save", "60 1")] {
        config.set(name, &value.split(' ').collect::<Vec<_>>()).unwrap();
    }
    let mut texts = vec![b"appendonly no\ninclude more.conf\n".to_vec()];
    for _ in 0..3 {
        let mut text = tanist_config::rewritten(&config, texts.last().unwrap()).unwrap();
        tanist_config::override_includes(&config, &mut text, &mut reader).unwrap();
        assert_eq!(values(&Loaded::read(&text, &mut reader).unwrap().config), values(&config));
        texts.push(text);
    }
    assert_eq!(texts[2], texts[3], "the file does not grow");
    let mut reader = |path: &str| {
        Ok(vec![tanist_config::Included { path: path.to_owned(), bytes: b"replicaof h 1".to_vec() }])
    };
    assert!(tanist_config::override_includes(&config, &mut texts[3], &mut reader).is_err());
}

#[test]
fn options_of_the_bloom_module_become_directives() {
    let config =
        load("loadmodule /lib/redisbloom.so ERROR_RATE 0.001 INITIAL_SIZE 900").expect("fine").config;
    assert_eq!((config.bf_error_rate, config.bf_initial_size), (0.001, 900));
    assert!(error_of("loadmodule redisbloom.so ERROR_RATE 7").contains("line 1"));
}

/// Returns a configuration without the record of which directives were chosen.
fn values(config: &ServerConfig) -> ServerConfig {
    let mut values = config.clone();
    values.lists.chosen.clear();
    values
}

#[test]
fn written_line_means_what_it_means_in_redis_and_a_missing_one_is_safe() {
    for (text, expected) in [
        ("", "yes always"),
        ("appendfsync no", "yes no"),
        ("save \"\"", "no everysec"),
        ("save 3600 1 300 100 60 10000", "no everysec"),
        ("appendonly yes", "yes everysec"),
        ("appendonly no", "no everysec"),
        ("appendfsync always\nappendonly yes", "yes always"),
    ] {
        let config = load(text).unwrap().config;
        assert_eq!(
            ["appendonly", "appendfsync"].map(|name| config.get(name).unwrap()).join(" "),
            expected,
            "{text}"
        );
    }
    let silence = |text| load(text).unwrap().config.cluster_silent_after;
    let timeouts = ["", "cluster-node-timeout 15000", "cluster-node-timeout 15000\ncluster-silent-after 300"];
    assert_eq!(timeouts.map(silence), [300, 0, 300]);
}

#[test]
fn rewrite_turns_no_default_into_a_choice_and_no_choice_into_a_default() {
    for text in [
        "",
        "appendonly yes\n",
        "quorum-commit auto\n",
        "replica-serve-stale-data yes\n",
        "dbfilename a.rdb\n",
    ] {
        let config = load(text).unwrap().config;
        // The line may also have been an option.
        for old in [text, ""] {
            let file = rewritten(&config, old.as_bytes()).unwrap();
            assert!(Loaded::read(&file, &mut |_| Ok(Vec::new())).unwrap().config == config, "{text}");
        }
    }
}

#[test]
fn save_point_that_a_command_adds_does_not_end_the_syncs() {
    let config = ServerConfig::default().check_set(&[("save", "60 1")], true).unwrap().config;
    let file = rewritten(&config, b"").unwrap();
    assert!(
        config.syncs_each_write()
            && Loaded::read(&file, &mut |_| Ok(Vec::new())).unwrap().config.syncs_each_write()
    );
}
