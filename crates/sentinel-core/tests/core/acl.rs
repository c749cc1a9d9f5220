//! Users and permissions of a sentinel's clients. The replies are those of a Valkey 9.1 sentinel.

use std::collections::BTreeMap;
use tanist_resp::{Decoder, Value};
use tanist_sentinel_core::{Config, Input, Output, ProcessInfo, Sentinel, SessionId};
use tanist_types::{Mono, Now};

const NOW: Now = Now { mono: Mono::from_millis(1), wall_us: 5_000_000 };
const GROUP: &str =
    "sentinel myid aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa\nsentinel monitor m 127.0.0.1 6379 1\n";
/// SHA-256 of `secret`.
const SECRET: &str = "2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b";

/// A sentinel with its files and the replies to its sessions.
struct World {
    sentinel: Sentinel,
    decoders: BTreeMap<SessionId, Decoder>,
    closed: Vec<u64>,
    /// Whether writes of `sentinel.conf` fail.
    broken_disk: bool,
    /// `sentinel.conf` as last written.
    conf: String,
    /// The ACL file.
    users: Result<Vec<u8>, String>,
}

impl World {
    fn new(lines: &str) -> World {
        World::with_config(Config::parse(&format!("{GROUP}{lines}")).expect("a good file"))
    }

    fn with_config(config: Config) -> World {
        let sentinel = Sentinel::new(config, ProcessInfo::default(), NOW, 7);
        let (decoders, closed, conf) = (BTreeMap::new(), Vec::new(), String::new());
        let mut world = World { sentinel, decoders, closed, broken_disk: false, conf, users: Ok(Vec::new()) };
        world.step(Input::Tick);
        world
    }

    /// Returns a sentinel that starts with the written configuration.
    fn restarted(&self) -> World {
        World::with_config(Config::parse(&self.conf).expect("a good file"))
    }

    fn step(&mut self, input: Input) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            let mut outputs = Vec::new();
            self.sentinel.step(NOW, input, &mut outputs);
            for output in outputs {
                match output {
                    Output::Reply { session, bytes } => {
                        self.decoders.entry(session).or_default().feed(&bytes)
                    }
                    Output::Hangup { session } => self.closed.push(session.0),
                    Output::Persist { id, text } => {
                        self.conf = text;
                        let result = if self.broken_disk { Err("No space left".into()) } else { Ok(()) };
                        inputs.push(Input::Persisted { id, result });
                    }
                    Output::ReadUsers { session, .. } => {
                        inputs.push(Input::UsersRead { session, result: self.users.clone() });
                    }
                    Output::WriteUsers { session, bytes, .. } => {
                        let result = self.users.clone().map(|_| ());
                        if result.is_ok() {
                            self.users = Ok(bytes);
                        }
                        inputs.push(Input::UsersWritten { session, result });
                    }
                    _ => {}
                }
            }
        }
    }

    /// Sends a command and returns the reply as text. `_` stands for a space inside an argument.
    fn ask(&mut self, session: u64, line: &str) -> String {
        self.send(session, line.split(' ').map(|word| word.replace('_', " ").into_bytes()).collect())
    }

    fn send(&mut self, session: u64, args: Vec<Vec<u8>>) -> String {
        let id = SessionId(session);
        if let std::collections::btree_map::Entry::Vacant(new) = self.decoders.entry(id) {
            new.insert(Decoder::default());
            let (remote, local) = (format!("127.0.0.1:{}", 50_000 + session), "127.0.0.1:26379".to_owned());
            self.step(Input::SessionOpened { session: id, remote, local });
        }
        self.step(Input::Command { session: id, args });
        match self.decoders.get_mut(&id).and_then(|d| d.next().expect("RESP")) {
            Some(value) => text(&value),
            None => "(none)".to_owned(),
        }
    }
}

fn text(value: &Value) -> String {
    let list = |items: &[Value]| format!("[{}]", items.iter().map(text).collect::<Vec<_>>().join(" "));
    match value {
        Value::Null => "(nil)".into(),
        Value::Int(n) => n.to_string(),
        Value::Error(e) => format!("-{}", String::from_utf8_lossy(e)),
        Value::Array(items) | Value::Push(items) | Value::Set(items) => list(items),
        Value::Map(fields) => {
            format!(
                "{{{}}}",
                fields.iter().map(|(k, v)| text(k) + "=" + &text(v)).collect::<Vec<_>>().join(" ")
            )
        }
        other => String::from_utf8_lossy(other.as_bytes().unwrap_or_default()).into_owned(),
    }
}

