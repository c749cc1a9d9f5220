#!/usr/bin/env python3
"""Runs the documented commands for a group in Docker on three hosts: its start, an upgrade, and lost hosts.

    tests/deploy/docker_hosts.py target/dist/tanist-*-linux-x86_64.tar.gz PROGRAM EARLIER_PROGRAM

Each host has a network and a Docker engine of its own. PROGRAM is the `tanist` that watches the group, which begins with
EARLIER_PROGRAM in its image. Needs root and Docker.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tarfile
import tempfile

import image
from docker_engine import Engine
from hosts import TIMEOUT, Page, add_network, isolate
from lab import TARGET
from lab.processes import skip, wait
from lab.watch import status, writing

PASSWORD = "secret"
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
        command = ["bash", "-eu", "-c", script]
        result = subprocess.run(command, cwd=self.directory, env=environment, capture_output=True, text=True, timeout=TIMEOUT)
        assert result.returncode == 0, f"on {self.address}:\n{script}\n{result.stdout}{result.stderr}"
        return result.stdout.strip()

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
    status(program, hosts[0].sentinel, PASSWORD)
    for host in hosts:
        assert host.run(f"{CLI} GET first") == "1", host.address
    [primary] = filter(DockerHost.is_primary, hosts)
    assert "tanist_quorum_members:3" in primary.run(f"{CLI} INFO replication")
    assert primary.takes("SET later 2")


def install(program, hosts, archive):
    [start] = Page("start/containers.md").blocks("A group on three hosts", 1)
    for host in hosts:
        host.run(f"docker load --input {archive}")
        host.run(start.replace("TANIST_HOST=10.0.0.1", f"TANIST_HOST={host.address}"))
    status(program, hosts[0].sentinel, PASSWORD)
    wait("the first write", lambda: hosts[0].takes("SET first 1"), timeout=60)


def upgrade(program, hosts, archive):
    [replace] = Page("operate/upgrades.md").blocks("With Docker", 1)
    version = subprocess.run([program, "--version"], capture_output=True, text=True, check=True).stdout.strip()
    with writing(program, hosts[0].sentinel, PASSWORD, "upgrade"):
        for host in hosts:
            assert host.run("docker exec tanist tanist --version") != version
            host.run(f"docker load --input {archive}")
            host.run(replace)
            assert host.run("docker exec tanist tanist --version") == version


def replace_hosts(program, hosts):
    """Replaces each host while it has the primary. The first one, which founded the group, must not found another."""
    start, check = Page("operate/lost-host.md").blocks("With Docker", 2)
    with writing(program, hosts[0].sentinel, PASSWORD, "replace each host"):
        for host in hosts:
            if not host.is_primary():
                host.run(f"docker exec tanist tanist failover --sentinel {host.sentinel} --to {host.address}\n{check}")
            assert host.is_primary()
            host.lose()
            host.run(start + check)


def replace_majority(hosts):
    start, _ = Page("operate/lost-host.md").blocks("With Docker", 2)
    [promote] = Page("operate/lost-majority.md").blocks("With Docker", 1)
    *lost, survivor = hosts
    for host in lost:
        host.lose()
    for host in lost:
        host.run(start)

    def is_promoted():
        if survivor.takes("SET later 3"):
            return True
        survivor.run(promote)
        return False

    wait("a primary", is_promoted, timeout=60, interval=3)


def main():
    if not shutil.which("dockerd"):
        skip("needs dockerd")
    archive, program, earlier = (pathlib.Path(word).resolve() for word in sys.argv[1:])
    isolate()
    with tempfile.TemporaryDirectory(dir=TARGET) as name, contextlib.ExitStack() as stack:
        directory, hosts = pathlib.Path(name), []
        for number in (1, 2, 3):
            hosts.append(DockerHost(directory, number))
            stack.callback(hosts[-1].stop)
        install(program, hosts, earlier_image(archive, earlier, directory))
        upgrade(program, hosts, image.build(archive, directory, "tanist:latest"))
        require_data(program, hosts)
        replace_hosts(program, hosts)
        require_data(program, hosts)
        replace_majority(hosts)
        require_data(program, hosts)
    print("4 passed, 0 failed")


main()
