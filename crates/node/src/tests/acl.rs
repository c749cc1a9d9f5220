//! Users and permissions: what is allowed, denied and logged, and which clients are closed.

use super::*;

/// Returns a world, an administrator's session, and a session of user `t` with these rules.
fn world(rules: &str) -> (World, SessionId, SessionId) {
    let (mut w, [admin, t]) = World::new().with_clients();
    assert_eq!(w.run(admin, &format!("ACL SETUSER t on nopass {rules}")), "OK");
    assert_eq!(w.run(t, "AUTH t x"), "OK");
    (w, admin, t)
}

fn closed(w: &mut World) -> Vec<SessionId> {
    let closed = |output| match output {
        Output::Close { session, .. } => Some(session),
        _ => None,
    };
    w.outs.drain().filter_map(closed).collect()
}

const NO_KEY: &str = "-NOPERM No permissions to access a key";
const NO_CHANNEL: &str = "-NOPERM No permissions to access a channel";
const NO_DATABASE: &str = "-NOPERM No permissions to access database";

#[test]
fn merged_pattern_for_all_keys_is_listed_so_that_it_loads() {
    let (mut w, admin, _) = world("%R~* %W~* ~k*");
    let list = w.run(admin, "ACL LIST");
    assert!(list.contains("user t on nopass %RW~* ~k* "), "{list}");
}

#[test]
fn acl_list_and_getuser_show_normalized_rules() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "ACL SETUSER t >a %R~r* %W~w* ~both %r~both &c db=3,1,3 +@read -get +client|id (+set ~x) (+get allkeys)");
    let hash = "ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb";
    assert_eq!(
        w.run(c, "ACL LIST"),
        format!(
            "[user default on nopass ~* &* +@all user t off #{hash} %R~r* %W~w* ~both resetchannels &c db=1,3 -@all \
             +@read -get +client|id (~x resetchannels -@all +set) (~* resetchannels -@all +get)]"
        )
    );
    assert_eq!(
        w.run(c, "ACL GETUSER t"),
        format!(
            "[flags [off] passwords [{hash}] commands -@all +@read -get +client|id keys %R~r* %W~w* ~both channels &c \
             databases db=1,3 selectors [[commands -@all +set keys ~x channels  databases alldbs] \
             [commands -@all +get keys ~* channels  databases alldbs]]]"
        )
    );
    w.run(c, "ACL SETUSER t clearselectors resetkeys +@all -client|id +client resetdbs nopass");
    assert_eq!(
        w.run(c, "ACL LIST"),
        "[user default on nopass ~* &* +@all user t off nopass resetchannels &c resetdbs +@all +client]"
    );
    w.run(c, "ACL SETUSER t reset");
    assert_eq!(w.run(c, "ACL LIST"), "[user default on nopass ~* &* +@all user t off resetchannels -@all]");
}

#[test]
fn invalid_acl_rule_changes_nothing() {
    let (mut w, admin, _) = world("+@all ~* &*");
    let before = w.run(admin, "ACL LIST");
    for (rule, why) in [
        ("+nonsense", "Unknown command or category name in ACL"),
        ("-@nonsense", "Unknown command or category name in ACL"),
        ("+client|nonsense", "Unknown command or category name in ACL"),
        ("-get|x", "Unknown command or category name in ACL"),
        ("+client|id|x", "Allowing first-arg of a subcommand is not supported"),
        ("%X~a", "Adding a pattern after the * pattern (or the 'allkeys' flag)"),
        ("&x", "Adding a pattern after the * pattern (or the 'allchannels' flag)"),
        ("<x", "The password you are trying to remove from the user does not exist"),
        ("#ABC", "The password hash must be exactly 64 characters"),
        ("db=x", "Syntax error"),
        ("db=1,", "Syntax error"),
        ("db=-1", "The provided database ID is out of range"),
        ("what", "Syntax error"),
        ("(on)", "Syntax error"),
    ] {
        let reply = w.run(admin, &format!("ACL SETUSER t resetpass {rule}"));
        assert!(reply.starts_with(&format!("-ERR Error in ACL SETUSER modifier '{rule}': {why}")), "{reply}");
        assert_eq!(w.run(admin, "ACL LIST"), before);
    }
    assert_eq!(
        w.run(admin, "ACL SETUSER t resetkeys %RR~x"),
        "-ERR Error in ACL SETUSER modifier '%RR~x': Syntax error"
    );
    assert_eq!(
        w.run(admin, "ACL SETUSER t on (+get +set"),
        "-ERR Unmatched parenthesis in acl selector starting at '(+get'."
    );
}

