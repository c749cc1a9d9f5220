"""Scales, replaces and restarts imitated pods of the chart while a client writes. No step may need an operator or lose a write."""

import contextlib
import os
import re
import shutil
import time

import pytest

from tests.lab.processes import TIMEOUT, certificate, output, run, wait
from tests.lab.site import PASSWORD, healthy
from tests.lab.writes import Client, Writer, writing

from .chart_tools import HELM
from .hosts import MARKS
from .pods import DOMAIN, HELD, Release, System, host_name

pytestmark = [*MARKS, pytest.mark.needs(HELM, "redis-cli", "openssl"), pytest.mark.site(password=PASSWORD)]
COMMON = {"auth.password": PASSWORD, "replica.drainSeconds": 2}
COUNT, SILENT_AFTER = "replica.replicaCount", "sentinel.silentAfterMilliseconds"
SENTINEL = f"{host_name(0)}:26379"
# Seconds in which a node that may found a group would have done so many times.
FOUNDING_TIME = 4
# Seconds in which a stopping pod that is not needed would have ended.
STOPPING_TIME = 5


class Operator:
    """Observes a release from outside."""

    def __init__(self, program, release, tls=()):
        self.program, self.release, self.tls = program, release, tls

    def redis(self, number, *words, port=6379):
        return output("redis-cli", "-h", host_name(number), "-p", port, *self.tls, *words, status=None, timeout=TIMEOUT).strip()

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
            return not self.release.values.get("quorumCommit") or members == [f"tanist_quorum_members:{3 if len(pods) == 4 else len(pods)}"]

        wait(f"a group of {len(pods)}", is_complete, interval=0.5)
        if len(pods) > 2:
            healthy(self.program, "--sentinel", SENTINEL)

    @contextlib.contextmanager
    def step(self, what):
        """Lets clients write until the release has settled after the block."""
        with writing(what, host_name(0), password=PASSWORD):
            time.sleep(0.5)
            yield
            self.release.settle()
            self.await_group()
            assert self.redis(self.primary(), "SET", "step", what) == "OK"

    def fail_over(self, number):
        run(self.program, "failover", "--sentinel", SENTINEL, "--to", f"{host_name(number)}:6379")

    def require_silent_after(self, expected):
        values = [self.view(number).get("silent-after-milliseconds") for number in sorted(self.release.pods)]
        assert values == expected, values

    def require_removals(self, state, numbers):
        """Waits until the log of the group has the nodes of these pods in this state."""

        def is_logged():
            status = self.redis(self.primary(), "TANIST", "STATUS")
            return all(re.search(rf"/{state}/\d+/address={re.escape(host_name(number))}:", status) for number in numbers)

        wait(f"the state {state} of the pods {numbers}", is_logged)

    def require_held(self, number: int) -> None:
        """Checks that the node of a stopping pod waits for another pod, and that its sentinel stays with it."""
        pod = self.release.pods[number]
        wait(f"the message of pod {number}", lambda: HELD in pod.log())
        time.sleep(STOPPING_TIME)
        running = [each["name"] for each, process in zip(pod.containers, pod.processes) if process.poll() is None]
        assert running == [each["name"] for each in pod.containers if each["name"] != "proxy"]

    def require_no_writes(self):
        time.sleep(FOUNDING_TIME)
        for number in self.release.pods:
            reply = self.redis(number, "SET", "key", "value")
            assert reply.startswith(("NOQUORUM", "READONLY", "MASTERDOWN")), f"pod {number}: {reply}"


@pytest.fixture
def install(site):
    """Returns a function that renders a release with these values, and returns it with its operator."""

    def install(values, secrets=None, tls=()):
        release = Release(System(site.directory, site.program), site.directory / "release", COMMON | values, secrets)
        site.callback(lambda: release.delete(release.pods, kill=True))
        return release, Operator(site.program, release, tls)

    return install


