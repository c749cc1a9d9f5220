//! Errors of commands in every state in which the node may reject some, compared with Valkey's
//! (`refusals.txt`, written by `tests/compat/refusals.py`, which describes the format).

use super::*;
use tanist_config::SavePoint;

const WRITE: &str = "return redis.call('set', 'k', 'v')";
const READ: &str = "return redis.call('get', 'k')";
const FLAGS: [&str; 6] =
    ["", "no-writes", "allow-oom", "allow-stale", "no-writes,allow-stale", "allow-oom,allow-stale"];

/// Returns the arguments of the case with this name.
fn arguments(name: &str) -> Vec<String> {
    let plain: &[&str] = match name {
        "set" => &["SET", "k", "v"],
        "del" => &["DEL", "none"],
        "get" => &["GET", "k"],
        "publish" => &["PUBLISH", "c", "m"],
        "pfcount" => &["PFCOUNT", "none"],
        "info" => &["INFO", "server"],
        "eval:del" => &["EVAL", "return redis.call('del', 'none')", "0"],
        "eval:publish" => &["EVAL", "return redis.call('publish', 'c', 'm')", "0"],
        _ => return script_arguments(name),
    };
    plain.iter().map(|&word| word.to_owned()).collect()
}

/// Arguments of `eval[flags]:w`, `fcall_ro[flags]:r` and the like.
fn script_arguments(name: &str) -> Vec<String> {
    let (command, kind) = name.split_once(':').expect("a script that writes or reads");
    let (command, flags) = match command.split_once('[') {
        Some((command, flags)) => (command, Some(flags.trim_end_matches(']'))),
        None => (command, None),
    };
    let code = if kind == "w" { WRITE } else { READ };
    let body = match flags {
        None => code.to_owned(),
        Some(flags) if command.starts_with("fcall") => {
            format!("{kind}{}", FLAGS.iter().position(|known| *known == flags).expect("flags of a function"))
        }
        Some("") => format!("#!lua\n{code}"),
        Some(flags) => format!("#!lua flags={flags}\n{code}"),
    };
    vec![command.to_uppercase(), body, "0".into()]
}

/// Returns a library with two functions for each set of flags, one that writes and one that reads.
fn library() -> String {
    let mut code = String::from("#!lua name=lib\n");
    for (i, flags) in FLAGS.iter().enumerate() {
        let flags: Vec<_> = flags.split(',').filter(|f| !f.is_empty()).map(|f| format!("'{f}'")).collect();
        for (kind, body) in [("w", WRITE), ("r", READ)] {
            code += &format!(
                "redis.register_function{{function_name='{kind}{i}', flags={{{}}}, callback=function() {body} end}}\n",
                flags.join(",")
            );
        }
    }
    code
}

/// A node, the connection that runs the cases, and another that changes the state.
struct Tester {
    world: World,
    own: SessionId,
    other: SessionId,
}

impl Tester {
    /// Returns a node whose last snapshot failed.
    fn new() -> Tester {
        let save = vec![SavePoint { seconds: 3600, changes: 1_000_000 }];
        let (world, [own, other]) =
            World::with(ServerConfig { save, ..ServerConfig::of_redis() }).with_clients();
        let mut tester = Tester { world, own, other };
        assert_eq!(tester.run(&["FUNCTION".into(), "LOAD".into(), library()]), "ok");
        tester.world.node.saving.last_ok = false;
        tester
    }

    fn run(&mut self, arguments: &[String]) -> String {
        let bytes = request(arguments);
        let (out, _) = self.world.raw(self.own, &bytes);
        code(&decode(&out)[0])
    }

    fn expect_ok(&mut self, id: SessionId, line: &str) {
        assert_eq!(self.world.run(id, line), "OK", "{line}");
    }

    fn set_role(&mut self, role: char) {
        self.set_state(self.own, 'W', "");
        let to = if role == 'P' { "NO ONE" } else { "127.0.0.1 1" };
        let reply = self.world.run(self.own, &format!("REPLICAOF {to}"));
        assert!(reply.starts_with("OK"), "{reply}");
        (self.own, self.other) = (self.world.connect(), self.world.connect());
    }

    fn set_state(&mut self, id: SessionId, role: char, state: &str) {
        let value = |letter, on, off| if state.contains(letter) { on } else { off };
        let line = format!(
            "CONFIG SET replica-read-only {} stop-writes-on-bgsave-error {} min-replicas-to-write {} maxmemory {} \
             replica-serve-stale-data {}",
            if role == 'W' { "no" } else { "yes" },
            value('s', "yes", "no"),
            value('f', "1", "0"),
            value('m', "1", "0"),
            value('o', "no", "yes"),
        );
        self.expect_ok(id, &line);
    }

    /// Returns the outcome of a command: alone, queued, at `EXEC`, and at `EXEC` if queued before the state
    /// began.
    fn outcome(&mut self, role: char, state: &str, arguments: &[String]) -> String {
        self.set_state(self.own, role, state);
        let alone = self.run(arguments);
        self.expect_ok(self.own, "MULTI");
        let (queued, ended) = (self.run(arguments), self.run(&["EXEC".into()]));
        self.set_state(self.own, 'W', "");
        self.expect_ok(self.own, "MULTI");
        assert_eq!(self.run(arguments), "queued", "{arguments:?}");
        self.set_state(self.other, role, state);
        format!("{alone} {queued} {ended} {}", self.run(&["EXEC".into()]))
    }
}

/// Returns the error code, for `EXECABORT` with the code of its cause; else `ok` or `queued`.
fn code(reply: &Value) -> String {
    let text = match reply {
        Value::Array(replies) => return replies.iter().map(code).collect::<Vec<_>>().join("+"),
        Value::Error(text) => String::from_utf8_lossy(text),
        _ if show(reply) == "QUEUED" => return "queued".into(),
        _ => return "ok".into(),
    };
    let (word, rest) = text.split_once(' ').expect("a code and a sentence");
    match rest.split_once(": ") {
        Some((_, reason)) if word == "EXECABORT" => {
            format!("{word}:{}", reason.split(' ').next().unwrap_or_default())
        }
        _ => word.into(),
    }
}

/// Returns the expected outcomes of all cases by role and state.
fn expected() -> BTreeMap<(char, String), Vec<(String, String)>> {
    let mut all: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let mut names = Vec::new();
    for line in include_str!("refusals.txt").lines() {
        let Some((outcome, states)) = line.trim().split_once(": ").filter(|_| line.starts_with(' ')) else {
            names = line.split(' ').collect();
            continue;
        };
        for state in states.split(' ') {
            let (role, state) = (state.chars().next().expect("a role"), state[1..].to_owned());
            let cases = names.iter().map(|name| ((*name).to_owned(), outcome.to_owned()));
            all.entry((role, state)).or_default().extend(cases);
        }
    }
    all
}

#[test]
fn errors_match_valkey_in_every_state() {
    let (mut tester, mut at) = (Tester::new(), 'P');
    let mut different = Vec::new();
    let expected = expected();
    assert_eq!(expected.len(), 8 + 16 + 16, "states");
    for ((role, state), cases) in expected {
        if role != at {
            tester.set_role(role);
            at = role;
        }
        assert_eq!(cases.len(), 48, "cases");
        for (name, expected_outcome) in cases {
            let actual = tester.outcome(role, &state, &arguments(&name));
            if actual != expected_outcome {
                different.push(format!("{role}{state} {name}: {actual}, not {expected_outcome}"));
            }
        }
    }
    assert!(different.is_empty(), "{} differ:\n{}", different.len(), different.join("\n"));
}