#[test]
fn commands_keys_and_channels_need_permission() {
    let (mut w, _, t) = world("+get +set +copy +mget +publish +psubscribe +client|id %R~r* ~both &ch*");
    assert_eq!(w.run(t, "DEL both"), "-NOPERM User t has no permissions to run the 'del' command");
    assert_eq!(w.run(t, "CLIENT LIST"), "-NOPERM User t has no permissions to run the 'client|list' command");
    assert_eq!(w.run(t, "CLIENT ID"), ":2");
    assert_eq!(w.run(t, "GET r1"), "(nil)");
    assert_eq!(w.run(t, "SET r1 x"), NO_KEY);
    assert_eq!(w.run(t, "SET both x"), "OK");
    assert_eq!(w.run(t, "MGET r1 both"), "[(nil) x]");
    assert_eq!(w.run(t, "MGET r1 other"), NO_KEY);
    assert_eq!(w.run(t, "COPY r1 both"), ":0");
    assert_eq!(w.run(t, "COPY both r1"), NO_KEY);
    assert_eq!(w.run(t, "PUBLISH ch1 x"), ":0");
    assert_eq!(w.run(t, "PUBLISH news x"), NO_CHANNEL);
    assert_eq!(w.run(t, "PSUBSCRIBE ch1"), NO_CHANNEL);
    assert_eq!(w.run(t, "PSUBSCRIBE ch*"), "[psubscribe ch* :1]");
}

#[test]
fn selector_must_allow_both_command_and_key() {
    let (mut w, admin, t) = world("+get ~a (+set ~b) (+select|1)");
    assert_eq!(w.run(t, "GET a"), "(nil)");
    assert_eq!(w.run(t, "SET b 1"), "OK");
    assert_eq!(w.run(t, "GET b"), NO_KEY);
    assert_eq!(w.run(t, "SELECT 1"), "OK");
    assert!(w.run(t, "SELECT 0").starts_with("-NOPERM User t has no permissions to run the 'select'"));
    w.run(admin, "ACL SETUSER t (allcommands allkeys allchannels)");
    assert_eq!(w.run(t, "SELECT 0"), "OK");
    assert!(w.node.clients.sessions.get(t).is_some_and(|s| s.unrestricted));
}

#[test]
fn moves_of_slots_need_permission_for_all_databases() {
    for (rules, is_denied) in [("+@all ~* db=0", true), ("+@all ~* alldbs", false)] {
        let (mut w, _, t) = world(rules);
        for task in [
            "MIGRATESLOTS SLOTSRANGE 0 1 NODE a",
            "CANCELSLOTMIGRATIONS",
            "MIGRATION IMPORT 0 1",
            "MIGRATION CANCEL ALL",
        ] {
            assert_eq!(w.run(t, &format!("CLUSTER {task}")) == NO_DATABASE, is_denied, "{rules}: {task}");
        }
        assert_ne!(w.run(t, "CLUSTER MIGRATION STATUS ALL"), NO_DATABASE);
    }
}

