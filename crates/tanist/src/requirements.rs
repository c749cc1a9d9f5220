//! The options and the questions for requirements, which `tanist design` and `tanist doctor` share.

use std::io::{Write as _, stdin, stdout};

use anyhow::{Result, ensure};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches};
use tanist_admin::output::{print_result, print_verbatim};
use tanist_advice::{Input, Requirements};

/// The requirements on the command line.
#[derive(Clone, Debug, Default)]
pub(crate) struct RequirementOptions(pub(crate) Requirements);

/// Whether an option is a list, whose repetitions add up.
fn is_list(input: Input) -> bool {
    matches!(input, Input::Survive | Input::Hosts | Input::Zones)
}

impl Args for RequirementOptions {
    fn augment_args(command: Command) -> Command {
        let option = |input: Input| {
            let value = match input {
                Input::Data | Input::ValueSize | Input::HostMemory => "SIZE",
                Input::Ops | Input::Pipeline | Input::HostCores => "NUMBER",
                Input::MaxLoss | Input::MaxDowntime => "TIME",
                Input::Writes => "PERCENT",
                Input::Use => "KIND",
                Input::Reads => "NODES",
                Input::Survive => "FAULTS",
                Input::Hosts | Input::Zones => "NUMBER|NAMES",
            };
            let option =
                Arg::new(input.name()).long(input.name()).value_name(value).help_heading("Requirements");
            // A unit may be a word of its own: `--data 200 GB`.
            let option =
                option.help(format!("{} [default: {}]", input.help(), input.default())).num_args(1..);
            option.action(if is_list(input) { ArgAction::Append } else { ArgAction::Set })
        };
        command.args(Input::all().map(option))
    }

    fn augment_args_for_update(command: Command) -> Command {
        RequirementOptions::augment_args(command)
    }
}

impl FromArgMatches for RequirementOptions {
    fn from_arg_matches(matches: &ArgMatches) -> Result<RequirementOptions, clap::Error> {
        let mut options = RequirementOptions::default();
        options.update_from_arg_matches(matches).map(|()| options)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        for (input, words) in
            Input::all().filter_map(|input| Some((input, matches.get_many::<String>(input.name())?)))
        {
            let text = words.map(String::as_str).collect::<Vec<_>>().join(" ");
            let invalid = |why| {
                clap::Error::raw(
                    clap::error::ErrorKind::InvalidValue,
                    format!("--{} {text:?}: {why}\n", input.name()),
                )
            };
            self.0.set(input, &text).map_err(invalid)?;
        }
        Ok(())
    }
}

/// Asks for each requirement in the terminal, until its reply is valid.
pub(crate) fn ask() -> Result<Requirements> {
    let mut needs = Requirements::default();
    print_result("Press Enter to accept the value in brackets.")?;
    for input in Input::all() {
        loop {
            write!(stdout(), "{} [{}]: ", input.help(), needs.text(input))?;
            stdout().flush()?;
            let mut reply = String::new();
            ensure!(stdin().read_line(&mut reply)? > 0, "the input has ended before the last question");
            match if reply.trim().is_empty() { Ok(()) } else { needs.set(input, &reply) } {
                Ok(()) => break,
                Err(why) => print_result(format_args!("  {why}"))?,
            }
        }
    }
    print_verbatim(format_args!("\nTo repeat this, run: {}\n", command_line(&needs)))?;
    Ok(needs)
}

/// Returns the command that designs for these requirements.
pub(crate) fn command_line(needs: &Requirements) -> String {
    let option = |input: Input| {
        format!(" --{} {}", input.name(), tanist_admin::suggest::for_shell(needs.text(input).as_ref()))
    };
    format!(
        "tanist design{}",
        Input::all().filter(|input| needs.is_given(*input)).map(option).collect::<String>()
    )
}
