//! A command accesses only keys for which its user's permissions were checked, whatever its arguments are.
//!
//! Arguments are generated from the command's documentation, then damaged: option names are used as keys and
//! values, arguments are repeated, removed and swapped. Each command runs twice, as a user who may access
//! only the keys that [`keys::find`] returned. In the second run all other keys have other values. Replies,
//! sent bytes and written values must be the same, the other keys must not change, and no event may name
//! them.

use super::*;
use crate::command::{Arg, Command, Flags, KeyAccess};
use crate::keys;
use tanist_resp::Args;
use tanist_scripting::sha1;

type Words = Vec<Vec<u8>>;

/// The keys that were found among the arguments, and how the command accesses them.
type Found = BTreeMap<Vec<u8>, KeyUse>;

#[derive(Clone, Copy, Default)]
struct KeyUse {
    reads: bool,
    writes: bool,
}

/// Database and name of each key, with its `DUMP` payload and expiry.
type Contents = BTreeMap<(usize, Vec<u8>), Vec<u8>>;

/// A command with its arguments, and the data on which it runs.
struct Case {
    command: &'static Command,
    /// The command as sent, with its name.
    words: Words,
    /// Key names, each with an index into [`KINDS`]; an index past the end means that the key does not exist.
    data: Vec<(Vec<u8>, usize)>,
}

struct Dice {
    rng: Rng,
    /// Key names.
    keys: Vec<Vec<u8>>,
    /// Names of the command's options.
    tokens: Vec<&'static str>,
    /// How often repeatable arguments are repeated.
    times: usize,
    /// A payload for `RESTORE`.
    payload: Vec<u8>,
}

/// Commands that create the values. In the second run `SECRET` is replaced by another text.
const KINDS: [&[&str]; 12] = [
    &["SET KEY SECRET"],
    &["SET KEY 5"],
    &["RPUSH KEY 1 SECRET x"],
    &["SADD KEY 1 2 3"],
    &["SADD KEY x SECRET a"],
    &["ZADD KEY 1 x 2 SECRET 3 a"],
    &["GEOADD KEY 13 38 x 15 37 SECRET"],
    &["HSET KEY x 1 a SECRET 1 2"],
    &[
        "XADD KEY 1-1 x SECRET",
        "XADD KEY 2-1 a 1",
        "XGROUP CREATE KEY x 0",
        "XREADGROUP GROUP x a COUNT 1 STREAMS KEY >",
    ],
    &["PFADD KEY SECRET"],
    &[r#"JSON.SET KEY $ {"a":[1,2],"n":1,"on":true,"s":"x"}"#, "JSON.STRAPPEND KEY $.s QUOTED"],
    &["BF.ADD KEY SECRET"],
];

/// Returns the kinds of values that the commands of a family accept.
fn accepted_kinds(command: &Command) -> &'static [usize] {
    match command.family.name() {
        "string" | "bitmap" => &[0, 1],
        "list" => &[2],
        "set" => &[3, 4],
        "sorted-set" => &[4, 5],
        "geo" => &[6],
        "hash" => &[7],
        "stream" => &[8],
        "hyperloglog" => &[9],
        "json" => &[10],
        "bf" => &[11, 12],
        _ => &[0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11],
    }
}

const SCRIPTS: [&str; 4] = [
    "return redis.pcall('GET', KEYS[1])",
    "return redis.pcall('GET', 'k')",
    "return redis.pcall('SET', KEYS[#KEYS], 'x')",
    "return {redis.pcall('DEL', 'l'), redis.pcall('SORT', 'k', 'STORE', 'm')}",
];
const FUNCTIONS: &str = "#!lua name=f
redis.register_function('f', function(keys, args) return redis.pcall('COPY', keys[1] or 'k', args[1] or 'l', 'REPLACE') end)
local function get(keys) return redis.pcall('GET', keys[1] or 'k') end
redis.register_function{function_name='g', callback=get, flags={'no-writes'}}";

impl Dice {
    fn below(&mut self, n: usize) -> usize {
        self.rng.below(n as u64) as usize
    }