#[test]
fn commands_need_permission_for_their_database() {
    let (mut w, admin, t) = world("+@all ~* db=1");
    for line in ["GET a", "DBSIZE", "SELECT 0", "SWAPDB 0 1", "FLUSHALL", "MOVE a 1", "WATCH a"] {
        assert_eq!(w.run(t, line), NO_DATABASE, "{line}");
    }
    assert_eq!(w.run(t, "SELECT 99"), "-ERR DB index is out of range");
    assert_eq!(w.run(t, "PING"), "PONG");
    assert_eq!(w.run(t, "SELECT 1"), "OK");
    assert_eq!(w.run(t, "SET a 1"), "OK");
    assert_eq!(w.run(t, "COPY a b DB 0"), NO_DATABASE);
    assert_eq!(w.run(t, "COPY a b DB 1 DB 0"), NO_DATABASE, "the last one counts");
    assert_eq!(w.run(t, "COPY a b DB 1"), ":1");
    w.run(admin, "ACL SETUSER t alldbs");
    assert_eq!(w.run(t, "MOVE a 0"), ":1");
}

#[test]
fn queued_commands_are_checked_against_queued_select() {
    let (mut w, admin, t) = world("+@all ~* db=1");
    w.run(t, "MULTI");
    assert_eq!(w.run(t, "SELECT 1"), "QUEUED");
    assert_eq!(w.run(t, "SET a 1"), "QUEUED");
    assert_eq!(w.run(t, "EXEC"), "[OK OK]");
    w.run(t, "MULTI");
    assert_eq!(w.run(t, "SET a 2"), "QUEUED", "database 1 is still selected");
    assert_eq!(w.run(t, "SELECT 99"), "QUEUED", "fails later and selects nothing");
    assert_eq!(w.run(t, "SET a 3"), "QUEUED");
    assert_eq!(w.run(t, "EXEC"), "[OK -ERR DB index is out of range OK]");

    w.run(admin, "ACL SETUSER t resetdbs db=0,1");
    w.run(t, "MULTI");
    w.run(t, "SELECT 0");
    w.run(t, "SET a 1");
    w.run(admin, "ACL SETUSER t resetdbs db=1");
    // Without the SELECT, the write goes to database 1, which the user may use.
    assert!(w.run(t, "EXEC").starts_with("[-NOPERM"));
    assert_eq!(w.run(admin, "EXISTS a"), ":0");
}

#[test]
fn sort_by_and_get_need_permission_for_all_keys() {
    let (mut w, admin, t) = world("+@all ~a");
    let denied = |option| format!("-ERR {option} option of SORT denied due to insufficient ACL permissions.");
    assert_eq!(w.run(t, "SORT a BY w_*"), denied("BY"));
    assert_eq!(w.run(t, "SORT a BY nosort GET #"), denied("GET"));
    assert_eq!(w.run(t, "SORT a BY nosort"), "[]");
    w.run(admin, "ACL SETUSER t %R~*");
    assert_eq!(w.run(t, "SORT a BY w_* GET #"), "[]");
}

#[test]
fn permissions_are_checked_when_queued_and_at_exec() {
    let (mut w, admin, t) = world("+@all -del ~a &*");
    w.run(t, "MULTI");
    assert_eq!(w.run(t, "SET b 1"), NO_KEY);
    assert!(w.run(t, "EXEC").starts_with("-EXECABORT"));
    w.run(t, "MULTI");
    w.run(t, "SET a 1");
    w.run(t, "PUBLISH x y");
    w.run(t, "CLIENT ID");
    w.run(admin, "ACL SETUSER t resetkeys -client resetchannels");
    let changed = "-NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This \
                   command is no longer allowed for the following reason:";
    assert_eq!(
        w.run(t, "EXEC"),
        format!(
            "[{changed} no permission to touch the specified keys {changed} no permission to access one of the channels \
             used as arguments to the command {changed} no permission to execute the command or subcommand]"
        )
    );
    assert_eq!(w.run(admin, "EXISTS a"), ":0");
}

