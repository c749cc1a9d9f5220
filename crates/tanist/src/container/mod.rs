//! The entry point of the container image, so that the image needs no shell.
//!
//! The arguments are those of the images of Redis and Valkey: options or a `.conf` file start a data node, everything
//! else is a program and its arguments. If a file or environment variables describe a group (see [`Group`]), nodes and
//! sentinels join it: `start` has their options, and `reconciler` does later what an operator would. `cluster` does both for the
//! nodes of a cluster. `memory`, `passwords` and `shutdown` adapt a member to an orchestrator such as Kubernetes, and `backup`
//! adapts a backup.

mod backup;
mod cluster;
mod former_data;
mod memory;
mod passwords;
mod quorum_commit;
mod reconciler;
mod running_nodes;
mod shutdown;
mod start;

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

use anyhow::{Result, anyhow};
use tanist_admin::environment::Group;
use tanist_admin::output::print_stderr;
use tanist_text::{lossless, words};

use self::start::Companion;
use crate::roles::{self, Role};

/// Variables with more arguments; the second is that of Valkey's image.
const EXTRA_FLAGS: [&str; 2] = ["TANIST_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS"];

/// Runs the program in a container. `args` are those of the container.
pub(crate) fn main(args: &[OsString]) -> ExitCode {
    // Data and configuration may contain secrets.
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    run(args).unwrap_or_else(|error| {
        print_stderr(format_args!("tanist: {error:#}"));
        ExitCode::FAILURE
    })
}

fn run(args: &[OsString]) -> Result<ExitCode> {
    let mut args = command(args);
    for name in EXTRA_FLAGS {
        let flags = std::env::var_os(name).unwrap_or_default();
        let flags = words::split(flags.as_bytes()).map_err(|_| anyhow!("unbalanced quotes in {name}"))?;
        args.extend(flags.into_iter().map(OsString::from_vec));
    }
    let texts = |args: Vec<OsString>| args.iter().map(|a| lossless::text(a.as_bytes())).collect::<Vec<_>>();
    match roles::role(&args) {
        Some((Role::Server, args)) => {
            let mut args = texts(args);
            let group = group()?;
            start::require_same_kind(&group, &args[1..])?;
            start::require_password(&group, &args[1..])?;
            start::require_reconciler_access(&group, &args[1..])?;
            let (options, companions) = start::server(&group, &args[1..]);
            args.extend(options);
            let args = args.iter().map(|a| OsString::from_vec(lossless::bytes(a).into())).collect();
            Ok(tanist_server::main_with(args, || companions.into_iter().for_each(Companion::spawn)))
        }
        Some((Role::Sentinel, args)) => {
            let (args, companions) = start::sentinel(&group()?, texts(args))?;
            Ok(tanist_sentinel::main_with(args, || companions.into_iter().for_each(Companion::spawn)))
        }
        _ if backup::is_follower(&args) => backup::follow(args),
        _ => {
            // Returns only if the program cannot be started.
            let error = Command::new(&args[0]).args(&args[1..]).exec();
            Err(anyhow!("cannot run {}: {error}", args[0].display()))
        }
    }
}

/// Returns the group of this container, whose sentinels can be asked.
fn group() -> Result<Group> {
    let group = Group::from_env()?;
    group.use_tls()?;
    Ok(group)
}

/// Returns the program and its arguments.
fn command(args: &[OsString]) -> Vec<OsString> {
    let is_program =
        |first: &OsString| !first.as_bytes().starts_with(b"-") && !first.as_bytes().ends_with(b".conf");
    let server = (!args.first().is_some_and(is_program)).then(|| OsString::from("tanist-server"));
    server.into_iter().chain(args.iter().cloned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_and_configuration_files_start_a_server() {
        let command = |args: &[&str]| {
            let args: Vec<OsString> = args.iter().map(Into::into).collect();
            super::command(&args).join(std::ffi::OsStr::new(" ")).into_string().unwrap()
        };
        assert_eq!(command(&[]), "tanist-server");
        assert_eq!(command(&["--port", "1"]), "tanist-server --port 1");
        assert_eq!(command(&["/etc/x.conf"]), "tanist-server /etc/x.conf");
        assert_eq!(command(&["redis-sentinel", "x.conf"]), "redis-sentinel x.conf");
        assert_eq!(command(&["sh", "-c", "ls"]), "sh -c ls");
    }
}