    fn one_in(&mut self, n: usize) -> bool {
        self.below(n) == 0
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.below(from.len())]
    }

    fn key(&mut self) -> Vec<u8> {
        let at = self.below(self.keys.len());
        self.keys[at].clone()
    }

    /// Returns the name of an option, sometimes in lower case.
    fn token(&mut self, word: &str) -> Vec<u8> {
        match self.below(3) {
            0 => word.to_ascii_lowercase().into_bytes(),
            _ => word.to_owned().into_bytes(),
        }
    }

    /// Returns a random word.
    fn word(&mut self) -> Vec<u8> {
        match self.below(6) {
            0 | 1 if !self.tokens.is_empty() => {
                let tokens = std::mem::take(&mut self.tokens);
                let word = self.pick(&tokens);
                self.tokens = tokens;
                self.token(word)
            }
            0..=2 => self.key(),
            3 => self
                .pick(&["1", "2", "3", "0", "-1", "+1", "01", "1.5", "1e0", " 1", "18446744073709551617"])
                .into(),
            4 => self.pick(&["x", "a", "", "*", "km*", "FROMMEMBER", "(1"]).into(),
            _ => self.pick(&["0-0", ">", "$", "+", "-", "[x", "m", "u8"]).into(),
        }
    }

    /// Returns a value for an argument of this type.
    fn value(&mut self, arg: &Arg) -> Vec<u8> {
        if self.one_in(12) {
            return self.word();
        }
        match arg.kind {
            "key" => self.key(),
            "integer" if arg.name.starts_with("num") => self.times.to_string().into_bytes(),
            "integer" => self.pick(&["0", "1", "2", "3", "10"]).into(),
            "double" if arg.name.starts_with("error") => "0.1".into(),
            "double" => self.pick(&["0", "1", "2.5", "37", "100"]).into(),
            "unix-time" => self.pick(&["1800000000", "1800000000000"]).into(),
            "pattern" => self.pick(&["*", "x", "k*", "nosort", "#"]).into(),
            _ => match arg.name {
                "script" => self.pick(&SCRIPTS).into(),
                "sha1" => sha1::hex(&sha1::digest(self.pick(&SCRIPTS).as_bytes())).into(),
                "path" => self.pick(&["$", "$..*", "$.a", ".s"]).into(),
                "json-string" => r#""x""#.into(),
                "function" => self.pick(&["f", "g"]).into(),
                "serialized-value" => self.payload.clone(),
                "subcommand" => self.pick(&["ENCODING", "GETREG", "DECODE", "TODENSE"]).into(),
                "encoding" => self.pick(&["u8", "i5"]).into(),
                "group" | "groupname" => "x".into(),
                "start" | "stop" | "end" | "min" | "max" => {
                    self.pick(&["-", "+", "[a", "[x", "0", "1", "5", "(1"]).into()
                }
                name if name.to_lowercase().contains("id") => self.pick(&["0", "1-1", "0-0", "3-0"]).into(),
                _ => self.pick(&["x", "a", "1", "2", "m"]).into(),
            },
        }
    }

    /// Appends arguments as documented by `arg`.
    fn append_documented(&mut self, arg: &Arg, words: &mut Words) {
        if arg.optional && self.one_in(2) {
            return;
        }
        let times = if arg.multiple { self.times } else { 1 };
        for n in 0..times {
            if let Some(token) = arg.token
                && (n == 0 || arg.multiple_token)
            {
                let token = self.token(token);
                words.push(token);
            }
            match arg.kind {
                "pure-token" => {}
                "oneof" => {
                    let part = self.below(arg.parts.len());
                    self.append_documented(&arg.parts[part], words);
                }
                "block" => arg.parts.iter().for_each(|part| self.append_documented(part, words)),
                _ => {
                    let value = self.value(arg);
                    words.push(value);
                }
            }
        }
    }

    /// Damages the arguments in one place.
    fn damage(&mut self, words: &mut Words, name_len: usize) {
        if words.len() <= name_len {
            return;
        }
        let at = name_len + self.below(words.len() - name_len);
        match self.below(6) {
            0 => words[at] = self.word(),
            1 => words.insert(at, self.word()),
            2 => words.push(self.word()),
            3 => {
                words.remove(at);
            }
            4 => {
                let other = name_len + self.below(words.len() - name_len);
                words.swap(at, other);
            }
            _ => {
                let to = (at + 1 + self.below(3)).min(words.len());
                let again = words[at..to].to_vec();
                let target = at + self.below(words.len() - at + 1);
                words.splice(target..target, again);
            }
        }
    }
}

