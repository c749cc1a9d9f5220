//! Scripts and functions: what is logged, restrictions, and long scripts.

use super::*;

/// Sends one command whose arguments may contain spaces. Returns its reply, or `None` if it blocks.
fn send(world: &mut World, id: SessionId, words: &[&str]) -> Option<String> {
    let bytes = request(words);
    let (out, next) = world.raw(id, &bytes);
    let replies = decode(&out);
    match next {
        Next::Wait => {
            assert!(replies.is_empty(), "{replies:?}");
            None
        }
        _ => Some(show(&replies[0])),
    }
}

fn eval(world: &mut World, id: SessionId, code: &str) -> String {
    send(world, id, &["eval", code, "0"]).expect("a short script")
}

#[test]
fn script_effects_are_logged_as_one_entry() {
    let (mut world, id) = World::new().with_client();
    world.record();
    for (code, log) in [
        ("return redis.call('set', 'a', '1')", vec!["SELECT 0", "set a 1"]),
        (
            "redis.call('incr', 'a') redis.call('set', 'b', 'x', 'px', 5000)",
            vec!["MULTI", "incr a", "SET b x PXAT 1700000005000", "EXEC"],
        ),
        ("redis.call('select', 3) redis.call('set', 'c', 'y')", vec!["SELECT 3", "set c y"]),
        ("return redis.call('get', 'a')", vec![]),
        ("redis.call('set', 'a', 'z') error('x')", vec!["SELECT 0", "set a z"]),
        ("redis.set_repl(redis.REPL_NONE) redis.call('set', 'mine', '1')", vec![]),
        ("redis.set_repl(redis.REPL_REPLICA) redis.call('set', 'ours', '1')", vec!["set ours 1"]),
    ] {
        eval(&mut world, id, code);
        let recorded: Vec<String> = world.recorded();
        assert_eq!(recorded, log, "{code}");
    }
    assert_eq!(world.run(id, "get c"), "(nil)", "SELECT in a script does not affect the caller");
    assert_eq!(world.run(id, "get mine"), "1");
}

#[test]
fn expiry_is_logged_although_the_script_that_causes_it_is_not_replicated() {
    let (mut world, id) = World::new().with_client();
    world.run_all(id, &["set a 1 px 10", "set b 1 px 10"]);
    world.node.debug.active_expire = false;
    world.advance_ms(20);
    world.record();
    eval(&mut world, id, "redis.set_repl(redis.REPL_NONE) redis.call('get', 'a') redis.call('incr', 'b')");
    let log = world.recorded().join(",");
    assert!(log.ends_with("MULTI,UNLINK a,UNLINK b,EXEC"), "{log}");
}

#[test]
fn exec_with_scripts_is_logged_as_one_entry() {
    let (mut world, id) = World::new().with_client();
    world.record();
    world.run(id, "multi");
    send(&mut world, id, &["eval", "redis.call('set', 'a', '1') return redis.call('incr', 'a')", "0"]);
    world.run(id, "incr a");
    assert_eq!(world.run(id, "exec"), "[:2 :3]");
    assert_eq!(world.recorded(), ["SELECT 0", "MULTI", "set a 1", "incr a", "incr a", "EXEC"]);
}

#[test]
fn scripts_reject_unknown_forbidden_and_write_commands() {
    let (mut world, id) = World::new().with_client();
    for (code, reply) in [
        ("return redis.call('nosuch')", "-ERR Unknown command called from script script: on @user_script:1."),
        (
            "return redis.call('get')",
            "-ERR Wrong number of args calling command from script script: on @user_script:1.",
        ),
        (
            "return redis.call('multi')",
            "-ERR This command is not allowed from script script: on @user_script:1.",
        ),
        (
            "return redis.call('eval', 'return 1', 0)",
            "-ERR This command is not allowed from script script: on @user_script:1.",
        ),
        (
            "return redis.call('config', 'nosuch')",
            "-ERR unknown subcommand 'nosuch'. Try CONFIG HELP. script: on @user_script:1.",
        ),
        ("return redis.pcall('nosuch')", "-ERR Unknown command called from script"),
        ("return redis.acl_check_cmd('get', 'a')", ":1"),
        (
            "#!lua flags=no-writes\nreturn redis.call('set', 'a', '1')",
            "-ERR Write commands are not allowed from read-only scripts. script: on @user_script:2.",
        ),
    ] {
        assert_eq!(eval(&mut world, id, code), reply, "{code}");
    }
    let refused = "-ERR Write commands are not allowed from read-only scripts. script: on @user_script:1.";
    for code in ["return redis.call('set', 'a', '1')", "return redis.call('publish', 'a', '1')"] {
        assert_eq!(send(&mut world, id, &["eval_ro", code, "0"]).as_deref(), Some(refused));
    }
    let reply = send(&mut world, id, &["eval_ro", "#!lua\nreturn 1", "0"]);
    assert_eq!(reply.as_deref(), Some("-ERR Can not execute a script with write flag using *_ro command."));
    assert_eq!(world.run(id, "exists a"), ":0");
}

