#!/usr/bin/env python3
"""Starts the groups and clusters of each release, and restores its archive. All data and names must still be there.

Usage: open.py PROGRAM    # PROGRAM is `tanist`

Needs no root. The stored members listen on 127.0.0.1, at ports from 16400 to 16445 and from 26400 to 26445.
A restored group chooses free ports.
"""

import functools
import pathlib
import sys

import archive
import contents
from cases import run_cases
from lab.processes import Machine
from lab.resp import Link
from local import member_ports, report, restored, running, with_bus
from names import public_names


def configured_port(part):
    """Returns the port of the node that was the primary during `fill_group`, and has therefore saved its settings."""
    files = sorted(part.glob("node-*/tanist.conf"))
    [port] = [port for file, port in zip(files, member_ports(part)) if "maxmemory-policy" in file.read_text()]
    return port


def open_group(program, part):
    with Machine() as machine:
        directory, ports = machine.directory / "group", member_ports(part)
        archive.unpack(part, directory)
        with running(program, directory, ports):
            primary = report(program, "status", "--dir", directory, "--agree", "--wait", 60)["primary"]
            contents.check_group(Link(int(primary.rpartition(":")[2])))
            contents.check_configuration(Link(configured_port(part)))


def open_cluster(program, part):
    with Machine() as machine:
        directory, ports = machine.directory / "cluster", member_ports(part)
        archive.unpack(part, directory)
        with running(program, directory, with_bus(ports)):
            contents.check_cluster(map(Link, ports))


def restore_archive(program, part):
    with Machine() as machine:
        backup, directory = machine.directory / "archive", machine.directory / "group"
        archive.unpack(part, backup)
        with restored(program, backup, directory):
            contents.check_group(Link(member_ports(directory)[0]))


def check_names(program, part):
    missing = sorted(set(part.read_text().splitlines()) - public_names(program))
    assert not missing, f"{len(missing)} released names are missing: {', '.join(missing[:20])}"


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = pathlib.Path(sys.argv[1]).resolve(strict=True)
    archive.require_intact()
    checks = {"group": open_group, "cluster": open_cluster, "archive": restore_archive, "names.txt": check_names}
    parts = sorted(archive.DATA.glob("*/*"))
    run_cases({part.relative_to(archive.DATA): functools.partial(checks[part.name], program, part) for part in parts})


main()
