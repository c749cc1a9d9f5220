//! The command line of `tanist`.

mod examples;
mod help;

use std::ffi::OsString;
use std::io::Write as _;
use std::process::ExitCode;

use anyhow::{Result, bail};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand};
use tanist_admin::failover::Failover;
use tanist_admin::health::Health;
use tanist_admin::join::Join;
use tanist_admin::leave::Leave;
use tanist_admin::output::{fit_reports_to_terminal, print_stderr, without_passwords};
use tanist_admin::reshard::Reshard;
use tanist_admin::step_down::StepDown;
use tanist_admin::suggest::{for_unexpected, is_secret};
use tanist_backup::Backup;

use crate::check::Check;
use crate::design::Designer;
use crate::directories::Local;
use crate::doctor::Doctor;
use crate::drill::Drill;
use crate::durability::Durability;
use crate::proxy::Proxy;
use crate::restore::Restore;
use crate::serve::Serve;
use crate::set_aside::SetAside;
use crate::status::Status;
use crate::up::{Down, Up};
use crate::watch::Watch;

/// A Redis-compatible in-memory store with built-in failover.
#[derive(Debug, Parser)]
#[command(name = "tanist", version = tanist_version::FULL)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Up(Up),
    Join(Join),
    Leave(Leave),
    Cluster(Reshard),
    Status(Status),
    Serve(Serve),
    Failover(Failover),
    Watch(Watch),
    Down(Down),
    Drill(Drill),
    Durability(Durability),
    Design(Designer),
    Doctor(Doctor),
    Check(Check),
    Backup(Backup),
    Restore(Restore),
    SetAside(SetAside),
    Health(Health),
    StepDown(StepDown),
    Proxy(Proxy),
    /// Run one node, like redis-server
    ///
    /// The node reads the configuration file, then standard input if an argument is '-', and then the directives on the
    /// command line, such as '--port 6380'. Later values win. The program tanist-server is the same command.
    #[command(override_usage = "tanist server [FILE] [--DIRECTIVE VALUE]... [-]")]
    Server(Program),
    /// Run one sentinel, like redis-sentinel
    ///
    /// The sentinel stores its votes and the state of its groups in the configuration file, which should therefore be
    /// writable. The program tanist-sentinel is the same command.
    #[command(override_usage = "tanist sentinel FILE [--DIRECTIVE VALUE]...")]
    Sentinel(Program),
    /// Run a program as the entry point of a container
    ///
    /// Takes the arguments of the container images of Redis and Valkey. If TANIST_NODES or TANIST_TOPOLOGY is set, the node
    /// or sentinel is configured as a member of that group.
    Container(Program),
}

/// A program in the same binary that parses its own arguments.
#[derive(Debug, Args)]
struct Program {
    /// Configuration file and directives
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    args: Vec<OsString>,
}

/// Returns the description of the command line, from which its reference, manual pages and completions are generated.
pub fn command() -> clap::Command {
    help::complete(Cli::command(), "")
}

/// Runs the command in `args`, which start with the program name.
pub fn run(args: Vec<OsString>) -> ExitCode {
    let matches = help::for_terminal(command()).try_get_matches_from(&args);
    let cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        // This is also the way of --help and --version, which exit with 0. Errors such as a closed pipe are ignored.
        Err(e) if !e.use_stderr() => {
            _ = anstream::stdout().write_all(help::rendered(&e).as_bytes());
            return ExitCode::SUCCESS;
        }
        Err(e) => {
            let is_help = e.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand;
            let text = help::rendered(&with_advice(e, &args));
            _ = anstream::stderr()
                .write_all(if is_help { text } else { without_passwords(&text) }.as_bytes());
            return ExitCode::from(2);
        }
    };
    fit_reports_to_terminal();
    keep_secrets(&cli.command);
    match execute(&cli.command) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(e) => {
            print_stderr(format_args!("tanist: {e:#}"));
            ExitCode::from(2)
        }
    }
}

/// Keeps other users of the host from reading the passwords in the arguments, and the files that a command writes.
fn keep_secrets(command: &Command) {
    // A proof starts the program again with its arguments.
    if !matches!(command, Command::Design(_)) {
        tanist_runtime::title::mask_arguments(without_passwords);
    }
    // The proxy writes no file, and the umask decides who may use its socket.
    if !matches!(command, Command::Proxy(_)) {
        rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    }
}

/// Adds advice to the error about an unexpected argument, and leaves the argument out if it may be a password.
fn with_advice(mut error: clap::Error, args: &[OsString]) -> clap::Error {
    let (ErrorKind::UnknownArgument, Some(ContextValue::String(word))) =
        (error.kind(), error.get(ContextKind::InvalidArg))
    else {
        return error;
    };
    let (word, cli) = (word.clone(), command());
    let called =
        args.iter().skip(1).fold(&cli, |called, name| called.find_subcommand(name).unwrap_or(called));
    let has_option = |id: &str| called.get_arguments().any(|option| option.get_id() == id);
    let mut advice = for_unexpected(args, &word).filter(|_| has_option("directive"));
    let is_value = !word.starts_with('-');
    let is_member = is_value && has_option("node") && advice.is_none();
    if is_member {
        advice = Some("name a member with --url, --sentinel or --cluster".to_owned());
    }
    if is_member
        || is_value && args.windows(2).any(|pair| pair[1] == *word && is_secret(&pair[0].to_string_lossy()))
    {
        error.insert(ContextKind::InvalidArg, ContextValue::String("***".to_owned()));
    }
    if let Some(advice) = advice {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![advice.into()]));
    }
    error
}

/// Returns `false` if the command worked but its result is negative (exit status 1).
fn execute(command: &Command) -> Result<bool> {
    match command {
        Command::Up(up) => up.execute().map(|()| true),
        Command::Down(down) => down.execute().map(|()| true),
        Command::Join(join) => join.execute().map(|()| true),
        Command::Leave(leave) => leave.execute(&Local).map(|()| true),
        Command::Cluster(reshard) => reshard.execute(&Local),
        Command::Status(status) => status.execute(),
        Command::Serve(serve) => serve.execute(),
        Command::Failover(failover) => failover.execute(&Local).map(|()| true),
        Command::Watch(watch) => watch.execute(),
        Command::Drill(drill) => drill.execute(),
        Command::Durability(durability) => durability.execute(),
        Command::Design(designer) => designer.execute(),
        Command::Doctor(doctor) => doctor.execute(),
        Command::Check(check) => check.execute(),
        Command::Backup(backup) => backup.execute(&Local),
        Command::Restore(restore) => restore.execute().map(|()| true),
        Command::SetAside(command) => command.execute().map(|()| true),
        Command::Health(health) => health.execute(&Local),
        Command::StepDown(command) => command.execute(&Local).map(|()| true),
        Command::Proxy(proxy) => proxy.execute(&Local).map(|()| true),
        // `roles` has already handled these.
        Command::Server(program) | Command::Sentinel(program) | Command::Container(program) => {
            bail!("unexpected {:?}", program.args)
        }
    }
}

/// Parses a number that must not be zero.
pub(crate) fn at_least_one(text: &str) -> Result<usize, String> {
    match text.parse() {
        Ok(0) => Err("must be at least 1".to_owned()),
        Ok(n) => Ok(n),
        Err(e) => Err(format!("{e}")),
    }
}
