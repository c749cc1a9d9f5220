"""The servers of a scenario, and what can happen to their disks."""

import os
import pathlib
import shutil
import tempfile

import pytest

from tests.lab.processes import run, wait
from tests.lab.site import PORT, Site

from .checks import write

SNAPSHOTS = ("appendonly no", "save 3600 1")


class Scenario(Site):
    """Its groups have no quorum commit unless a test turns it on. `findings` says where the checks have found the keys."""

    lines = ("dir data", *Site.lines, "appendonly yes", "appendfsync always")
    timeouts = {"down-after-milliseconds": 3000, "failover-timeout": 5000}
    has_hosts = True

    def __enter__(self):
        self.findings = []
        return self

    def verify(self):
        super().verify()
        print("; ".join(self.findings))
        assert self.findings, "the scenario has checked no keys"

    def node(self, *lines, command=None, **options):
        return super().node(*["quorum-commit no"] * (not command), *lines, command=command, **options)

    def redis(self, *lines, host=None):
        return self.node(*SNAPSHOTS, *lines, command=["redis-server"], host=host)

    def sentinel(self, primary, **options):
        # Its file is then not among those in `data`, as for a node.
        return super().sentinel(primary, "dir data", **options)

    def sentinels(self, nodes, *count, **options):
        """Also waits until a group without Redis has stored its id."""
        sentinels = super().sentinels(nodes, *count, **options)
        if "command" not in options and all("tanist_version" in node.info() for node in nodes):
            wait("a sealed group id", lambda: all(node.field("tanist_group_sealed") != "0" for node in nodes))
            group_id = nodes[0].info().get("tanist_group_id", "")
            wait("the stored group id", lambda: all(group_id in sentinel.config.read_text() for sentinel in sentinels))
        return sentinels

    def group(self, *lines, label="early", **options):
        """Also returns keys that all nodes have."""
        nodes, sentinels = super().group(*lines, **options)
        return nodes, sentinels, write(nodes[0], label, nodes)


MARKS = [pytest.mark.site(kind=Scenario), pytest.mark.needs("nft", "setpriv", "redis-server", "redis-sentinel")]


def backup_of(node):
    """Saves a snapshot. Returns the path of a copy."""
    node.insist("SAVE")
    return shutil.copy(node.data / "dump.rdb", tempfile.mkdtemp(dir=node.site.directory))


def restore(node, backup, *options, status=0):
    """Stops the node, and runs `tanist restore`. Returns its output."""
    if node.is_running():
        node.shut_down()
    return run(node.site.program, "restore", backup, "--config", node.config, *options, status=status, cwd=node.directory)


class DiskImage:
    """The files of a quiet node. Hard links preserve their creation times, as a snapshot of a disk does."""

    def __init__(self, node):
        self.node, self.links = node, pathlib.Path(tempfile.mkdtemp(dir=node.site.directory))
        wait(f"an image of {node}", self.take)

    def take(self):
        """Returns whether the files have remained unchanged while they were linked."""
        try:
            shutil.rmtree(self.links)
            self.contents = self.read()
            shutil.copytree(self.node.data, self.links, copy_function=os.link)
            return self.contents == self.read()
        except (FileNotFoundError, shutil.Error):
            self.links.mkdir(exist_ok=True)
            return False

    def read(self):
        return {path: path.read_bytes() for path in (self.node.config, *self.node.data.rglob("*")) if path.is_file()}

    def put_back(self):
        self.node.wipe()
        shutil.copytree(self.links, self.node.data, copy_function=os.link, dirs_exist_ok=True)
        for path, content in self.contents.items():
            path.write_bytes(content)


def known_replica(node):
    return f"sentinel known-replica mymaster {node.host} {PORT}"


def known_sentinels(sentinel):
    """Returns the lines of a sentinel's file that list the sentinels."""
    return [line for line in sentinel.config.read_text().splitlines() if "known-sentinel" in line or " myid " in line]
