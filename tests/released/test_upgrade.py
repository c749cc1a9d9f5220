"""Upgrades one host at a time from the previous release as in docs/operate/upgrades.md, with quorum commit and a client.

After the first host, a primary of each version crashes. No acknowledged write, value or user may be lost, and each group
keeps its id.
"""

import itertools
import pathlib
import time

import pytest

from tests.lab.members import Server
from tests.lab.processes import TIMEOUT, wait
from tests.lab.site import PASSWORD
from tests.lab.writes import Writer

from .contents import require
from .deployments import ClusterDeployment, GroupDeployment, installed, primary_of
from .sessions import Proxy

# Seconds between a healthy group and its next fault. A node that has just restarted lacks the messages before its start, so
# it cannot resume a subscriber until that subscriber has a later checkpoint.
BACKLOG_DELAY = 1
# Crashes after which a node of the intended version must have been elected.
MAX_ATTEMPTS = 20


class Upgrade:
    """The upgrade of a running deployment from the program `old` to `new`."""

    def __init__(self, deployment, old, new):
        self.deployment, self.old, self.new = deployment, old, new
        deployment.await_health(deployment.hosts[0])
        self.shards, self.writer = deployment.shards(), Writer(deployment.new_client(), lists=4)
        # The users of each shard after the last change.
        self.users = None

    def run(self):
        self.check_members(self.old)
        ids = self.sealed_ids()
        self.deployment.fill()
        before = self.agreed_digests()
        with self.writer.writing("upgrade"):
            self.upgrade_hosts()
        self.check_members(self.new)
        require("ids of the shards", self.sealed_ids(), ids)
        self.writer.check()
        # The replicas must have these writes too.
        self.agreed_digests()
        self.writer.delete_keys()
        require("digests of the data", self.agreed_digests(), before)
        self.deployment.check_contents()

    def upgrade_hosts(self):
        first, *others = self.deployment.hosts
        self.settle(first)
        self.upgrade_host(first)
        self.crash_both_versions(first)
        for host in others:
            self.upgrade_host(host)

    def upgrade_host(self, host):
        self.deployment.step_down(host)
        for member in host:
            require("exit status after SIGTERM", member.stop(), 0)
            member.command = [self.new, *member.command[1:]]
            member.start()
        self.settle(host)

    def crash_both_versions(self, host):
        """Kills an old primary, and then a new one, which only an old node can replace. Only `host` is upgraded."""
        upgraded = host[-1]
        [shard] = [shard for shard in self.shards if upgraded in shard]
        for program in (self.old, self.new):
            candidates = [node for node in shard if installed(node) == program]
            if not any(map(Server.is_primary, candidates)):
                self.deployment.promote(candidates[0])
                self.settle(host)
            primary = primary_of(candidates)
            primary.kill()
            # Writes resume only after a failover, because the node stays down until then.
            self.writer.await_progress()
            primary.start()
            self.settle(host)

    def settle(self, host):
        """Waits until `host` reports a healthy deployment and clients can write. Then checks the users, and adds one."""
        self.deployment.await_health(host)
        self.writer.await_progress()
        users = self.agreed("ACL", "LIST")
        assert self.users in (None, users), f"the users have changed from {self.users} to {users}"
        for shard in self.shards:
            reply = primary_of(shard).call("ACL", "SETUSER", f"user-{len(users[0])}", "on", ">password", "~app:*", "+@read")
            require("ACL SETUSER", reply, "OK")
        self.users = self.agreed("ACL", "LIST")

    def check_members(self, program):
        """Checks that each process runs `program`, and that each shard has quorum commit, with witnesses if it needs them."""
        for host in self.deployment.hosts:
            for member in host:
                executable = pathlib.Path(f"/proc/{member.process.pid}/exe")
                assert executable.samefile(program), f"a {member.command[1]} runs {executable.readlink()}, not {program}"

        def has_all_voters(shard):
            info = primary_of(shard).info()
            has_witnesses = info.get("tanist_quorum_witnesses") == "3"
            return info.get("tanist_quorum_members") == str(len(shard)) and (len(shard) > 2 or has_witnesses)

        wait("all members and witnesses of quorum commit", lambda: all(map(has_all_voters, self.shards)))

    def sealed_ids(self):
        """Checks that the nodes of each shard get one sealed id, and that no two shards have the same. Returns the ids."""

        def ids(shard):
            return {info["tanist_group_id"] if info.get("tanist_group_sealed") == "1" else None for info in map(Server.info, shard)}

        wait("a sealed id on each node", lambda: all(None not in ids(shard) for shard in self.shards))
        found = [ids(shard) for shard in self.shards]
        require("number of ids in each shard", [len(of_shard) for of_shard in found], [1] * len(found))
        require("number of different ids", len(set.union(*found)), len(found))
        return found

    def agreed_digests(self):
        return self.agreed("DEBUG", "DIGEST")

    def agreed(self, *words):
        """Waits until the nodes of each shard give the same reply, which is not an error. Returns it for each shard."""
        replies = {}

        def is_agreed(index, shard):
            first, *others = (node.call(*words) for node in shard)
            replies[index] = first
            return first and first[0] != "-" and all(reply == first for reply in others)

        wait(f"equal replies to {' '.join(words)}", lambda: all(is_agreed(*one) for one in enumerate(self.shards)))
        return list(replies.values())