#[test]
fn scripts_have_the_permissions_of_their_caller() {
    let (mut w, admin, t) = world("+@all -set ~a");
    let mut eval = |body: &str| show(&w.call(t, &[b"EVAL", body.as_bytes(), b"0"]));
    assert_eq!(
        eval("return redis.pcall('set','a','1')"),
        "-ERR ACL failure in script: User t has no permissions to run the 'set' command"
    );
    assert_eq!(
        eval("return redis.pcall('get','b')"),
        "-ERR ACL failure in script: No permissions to access a key"
    );
    assert_eq!(eval("return redis.call('get','a')"), "(nil)");
    assert_eq!(eval("return redis.acl_check_cmd('set','a','1')"), "(nil)");
    assert_eq!(eval("return redis.acl_check_cmd('get','a')"), ":1");
    assert!(w.run(admin, "ACL LOG 1").contains("reason key context lua object b username t"));
}

#[test]
fn client_is_closed_if_user_or_channel_is_revoked() {
    let (mut w, admin, t) = world("+@all &a* &b");
    let other = w.connect();
    w.run(other, "AUTH t x");
    w.run(t, "SUBSCRIBE a1");
    assert_eq!(w.run(admin, "ACL SETUSER t resetchannels &a*"), "OK");
    assert_eq!(closed(&mut w), []);
    w.run(admin, "ACL SETUSER t resetchannels &b");
    assert_eq!(closed(&mut w), [t]);
    assert_eq!(w.run(admin, "ACL DELUSER t nobody"), ":1");
    assert_eq!(closed(&mut w), [other]);
    assert_eq!(w.run(admin, "ACL DELUSER default"), "-ERR The 'default' user cannot be removed");
}

#[test]
fn deluser_of_own_user_replies_then_closes() {
    let (mut w, _, t) = world("+@all");
    let (out, next) = w.raw(t, b"ACL DELUSER t\r\nPING\r\n");
    assert_eq!(out, b":1\r\n");
    assert_eq!(next, Next::Close);
}

#[test]
fn auth_checks_user_password_and_enabled_flag() {
    let (mut w, [admin, c]) = World::new().with_clients();
    w.run(admin, "ACL SETUSER t on >one >two +@all");
    assert!(w.run(c, "AUTH t three").starts_with("-WRONGPASS"));
    assert_eq!(w.run(c, "AUTH t two"), "OK");
    assert_eq!(w.run(c, "ACL WHOAMI"), "t");
    assert_eq!(w.run(c, "RESET"), "RESET");
    assert_eq!(w.run(c, "ACL WHOAMI"), "default");
    w.run(admin, "ACL SETUSER t <two off");
    assert!(w.run(c, "AUTH t two").starts_with("-WRONGPASS"));
    assert!(w.run(c, "AUTH t one").starts_with("-WRONGPASS"));
    w.run(admin, "ACL SETUSER t on");
    assert!(w.run(c, "HELLO 3 AUTH t one").starts_with('{'));
    w.run(admin, "ACL SETUSER default off");
    let other = w.connect();
    assert_eq!(w.run(other, "PING"), "-NOAUTH Authentication required.");
    assert_eq!(w.run(admin, "PING"), "PONG");
    w.run(admin, "ACL SETUSER default on");
    assert_eq!(w.run(other, "PING"), "PONG");
}

#[test]
fn requirepass_sets_password_of_default_user() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "CONFIG SET requirepass abc");
    let other = w.connect();
    assert_eq!(w.run(other, "PING"), "-NOAUTH Authentication required.");
    assert_eq!(w.run(other, "AUTH abc"), "OK");
    w.run(c, "ACL SETUSER default resetpass >xyz -get");
    assert!(w.run(other, "AUTH abc").starts_with("-WRONGPASS"));
    assert_eq!(w.run(c, "GET k"), "-NOPERM User default has no permissions to run the 'get' command");
    w.run(c, "CONFIG SET requirepass xyz");
    w.run(c, "CONFIG SET requirepass abc");
    assert_eq!(w.run(other, "AUTH abc"), "OK");
    assert!(w.run(other, "GET k").starts_with("-NOPERM"), "a password grants no permissions");
}

