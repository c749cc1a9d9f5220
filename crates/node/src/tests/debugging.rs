//! The Lua debugger: its session, the script's changes, and how it ends.

use super::*;
use crate::{DebugLink, Forked, Stopwatch};
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

/// A debugger client: the commands that it will send and the output that it received.
struct Debugger {
    watch: TestStopwatch,
    commands: RefCell<VecDeque<Vec<u8>>>,
    output: RefCell<Vec<u8>>,
    forks: Cell<usize>,
}

impl Debugger {
    fn new(world: &World, commands: &[&str]) -> Debugger {
        Debugger {
            watch: TestStopwatch::new(world.now.mono, Duration::ZERO),
            commands: RefCell::new(
                commands.iter().map(|line| request(&line.split(' ').collect::<Vec<_>>())).collect(),
            ),
            output: RefCell::default(),
            forks: Cell::new(0),
        }
    }

    /// Returns the lines received since the last call.
    fn output(&self) -> Vec<String> {
        let text = String::from_utf8(self.output.take()).expect("text");
        text.lines().filter_map(|line| line.strip_prefix('+')).map(str::to_owned).collect()
    }
}

impl Stopwatch for Debugger {
    fn read(&self) -> Mono {
        self.watch.read()
    }

    fn debug_link(&self) -> Option<&dyn DebugLink> {
        Some(self)
    }
}

impl DebugLink for Debugger {
    fn fork(&self) -> Result<Forked, String> {
        self.forks.set(self.forks.get() + 1);
        if self.forks.get() > 1 { Err("out of memory".into()) } else { Ok(Forked::Parent) }
    }

    fn send(&self, bytes: &[u8]) -> bool {
        self.output.borrow_mut().extend_from_slice(bytes);
        true
    }

    fn receive(&self, buffer: &mut Vec<u8>) -> bool {
        let command = self.commands.borrow_mut().pop_front();
        buffer.extend_from_slice(command.as_deref().unwrap_or_default());
        command.is_some()
    }

    fn exit(&self, _: &[u8]) -> ! {
        panic!("the test has no forked process")
    }
}

/// Sends commands over a connection that supports debugging. Returns the replies and what to do next.
fn send(world: &mut World, id: SessionId, debugger: &Debugger, bytes: &[u8]) -> (Vec<String>, Next) {
    let mut batch = Batch::new();
    batch.parse(bytes, &Limits::default(), 1000).expect("well-formed commands");
    let mut out = Vec::new();
    let result = world.node.run(world.now, id, &batch, bytes, 0, &mut out, &mut world.outs, debugger);
    (decode(&out).iter().map(show).collect(), result.next)
}

fn call(world: &mut World, id: SessionId, debugger: &Debugger, command: &[&str]) -> (String, Next) {
    let (replies, next) = send(world, id, debugger, &request(command));
    (replies.join(" "), next)
}

const CODE: &str = "redis.call('set', 'a', '1')\nredis.call('incr', 'a')\nreturn redis.call('get', 'a')";

#[test]
fn sync_debug_session_keeps_changes_and_closes() {
    let (mut world, id) = World::new().with_client();
    let debugger = Debugger::new(&world, &["s", "r get a", "c"]);
    assert_eq!(
        call(&mut world, id, &debugger, &["script", "debug", "sync", "LUA"]),
        ("OK".into(), Next::Continue)
    );
    world.record();
    assert_eq!(call(&mut world, id, &debugger, &["eval", CODE, "0"]), ("2".into(), Next::Close));
    assert_eq!(
        debugger.output(),
        [
            "* Stopped at 1, stop reason = step over",
            "-> 1   redis.call('set', 'a', '1')",
            "<command> set a 1",
            "<reply> \"+OK\"",
            "* Stopped at 2, stop reason = step over",
            "-> 2   redis.call('incr', 'a')",
            "<command> get a",
            "<reply> \"1\"",
            "<endsession>",
        ]
    );
    assert_eq!(world.recorded(), ["SELECT 0", "MULTI", "set a 1", "incr a", "EXEC"]);
    let other = world.connect();
    assert_eq!(world.run(other, "get a"), "2");
}

#[test]
fn forked_debug_session_changes_nothing_here() {
    let (mut world, id) = World::new().with_client();
    let debugger = Debugger::new(&world, &[]);
    call(&mut world, id, &debugger, &["script", "debug", "yes"]);
    let both = [request(&["eval", CODE, "0"]), request(&["set", "b", "1"])].concat();
    assert_eq!(send(&mut world, id, &debugger, &both), (vec![], Next::Close));
    assert_eq!(debugger.output(), [""; 0]);
    let other = world.connect();
    assert_eq!(world.run(other, "exists a b"), ":0");
    // `fork` fails.
    call(&mut world, other, &debugger, &["script", "debug", "yes"]);
    let refused = call(&mut world, other, &debugger, &["eval", CODE, "0"]);
    assert_eq!(
        refused,
        ("-ERR Fork() failed: can't run EVAL in debugging mode: out of memory".into(), Next::Continue)
    );
}

