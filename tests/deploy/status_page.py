#!/usr/bin/env python3
"""Causes incidents, and reads the status page in Chromium: wide and as on a phone, light and dark.

Usage: status_page.py PROGRAM [DIRECTORY]    # PROGRAM is `tanist`; screenshots are written into the directory
"""

import base64
import contextlib
import json
import os
import pathlib
import re
import shutil
import signal
import subprocess
import sys

from lab.browser import TIMEOUT, Browser, look
from lab.group import Group
from lab.processes import Machine, isolate_network, skip, wait
from lab.resp import Link, readable

HEALTHY = "Healthy: the next failure of a member would be survived"
NOT_HEALTHY = "Not healthy: the next failure may not be survived"
NO_PRIMARY = "Not healthy: no single primary was found"


def call(port, *words):
    link = Link(port)
    with link.sock:
        return readable(link.call(*words))


class Scene:
    """The processes of one case, and the browser."""

    def __init__(self, machine, browser, program, pictures):
        self.machine, self.browser, self.program, self.pictures = machine, browser, program, pictures

    def tanist(self, *words):
        result = subprocess.run([self.program, *words], cwd=self.machine.directory, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result
        return result.stdout

    @contextlib.contextmanager
    def up(self, *options):
        """Runs a local group or cluster. Yields its nodes, a primary first."""
        try:
            self.tanist("up", "--detach", *options)
            yield sorted(json.loads(self.tanist("status", "--json", "--wait", str(TIMEOUT)))["nodes"], key=lambda node: node["role"])
        finally:
            self.tanist("down")

    def serve(self, *options):
        """Starts `tanist serve`, and opens its page. Returns the process."""
        port = self.machine.free_port()
        process = self.machine.start(self.machine.directory, [self.program, "serve", "--listen", f"127.0.0.1:{port}", *options])
        wait("the address", lambda: f":{port}/" in (self.machine.directory / "log").read_text(), TIMEOUT)
        self.open(port)
        return process

    def open(self, port):
        self.browser.call("Page.navigate", url=f"http://127.0.0.1:{port}/")
        wait("the page", lambda: self.browser.value("location.port") == str(port), TIMEOUT)
        self.shows("Nodes")

    def shows(self, *texts):
        for text in texts:
            self.browser.shows(text)

    def texts(self, selector):
        return self.browser.value(f"[...document.querySelectorAll('{selector}')].map(element => element.textContent)")

    def look(self, name):
        look(self.browser, self.pictures, name)
        assert not re.search("undefined|NaN|null|\\[object", self.browser.value("document.querySelector('main').innerHTML"))

    def gap_begins_with(self, step):
        self.shows("measured by the leader")
        steps = self.texts(".failover[open] .step:has(.gap)")
        assert steps[0].startswith(step) and steps[-1].startswith("Promotion"), steps

    def picture_for_the_manual(self):
        self.browser.call("Emulation.setDeviceMetricsOverride", width=960, height=1400, deviceScaleFactor=1, mobile=False)
        self.browser.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": "light"}])
        top, end = (self.browser.value(f"document.getElementById('{name}').offsetTop") - 8 for name in ("verdict", "set-aside"))
        clip = {"x": 0, "y": top, "width": 945, "height": end - top, "scale": 1}
        picture = self.browser.call("Page.captureScreenshot", clip=clip)["data"]
        pathlib.Path(self.pictures, "status-page.png").write_bytes(base64.b64decode(picture))


def local_group_loses_its_majority(scene):
    with scene.up("--quorum-commit") as nodes:
        server = scene.serve()
        scene.shows(HEALTHY, "Guarantee: Quorum commit. ", "a host fails", "No node reports data")
        assert call(nodes[0]["port"], "DBSIZE") == "0"
        findings = scene.texts(".finding b:nth-of-type(2)")
        report = subprocess.run([scene.program, "doctor", "--json", "--dir", scene.machine.directory / "cluster"], capture_output=True, check=False)
        assert findings and set(findings) == {finding["rule"] for finding in json.loads(report.stdout)["findings"]}, findings

        def are_lines_drawn():
            call(nodes[0]["port"], "APPEND", "key", "x" * 20_000)
            # The primary has no lag.
            return scene.browser.value("[...document.querySelectorAll('.line')].filter(line => line.getBBox().width > 60).length") >= 8

        scene.browser.value("document.querySelector('#doctor td summary').click()")
        wait("the charts", are_lines_drawn, TIMEOUT)
        assert scene.texts("#doctor td details[open]"), "an update has closed the details"
        scene.look("healthy")
        call(nodes[0]["port"], "CONFIG", "SET", "maxmemory", "1")
        scene.shows("Not healthy: writes fail")
        call(nodes[0]["port"], "CONFIG", "SET", "maxmemory", "0")
        scene.shows(HEALTHY)
        os.kill(nodes[0]["pid"], signal.SIGKILL)
        scene.shows(NOT_HEALTHY, "The primary's process ended · write gap", "If a process crashes, at worst")
        assert len(scene.texts("path.bad")) == 3
        scene.gap_begins_with("Detection")
        assert len(scene.texts(".failover")) == 1
        scene.look("crash")
        if scene.pictures:
            scene.picture_for_the_manual()
        os.kill(next(node["pid"] for node in nodes[1:] if "role:master" in call(node["port"], "INFO")), signal.SIGKILL)
        scene.shows("no node could be promoted", "Guarantee: Unknown", NO_PRIMARY)
        scene.look("outage")
        server.kill()
        scene.shows("No reply since")


def remote_group_hangs_and_sets_writes_aside(scene):
    group = Group(scene.machine, scene.program)
    nodes, sentinels = group.start(3, 3, "appendonly yes")
    target = ["--sentinel", f"127.0.0.1:{sentinels[0].port}"]
    scene.tanist("status", "--wait", str(TIMEOUT), *target)
    scene.tanist("failover", *target)
    # The page also has the failovers before its start.
    scene.serve(*target)
    scene.shows(HEALTHY, "Guarantee: Asynchronous replication. ", "The primary handed over")
    scene.gap_begins_with("Pause")

    primary = next(node for node in nodes if "role:master" in node.call("INFO"))
    link = primary.connect()
    # The replicas cannot reconnect, so only the primary has the write.
    link.call("CONFIG", "SET", "maxclients", "1")
    link.call("CLIENT", "KILL", "TYPE", "replica")
    link.call("SET", "order", "paid")
    link.call("WAITAOF", "1", "0", "0")
    primary.process.send_signal(signal.SIGSTOP)
    scene.shows("The primary did not reply in time", "last reply to PING", NOT_HEALTHY)
    primary.kill()
    primary.start()
    scene.shows("1 file with", HEALTHY)
    assert scene.texts("#set-aside .card b") == [f"127.0.0.1:{primary.port}"]
    scene.look("set-aside")
    page = scene.browser.value("location.port")

    scene.open(sentinels[0].metrics_port)
    scene.shows("this sentinel", "The primary handed over · write gap")
    scene.look("sentinel")
    scene.open(primary.metrics_port)
    scene.shows("this node", "Primary: ")
    scene.look("node")

    scene.open(page)
    sentinels[0].kill()
    wait("the view of another sentinel", lambda: f"127.0.0.1:{sentinels[0].port}no reply" in scene.texts(".card.down"), TIMEOUT)
    for sentinel in sentinels[1:]:
        sentinel.kill()
    scene.shows("Their state below is outdated", NO_PRIMARY, "The primary handed over")
    scene.look("no-sentinel")


def cluster_loses_the_given_node(scene):
    with scene.up("--shards", "3", "--quorum-commit") as nodes:
        scene.serve("--cluster", nodes[0]["address"])
        scene.shows(HEALTHY, "Guarantee: Quorum commit. ", "a cluster of 3 shards")
        assert len(scene.texts("figure")) == 9 and not scene.texts(".failover"), scene.texts(".failover")
        os.kill(nodes[0]["pid"], signal.SIGKILL)
        scene.shows(NOT_HEALTHY, "The primary's process ended", "Quorum commit with a single copy")
        scene.look("cluster")
        scene.serve()
        scene.gap_begins_with("Detection")
        assert len(scene.texts(".failover")) == 1


def markup_in_a_name_stays_text(scene):
    group = Group(scene.machine, scene.program)
    name = "<i>" + "x" * 100
    sentinel = group.add("sentinel", f"sentinel monitor {name} 127.0.0.1 {group.node().port} 1")
    sentinel.await_start()
    scene.serve("--sentinel", f"127.0.0.1:{sentinel.port}")
    scene.shows(name, "Findings")
    assert not scene.texts("i")
    scene.look("name")


def main():
    if not shutil.which("chromium"):
        skip("needs chromium")
    isolate_network()
    cases = [local_group_loses_its_majority, remote_group_hangs_and_sets_writes_aside, cluster_loses_the_given_node, markup_in_a_name_stays_text]
    with Machine() as home, contextlib.closing(Browser(home)) as browser:
        for case in cases:
            with Machine() as machine:
                try:
                    case(Scene(machine, browser, os.path.abspath(sys.argv[1]), sys.argv[2] if sys.argv[2:] else None))
                    assert not browser.errors
                except AssertionError:
                    print(browser.value("document.body.innerText"), browser.errors[:1])
                    raise
            print("ok", case.__name__, flush=True)


if __name__ == "__main__":
    main()