#[test]
fn acl_log_counts_denials_and_merges_similar_ones() {
    let (mut w, admin, t) = world("+get ~a");
    w.run(t, "GET b");
    w.run(t, "SET a 1");
    w.now.wall_us += 59_000_000;
    w.run(t, "GET b");
    w.run(t, "AUTH t2 x");
    let log = w.replies(admin, "ACL LOG");
    let shown = show(&log[0]);
    assert_eq!(shown.matches("count").count(), 3);
    assert!(shown.starts_with(
        "[[count :1 reason auth context toplevel object AUTH username t2 age-seconds 0 client-info id=2 "
    ));
    assert!(shown.contains("[count :2 reason key context toplevel object b username t age-seconds 0 "));
    assert!(
        shown.contains("[count :1 reason command context toplevel object set username t age-seconds 59 ")
    );
    w.now.wall_us += 61_000_000;
    w.run(t, "GET b");
    assert_eq!(w.run(admin, "ACL LOG 1").matches("count :1 ").count(), 1);
    let info = w.run(admin, "INFO stats");
    for line in ["acl_access_denied_auth:1", "acl_access_denied_cmd:1", "acl_access_denied_key:3"] {
        assert!(info.contains(line), "{line}");
    }
    w.run(admin, "CONFIG SET acllog-max-len 2");
    w.run(t, "GET c");
    assert_eq!(w.run(admin, "ACL LOG").matches("count").count(), 2);
    // Old entries are removed when one is added, or at any denial if the limit is 0.
    w.run(admin, "CONFIG SET acllog-max-len 1");
    w.run(t, "GET c");
    assert_eq!(w.run(admin, "ACL LOG").matches("count").count(), 2);
    w.run(admin, "CONFIG SET acllog-max-len 0");
    w.run(t, "GET c");
    assert_eq!(w.run(admin, "ACL LOG"), "[]");
    w.run(admin, "CONFIG SET acllog-max-len 2");
    w.run(t, "GET c");
    assert_eq!(w.run(admin, "ACL LOG RESET"), "OK");
    assert_eq!(w.run(admin, "ACL LOG"), "[]");
}

/// Permissions are checked for the arguments that the command uses as keys, even if they look like options.
#[test]
fn migrate_needs_permission_for_every_key() {
    let (mut w, admin, _) = world("+migrate ~b ~keys");
    let mut dry = |rest: &str| {
        let line = format!("ACL DRYRUN t MIGRATE h 1 {rest}");
        let words: Vec<&[u8]> =
            line.split(' ').map(|w| if w == "-" { b"".as_slice() } else { w.as_bytes() }).collect();
        show(&w.call(admin, &words))
    };
    let refused = |key: &str| format!("User t has no permissions to access the '{key}' key");
    assert_eq!(dry("b 0 9"), "OK");
    assert_eq!(dry("a 0 9 AUTH keys"), refused("a"));
    assert_eq!(dry("- 0 9 AUTH keys KEYS b"), "OK");
    assert_eq!(dry("- 0 9 AUTH2 keys keys KEYS b a"), refused("a"));
    assert_eq!(dry("- 0 9 KEYS a keys b"), refused("a"));
    assert_eq!(dry("- 0 9 KEYS b keys"), "OK");
}