#[test]
fn users_are_listed_with_their_rules() {
    let mut w = World::new("");
    assert_eq!(w.ask(1, "ACL LIST"), "[user default on nopass ~* &* +@all]");
    for rules in
        ["on >secret +ping", "+@string +sentinel|master +client|list", "&foo* +info|server", "(+role_&x)"]
    {
        assert_eq!(w.ask(1, &format!("ACL SETUSER bob {rules}")), "OK");
    }
    let commands = "-@all +ping +@string +sentinel|master +client|list +info|server";
    assert_eq!(
        w.ask(1, "ACL GETUSER bob"),
        format!(
            "[flags [on] passwords [{SECRET}] commands {commands} keys  channels &foo* databases alldbs selectors \
             [[commands -@all +role keys  channels &x databases alldbs]]]"
        )
    );
    assert_eq!(
        w.ask(1, "ACL LIST"),
        format!(
            "[user bob on #{SECRET} resetchannels &foo* {commands} (resetchannels &x -@all +role) user default on \
             nopass ~* &* +@all]"
        )
    );
    assert_eq!(w.ask(1, "ACL USERS"), "[bob default]");
    assert_eq!(w.ask(1, "ACL GETUSER nobody"), "(nil)");
}

#[test]
fn invalid_rules_get_valkeys_errors_and_change_nothing() {
    let mut w = World::new("");
    for (line, error) in [
        ("SETUSER bob +get", "Error in ACL SETUSER modifier '+get': Unknown command or category name in ACL"),
        (
            "SETUSER bob +sentinel|no",
            "Error in ACL SETUSER modifier '+sentinel|no': Unknown command or category name in ACL",
        ),
        ("SETUSER bob nonsense", "Error in ACL SETUSER modifier 'nonsense': Syntax error"),
        ("SETUSER bob (+role", "Unmatched parenthesis in acl selector starting at '(+role'."),
        ("SETUSER b_b", "Usernames can't contain spaces or null characters"),
        ("DELUSER default", "The 'default' user cannot be removed"),
        ("DRYRUN nobody PING", "User 'nobody' not found"),
        ("DRYRUN default GET x", "Command 'GET' not found"),
        (
            "GENPASS 0",
            "ACL GENPASS argument must be the number of bits for the output password, a positive number up to 4096",
        ),
    ] {
        assert_eq!(w.ask(1, &format!("ACL {line}")), format!("-ERR {error}"), "{line}");
    }
    assert!(w.ask(1, "ACL LOAD").starts_with("-ERR This instance is not configured to use an ACL file."));
    assert!(w.ask(1, "ACL SAVE").starts_with("-ERR This instance is not configured to use an ACL file."));
    assert_eq!(w.ask(1, "ACL USERS"), "[default]");
    assert_eq!(w.ask(1, "ACL GENPASS 5").len(), 2);
}