def test_new_group(install):
    release, operator = install({"quorumCommit": True})
    # For all that these two can see, the third has the data of a group.
    release.create([0, 1])
    operator.require_no_writes()
    release.settle()
    operator.await_group()
    operator.require_silent_after(["300"] * 3)
    with operator.step("from three to five pods"):
        release.render({COUNT: 5})
    operator.require_silent_after(["300"] * 5)
    operator.fail_over(4)
    with operator.step("from five to three pods, without that of the primary"):
        release.render({COUNT: 3})
    operator.require_removals("left", [3, 4])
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
    operator.require_removals("returned", [3, 4])
    # All nodes that the topology file lists lose their files.
    release.delete([3, 4], kill=True)
    release.delete([0, 1, 2], kill=True, with_volumes=True)
    for numbers in ([0, 1, 2], [3, 4]):
        release.create(numbers)
        operator.require_no_writes()


def test_small_group(install):
    release, operator = install({"quorumCommit": True, COUNT: 1})
    release.settle()
    wait("a group of one", lambda: operator.redis(0, "SET", "key", "value") == "OK")
    for before, count in ((1, 3), (3, 2), (2, 3)):
        with operator.step(f"from {before} to {count} pods"):
            release.render({COUNT: count})


def test_grown_group(install):
    """New pods join a group that is not converted yet, and must be able to take over from its primary."""
    release, operator = install({COUNT: 1})
    release.settle()
    wait("a group of one", lambda: operator.redis(0, "SET", "key", "value") == "OK")
    release.render({COUNT: 3, "quorumCommit": True})
    release.create([1, 2])
    for number in (1, 2):
        wait(f"the vote of pod {number}", lambda n=number: "voting\n1" in operator.redis(n, "TANIST", "STATUS"))
    release.settle()
    operator.await_group()
    assert operator.redis(operator.primary(), "GET", "key") == "value"


def test_existing_group(site, install):
    """The release has TLS, and at first no heartbeats."""
    file, key = certificate(site.directory / "tls.crt", "-addext", f"subjectAltName=DNS:*.{DOMAIN}")
    files = [file, key, authority := shutil.copy(file, site.directory / "ca.crt")]
    os.environ.update({f"TANIST_TLS_{name}_FILE": str(path) for name, path in zip(("CERT", "KEY", "CA"), files)})
    values = {SILENT_AFTER: 0, "tls.enabled": True, "tls.existingSecret": "certificates"}
    release, operator = install(values, {"certificates": files}, ["--tls", "--cacert", authority, "--cert", file, "--key", key])
    release.settle()
    operator.await_group()
    with operator.step("upgrade to the default values and five pods"):
        release.render({SILENT_AFTER: None, COUNT: 5})
    # A sentinel has stored the former value.
    operator.require_silent_after([None] * 3 + ["300"] * 2)
    with operator.step("from five to three pods"):
        release.render({COUNT: 3})
    with operator.step("require quorum commit, and turn on heartbeats"):
        release.render({"quorumCommit": True, SILENT_AFTER: 900})
    operator.require_silent_after(["900"] * 3)


def test_shrunk_group(install):
    """An upgrade removes two of five pods and changes the rest. Kubernetes stops three pods at once, before any has the new list."""
    release, operator = install({"quorumCommit": True, COUNT: 5})
    release.settle()
    operator.await_group()
    operator.fail_over(4)
    # The sentinel of pod 2 is past its delay when the node gets its signal, and that node is past its own when pod 4 does.
    release.pods[2].hook_delay, release.pods[4].hook_delay = 3, 8
    with operator.step("from five to three larger pods"):
        release.render({COUNT: 3, "replica.resources.limits.memory": "1Gi"})
        with release.deleting([2, 3, 4]):
            wait("the end of the last pod", lambda: release.pods[4].processes[0].poll() is not None)
            operator.require_held(2)
            assert operator.redis(operator.primary(), "SET", "pods", "3") == "OK"
            for number in (0, 1):
                release.pods[number].project(release)
        assert operator.redis(operator.primary(), "SET", "pods", "2") == "OK"