#[test]
fn acl_dryrun_reports_without_running() {
    let (mut w, admin, _) = world("+set ~a db=0");
    assert_eq!(w.run(admin, "ACL DRYRUN t SET a 1"), "OK");
    assert_eq!(w.run(admin, "EXISTS a"), ":0");
    assert_eq!(w.run(admin, "ACL DRYRUN t SET b 1"), "User t has no permissions to access the 'b' key");
    assert_eq!(w.run(admin, "ACL DRYRUN t GET a"), "User t has no permissions to run the 'get' command");
    assert_eq!(w.run(admin, "ACL DRYRUN t NONSENSE"), "-ERR Command 'NONSENSE' not found");
    assert_eq!(w.run(admin, "ACL DRYRUN u GET a"), "-ERR User 'u' not found");
    w.run(admin, "SELECT 1");
    w.run(admin, "ACL SETUSER t +swapdb +copy +zdiffstore");
    // Contradictory arguments name no database and no key: the command itself rejects them.
    for (call, why) in [
        ("SWAPDB 0 1", "1"),
        ("SWAPDB 0 99", ""),
        ("SWAPDB x 1", ""),
        ("COPY a a DB 2", "2"),
        ("COPY a a DB 0", "COPY"),
        ("COPY a a DB 99", "COPY"),
    ] {
        let refused = format!("User t has no permissions to access database {why}");
        let expected = if why.is_empty() { "OK" } else { &refused };
        assert_eq!(w.run(admin, &format!("ACL DRYRUN t {call}")), expected, "{call}");
    }
    w.run(admin, "SELECT 0");
    assert_eq!(w.run(admin, "ACL DRYRUN t ZDIFFSTORE b 0 b"), "OK");
    assert_eq!(
        w.run(admin, "ACL DRYRUN t ZDIFFSTORE b 1 a"),
        "User t has no permissions to access the 'b' key"
    );
    w.run(admin, "SELECT 1");
    assert_eq!(w.run(admin, "ACL DRYRUN t SET a 1"), "User t has no permissions to access database SET");
    assert_eq!(w.run(admin, "ACL LOG"), "[]");
}

#[test]
fn acl_load_with_an_error_changes_no_user() {
    let (mut w, c) =
        World::with(ServerConfig { aclfile: "users.acl".into(), ..ServerConfig::of_redis() }).with_client();
    w.replies(c, "ACL LOAD");
    assert!(matches!(w.outs.drain().next(), Some(Output::ReadUsers { session }) if session == c));
    let bad = b"user a on\nusr\nuser a on\nuser b +nope what\nuser c (+get\n".to_vec();
    w.step(Input::UsersRead { session: c, result: Ok(bad) });
    assert_eq!(
        w.pushed(c),
        [
            "-ERR users.acl:2 should start with user keyword followed by the username. WARNING: Duplicate user 'a' found \
          on line 3. users.acl:4: Error in applying operation '+nope': Unknown command or category name in ACL. \
          users.acl:4: Syntax error. users.acl:5: Unmatched parenthesis in selector definition.WARNING: ACL errors \
          detected, no change to the previously active ACL rules was performed"
        ]
    );
    assert_eq!(w.run(c, "ACL USERS"), "[default]");
    w.replies(c, "ACL LOAD");
    let good =
        b"\n  user bob on nopass ~a (+get ~b) \nuser default on nopass ~* &* +@all -flushall\n".to_vec();
    w.step(Input::UsersRead { session: c, result: Ok(good) });
    assert_eq!(w.pushed(c), ["OK"]);
    assert!(w.run(c, "FLUSHALL").starts_with("-NOPERM"), "connected clients get the new permissions");
    w.replies(c, "ACL SAVE");
    let written = w.outs.drain().find_map(|output| match output {
        Output::WriteUsers { session, bytes } if session == Some(c) => Some(bytes),
        _ => None,
    });
    assert_eq!(
        String::from_utf8(written.expect("a file")).expect("text"),
        "user bob on nopass ~a resetchannels -@all (~b resetchannels -@all +get)\n\
         user default on nopass ~* &* +@all -flushall\n"
    );
    w.step(Input::UsersWritten { session: Some(c), result: Err("disk full".into()) });
    assert!(w.pushed(c)[0].starts_with("-ERR There was an error trying to save the ACLs."));
}

