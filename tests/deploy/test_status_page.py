"""Causes incidents, and reads the status page in Chromium: wide and as on a phone, light and dark.

`--keep` saves the screenshots. Among them is status-page.png for the manual.
"""

import json
import os
import re
import resource
import signal

import pytest

from tests.lab.browser import TIMEOUT
from tests.lab.processes import wait
from tests.lab.resp import call

pytestmark = [pytest.mark.needs("chromium"), pytest.mark.site(has_metrics=True)]
HEALTHY = "Healthy: the next failure of a member would be survived"
NOT_HEALTHY = "Not healthy: writes work, but the next failure may not be survived"
WRITES_FAIL = "Not healthy: writes fail"


class Scene:
    """The processes of one test, and the browser."""

    def __init__(self, site, browser):
        self.site, self.browser = site, browser

    def up(self, *options):
        """Starts a local group or cluster in the default directory. Returns its nodes, a primary first."""
        self.site.up("cluster", *options)
        report = json.loads(self.site.tanist("status", "--json", "--wait", TIMEOUT))
        return sorted(report["nodes"], key=lambda node: node["role"])

    def serve(self, *options):
        """Starts `tanist serve`, and opens its page. Returns the process."""
        port = self.site.free_port()
        process = self.site.start(self.site.directory, [self.site.program, "serve", "--listen", f"127.0.0.1:{port}", *options])
        wait("the address", lambda: f":{port}/" in (self.site.directory / "log").read_text(), TIMEOUT)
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
        self.browser.look(name)
        assert not re.search("undefined|NaN|null|\\[object", self.browser.value("document.querySelector('main').innerHTML"))

    def gap_begins_with(self, step):
        self.shows("measured by the leader")
        steps = self.texts(".failover[open] .step:has(.gap)")
        assert steps[0].startswith(step) and steps[-1].startswith("Promotion"), steps

    def picture_for_the_manual(self):
        self.browser.resize(960, 1400, "light")
        top, end = (self.browser.value(f"document.getElementById('{name}').offsetTop") - 8 for name in ("verdict", "set-aside"))
        clip = {"x": 0, "y": top, "width": 945, "height": end - top, "scale": 1}
        self.browser.screenshot("status-page", clip=clip)


@pytest.fixture
def scene(site, browser):
    return Scene(site, browser)


def test_local_group_loses_its_majority(site, scene):
    nodes = scene.up("--quorum-commit")
    server = scene.serve()
    scene.shows(HEALTHY, "Guarantee: Quorum commit. ", "a host fails", "No node reports data")
    assert call(nodes[0]["port"], "DBSIZE") == b"0"
    findings = scene.texts(".finding b:nth-of-type(2)")
    report = site.report("doctor", "--dir", site.directory / "cluster")
    assert findings and set(findings) == {finding["rule"] for finding in report["findings"] if finding["cause"] is None}, findings

    def are_lines_drawn():
        call(nodes[0]["port"], "APPEND", "key", "x" * 20_000)
        # The primary has no lag.
        return scene.browser.value("[...document.querySelectorAll('.line')].filter(line => line.getBBox().width > 60).length") >= 8

    scene.browser.value("document.querySelector('#doctor td summary').click()")
    wait("the charts", are_lines_drawn, TIMEOUT)
    assert scene.texts("#doctor td details[open]"), "an update has closed the details"
    scene.look("healthy")
    call(nodes[0]["port"], "CONFIG", "SET", "maxmemory", "1")
    scene.shows(WRITES_FAIL)
    assert any(f":{nodes[0]['port']}primaryit does not accept writes" in text for text in scene.texts(".cards .down"))
    call(nodes[0]["port"], "CONFIG", "SET", "maxmemory", "0")
    scene.shows(HEALTHY)
    os.kill(nodes[0]["pid"], signal.SIGKILL)
    scene.shows(NOT_HEALTHY, "The primary's process ended · write gap", "If a process crashes, at worst", "For the same reason: ")
    assert len(scene.texts("path.bad")) == 3
    scene.gap_begins_with("Detection")
    assert len(scene.texts(".failover")) == 1
    scene.look("crash")
    scene.picture_for_the_manual()
    os.kill(next(node["pid"] for node in nodes[1:] if b"role:master" in call(node["port"], "INFO")), signal.SIGKILL)
    scene.shows("no node could be promoted", "Guarantee: Unknown", WRITES_FAIL)
    scene.look("outage")
    server.kill()
    scene.shows("No reply since")


