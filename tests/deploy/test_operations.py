"""Installs groups on Debian systems and runs the manual's procedures on them, while a client writes.

No acknowledged write may be lost. The longest time without one is printed. Each procedure runs with and without quorum
commit, TLS and a name of its own; with `-m extra`, in the other combinations of the first two.
"""

import pytest

from tests.lab.pages import Sections
from tests.lab.processes import run

from .cluster_hosts import cluster_hosts
from .hosts import MARKS, boot
from .installation import Installation, Kind
from .procedures import late_hosts, maintenance, replace_valkey, upgrade

pytestmark = MARKS


def old_package(package, version, program, directory):
    """Returns the package with an earlier version number and this program."""
    tree = directory / f"tree-{version}"
    run("dpkg-deb", "--raw-extract", package, tree)
    run("strip", "-o", tree / "usr/bin/tanist", program)
    control = tree / "DEBIAN/control"
    lines = control.read_text().splitlines()
    lines = [f"Version: {version}" if line.startswith("Version:") else line for line in lines]
    control.write_text("\n".join(lines) + "\n")
    old = directory / package.name.replace(package.name.split("_")[1], version)
    build = ["dpkg-deb", "-Znone", "--root-owner-group", "--build", tree, old]
    run(*build)
    return old


def test_single_nodes(site, package, release_archive):
    """Installs a node from each package, and a second one beside the first."""
    debian, other = hosts = boot(site, 2)
    page = Sections("start/install.md")
    debian.copy(package)
    debian.run(page.blocks("Debian and Ubuntu", 1)[0])
    other.copy(release_archive)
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


def kinds(*covering, extra):
    return pytest.mark.parametrize("kind", [*covering, *(pytest.param(kind, marks=pytest.mark.extra) for kind in extra)])


@pytest.fixture
def install(site, package, kind):
    """Returns a function that prepares a group of this kind on so many hosts."""
    run("dpkg-deb", "--extract", package, site.directory / "new")
    features = {name: True for name in kind.split("+") if name != "plain"}
    return lambda count: Installation(boot(site, count), Kind(**features), package, site.directory)


@kinds("quorum+tls+named", "plain", extra=["quorum+named", "tls+named", "named"])
def test_maintenance(install):
    maintenance(install(4))


@kinds("quorum", extra=[])
def test_upgrade(site, install, package, previous):
    upgrade(install(3), old_package(package, "0.3.0", previous, site.directory))


@kinds("quorum+named", extra=["quorum+tls+named", "tls", "named"])
def test_replacement_of_valkey(install):
    replace_valkey(install(3))


@kinds("quorum", extra=["plain"])
def test_late_hosts(install):
    late_hosts(install(5))


@kinds("plain", extra=["tls"])
def test_cluster(install):
    cluster_hosts(install(6))