@pytest.mark.parametrize("primary", [1, 2])
def test_update_waits_for_the_first_pod(install, primary: int) -> None:
    """Kubernetes stops the last pod also while the first one is down."""
    release, operator = install({"quorumCommit": True})
    release.settle()
    operator.await_group()
    operator.fail_over(primary)
    release.delete([0], kill=True, with_volumes=primary == 1)
    with writing("an update while a pod is down", host_name(1), password=PASSWORD) as writer:
        release.render({"replica.podAnnotations.restart": "now"})
        with release.deleting([2]):
            operator.require_held(2)
            assert operator.redis(1, "SET", "pods", "held") == "OK"
            release.create([0])
        assert operator.redis(1, "SET", "pods", "2") == "OK"
        release.settle()
    assert not any(error.startswith("-NOQUORUM") for error in writer.errors), writer.errors
    operator.await_group()


def test_stopping_pod_never_waits_in_vain(install) -> None:
    """The pod ends when all others stop, and at its time limit."""
    release, operator = install({"quorumCommit": True})
    release.settle()
    operator.await_group()
    release.delete([0], kill=True)
    with release.deleting([2]):
        operator.require_held(2)
        # As after `helm uninstall`.
        release.delete([1])
    release.render({"replica.holdSeconds": 3})
    release.settle()
    operator.await_group()
    release.delete([2], kill=True)
    pod = release.pods[1]
    release.delete([1])
    assert HELD in pod.log() and pod.processes[0].returncode == 0, pod.log()


def test_node_whose_shutdown_fails_ends_itself(install) -> None:
    """A primary that cannot save its snapshot refuses to shut down. Kubernetes would kill it only after an hour."""
    release, operator = install({COUNT: 1, "replica.terminationGracePeriodSeconds": 4})
    release.settle()
    pod = release.pods[0]
    assert operator.redis(0, "CONFIG", "SET", "save", "3600 1") == "OK"
    (pod.volume / "dump.rdb").mkdir()
    release.delete([0])
    assert [process.returncode for process in pod.processes] == [1, 0, 0], pod.log()


@pytest.mark.parametrize("shards", [2, 3])
def test_update_of_a_cluster_waits_for_the_first_pod(tanist, install, shards: int) -> None:
    """The other node of its shard waits. With three shards, the shard has enough witnesses to spare any other pod."""
    release, operator = install({"cluster.enabled": True, "cluster.shards": shards, "quorumCommit": True, "replica.drainSeconds": 0})
    release.settle()
    status = ["--cluster", f"{host_name(1)}:6379"]
    wait("all shards", lambda: len(healthy(tanist, *status)) == shards, interval=0.5)
    ids = {number: operator.redis(number, "CLUSTER", "MYSHARDID") for number in release.pods}
    [mate] = [number for number in ids if number and ids[number] == ids[0]]
    other = max(number for number in ids if ids[number] != ids[0])
    release.delete([0], kill=True)
    writer = Writer(Client([(host_name(number), 6379) for number in release.pods], PASSWORD, timeout=3), lists=4)
    with writer.writing("an update while a pod is down"):
        if shards == 3:
            release.delete([other])
            release.create([other])
            release.await_ready()
        with release.deleting([mate]):
            operator.require_held(mate)
            writer.await_progress()
            release.create([0])
        writer.await_progress()
        release.settle()
    healthy(tanist, *status)


def test_log_off_and_on(install):
    """The volumes have append-only files from before a time without them, and all pods start with those at once."""
    release, operator = install({"quorumCommit": True})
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


def test_sharded(tanist, install):
    """A cluster, whose first upgrade changes quorum commit from `auto` to `yes`."""
    release, _ = install({"cluster.enabled": True, "cluster.shards": 2, "replica.drainSeconds": 0})
    writer = Writer(Client([(f"10.0.0.{number + 1}", 6379) for number in range(4)], PASSWORD))

    def settle(what, count, size):
        start = time.monotonic()
        release.settle()

        def has_shape():
            shards = healthy(tanist, "--cluster", f"{host_name(0)}:6379")
            slots = [sum(last - first + 1 for first, last in shard["slots"]) for shard in shards]
            assert all(shard["quorum"] for shard in shards), shards
            return [len(shard["nodes"]) for shard in shards] == [size] * count and min(slots) * count > 15000

        wait(f"{count} shards", has_shape, interval=0.5)
        writer.check()
        assert all(writer.write() for _ in range(200)), writer.errors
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
