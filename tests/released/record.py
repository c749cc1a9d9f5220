#!/usr/bin/env python3
"""Records the stored files and the public names of a new release in `data/NAME`, where `open.py` finds them.

Usage: record.py PROGRAM NAME    # PROGRAM is the released `tanist`, and NAME its version

Needs no root, and uses the same ports as `open.py`.
"""

import contextlib
import pathlib
import re
import sys
import tempfile

import archive
import contents
from contents import require
from lab.cluster import TIMEOUT, run
from lab.processes import Machine, start, wait
from lab.resp import Link
from local import (
    await_health,
    member_ports,
    restored,
    rewrite_append_only_file,
    running,
    with_bus,
)
from names import public_names

GROUP_PORTS, SENTINEL_PORTS, CLUSTER_PORTS = range(16430, 16432), range(26430, 26433), range(16440, 16446)
SETTINGS = ["--quorum-commit", "--directive", "appendonly yes", "--directive", "list-compress-depth 1"]


@contextlib.contextmanager
def following(program, directory, backup):
    """Backs up the group in `directory` to the archive `backup` during the block, whose writes are in the archived log."""
    log = directory / "backup.log"
    process = start([program, "backup", "--to", backup, "--follow", "--dir", directory], log)
    try:
        wait("the first snapshot", lambda: "added a snapshot" in log.read_text(), TIMEOUT)
        yield
    finally:
        process.terminate()
        status = process.wait(TIMEOUT)
    require("exit status of the backup", status, 0)


def check_archive(program, backup):
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name, "group")
        with restored(program, backup, directory):
            contents.check_group(Link(member_ports(directory)[0]))


def record_group(program, directory, backup):
    """Stores a group of two nodes with witnesses after a switchover, and its archive in `backup`."""
    first, second = GROUP_PORTS
    options = ["--nodes", 2, "--port", first, "--sentinel-port", SENTINEL_PORTS[0], "--directive", "appendfsync always"]
    ports = [*GROUP_PORTS, *SENTINEL_PORTS]
    with running(program, directory, ports, *SETTINGS, *options), following(program, directory, backup):
        contents.fill_group(Link(first))
        run(program, "failover", "--sentinel", f"127.0.0.1:{SENTINEL_PORTS[0]}")
        await_health(program, directory)
        # The other node keeps the data as commands.
        rewrite_append_only_file(second)
        contents.check_group(Link(second))
    check_archive(program, backup)


def record_cluster(program, directory):
    """Stores a cluster of three shards, after a move of slots from the first shard to the second."""
    first, second = CLUSTER_PORTS[:2]
    with running(program, directory, with_bus(CLUSTER_PORTS), *SETTINGS, "--shards", 3, "--port", first):
        contents.fill_cluster(map(Link, CLUSTER_PORTS))
        run(program, "cluster", "move", "0-999", "--to", f"127.0.0.1:{second}", "--yes")
        await_health(program, directory)
        rewrite_append_only_file(second)
        contents.check_cluster(map(Link, CLUSTER_PORTS))


def main():
    if len(sys.argv) != 3 or not re.fullmatch(r"\w[\w.+-]*", sys.argv[2]):
        sys.exit(__doc__)
    program, release = pathlib.Path(sys.argv[1]).resolve(strict=True), sys.argv[2]
    archive.require_intact()
    if (archive.DATA / release).exists():
        sys.exit(f"{release} is already recorded, and released data never changes; choose another name")
    with Machine() as machine:
        record_group(program, machine.directory / "group", machine.directory / "archive")
        record_cluster(program, machine.directory / "cluster")
        (machine.directory / "names.txt").write_text("".join(f"{name}\n" for name in sorted(public_names(program))))
        archive.add(release, machine.directory)
    print(f"recorded {release}; run open.py, and commit {archive.DATA}")


main()