#[test]
fn config_rewrite_keeps_and_adds_users() {
    let text = b"requirepass x\nuser bob off >p ~a &b +get\nuser default on nopass +@all ~*\n";
    let loaded = tanist_config::Loaded::read(text, &mut |_| Ok(Vec::new())).expect("fine");
    let mut w = World::with(loaded.config);
    w.node.load_users(None, &mut w.outs).expect("users");
    assert!(
        matches!(&w.outs.drain().next(), Some(Output::Log(_, text)) if text.contains("'bob' cannot log in"))
    );
    let c = w.connect();
    assert_eq!(w.run(c, "ACL USERS"), "[bob default]");
    w.node.host.config_file = "/x".into();
    w.run(c, "ACL SETUSER eve on ~\"q (~x +get)");
    w.replies(c, "CONFIG REWRITE");
    let config = w.outs.drain().find_map(|output| match output {
        Output::RewriteConfig { config, .. } => Some(config),
        _ => None,
    });
    let config = config.expect("a rewrite");
    let file = String::from_utf8(tanist_config::rewritten(&config, text).expect("fine")).expect("text");
    assert!(
        file.starts_with(
            "requirepass \"x\"\nuser bob off #148de9c5a7a44d19e56cd9ae1a554bf67847afb0c58f6e12fa29ac7ddfca9940 ~a \
             resetchannels &b -@all +get\nuser default on nopass ~* resetchannels +@all\n"
        ),
        "{file}"
    );
    assert!(
        file.ends_with("user eve on \"~\\\"q\" resetchannels -@all (~x resetchannels -@all +get)\n"),
        "{file}"
    );
}

#[test]
fn users_of_includes_and_options_are_loaded_after_a_rewrite() {
    let start = |file: &[u8], password: &str| {
        let included = ["kept", "changed", "deleted"].map(|name| format!("user {name} on >{password}\n"));
        let included = tanist_config::Included { path: "users".into(), bytes: included.concat().into() };
        let options = tanist_config::CommandLine::parse(&["--user", "option", "on", &format!(">{password}")]);
        let loaded =
            tanist_config::Loaded::read(&options.text(file, b""), &mut |_| Ok(vec![included.clone()]));
        let mut w = World::with(loaded.expect("a valid file").config);
        w.node.load_users(None, &mut w.outs).expect("valid users");
        w
    };
    let mut file = b"user own on >old\ninclude users\n".to_vec();
    let mut w = start(&file, "old");
    assert_eq!(w.ask("ACL SETUSER changed resetpass >set"), "OK");
    assert_eq!(w.ask("ACL DELUSER deleted"), ":1");
    for _ in 0..2 {
        file = tanist_config::rewritten(&w.node.config_with_users(), &file).expect("a valid file");
        w = start(&file, "new");
        for login in ["own old", "kept new", "changed set", "option new"] {
            assert_eq!(w.ask(&format!("AUTH {login}")), "OK", "{login}");
        }
        for login in ["kept old", "changed new", "deleted new", "option old"] {
            assert!(w.ask(&format!("AUTH {login}")).starts_with("-WRONGPASS"), "{login}");
        }
    }
}

#[test]
fn invalid_user_in_config_file_prevents_startup() {
    for (text, why) in [
        ("user a +nonsense", "'+nonsense': Unknown command or category name in ACL"),
        ("user a on\nuser a off", "Duplicate user found. A user can only be defined once in config files"),
        ("user a (+get", "Unmatched parenthesis in selector definition"),
    ] {
        let loaded = tanist_config::Loaded::read(text.as_bytes(), &mut |_| Ok(Vec::new())).expect("fine");
        let mut w = World::with(loaded.config);
        let error = w.node.load_users(None, &mut w.outs).expect_err(text);
        assert!(error.ends_with(why), "{error}");
    }
}

#[test]
fn slowlog_redacts_passwords_in_acl_rules() {
    let (mut w, c) =
        World::with(ServerConfig { slowlog_log_slower_than: 0, ..ServerConfig::of_redis() }).with_client();
    w.run(c, "ACL SETUSER t >secret");
    assert!(w.run(c, "SLOWLOG GET 1").contains("[ACL SETUSER (redacted) (redacted)]"));
}

