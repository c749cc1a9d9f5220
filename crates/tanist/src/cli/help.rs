//! The form of `--help`: groups of commands, how a target is found, examples, and lines that fit the terminal.

use std::fmt::Write as _;

use clap::builder::{Resettable, StyledStr};
use clap::{Arg, Command};
use tanist_admin::output::{columns, wrap};

use super::examples::EXAMPLES;

/// Maximum length of a line, and that of the help in a pipe.
const MAX_WIDTH: usize = 100;
/// Stands for the spaces of a command while the help is wrapped.
const UNBREAKABLE: &str = "\u{a0}";

/// The commands by the task of their user.
const GROUPS: [(&str, &[&str]); 6] = [
    ("Try it on this machine", &["up", "down", "drill", "durability"]),
    ("Plan and build a deployment", &["design", "join", "leave", "cluster"]),
    ("See how it is doing", &["status", "doctor", "serve", "watch", "health"]),
    ("Move the primary", &["failover", "step-down"]),
    ("Keep and recover data", &["backup", "restore", "check", "set-aside"]),
    ("Run a process", &["server", "sentinel", "proxy", "container"]),
];

const PASSWORDS: &str = "Passwords are read from a URL, from TANIST_PASSWORD and TANIST_SENTINEL_PASSWORD, or from \
                         REDISCLI_AUTH.";

/// Returns what a command uses if no option names its target.
fn fallback(command: &str) -> Option<&'static str> {
    Some(match command {
        "" | "status" | "doctor" | "serve" => {
            "Without an option for the target, it is the directory ./cluster, or else the one in TANIST_TOPOLOGY, TANIST_NODES, \
             TANIST_SENTINELS or TANIST_URL, or else Tanist's service or container on this host."
        }
        "failover" | "watch" | "backup" | "restore" => {
            "Without an option for the target, it is found as for `tanist status`, but only if there is exactly one."
        }
        "cluster add" | "cluster remove" | "cluster rebalance" => {
            "Without an option for the target, 127.0.0.1:6379 is asked. If no node runs there, the cluster is that in ./cluster \
             or in the variables."
        }
        "leave" | "drill" | "proxy" | "cluster create" | "cluster move" | "cluster migrate" => "",
        _ => return None,
    })
}

/// Adds the notes on targets and the examples to a command and its subcommands. `name` is empty for the program.
pub(super) fn complete(command: Command, name: &str) -> Command {
    let heading = *command.get_styles().get_header();
    let mut paragraphs =
        Vec::from_iter(fallback(name).map(|text| format!("{text} {PASSWORDS}").trim().to_owned()));
    if let Some((_, lines)) = EXAMPLES.iter().find(|(owner, _)| *owner == name) {
        paragraphs.push(format!("{heading}Examples:{heading:#}\n  {}", lines.replace('\n', "\n  ")));
    }
    let command = if paragraphs.is_empty() { command } else { command.after_help(paragraphs.join("\n\n")) };
    command.mut_subcommands(|inner| {
        let name = format!("{name} {}", inner.get_name());
        complete(inner, name.trim())
    })
}

/// Prepares the program's command for standard output. Its help must then be printed with [`rendered`].
pub(super) fn for_terminal(program: Command) -> Command {
    let width = columns(&std::io::stdout()).map_or(MAX_WIDTH, |columns| columns.min(MAX_WIDTH));
    let (heading, literal) = (*program.get_styles().get_header(), *program.get_styles().get_literal());
    let mut groups = Vec::new();
    for (title, names) in GROUPS {
        let mut group = format!(" {heading}{title}{heading:#}");
        for name in names {
            let about = program.find_subcommand(name).and_then(Command::get_about);
            let line = format!("  {name:10}  {}", about.map(ToString::to_string).unwrap_or_default());
            _ = write!(
                group,
                "\n{}",
                wrap(&line, width).replacen(name, &format!("{literal}{name}{literal:#}"), 1)
            );
        }
        groups.push(group);
    }
    // Scripts read the list of commands up to the first empty line, so the lines between the groups have a space.
    let template = format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{heading}Commands:{heading:#}\n{}\n\n\
         {heading}Options:{heading:#}\n{{options}}{{after-help}}",
        groups.join("\n \n")
    );
    with_whole_commands(program.help_template(template).term_width(width))
}

/// Returns a help or an error with the codes of its colours.
pub(super) fn rendered(message: &clap::Error) -> String {
    message.render().ansi().to_string().replace(UNBREAKABLE, " ")
}

/// Keeps clap from breaking examples, and commands in backticks.
fn with_whole_commands(command: Command) -> Command {
    fn whole(text: Option<&StyledStr>) -> Option<StyledStr> {
        let line = |line: &str| {
            let is_example = line.starts_with("  tanist ");
            let part = |(index, part): (usize, &str)| {
                if is_example || index % 2 == 1 { part.replace(' ', UNBREAKABLE) } else { part.to_owned() }
            };
            line.split('`').enumerate().map(part).collect::<Vec<_>>().join("`")
        };
        Some(text?.ansi().to_string().split('\n').map(line).collect::<Vec<_>>().join("\n").into())
    }
    let [about, long_about, after] =
        [command.get_about(), command.get_long_about(), command.get_after_help()].map(whole);
    let of_option = |option: Arg| {
        let [help, long_help] = [option.get_help(), option.get_long_help()].map(whole);
        option.help(Resettable::from(help)).long_help(Resettable::from(long_help))
    };
    let command = command.about(Resettable::from(about)).long_about(Resettable::from(long_about));
    command.after_help(Resettable::from(after)).mut_args(of_option).mut_subcommands(with_whole_commands)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::command;

    #[test]
    fn each_command_is_in_one_group() {
        let program = command();
        let mut all = Vec::from_iter(program.get_subcommands().map(Command::get_name));
        let mut grouped = GROUPS.map(|(_, names)| names).concat();
        all.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, all);
    }

    #[test]
    fn examples_are_valid_and_fit_into_80_columns() {
        for (name, lines) in EXAMPLES {
            assert!(lines.lines().all(|line| line.len() <= 78), "{lines}");
            for line in lines.lines().filter(|line| !line.starts_with('#')) {
                assert!(line.starts_with(&format!("tanist {name}")), "{line}");
                let words = tanist_topology::directives::words(line).unwrap();
                command().try_get_matches_from(words).unwrap_or_else(|error| panic!("{line}: {error}"));
            }
        }
    }
}