#[test]
fn commands_are_checked_against_the_users_rules() {
    let mut w = World::new("user bob on >secret +@all -@admin -info +sentinel|master +info|server\n");
    assert_eq!(w.ask(1, "AUTH bob wrong"), "-WRONGPASS invalid username-password pair or user is disabled.");
    assert_eq!(w.ask(1, "AUTH bob secret"), "OK");
    assert_eq!(w.ask(1, "ACL WHOAMI"), "bob");
    assert!(w.ask(1, "SENTINEL MASTER m").starts_with("[name m "));
    assert!(w.ask(1, "INFO server").starts_with("# Server"));
    assert!(w.ask(1, "CLIENT INFO").contains(" user=bob "));
    for (line, name) in [
        ("SENTINEL MASTERS", "sentinel|masters"),
        ("INFO", "info"),
        ("CLIENT LIST", "client|list"),
        ("ACL LIST", "acl|list"),
        ("SHUTDOWN", "shutdown"),
    ] {
        assert_eq!(
            w.ask(1, line),
            format!("-NOPERM User bob has no permissions to run the '{name}' command")
        );
    }
    assert_eq!(w.ask(2, "ACL DRYRUN bob SENTINEL MASTER m"), "OK");
    assert_eq!(w.ask(2, "ACL DRYRUN bob ROLE"), "User bob has no permissions to run the 'role' command");
    let log = w.ask(2, "ACL LOG 1");
    assert!(
        log.starts_with(
            "[[count 1 reason command context toplevel object shutdown username bob age-seconds 0"
        )
    );
    assert!(log.contains("cmd=shutdown user=bob "), "{log}");
    assert!(w.ask(2, "ACL LOG").contains("reason auth context toplevel object AUTH username bob"));
    let info = w.ask(2, "INFO stats");
    assert!(info.contains("acl_access_denied_auth:1\r\nacl_access_denied_cmd:5\r\n"), "{info}");
    assert_eq!((w.ask(2, "ACL LOG RESET"), w.ask(2, "ACL LOG")), ("OK".into(), "[]".into()));
    // HELLO can log in any user, too; RESET switches back to the default user.
    assert!(w.ask(3, "HELLO 3 AUTH bob secret").starts_with("{server="));
    assert_eq!(w.ask(3, "ACL WHOAMI"), "bob");
    assert_eq!((w.ask(3, "RESET"), w.ask(3, "ACL WHOAMI")), ("RESET".into(), "default".into()));
}

#[test]
fn channels_are_checked_against_the_users_rules() {
    let mut w = World::new("user bob on nopass +@pubsub &+switch* &__sentinel__:hello\n");
    assert_eq!(w.ask(1, "AUTH bob x"), "OK");
    let refused = "-NOPERM No permissions to access a channel";
    assert_eq!(w.ask(1, "SUBSCRIBE +sdown"), refused);
    assert_eq!(w.ask(1, "PSUBSCRIBE *"), refused);
    assert_eq!(w.ask(1, "PUBLISH x y"), refused);
    assert_eq!(w.ask(1, "SUBSCRIBE +switch-master"), "[subscribe +switch-master 1]");
    assert_eq!(w.ask(1, "PSUBSCRIBE +switch*"), "[psubscribe +switch* 2]");
    assert!(w.ask(2, "INFO stats").contains("acl_access_denied_channel:3\r\n"));
    // Subscribers that lose access to their channel are disconnected.
    assert_eq!(w.ask(2, "ACL SETUSER bob resetchannels &+sdown"), "OK");
    assert_eq!(w.closed, [1]);
}

#[test]
fn clients_of_a_deleted_user_are_closed() {
    let mut w = World::new("user bob on nopass +@all &*\n");
    for session in [1, 2] {
        assert_eq!(w.ask(session, "AUTH bob x"), "OK");
    }
    assert_eq!(w.ask(3, "CLIENT LIST USER bob").lines().count(), 2);
    assert_eq!(w.ask(3, "CLIENT LIST USER nobody"), "-ERR No such user 'nobody'");
    assert_eq!(w.ask(3, "CLIENT KILL USER default"), "0");
    // The session that runs the command still gets its reply.
    assert_eq!(w.ask(2, "ACL DELUSER bob nobody"), "1");
    assert_eq!(w.closed, [1, 2]);
    assert_eq!(w.ask(3, "ACL USERS"), "[default]");
    assert!(!w.conf.contains("user bob"), "{}", w.conf);
}

#[test]
fn changed_users_survive_a_restart() {
    let lines = "# ours\nuser  bob on >secret +ping\nuser al on nopass +@all\n";
    let mut w = World::new(lines);
    assert_eq!(w.ask(1, "ACL SETUSER carl on >x (+role_&y)"), "OK");
    assert_eq!(w.ask(1, "ACL SETUSER al -@admin"), "OK");
    assert!(
        w.conf
            .contains("# ours\nuser  bob on >secret +ping\nuser al on nopass resetchannels +@all -@admin\n")
    );
    assert!(!w.conf.contains("user default"), "{}", w.conf);
    let list = w.ask(1, "ACL LIST");
    assert_eq!(w.restarted().ask(1, "ACL LIST"), list);
}

