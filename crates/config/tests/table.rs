//! Compares the table with the directives of Valkey, and tests get, set and rewrite for all directives.

use tanist_config::{Directive, Loaded, Mutability, ServerConfig, rewritten};

/// Directives with a default of our own, and the reason.
const OWN_DEFAULT: [(&str, &str); 5] = [
    ("activedefrag", "a process that runs for months needs it"),
    ("appendfsync", "no acknowledged write is lost"),
    ("appendonly", "no acknowledged write is lost"),
    ("rdb-version-check", "a snapshot with only known types can be read"),
    ("syslog-ident", "the program's own name"),
];

/// Directives that Valkey 9.1 does not have.
const OWN: [&str; 35] = [
    "bf-error-rate",
    "bf-expansion-factor",
    "bf-initial-size",
    "bf.bloom-capacity",
    "bf.bloom-expansion",
    "bf.bloom-fp-rate",
    "bloom-commands",
    "cluster-silent-after",
    "compatible-info",
    "config-relative-paths",
    "json-commands",
    "lua-memory-limit",
    "metrics-port",
    "metrics-tls",
    "primary-resume-timeout",
    "quorum-commit",
    "quorum-commit-forming",
    "quorum-commit-lease",
    "quorum-commit-wait",
    "quorum-commit-witnesses",
    "repl-compression",
    "repl-redis-version",
    "repl-throttling-enabled",
    "replica-read-timeout",
    "replica-reads",
    "replicate-settings",
    "replicate-users",
    "reported-redis-version",
    "set-aside",
    "set-aside-max-days",
    "set-aside-max-size",
    "slowlog-entry-max-argc",
    "slowlog-entry-max-string-len",
    "stream-idmp-duration",
    "stream-idmp-maxsize",
];

fn facts() -> Vec<(&'static str, &'static str, &'static str)> {
    let row = |line: &'static str| {
        let mut parts = line.splitn(3, '|');
        Some((parts.next()?, parts.next()?, parts.next()?))
    };
    let lines = include_str!("facts/valkey-9.1.txt").lines();
    lines.filter(|l| !l.starts_with('#')).map(|l| row(l).expect("three columns")).collect()
}

#[test]
fn directives_match_those_of_valkey() {
    let config = ServerConfig::default();
    for (name, when, default) in facts() {
        let directive = Directive::find(name).unwrap_or_else(|| panic!("{name} is unknown"));
        assert_eq!(directive.when == Mutability::Startup, when == "start", "{name}");
        if OWN_DEFAULT.iter().all(|(own, _)| *own != name) {
            assert_eq!(config.value(directive), default, "{name}");
        }
    }
}

#[test]
fn config_get_lists_the_directives_of_valkey() {
    let shown: Vec<&str> = ServerConfig::default().pairs(&["*"]).into_iter().map(|(n, _)| n).collect();
    let mut known: Vec<&str> = facts().into_iter().map(|(name, _, _)| name).chain(OWN).collect();
    known.sort_unstable();
    assert_eq!(shown, known);
}

#[test]
fn hidden_directives_are_returned_by_exact_name() {
    let config = ServerConfig::default();
    assert_eq!(config.pairs(&["watchdog-period"]), [("watchdog-period", "0".to_owned())]);
    assert_eq!(config.pairs(&["watchdog-?eriod"]), []);
    for (name, default) in [
        ("aof-disable-auto-gc", "no"),
        ("cluster-message-gossip-perc", "10"),
        ("enable-debug-assert", "no"),
        ("min-string-size-avoid-copy-reply", "16384"),
        ("min-string-size-avoid-copy-reply-threaded", "65536"),
    ] {
        assert_eq!(config.pairs(&[name]), [(name, default.to_owned())]);
    }
}

#[test]
fn config_get_returns_names_as_requested() {
    let config = ServerConfig::default();
    let names =
        |patterns: &[&str]| config.pairs(patterns).iter().map(|(n, _)| (*n).to_owned()).collect::<Vec<_>>();
    assert_eq!(names(&["MaxMemory", "maxmemory", "hz"]), ["hz", "MaxMemory"]);
    assert_eq!(names(&["MAXMEMOR?", "MAXMEMORY"]), ["maxmemory"]);
    assert!(names(&["max\\memory", ""]).is_empty());
}

