"""Gives a test a network with only loopback, and mounts and processes of its own. All of them end with the test."""

import ctypes
import os
import pathlib
import signal
import subprocess
import sys

import pytest

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNS, CLONE_NEWUSER, CLONE_NEWPID, CLONE_NEWNET = 0x20000, 0x10000000, 0x20000000, 0x40000000
PR_SET_PDEATHSIG = 1
_is_isolated = False


def fork():
    """Like `os.fork`, but the child ends with its parent."""
    sys.stdout.flush()
    if not (child := os.fork()):
        LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
    return child


def continue_in_child():
    """Returns in a child. The calling process collects orphans, and exits with the status of that child."""
    if child := fork():
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        while (ended := os.wait())[0] != child:
            pass
        os._exit(os.waitstatus_to_exitcode(ended[1]) & 0xFF)


def isolate():
    """Returns in a process with new namespaces, in which another user appears as root. Skips the test if that is impossible."""
    global _is_isolated
    user, group = os.geteuid(), os.getegid()
    if LIBC.unshare(CLONE_NEWNS | CLONE_NEWPID | CLONE_NEWNET | (CLONE_NEWUSER if user else 0)):
        pytest.skip(f"needs namespaces ({os.strerror(ctypes.get_errno())})")
    if user:
        for name, text in [("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1")]:
            pathlib.Path("/proc/self", name).write_text(text)
    # The first child is the init process of the namespace, and the second one continues with the test.
    continue_in_child()
    continue_in_child()
    setup = "mount --make-rprivate / && mount -t proc proc /proc && ip link set lo up"
    result = subprocess.run(setup, shell=True, capture_output=True, text=True)
    if result.returncode:
        pytest.skip(f"needs namespaces ({result.stderr.strip()})")
    _is_isolated = True


def enter_network(file):
    """Continues in the network namespace that is open as this file."""
    assert LIBC.setns(file.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())


def require_isolation():
    """Guards code that would harm the machine outside the namespaces."""
    assert _is_isolated, "this needs the namespaces of a test"
