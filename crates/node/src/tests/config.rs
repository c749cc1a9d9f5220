//! `CONFIG`, and the directives that the shell applies.

use super::*;
use crate::HostInfo;

#[test]
fn config_get_matches_patterns_and_set_is_atomic() {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.run(c, "CONFIG GET MAXMEMORY"), "[MAXMEMORY 0]");
    assert_eq!(w.run(c, "CONFIG GET slave-p* replica-pr*"), "[replica-priority 100 slave-priority 100]");
    assert_eq!(w.run(c, "CONFIG GET nothing"), "[]");
    assert!(w.run(c, "CONFIG SET timeout 5 maxmemory 1x").starts_with("-ERR CONFIG SET failed"));
    assert_eq!(w.run(c, "CONFIG GET timeout"), "[timeout 0]");
    assert_eq!(w.run(c, "CONFIG SET timeout 5 maxmemory 1mb"), "OK");
    assert_eq!(w.run(c, "CONFIG GET timeout maxmemory"), "[maxmemory 1048576 timeout 5]");
    assert!(matches!(w.outs.drain().next(), Some(Output::Configured(config)) if config.timeout == 5));
    assert_eq!(w.run(c, "CONFIG SET timeout"), "-ERR wrong number of arguments for 'config|set' command");
    assert_eq!(w.run(c, "CONFIG SET timeout 1 maxmemory"), "-ERR syntax error");
}

/// A write before the next periodic check would be acknowledged without a replica.
#[test]
fn min_replicas_to_write_applies_at_once() {
    let (mut w, c) = World::new().with_client();
    let refused = "-NOREPLICAS Not enough good replicas to write.";
    for round in 0..3 {
        w.run(c, "CONFIG SET min-replicas-to-write 1");
        assert_eq!(w.run(c, "SET k 1"), refused, "round {round}");
        w.run(c, "CONFIG SET min-replicas-max-lag 0");
        assert_eq!(w.run(c, "SET k 1"), "OK", "round {round}");
        w.run(c, "CONFIG SET min-replicas-max-lag 10");
        assert_eq!(w.run(c, "SET k 1"), refused, "round {round}");
        w.run(c, "CONFIG SET min-replicas-to-write 0");
        assert_eq!(w.run(c, "SET k 1"), "OK", "round {round}");
    }
}

/// `CONFIG SET` logs the same warning as a start.
#[test]
fn directive_without_effect_logs_a_warning() {
    let (mut w, c) = World::new().with_client();
    let mut warnings_of = |line: &str| {
        assert_eq!(w.run(c, line), "OK");
        let texts = w.outs.drain().filter_map(|o| match o {
            Output::Log(_, text) => Some(text),
            _ => None,
        });
        texts.collect::<Vec<_>>()
    };
    assert_eq!(
        warnings_of("CONFIG SET timeout 5 activerehashing no"),
        [tanist_config::without_effect("activerehashing")]
    );
    assert!(warnings_of("CONFIG SET timeout 6").is_empty());
    assert!(warnings_of("CONFIG SET activerehashing yes").is_empty(), "the default needs no warning");
}

#[test]
fn new_port_applies_after_the_shell_confirms() {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.raw(c, b"CONFIG SET port 7000\r\n"), (Vec::new(), Next::Wait));
    let Some(Output::Reconfigure { session, config }) = w.outs.drain().next() else {
        panic!("no request to the shell")
    };
    assert_eq!((session, config.port, w.node.config.port), (c, 7000, 6379));

    let refused = Err(("port".to_owned(), "Unable to listen on this port. Check server logs.".to_owned()));
    w.step(Input::Reconfigured { session, result: refused });
    assert_eq!(
        w.pushed(c),
        [
            "-ERR CONFIG SET failed (possibly related to argument 'port') - Unable to listen on this port. Check server \
         logs."
        ]
    );
    assert_eq!(w.node.config.port, 6379);

    w.raw(c, b"CONFIG SET port 7000\r\n");
    w.outs.drain();
    w.step(Input::Reconfigured { session, result: Ok(config) });
    assert_eq!(w.pushed(c), ["OK"]);
    assert_eq!(w.node.config.port, 7000);
}

/// More connections need more file descriptors, so the shell decides; fewer do not.
#[test]
fn raising_maxclients_waits_for_the_shell() {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.run(c, "CONFIG SET maxclients 100"), "OK");
    w.outs.drain();
    assert_eq!(w.raw(c, b"CONFIG SET maxclients 101\r\n"), (Vec::new(), Next::Wait));
    assert!(
        matches!(w.outs.drain().next(), Some(Output::Reconfigure { config, .. }) if config.maxclients == 101)
    );
    assert_eq!(w.node.config.maxclients, 100);
}

#[test]
fn config_rewrite_waits_for_file_except_in_exec() {
    let (mut w, c) = World::new().with_client();
    assert_eq!(w.run(c, "CONFIG REWRITE"), "-ERR The server is running without a config file");
    let host = HostInfo { config_file: "/x.conf".into(), ..HostInfo::default() };
    w.step(Input::Host(Box::new(host)));
    assert_eq!(w.raw(c, b"CONFIG REWRITE\r\n"), (Vec::new(), Next::Wait));
    w.outs.drain();
    let failed = Input::Rewritten { session: Some(c), result: Err("No space left on device".into()) };
    w.step(failed);
    assert_eq!(w.pushed(c), ["-ERR Rewriting config file: No space left on device"]);

    w.run(c, "MULTI");
    w.run(c, "CONFIG REWRITE");
    assert_eq!(w.run(c, "EXEC"), "[OK]");
    assert!(matches!(w.outs.drain().next(), Some(Output::RewriteConfig { session: None, whole: false, .. })));
}

#[test]
fn config_set_dir_is_rejected_while_loading() {
    let (mut w, c) = World::new().with_client();
    w.node.load_begin(w.now, None);
    assert_eq!(w.run(c, "CONFIG SET dir /elsewhere"), "-LOADING Valkey is loading the dataset in memory");
    assert_eq!(w.run(c, "CONFIG SET loglevel debug"), "OK");
}