#[test]
fn maxmemory_is_checked_when_a_script_begins() {
    let (mut world, id) =
        World::with(ServerConfig { maxmemory: 1, ..ServerConfig::of_redis() }).with_client();
    let oom = "-OOM command not allowed when used memory > 'maxmemory'. script: on @user_script:1.";
    assert_eq!(eval(&mut world, id, "return redis.call('set', 'a', '1')"), oom);
    assert_eq!(eval(&mut world, id, "return redis.call('get', 'a')"), "(nil)");
    assert_eq!(
        eval(&mut world, id, "#!lua\nreturn 1"),
        "-OOM command not allowed when used memory > 'maxmemory'."
    );
    assert_eq!(eval(&mut world, id, "#!lua flags=allow-oom\nreturn redis.call('set', 'a', '1')"), "OK");
    assert_eq!(eval(&mut world, id, "#!lua flags=no-writes\nreturn redis.call('get', 'a')"), "1");
}

#[test]
fn script_write_to_watched_key_aborts_exec() {
    let (mut world, [id, other]) = World::new().with_clients();
    for session in [id, other] {
        world.run(session, "watch a");
    }
    eval(&mut world, id, "redis.call('set', 'a', '1')");
    for session in [id, other] {
        world.run(session, "multi");
        world.run(session, "ping");
        assert_eq!(world.run(session, "exec"), "(nil)");
    }
}

#[test]
fn script_errors_are_counted_once() {
    let (mut world, id) = World::new().with_client();
    eval(&mut world, id, "return redis.call('nosuch')");
    eval(&mut world, id, "return redis.pcall('nosuch')");
    eval(&mut world, id, "return {err='MINE x'}");
    let stats = world.run(id, "info errorstats");
    assert!(
        stats.contains("errorstat_ERR:count=2\r\n") && stats.contains("errorstat_MINE:count=1\r\n"),
        "{stats}"
    );
}

#[test]
fn script_cache_keeps_scripts_until_flush() {
    let (mut world, id) = World::new().with_client();
    let sha = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
    assert_eq!(world.run(id, &format!("evalsha {sha} 0")), "-NOSCRIPT No matching script.");
    assert_eq!(send(&mut world, id, &["script", "load", "return 1"]).as_deref(), Some(sha));
    assert_eq!(world.run(id, &format!("evalsha {} 0", sha.to_uppercase())), ":1");
    assert_eq!(world.run(id, &format!("script exists {sha} x")), "[:1 :0]");
    assert_eq!(world.run(id, &format!("script show {sha}")), "return 1");
    assert!(world.run(id, "info memory").contains("number_of_cached_scripts:1\r\n"));
    assert_eq!(world.run(id, "script flush"), "OK");
    assert_eq!(world.run(id, &format!("script exists {sha}")), "[:0]");
    for (line, reply) in [
        ("evalsha x 0", "-NOSCRIPT No matching script."),
        ("eval x y", "-ERR value is not an integer or out of range"),
        ("eval x -1", "-ERR Number of keys can't be negative"),
        ("eval x 1", "-ERR Number of keys can't be greater than number of args"),
        ("script flush x", "-ERR SCRIPT FLUSH only support SYNC|ASYNC option"),
        ("script kill", "-NOTBUSY No scripts in execution right now."),
        ("fcall x 0", "-ERR Function not found"),
    ] {
        assert_eq!(world.run(id, line), reply, "{line}");
    }
}

const LIBRARY: &str = "#!lua name=lib\nredis.register_function('put', function(keys, args) return redis.call('set', keys[1], args[1]) end)\n\
    redis.register_function{function_name='ro', callback=function(keys) return redis.call('get', keys[1]) end, flags={'no-writes'}}";

