"""Starts servers and other programs on this host, and waits for them."""

import os
import pathlib
import random
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

from .resp import Link, readable

# Runs a program with a network, mounts and processes of its own.
UNSHARE = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"]
# The exit status of a test that cannot run on this machine, as in Automake.
SKIPPED = 77
# Set in the network namespace of `isolate_network`.
ISOLATED = "TANIST_TEST_HAS_ONLY_LOOPBACK"


def skip(reason):
    """Ends a test that cannot run on this machine. The reason is the last line of its output."""
    print(" ".join(reason.split()), flush=True)
    sys.exit(SKIPPED)


def isolate_network():
    """Runs this program again in a network namespace that has only loopback, also without root. Returns there."""
    if os.environ.get(ISOLATED):
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        return
    unshare = ["unshare", "--net"] if os.geteuid() == 0 else ["unshare", "--net", "--map-root-user"]
    trial = subprocess.run([*unshare, "true"], capture_output=True, text=True)
    if trial.returncode != 0:
        skip(f"needs a network namespace ({trial.stderr.strip()})")
    sys.stdout.flush()
    os.execvpe("unshare", [*unshare, sys.executable, *sys.argv], {**os.environ, ISOLATED: "1"})


def wait(what, condition, timeout=300, interval=0.1):
    """Waits until the condition is true. Times are in seconds."""
    deadline = time.monotonic() + timeout
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(interval)


def start(command, log, **options):
    """Starts a program with these options of `Popen`, and appends its output to the file `log`. Returns the process."""
    program, *words = map(str, command)
    program = os.path.abspath(program) if "/" in program else program
    with open(log, "a") as file:
        return subprocess.Popen([program, *words], stdin=subprocess.DEVNULL, stdout=file, stderr=file, **options)


class Machine:
    """A temporary directory in `parent`, and processes. Both end with `with Machine() as machine`, also on SIGTERM."""

    def __init__(self, parent=None):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="tanist-lab-", dir=parent))
        self.processes = []
        # Below the ports of outgoing connections, so that none is taken before its server starts.
        self.ports = iter(range(random.randrange(10000, 16000), 17000))

    def __enter__(self):
        signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()
        shutil.rmtree(self.directory)

    def free_port(self):
        for port in self.ports:
            with socket.socket() as trial:
                try:
                    trial.bind(("127.0.0.1", port))
                except OSError:
                    continue
                return port
        raise OSError("no port is free")

    def start(self, directory, command, environment=None):
        """Starts a program in a directory, where its output is the file `log`. Returns the process."""
        directory.mkdir(exist_ok=True)
        process = start(command, directory / "log", cwd=directory, env=environment)
        self.processes.append(process)
        return process


class Member:
    """A node or a sentinel in a new directory. `command` gets a configuration file with these lines."""

    def __init__(self, machine, command, *lines, port=None, metrics_port=None, snapshot=None, environment=None):
        self.machine, self.command, self.environment = machine, command, environment
        self.port, self.metrics_port, self.password = port or machine.free_port(), metrics_port, ""
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix=f"{self.port}-", dir=machine.directory))
        own = [f"port {self.port}", "bind 127.0.0.1", *([f"metrics-port {metrics_port}"] if metrics_port else [])]
        (self.directory / "member.conf").write_text("".join(f"{line}\n" for line in [*own, *lines]))
        if snapshot:
            shutil.copyfile(snapshot, self.directory / "dump.rdb")
        self.start()

    def start(self):
        self.process = self.machine.start(self.directory, [*self.command, self.directory / "member.conf"], self.environment)

    def is_running(self):
        return self.process.poll() is None

    def await_start(self, may_fail=False):
        """Waits until the member replies. With `may_fail`, it may also end instead."""
        wait(f"the start of {self.command[0]}", lambda: not self.is_running() or self.call("PING") == "PONG", 90, 0.025)
        assert may_fail or self.is_running(), f"{self.command[0]} has ended: {self.log()[-3000:]}"

    def kill(self):
        self.process.kill()
        self.process.wait()

    def log(self):
        return (self.directory / "log").read_text(errors="replace")

    def connect(self, timeout=20):
        link = Link(self.port, timeout)
        if self.password:
            link.ask("AUTH", self.password)
        return link

    def call(self, *words):
        """Sends a command on a new connection. Returns the reply as text; empty if the connection fails."""
        try:
            link = self.connect(timeout=60)
            with link.sock:
                return readable(link.call(*words))
        except (ConnectionError, EOFError):
            return ""
