#!/usr/bin/env python3
"""Installs the Helm chart in a Kubernetes cluster, and does what operators do there, while clients write.

Usage: chart_cluster.py ARCHIVE [--shards] [SCENARIO]...

ARCHIVE is the release archive of `cargo xtask package`. --shards tests cluster mode. The scenarios are `operation`, and those of
chart_changes.py.

No acknowledged write may be lost. The longest time without one is printed. See hosts.py and kubernetes.py for what the test
needs.
"""

import json
import os
import pathlib
import re
import subprocess
import sys
import tarfile
import tempfile
import textwrap

import image
import kubernetes
from chart_changes import Changes
from hosts import Page, isolate
from lab import ROOT, TARGET, watch
from lab.processes import skip, wait
from lab.resp import Link

CHART = ROOT / "deploy/helm/tanist"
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
        subprocess.run(["bash", "-eu", "-c", command], check=True, cwd=ROOT, stdout=subprocess.DEVNULL)
        self.settle()
        notes = self.cluster.command("helm", "get", "notes", "tanist").splitlines()
        [command] = [line for line in notes if "kubectl" in line]
        self.password = subprocess.run(["bash", "-c", command], check=True, capture_output=True, text=True).stdout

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
            group = watch.status(self.program, SENTINELS, self.password)
            return (len(group["nodes"]), len(group["sentinels"])) == (members, members)

        wait(f"a group of {members}", agree, timeout=30)
        self.count += 1
        assert self.redis("INCR", "count") == str(self.count), "the data is not that of before"

    def others(self, pod):
        """Returns the number of other sentinels that the sentinel of a pod lists."""
        listed = self.redis("SENTINEL", "SENTINELS", "mymaster", host=f"{pod}.tanist-headless", port=26379)
        return listed.split().count("runid")

    def writing(self, what):
        return watch.writing(self.program, SENTINELS, self.password, what)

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
    certificate, key = directory / "tls.crt", directory / "tls.key"
    names = "subjectAltName=DNS:tanist-master,DNS:*.tanist-headless.default.svc.cluster.local"
    create = ["openssl", "req", "-x509", "-nodes", "-newkey", "rsa:2048", "-subj", "/CN=tanist", "-addext", names]
    subprocess.run([*create, "-keyout", key, "-out", certificate], check=True, stderr=subprocess.DEVNULL)
    files = [f"--from-file={path}" for path in (certificate, key, f"ca.crt={certificate}")]
    release.cluster.kubectl("create", "secret", "generic", "certificates", *files)
    subprocess.run(["bash", "-eu", "-c", commands], check=True, cwd=ROOT, stdout=subprocess.DEVNULL)
    release.settle()
    reply = release.cluster.command("redis-cli", "-h", "tanist-master", "PING", check=False)
    assert not reply, f"reply without TLS: {reply}"
    release.tls = ["--tls", "--cacert", certificate, "--cert", certificate, "--key", key]
    # The certificate is its own authority.
    variables = {"CERT": certificate, "KEY": key, "CA": certificate}
    os.environ.update({f"TANIST_TLS_{name}_FILE": str(path) for name, path in variables.items()})
    release.check()
    with release.writing("delete the pod of the primary, with TLS"):
        release.cluster.kubectl("delete", "pod", release.primary()[0])
        release.settle()
    release.check()


def use_proxies(release, sidecar):
    """A connection to the proxies in pods of their own outlasts a rolling update, and the sidecar reaches the primary."""
    cluster = release.cluster
    cluster.command("helm", "upgrade", "tanist", CHART, "--reuse-values", "--set", "proxy.enabled=true")
    cluster.kubectl("rollout", "status", "deployment/tanist-proxy", f"--timeout={kubernetes.TIMEOUT}s")
    wait("the service", lambda: "NOAUTH" in cluster.command("redis-cli", "-h", "tanist-proxy", "PING", check=False))
    link = Link(6379, 60, host="tanist-proxy")
    assert (link.call("AUTH", release.password), link.call("INCR", "proxied")) == (b"OK", b"1")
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
        subprocess.run(["bash", "-eu", "-c", scale], check=True, cwd=ROOT, stdout=subprocess.DEVNULL)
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
    """Installs a cluster, lets it grow and shrink, and restarts its pods at new addresses."""
    release, keys = Release(cluster, program, install), [f"key-{number}" for number in range(50)]

    def check(count):
        wait("the end of surplus pods", lambda: len(cluster.kubectl("get", "pods", "-o", "name").split()) == 2 * count)
        wait(f"{count} shards", lambda: len(watch.shards(program, "tanist:6379", release.password)) == count)
        assert [release.redis("-c", "GET", key, host="tanist") for key in keys] == keys

    watch.shards(program, "tanist:6379", release.password)
    assert [release.redis("-c", "SET", key, key, host="tanist") for key in keys] == ["OK"] * len(keys)
    for count in (4, 2):
        command = reshard.replace("shards=4", f"shards={count}")
        subprocess.run(["bash", "-eu", "-c", command], check=True, cwd=ROOT, stdout=subprocess.DEVNULL)
        release.settle()
        check(count)
    cluster.kubectl("delete", "pod", *PODS[:4], "--timeout=60s", check=False)
    release.settle()
    check(2)


def main():
    lacks = kubernetes.missing()
    if lacks:
        skip(f"needs {', '.join(lacks)}")
    archive = pathlib.Path(sys.argv[1]).resolve()
    isolate()
    page = Page("start/kubernetes.md")
    [install], [sidecar], [change_to_tls], [scale] = (page.blocks(title, 1) for title in ("Install", "The proxy", "TLS", "Scale"))
    backup_steps = page.blocks("Back up and restore", 2)
    password_steps = page.blocks("Change the password", 3)
    page.require_complete()
    is_sharded = "--shards" in sys.argv
    names = [word for word in sys.argv[2:] if word != "--shards"]
    names = names or ["rendered", "new_password", "fewer_and_larger", "runbooks", *["from_earlier_chart"] * (not is_sharded), "operation"]
    with tempfile.TemporaryDirectory(dir=TARGET) as directory:
        directory = pathlib.Path(directory)
        with tarfile.open(archive) as file:
            [member] = [member for member in file if member.name.endswith("/usr/bin/tanist")]
            member.name = "tanist"
            file.extract(member, directory, filter="data")
        images = [image.build(archive, directory, NAME), image.pause(directory)]
        with kubernetes.Cluster(directory / "cluster") as cluster:
            cluster.load(images)
            changes = Changes(cluster, is_sharded, password_steps)

            def operation():
                cluster.volumes(8)
                if is_sharded:
                    shard(cluster, directory / "tanist", *Page("start/cluster.md").blocks("In Kubernetes", 2))
                else:
                    release = Release(cluster, directory / "tanist", install)
                    use_proxies(release, sidecar)
                    operate(release, install, scale)
                    encrypt(release, directory, change_to_tls)
                    undo_flush(release, *backup_steps)

            for name in names:
                try:
                    operation() if name == "operation" else getattr(changes, name)()
                except Exception:
                    cluster.print_pods()
                    raise
                changes.remove()
    print(f"{len(names)} passed, 0 failed")


main()