/// Collects the names of all options of `args`.
fn tokens(args: &[Arg], found: &mut Vec<&'static str>) {
    for arg in args {
        found.extend(arg.token);
        tokens(arg.parts, found);
    }
}

/// Returns the `DUMP` payload of a string.
fn payload() -> Vec<u8> {
    let (mut w, c) = World::new().with_client();
    w.run(c, "SET k 7");
    match w.replies(c, "DUMP k").remove(0).as_bytes() {
        Some(payload) => payload.to_vec(),
        None => panic!("DUMP returns a payload"),
    }
}

impl Case {
    fn new(command: &'static Command, seed: u64, payload: &[u8]) -> Case {
        let mut words: Vec<&'static str> = Vec::new();
        tokens(command.args, &mut words);
        let mut dice = Dice {
            rng: Rng::from_seed(seed),
            keys: Vec::new(),
            tokens: words,
            times: 1,
            payload: payload.to_vec(),
        };
        dice.times = 1 + dice.below(3);
        dice.keys.extend(["k", "l", "m", "1", "x"].map(|key| key.as_bytes().to_vec()));
        for word in dice.tokens.clone() {
            let word = dice.token(word);
            if dice.one_in(2) && !word.is_empty() && !dice.keys.contains(&word) {
                dice.keys.push(word);
            }
        }
        let mut words: Words = command.full_name.split('|').map(|name| name.as_bytes().to_vec()).collect();
        let name_len = words.len();
        command.args.iter().for_each(|arg| dice.append_documented(arg, &mut words));
        if dice.one_in(2) {
            (0..=dice.below(3)).for_each(|_| dice.damage(&mut words, name_len));
        }
        let common_kind = dice.pick(accepted_kinds(command));
        let kinds: Vec<usize> = (0..dice.keys.len())
            .map(|_| match dice.below(10) {
                0 => dice.below(KINDS.len() + 1),
                1..=4 => dice.pick(accepted_kinds(command)),
                _ => common_kind,
            })
            .collect();
        Case { command, words, data: dice.keys.into_iter().zip(kinds).collect() }
    }

    /// Returns the keys that are found among the arguments.
    fn found(&self) -> Found {
        let slices: Vec<&[u8]> = self.words.iter().map(Vec::as_slice).collect();
        let mut found = Found::new();
        for key in keys::find(self.command, Args::from_slices(&slices)).unwrap_or_default() {
            let has = |flag| key.flags.contains(&flag);
            let key_use = found.entry(slices[key.index].to_vec()).or_default();
            if key.access != KeyAccess::Channel {
                key_use.reads |= has("access");
                key_use.writes |= has("insert") || has("delete") || has("update");
            }
        }
        found
    }

    fn command_text(&self) -> String {
        let words: Vec<_> = self.words.iter().map(|word| String::from_utf8_lossy(word)).collect();
        format!("{words:?}")
    }
}

/// The effects of a command.
struct Effects {
    replies: Vec<u8>,
    /// Bytes sent to other servers (`MIGRATE`).
    sent: Vec<u8>,
    /// Keys named in events.
    event_keys: Vec<Vec<u8>>,
    before: Contents,
    after: Contents,
}

fn secret(key: &[u8]) -> Vec<u8> {
    [b"<", key, b"-secret-", key, b">"].concat()
}

/// Returns an ACL pattern that matches one key. Rules cannot contain blanks and zero bytes.
fn pattern(key: &[u8]) -> Vec<u8> {
    let part = |&byte: &u8| if matches!(byte, 0 | 9..=13 | b' ') { vec![b'?'] } else { vec![b'\\', byte] };
    key.iter().flat_map(part).collect()
}

