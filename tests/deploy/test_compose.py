"""Runs the Compose files as documented, with a Docker engine of its own. Containers need iptables to resolve each other."""

import os

import pytest

from tests.lab import ROOT
from tests.lab.pages import Sections
from tests.lab.processes import output, wait

from . import image
from .docker_engine import Engine
from .hosts import MARKS, add_bridge

pytestmark = [*MARKS, pytest.mark.needs("dockerd", "iptables", "redis-cli")]
COMPOSE = "docker compose -f deploy/docker/compose.yaml"
CLUSTER = "docker compose -f deploy/docker/compose-cluster.yaml"


def run(command, check=True):
    return output("sh", "-c", command, cwd=ROOT, status=0 if check else None).strip()


@pytest.fixture(autouse=True)
def engine(site, release_archive):
    """Runs a Docker engine with the image, which all later commands use."""
    if not run("docker compose version", check=False):
        pytest.skip("needs docker compose")
    add_bridge()
    daemon = Engine(site.directory)
    site.callback(daemon.stop)
    os.environ["DOCKER_HOST"] = daemon.url
    for compose in (COMPOSE, CLUSTER):
        site.callback(run, f"{compose} --profile backup down --timeout 0", check=False)
    run(f"docker load --input {image.build(release_archive, site.directory, 'tanist:latest')}")
    print("bytes of the image:", run("docker image inspect --format '{{.Size}}' tanist"))


def test_group():
    """Starts the group, kills its primary, starts it again from its volumes, and restores a backup."""
    page = Sections("start/containers.md")
    [up] = page.blocks("A group on one host", 1)
    run(up)
    assert run("printf 'SET first 1\\nWAIT 2 10000\\n' | redis-cli").split() == ["OK", "2"]
    run(f"{COMPOSE} kill node-1")
    wait("a new primary", lambda: run("redis-cli SET second 2", check=False) == "OK")
    run(up)
    assert run(f"{COMPOSE} exec -T node-1 redis-cli GET second") == "2"
    run(f"{COMPOSE} down")
    run(up)
    wait("the data", lambda: run("redis-cli MGET first second", check=False).split() == ["1", "2"], timeout=30)
    undo_flush(*page.blocks("Backups", 2))


def undo_flush(up, restore):
    """Adds the backup to the running group, and restores the data before a FLUSHALL."""
    backup = f"{COMPOSE} exec -T backup tanist backup"
    run(up)
    wait("the first snapshot", lambda: "added a snapshot" in run(f"{COMPOSE} logs backup"), timeout=60)
    assert run("printf 'SET third 3\\nFLUSHALL\\n' | redis-cli").split() == ["OK", "OK"]
    wait("the log", lambda: "FLUSHALL" in run(f"{backup} search /data/archive", check=False), timeout=60)
    run(f"{restore.strip()} --yes".replace(" exec ", " exec -T "))
    assert run("redis-cli MGET first third").split() == ["1", "3"]


def test_cluster():
    """Starts the cluster, kills a node, and starts all again from their volumes, at other addresses."""
    [up], keys = Sections("start/cluster.md").blocks("With Docker Compose", 1), "abcdef"

    def has_keys():
        return [run(f"{CLUSTER} exec -T node-2 redis-cli -c GET {key}", check=False) for key in keys] == list(keys)

    run(up)
    run(f"{CLUSTER} exec -T node-2 tanist status --cluster node-2 --wait 60")
    assert [run(f"redis-cli -c SET {key} {key}") for key in keys] == ["OK"] * len(keys)
    assert run(f"redis-cli -p 6380 MGET {' '.join(keys)}").split() == list(keys)
    run(f"{CLUSTER} kill node-1")
    wait("a new primary", has_keys, timeout=30)
    run(f"{CLUSTER} down")
    run(up)
    wait("the data", has_keys, timeout=30)
