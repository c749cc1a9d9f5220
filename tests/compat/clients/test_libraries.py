"""Runs the programs of client libraries, in the versions that the files beside this one pin. Each program gets a port."""

import functools
import os
import pathlib

import pytest

from tests.lab.cache import from_copies, node_packages, virtual_environment
from tests.lab.processes import TIMEOUT, certificate, run

HERE = pathlib.Path(__file__).resolve().parent
# The programs for one node, with their arguments after the port, such as the version of the protocol.
WITH_TLS = ["redis_py.py 2", "redis_py.py 3", "ioredis.js", "redis-rs 2", "redis-rs 3"]
WITHOUT_TLS = ["celery_jobs.py", "node_redis.js 2", "node_redis.js 3", "bullmq.js"]
CLUSTER = [f"{name} {protocol}" for name in ("redis_py_cluster.py", "node_cluster.js node-redis", "redis-rs:cluster") for protocol in "23"]
FAILOVER = ["redis_py_failover.py", "node_failover.js ioredis", "node_failover.js node-redis", "redis-rs:failover blocking", "redis-rs:failover async"]


@functools.cache
def install():
    """Returns the paths of Python, of the directory with the scripts for Node, and of the Rust client."""
    build = ["cargo", "build", "--quiet", "--locked", "--manifest-path", "redis_rs/Cargo.toml", "--target-dir", "target"]
    rust = from_copies("redis-rs", HERE, ["redis_rs/Cargo.*", "redis_rs/src/*.rs"], *build)
    return virtual_environment(HERE / "requirements.txt") / "bin/python", node_packages(HERE), rust / "target/debug/redis-rs-client"


pytestmark = [pytest.mark.needs("node", "npm", "cargo", download=install), pytest.mark.site(lines=())]


def run_program(line, *first):
    """Runs a program with the arguments `first`, and then those of its line. The word after `redis-rs:` is its mode."""
    (python, scripts, redis_rs), (name, *rest) = install(), line.split()
    commands = {".py": [python, HERE / name], ".js": ["node", scripts / name], "": [redis_rs, *name.split(":")[1:]]}
    run(*commands[pathlib.Path(name).suffix], *first, *rest, timeout=TIMEOUT)


@pytest.mark.parametrize("program", WITH_TLS + WITHOUT_TLS)
def test_node(site, program):
    node = site.node('save ""')
    run_program(program, node.port)
    assert node.is_running()


@pytest.mark.needs("openssl")
@pytest.mark.parametrize("program", WITH_TLS)
def test_tls(site, program):
    authority, authority_key = certificate(site.directory / "authority.crt")
    host = ["-addext", "subjectAltName=IP:127.0.0.1,DNS:localhost", "-addext", "basicConstraints=CA:FALSE"]
    file, key = certificate(site.directory / "server.crt", *host, "-CA", authority, "-CAkey", authority_key)
    os.environ["TLS_CA"] = str(authority)
    files = [f"tls-cert-file {file}", f"tls-key-file {key}", f"tls-ca-cert-file {authority}"]
    node = site.node('save ""', "tls-port 6443", "tls-auth-clients no", *files)
    run_program(program, 6443)
    assert node.is_running()


@pytest.mark.parametrize("program", [*CLUSTER, "node_cluster.js ioredis"])
def test_cluster(site, program):
    run_program(program, site.cluster(replicas=0)[0].port)


@pytest.mark.parametrize("program", FAILOVER)
def test_failover(site, program):
    """The program also gets the id of the primary's process, and kills it."""
    primary, *_ = site.cluster("quorum-commit yes", replicas=0)
    site.shard_replica(primary, "quorum-commit yes")
    primary.await_field("tanist_quorum_in_sync", 2)
    primary.await_field("tanist_quorum_witnesses_connected", 3)
    run_program(program, primary.port, primary.process.pid)


def test_sentinels(site):
    _, sentinels = site.group(size=2)
    run_program("redis-rs:sentinel mymaster", sentinels[0].port)
