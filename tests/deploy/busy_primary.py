#!/usr/bin/env python3
"""Counts the failovers of a group whose primary is busy, but not lost. There must be none.

Usage: busy_primary.py PROGRAM [CASE...] [OPTION...]    # PROGRAM is `tanist`; needs root, openssl and nft

The sentinels have the timeouts of the package, and a client writes all the time. Everything runs in a network of its own.
"""

import argparse
import concurrent.futures
import contextlib
import os
import resource
import socket
import ssl
import subprocess
import sys
import threading
import time

from lab import ROOT
from lab.group import Group
from lab.processes import UNSHARE, Machine, wait

CONNECTIONS = 2000
# Percent of all packets, and for how many seconds.
LOSS, LOSS_TIME = 5, 60
# `TIME` stands still during a script.
SCRIPT = "local stop = os.clock() + 3 while os.clock() < stop do end"


class Trial:
    """Three nodes and three sentinels. The nodes also accept TLS."""

    def __init__(self, machine, options):
        self.machine, self.options = machine, options
        key = machine.directory / "key.pem"
        create = "openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=node".split()
        subprocess.run([*create, "-keyout", key, "-out", key], check=True, capture_output=True)
        self.tls_port = machine.free_port()
        tls = f"tls-port {self.tls_port}", f"tls-cert-file {key}", f"tls-key-file {key}", "tls-auth-clients no"
        self.group = Group(machine, options.program, timeout=600)
        self.primary = self.group.node("enable-debug-command yes", *tls)
        self.replicas = [self.group.node(primary=self.primary) for _ in range(2)]
        packaged = (ROOT / "deploy/sentinel.conf").read_text().splitlines()
        timeouts = [line for line in packaged if line.startswith("sentinel ") and "-milliseconds " in line]
        assert any("silent-after" in line for line in timeouts), timeouts
        monitor = f"sentinel monitor mymaster 127.0.0.1 {self.primary.port} 2"
        self.sentinels = [self.group.add("sentinel", monitor, *timeouts) for _ in range(3)]
        self.group.wait("the sentinels", lambda: all("slaves=2,sentinels=3" in s.call("INFO") for s in self.sentinels))

    def count(self, event):
        return sum(sentinel.log().count(event) for sentinel in self.sentinels)

    def fill(self):
        """Creates the keys once, in steps that are too short to matter."""
        script = "for i = ARGV[1], ARGV[1] + 9999 do redis.call('SET', 'key:' .. i, i) end"
        link = self.primary.connect(timeout=600)
        for first in range(int(self.primary.call("DBSIZE")) // 10000 * 10000, self.options.keys, 10000):
            link.call("EVAL", script, 0, first)
            link.call("WAIT", 2, 10000)

    def script(self):
        self.primary.call("EVAL", SCRIPT, 0)

    def keys(self):
        self.fill()
        with contextlib.closing(self.primary.connect(timeout=600).sock) as sock:
            sock.sendall(b"KEYS *\r\nQUIT\r\n")
            size = sum(len(part) for part in iter(lambda: sock.recv(1 << 20), b""))
        assert size > 10 * self.options.keys, size

    def resync(self):
        self.fill()
        replica = self.replicas[0]
        replica.kill()
        replica.start()
        self.group.wait("the full resync", lambda: "master_link_status:up" in replica.call("INFO", "replication"))

    def rewrite(self):
        self.fill()
        assert self.primary.call("CONFIG", "SET", "appendonly", "yes") == "OK"
        wait("the rewrite", lambda: "rewrite of the append-only file is complete" in self.primary.log(), 600, 0.5)
        self.primary.call("CONFIG", "SET", "appendonly", "no")

    def connections(self):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        plain = [socket.create_connection(("127.0.0.1", self.tls_port)) for _ in range(CONNECTIONS)]
        links = [context.wrap_socket(sock, do_handshake_on_connect=False) for sock in plain]
        # All handshakes begin before the first one continues.
        for link in links:
            link.setblocking(False)
            with contextlib.suppress(ssl.SSLWantReadError):
                link.do_handshake()

        def ping(link):
            link.settimeout(60)
            with link:
                link.do_handshake()
                link.sendall(b"PING\r\n")
                return link.recv(100)

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            assert set(pool.map(ping, links)) == {b"+PONG\r\n"}

    def packet_loss(self):
        chain = f"type filter hook input priority 0; numgen random mod 100 < {LOSS} drop;"
        subprocess.run(["nft", f"add table ip loss; add chain ip loss input {{ {chain} }}"], check=True)
        time.sleep(LOSS_TIME)
        subprocess.run(["nft", "delete table ip loss"], check=True)

    def saturation(self):
        """One busy process for each core."""
        commands = [["sh", "-c", self.options.load, "load", str(core)] for core in os.sched_getaffinity(0)]
        loops = [self.machine.start(self.machine.directory / "loops", command) for command in commands]
        time.sleep(60 * self.options.minutes)
        for process in loops:
            assert process.poll() is None, "the load has ended early"
            process.kill()

    def write_until(self, is_over):
        link = self.primary.connect(timeout=600)
        with contextlib.suppress(ConnectionError, EOFError):
            while not is_over.wait(0.01):
                link.call("INCR", "writes")


CASES = ["script", "connections", "packet_loss", "saturation", "keys", "resync", "rewrite"]


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("cases", nargs="*", metavar="case", help=", ".join(CASES))
    parser.add_argument("--minutes", type=float, default=30, help="duration of the saturation")
    parser.add_argument("--load", default="while :; do :; done", help="shell command that keeps the core $1 busy")
    parser.add_argument("--keys", type=int, default=10_000_000, help="number of keys in the last three cases")
    options = parser.parse_args()
    if unknown := set(options.cases) - set(CASES):
        parser.error(f"no such case: {', '.join(unknown)}")
    if os.getpid() != 1:
        os.execvp(UNSHARE[0], [*UNSHARE, sys.executable, *sys.argv])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with Machine() as machine:
        trial, is_over = Trial(machine, options), threading.Event()
        threading.Thread(target=trial.write_until, args=[is_over], daemon=True).start()
        for case in options.cases or CASES:
            began, before = time.monotonic(), trial.count("+sdown master")
            getattr(trial, case)()
            suspicions, failovers = trial.count("+sdown master") - before, trial.count("+promoted-slave")
            print(f"{case}: {failovers} failovers and {suspicions} times +sdown in {time.monotonic() - began:.0f} s", flush=True)
            if failovers:
                sys.exit("\n".join(sentinel.log()[-3000:] for sentinel in trial.sentinels))
        is_over.set()


if __name__ == "__main__":
    main()
