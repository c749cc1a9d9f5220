//! `INFO`: users' text in it, error statistics, and the figures of load and traffic.

use super::*;

fn fail_with(w: &mut World, c: SessionId, text: &str) {
    assert!(w.send(c, &[&b"EVAL"[..], b"return {err=ARGV[1]}", b"0", text.as_bytes()]).0.starts_with(b"-"));
}

fn field(w: &World, name: &str) -> String {
    super::field(&w.node.info(w.now), name).unwrap_or("absent".into())
}

fn number(w: &World, name: &str) -> f64 {
    field(w, name).parse().expect(name)
}

#[test]
fn error_of_a_script_adds_one_field() {
    let (mut w, c) = World::new().with_client();
    for text in ["a\r\nrole:slave x", "b:count=7#\x0bc\u{2028} x", &"long".repeat(1000), "\nx"] {
        fail_with(&mut w, c, text);
    }
    assert_eq!(
        w.run(c, "INFO errorstats"),
        "# Errorstats\r\nerrorstat_ERR:count=2\r\nerrorstat_a:count=1\r\nerrorstat_b_count=7__c_:count=1\r\n"
    );
}

#[test]
fn codes_of_scripts_do_not_displace_those_of_the_node() {
    let (mut w, c) = World::new().with_client();
    for i in (0..200).chain([0]) {
        fail_with(&mut w, c, &format!("order{i} is locked"));
    }
    w.run(c, "LPUSH list x");
    w.run(c, "GET list");
    assert_eq!(field(&w, "errorstat_WRONGTYPE"), "count=1");
    assert_eq!(field(&w, "errorstat_order0"), "count=2");
    assert_eq!(field(&w, "errorstat_ERRORSTATS_OVERFLOW"), "count=72");
    assert_eq!(field(&w, "total_error_replies"), "202");
}

#[test]
fn settings_and_paths_add_no_line() {
    let text = "a\r\nrole:slave";
    let mut w = World::with(ServerConfig { availability_zone: text.into(), ..ServerConfig::of_redis() });
    w.node.host.config_file = text.into();
    w.node.host.listeners = vec![text.into()];
    for name in ["availability_zone", "config_file", "listener0"] {
        assert_eq!(field(&w, name), "a  role:slave");
    }
    assert_eq!(w.ask("REPLICAOF a\u{2028}b 1"), "OK");
    assert_eq!(field(&w, "master_host"), "a b");
}

#[test]
fn announced_address_of_a_replica_adds_no_value() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "REPLCONF listening-port 7000");
    assert_eq!(w.run(c, "REPLCONF ip-address h,port=1,state=online"), "OK");
    w.raw(c, b"PSYNC ? -1\r\n");
    let line = field(&w, "slave0");
    assert!(line.starts_with("ip=h_port=1_state=online,port=7000,"), "{line}");
}

#[test]
fn reply_of_a_blocked_command_is_counted_once() {
    for ends_by_timeout in [false, true] {
        let (mut w, [worker, other]) = World::new().with_clients();
        w.replies(worker, "BLPOP jobs 1");
        let reply = if ends_by_timeout {
            w.advance_ms(2000);
            "*-1\r\n"
        } else {
            w.run(other, "RPUSH jobs x");
            "*2\r\n$4\r\njobs\r\n$1\r\nx\r\n"
        };
        let line = w.run(other, &format!("CLIENT LIST ID {}", worker.0));
        assert!(line.contains(&format!(" tot-net-out={} ", reply.len())), "{line}");
    }
}

#[test]
fn load_figures_grow_with_commands_and_events() {
    let (mut w, c) = World::new().with_client();
    w.watch_step = Duration::from_micros(50);
    for _ in 0..20 {
        w.raw(c, b"INCR a\r\nINCR a\r\nINCR a\r\n");
        w.node.count_event(Duration::from_micros(30));
        w.node.stats.net_repl_out += 1024;
        w.advance_ms(100);
    }
    for (name, value) in [
        ("eventloop_cycles", 40.0),
        ("eventloop_duration_sum", 1600.0),
        ("eventloop_duration_cmd_sum", 1000.0),
        ("instantaneous_eventloop_cycles_per_sec", 20.0),
        ("instantaneous_eventloop_duration_usec", 40.0),
        ("instantaneous_output_repl_kbps", 10.0),
        ("instantaneous_ops_per_sec", 30.0),
        ("used_active_time_main_thread", 0.0016),
    ] {
        assert_eq!(number(&w, name), value, "{name}");
    }
    assert!(w.run(c, "INFO debug").contains("eventloop_cmd_per_cycle_max:3\r\n"));
    w.run(c, "CONFIG RESETSTAT");
    assert_eq!(number(&w, "eventloop_cycles"), 1.0);
    assert!(number(&w, "used_active_time_main_thread") > 0.0016);
}

#[test]
fn info_is_compatible_unless_that_is_turned_off() {
    for (directives, expected) in [
        (&[("compatible-info", "yes")], (1, 4)),
        (&[("compatible-info", "auto")], (1, 4)),
        (&[("compatible-info", "no")], (2, 5)),
    ] {
        let (mut w, c) = World::configured(directives).with_client();
        w.run(c, "SET k v");
        let text = w.run(c, "INFO");
        let parts = super::field(&text, "db0").expect("a database").split(',').count();
        assert_eq!((text.matches("role").count(), parts), expected, "{directives:?}");
    }
}

#[test]
fn our_programs_get_the_fields_that_compatible_info_omits() {
    let mut w = World::configured(&[("compatible-info", "yes")]);
    for first in [
        "INFO default",
        "INFO everything",
        "CLIENT SETNAME sentinel-0123abcd-cmd",
        "TANIST STATUS",
        "REPLCONF tanist-position",
    ] {
        let c = w.connect();
        assert!(!w.run(c, "INFO all").contains("tanist_role"));
        w.run(c, first);
        assert!(w.run(c, "INFO").contains("tanist_role:primary"), "{first}");
    }
    assert_eq!(field(&w, "tanist_role"), "primary", "for the metrics");
}