#[test]
fn requirepass_is_the_default_users_password() {
    let mut w = World::new("requirepass secret\nuser default on nopass sanitize-payload ~* &* +@all\n");
    assert!(w.ask(1, "PING").starts_with("-NOAUTH"));
    assert_eq!(w.ask(1, "AUTH secret"), "OK");
    assert_eq!(w.ask(1, "ACL SETUSER bob on nopass +ping"), "OK");
    assert!(w.conf.contains("requirepass secret\nuser default on nopass sanitize-payload ~* &* +@all\n"));
    // A new password replaces the directive; the other sentinels still get the old one.
    assert_eq!(w.ask(1, "ACL SETUSER default resetpass >new"), "OK");
    assert!(
        !w.conf.contains("requirepass") && w.conf.contains("sentinel sentinel-pass secret\n"),
        "{}",
        w.conf
    );
    let mut again = w.restarted();
    assert!(again.ask(1, "AUTH secret").starts_with("-WRONGPASS"));
    assert_eq!(again.ask(1, "AUTH new"), "OK");
    // Existing connections stay logged in.
    assert_eq!(w.ask(1, "PING"), "PONG");
}

#[test]
fn acl_file_is_loaded_and_saved() {
    let text = format!("{GROUP}aclfile users.acl\nrequirepass secret\n");
    let mut config = Config::parse(&text).expect("a good file");
    assert_eq!(config.acl_file(), "users.acl");
    let wrong = config.load_users(b"user bob +pong\nbob\n").expect_err("wrong rules");
    assert!(
        wrong.starts_with("users.acl:1: Error in applying operation '+pong': Unknown command"),
        "{wrong}"
    );
    config.load_users(b"user bob on nopass +ping\n").expect("good rules");
    let mut w = World::with_config(config);
    assert!(w.ask(1, "PING").starts_with("-NOAUTH"), "the file has no default user: requirepass applies");
    assert_eq!(w.ask(1, "AUTH secret"), "OK");
    assert_eq!(w.ask(2, "AUTH bob x"), "OK");
    assert_eq!(w.ask(1, "ACL SETUSER al on nopass +@all"), "OK");
    assert_eq!(w.ask(1, "ACL SAVE"), "OK");
    let saved = format!(
        "user al on nopass resetchannels +@all\nuser bob on nopass resetchannels -@all +ping\nuser default on #{SECRET} \
         ~* &* +@all\n"
    );
    assert_eq!(w.users, Ok(saved.into_bytes()));
    assert_eq!(w.ask(1, "SENTINEL FLUSHCONFIG"), "OK");
    assert!(!w.conf.contains("\nuser "), "{}", w.conf);
    w.users = Ok(b"user bob on\nuser bob on\n".to_vec());
    assert!(w.ask(1, "ACL LOAD").starts_with("-ERR WARNING: Duplicate user 'bob' found on line 2."));
    assert_eq!(w.closed, [0; 0]);
    w.users = Ok(b"user default on nopass +@all ~* &*\n".to_vec());
    assert_eq!((w.ask(1, "ACL LOAD"), w.ask(1, "ACL USERS")), ("OK".into(), "[default]".into()));
    assert_eq!(w.closed, [2]);
    w.users = Err("Permission denied".into());
    assert_eq!(w.ask(1, "ACL LOAD"), "-ERR Error loading ACLs, opening file 'users.acl': Permission denied");
    assert!(w.ask(1, "ACL SAVE").starts_with("-ERR There was an error trying to save the ACLs."));
}

