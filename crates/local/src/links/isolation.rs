//! Lets a command create network namespaces without root.
//!
//! The command starts again in a network of its own, in which it may change everything. The kernel removes that network
//! after the last process in it has ended, however it ended.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, Stdio};

/// Set for the command that runs inside.
const INSIDE: &str = "TANIST_ISOLATED";

/// `ip netns` keeps its files in /run. The loopback device of a new network is down.
const PREPARE: &str = "mount -t tmpfs tmpfs /run && ip link set lo up";

/// Creates and removes a namespace with a link.
const TRIAL: &str =
    "ip netns add trial && ip link add trial type veth peer name eth0 netns trial && ip netns delete trial";

/// Options of `unshare`: as root, and for other users.
const OPTIONS: [&[&str]; 2] = [&["--net", "--mount"], &["--net", "--mount", "--user", "--map-root-user"]];

/// Starts this program again, with the same arguments and process id, where [`super::Links`] can create network
/// namespaces. Returns `true` there, and `false` if this machine does not allow it. Must be called before the command does
/// anything else.
pub fn isolate() -> io::Result<bool> {
    if std::env::var_os(INSIDE).is_some() {
        return Ok(true);
    }
    let unshare = |options: &[&str], script: &str| {
        let mut command = Command::new("unshare");
        command.args(options).args(["sh", "-c", &format!("{PREPARE} && {script}")]);
        command
    };
    let is_possible = |options: &&&[&str]| {
        let mut trial = unshare(options, TRIAL);
        let trial = trial.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        trial.status().is_ok_and(|status| status.success())
    };
    let Some(options) = OPTIONS.iter().find(is_possible) else { return Ok(false) };
    let mut again = unshare(options, "exec \"$0\" \"$@\"");
    again.arg(std::env::current_exe()?).args(std::env::args_os().skip(1)).env(INSIDE, "1");
    Err(again.exec())
}
