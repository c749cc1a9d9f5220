#!/usr/bin/env python3
"""Scales, replaces and restarts the pods of the Helm chart while clients write. No step may need an operator or lose a write.

Usage: chart_pods.py PROGRAM [SCENARIO]...    # PROGRAM is `tanist`

The pods are imitated (see pods.py). Needs redis-cli, openssl, and what chart.py and hosts.py need.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
import types

from chart_tools import require_tools
from hosts import TIMEOUT, isolate
from lab import TARGET, watch
from lab.cluster import Client
from lab.processes import wait
from pods import DOMAIN, Release, System, host_name

PASSWORD = "secret"
COMMON = {"auth.password": PASSWORD, "replica.drainSeconds": 2}
COUNT, SILENT_AFTER = "replica.replicaCount", "sentinel.silentAfterMilliseconds"
SENTINEL = f"{host_name(0)}:26379"
# Seconds in which a node that may found a group would have done so many times.
FOUNDING_TIME = 4


class Operator:
    """Observes a release from outside."""

    def __init__(self, program, release, tls=()):
        self.program, self.release, self.tls = program, release, tls

    def redis(self, number, *words, port=6379):
        command = ["redis-cli", "-h", host_name(number), "-p", str(port), *self.tls, *words]
        environment = {**os.environ, "REDISCLI_AUTH": PASSWORD}
        return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=TIMEOUT).stdout.strip()

    def view(self, number):
        """Returns what the sentinel of a pod reports about the group."""
        words = self.redis(number, "SENTINEL", "MASTER", "mymaster", port=26379).split("\n")
        return dict(zip(words[::2], words[1::2]))

    def primary(self):
        return int(self.view(0)["ip"].split(".")[0].removeprefix("tanist-"))

    def await_group(self):
        """Waits until all sentinels and quorum commit count exactly the pods, and a group of three or more is healthy."""
        pods = self.release.pods
        others = str(len(pods) - 1)

        def is_complete():
            counts = [view.get(name) for view in map(self.view, pods) for name in ("num-slaves", "num-other-sentinels")]
            if counts != [others] * len(counts):
                return False
            members = [line for line in self.redis(self.primary(), "INFO", "replication").split() if "quorum_members" in line]
            return not self.release.values.get("quorumCommit") or members == [f"tanist_quorum_members:{len(pods)}"]

        wait(f"a group of {len(pods)}", is_complete, TIMEOUT, interval=0.5)
        if len(pods) > 2:
            watch.status(self.program, SENTINEL, PASSWORD)

    @contextlib.contextmanager
    def step(self, what):
        """Lets clients write until the release has settled after the block."""
        with watch.writing(self.program, SENTINEL, PASSWORD, what):
            time.sleep(0.5)
            yield
            self.release.settle()
            self.await_group()
            assert self.redis(self.primary(), "SET", "step", what) == "OK"

    def require_silent_after(self, value):
        values = [self.view(number).get("silent-after-milliseconds") for number in self.release.pods]
        assert values == [value] * len(values), values

    def require_no_writes(self):
        time.sleep(FOUNDING_TIME)
        for number in self.release.pods:
            reply = self.redis(number, "SET", "key", "value")
            assert reply.startswith(("NOQUORUM", "READONLY", "MASTERDOWN")), f"pod {number}: {reply}"


def new_group(program, system, directory):
    release = Release(system, directory, COMMON | {"quorumCommit": True})
    operator = Operator(program, release)
    # For all that these two can see, the third has the data of a group.
    release.create([0, 1])
    operator.require_no_writes()
    release.settle()
    operator.await_group()
    operator.require_silent_after("300")
    with operator.step("from three to five pods"):
        release.render({COUNT: 5})
    operator.require_silent_after("300")
    failover = [program, "failover", "--sentinel", SENTINEL, "--to", f"{host_name(4)}:6379"]
    subprocess.run(failover, env={**os.environ, "REDISCLI_AUTH": PASSWORD}, check=True, capture_output=True)
    with operator.step("from five to three pods, without that of the primary"):
        release.render({COUNT: 3})
    with operator.step("replace the pod of the primary and its volume"):
        release.delete([operator.primary()], with_volumes=True)
    with operator.step("lose the first pod and its volume"):
        release.delete([0], kill=True, with_volumes=True)
    with operator.step("restart all pods"):
        release.delete(release.pods)
    with operator.step("kill all pods"):
        release.delete(release.pods, kill=True)
    with operator.step("to five pods again, with their old volumes"):
        release.render({COUNT: 5})
    # All nodes that the topology file lists lose their files.
    release.delete([3, 4], kill=True)
    release.delete([0, 1, 2], kill=True, with_volumes=True)
    for numbers in ([0, 1, 2], [3, 4]):
        release.create(numbers)
        operator.require_no_writes()
    return release


def small_group(program, system, directory):
    release = Release(system, directory, COMMON | {"quorumCommit": True, COUNT: 1})
    operator = Operator(program, release)
    release.settle()
    wait("a group of one", lambda: operator.redis(0, "SET", "key", "value") == "OK", TIMEOUT)
    for before, count in ((1, 3), (3, 2), (2, 3)):
        with operator.step(f"from {before} to {count} pods"):
            release.render({COUNT: count})
    return release


def grown_group(program, system, directory):
    """New pods join a group that is not converted yet, and must be able to take over from its primary."""
    release = Release(system, directory, COMMON | {COUNT: 1})
    operator = Operator(program, release)
    release.settle()
    wait("a group of one", lambda: operator.redis(0, "SET", "key", "value") == "OK", TIMEOUT)
    release.render({COUNT: 3, "quorumCommit": True})
    release.create([1, 2])
    for number in (1, 2):
        wait(f"the vote of pod {number}", lambda n=number: "voting\n1" in operator.redis(n, "TANIST", "STATUS"), TIMEOUT)
    release.settle()
    operator.await_group()
    assert operator.redis(operator.primary(), "GET", "key") == "value"
    return release


def existing_group(program, system, directory):
    """The release has TLS, and at first neither heartbeats nor quorum commit."""
    certificate, key, authority = files = [directory.parent / name for name in ("tls.crt", "tls.key", "ca.crt")]
    create = "openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -subj /CN=tanist -addext".split()
    subprocess.run([*create, f"subjectAltName=DNS:*.{DOMAIN}", "-keyout", key, "-out", certificate], check=True, capture_output=True)
    shutil.copy(certificate, authority)
    variables = {f"TANIST_TLS_{name}_FILE": str(path) for name, path in zip(("CERT", "KEY", "CA"), files)}
    os.environ.update(variables)
    values = {SILENT_AFTER: 0, "tls.enabled": True, "tls.existingSecret": "certificates"}
    release = Release(system, directory, COMMON | values, {"certificates": files})
    operator = Operator(program, release, ["--tls", "--cacert", authority, "--cert", certificate, "--key", key])
    release.settle()
    operator.await_group()
    with operator.step("upgrade to the default values and five pods"):
        release.render({SILENT_AFTER: None, COUNT: 5})
    operator.require_silent_after(None)
    with operator.step("from five to three pods, without quorum commit"):
        release.render({COUNT: 3})
    with operator.step("turn on quorum commit and heartbeats"):
        release.render({"quorumCommit": True, SILENT_AFTER: 900})
    operator.require_silent_after("900")
    for name in variables:
        del os.environ[name]
    return release


def shrunk_group(program, system, directory):
    """An upgrade removes two of five pods and changes the rest. Kubernetes stops three pods at once, before any has the new list."""
    release = Release(system, directory, COMMON | {"quorumCommit": True, COUNT: 5})
    operator = Operator(program, release)
    release.settle()
    operator.await_group()
    failover = [program, "failover", "--sentinel", SENTINEL, "--to", f"{host_name(4)}:6379"]
    subprocess.run(failover, env={**os.environ, "REDISCLI_AUTH": PASSWORD}, check=True, capture_output=True)
    with operator.step("from five to three larger pods"):
        release.render({COUNT: 3, "replica.resources.limits.memory": "1Gi"})
        release.delete([2, 3, 4])
        assert operator.redis(operator.primary(), "SET", "pods", "2") == "OK"
    return release


def log_off_and_on(program, system, directory):
    """The volumes have append-only files from before a time without them, and all pods start with those at once."""
    release = Release(system, directory, COMMON | {"quorumCommit": True})
    operator = Operator(program, release)
    release.settle()
    operator.await_group()
    assert operator.redis(operator.primary(), "SET", "step", "the first") == "OK"
    with operator.step("turn the append-only file off"):
        release.render({"commonConfiguration": "appendonly no"})
    release.delete(release.pods)
    release.render({"commonConfiguration": "maxclients 500"})
    release.settle()
    operator.await_group()
    assert operator.redis(operator.primary(), "GET", "step") == "turn the append-only file off"
    return release


def sharded(program, system, directory):
    """A cluster, which gets quorum commit in its first upgrade."""
    release = Release(system, directory, COMMON | {"cluster.enabled": True, "cluster.shards": 2, "replica.drainSeconds": 0})
    nodes = [types.SimpleNamespace(host=f"10.0.0.{number + 1}") for number in range(4)]
    client, keys = Client(nodes), []

    def settle(what, count, size):
        start = time.monotonic()
        release.settle()

        def has_shape():
            shards = watch.shards(program, f"{host_name(0)}:6379", PASSWORD)
            slots = [sum(last - first + 1 for first, last in shard["slots"]) for shard in shards]
            assert all(bool(shard["quorum"]) == bool(release.values.get("quorumCommit")) for shard in shards), shards
            return [len(shard["nodes"]) for shard in shards] == [size] * count and min(slots) * count > 15000

        wait(f"{count} shards", has_shape, TIMEOUT, interval=0.5)
        client.links.clear()
        assert [client.call("GET", key) for key in keys] == keys, what
        keys.extend(new := [f"{what} {number}" for number in range(200)])
        assert [client.call("SET", key, key) for key in new] == ["OK"] * len(new)
        print(f"{what}: {time.monotonic() - start:.0f} s", flush=True)

    settle("create a cluster", 2, 2)
    release.render({"cluster.shards": 3, "quorumCommit": True})
    settle("from two to three shards", 3, 2)
    release.delete([0], kill=True, with_volumes=True)
    settle("lose the first pod and its volume", 3, 2)
    release.delete(release.pods, kill=True)
    settle("kill all pods", 3, 2)
    release.render({"cluster.shards": 2})
    settle("from three to two shards", 2, 2)
    release.render({"cluster.replicas": 2})
    settle("a second replica in each shard, on the old volumes", 2, 3)
    return release


def main():
    require_tools()
    program = pathlib.Path(sys.argv[1]).resolve()
    isolate()
    functions = (new_group, small_group, grown_group, existing_group, shrunk_group, log_off_and_on, sharded)
    scenarios = {scenario.__name__: scenario for scenario in functions}
    names = sys.argv[2:] or list(scenarios)
    directory = pathlib.Path(tempfile.mkdtemp(prefix="pods-", dir=TARGET))
    print(f"after a failure, the logs and volumes stay in {directory}", flush=True)
    system = System(directory, program)
    for name in names:
        release = scenarios[name](program, system, directory / name)
        release.delete(release.pods, kill=True)
    subprocess.run(["umount", "--lazy", system.root], check=True)
    shutil.rmtree(directory)
    print(f"{len(names)} passed, 0 failed")


main()