#[test]
fn function_load_dump_restore_and_delete() {
    let (mut world, id) = World::new().with_client();
    world.record();
    assert_eq!(send(&mut world, id, &["function", "load", LIBRARY]).as_deref(), Some("lib"));
    assert_eq!(world.recorded(), ["SELECT 0".to_owned(), format!("function load {LIBRARY}")]);
    assert_eq!(world.run(id, "fcall put 1 a b"), "OK");
    assert_eq!(world.recorded(), ["set a b"]);
    assert_eq!(world.run(id, "fcall_ro ro 1 a"), "b");
    assert_eq!(
        world.run(id, "fcall_ro put 1 a b"),
        "-ERR Can not execute a script with write flag using *_ro command."
    );
    assert_eq!(
        world.run(id, "function list"),
        "[[library_name lib engine LUA functions [[name put description (nil) flags []] [name ro description (nil) flags [no-writes]]]]]"
    );
    assert_eq!(
        world.run(id, "function stats"),
        "[running_script (nil) engines [LUA [libraries_count :1 functions_count :2]]]"
    );
    let bytes = b"*2\r\n$8\r\nfunction\r\n$4\r\ndump\r\n";
    let (dump, _) = world.raw(id, bytes);
    let payload = dump.splitn(2, |&b| b == b'\n').nth(1).expect("a string").to_vec();
    let payload = &payload[..payload.len() - 2];
    assert_eq!(world.run(id, "function flush"), "OK");
    assert_eq!(world.run(id, "fcall put 1 a b"), "-ERR Function not found");
    let restore = request::<&[u8]>(&[b"function", b"restore", payload]);
    assert_eq!(world.raw(id, &restore).0, b"+OK\r\n");
    assert_eq!(world.raw(id, &restore).0, b"-ERR Library lib already exists\r\n");
    assert_eq!(world.run(id, "fcall put 1 a c"), "OK");
    assert_eq!(world.run(id, "function delete lib"), "OK");
    assert_eq!(world.run(id, "function delete lib"), "-ERR Library not found");
}

/// Advances the time a hundred times by `millis`, and returns the bytes that the node sends to clients.
fn sent_in_steps(world: &mut World, millis: u64) -> Vec<u8> {
    let mut sent = Vec::new();
    for _ in 0..100 {
        world.advance_ms(millis);
        for output in world.outs.drain() {
            if let Output::Send { bytes, .. } = output {
                sent.extend(bytes);
            }
        }
    }
    sent
}

/// Returns a world with a suspended script, its session, and another client.
fn suspended(code: &str) -> (World, SessionId, SessionId) {
    let (mut world, [id, other]) = World::new().with_clients();
    world.record();
    assert_eq!(send(&mut world, id, &["eval", code, "0"]), None, "the script is suspended");
    (world, id, other)
}

#[test]
fn clients_block_then_get_busy_during_long_script() {
    let (mut world, id, other) = suspended("while true do end");
    assert_eq!(send(&mut world, other, &["get", "a"]), None, "blocked until the script counts as slow");
    world.advance_ms(1000);
    assert_eq!(send(&mut world, other, &["get", "a"]), None);
    world.advance_ms(4000);
    let busy = "-BUSY Tanist is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
    for line in ["get a", "ping", "info", "eval x 0", "psync ? -1", "function flush"] {
        assert_eq!(world.run(other, line), busy, "{line}");
    }
    let refused = format!("-EXECABORT Transaction discarded because of: {}", &busy[1..]);
    assert_eq!(world.run(other, "exec"), refused);
    assert_eq!(world.run(other, "shutdown save"), busy);
    assert_eq!(world.run(other, "function kill"), busy);
    assert_eq!(world.run(other, "function stats"), busy);
    assert_eq!(world.run(other, "script kill"), "OK");
    assert!(world.pushed(id).is_empty());
    world.advance_ms(1);
    assert_eq!(world.pushed(id), ["-ERR Script killed by user with SCRIPT KILL. script: on @user_script:1."]);
    assert_eq!(world.run(other, "get a"), "(nil)");
    assert_eq!(eval(&mut world, id, "return 1"), ":1");
    assert_eq!(world.run(other, "script kill"), "-NOTBUSY No scripts in execution right now.");
}

#[test]
fn long_script_that_runs_commands_blocks_other_clients() {
    let (mut world, _, other) =
        suspended("redis.call('set', 'a', '1') while true do redis.call('incr', 'a') end");
    world.advance_ms(5001);
    for _ in 0..3 {
        let reply = world.run(other, "get a");
        assert!(reply.starts_with("-BUSY"), "{reply}");
        world.advance_ms(1);
    }
}

