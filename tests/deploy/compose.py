#!/usr/bin/env python3
"""Runs the Compose file as documented, with a Docker engine of its own in the namespaces of the test.

    tests/deploy/compose.py target/dist/tanist-0.1.0-linux-x86_64.tar.gz

Needs root, and Docker with its Compose plugin.
"""

import contextlib
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile

import image
from hosts import Page, isolate
from lab import ROOT, TARGET
from lab.processes import start, wait

COMPOSE = "docker compose -f deploy/docker/compose.yaml"


def run(command, check=True):
    result = subprocess.run(command, shell=True, cwd=ROOT, capture_output=True, text=True, timeout=300)
    assert result.returncode == 0 or not check, f"{command}\n{result.stdout}{result.stderr}"
    return result.stdout.strip()


@contextlib.contextmanager
def engine(directory):
    """Runs a Docker engine whose socket and files are in the directory."""
    os.environ["DOCKER_HOST"] = f"unix://{directory}/socket"
    options = ["--host", os.environ["DOCKER_HOST"], "--data-root", directory / "docker", "--iptables=false"]
    daemon = start(["dockerd", *options], directory / "log")
    try:
        wait("the engine", lambda: daemon.poll() is not None or run("docker ps", check=False))
        assert daemon.poll() is None, (directory / "log").read_text()
        yield
    finally:
        run(f"{COMPOSE} down --timeout 0", check=False)
        daemon.terminate()
        daemon.wait()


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


def main():
    if not shutil.which("dockerd") or not run("docker compose version", check=False):
        sys.exit(print("skipped: the test needs dockerd and docker compose"))
    archive = pathlib.Path(sys.argv[1]).resolve()
    isolate()
    [up] = Page("start/containers.md").blocks("A group on one host", 1)
    with tempfile.TemporaryDirectory(dir=TARGET) as name, engine(directory := pathlib.Path(name)):
        run(f"docker load --input {image.build(archive, directory, 'tanist:latest')}")
        size = int(run("docker image inspect --format '{{.Size}}' tanist"))
        print(f"the image has {size / 1e6:.1f} MB")
        operate(up)
    print("1 passed, 0 failed")


main()
