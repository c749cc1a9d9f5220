"""Records the stored files and the public names of a new release. It uses the same ports as `test_open.py`."""

import pathlib
import re

from tests.lab import ROOT
from tests.lab.processes import TIMEOUT, wait
from tests.lab.resp import Link, call, info_fields
from tests.lab.site import Site

from . import archive, contents
from .local import check_archive, running, with_bus
from .names import documented, public_names

GROUP_PORTS, SENTINEL_PORTS, CLUSTER_PORTS = range(16430, 16432), range(26430, 26433), range(16440, 16446)
SETTINGS = ["--quorum-commit", "--directive", "appendonly yes", "--directive", "list-compress-depth 1"]


def settle_and_rewrite(site, directory, port):
    """Waits until the members are healthy, and moves the data of one node into the base of its append-only file."""
    site.tanist("status", "--dir", directory, "--wait", TIMEOUT)
    contents.call(Link(port), "BGREWRITEAOF")
    done = {"aof_rewrite_in_progress": "0", "aof_rewrite_scheduled": "0"}
    wait("the rewrite", lambda: done.items() <= info_fields(call(port, "INFO").decode()).items())


def record_group(site, directory, backup_directory):
    """Stores a group of two nodes with witnesses after a switchover, and an archive that has its writes in the log."""
    first, second = GROUP_PORTS
    options = ["--nodes", 2, "--port", first, "--sentinel-port", SENTINEL_PORTS[0], "--directive", "appendfsync always"]
    options += [f"--directive={line}" for line in contents.MODULES]
    with running(site, directory, [*GROUP_PORTS, *SENTINEL_PORTS], *SETTINGS, *options):
        backup = site.backup(backup_directory, "--dir", directory)
        wait("the first snapshot", lambda: "added a snapshot" in backup.log())
        contents.fill_group(Link(first))
        contents.fill_documents(Link(first))
        site.tanist("failover", "--sentinel", f"127.0.0.1:{SENTINEL_PORTS[0]}")
        # The other node keeps the data as commands.
        settle_and_rewrite(site, directory, second)
        contents.check_group(Link(second))
        assert backup.stop() == 0
    check_archive(site, backup_directory)


def record_cluster(site, directory):
    """Stores a cluster of three shards, after a move of slots from the first shard to the second."""
    first, second = CLUSTER_PORTS[:2]
    with running(site, directory, with_bus(CLUSTER_PORTS), *SETTINGS, "--shards", 3, "--port", first):
        contents.fill_cluster(map(Link, CLUSTER_PORTS))
        site.tanist("cluster", "move", "0-999", "--to", f"127.0.0.1:{second}", "--yes")
        settle_and_rewrite(site, directory, second)
        contents.check_cluster(map(Link, CLUSTER_PORTS))


def record_release(program: pathlib.Path, version: str):
    """Records the files and names of a released `tanist` in tests/released/data, where the gate finds them."""
    assert re.fullmatch(r"\w[\w.+-]*", version), f"{version} cannot be the name of a directory"
    assert not (archive.DATA / version).exists(), f"{version} is already recorded, and released data never changes"
    archive.require_intact()
    with Site(program) as site:
        (parts := site.directory / "release").mkdir()
        record_group(site, parts / "group", parts / "archive")
        record_cluster(site, parts / "cluster")
        names = documented(public_names(program), " ".join(page.read_text() for page in (ROOT / "docs").rglob("*.md")))
        (parts / "names.txt").write_text("".join(f"{name}\n" for name in sorted(names)))
        archive.add(version, parts)
    print(f"recorded {version}; run tests/released/test_open.py, and commit {archive.DATA}")
