"""Runs programs, and waits for conditions. Times are in seconds."""

import os
import subprocess
import time

TIMEOUT = 120


def poll(condition, timeout, interval=0.1):
    """Calls a function until its result is true, or until the timeout. Returns the last result."""
    deadline = time.monotonic() + timeout
    while not (result := condition()) and time.monotonic() < deadline:
        time.sleep(interval)
    return result


def wait(what, condition, timeout=TIMEOUT, interval=0.1):
    """Like `poll`, but fails after the timeout."""
    if not (result := poll(condition, timeout, interval)):
        raise AssertionError(f"timed out waiting for {what}")
    return result


def run(*command, status=0, stderr=subprocess.STDOUT, timeout=600, input="", **options):
    """Runs a program, and returns its output. It must end with this status, unless that is `None`."""
    command = list(map(str, command))
    result = subprocess.run(command, input=input, stdout=subprocess.PIPE, stderr=stderr, text=True, timeout=timeout, **options)
    if status not in (None, result.returncode):
        raise AssertionError(f"{' '.join(command)}\nhas the status {result.returncode}:\n{result.stdout[-5000:]}{result.stderr or ''}")
    return result.stdout


def output(*command, **options):
    """Like `run`, but returns only the standard output."""
    return run(*command, stderr=subprocess.PIPE, **options)


def start(command, log, **options):
    """Starts a program with these options of `Popen`, and appends its output to the file `log`. Returns the process."""
    program, *words = map(str, command)
    program = os.path.abspath(program) if "/" in program else program
    with open(log, "a") as file:
        return subprocess.Popen([program, *words], stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options)


def certificate(path, *options):
    """Creates a certificate with these options of `openssl req`. Returns its path and that of its key."""
    key = path.with_suffix(".key")
    run("openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048", "-subj", f"/CN={path.stem}", *options, "-keyout", key, "-out", path)
    return path, key
