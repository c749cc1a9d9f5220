//! Starts a following backup again when an orchestrator has changed the files with its passwords or its certificate.
//!
//! The command reads them only once, so it could no longer log in after the members have dropped the former ones.

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::Duration;

use anyhow::{Context, Result};
use rustix::process::{Signal, getpid, kill_process};
use tanist_admin::environment::Group;
use tanist_admin::output::print_stderr;
use tanist_client::as_member;
use tanist_runtime::tls;
use tanist_topology::TlsFiles;

use super::passwords::require_accepted;

/// Pause between two reads of the files.
const INTERVAL: Duration = Duration::from_secs(1);

/// Returns whether a program and its arguments are `tanist backup --follow`.
pub(super) fn is_follower(args: &[OsString]) -> bool {
    matches!(args, [program, command, options @ ..]
        if Path::new(program).ends_with("tanist") && command == "backup" && options.contains(&"--follow".into()))
}

/// Runs that command until a signal or a failure.
pub(super) fn follow(args: Vec<OsString>) -> Result<ExitCode> {
    static IS_OUTDATED: AtomicBool = AtomicBool::new(false);
    let at_start = secrets(&Group::from_env()?);
    thread::spawn(move || {
        let is_renewed = |group: Group| secrets(&group) != at_start && require_usable(&group).is_ok();
        while !Group::from_env().is_ok_and(is_renewed) {
            sleep(INTERVAL);
        }
        print_stderr("starting again with the new password or certificate");
        IS_OUTDATED.store(true, Ordering::Relaxed);
        // The first process of a container ignores a signal until it has a handler.
        while kill_process(getpid(), Signal::TERM).is_ok() {
            sleep(INTERVAL);
        }
    });
    let status = crate::cli::run(args);
    if !IS_OUTDATED.load(Ordering::Relaxed) {
        return Ok(status);
    }
    // Returns only if the program cannot be started.
    let error = Command::new(std::env::current_exe()?).args(std::env::args_os().skip(1)).exec();
    Err(error).context("cannot start the backup again")
}

/// Returns the passwords, and the contents of the files for TLS.
fn secrets(group: &Group) -> Vec<Option<Vec<u8>>> {
    let passwords =
        [&group.password, &group.sentinel_password].map(|one| one.clone().map(String::into_bytes));
    let files = group
        .tls
        .iter()
        .flat_map(|TlsFiles { certificate, key, authority, .. }| [certificate, key, authority]);
    passwords.into_iter().chain(files.map(|path| std::fs::read(path).ok())).collect()
}

/// Fails while a new process would fail: the files for TLS are half written, or a member refuses a password.
fn require_usable(group: &Group) -> Result<()> {
    group.tls.iter().try_for_each(|files| tls::client(&as_member(files)).map(drop))?;
    if let Some(password) = &group.password {
        require_accepted(group.all_nodes()?, password)?;
    }
    let sentinels = group.topology.sentinels.clone();
    group.sentinel_password.as_ref().map_or(Ok(()), |password| require_accepted(sentinels, password))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_backup_with_follow_is_started_again() {
        let is_follower = |line: &str| is_follower(&Vec::from_iter(line.split(' ').map(OsString::from)));
        assert!(
            is_follower("tanist backup --to a --follow") && is_follower("/usr/bin/tanist backup --follow")
        );
        assert!(!is_follower("tanist backup --to a") && !is_follower("other backup --follow"));
    }
}
