"""Installs the Helm chart in a Kubernetes cluster, and does what operators do there, while a client writes.

No acknowledged write may be lost. The longest time without one is printed.
"""

import json
import os
import re
import tarfile
import textwrap

import pytest

from tests.lab import ROOT
from tests.lab.pages import Sections
from tests.lab.processes import certificate, output, run
from tests.lab.resp import Link
from tests.lab.site import healthy
from tests.lab.writes import Client, Writer, writing

from . import image, kubernetes
from .chart_changes import Changes
from .chart_tools import CHART
from .hosts import MARKS
from .kubernetes import wait

pytestmark = [*MARKS, pytest.mark.needs(*kubernetes.NEEDS)]
[VERSION] = re.findall(r'^appVersion: "?([^"\s]+)', (CHART / "Chart.yaml").read_text(), re.MULTILINE)
NAME = f"registry.example/tanist:{VERSION}"
PODS = [f"tanist-{number}" for number in range(5)]
SENTINELS = "tanist:26379"


class Release:
    """The chart, installed as `tanist`."""

    def __init__(self, cluster, program, install):
        self.cluster, self.program = cluster, program
        self.count = 0
        self.tls = []
        self.install(install)

    def install(self, command):
        """Runs the documented command, and the one that shows the password."""
        run("bash", "-eu", "-c", command, cwd=ROOT, timeout=None)
        self.settle()
        notes = self.cluster.command("helm", "get", "notes", "tanist").splitlines()
        [command] = [line for line in notes if "kubectl" in line]
        self.password = output("bash", "-c", command)

    def upgrade(self, **replica):
        """Changes values."""
        values = [f"--set-json=replica.{name}={json.dumps(value)}" for name, value in replica.items()]
        self.cluster.command("helm", "upgrade", "tanist", CHART, "--reuse-values", *values)
        self.settle()

    def settle(self):
        """Waits until all pods are up to date and ready."""
        self.cluster.kubectl("rollout", "status", "statefulset/tanist", f"--timeout={kubernetes.TIMEOUT}s")

    def redis(self, *command, host="tanist-master", port=6379):
        """Sends a command to a pod or through a service."""
        login = ["--no-auth-warning", "-a", self.password]
        return self.cluster.command("redis-cli", "-e", "-h", host, "-p", port, *self.tls, *login, *command).strip()

    def check(self, members=3):
        """All members agree, no others are known, and the primary, found through its service, has all earlier writes."""

        def agree():
            group = healthy(self.program, "--sentinel", SENTINELS, self.password)[0]
            return (len(group["nodes"]), len(group["sentinels"])) == (members, members)

        wait(f"a group of {members}", agree, timeout=30)
        self.count += 1
        assert self.redis("INCR", "count") == str(self.count), "the data is not that of before"

    def others(self, pod):
        """Returns the number of other sentinels that the sentinel of a pod lists."""
        listed = self.redis("SENTINEL", "SENTINELS", "mymaster", host=f"{pod}.tanist-headless", port=26379)
        return listed.split().count("runid")

    def writing(self, what):
        return writing(what, "tanist", password=self.password)

    def primary(self):
        """Returns the pod of the primary, and that of a replica."""
        address = self.redis("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster", host="tanist", port=26379)
        primary = address.split(".")[0]
        return primary, next(pod for pod in PODS if pod != primary)


def evict(release):
    """Kubernetes evicts the pod of the primary, and no other one before that is ready again."""

    def request(pod):
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod, "namespace": "default"}}
        path = f"/api/v1/namespaces/default/pods/{pod}/eviction"
        return release.cluster.kubectl("create", "--raw", path, "-f", "-", input=json.dumps(eviction), check=False)

    primary, replica = release.primary()
    assert "Success" in request(primary)
    assert not request(replica), "two pods are evicted at once"
    release.cluster.kubectl("wait", "--for=delete", f"pod/{primary}", f"--timeout={kubernetes.TIMEOUT}s", check=False)
    release.settle()


