//! Tests the form of the help and of reports, in a terminal and in a pipe.

use std::process::{Command, Stdio};

use crate::support::{PROGRAM, tanist, text};

/// Returns what a terminal with 60 columns shows. `variables` are assignments for the shell.
fn in_terminal(variables: &str, words: &str) -> String {
    let line = format!("stty cols 60 rows 24; TERM=xterm {variables} \"$PROGRAM\" {words}");
    let mut script = Command::new("script");
    script.args(["-qc", &line, "/dev/null"]).env("PROGRAM", PROGRAM).env("SHELL", "/bin/sh");
    let output = script.env_remove("NO_COLOR").stdin(Stdio::null()).output().unwrap();
    text(&output).replace('\r', "")
}

#[test]
fn each_help_fits_into_100_columns_and_keeps_its_commands_whole() {
    let program = tanist::cli::command();
    let mut all = vec![Vec::new()];
    for command in program.get_subcommands().filter(|command| command.get_name() != "container") {
        all.push(vec![command.get_name()]);
        all.extend(command.get_subcommands().map(|inner| vec![command.get_name(), inner.get_name()]));
    }
    for words in all {
        let help = text(&tanist(&[&["help"], &words[..]].concat()));
        assert!(help.contains("\nExamples:\n  # ") || words.len() == 2, "{help}");
        for line in help.lines() {
            assert!(line.chars().count() <= 100 && line.matches('`').count() % 2 == 0, "{words:?}: {line}");
            assert!(!line.contains(['\u{1b}', '\u{a0}']), "{words:?}: {line}");
        }
    }
    assert!(text(&tanist(&["--help"])).contains(" Move the primary\n  failover "));
}

#[test]
fn only_a_terminal_gets_its_width_and_colours() {
    let is_narrow = |text: &str| text.lines().all(|line| line.chars().count() <= 60 || line.contains('`'));
    let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
    for line in ["design --data 200gb", "status --dir /nonexistent/group"] {
        let piped = text(&tanist(&Vec::from_iter(line.split(' '))));
        let plain = in_terminal("NO_COLOR=1", line);
        assert!(is_narrow(&plain) && plain != piped, "{plain}");
        assert!(!plain.contains('\u{1b}') && !piped.contains('\u{1b}'));
        assert_eq!(words(&plain), words(&piped));
        assert!(in_terminal("", line).contains("\u{1b}["), "{line}");
    }
    assert_eq!(in_terminal("", "design --json"), text(&tanist(&["design", "--json"])));
}
