#!/usr/bin/env python3
"""Runs real client libraries against a server.

    tests/compat/clients/run.py SERVER [--tanist TANIST] [--port PORT] [--only NAME] [--tls]

Installs the clients' packages, in the versions listed next to this file, into the cache (see lab/cache.py). Starts
SERVER for each program in a new directory and reports whether the program passed. Exits with 1 if one failed.
The cluster clients get three nodes. With TANIST (the command), it also tests a sentinel client with a group.
With --tls, redis-py, ioredis and redis-rs connect with TLS; the environment variable TLS_CA names the
certificate that they trust.
Needs python3 with venv, node with npm, and cargo; for --tls also openssl. The test has a network of its own.
"""

import argparse
import functools
import os
import shutil
import subprocess
import sys
from pathlib import Path

from lab.cache import cached, virtual_environment
from lab.group import Group
from lab.processes import Machine, Member, isolate_network, wait

HERE = Path(__file__).resolve().parent
LIMIT = 120


def from_copies(name, files, *command):
    """Returns a cached directory with copies of these files, in which the command has run."""

    def fill(directory):
        for file in files:
            copy = directory / file.relative_to(HERE)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, copy)
        subprocess.run(command, cwd=directory, check=True)

    return cached(name, [command, sorted((file.name, file.read_text()) for file in files)], fill)


@functools.cache
def install():
    """Installs the clients. Returns the paths of Python, of the directory with the scripts for Node, and of the Rust client."""
    # Node looks for packages next to the script.
    npm = ["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"]
    scripts = from_copies("npm", [*HERE.glob("package*.json"), *HERE.glob("*.js")], *npm)
    build = ["cargo", "build", "--quiet", "--locked", "--manifest-path", "redis_rs/Cargo.toml", "--target-dir", "target"]
    rust = from_copies("redis-rs", [*HERE.glob("redis_rs/Cargo.*"), *HERE.glob("redis_rs/src/*.rs")], *build)
    return virtual_environment(HERE / "requirements.txt") / "bin/python", scripts, rust / "target/debug/redis-rs-client"


def certificate(folder):
    """Creates an authority and a certificate for this host. Returns the server's directives for them."""
    authority, authority_key, cert, key = [Path(folder) / name for name in ("ca.crt", "ca.key", "tls.crt", "tls.key")]
    host = ["-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost", "-addext", "basicConstraints=CA:FALSE"]
    for name, file, file_key, more in [
        ("authority", authority, authority_key, []),
        ("server", cert, key, [*host, "-CA", authority, "-CAkey", authority_key]),
    ]:
        command = ["openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048", "-subj", f"/CN={name}", *more]
        subprocess.run([*command, "-keyout", file_key, "-out", file], check=True, stderr=subprocess.DEVNULL)
    os.environ["TLS_CA"] = str(authority)
    return ["tls-auth-clients no", f"tls-cert-file {cert}", f"tls-key-file {key}", f"tls-ca-cert-file {authority}"]


def programs():
    """Returns the name and command of each program. All take the port; those that support both protocols also
    the protocol version."""
    python, scripts, redis_rs = install()
    yield "redis-py, RESP2", [python, HERE / "redis_py.py"], ["2"]
    yield "redis-py, RESP3", [python, HERE / "redis_py.py"], ["3"]
    yield "celery", [python, HERE / "celery_jobs.py"], []
    yield "ioredis", ["node", scripts / "ioredis.js"], []
    yield "node-redis, RESP2", ["node", scripts / "node_redis.js"], ["2"]
    yield "node-redis, RESP3", ["node", scripts / "node_redis.js"], ["3"]
    yield "bullmq", ["node", scripts / "bullmq.js"], []
    yield "redis-rs, RESP2", [redis_rs], ["2"]
    yield "redis-rs, RESP3", [redis_rs], ["3"]


def cluster_programs():
    """The same for the cluster clients."""
    python, scripts, redis_rs = install()
    for protocol in "23":
        yield f"redis-py, cluster, RESP{protocol}", [python, HERE / "redis_py_cluster.py"], [protocol]
        yield f"node-redis, cluster, RESP{protocol}", ["node", scripts / "node_cluster.js"], ["node-redis", protocol]
        yield f"redis-rs, cluster, RESP{protocol}", [redis_rs, "cluster"], [protocol]
    yield "ioredis, cluster", ["node", scripts / "node_cluster.js"], ["ioredis"]


