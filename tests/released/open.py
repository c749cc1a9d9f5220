#!/usr/bin/env python3
"""Starts the groups and clusters that each release has stored. All data and all released names must still be there.

Usage: open.py PROGRAM    # PROGRAM is `tanist`

Needs no root. The stored members listen on 127.0.0.1, at ports from 16400 to 16445 and from 26400 to 26445.
"""

import functools
import pathlib
import sys

import archive
import contents
from cases import run_cases
from lab.processes import Machine
from lab.resp import Link
from local import member_ports, report, running, with_bus
from names import public_names


def open_group(program, part):
    with Machine() as machine:
        directory, ports = machine.directory / "group", member_ports(part)
        archive.unpack(part, directory)
        with running(program, directory, ports):
            primary = report(program, "status", "--dir", directory, "--agree", "--wait", 60)["primary"]
            contents.check_group(Link(int(primary.rpartition(":")[2])))
            contents.check_configuration(Link(ports[0]))


def open_cluster(program, part):
    with Machine() as machine:
        directory, ports = machine.directory / "cluster", member_ports(part)
        archive.unpack(part, directory)
        with running(program, directory, with_bus(ports)):
            contents.check_cluster(map(Link, ports))


def check_names(program, part):
    missing = sorted(set(part.read_text().splitlines()) - public_names(program))
    assert not missing, f"{len(missing)} released names are missing: {', '.join(missing[:20])}"


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    program = pathlib.Path(sys.argv[1]).resolve(strict=True)
    archive.require_intact()
    checks = {"group": open_group, "cluster": open_cluster, "names.txt": check_names}
    parts = sorted(archive.DATA.glob("*/*"))
    run_cases({part.relative_to(archive.DATA): functools.partial(checks[part.name], program, part) for part in parts})


main()
