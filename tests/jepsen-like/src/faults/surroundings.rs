//! The clock and the disk of each member, which faults change while it runs, and the program that it runs.

use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::{Context, Result, ensure};
use tanist_client::{items, text};
use tanist_local::group::{Layout, Member};
use tanist_local::within;
use tanist_topology::Kind;

/// Commands that a shell runs before it starts a member.
const BEGIN: &str = "set -e\ndir=$(pwd -P)\n";
/// Mounts a member's directory onto itself, so that it can become read-only for this member alone. The library that
/// changes its clock leaves files in /dev/shm. A node's lock file is always open, which a read-only disk forbids, so it is
/// mounted too.
const MOUNT: &str = r#"mount --bind "$dir" "$dir"
mount -t tmpfs tmpfs /dev/shm
cd "$dir"
lock=tanist-$(sed -n 's/^port //p' ./*.conf | head -n 1).lock
touch "$lock"
mount --bind "$lock" "$lock"
"#;
/// Lets a member announce its name instead of its address.
const ANNOUNCE: &str = r#"name=${dir##*/}
case $name in
node*) file=tanist.conf; line="replica-announce-ip $name" ;;
*) file=sentinel.conf; line="sentinel resolve-hostnames yes
sentinel announce-ip $name" ;;
esac
grep -q announce-ip "$file" || echo "$line" >> "$file"
"#;
/// Every second node runs the program `$0` instead of its own, and replicates asynchronously as the others do.
const MIX: &str = r#"case $dir in */node-*[02468]) shift; set -- "$0" server "$@" --quorum-commit no --replica-reads local;; esac
"#;
/// File in a member's directory with the difference between its clock and the real one.
const CLOCK: &str = "clock";
/// How long a member may take to read that file.
const CLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// What members need besides their program.
#[derive(Clone, Debug, Default)]
pub(super) struct Needs {
    /// A clock or a disk of their own.
    pub(super) mounts: bool,
    /// The library that changes the clock.
    pub(super) clock: Option<PathBuf>,
    /// Names instead of addresses.
    pub(super) names: bool,
    /// Every second node runs Tanist instead of the given program.
    pub(super) mixed: bool,
}

/// Returns the words before the program of each member; none if it needs no help.
pub(super) fn wrapper(needs: &Needs) -> Result<Vec<String>> {
    if !needs.mounts && !needs.names && !needs.mixed {
        return Ok(Vec::new());
    }
    // Timeouts are measured with another clock, which never jumps.
    let preload = needs.clock.as_ref().map_or(String::new(), |library| {
        format!(
            "env LD_PRELOAD={} FAKETIME_TIMESTAMP_FILE={CLOCK} FAKETIME_CACHE_DURATION=1 \
             FAKETIME_DONT_FAKE_MONOTONIC=1 ",
            library.display()
        )
    });
    let parts = [(needs.names, ANNOUNCE), (needs.mounts, MOUNT), (needs.mixed, MIX)];
    let parts: String = parts.iter().filter(|(is_needed, _)| *is_needed).map(|(_, part)| *part).collect();
    let script = format!("{BEGIN}{parts}exec {preload}\"$@\"");
    let own = std::env::current_exe()?.display().to_string();
    let unshare: &[&str] = if needs.mounts { &["unshare", "--mount"] } else { &[] };
    Ok(unshare.iter().chain(&["sh", "-c", &script, &own]).map(|word| (*word).to_owned()).collect())
}

/// Finds the library of `faketime`.
pub(super) fn clock_library() -> Option<PathBuf> {
    let of_architecture = fs::read_dir("/usr/lib").into_iter().flatten().flatten().map(|entry| entry.path());
    let dirs = of_architecture.chain(["/usr/lib", "/usr/lib64", "/usr/local/lib"].map(PathBuf::from));
    dirs.map(|dir| dir.join("faketime/libfaketimeMT.so.1")).find(|path| path.exists())
}

/// Sets the clock of a member, in seconds from the real time. Waits until a node uses it.
pub(super) fn set_clock(layout: &Layout, member: &Member, offset: i64) -> Result<()> {
    let path = layout.member_dir(member).join(CLOCK);
    let new = path.with_extension("new");
    fs::write(&new, format!("{offset:+}\n"))?;
    fs::rename(new, path)?;
    if member.kind == Kind::Sentinel {
        return Ok(());
    }
    within(CLOCK_TIMEOUT, &format!("the clock of {} has changed", member.label()), || {
        let mut client = layout.login_within(member, CLOCK_TIMEOUT)?;
        let reply = client.call(&["TIME"])?;
        let time: i64 = items(&reply).first().and_then(text).context("no time")?.parse()?;
        let now = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() as i64;
        Ok((time - now - offset).abs() <= 1)
    })
}

/// Makes the disk of a running member read-only, or writable again.
pub(super) fn set_writable(layout: &Layout, member: &Member, is_writable: bool) -> Result<()> {
    let process = member.running()?;
    let options = if is_writable { "remount,bind,rw" } else { "remount,bind,ro" };
    // The member may be writing a file.
    within(Duration::from_secs(5), &format!("the disk of {} is remounted", member.label()), || {
        let mut mount = Command::new("nsenter");
        mount.arg(format!("--target={}", process.pid)).args(["--mount", "mount", "-o", options]);
        let output = mount.arg(layout.member_dir(member)).output().context("cannot run nsenter")?;
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
        Ok(true)
    })
}
