#!/usr/bin/env python3
"""Installs a group on Debian systems and runs the manual's commands for maintenance and backups, while clients write.

Usage: operations.py PACKAGE [--old PROGRAM]

No acknowledged write may be lost. The longest time without one is printed. PACKAGE is the Debian package, and the release
archive is beside it. PROGRAM is an earlier `tanist`, to and from which the group is changed; by default, it is that of the
package. See hosts.py for what the test needs.
"""

import argparse
import pathlib
import subprocess
import tempfile

from clients import status, writing
from hosts import Hosts, Page, isolate

PASSWORD = "secret"
OLD_VERSION = "0.0.9"


class Group:
    """Hosts, and the clients that write to them."""

    def __init__(self, hosts, program):
        self.hosts, self.program = hosts, program
        self.password = PASSWORD

    def status(self, host):
        return status(self.program, f"{host.address}:26379", self.password)

    def primary(self):
        """Returns the host of the primary, and the others."""
        address = self.status(self.hosts[0])["primary"].split(":")[0]
        return next(h for h in self.hosts if h.address == address), [h for h in self.hosts if h.address != address]

    def writing(self, what):
        return writing(self.program, f"{self.hosts[0].address}:26379", self.password, what)


def old_package(package, program, directory):
    """Returns the package with an earlier version number, and with this program if there is one."""
    tree = directory / "tree"
    subprocess.run(["dpkg-deb", "--raw-extract", package, tree], check=True)
    if program:
        subprocess.run(["strip", "-o", tree / "usr/bin/tanist", program], check=True)
    control = tree / "DEBIAN/control"
    lines = control.read_text().splitlines()
    control.write_text("\n".join(f"Version: {OLD_VERSION}" if l.startswith("Version:") else l for l in lines) + "\n")
    old = directory / package.name.replace(package.name.split("_")[1], OLD_VERSION)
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


def maintenance(hosts, page, package, program, old):
    """Installs a group on three of the four hosts, and runs all sections of the page and of that about backups."""
    for host in hosts:
        host.copy(package)
        host.copy(old)
    [install] = Page("start/three-hosts.md").blocks("1. Install and join", 1)
    profile = page.profile
    commands = 0
    # Any order is possible.
    for host in (hosts[1], hosts[0], hosts[2]):
        host.run(install)
        commands += len(install.splitlines())
    assert commands <= 6, f"{commands} commands for a group on three hosts"
    group = Group(hosts[:3], program)
    primary, replicas = group.primary()
    assert primary is hosts[0], "the first of the list"

    def each(block, on):
        for host in on:
            host.run(profile + block)

    [downgrade] = page.blocks("Go back to an earlier version", 1)
    with group.writing("to the earlier version"):
        for host in [*replicas, primary]:
            host.run(profile + downgrade)
            group.status(host)
    [upgrade] = page.blocks("Upgrade", 1)
    with group.writing("upgrade"):
        for host in group.hosts:
            host.run(profile + upgrade)

    [add] = page.blocks("Add a host", 1)
    with group.writing("add a host"):
        hosts[3].run(profile + add)
        group.hosts = hosts
        assert len(group.status(hosts[3])["nodes"]) == 4
    leave, forget = page.blocks("Remove a host", 2)
    with group.writing("remove the host of the primary"):
        gone, group.hosts = group.primary()
        gone.run(profile + leave)
        each(forget, group.hosts)
    state = group.status(group.hosts[0])
    assert (len(state["nodes"]), len(state["sentinels"])) == (3, 3), state

    both, use, remove = page.blocks("Change the password", 3)
    with group.writing("change the password"):
        each(both, group.hosts)
        each(use, group.hosts)
        # The clients of this test still have the old one until here.
    each(remove, group.hosts)
    group.password = "new-secret"
    profile = profile.replace(PASSWORD, group.password)
    with group.writing("restart with the new password"):
        for host in group.hosts:
            host.run(profile + "tanist step-down; systemctl restart tanist-server tanist-sentinel")
            group.status(host)

    backups = Page("operate/backups.md")
    assert backups.blocks("Backups", 1) == [page.profile]
    [backup] = backups.blocks("Back up", 1)
    [restore] = backups.blocks("Restore", 1)
    backups.require_complete()
    for role in ("primary", "replica"):
        primary, replicas = group.primary()
        restored = primary if role == "primary" else replicas[0]
        await_value = f"""
            for _ in $(seq 300); do [ "$(redis-cli GET kept)" != {role} ] || exit 0; sleep 0.1; done
            echo "the value is not '{role}'"
            exit 1
        """
        primary.run(profile + f"redis-cli SET kept {role}")
        restored.run(profile + await_value)
        restored.run(profile + backup)
        primary.run(profile + "redis-cli SET kept later")
        restored.run(profile + restore)
        each(await_value, group.hosts)
        assert group.primary()[0] is restored, f"the restored {role} was not elected"


def replace_valkey(hosts, page, package, program):
    """Replaces a group of Valkey, whose packages are those of Debian."""
    for host in hosts:
        host.copy(package)
        host.run("apt-get install --yes --no-install-recommends valkey-server valkey-sentinel")
        settings = f"bind * -::*\nrequirepass {PASSWORD}\nmasterauth {PASSWORD}\n"
        settings += f"replicaof {hosts[0].address} 6379\n" if host is not hosts[0] else ""
        host.append("etc/valkey/valkey.conf", settings)
        host.run(f"sed -i 's/^sentinel monitor .*/sentinel monitor mymaster {hosts[0].address} 6379 2/' /etc/valkey/sentinel.conf")
        host.append("etc/valkey/sentinel.conf", f"sentinel auth-pass mymaster {PASSWORD}\n")
        host.run("systemctl restart valkey-server valkey-sentinel")
    group = Group(hosts, program)
    replace, move = Page("start/from-redis.md").blocks("Replace a group with sentinels", 2)
    primary, replicas = group.primary()
    with group.writing("from Valkey"):
        for host in replicas:
            host.run(page.profile + replace)
            group.status(host)
        replicas[0].run(page.profile + move)
        group.status(replicas[0])
        primary.run(page.profile + replace)
        state = group.status(primary)
    assert (len(state["nodes"]), len(state["sentinels"])) == (3, 3), state


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("package", type=pathlib.Path)
    parser.add_argument("--old", type=pathlib.Path)
    options = parser.parse_args()
    isolate()
    with tempfile.TemporaryDirectory() as directory:
        directory = pathlib.Path(directory)
        subprocess.run(["dpkg-deb", "--extract", options.package, directory / "new"], check=True)
        program = directory / "new/usr/bin/tanist"
        old = old_package(options.package, options.old, directory)
        page = Page("operate/maintenance.md")
        [page.profile] = page.blocks("Maintenance of a running group", 1)
        [archive] = options.package.parent.glob("tanist-*.tar.gz")
        with Hosts(2) as hosts:
            single_nodes(hosts, options.package, archive)
        with Hosts(3) as hosts:
            replace_valkey(hosts, page, options.package, program)
        with Hosts(4) as hosts:
            maintenance(hosts, page, options.package, program, old)
        page.require_complete()
    print("3 passed, 0 failed")


main()
