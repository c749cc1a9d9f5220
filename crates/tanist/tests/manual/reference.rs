//! The command-line reference in Markdown.

use std::fmt::Write as _;

use clap::builder::StyledStr;
use clap::{Arg, Command};

const INTRODUCTION: &str = "\
<!-- Generated from the program. To update it: UPDATE_MANUAL=1 cargo test -p tanist --test manual -->

# Command line

This page lists every command of `tanist` with its options. `tanist COMMAND --help` and `man tanist-COMMAND` show the \
same text. For the output of `--json` and the exit statuses, see [Output for programs](json.md). [Targets, times and output](targets.md) explains the options that the commands share.

| Command | Purpose |
|---|---|
";

/// Iterates over the commands, each followed by its own subcommands.
pub(crate) fn commands(tanist: &Command) -> impl Iterator<Item = &Command> {
    tanist.get_subcommands().flat_map(|command| [command].into_iter().chain(command.get_subcommands()))
}

/// Formats the page for a command that has been built.
pub(crate) fn page(tanist: &Command) -> String {
    let mut out = INTRODUCTION.to_owned();
    for command in tanist.get_subcommands() {
        let name = command.get_name();
        let _ = writeln!(out, "| [`{name}`](#tanist-{name}) | {} |", prose(command.get_about(), " "));
    }
    commands(tanist).map(section).fold(out, |page, section| page + &section)
}

fn section(command: &Command) -> String {
    let about = prose(command.get_long_about().or(command.get_about()), "\n\n");
    let usage = command.clone().render_usage().to_string();
    let usage = usage.trim_start_matches("Usage: ");
    let mut out =
        format!("\n## {}\n\n{about}\n\n```\n{usage}\n```\n", command.get_bin_name().unwrap_or_default());
    let mut arguments: Vec<&Arg> =
        command.get_arguments().filter(|a| !a.is_hide_set() && a.get_id() != "help").collect();
    arguments.sort_by_key(|argument| (argument.get_help_heading(), !argument.is_positional()));
    for group in arguments.chunk_by(|a, b| a.get_help_heading() == b.get_help_heading()) {
        if let Some(heading) = group[0].get_help_heading() {
            let _ = writeln!(out, "\n{}:", escape(heading));
        }
        out.push_str("\n| Argument | Meaning |\n|---|---|\n");
        out.extend(group.iter().copied().map(row));
    }
    let after = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    if let Some((_, examples)) = after.split_once("Examples:\n  ") {
        let _ = writeln!(out, "\nExamples:\n\n```\n{}\n```", examples.replace("\n  ", "\n"));
    }
    out
}

fn row(argument: &Arg) -> String {
    let short = argument.get_short().map(|letter| format!("`-{letter}`, ")).unwrap_or_default();
    let aliases = argument.get_visible_aliases().unwrap_or_default();
    let short = aliases.iter().fold(short, |names, alias| format!("{names}`--{alias}`, "));
    let mut meaning = prose(argument.get_long_help().or(argument.get_help()), " ");
    if argument.get_action().takes_values() {
        for value in argument.get_possible_values() {
            let help = value.get_help().map(|help| format!(": {}", prose(Some(help), " ")));
            let _ = write!(meaning, "<br>`{}`{}", value.get_name(), help.as_deref().unwrap_or("."));
        }
        for default in argument.get_default_values() {
            let _ = write!(meaning, " Default: `{}`.", default.display());
        }
    }
    format!("| {short}`{argument}` | {meaning} |\n")
}

/// Turns a help text into sentences, with `separator` between its paragraphs. A final `[default: x]` becomes a sentence.
fn prose(help: Option<&StyledStr>, separator: &str) -> String {
    let sentences = |paragraph: &str| {
        let text = match paragraph.strip_suffix(']').and_then(|text| text.rsplit_once(" [default")) {
            Some((text, default)) => format!("{text}. Default{default}"),
            None => paragraph.to_owned(),
        };
        format!("{}.", escape(text.trim_end_matches('.')))
    };
    help.map(ToString::to_string)
        .unwrap_or_default()
        .split("\n\n")
        .map(sentences)
        .collect::<Vec<_>>()
        .join(separator)
}

/// Escapes the characters that Markdown would interpret outside of code.
fn escape(text: &str) -> String {
    let part = |(index, part): (usize, &str)| match index % 2 {
        0 => part.replace('<', "&lt;").replace('*', "\\*"),
        _ => part.to_owned(),
    };
    text.split('`').enumerate().map(part).collect::<Vec<_>>().join("`").replace('|', "\\|").replace('\n', " ")
}
