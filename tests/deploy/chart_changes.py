"""Changes of a release that must not interrupt it, for a group and for a cluster. test_chart_cluster.py runs them in Kubernetes."""

import base64
import contextlib
import json
import os
import pathlib
import shutil
import signal
import time

from tests.lab import ROOT
from tests.lab.pages import Sections
from tests.lab.processes import poll
from tests.lab.resp import Link
from tests.lab.writes import Client, Writer

from . import kubernetes
from .chart_tools import CHART
from .kubernetes import wait
from .pods import HELD

SELECTOR = "--selector=app.kubernetes.io/name=tanist"
# Seconds without an acknowledged write that count as an outage. A pod needs longer to return through the cache of names.
OUTAGE = 8


class Application(Writer):
    """Writes through a service, with a new connection for every few keys. No login may be refused, and there may be no outage."""

    def __init__(self, service, password):
        super().__init__(Client([(service, 6379)], password, timeout=3), interval=0.1, writes_per_connection=5)

    @contextlib.contextmanager
    def writing(self, what):
        with super().writing(what, max_gap=OUTAGE):
            yield
            assert not self.client.refusals


class Changes:
    """The scenarios. Each begins without a release."""

    def __init__(self, cluster, is_sharded, password_steps):
        self.cluster, self.is_sharded, self.password_steps = cluster, is_sharded, password_steps
        self.values = ["--set=image.repository=registry.example/tanist,quorumCommit=true"]
        self.values += ["--set=cluster.enabled=true,cluster.shards=2"] * is_sharded
        self.ports = [6379] if is_sharded else [6379, 26379]

    def helm(self, verb, *values, chart=CHART):
        return self.cluster.command("helm", verb, "tanist", chart, *self.values, *values)

    def get(self, *what):
        return json.loads(self.cluster.kubectl("get", *what, "--output=json"))

    def pods(self):
        return self.get("pods", SELECTOR)["items"]

    def password(self):
        return base64.b64decode(self.get("secret/tanist")["data"]["redis-password"]).decode()

    def application(self, service="tanist-master"):
        return Application("tanist" if self.is_sharded else service, self.password())

    def settle(self):
        self.cluster.kubectl("rollout", "status", "statefulset/tanist", f"--timeout={2 * kubernetes.TIMEOUT - 10}s")
        count = self.get("statefulset/tanist")["spec"]["replicas"]
        wait("the end of surplus pods", lambda: len(self.pods()) == count, interval=1)

    def ask_all(self, password, *words, port=6379):
        """Returns the reply of each pod."""
        links = [Link(port, host=pod["status"]["podIP"]) for pod in self.pods()]
        return [link.call(*words) if link.call("AUTH", password) == b"OK" else None for link in links]

    def require_setting(self, name, value):
        replies = self.ask_all(self.password(), "CONFIG", "GET", name)
        assert replies == [[name.encode(), value.encode()]] * len(replies), replies

    def accept(self, password):
        """Returns the set of answers to whether a node or a sentinel accepts the password."""
        return {reply is not None for port in self.ports for reply in self.ask_all(password, "PING", port=port)}

    def deliver(self, password):
        """Has the kubelet update the files of one pod after another, and waits until all members accept the password."""
        for pod in self.pods():
            self.cluster.kubectl("annotate", "pod", pod["metadata"]["name"], f"updated={time.time()}", "--overwrite")
            time.sleep(2)
        wait("the new password", lambda: self.accept(password) == {True}, interval=1)

    def await_login(self, password):
        sent = lambda: {reply[1] for reply in self.ask_all(password, "CONFIG", "GET", "masterauth")}
        wait("logins with the new password", lambda: sent() == {password.encode()}, interval=1)

    def rendered(self):
        """Uses the values of other charts, and renders the chart without Kubernetes each time, as Argo CD does."""
        self.cluster.volumes(4, "fast")
        user = "replica.podSecurityContext.runAsUser=1000680000,replica.podSecurityContext.fsGroup=1000680000"
        values = [
            "--set=commonConfiguration=maxclients 500,replica.resources.limits.memory=400Mi,global.storageClass=fast",
            "--set=replica.disableCommands={FLUSHALL},replica.extraFlags={--timeout 900},networkPolicy.enabled=true",
            f"--set={user},replica.podSecurityContext.runAsGroup=0,cluster.skipwait=true",
        ]

        def sync(*more):
            text = self.helm("template", *values, *more, *["--set=cluster.skipWait=true"] * self.is_sharded)
            self.cluster.kubectl("apply", "--filename=-", input=text)

        sync()
        self.settle()
        for name, value in {"appendonly": "yes", "maxmemory": str(300 << 20), "maxclients": "500", "timeout": "900"}.items():
            self.require_setting(name, value)
        assert all(b"unknown command" in reply for reply in self.ask_all(self.password(), "FLUSHALL"))
        assert "cluster.skipwait" in self.get("statefulset/tanist")["metadata"]["annotations"]["tanist/values-without-effect"]
        self.get("networkpolicy/tanist")
        application = self.application()
        with application.writing("rendered twice"):
            sync()
            assert self.password() not in application.client.passwords
            self.deliver(self.password())
            self.await_login(self.password())
            # Long enough for the readiness probes to fail three times.
            time.sleep(16)
            states = [each for pod in self.pods() for each in pod["status"]["containerStatuses"]]
            assert all(each["ready"] and not each["restartCount"] for each in states), states

        # Only the processes of the pods have this user.
        for path in pathlib.Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if "Uid:\t1000680000" in (path / "status").read_text() and b"pause" not in (path / "cmdline").read_bytes():
                    os.kill(int(path.name), signal.SIGKILL)
        application.client.passwords = [self.password()]
        wait("restarts", lambda: all(pod["status"]["containerStatuses"][-1]["restartCount"] for pod in self.pods()), interval=1)
        application.check()
        print("all processes were killed, and no write is lost", flush=True)

        self.settle()
        with application.writing("rendered again, with a rolling update"):
            sync("--set=replica.podAnnotations.restart=now")
            application.client.passwords.append(self.password())
            self.settle()

    def new_password(self):
        """Follows the manual. The primary, or the first pod of a cluster, is replaced while both passwords are in use."""
        self.cluster.volumes(4)
        self.cluster.volumes(1, "archive")
        backup = "--set=backup.archive=volume,backup.persistence.size=8Gi,backup.persistence.storageClass=archive"
        self.helm("install", backup, *["--set=proxy.enabled=true"] * (not self.is_sharded))
        self.settle()
        application, old, new = self.application("tanist-proxy"), self.password(), "new-secret"
        add, swap, end = ([*"bash -eu -c".split(), f"cd {ROOT}\n{step}"] for step in self.password_steps)
        with application.writing("change the password"):
            self.cluster.command(*add)
            self.deliver(new)
            self.cluster.command(*swap)
            self.cluster.kubectl("delete", "pod", "tanist-0")
            self.settle()
            self.deliver(new)
            self.await_login(new)
            assert self.accept(old) == {True}
            application.client.passwords = [new]
            self.cluster.command(*end)
            self.settle()
        assert (self.accept(old), self.accept(new)) == ({False}, {True})
        wait("a write with the new password", lambda: application.client.call("SET", "archived", "1") == "OK")
        search = ["exec", "deployment/tanist-backup", "--", "tanist", "backup", "search", "/backup/archive", "--key=archived"]
        wait("its backup", lambda: "SET" in self.cluster.kubectl(*search, check=False), interval=2)

    def fewer_and_larger(self):
        """One upgrade removes two pods and changes the others. In a group, the last pod has the primary."""
        self.cluster.volumes(6)
        more, fewer = ("cluster.shards=3", "cluster.shards=2") if self.is_sharded else ("replica.replicaCount=5", "replica.replicaCount=3")
        self.helm("install", f"--set={more}")
        self.settle()
        application = self.application()
        if not self.is_sharded:
            failover = ["tanist", "failover", "--to=tanist-4.tanist-headless.default.svc.cluster.local:6379"]
            self.cluster.kubectl("exec", "tanist-0", "--container=redis", "--", *failover, "--sentinel=127.0.0.1")
        with application.writing("fewer and larger pods"):
            # An operator has forgotten skipWait after a repair.
            self.helm("upgrade", f"--set={fewer},replica.resources.limits.memory=1Gi", *["--set=cluster.skipWait=true"] * self.is_sharded)
            self.settle()
        self.require_setting("maxmemory", str(768 << 20))

    def repair(self) -> None:
        """An update begins while the first pod has an image that does not exist. The operator follows the manual."""
        self.cluster.volumes(4)
        self.helm("install")
        self.settle()
        application = self.application()
        containers = [each["name"] for each in self.pods()[0]["spec"]["containers"]]
        self.cluster.kubectl("set", "image", "pod/tanist-0", *(f"{name}=registry.example/missing" for name in containers))
        wait("the end of the first pod", lambda: all("running" not in each["state"] for each in self.pods()[0]["status"]["containerStatuses"]), interval=1)
        with application.writing("an update while the first pod is down"):
            self.cluster.kubectl("rollout", "restart", "statefulset/tanist")
            wait("a pod that waits", lambda: HELD in self.cluster.kubectl("logs", SELECTOR, "--container=redis", "--tail=-1", check=False), interval=1)
            # Long enough for the cache of names to expire.
            time.sleep(40)
            [held] = [pod for pod in self.pods() if "deletionTimestamp" in pod["metadata"]]
            assert all("running" in each["state"] for each in held["status"]["containerStatuses"] if each["name"] != "proxy"), held["status"]
            self.cluster.kubectl("delete", "pod", "tanist-0", "--wait=false")
            self.settle()
        self.cluster.command("helm", "uninstall", "tanist")
        wait("the end of all pods", lambda: not self.pods(), interval=1)

    def runbooks(self):
        """Follows the manual for an upgrade, a lost pod and, in a group, a lost majority."""

        def follow(block):
            self.cluster.command("bash", "-eu", "-c", f"cd {ROOT}\nexport REDISCLI_AUTH={self.password()}\n{block}")

        def volumes():
            return {claim["spec"].get("volumeName") for claim in self.get("persistentvolumeclaim")["items"]} - {None}

        [upgrade] = Sections("operate/upgrades.md").blocks("Upgrade containers", 1)
        [replace] = Sections("operate/lost-host.md").blocks("In Kubernetes", 1)
        [accept_loss] = Sections("operate/lost-majority.md").blocks("In Kubernetes", 1)
        self.cluster.volumes(6)
        # Another version of the chart changes all pods.
        former = shutil.copytree(CHART, self.cluster.directory / "former")
        (former / "values.yaml").write_text((CHART / "values.yaml").read_text().replace('commonConfiguration: ""', "commonConfiguration: hz 20"))
        self.helm("install", chart=former)
        self.settle()
        self.require_setting("hz", "20")
        application, first = self.application(), volumes()
        with application.writing("upgrade the chart"):
            follow(upgrade)
        self.require_setting("hz", "10")
        with application.writing("replace a pod and its volume"):
            follow(replace)
            wait("a new volume", lambda: volumes() - first, interval=1)
            self.settle()
        if self.is_sharded:
            return

        def has_all_keys():
            return all(b"-" not in reply and int(reply) >= len(application.acknowledged) for reply in self.ask_all(self.password(), "DBSIZE"))

        wait("all copies", has_all_keys, interval=1)
        follow(replace.replace("pod/tanist-2", "pod/tanist-2 pvc/data-tanist-1 pod/tanist-1"))
        wait("new pods", lambda: [pod["status"]["phase"] for pod in self.pods()] == ["Running"] * 3, interval=1)
        login = ["env", f"REDISCLI_AUTH={self.password()}"]
        status = ["exec", "tanist-0", "--container=sentinel", "--", *login, "tanist", "status", "--sentinel=127.0.0.1"]
        poll(lambda: "ACCEPT-LOSS" in self.cluster.kubectl(*status, check=False), 60, 1)
        follow(accept_loss)
        wait("a write after ACCEPT-LOSS", application.write, interval=1)
        self.settle()
        application.check()
        print("the group has continued with the data of its last volume", flush=True)
