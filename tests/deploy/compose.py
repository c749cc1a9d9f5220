#!/usr/bin/env python3
"""Runs the Compose files as documented, with a Docker engine of its own in the namespaces of the test.

    tests/deploy/compose.py target/dist/tanist-*-linux-x86_64.tar.gz

Needs root, Docker with its Compose plugin, and iptables, without which the containers cannot resolve each other.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import image
from docker_engine import Engine
from hosts import Page, isolate
from lab import ROOT, TARGET
from lab.processes import skip, wait

COMPOSE = "docker compose -f deploy/docker/compose.yaml"
CLUSTER = "docker compose -f deploy/docker/compose-cluster.yaml"


def run(command, check=True):
    result = subprocess.run(command, shell=True, cwd=ROOT, capture_output=True, text=True, timeout=300)
    assert result.returncode == 0 or not check, f"{command}\n{result.stdout}{result.stderr}"
    return result.stdout.strip()


@contextlib.contextmanager
def engine(directory):
    """Runs a Docker engine, which all later commands use."""
    daemon = Engine(directory)
    os.environ["DOCKER_HOST"] = daemon.url
    try:
        yield
    finally:
        for compose in (COMPOSE, CLUSTER):
            run(f"{compose} --profile backup down --timeout 0", check=False)
        daemon.stop()


def operate(up):
    """Starts the group, kills its primary, and starts it again from its volumes."""
    run(up)
    assert run("printf 'SET first 1\\nWAIT 2 10000\\n' | redis-cli").split() == ["OK", "2"]
    run(f"{COMPOSE} kill node-1")
    wait("a new primary", lambda: run("redis-cli SET second 2", check=False) == "OK")
    run(up)
    assert run(f"{COMPOSE} exec -T node-1 redis-cli GET second") == "2"
    run(f"{COMPOSE} down")
    run(up)
    wait("the data", lambda: run("redis-cli MGET first second", check=False).split() == ["1", "2"], timeout=30)


def undo_flush(up, restore):
    """Adds the backup to the running group, and restores the data before a FLUSHALL."""
    backup = f"{COMPOSE} exec -T backup tanist backup"
    run(up)
    wait("the first snapshot", lambda: "added a snapshot" in run(f"{COMPOSE} logs backup"), timeout=60)
    assert run("printf 'SET third 3\\nFLUSHALL\\n' | redis-cli").split() == ["OK", "OK"]
    wait("the log", lambda: "FLUSHALL" in run(f"{backup} search /data/archive", check=False), timeout=60)
    run(f"{restore.strip()} --yes".replace(" exec ", " exec -T "))
    assert run("redis-cli MGET first third").split() == ["1", "3"]


def operate_cluster(up):
    """Starts the cluster, kills a node, and starts all again from their volumes, at other addresses."""
    keys = "abcdef"

    def has_keys():
        return [run(f"{CLUSTER} exec -T node-2 redis-cli -c GET {key}", check=False) for key in keys] == list(keys)

    run(up)
    run(f"{CLUSTER} exec -T node-2 tanist status --cluster node-2 --wait 60")
    assert [run(f"redis-cli -c SET {key} {key}") for key in keys] == ["OK"] * len(keys)
    run(f"{CLUSTER} kill node-1")
    wait("a new primary", has_keys, timeout=30)
    run(f"{CLUSTER} down")
    run(up)
    wait("the data", has_keys, timeout=30)


def main():
    if not shutil.which("dockerd") or not run("docker compose version", check=False):
        skip("needs dockerd and docker compose")
    archive = pathlib.Path(sys.argv[1]).resolve()
    isolate()
    [up] = Page("start/containers.md").blocks("A group on one host", 1)
    with tempfile.TemporaryDirectory(dir=TARGET) as name, engine(directory := pathlib.Path(name)):
        run(f"docker load --input {image.build(archive, directory, 'tanist:latest')}")
        size = int(run("docker image inspect --format '{{.Size}}' tanist"))
        print(f"the image has {size / 1e6:.1f} MB")
        operate(up)
        undo_flush(*Page("start/containers.md").blocks("Backups", 2))
        run(f"{COMPOSE} --profile backup down")
        operate_cluster(Page("start/cluster.md").blocks("With Docker Compose", 1)[0])
    print("2 passed, 0 failed")


main()