def test_full_disk_is_one_finding_on_the_tile_of_its_node(scene):
    primary, full, _ = scene.up("--quorum-commit", "--directive", "appendonly yes")
    scene.serve()
    scene.shows(HEALTHY)
    resource.prlimit(full["pid"], resource.RLIMIT_FSIZE, (0, resource.RLIM_INFINITY))
    call(primary["port"], "SET", "key", "value")
    call(full["port"], "BGSAVE")
    scene.shows(NOT_HEALTHY, "Then send BGSAVE", "Doctor: 1 critical, 0 warnings")
    assert len(scene.texts("#verdict p.bad:not(:has(a))")) == 1
    [tile] = scene.texts(".cards .down")
    assert f":{full['port']}" in tile and "cannot write its files" in tile, tile
    scene.look("full-disk")


def test_remote_group_hangs_and_sets_writes_aside(site, scene):
    nodes, sentinels = site.group("appendonly yes", "quorum-commit no")
    target = ["--sentinel", f"127.0.0.1:{sentinels[0].port}"]
    site.tanist("status", "--wait", str(TIMEOUT), *target)
    site.tanist("failover", *target)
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
    down = {f"127.0.0.1:{sentinel.port}no reply" for sentinel in sentinels}
    wait("the sentinels that the nodes have stored", lambda: set(scene.texts(".cards .down")) == down, TIMEOUT)
    scene.shows(NOT_HEALTHY, "The primary handed over")
    assert "Add a host" not in " ".join(scene.texts("#verdict"))
    scene.look("no-sentinel")
    for node in nodes:
        node.kill()
    scene.shows("Their state below is outdated", "Not healthy: no member replies")


def test_page_of_a_node_shows_why_it_refuses_commands(site, scene):
    node = site.node()
    scene.open(node.metrics_port)
    for name, bad, error in ("maxmemory", "1", "OOM"), ("min-replicas-to-write", "1", "NOREPLICAS"):
        node.call("CONFIG", "SET", name, bad)
        scene.shows(f"Clients get this error: {error}", "it refuses commands")
        node.call("CONFIG", "SET", name, "0")
        scene.shows("Primary: this node")
    for setting, error in ("quorum-commit yes", "MASTERDOWN"), ("cluster-enabled yes", "CLUSTERDOWN"):
        scene.open(site.node(setting).metrics_port)
        scene.shows(f"Clients get this error: {error}")
    scene.look("refusing-node")


def test_lost_shard_comes_first_and_alone_is_red(scene):
    nodes = scene.up("--shards", "3")
    last = call(nodes[0]["port"], "CLUSTER", "NODES").decode()
    owner = next(line.split()[0] for line in last.splitlines() if line.endswith("-16383"))
    ports = [int(re.search(r":(\d+)@", line)[1]) for line in last.splitlines() if owner in line]
    scene.serve()
    scene.shows(HEALTHY)
    for node in nodes:
        if node["port"] in ports:
            os.kill(node["pid"], signal.SIGKILL)
    scene.shows(WRITES_FAIL, "It refuses writes until the lost shard is back")
    assert scene.texts(".group h1")[0].endswith("16383"), scene.texts(".group h1")
    assert len(scene.texts(".group header .bad")) == 1, scene.texts(".group header .bad")
    assert len(scene.texts(".cards .down")) == len(ports), scene.texts(".cards .down")
    scene.look("lost-shard")


def test_shard_that_refuses_writes_comes_first(scene):
    nodes = scene.up("--shards", "3")
    scene.serve()
    scene.shows(HEALTHY)
    call(nodes[2]["port"], "CONFIG", "SET", "maxmemory", "1")
    wait("the last shard comes first", lambda: scene.texts(".group h1")[0].endswith("16383"))
    assert scene.texts(".group header .bad") == [f"Primary: {nodes[2]['address']}"]
    scene.look("refusing-shard")


def test_cluster_loses_the_given_node(site, scene):
    nodes = scene.up("--shards", "3", "--quorum-commit")
    scene.serve("--cluster", nodes[0]["address"])
    scene.shows(HEALTHY, "Guarantee: Quorum commit. ", "a cluster of 3 shards")
    assert len(scene.texts("figure")) == 9 and not scene.texts(".failover"), scene.texts(".failover")
    os.kill(nodes[0]["pid"], signal.SIGKILL)
    scene.shows(NOT_HEALTHY, "The primary's process ended", "Quorum commit with a single copy")
    scene.look("cluster")
    scene.serve()
    scene.gap_begins_with("Detection")
    assert len(scene.texts(".failover")) == 1


def test_markup_in_a_name_stays_text(site, scene):
    name = site.name = "<i>" + "x" * 100
    sentinel = site.sentinel(site.node(), quorum=1)
    scene.serve("--sentinel", f"127.0.0.1:{sentinel.port}")
    scene.shows(name, "Findings")
    assert not scene.texts("i")
    scene.look("name")