fn create(w: &mut World, c: SessionId, key: &[u8], kind: usize, secret: &[u8]) {
    let quoted = serde_json::to_vec(&String::from_utf8_lossy(secret)).unwrap();
    for line in KINDS.get(kind).copied().unwrap_or_default() {
        let words: Vec<&[u8]> = line
            .split(' ')
            .map(|word| match word {
                "KEY" => key,
                "SECRET" => secret,
                "QUOTED" => &quoted,
                word => word.as_bytes(),
            })
            .collect();
        let reply = w.send(c, &words).0;
        assert!(!reply.starts_with(b"-"), "{line}: {}", String::from_utf8_lossy(&reply));
    }
}

/// Returns the contents of three databases. The user has no permission for the last.
fn contents(w: &mut World, c: SessionId) -> Contents {
    let mut data = BTreeMap::new();
    for db in 0..3 {
        w.run(c, &format!("SELECT {db}"));
        let names = w.replies(c, "KEYS *").remove(0);
        let Value::Array(names) = names else { panic!("KEYS returns an array") };
        for name in names.iter().filter_map(|name| name.as_bytes()) {
            let dump = w.send(c, &[b"DUMP", name]).0;
            let until = w.send(c, &[b"PEXPIRETIME", name]).0;
            data.insert((db, name.to_vec()), [dump, until].concat());
        }
    }
    w.run(c, "SELECT 0");
    data
}

/// Runs a command on its data. With `change_others`, keys that were not found have other values.
fn run(case: &Case, found: &Found, change_others: bool) -> Effects {
    let modules = [("json-commands", "yes"), ("bloom-commands", "yes")];
    let (mut w, [admin, user, listener]) = World::configured(&modules).with_clients();
    w.run(user, "HIMPORT PREPARE x a");
    for (n, (key, kind)) in case.data.iter().enumerate() {
        if change_others && !found.contains_key(key) {
            // Every third key gets another type too, or none.
            let kind = if n % 3 == 2 { (kind + n + 1) % (KINDS.len() + 1) } else { *kind };
            create(&mut w, admin, key, kind, b"other");
        } else {
            create(&mut w, admin, key, *kind, &secret(key));
        }
    }
    if case.command.family.name() == "scripting" {
        SCRIPTS.iter().for_each(|script| drop(w.send(admin, &[b"SCRIPT", b"LOAD", script.as_bytes()])));
        w.send(admin, &[b"FUNCTION", b"LOAD", FUNCTIONS.as_bytes()]);
    }
    let mut rules: Words = ["ACL", "SETUSER", "u", "on", "nopass", "+@all", "&*", "db=0,1"]
        .map(|w| w.as_bytes().to_vec())
        .into();
    for (key, key_use) in found {
        if key_use.reads || !key_use.writes {
            rules.push([b"%R~", pattern(key).as_slice()].concat());
        }
        if key_use.writes {
            rules.push([b"%W~", pattern(key).as_slice()].concat());
        }
    }
    let rules: Vec<&[u8]> = rules.iter().map(Vec::as_slice).collect();
    assert_eq!(w.send(admin, &rules).0, b"+OK\r\n");
    w.run(user, "AUTH u x");
    let before = contents(&mut w, admin);
    w.run(admin, "CONFIG SET notify-keyspace-events EAmn");
    w.run(listener, "PSUBSCRIBE __keyevent*");
    w.outs.drain().for_each(drop);
    let words: Vec<&[u8]> = case.words.iter().map(Vec::as_slice).collect();
    let replies = w.send(user, &words).0;
    let mut effects =
        Effects { replies, sent: Vec::new(), event_keys: Vec::new(), before, after: BTreeMap::new() };
    let mut messages = Vec::new();
    loop {
        let outputs: Vec<Output> = w.outs.drain().collect();
        if outputs.is_empty() {
            break;
        }
        for output in outputs {
            match output {
                Output::Exchange { number, bytes, .. } => {
                    effects.sent.extend(bytes);
                    // More replies than any command here waits for.
                    let bytes = b"+OK\r\n".repeat(20);
                    w.step(Input::Exchanged { number, bytes });
                }
                Output::Send { session, bytes } if session == listener => messages.extend(bytes),
                Output::Send { session, bytes } if session == user => effects.replies.extend(bytes),
                _ => {}
            }
        }
    }
    for message in decode(&messages) {
        if let Value::Array(parts) = message {
            effects.event_keys.extend(parts.last().and_then(|part| part.as_bytes()).map(<[u8]>::to_vec));
        }
    }
    w.run(admin, "CONFIG SET notify-keyspace-events ''");
    effects.after = contents(&mut w, admin);
    effects
}

