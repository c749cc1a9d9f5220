//! Finds the processes that belong to a group.
//!
//! `cluster.json` has the processes that were started last. In a copied directory these belong to the original, and
//! manually started members are missing. So a process is a member if its working directory is the member's directory:
//! the kernel tracks that directory when it is renamed, and a copy is a different one.

use std::cell::LazyCell;
use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::path::{Path, PathBuf};

use super::layout::{Layout, Member};
use crate::process::Identity;

/// The kernel's tables of TCP sockets. Reading them takes milliseconds, so they are read once, and only if needed.
pub(super) type SocketTables = LazyCell<[String; 2]>;

/// The tables as they are when they are first used.
pub(super) fn socket_tables() -> SocketTables {
    LazyCell::new(|| {
        ["/proc/net/tcp", "/proc/net/tcp6"].map(|table| fs::read_to_string(table).unwrap_or_default())
    })
}

/// Returns the process of a member: the recorded one, or one that was started manually.
pub(super) fn process_of(layout: &Layout, member: &Member, tables: &SocketTables) -> Option<Identity> {
    let recorded = member.process.filter(|p| !p.alive() || is_member(layout, member, p.pid));
    if recorded.is_some_and(|p| p.alive()) {
        return recorded;
    }
    started_manually(layout, member, tables).or(recorded)
}

/// Whether the recorded `tanist up` supervises this group: it keeps the directory open, or is the parent of a member.
pub(super) fn supervises(layout: &Layout, up: &Identity) -> bool {
    let Ok(open) = fs::read_dir(format!("/proc/{}/fd", up.pid)) else { return true };
    open.flatten().any(|fd| fs::read_link(fd.path()).is_ok_and(|path| path == layout.dir))
        || layout.members.iter().any(|m| m.process.and_then(|p| parent(p.pid)) == Some(up.pid))
}

/// Returns the directory of the group whose member listens on this port, if any.
pub(crate) fn group_at(port: u16) -> Option<PathBuf> {
    let listening = sockets(port, &socket_tables());
    let pid = pids().find(|pid| listens(*pid, &listening))?;
    let dir = fs::read_link(format!("/proc/{pid}/cwd")).ok()?;
    dir.parent().filter(|dir| Layout::exists(dir)).map(Path::to_owned)
}

fn is_member(layout: &Layout, member: &Member, pid: i32) -> bool {
    let dir = fs::read_link(format!("/proc/{pid}/cwd"));
    if dir.as_ref().is_ok_and(|dir| same_dir(dir, &layout.member_dir(member))) {
        return true;
    }
    if dir.is_ok_and(|dir| dir.parent().is_some_and(Layout::exists)) {
        return false;
    }
    // `CONFIG SET dir` has changed its directory, or it belongs to another user. Then it is a member unless its
    // arguments name another group.
    let conf = layout.conf(member);
    let end = Path::new(&member.label()).join(conf.file_name().unwrap_or_default());
    arguments(pid).iter().all(|arg| !Path::new(arg).ends_with(&end) || same_dir(Path::new(arg), &conf))
}

fn same_dir(one: &Path, other: &Path) -> bool {
    one == other || fs::canonicalize(other).is_ok_and(|other| one == other)
}

/// Finds a process that runs in the member's directory, was started with its configuration and listens on its port.
/// This excludes editors and shells in that directory.
fn started_manually(layout: &Layout, member: &Member, tables: &SocketTables) -> Option<Identity> {
    let port = layout.listen_port(member);
    let listening = sockets(port, tables);
    if listening.is_empty() {
        return None;
    }
    let dir = layout.member_dir(member);
    let conf = layout.conf(member);
    let port = format!(":{port}");
    let is_server = |pid| {
        let named = |arg: &std::ffi::OsString| {
            // The process title replaces the arguments with the address.
            Path::new(arg).file_name() == conf.file_name() || ends_with(arg, port.as_bytes())
        };
        arguments(pid).iter().any(named)
    };
    let works_there = |pid: &i32| {
        fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|cwd| same_dir(&cwd, &dir)) && is_server(*pid)
    };
    pids().filter(works_there).find(|pid| listens(*pid, &listening)).and_then(Identity::of)
}

fn ends_with(arg: &OsStr, end: &[u8]) -> bool {
    arg.as_bytes().split(|b| *b == b' ').any(|word| word.ends_with(end))
}

fn pids() -> impl Iterator<Item = i32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

fn arguments(pid: i32) -> Vec<std::ffi::OsString> {
    let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    line.split(|b| *b == 0).map(|arg| std::ffi::OsString::from_vec(arg.to_vec())).collect()
}

fn parent(pid: i32) -> Option<i32> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat[stat.rfind(')')? + 1..].split_ascii_whitespace().nth(1)?.parse().ok()
}

/// Returns the sockets that listen on this port, as they appear in `/proc/<pid>/fd`.
fn sockets(port: u16, tables: &SocketTables) -> Vec<PathBuf> {
    const LISTENS: &str = "0A";
    let end = format!(":{port:04X}");
    let socket = |line: &str| {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        let found = fields.get(1)?.ends_with(&end) && *fields.get(3)? == LISTENS;
        found.then(|| fields.get(9).map(|inode| format!("socket:[{inode}]").into()))?
    };
    tables.iter().flat_map(|table| table.lines()).filter_map(socket).collect()
}

fn listens(pid: i32, sockets: &[PathBuf]) -> bool {
    let open = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten();
    open.filter_map(|fd| fs::read_link(fd.path()).ok()).any(|file| sockets.contains(&file))
}