#[test]
fn script_kill_after_write_is_rejected() {
    let (mut world, id, other) = suspended(
        "redis.call('set', 'a', '1') for i = 1, 100000 do redis.pcall('ping') end redis.call('set', 'b', '2') return 'end'",
    );
    let unkillable = world.run(other, "script kill");
    assert!(
        unkillable.starts_with("-UNKILLABLE Sorry the script already executed write commands"),
        "{unkillable}"
    );
    assert_eq!(send(&mut world, other, &["get", "a"]), None);
    assert_eq!(world.recorded(), Vec::<String>::new());
    while world.node.scripting.is_suspended() {
        assert!(world.recorded().is_empty());
        world.advance_ms(1);
    }
    assert_eq!(world.pushed(id), ["end"]);
    assert_eq!(world.recorded(), ["SELECT 0", "MULTI", "set a 1", "set b 2", "EXEC"]);
    assert_eq!(world.run(other, "get b"), "2");
}

#[test]
fn script_in_a_transaction_may_write_if_memory_was_free_when_it_began() {
    let (mut world, id) = World::new().with_client();
    world.run_all(id, &["multi", "config set maxmemory 1"]);
    send(&mut world, id, &["eval", "return redis.call('incr', 'a')", "0"]);
    assert_eq!(world.run(id, "exec"), "[OK :1]");
    assert!(world.run(id, "incr a").starts_with("-OOM"));
}

#[test]
fn exec_continues_after_a_suspended_script_even_if_writes_are_refused_by_then() {
    for fails_to_save in [false, true] {
        let (mut world, id) = World::new().with_client();
        send(&mut world, id, &["config", "set", "save", "3600 1"]);
        world.record();
        let long = "for i = 1, 5000 do redis.call('ping') end redis.call('incr', 'a') return 'done'";
        world.run(id, "multi");
        for words in
            [&["incr", "a"][..], &["eval", long, "0"], &["incr", "a"], &["eval", long, "0"], &["get", "a"]]
        {
            send(&mut world, id, words);
        }
        let (mut out, next) = world.send(id, &[b"exec"]);
        assert_eq!(next, Next::Wait);
        world.node.saving.last_ok = !fails_to_save;
        out.extend(sent_in_steps(&mut world, 1));
        assert_eq!(show(&decode(&out)[0]), "[:1 done :3 done 4]");
        assert_eq!(world.recorded(), ["SELECT 0", "MULTI", "incr a", "incr a", "incr a", "incr a", "EXEC"]);
        assert_eq!(world.run(id, "get a"), "4");
        assert_eq!(world.run(id, "incr a").starts_with("-MISCONF"), fails_to_save);
    }
}

#[test]
fn no_key_expires_during_a_suspended_transaction() {
    let (mut world, id) = World::new().with_client();
    world.run_all(id, &["set a 1 px 5", "multi"]);
    let long = ["eval", "for i = 1, 5000 do redis.call('ping') end return redis.call('pttl', 'a')", "0"];
    for words in [&long[..], &["pttl", "a"], &long, &["get", "a"]] {
        send(&mut world, id, words);
    }
    let (mut out, _) = world.send(id, &[b"exec"]);
    out.extend(sent_in_steps(&mut world, 200));
    assert_eq!(show(&decode(&out)[0]), "[:5 :5 :5 1]");
    assert_eq!(world.run(id, "get a"), "(nil)");
}

#[test]
fn script_continues_after_its_client_disconnects() {
    let (mut world, id, other) =
        suspended("for i = 1, 5000 do redis.call('ping') end redis.call('set', 'a', '1')");
    world.step(Input::Closed(id));
    while world.node.scripting.is_suspended() {
        world.advance_ms(1);
    }
    assert_eq!(world.run(other, "get a"), "1");
    assert_eq!(world.recorded(), ["SELECT 0", "set a 1"]);
}

#[test]
fn suspended_script_delays_expiry_and_snapshots() {
    let (mut world, id, other) = suspended(
        "redis.call('set', 'a', '1', 'px', 1) for i = 1, 5000 do redis.call('ping') end return redis.call('get', 'a')",
    );
    world.advance_ms(100);
    assert!(world.node.snapshot_running(), "no snapshot may begin");
    while world.node.scripting.is_suspended() {
        world.advance_ms(1);
    }
    assert_eq!(world.pushed(id), ["1"], "time is frozen for the script");
    assert_eq!(world.run(other, "get a"), "(nil)");
}

