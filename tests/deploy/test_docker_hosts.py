"""Runs the documented commands for a group in Docker on three hosts: its start, an upgrade, and lost hosts.

Each host has a network and a Docker engine of its own. The group begins with the previous release in its image.
"""

import os
import shutil
import tarfile

import pytest

from tests.lab.pages import Sections
from tests.lab.processes import TIMEOUT, output, poll, wait
from tests.lab.site import PASSWORD, healthy
from tests.lab.writes import writing

from . import image
from .docker_engine import Engine
from .hosts import MARKS, add_bridge, add_network

pytestmark = [*MARKS, pytest.mark.needs("dockerd")]
CLI = f"docker exec --env REDISCLI_AUTH={PASSWORD} tanist redis-cli"


class DockerHost:
    def __init__(self, parent, number):
        name, self.address = f"host-{number}", f"10.0.0.{number}"
        self.sentinel = f"{self.address}:26379"
        self.directory = parent / name
        self.directory.mkdir()
        add_network(name, self.address)
        self.engine = Engine(self.directory, "--bridge=none", enter=["nsenter", f"--net=/run/netns/{name}"])

    def run(self, script):
        environment = {**os.environ, "DOCKER_HOST": self.engine.url, "REDISCLI_AUTH": PASSWORD}
        return output("bash", "-eu", "-c", script, cwd=self.directory, env=environment, timeout=TIMEOUT).strip()

    def takes(self, write):
        """Sends a write. A node that cannot take it replies with an error, or closes the connection."""
        return self.run(f"{CLI} {write} || true") == "OK"

    def is_primary(self):
        return self.run(f"{CLI} ROLE").startswith("master")

    def lose(self):
        self.run("docker rm --force tanist sentinel; docker volume rm tanist sentinel")

    def stop(self):
        self.run("docker rm --force tanist sentinel")
        self.engine.stop()


def earlier_image(archive, program, parent):
    """Builds the image from a copy of the release archive that has another program."""
    directory = parent / "earlier"
    with tarfile.open(archive) as file:
        file.extractall(directory / "files", filter="tar")
    [release] = (directory / "files").iterdir()
    shutil.copy(program, release / "usr/bin/tanist")
    with tarfile.open(directory / archive.name, "w:gz", compresslevel=0) as file:
        file.add(release, release.name)
    return image.build(directory / archive.name, directory, "tanist:latest")


def require_data(program, hosts):
    """Waits until the group is healthy. Each node must have the first write, and the primary must take another."""
    healthy(program, "--sentinel", hosts[0].sentinel)
    for host in hosts:
        assert host.run(f"{CLI} GET first") == "1", host.address
    [primary] = filter(DockerHost.is_primary, hosts)
    assert "tanist_quorum_members:3" in primary.run(f"{CLI} INFO replication")
    assert primary.takes("SET later 2")


def install(program, hosts, archive):
    [start] = Sections("start/containers.md").blocks("A group on three hosts", 1)
    for host in hosts:
        host.run(f"docker load --input {archive}")
        host.run(start.replace("TANIST_HOST=10.0.0.1", f"TANIST_HOST={host.address}"))
    healthy(program, "--sentinel", hosts[0].sentinel)
    wait("the first write", lambda: hosts[0].takes("SET first 1"), timeout=60)


def upgrade(program, hosts, archive):
    [replace] = Sections("operate/upgrades.md").blocks("With Docker", 1)
    version = output(program, "--version").strip()
    with writing("upgrade", *(host.address for host in hosts), password=PASSWORD):
        for host in hosts:
            assert host.run("docker exec tanist tanist --version") != version
            host.run(f"docker load --input {archive}")
            host.run(replace)
            assert host.run("docker exec tanist tanist --version") == version


def replace_hosts(hosts):
    """Replaces each host while it has the primary. The first one, which founded the group, must not found another."""
    start, check = Sections("operate/lost-host.md").blocks("With Docker", 2)
    with writing("replace each host", *(host.address for host in hosts), password=PASSWORD):
        for host in hosts:
            if not host.is_primary():
                host.run(f"docker exec tanist tanist failover --sentinel {host.sentinel} --to {host.address}\n{check}")
            assert host.is_primary()
            host.lose()
            host.run(start + check)


def replace_majority(program, hosts):
    start, _ = Sections("operate/lost-host.md").blocks("With Docker", 2)
    [promote] = Sections("operate/lost-majority.md").blocks("With Docker", 1)
    *lost, survivor = hosts
    for host in lost:
        host.lose()
    for host in lost:
        host.run(start)
    status = [program, "status", "--sentinel", survivor.sentinel]
    poll(lambda: "ACCEPT-LOSS" in output(*status, status=None, env=os.environ | {"REDISCLI_AUTH": PASSWORD}), 60, 1)
    survivor.run(promote)
    # The survivor has the only copy.
    wait("a primary", lambda: survivor.takes("SET later 3"), timeout=60)


def test_group_is_upgraded_and_loses_hosts(site, tanist, previous, release_archive):
    add_bridge()
    hosts = []
    for number in (1, 2, 3):
        hosts.append(DockerHost(site.directory, number))
        site.callback(hosts[-1].stop)
    install(tanist, hosts, earlier_image(release_archive, previous, site.directory))
    upgrade(tanist, hosts, image.build(release_archive, site.directory, "tanist:latest"))
    require_data(tanist, hosts)
    replace_hosts(hosts)
    require_data(tanist, hosts)
    replace_majority(tanist, hosts)
    require_data(tanist, hosts)