#[test]
fn script_that_cannot_start_ends_debug_session() {
    let mut world = World::new();
    for (code, keys, error) in [
        (
            "x=",
            "0",
            "-ERR Error compiling script (new function): user_script:1: unexpected symbol near '<eof>'",
        ),
        ("return 1", "5", "-ERR Number of keys can't be greater than number of args"),
    ] {
        let id = world.connect();
        let debugger = Debugger::new(&world, &[]);
        call(&mut world, id, &debugger, &["script", "debug", "sync"]);
        assert_eq!(call(&mut world, id, &debugger, &["eval", code, keys]), (error.into(), Next::Close));
        assert_eq!(debugger.output(), ["<endsession>"]);
    }
}

#[test]
fn script_debug_rejects_unsupported_calls() {
    let (mut world, id) = World::new().with_client();
    let refused = "-ERR scripts cannot be debugged over this connection";
    assert_eq!(world.run(id, "script debug yes"), refused, "this connection has no debug link");
    assert_eq!(world.run(id, "script debug no"), "OK");
    let debugger = Debugger::new(&world, &[]);
    for (command, reply) in [
        ("script debug x", "-ERR Use SCRIPT DEBUG YES/SYNC/NO"),
        ("script debug yes js", "-ERR No scripting engine found with name 'js' to enable debug"),
        (
            "script debug yes lua x",
            "-ERR unknown subcommand or wrong number of arguments for 'debug'. Try SCRIPT HELP.",
        ),
        ("script debug yes", "OK"),
        (
            "evalsha e0e1f9fabfc9d4800c877a703b823ac0578ff8db 0",
            "-ERR Please use EVAL instead of EVALSHA for debugging",
        ),
    ] {
        let command: Vec<&str> = command.split(' ').collect();
        assert_eq!(call(&mut world, id, &debugger, &command), (reply.into(), Next::Continue), "{command:?}");
    }
    let other = world.connect();
    let both = [request(&["ping"]), request(&["script", "debug", "sync"])].concat();
    let pipeline = "-ERR SCRIPT DEBUG must be called outside a pipeline";
    assert_eq!(
        send(&mut world, other, &debugger, &both),
        (vec!["PONG".into(), pipeline.into()], Next::Continue)
    );
    for command in [&["multi"][..], &["script", "debug", "sync"]] {
        call(&mut world, other, &debugger, command);
    }
    assert_eq!(call(&mut world, other, &debugger, &["exec"]).0, format!("[{pipeline}]"));
    assert_eq!(call(&mut world, other, &debugger, &["eval", "return 1", "0"]), (":1".into(), Next::Continue));
}

#[test]
fn debugged_script_cannot_run_migrate() {
    let (mut world, id) = World::new().with_client();
    let debugger = Debugger::new(&world, &["s", "c"]);
    call(&mut world, id, &debugger, &["set", "k", "v"]);
    call(&mut world, id, &debugger, &["script", "debug", "sync"]);
    let code = "return redis.pcall('migrate', 'h', '1', 'k', '0', '1000').err\n-- the end";
    let reply = "ERR MIGRATE is not possible while a script is debugged";
    assert_eq!(call(&mut world, id, &debugger, &["eval", code, "0"]), (reply.into(), Next::Close));
    let other = world.connect();
    assert_eq!(world.run(other, "get k"), "v");
}

#[test]
fn debugger_does_not_fork_with_replies_to_earlier_writes() {
    let (mut world, id) = World::new().with_client();
    let debugger = Debugger::new(&world, &[]);
    call(&mut world, id, &debugger, &["script", "debug", "yes"]);
    let refused = "-ERR SCRIPT DEBUG YES cannot debug a script in a transaction or a pipeline";
    let (replies, _) = send(&mut world, id, &debugger, &encode(&["INCR n", "EVAL return 0"]));
    assert_eq!(replies, [":1", refused]);
    send(&mut world, id, &debugger, &encode(&["MULTI", "INCR n", "EVAL return 0"]));
    assert_eq!(call(&mut world, id, &debugger, &["exec"]), (format!("[:2 {refused}]"), Next::Continue));
    assert_eq!(debugger.forks.get(), 0);
}