#[test]
fn bitfield_get_needs_only_read_permission() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "ACL SETUSER reader on nopass %R~k +@all");
    let dry = |w: &mut World, words: &str| w.run(c, &format!("ACL DRYRUN reader BITFIELD k {words}"));
    for words in ["GET u4 0", "OVERFLOW FAIL GET u4 0 get u8 1"] {
        assert_eq!(dry(&mut w, words), "OK", "{words}");
    }
    for words in ["SET u4 0 1", "GET u4 0 INCRBY u4 0 1", "GET u4", "NONSENSE"] {
        assert!(dry(&mut w, words).starts_with("User reader has no permissions"), "{words}");
    }
    let keys = "COMMAND GETKEYSANDFLAGS BITFIELD k";
    assert_eq!(w.run(c, &format!("{keys} GET u4 0")), "[[k [RO access]]]");
    assert_eq!(w.run(c, &format!("{keys} SET u4 0 1")), "[[k [RW access update]]]");
}

/// The permissions that Redis documents for a sentinel are enough for ours.
#[test]
fn slaveof_permission_allows_tanist_status() {
    let documented = "allchannels -@all +multi +slaveof +ping +exec +subscribe +config|rewrite +role +publish +info \
                      +client|setname +client|kill +script|kill";
    let (mut w, admin, t) = world(documented);
    assert!(!w.run(t, "TANIST STATUS").starts_with('-'));
    assert_eq!(w.run(admin, "ACL DRYRUN t TANIST STATUS"), "OK");
    assert_eq!(w.run(t, "GET k"), "-NOPERM User t has no permissions to run the 'get' command");
    for (change, allowed) in [
        ("-tanist|pause", true),
        ("-tanist", false),
        ("+tanist|status", true),
        ("reset on nopass +ping", false),
        ("+replicaof", true),
        ("-@all", false),
    ] {
        assert_eq!(w.run(admin, &format!("ACL SETUSER t {change}")), "OK");
        let refused = w.run(admin, "ACL DRYRUN t TANIST STATUS").contains("no permissions");
        assert_eq!(refused, !allowed, "{change}");
    }
}

#[test]
fn command_forbidden_in_scripts_is_not_an_acl_denial() {
    let (mut w, c) = World::new().with_client();
    w.run(c, "ACL SETUSER u on nopass +@all ~* resetchannels");
    w.run(c, "AUTH u x");
    let mut bytes = Vec::new();
    for code in ["return redis.pcall('SUBSCRIBE', 'x')", "return redis.pcall('PUBLISH', 'x', 'y')"] {
        encode_command(&mut bytes, &[b"EVAL", code.as_bytes(), b"0"]);
    }
    let (out, _) = w.raw(c, &bytes);
    let replies = decode(&out);
    assert!(show(&replies[0]).starts_with("-ERR This command is not allowed from script"));
    assert!(show(&replies[1]).starts_with("-ERR ACL failure in script"));
    assert_eq!(w.node.stats.denied.channel, 1, "only PUBLISH is denied by the ACL");
}

#[test]
fn change_of_a_user_or_a_setting_visits_no_client_of_another_user() {
    for replicated in ["no", "yes"] {
        let (mut w, admin, t) = world("+@all ~*");
        w.run(admin, &format!("CONFIG SET replicate-users {replicated}"));
        let others: Vec<SessionId> = (0..50).map(|_| w.connect()).collect();
        assert_eq!([w.run(others[0], "AUTH t x"), w.run(others[0], "RESET")], ["OK", "RESET"]);
        w.advance_times(30, 100);
        w.node.clients.sessions.settle(w.now.mono);
        for (line, visited) in [("CONFIG SET hz 10", 1), ("ACL SETUSER new on", 1), ("ACL SETUSER t -get", 2)]
        {
            assert_eq!(w.run(admin, line), "OK");
            assert_eq!(w.node.clients.sessions.count_unsettled(), visited, "{line}");
        }
        assert!(w.run(t, "GET k").starts_with("-NOPERM"));
        w.run(admin, "ACL DELUSER t");
        assert_eq!(closed(&mut w), [t]);
    }
}