/// Returns a valid value that differs from the default.
fn other_value(directive: &Directive, config: &ServerConfig) -> Vec<&'static str> {
    let candidates: [&[&str]; 24] = [
        &["yes"],
        &["no"],
        &["7"],
        &["2"],
        &["2mb"],
        &["127.0.0.1", "-::1"],
        &["127.0.0.1", "7000"],
        &["900", "5", "60", "9"],
        &["pubsub", "32mb", "8mb", "70"],
        &["KEA"],
        &["nosave", "now"],
        &["-5", "6", "7"],
        &["25.5", "99"],
        &["100000"],
        &["a name with \"quotes\" and \\"],
        &["1.2.3.4"],
        &["::1"],
        &["allkeys-lru"],
        &["allchannels"],
        &["{title}:{port}"],
        &["debug"],
        &["json"],
        &["always"],
        &["local"],
    ];
    let words: [&[&str]; 19] = [
        &["0.02"],
        &["committed"],
        &["best-effort"],
        &["hostname"],
        &["iso8601"],
        &["panic"],
        &["relaxed"],
        &["swapdb"],
        &["8.8"],
        &["7.2.4"],
        &["systemd"],
        &["local3"],
        &["optional"],
        &["CN"],
        &["relative"],
        &["flush-before-load"],
        &["777"],
        &["some.host"],
        &["strict"],
    ];
    let differs = |args: &&&[&str]| {
        let mut copy = config.clone();
        copy.set(directive.name, args).is_ok() && copy.value(directive) != config.value(directive)
    };
    let found = candidates.iter().chain(&words).find(differs);
    found.unwrap_or_else(|| panic!("no other value found for {}", directive.name)).to_vec()
}

#[test]
fn every_directive_is_set_printed_and_rewritten() {
    for directive in Directive::all() {
        let mut config = ServerConfig::default();
        let args = other_value(directive, &config);
        config.set(directive.name, &args).expect("accepted");
        if directive.name == "cluster-node-timeout" {
            config.complete();
        }
        let text = config.value(directive);

        // Through `CONFIG GET` and `CONFIG SET`, by every name.
        for name in directive.aliases.iter().chain([&directive.name]) {
            assert_eq!(config.get(name), Some(text.clone()), "{name}");
            if directive.when == Mutability::Runtime {
                let set = ServerConfig::default().check_set(&[(name, &text)], true).expect("accepted");
                assert!(set.config == config, "{name}");
            }
        }

        // Through a rewritten file: an empty one, and one with the default or an alias.
        let name = directive.aliases.first().unwrap_or(&directive.name);
        for old in [String::new(), format!("# kept\n{name} {}\n", quoted(&args))] {
            let file = rewritten(&config, old.as_bytes()).expect("readable");
            let again = Loaded::read(&file, &mut |_| Ok(Vec::new())).expect("readable");
            assert!(
                values(&again.config) == values(&config),
                "{}:\n{}",
                directive.name,
                String::from_utf8_lossy(&file)
            );
            assert_eq!(rewritten(&config, &file).expect("readable"), file);
            assert_eq!(file.starts_with(b"# kept\n"), !old.is_empty());
        }
    }
}

fn quoted(args: &[&str]) -> String {
    args.iter().map(|a| tanist_text::words::quote(a.as_bytes())).collect::<Vec<_>>().join(" ")
}

#[test]
fn rewrite_replaces_a_line_reset_to_the_default() {
    for directive in Directive::all() {
        let default = ServerConfig::default();
        let old = format!("{} {}\n", directive.name, quoted(&other_value(directive, &default)));
        let file = rewritten(&default, old.as_bytes()).expect("readable");
        let again = Loaded::read(&file, &mut |_| Ok(Vec::new())).expect("readable");
        assert!(values(&again.config) == default, "{}", String::from_utf8_lossy(&file));
    }
}

#[test]
fn changed_ineffective_directives_are_listed() {
    let mut config = ServerConfig::default();
    assert!(config.without_effect().is_empty());
    for directive in Directive::all() {
        config.set(directive.name, &other_value(directive, &config)).expect("accepted");
        assert_eq!(config.without_effect().contains(&directive.name), !directive.state.has_effect());
    }
}

/// Checked by warnings: directives that the code uses must not have one.
#[test]
fn only_ineffective_directives_cause_warnings() {
    let named = |line: &str| {
        let loaded = Loaded::read(line.as_bytes(), &mut |_| Ok(Vec::new())).expect("accepted");
        !loaded.warnings.is_empty()
    };
    for line in ["key-load-delay 5", "rdb-key-save-delay 5", "lazyfree-lazy-eviction no", "databases 3"] {
        assert!(!named(line), "{line}");
    }
    for line in [
        "hz 100",
        "watchdog-period 5",
        "replica-lazy-flush no",
        "lazyfree-lazy-user-del no",
        "lazyfree-lazy-user-flush no",
    ] {
        assert!(named(line), "{line}");
    }
}