class ProxiedUpgrade(Upgrade):
    """The upgrade of a group of three behind a proxy of each version, with a switchover and a crash from each version to each.

    The clients never reconnect, and must get every reply exactly once.
    """

    def __init__(self, site, deployment, old, new):
        super().__init__(deployment, old, new)
        self.versions = {old: "old", new: "new"}
        self.proxies = [Proxy(site, program, deployment.sentinels, name) for program, name in self.versions.items()]
        # The kind of each failover so far, with the programs of the primary before and after it.
        self.failovers = set()

    def upgrade_hosts(self):
        first, second, third = self.deployment.hosts
        kinds = (self.switch_over, self.crash)
        with self.proxies[0], self.proxies[1]:
            self.settle(first)
            # Two nodes have the program `majority`, so a failover can stay within that version.
            for host, majority, minority in [(first, self.old, self.new), (second, self.new, self.old)]:
                self.upgrade_host(host)
                for kind, route in itertools.product(kinds, [(majority, majority), (majority, minority), (minority, majority)]):
                    self.fail_over_between(kind, *route)
            self.upgrade_host(third)
        require("failovers", self.failovers, set(itertools.product(kinds, self.versions, self.versions)))

    def fail_over_between(self, kind, origin, target):
        """Repeats a failover from a primary with the program `origin` until a node with the program `target` is elected."""
        for _ in range(MAX_ATTEMPTS):
            if installed(primary_of(self.deployment.nodes)) != origin:
                self.fail_over(self.switch_over, origin)
            if self.fail_over(kind, target) == target:
                return
        raise AssertionError(f"no node of the {self.versions[target]} version was elected in {MAX_ATTEMPTS} failovers")

    def fail_over(self, kind, program):
        """Causes a failover with the method `kind`, preferably to a node with `program`. Returns the new primary's program."""
        nodes = self.deployment.nodes
        primary, resumed = primary_of(nodes), [proxy.resumed() for proxy in self.proxies]
        successor = next(node for node in nodes if node is not primary and installed(node) == program)
        print(f"{kind.__name__}: {self.versions[installed(primary)]} to", end=" ", flush=True)
        kind(primary, successor)
        for proxy, before in zip(self.proxies, resumed):
            proxy.await_resumption(before)
        self.settle(self.deployment.hosts[0])
        elected = primary_of(nodes)
        assert elected is not primary, "the primary has not changed"
        print(self.versions[installed(elected)], flush=True)
        self.failovers.add((kind, installed(primary), installed(elected)))
        return installed(elected)

    def switch_over(self, _, successor):
        self.deployment.promote(successor)

    def crash(self, primary, successor):
        self.deployment.prefer(successor)
        primary.kill()
        self.writer.await_progress()
        primary.start()

    def settle(self, host):
        super().settle(host)
        time.sleep(BACKLOG_DELAY)
        for proxy in self.proxies:
            proxy.await_progress()


@pytest.fixture(autouse=True)
def begin_with_previous_release(site, previous, tanist):
    assert not previous.samefile(tanist), "the processes of one file cannot be distinguished; use a copy"
    site.program = previous


@pytest.mark.parametrize("size", [3, 2])
def test_group(site, previous, tanist, size):
    Upgrade(GroupDeployment(site, size), previous, tanist).run()


@pytest.mark.site(has_hosts=True, password=PASSWORD, lines=("io-threads 1",))
def test_cluster(site, previous, tanist):
    """A new proxy starts before the upgrade, still serves the cluster afterwards, and then hides a crash."""
    upgrade = Upgrade(ClusterDeployment(site), previous, tanist)
    proxy = site.proxy(upgrade.shards[0], kind="cluster", program=tanist)
    upgrade.run()
    link = proxy.connect(TIMEOUT)
    require("increments", [link.call("INCR", f"{{{tag}}}proxied") for tag in "abc"], [b"1"] * 3)
    primary_of(upgrade.shards[0]).kill()
    require("increments after a crash", [link.call("INCR", f"{{{tag}}}proxied") for tag in "abc"], [b"2"] * 3)


def test_group_behind_proxies(site, previous, tanist):
    ProxiedUpgrade(site, GroupDeployment(site, 3), previous, tanist).run()