#[test]
fn snapshot_includes_functions() {
    let (mut world, id) = World::new().with_client();
    send(&mut world, id, &["function", "load", LIBRARY]);
    let mut bytes = Vec::new();
    world.node.save_begin(world.now, crate::snapshot::SaveKind::Background, &mut world.outs);
    for _ in 0..20 {
        world.advance_ms(1);
        let outs: Vec<_> = world.outs.drain().collect();
        for output in outs {
            if let Output::SaveBytes { bytes: more, .. } = output {
                bytes.extend(more);
                world.step(Input::SaveWritten(Ok(())));
            }
        }
    }
    let mut loaded = World::new();
    loaded.node.load_begin(loaded.now, None);
    loaded.node.load_bytes(loaded.now, &bytes).expect("a good file");
    loaded.node.load_end(loaded.now, &mut loaded.outs).expect("complete");
    let id = loaded.connect();
    assert_eq!(loaded.run(id, "fcall put 1 a b"), "OK");
}

#[test]
fn monitor_shows_script_and_its_commands() {
    let (mut world, [id, monitor]) = World::new().with_clients();
    world.run(monitor, "monitor");
    eval(&mut world, id, "return redis.call('get', 'a')");
    let lines = world.pushed(monitor);
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert!(
        lines[0].ends_with("[0 127.0.0.1:1] \"eval\" \"return redis.call('get', 'a')\" \"0\""),
        "{}",
        lines[0]
    );
    assert!(lines[1].ends_with("[0 lua] \"get\" \"a\""), "{}", lines[1]);
}

#[test]
fn debug_disable_deny_scripts_allows_all_commands() {
    let (mut world, id) = World::configured(&[DEBUG_ON]).with_client();
    let run = "return redis.call('client', 'id')";
    assert!(eval(&mut world, id, run).starts_with("-ERR This command is not allowed from script"));
    assert_eq!(world.run(id, "debug set-disable-deny-scripts 1"), "OK");
    assert_eq!(eval(&mut world, id, run), ":1");
    world.run(id, "debug set-disable-deny-scripts 0");
    assert!(eval(&mut world, id, run).starts_with("-ERR"));
}

#[test]
fn function_names_are_case_insensitive() {
    let (mut world, id) = World::new().with_client();
    let load = |world: &mut World, name: &str, function: &str| {
        let code = format!(
            "#!lua name={name}\nredis.register_function('{function}', function() return '{name}' end)"
        );
        send(world, id, &["function", "load", &code]).expect("a reply")
    };
    assert_eq!(load(&mut world, "one", "Name"), "one");
    assert_eq!(world.run(id, "fcall nAME 0"), "one");
    assert_eq!(load(&mut world, "two", "name"), "-ERR Function Name already exists");
    assert_eq!(world.run(id, "function delete one"), "OK");
    assert_eq!(load(&mut world, "two", "name"), "two");
    assert_eq!(world.run(id, "fcall NAME 0"), "two");
}

#[test]
fn function_subcommands_reject_extra_arguments() {
    let (mut world, id) = World::new().with_client();
    for (line, name) in [("function flush sync more", "flush"), ("function Restore a append more", "Restore")]
    {
        let error =
            format!("-ERR unknown subcommand or wrong number of arguments for '{name}'. Try FUNCTION HELP.");
        assert_eq!(world.run(id, line), error);
    }
}

#[test]
fn client_pause_write_allows_no_writes_scripts() {
    let (mut w, a) = World::new().with_client();
    let run = |w: &mut World, words: &[&str]| {
        let id = w.connect();
        send(w, id, words)
    };
    let reads = "#!lua flags=no-writes\nreturn 5";
    let library = "#!lua name=l\nserver.register_function{function_name='reads', flags={'no-writes'}, \
                   callback=function() return 5 end}\nserver.register_function('may', function() return 5 end)";
    assert_eq!(run(&mut w, &["FUNCTION", "LOAD", library]).as_deref(), Some("l"));
    let sha = run(&mut w, &["SCRIPT", "LOAD", reads]).expect("a SHA1");
    assert_eq!(w.run(a, "CLIENT PAUSE 10000 WRITE"), "OK");
    for words in [["EVAL", reads, "0"], ["EVALSHA", &sha, "0"], ["FCALL", "reads", "0"]] {
        assert_eq!(run(&mut w, &words).as_deref(), Some(":5"), "{words:?}");
    }
    for words in [["EVAL", "#!lua\nreturn 5", "0"], ["EVAL", "return 5", "0"], ["FCALL", "may", "0"]] {
        assert_eq!(run(&mut w, &words), None, "{words:?}");
    }
    let id = w.connect();
    w.run(id, "MULTI");
    assert_eq!(send(&mut w, id, &["EVAL", reads, "0"]).as_deref(), Some("QUEUED"));
    assert_eq!(send(&mut w, id, &["EXEC"]).as_deref(), Some("[:5]"));
}