/// Commands that write although their key specification says that they only read: a cached count, and a
/// group's pending entries.
const UNDOCUMENTED_WRITES: [&str; 3] = ["pfcount", "pfdebug", "xreadgroup"];
/// Commands that return entries although their key specification says that they only write.
const UNDOCUMENTED_READS: [&str; 2] = ["xautoclaim", "xclaim"];

/// Returns whether the command succeeded.
fn check(case: &Case) -> Result<bool, String> {
    let found = case.found();
    let (first, second) = (run(case, &found, false), run(case, &found, true));
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if first.replies != second.replies {
        return Err(format!("the replies differ: {} and {}", text(&first.replies), text(&second.replies)));
    }
    if first.sent != second.sent {
        return Err(format!("the sent bytes differ: {} and {}", text(&first.sent), text(&second.sent)));
    }
    let writable = |key: &Vec<u8>| {
        found
            .get(key)
            .is_some_and(|key_use| key_use.writes || UNDOCUMENTED_WRITES.contains(&case.command.name))
    };
    for effects in [&first, &second] {
        if let Some(key) = effects.event_keys.iter().find(|key| !found.contains_key(*key)) {
            return Err(format!("an event names {}", text(key)));
        }
        if effects.after.keys().any(|&(db, _)| db == 2) {
            return Err("a database without permission is written".into());
        }
        for entry in effects.before.keys().chain(effects.after.keys()) {
            if effects.before.get(entry) != effects.after.get(entry) && !writable(&entry.1) {
                return Err(format!("{} is written", text(&entry.1)));
            }
        }
    }
    for ((db, key), value) in &first.after {
        if found.contains_key(key) && second.after.get(&(*db, key.clone())) != Some(value) {
            return Err(format!("the value of {} depends on other keys", text(key)));
        }
    }
    for (key, _) in &case.data {
        let secret = secret(key);
        let is_in = |bytes: &[u8]| bytes.windows(secret.len()).any(|part| part == secret);
        let holds = |((_, other), value): (&(usize, Vec<u8>), &Vec<u8>)| other != key && is_in(value);
        let leaks = is_in(&first.replies) || is_in(&first.sent) || first.after.iter().any(holds);
        let readable = |key_use: &KeyUse| key_use.reads || UNDOCUMENTED_READS.contains(&case.command.name);
        if leaks && !found.get(key).is_some_and(readable) {
            return Err(format!("{} is read", text(key)));
        }
    }
    Ok(!first.replies.starts_with(b"-"))
}

#[test]
fn commands_access_only_keys_checked_by_acl() {
    let (payload, mut failures, mut never_succeeded) = (payload(), Vec::new(), Vec::new());
    for (_, command) in crate::table::CommandTable::new(&crate::commands::all::commands(), &[], &[]).all() {
        if command.keys.is_empty() {
            continue;
        }
        let mut succeeded = 0;
        for seed in 0..if command.flags.has(Flags::MOVABLE_KEYS) { 300 } else { 60 } {
            let case = Case::new(command, seed, &payload);
            if command.accepts(case.words.len()) {
                match check(&case) {
                    Ok(success) => succeeded += usize::from(success),
                    Err(why) => failures.push(format!("seed {seed}: {}: {why}", case.command_text())),
                }
            }
        }
        if succeeded == 0 {
            never_succeeded.push(command.full_name);
        }
    }
    assert!(
        failures.is_empty(),
        "{} failed:\n{}",
        failures.len(),
        failures[..failures.len().min(30)].join("\n")
    );
    // Without cluster slots there is nothing to scan.
    assert_eq!(never_succeeded, ["clusterscan"], "commands that never succeeded");
}
