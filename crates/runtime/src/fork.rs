//! Forks a process for debugging a script. It has a copy of the data and one client connection. Nothing else
//! in the server forks.
//!
//! Only the forking thread exists in the child, so locks held by other threads are never released there. The
//! child must take no locks except those of the allocator and the C library, which handle forks themselves.
//! It computes, uses its connection, and ends. It does not log, uses no file and no runtime, and ends without
//! running destructors or exit handlers.
//!
//! The child closes all inherited descriptors at once, so it keeps no other connection open. (An epoll
//! registration belongs to the open file, not to the descriptor: the parent removes the connection from its
//! epoll set before closing it.) The kernel kills the child together with the thread that forked it, so it
//! never outlives the server.
#![allow(unsafe_code)]

use rustix::process::{Pid, Signal, WaitOptions};
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};

/// Which process this is.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Side {
    /// The parent, with the child's process id.
    Parent(u32),
    /// The child. It must end with [`exit`].
    Child,
}

/// Forks. The child keeps only `connection` and the standard streams open. When the child ends, `ended` is
/// called in the parent, on a separate thread.
///
/// # Errors
/// If the system allows no further process.
///
/// # Safety
/// The child follows the rules in the module comment. In particular, it uses, opens and closes no other
/// descriptor: objects that it has inherited still have the numbers of the closed ones.
pub unsafe fn fork(connection: BorrowedFd<'_>, ended: impl FnOnce(u32) + Send + 'static) -> io::Result<Side> {
    let parent = rustix::process::getpid();
    // SAFETY: the caller guarantees that the child follows the rules in the module comment.
    let pid = unsafe { libc::fork() };
    match Pid::from_raw(pid.max(0)) {
        None if pid < 0 => Err(io::Error::last_os_error()),
        None => {
            // SAFETY: this is the child.
            unsafe { become_child(parent, connection.as_raw_fd()) };
            Ok(Side::Child)
        }
        Some(child) => {
            let number = pid.unsigned_abs();
            let wait = move || {
                // Fails only if a signal interrupts it; then wait again.
                while rustix::process::waitpid(Some(child), WaitOptions::empty())
                    .is_err_and(|error| error == rustix::io::Errno::INTR)
                {}
                ended(number);
            };
            if let Err(error) = std::thread::Builder::new().name("debugged".into()).spawn(wait) {
                tracing::warn!("Cannot wait for the debugging process {number} to end: {error}");
            }
            Ok(Side::Parent(number))
        }
    }
}

/// Ends the child.
pub fn exit(status: i32) -> ! {
    // SAFETY: ends the process at once, without exit handlers.
    unsafe { libc::_exit(status) }
}

/// # Safety
/// This process is a child of [`fork`].
unsafe fn become_child(parent: Pid, connection: i32) {
    // Printing a panic would take the lock of standard error, and unwinding would run destructors.
    std::panic::set_hook(Box::new(|_| exit(1)));
    // SAFETY: the closed descriptors belong to objects that this process never uses or drops, since it ends
    // with `exit`. SIGTERM and SIGINT are meant for the parent, so they are ignored.
    unsafe {
        libc::signal(libc::SIGTERM, libc::SIG_IGN);
        libc::signal(libc::SIGINT, libc::SIG_IGN);
        let connection = connection.unsigned_abs();
        if connection > 3 {
            libc::syscall(libc::SYS_close_range, 3, connection - 1, 0);
        }
        libc::syscall(libc::SYS_close_range, connection + 1, libc::c_uint::MAX, 0);
    }
    let result = rustix::process::set_parent_process_death_signal(Some(Signal::KILL));
    // The parent may have ended before this call.
    if result.is_err() || rustix::process::getppid() != Some(parent) {
        exit(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::os::fd::AsFd;
    use std::os::unix::net::UnixStream;
    use std::sync::mpsc;

    #[test]
    fn child_keeps_only_its_connection_open() {
        let (mut client, mut connection) = UnixStream::pair().unwrap();
        let (mut other, inherited) = UnixStream::pair().unwrap();
        let (ended, child_ended) = mpsc::channel();
        // SAFETY: the child uses only its connection, and ends with `exit`.
        let side = unsafe { fork(connection.as_fd(), move |pid| ended.send(pid).unwrap()) }.unwrap();
        let Side::Parent(pid) = side else {
            // Runs until it receives a byte.
            let mut byte = [0];
            let answer: &[u8] = match connection.read(&mut byte) {
                Ok(1) => b"done",
                _ => b"",
            };
            let _ = connection.write_all(answer);
            exit(0);
        };
        drop((connection, inherited));
        // The child has inherited this socket but closed it.
        assert_eq!(other.read(&mut [0]).unwrap(), 0);
        assert!(child_ended.try_recv().is_err(), "the child still runs");
        client.write_all(b"x").unwrap();
        let mut answer = String::new();
        client.read_to_string(&mut answer).unwrap();
        assert_eq!(answer, "done");
        assert_eq!(child_ended.recv().unwrap(), pid);
    }
}