def encrypt(release, directory, commands):
    """All connections use TLS, also those through the proxies."""
    names = "subjectAltName=DNS:tanist-master,DNS:*.tanist-headless.default.svc.cluster.local"
    file, key = certificate(directory / "tls.crt", "-addext", names)
    files = [f"--from-file={path}" for path in (file, key, f"ca.crt={file}")]
    release.cluster.kubectl("create", "secret", "generic", "certificates", *files)
    run("bash", "-eu", "-c", commands, cwd=ROOT, timeout=None)
    release.settle()
    reply = release.cluster.command("redis-cli", "-h", "tanist-master", "PING", check=False)
    assert not reply, f"reply without TLS: {reply}"
    release.tls = ["--tls", "--cacert", file, "--cert", file, "--key", key]
    # The certificate is its own authority.
    variables = {"CERT": file, "KEY": key, "CA": file}
    os.environ.update({f"TANIST_TLS_{name}_FILE": str(path) for name, path in variables.items()})
    release.check()
    with release.writing("delete the pod of the primary, with TLS"):
        release.cluster.kubectl("delete", "pod", release.primary()[0])
        release.settle()
    release.check()


def connect_to_proxies(release):
    """Adds the proxies in pods of their own. Returns a connection that has logged in."""
    cluster = release.cluster
    cluster.command("helm", "upgrade", "tanist", CHART, "--reuse-values", "--set", "proxy.enabled=true")
    cluster.kubectl("rollout", "status", "deployment/tanist-proxy", f"--timeout={kubernetes.TIMEOUT}s")
    wait("the service", lambda: "NOAUTH" in cluster.command("redis-cli", "-h", "tanist-proxy", "PING", check=False))
    link = Link(6379, 60, host="tanist-proxy")
    assert link.call("AUTH", release.password) == b"OK"
    return link


def use_proxies(release, sidecar):
    """A connection to the proxies in pods of their own outlasts a rolling update, and the sidecar reaches the primary."""
    cluster, link = release.cluster, connect_to_proxies(release)
    assert link.call("INCR", "proxied") == b"1"
    release.upgrade(configuration="maxmemory 200mb")
    assert link.call("INCR", "proxied") == b"2"

    spec = textwrap.indent(f"{sidecar}\ncontainers: [{{name: app, image: '{NAME}', args: [tanist-server]}}]", "  ")
    cluster.kubectl("apply", "-f", "-", input=f"apiVersion: v1\nkind: Pod\nmetadata: {{name: app}}\nspec:\n{spec}")
    wait("the sidecar", lambda: "the primary is" in cluster.kubectl("logs", "app", "-c", "tanist-proxy", check=False))
    cluster.kubectl("delete", "pod", "app")


def undo_flush(release, enable, restore):
    """Adds the backup, and restores the data before a FLUSHALL. No pod of a node is replaced."""
    cluster, backup = release.cluster, "deployment/tanist-backup"

    def nodes():
        return cluster.kubectl("get", "pods", "--selector=app.kubernetes.io/name=tanist", "-o", "jsonpath={.items[*].metadata.uid}")

    before = nodes()
    # The other volumes are too small for the default size, and this one must not become that of a node.
    cluster.volumes(1, "archive")
    volume = "backup.archive=volume,backup.persistence.size=8Gi,backup.persistence.storageClass=archive"
    cluster.command("bash", "-eu", "-c", f"cd {ROOT}\n{enable.replace('backup.archive=volume', volume)}")
    wait("the first snapshot", lambda: "added a snapshot" in cluster.kubectl("logs", backup, check=False))
    release.check()
    release.redis("FLUSHALL")
    search = ["exec", backup, "--", "tanist", "backup", "search", "/backup/archive"]
    wait("the log", lambda: "FLUSHALL" in cluster.kubectl(*search, check=False))
    cluster.command("bash", "-eu", "-c", f"{restore.strip()} --yes".replace(" -it ", " "))
    release.check()
    assert nodes() == before


