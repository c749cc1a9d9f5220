//! Reports chosen system calls of a child process, which can be answered instead of executed.
//!
//! This works for every program, statically linked ones too, and without root: the kernel's seccomp filter of the child
//! sends the calls to a file descriptor of ours (seccomp_unotify(2), Linux 5.19).
//!
//! `unsafe`: neither std nor rustix has these system calls.

#![allow(unsafe_code)]

use std::io::{self, Error};
use std::mem::{offset_of, zeroed};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd};
use std::process::{Child, Command};
use std::thread;

use libc::{c_int, c_long, c_ulong, sock_filter, sock_fprog};

/// The filtered system calls of a process and its children.
#[derive(Debug)]
pub(super) struct Calls(OwnedFd);

/// A system call that waits for its answer.
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    id: u64,
    /// The calling thread.
    pub(super) thread: u32,
    /// Such as [`libc::SYS_fsync`].
    pub(super) number: c_long,
    pub(super) args: [u64; 6],
}

/// What happens to a system call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    /// The kernel executes it.
    Execute,
    /// It returns 0 and does nothing.
    Succeed,
    /// It fails with this `errno` and does nothing.
    Fail(c_int),
}

/// Starts a program whose calls of `numbers` are reported. They wait until they are answered.
pub(super) fn spawn(mut command: Command, numbers: &[c_long]) -> io::Result<(Child, Calls)> {
    let filter = filter(numbers);
    // The filter remains for the rest of the thread's life, and its child inherits it.
    let spawned = thread::spawn(move || {
        let calls = install(&filter)?;
        Ok((command.spawn()?, calls))
    });
    spawned.join().map_err(|_| Error::other("the thread that starts the program panicked"))?
}

/// Returns a program that reports the calls of `numbers` and allows all others.
fn filter(numbers: &[c_long]) -> Vec<sock_filter> {
    let statement = |code: u32, jt: usize, k: u32| sock_filter { code: code as u16, jt: jt as u8, jf: 0, k };
    let mut program = vec![statement(
        libc::BPF_LD | libc::BPF_W | libc::BPF_ABS,
        0,
        offset_of!(libc::seccomp_data, nr) as u32,
    )];
    // Each comparison jumps to the last statement, over those that follow it and the one that allows the call.
    for (i, number) in numbers.iter().enumerate() {
        let jump = numbers.len() - i;
        program.push(statement(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, jump, *number as u32));
    }
    program.push(statement(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ALLOW));
    program.push(statement(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_USER_NOTIF));
    program
}

/// Installs the filter for the current thread and its future children.
fn install(filter: &[sock_filter]) -> io::Result<Calls> {
    let program = sock_fprog { len: filter.len() as u16, filter: filter.as_ptr().cast_mut() };
    let flags = libc::SECCOMP_FILTER_FLAG_NEW_LISTENER | libc::SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV;
    let (one, zero): (c_ulong, c_ulong) = (1, 0);
    // SAFETY: prctl takes five integers here. The kernel copies the program, which lives until the call returns.
    let fd = unsafe {
        if libc::prctl(libc::PR_SET_NO_NEW_PRIVS, one, zero, zero, zero) != 0 {
            return Err(Error::last_os_error());
        }
        libc::syscall(libc::SYS_seccomp, libc::SECCOMP_SET_MODE_FILTER, flags, &raw const program)
    };
    if fd < 0 {
        return Err(Error::last_os_error());
    }
    // SAFETY: the kernel has just created this descriptor for us.
    Ok(Calls(unsafe { OwnedFd::from_raw_fd(fd as c_int) }))
}

impl Calls {
    /// Waits for the next call. Returns `None` when the process and all its children have ended.
    pub(super) fn next(&self) -> io::Result<Option<Call>> {
        loop {
            let mut poll = libc::pollfd { fd: self.0.as_raw_fd(), events: libc::POLLIN, revents: 0 };
            // SAFETY: one valid `pollfd`.
            if unsafe { libc::poll(&raw mut poll, 1, -1) } < 0 {
                retry_if_interrupted()?;
                continue;
            }
            if poll.revents & libc::POLLIN == 0 {
                return Ok(None);
            }
            // SAFETY: the structure consists of integers, and the kernel wants it zeroed.
            let mut call: libc::seccomp_notif = unsafe { zeroed() };
            // SAFETY: the request fills the structure, whose size is part of the request's number.
            if unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_RECV, &raw mut call) } < 0 {
                retry_if_interrupted()?;
                continue;
            }
            let (number, args) = (c_long::from(call.data.nr), call.data.args);
            return Ok(Some(Call { id: call.id, thread: call.pid, number, args }));
        }
    }

    /// Answers a call. Does nothing if its process has ended.
    pub(super) fn answer(&self, call: &Call, answer: Answer) {
        let (error, flags) = match answer {
            Answer::Execute => (0, libc::SECCOMP_USER_NOTIF_FLAG_CONTINUE as u32),
            Answer::Succeed => (0, 0),
            Answer::Fail(errno) => (-errno, 0),
        };
        let mut response = libc::seccomp_notif_resp { id: call.id, val: 0, error, flags };
        // SAFETY: the request reads the structure, whose size is part of the request's number.
        unsafe { libc::ioctl(self.0.as_raw_fd(), libc::SECCOMP_IOCTL_NOTIF_SEND, &raw mut response) };
    }
}

/// Returns the last error, unless a signal came or the calling process was killed before we saw its call.
fn retry_if_interrupted() -> io::Result<()> {
    let error = Error::last_os_error();
    match error.raw_os_error() {
        Some(libc::EINTR | libc::ENOENT) => Ok(()),
        _ => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `sync -d FILE` calls `fdatasync`.
    fn sync_file(answer: Answer) -> (u32, bool) {
        let mut command = Command::new("sync");
        command.arg("-d").arg(std::env::current_exe().unwrap()).stderr(std::process::Stdio::null());
        let (mut child, calls) = spawn(command, &[libc::SYS_fsync, libc::SYS_fdatasync]).unwrap();
        let mut count = 0;
        let waiter = thread::spawn(move || child.wait().unwrap().success());
        while let Some(call) = calls.next().unwrap() {
            assert_eq!(call.number, libc::SYS_fdatasync);
            calls.answer(&call, answer);
            count += 1;
        }
        (count, waiter.join().unwrap())
    }

    #[test]
    fn system_calls_of_a_child_are_answered() {
        assert_eq!(sync_file(Answer::Succeed), (1, true));
        assert_eq!(sync_file(Answer::Execute), (1, true));
        assert_eq!(sync_file(Answer::Fail(libc::EIO)), (1, false));
    }
}
