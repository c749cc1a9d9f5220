#!/usr/bin/env python3
"""Runs real client libraries against a server.

    tests/compat/clients/run.py SERVER [--tanist TANIST] [--port PORT] [--only NAME] [--tls]

Installs the clients' packages, in the versions listed next to this file, into the target directory. Starts
SERVER for each program in a new directory and reports whether the program passed. Exits with 1 if one failed.
The cluster clients get three nodes. With TANIST (the command), it also tests a sentinel client with a group.
With --tls, redis-py, ioredis and redis-rs connect with TLS; the environment variable TLS_CA names the
certificate that they trust.
Needs python3 with venv, node with npm, and cargo; for --tls also openssl.
"""

import argparse
import os
import shutil
import subprocess
import sys
from pathlib import Path

from lab import TARGET
from lab.group import Group
from lab.processes import Machine, Member, wait

HERE = Path(__file__).resolve().parent
ROOM = TARGET / "compat-clients"
REDIS_RS = ROOM / "redis-rs/debug/redis-rs-client"
LIMIT = 120


def install():
    """Installs the packages where the programs find them, unless they are there already."""
    ROOM.mkdir(parents=True, exist_ok=True)
    build = ["cargo", "build", "--quiet", "--manifest-path", HERE / "redis_rs/Cargo.toml", "--target-dir", ROOM / "redis-rs"]
    subprocess.run(build, check=True)
    wanted = (HERE / "requirements.txt").read_text() + (HERE / "package.json").read_text()
    stamp = ROOM / "installed"
    if stamp.exists() and stamp.read_text() == wanted:
        return
    subprocess.run([sys.executable, "-m", "venv", ROOM / "venv"], check=True)
    subprocess.run([ROOM / "venv/bin/pip", "install", "--quiet", "-r", HERE / "requirements.txt"], check=True)
    shutil.copy(HERE / "package.json", ROOM)
    subprocess.run(["npm", "install", "--silent", "--no-audit", "--no-fund"], cwd=ROOM, check=True)
    stamp.write_text(wanted)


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
    python, node = str(ROOM / "venv/bin/python"), "node"
    yield "redis-py, RESP2", [python, HERE / "redis_py.py"], ["2"]
    yield "redis-py, RESP3", [python, HERE / "redis_py.py"], ["3"]
    yield "celery", [python, HERE / "celery_jobs.py"], []
    yield "ioredis", [node, ROOM / "ioredis.js"], []
    yield "node-redis, RESP2", [node, ROOM / "node_redis.js"], ["2"]
    yield "node-redis, RESP3", [node, ROOM / "node_redis.js"], ["3"]
    yield "bullmq", [node, ROOM / "bullmq.js"], []
    yield "redis-rs, RESP2", [REDIS_RS], ["2"]
    yield "redis-rs, RESP3", [REDIS_RS], ["3"]


def cluster_programs():
    """The same for the cluster clients."""
    for protocol in "23":
        yield f"redis-py, cluster, RESP{protocol}", [ROOM / "venv/bin/python", HERE / "redis_py_cluster.py"], [protocol]
        yield f"node-redis, cluster, RESP{protocol}", ["node", ROOM / "node_cluster.js"], ["node-redis", protocol]
        yield f"redis-rs, cluster, RESP{protocol}", [REDIS_RS, "cluster"], [protocol]
    yield "ioredis, cluster", ["node", ROOM / "node_cluster.js"], ["ioredis"]


def failover_programs():
    """The same for those that kill a primary."""
    yield "redis-py, cluster, failover", [ROOM / "venv/bin/python", HERE / "redis_py_failover.py"], []
    for library in ["ioredis", "node-redis"]:
        yield f"{library}, cluster, failover", ["node", ROOM / "node_failover.js"], [library]
    for kind in ["blocking", "async"]:
        yield f"redis-rs, cluster, failover, {kind}", [REDIS_RS, "failover"], [kind]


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
    with Machine() as machine:
        _, sentinels = Group(machine, tanist).start(2, 3)
        return result([REDIS_RS, "sentinel", sentinels[0].port, "mymaster"])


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
    # Node looks for packages next to the program.
    for script in HERE.glob("*.js"):
        shutil.copy(script, ROOM)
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