#[test]
fn documentation_lists_the_ineffective_directives() {
    let text = include_str!("../../../docs/reference/configuration.md");
    let (_, list) = text.split_once("## Known, without effect").expect("the section");
    let first_cells = list.lines().filter_map(|line| line.strip_prefix('|')?.split('|').next());
    let mut named: Vec<&str> = first_cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect();
    named.sort_unstable();
    let mut without_effect: Vec<&str> =
        Directive::all().iter().filter(|d| !d.state.has_effect()).map(|d| d.name).collect();
    without_effect.sort_unstable();
    assert_eq!(named, without_effect);
}

#[test]
fn invalid_texts_are_rejected() {
    let config = ServerConfig::default();
    let set_error = |name: &str, text: &str| config.clone().set(name, &[text]).map_err(|e| e.to_string());
    for name in ["cluster-announce-ip", "cluster-announce-human-nodename"] {
        for fine in ["", "10.0.0.1", "::1", "node_a-1/b", "n\u{f6}rd"] {
            assert_eq!(set_error(name, fine), Ok(()), "{name} {fine}");
        }
        for bad in ["a b", "a\nb", "a,b", "a=b", "\u{7f}"] {
            assert!(set_error(name, bad).is_err_and(|e| e.contains("invalid character")), "{name} {bad}");
        }
    }
    assert_eq!(set_error("cluster-announce-ip", &"x".repeat(45)), Ok(()));
    assert_eq!(
        set_error("cluster-announce-ip", &"x".repeat(46)),
        Err("cluster-announce-ip is too long".to_owned())
    );
    assert_eq!(set_error("dbfilename", ""), Err("dbfilename can't be empty".to_owned()));
    assert_eq!(
        set_error("active-defrag-ignore-bytes", "0"),
        Err("argument must be between 1 and 9223372036854775807 inclusive".to_owned())
    );
}

#[test]
fn empty_buffer_limits_change_nothing() {
    let name = "client-output-buffer-limit";
    let mut config = ServerConfig::default();
    config.set(name, &["normal", "1mb", "0", "0"]).expect("valid limits");
    let changed = config.check_set(&[(name, "")], true).expect("accepted");
    assert_eq!(changed.config.get(name), config.get(name));
    assert!(config.set(name, &[""]).is_err(), "a line of a file needs limits");
}

/// The result of `CONFIG SET`: `OK` and the new value, or the reason of the error.
fn set(name: &str, value: &str) -> String {
    match ServerConfig::default().check_set(&[(name, value)], true) {
        Ok(change) => format!("OK {}", change.config.get(name).unwrap_or_default()),
        Err(error) => error.to_string().rsplit_once(" - ").map(|(_, why)| why.to_owned()).unwrap_or_default(),
    }
}

#[test]
fn numbers_are_parsed_as_by_valkey() {
    let out_of_range = "argument must be between 1 and 9223372036854775807 inclusive";
    assert_eq!(set("repl-backlog-size", "9223372036854775808"), out_of_range);
    assert_eq!(set("repl-backlog-size", "9999999999gb"), out_of_range);
    assert_eq!(set("repl-backlog-size", "9999999999gbb"), "argument must be a memory value");
    assert_eq!(set("slot-migration-max-failover-repl-bytes", "-1"), "OK -1");
    assert!(
        set("slot-migration-max-failover-repl-bytes", "-2").starts_with("argument must be between -1 and")
    );
    assert_eq!(set("slot-migration-max-failover-repl-bytes", "1kb"), "OK 1024");
    assert_eq!(set("save", "+3600 0100"), "OK 3600 100");
    assert_eq!(set("save", "\"\""), "Invalid save parameters");
    assert_eq!(set("oom-score-adj-values", "+1 02 3"), "OK 1 2 3");
    assert!(set("client-output-buffer-limit", "normal 0 0 +01").starts_with("OK normal 0 0 1 slave"));
    assert_eq!(set("maxmemory-clients", "0%"), "OK 0");
    let nan = "Invalid latency-tracking-info-percentiles parameters";
    assert_eq!(set("latency-tracking-info-percentiles", "nan"), nan);
}

#[test]
fn process_title_needs_known_variables_and_text() {
    for good in ["{title} {port}", "{{title}}", "a", "{config-file}x", "{title} {config-file}", "}"] {
        assert_eq!(set("proc-title-template", good), format!("OK {good}"));
    }
    for bad in ["", "  ", "{title}", "{title} {unixsocket} ", "{bad}", "{", "{title", "{}", "{TITLE}"] {
        let why = "template format is invalid or contains unknown variables";
        assert_eq!(set("proc-title-template", bad), why, "{bad}");
    }
}

/// Returns a configuration without the record of which directives were chosen.
fn values(config: &ServerConfig) -> ServerConfig {
    let mut values = config.clone();
    values.lists.chosen.clear();
    values
}
