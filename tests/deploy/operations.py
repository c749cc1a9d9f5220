#!/usr/bin/env python3
"""Installs groups on Debian systems and runs the manual's procedures on them, while clients write.

Usage: operations.py PACKAGE [--old PROGRAM] [--early PROGRAM] [--all | --case NAME]

No acknowledged write may be lost. The longest time without one is printed. PACKAGE is the Debian package, and the release
archive is beside it. The group goes back to the `tanist` of --old, which is the previous release, and then to that of --early,
which is a build of 0.1.0. It is then upgraded through both. By default, each is the program of the package. See hosts.py for
what the test needs.

A case is a scenario and the kind of its group, such as `maintenance+quorum+tls+named`. By default, each procedure runs with
and without quorum commit, TLS and a name of its own; with --all, in every combination of the first two.
"""

import argparse
import concurrent.futures
import os
import pathlib
import subprocess
import sys
import tempfile

from cluster_hosts import cluster_hosts
from group import Group, Kind
from hosts import INSIDE, Hosts, Page, isolate
from procedures import late_hosts, maintenance, replace_valkey

OLD_VERSION, EARLY_VERSION = "0.2.0", "0.1.0"
# The longest ones come first.
COVERING = ["maintenance+quorum+tls+named", "maintenance", "valkey+quorum+named", "late+quorum", "cluster", "single"]
OTHERS = ["maintenance+quorum+named", "maintenance+tls+named", "maintenance+named", "valkey+quorum+tls+named", "valkey+tls",
          "valkey+named", "late", "cluster+tls"]


def old_package(package, version, program, directory):
    """Returns the package with an earlier version number, and with this program if there is one."""
    tree = directory / f"tree-{version}"
    subprocess.run(["dpkg-deb", "--raw-extract", package, tree], check=True)
    if program:
        subprocess.run(["strip", "-o", tree / "usr/bin/tanist", program], check=True)
    control = tree / "DEBIAN/control"
    lines = control.read_text().splitlines()
    lines = [f"Version: {version}" if line.startswith("Version:") else line for line in lines]
    control.write_text("\n".join(lines) + "\n")
    old = directory / package.name.replace(package.name.split("_")[1], version)
    build = ["dpkg-deb", "-Znone", "--root-owner-group", "--build", tree, old]
    subprocess.run(build, check=True, stdout=subprocess.DEVNULL)
    return old


def single_nodes(hosts, package, archive):
    """Installs a node from each package, and a second one beside the first."""
    debian, other = hosts
    page = Page("start/install.md")
    debian.copy(package)
    debian.run(page.blocks("Debian and Ubuntu", 1)[0])
    other.copy(archive)
    other.run(page.blocks("Other Linux systems", 1)[0])
    debian.run("""
        cd /etc/tanist
        cp -a tanist.conf tanist-second.conf
        printf 'port 6380\ndir /var/lib/tanist/second\nlogfile /var/log/tanist/second.log\n' >>tanist-second.conf
        systemctl start tanist-server@second
        [ "$(redis-cli -p 6380 PING)" = PONG ]
        systemd-analyze verify /usr/lib/systemd/system/tanist-*.service
    """)
    for host in hosts:
        host.run("""
            [ "$(systemctl show --property StatusText --value tanist-server)" = "Ready to accept connections" ]
            redis-cli SET kept 1
            systemctl restart tanist-server
            [ "$(redis-cli GET kept)" = 1 ]
            systemctl kill --signal KILL tanist-server
            for _ in $(seq 100); do sleep 0.1; [ "$(redis-cli PING)" != PONG ] || exit 0; done
            exit 1
        """)


def run_case(case, package, earlier):
    """`earlier` has the program of each earlier version, or `None` for that of the package."""
    scenario, *features = case.split("+")
    kind = Kind(**dict.fromkeys(features, True))
    with tempfile.TemporaryDirectory() as name:
        directory = pathlib.Path(name)
        subprocess.run(["dpkg-deb", "--extract", package, directory / "new"], check=True)
        with Hosts({"single": 2, "valkey": 3, "maintenance": 4, "late": 5, "cluster": 6}[scenario]) as hosts:
            if scenario == "single":
                [archive] = package.parent.glob("tanist-*.tar.gz")
                single_nodes(hosts, package, archive)
                return
            group = Group(hosts, kind, package, directory)
            if scenario == "valkey":
                replace_valkey(group)
            elif scenario == "cluster":
                cluster_hosts(group)
            elif scenario == "late":
                late_hosts(group)
            else:
                maintenance(group, [old_package(package, *release, directory) for release in earlier.items()])


def run_side_by_side(cases):
    """Runs each case in a process with a network of its own. Returns the number of failures."""
    environment = {name: value for name, value in os.environ.items() if name != INSIDE}

    def fails(case):
        command = [sys.executable, *(word for word in sys.argv if word != "--all"), "--case", case]
        result = subprocess.run(
            command, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False
        )
        print(f"{case}: {'FAILED' if result.returncode else 'ok'}\n{result.stdout}", flush=True)
        return result.returncode != 0

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        return sum(pool.map(fails, cases))


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("package", type=pathlib.Path)
    parser.add_argument("--old", type=pathlib.Path)
    parser.add_argument("--early", type=pathlib.Path)
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--all", action="store_true")
    choice.add_argument("--case")
    options = parser.parse_args()
    isolate()
    if options.case:
        run_case(options.case, options.package, {OLD_VERSION: options.old, EARLY_VERSION: options.early})
        return
    cases = COVERING + OTHERS * options.all
    failed = run_side_by_side(cases)
    print(f"{len(cases) - failed} passed, {failed} failed")
    sys.exit(failed > 0)


main()