def operate(release, install, scale):
    """Changes the release in all ways."""
    cluster = release.cluster
    release.check()
    with release.writing("delete the pod of the primary"):
        cluster.kubectl("delete", "pod", release.primary()[0])
        release.settle()
    release.check()
    with release.writing("another configuration"):
        release.upgrade(configuration="maxmemory 100mb")
    release.check()
    for pod in PODS[:3]:
        assert "104857600" in release.redis("CONFIG", "GET", "maxmemory", host=f"{pod}.tanist-headless")
    with release.writing("evict the pod of the primary"):
        evict(release)
    release.check()
    with release.writing("from three to five pods"):
        run("bash", "-eu", "-c", scale, cwd=ROOT, timeout=None)
        release.settle()
    release.check(5)
    with release.writing("from five to three pods"):
        release.upgrade(replicaCount=3)
        cluster.kubectl("wait", "--for=delete", *(f"pod/{pod}" for pod in PODS[3:]), f"--timeout={kubernetes.TIMEOUT}s")
        # The kubelet passes on the new list of nodes at its next periodic update.
        wait("the removal of two pods", lambda: all(release.others(pod) == 2 for pod in PODS[:3]))
    release.check()
    # All at once. kubectl sometimes keeps waiting after pods of the same names have started.
    cluster.kubectl("delete", "pod", *PODS[:3], "--timeout=60s", check=False)
    release.settle()
    release.check()
    cluster.command("helm", "uninstall", "tanist")
    cluster.kubectl("wait", "--for=delete", "pod", "--all", f"--timeout={kubernetes.TIMEOUT}s")
    release.install(install)
    release.check()


def shard(cluster, program, install, reshard):
    """Installs a cluster, lets it grow and shrink behind its proxies, and restarts its pods at new addresses."""
    release = Release(cluster, program, install)
    writer = Writer(Client([("tanist", 6379)], release.password))

    def check(count):
        wait("the end of surplus pods", lambda: sum("proxy" not in pod for pod in cluster.kubectl("get", "pods", "-o", "name").split()) == 2 * count)
        wait(f"{count} shards", lambda: len(healthy(program, "--cluster", "tanist:6379", release.password)) == count)
        writer.check()

    healthy(program, "--cluster", "tanist:6379", release.password)
    for _ in range(50):
        wait("a write", writer.write)
    link = connect_to_proxies(release)
    for count in (4, 2):
        command = reshard.replace("shards=4", f"shards={count}")
        run("bash", "-eu", "-c", command, cwd=ROOT, timeout=None)
        release.settle()
        check(count)
        assert [link.call("INCRBY", key, 6 - count) for key in "abc"] == [b"2" if count == 4 else b"6"] * 3
    cluster.kubectl("delete", "pod", *PODS[:4], "--timeout=60s", check=False)
    release.settle()
    check(2)


def documented_steps():
    """Returns the code blocks of the manual's page, by their sections."""
    page = Sections("start/kubernetes.md")
    counts = {"Install": 1, "The proxy": 1, "TLS": 1, "Scale": 1, "Back up and restore": 2, "Change the password": 3}
    steps = {heading: page.blocks(heading, count) for heading, count in counts.items()}
    page.require_complete()
    return steps


@pytest.fixture
def cluster(site, release_archive):
    """A Kubernetes cluster with the image. The program of the site is that of the image."""
    with tarfile.open(release_archive) as file:
        [member] = [member for member in file if member.name.endswith("/usr/bin/tanist")]
        member.name = "tanist"
        file.extract(member, site.directory, filter="data")
    site.program = site.directory / "tanist"
    images = [image.build(release_archive, site.directory, NAME), image.pause(site.directory)]
    with kubernetes.Cluster(site.directory / "cluster") as cluster:
        cluster.load(images)
        yield cluster
        cluster.print_pods()


CHANGES = [Changes.rendered, Changes.new_password, Changes.fewer_and_larger, Changes.repair, Changes.runbooks]


@pytest.mark.parametrize("change", CHANGES)
def test_group_change(cluster, change):
    change(Changes(cluster, False, documented_steps()["Change the password"]))


def test_group_operation(site, cluster):
    steps = documented_steps()
    cluster.volumes(8)
    release = Release(cluster, site.program, *steps["Install"])
    use_proxies(release, *steps["The proxy"])
    operate(release, *steps["Install"], *steps["Scale"])
    encrypt(release, site.directory, *steps["TLS"])
    undo_flush(release, *steps["Back up and restore"])


@pytest.mark.parametrize("change", CHANGES)
def test_shards_change(cluster, change):
    change(Changes(cluster, True, documented_steps()["Change the password"]))


def test_shards_operation(site, cluster):
    cluster.volumes(8)
    shard(cluster, site.program, *Sections("start/cluster.md").blocks("In Kubernetes", 2))