/// Rules by category only mean the same if every command has the same categories.
#[test]
fn commands_have_the_flags_and_categories_of_valkey() {
    let mut w = World::new("");
    let mut ours = BTreeMap::new();
    for line in include_str!("commands_valkey.txt").lines().filter(|line| !line.starts_with('#')) {
        let name = line.split(' ').next().unwrap_or_default();
        let info = w.ask(1, &format!("COMMAND INFO {name}"));
        let Some(rest) = info.strip_prefix(&format!("[[{name} ")) else { continue };
        let (arity, rest) = rest.split_once(" [").expect("flags");
        let (flags, rest) = rest.split_once("] 0 0 0 [").expect("categories");
        let sorted = |words: &str| {
            let mut words: Vec<&str> =
                words.split(' ').filter(|w| !w.is_empty() && *w != "only_sentinel").collect();
            words.sort_unstable();
            if words.is_empty() { "-".to_owned() } else { words.join(",") }
        };
        let categories = sorted(rest.split(']').next().unwrap_or_default());
        ours.insert(line, format!("{name} {arity} {} {categories}", sorted(flags)));
    }
    assert!(ours.len() > 60, "{}", ours.len());
    for (theirs, ours) in ours {
        // Ours has an option.
        assert_eq!(ours, theirs.replace("sentinel|remove 3", "sentinel|remove -3"));
    }
}

#[test]
fn changed_users_of_an_included_file_are_written() {
    let included = b"user bob on nopass +ping\nuser al on nopass +ping\n";
    let start = |text: &str| {
        let mut reader = |path: &str| {
            Ok(vec![tanist_config::Included { path: path.to_owned(), bytes: included.to_vec() }])
        };
        World::with_config(Config::parse_with(text, "", &mut reader).expect("a good file"))
    };
    let mut w = start(&format!("{GROUP}include users.conf\n"));
    assert_eq!((w.ask(1, "ACL DELUSER bob"), w.ask(1, "ACL SETUSER al +role")), ("1".into(), "OK".into()));
    let list = w.ask(2, "ACL LIST");
    assert!(list.starts_with("[user al on nopass resetchannels -@all +ping +role user default"), "{list}");
    let mut again = start(&w.conf);
    assert_eq!(
        again.ask(1, "ACL LIST"),
        list.replace(" user default", " user bob off resetchannels -@all user default")
    );
}

#[test]
fn unsaved_change_gets_an_error() {
    let mut w = World::new("");
    w.broken_disk = true;
    assert_eq!(w.ask(1, "ACL SETUSER bob on"), "-ERR Failed to save config file. Check server logs.");
    assert_eq!(w.ask(1, "ACL USERS"), "[bob default]", "it is in effect nevertheless");
}

#[test]
fn names_and_passwords_can_be_any_bytes() {
    let text = [GROUP.as_bytes(), b"requirepass \"p\\xff\"\nuser b\xfe on nopass +ping\n"].concat();
    let config = Config::parse(&tanist_text::lossless::text(&text)).expect("a good file");
    let mut w = World::with_config(config);
    let args = [b"AUTH".to_vec(), b"p\xff".to_vec()];
    assert_eq!(w.send(1, args.to_vec()), "OK");
    assert_eq!(w.ask(1, "ACL SETUSER al +ping"), "OK");
    let mut again = w.restarted();
    assert_eq!(again.send(1, args.to_vec()), "OK");
    assert_eq!(again.send(1, [b"AUTH".to_vec(), b"b\xfe".to_vec(), b"x".to_vec()].to_vec()), "OK");
}

#[test]
fn clients_without_a_password_have_the_commands_of_the_anonymous_user() {
    let rules = "on nopass &+* +subscribe +publish +sentinel|get-master-addr-by-name";
    let mut w = World::new(&format!("requirepass secret\nuser tanist-anonymous {rules}\n"));
    let lookup = "SENTINEL GET-MASTER-ADDR-BY-NAME m";
    assert_eq!(w.ask(1, lookup), "[127.0.0.1 6379]");
    assert!(w.ask(1, "HELLO 3").contains("proto=3"));
    for refused in ["SENTINEL SET m quorum 2", "SENTINEL NOTHING", "ACL LIST", "SUBSCRIBE x", "PUBLISH x y"] {
        assert_eq!(w.ask(1, refused), "-NOAUTH Authentication required.", "{refused}");
    }
    assert_eq!(w.ask(2, "AUTH secret"), "OK");
    assert_eq!(w.ask(2, "SENTINEL SET m quorum 2"), "OK");
    for closed in ["off", "on >password"] {
        assert_eq!(w.ask(2, &format!("ACL SETUSER tanist-anonymous {closed}")), "OK");
        assert!(w.ask(1, lookup).starts_with("-NOAUTH") && w.ask(1, "HELLO 3").starts_with("-NOAUTH"));
    }
}
