//! The command table: lookup, renames, and its entries compared with those of Valkey 9.1.

use crate::command::{Command, Flags, KeyBegin, KeyFind, KeySpec, Subcommands};
use crate::commands::all::commands;
use crate::dispatch::CallTraits;
use crate::keys::legacy_range;
use crate::table::{CommandTable, check_renames};
use tanist_config::{Module, Rename};

#[test]
fn lookup_ignores_case_and_needs_the_full_name() {
    let table = CommandTable::new(&commands(), &[], &[]);
    let get = table.find(b"GeT").expect("GET exists");
    assert_eq!(table.get(get).name, "get");
    assert_eq!(table.find(b"get "), None);
    assert_eq!(table.find(b""), None);
    let client = table.find(b"client").expect("CLIENT exists");
    let id = table.find_sub(client, b"ID").expect("CLIENT ID exists");
    assert_eq!(table.get(id).full_name, "client|id");
    assert_eq!(table.find(b"client|id"), None);
}

#[test]
fn renamed_command_is_found_by_new_name_only() {
    let table = CommandTable::new(&commands(), &renames("GET fetch\nset \"\"\nDEL get\n"), &[]);
    let name = |called: &[u8]| table.find(called).map(|index| table.get(index).name);
    assert_eq!(
        (name(b"FETCH"), name(b"get"), name(b"set"), name(b"del")),
        (Some("get"), Some("del"), None, None)
    );
}

fn renames(lines: &str) -> Vec<Rename> {
    let text = lines.lines().map(|line| format!("rename-command {line}\n")).collect::<String>();
    let loaded = tanist_config::Loaded::read(text.as_bytes(), &mut |_| Ok(Vec::new())).expect("readable");
    loaded.config.lists.renames
}

#[test]
fn invalid_rename_is_rejected_with_its_line() {
    let refused = |lines: &str| check_renames(&commands(), &renames(lines));
    assert_eq!(refused("GET get\nconfig x\nPING CONFIG"), Ok(()));
    assert_eq!(refused("BACKUP \"\"\nCF.ADD x"), Ok(()));
    for (lines, line, why) in [
        ("GET fetch\nget other", 2, "There is no command with the first name"),
        ("NOPE x", 1, "There is no command with the first name"),
        ("GET \"\"\n\"\" x", 2, "There is no command with the first name"),
        ("config|get x", 1, "There is no command with the first name"),
        ("PING x\nGET Set\nNOPE x", 2, "Another command has the new name"),
    ] {
        let text = refused(lines).expect_err(lines);
        assert!(text.contains(&format!("at line {line}\n")) && text.ends_with(why), "{lines}: {text}");
    }
}

#[test]
fn every_command_has_summary_and_complexity() {
    for (_, c) in CommandTable::new(&commands(), &[], &Module::ALL).all() {
        assert!(
            !c.summary.is_empty() && !c.complexity.is_empty(),
            "{} has no summary or complexity",
            c.full_name
        );
        assert_eq!(c.name, c.name.to_lowercase());
    }
}

/// Formats a command like a line of `commands-valkey-9.1.txt`.
fn fact(c: &Command) -> String {
    let (first, last, step) = legacy_range(c);
    let mut acl = c.categories();
    acl.sort_unstable();
    let name = c.full_name.replace('|', "/");
    let keys: Vec<String> = c.keys.iter().map(key_fact).collect();
    [
        name,
        c.arity.to_string(),
        c.flags.names().join(","),
        format!("{first} {last} {step}"),
        acl.join(","),
        c.tips.join(","),
        keys.join(" "),
        c.family.name().to_owned(),
        c.since.to_owned(),
    ]
    .join("|")
}

fn key_fact(spec: &KeySpec) -> String {
    let flags: Vec<&str> = std::iter::once(spec.access.name()).chain(spec.flags.iter().copied()).collect();
    let begin = match spec.begin {
        KeyBegin::Index(i) => format!("index:{i}"),
        KeyBegin::Keyword(word, from) => format!("keyword:{word}:{from}"),
        KeyBegin::Unknown => "unknown".to_owned(),
    };
    let find = match spec.find {
        KeyFind::Range { last, step, limit } => format!("range:{last}:{step}:{limit}"),
        KeyFind::Count { step } => format!("count:0:1:{step}"),
        KeyFind::Unknown => "unknown".to_owned(),
    };
    format!("{}@{begin}@{find}", flags.join("+"))
}

/// Clients and proxies depend on these values, so they must equal Valkey's.
#[test]
fn table_equals_valkey_9_1() {
    let known: std::collections::BTreeMap<&str, &str> = include_str!("commands-valkey-9.1.txt")
        .lines()
        .filter(|line| !line.starts_with('#'))
        .map(|line| (line.split('|').next().unwrap_or_default(), line))
        .collect();
    let mut wrong = Vec::new();
    let table = CommandTable::new(&commands(), &[], &[]);
    let names: std::collections::BTreeSet<String> =
        table.all().map(|(_, c)| c.full_name.replace('|', "/")).collect();
    let missing = known.keys().filter(|name| !names.contains(**name));
    wrong.extend(missing.map(|name| format!("{name} is missing")));
    for (_, command) in table.all() {
        let actual = fact(command);
        let expected = known.get(actual.split('|').next().unwrap_or_default());
        if expected.is_some_and(|line| *line != actual) {
            wrong.push(format!("{actual}\n    should be\n{}", expected.unwrap_or(&"")));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn versions_of_changes_equal_valkey_9_1() {
    let facts = include_str!("history-valkey-9.1.txt");
    for command in commands() {
        let expected = facts
            .lines()
            .filter_map(|line| line.rsplit_once('|'))
            .find(|(name, _)| *name == command.full_name);
        let versions: Vec<&str> = command.history.iter().map(|(version, _)| *version).collect();
        assert_eq!(
            versions.join(" "),
            expected.map_or("", |(_, versions)| versions),
            "{}",
            command.full_name
        );
    }
}

#[test]
fn every_command_is_found_by_its_full_name() {
    let table = CommandTable::new(&commands(), &[], &Module::ALL);
    for (index, command) in table.all() {
        assert_eq!(table.find_full(command.full_name.as_bytes()), Some(index), "{}", command.full_name);
        assert_eq!(
            table.subs(index).next().is_none(),
            command.subcommands == Subcommands::None,
            "{}",
            command.full_name
        );
    }
}

#[test]
fn every_command_uses_data_or_is_exempt_or_is_known_to_wait() {
    let mut others = Vec::new();
    for command in commands().into_iter().filter(|c| c.subcommands != Subcommands::Required) {
        match (CallTraits::of(command).uses_data(), command.flags.has(Flags::NO_DATA)) {
            (true, true) => panic!("{} uses data", command.full_name),
            (false, false) => others.push(command.full_name),
            _ => {}
        }
    }
    others.sort_unstable();
    let of_slots = ["cluster|countkeysinslot", "cluster|getkeysinslot", "cluster|slot-stats"];
    let rest = ["commandlog|get", "debug", "function|dump", "function|list", "slowlog|get"];
    assert_eq!(others, [&of_slots[..], &rest].concat());
}