def failover_programs():
    """The same for those that kill a primary."""
    python, scripts, redis_rs = install()
    yield "redis-py, cluster, failover", [python, HERE / "redis_py_failover.py"], []
    for library in ["ioredis", "node-redis"]:
        yield f"{library}, cluster, failover", ["node", scripts / "node_failover.js"], [library]
    for kind in ["blocking", "async"]:
        yield f"redis-rs, cluster, failover, {kind}", [redis_rs, "failover"], [kind]


def result(command):
    """Returns whether a program succeeded, and its output."""
    try:
        done = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=LIMIT)
        return done.returncode == 0, done.stdout
    except subprocess.TimeoutExpired as late:
        return False, f"not done after {LIMIT} s\n{late.stdout or ''}"


def report(name, good, text):
    print(f"{'PASS' if good else 'FAIL'} {name}")
    if not good:
        print("    " + "\n    ".join(text.strip().splitlines()[-25:]))
    return good


def with_sentinels(tanist):
    """Starts a group with a primary, a replica and three sentinels, and a client that only gets the
    sentinels' addresses."""
    *_, redis_rs = install()
    with Machine() as machine:
        _, sentinels = Group(machine, tanist).start(2, 3)
        return result([redis_rs, "sentinel", sentinels[0].port, "mymaster"])


def start_cluster(machine, server, count, *lines):
    """Starts a cluster whose first three nodes have the slots."""
    buses = [machine.free_port() for _ in range(count)]
    nodes = [Member(machine, [server], "cluster-enabled yes", f"cluster-port {bus}", *lines) for bus in buses]
    for node in nodes:
        node.await_start()
        node.call("CLUSTER", "MEET", "127.0.0.1", nodes[0].port, buses[0])
    for node, slots in zip(nodes, [(0, 5000), (5001, 11000), (11001, 16383)], strict=False):
        node.call("CLUSTER", "ADDSLOTSRANGE", *slots)
    parts = ["cluster_state:ok", f"cluster_known_nodes:{count}"]
    wait("the cluster", lambda: all(part in node.call("CLUSTER", "INFO") for node in nodes for part in parts), 30)
    return nodes


def with_cluster(server, command, rest):
    """Starts a cluster of three nodes, and a client that gets the port of one."""
    with Machine() as machine:
        return result([*command, start_cluster(machine, server, 3)[0].port, *rest])


def with_failover(server, command, rest):
    """The same with a replica for that node, and quorum commit. The client also gets the id of its process."""
    with Machine() as machine:
        primary, *_, replica = start_cluster(machine, server, 4, "quorum-commit yes", "repl-diskless-sync-delay 0")
        replica.call("CLUSTER", "REPLICATE", primary.call("CLUSTER", "MYID"))
        parts = ["tanist_quorum_in_sync:2", "tanist_quorum_witnesses_connected:3"]
        wait("the witnesses", lambda: all(part in primary.call("INFO", "replication") for part in parts), 30)
        return result([*command, primary.port, primary.process.pid, *rest])


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("server", help="the server program")
    parser.add_argument("--tanist", help="the tanist command, to start a group")
    parser.add_argument("--port", type=int, default=21800)
    parser.add_argument("--tls", action="store_true", help="connect with TLS, if the program can")
    parser.add_argument("--only", default="", help="run only programs whose name contains this")
    args = parser.parse_args()
    install()
    isolate_network()
    failed = 0
    for name, command, rest in programs():
        if args.only not in name or args.tls and not name.startswith(("redis-py", "ioredis", "redis-rs")):
            continue
        with Machine() as machine:
            port, lines = args.port, ['save ""']
            if args.tls:
                port += 20
                lines += [f"tls-port {port}", *certificate(machine.directory)]
            server = Member(machine, [args.server], *lines, port=args.port)
            server.await_start()
            good, text = result([*command, port, *rest])
            if not server.is_running():
                good, text = False, text + f"\nthe server ended with {server.process.returncode}"
        failed += not report(name, good, text)
    for run, listed in [(with_cluster, cluster_programs()), (with_failover, failover_programs())]:
        for name, command, rest in listed:
            if args.only in name and not args.tls:
                failed += not report(name, *run(args.server, command, rest))
    if args.tanist and args.only in "redis-rs, sentinels":
        failed += not report("redis-rs, sentinels", *with_sentinels(args.tanist))
    sys.exit(1 if failed else 0)


main()
