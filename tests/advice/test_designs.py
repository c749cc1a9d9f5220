"""Runs what `tanist design` writes, and proves designs for random requirements."""

import json
import os
import random
import re
import statistics
import time

import pytest

from tests.deploy.chart_tools import CHART, HELM
from tests.lab import ROOT
from tests.lab.processes import poll, run, wait

VALUES = {
    "data": ["100mb", "5gb", "60gb", "200gb"],
    "ops": ["1k", "20k", "300k"],
    "use": ["store", "cache"],
    "max-loss": ["0", "2s", "5s", "20s", "10min", "all"],
    "max-downtime": ["600ms", "1s", "5s", "10min"],
    "survive": ["process", "host", "zone", "process,power", "host,power", "zone,power"],
    "host-memory": ["16gb", "64gb"],
}
WRITTEN = {
    "witnesses": "",
    "asynchronous": "--use cache --max-downtime 1s",
    "single_node": "--survive process --max-downtime 1min",
    "three_zones": "--ops 100k --survive zone,power",
}
HOSTS = ",".join(f"127.0.2.{number}" for number in range(1, 7))


def assert_only_notes(site, *arguments):
    """Sentinels and replicas need a moment to find each other."""

    def report():
        return site.tanist("doctor", *arguments, status=None)

    assert poll(lambda: "\n0 critical, 0 warnings" in report(), 30), report()


def write_design(site, requirements):
    """Returns the directory of the written files, and the choices."""
    out = site.directory / "design"
    return out, json.loads(site.tanist("design", *requirements, "--hosts", HOSTS, "--out", out, "--json"))["choices"]


each_design = pytest.mark.parametrize("requirements", [f"--data 50mb {text}".split() for text in WRITTEN.values()], ids=list(WRITTEN))


@each_design
@pytest.mark.needs("redis-cli")
def test_written_files_run_without_a_warning(site, requirements):
    out, choices = write_design(site, requirements)
    assert "not empty" in site.tanist("design", "--out", out, status=2)
    site.tanist("design", *requirements, "--verify", out / "topology.conf")
    files = sorted(out.glob("hosts/*/*/*.conf"))
    if choices["shards"] == 1:
        assert "warning:" not in site.tanist("design", *requirements, "--verify", *files)
    assert "BAD" not in site.tanist("check", *files, out / "topology.conf")
    os.environ["REDISCLI_AUTH"] = re.search(r"requirepass (\w+)", (out / "topology.conf").read_text())[1]
    for file in files:
        site.start(file.parent, [site.program, "sentinel" if file.name == "sentinel.conf" else "server", file])
    for file in files:
        address = ["-h", file.parts[-3], "-p", file.parts[-2].split("-")[1]]
        wait(f"the start of {file}", lambda address=address: "uptime" in run("redis-cli", *address, "INFO", status=None), 60)
    *_, script = re.findall(r"```sh\n(.*?)```", (out / "README.md").read_text(), re.DOTALL)
    run("sh", "-ec", script, env={**os.environ, "PATH": f"{site.program.parent}:{os.environ['PATH']}"})
    assert_only_notes(site, "--node", "127.0.2.1", *requirements)
    site.start(site.directory / "proxy", ["sh", "-ac", f"unset REDISCLI_AUTH; . {out}/proxy.env; exec {site.program} proxy $OPTIONS"])
    wait("the proxy", lambda: run("redis-cli", "-p", "6380", "MSET", "a", "1", "b", "2", status=None).strip() == "OK", 60)
    site.kill_all()
    assert_only_notes(site, "--dir", site.up("up", "--topology", out / "topology.conf"), *requirements)


@each_design
@pytest.mark.needs(HELM)
def test_written_values_render_the_chart(site, requirements):
    out, choices = write_design(site, requirements)
    text = run(HELM, "template", "r", CHART, "--kube-version", "1.35", "--values", out / "values.yaml")
    pods = max(choices["shards"] * (choices["replicas"] + 1), choices["sentinels"])
    assert f"\n  replicas: {pods}\n" in text and f"maxmemory {choices['maxmemory'] >> 20}mb" in text
    assert ("metadata.labels['topology.kubernetes.io/zone']" in text) == (choices["zones"] > 1 and choices["shards"] > 1)
    assert ("quorum-commit yes" in text) == (choices["replication"] == "quorum-commit")


@pytest.mark.parametrize("name", [None, "topology.conf", "cluster.conf"])
def test_shipped_topology_runs_without_a_warning(site, name):
    assert_only_notes(site, "--dir", site.up("up", *(["--topology", ROOT / "deploy/docker" / name] if name else [])))


def test_doctor_hides_the_password_of_a_url(site):
    for option in [[], ["--node"]]:
        assert "secret" not in site.tanist("doctor", *option, "redis://:secret@127.0.0.1", status=2)


def test_only_given_requirements_are_verified(site):
    (file := site.directory / "cache.conf").write_text("node a\nnode b\nnode c\nnode-directive maxmemory 1gb\nnode-directive maxmemory-policy allkeys-lru\n"
                                                      "node-directive repl-timeout 2\n")
    output = site.tanist("design", "--verify", file)
    assert "critical" not in output and "No requirements were given" in output
    findings = json.loads(site.tanist("design", "--verify", file, "--max-loss", 0, "--json", status=1))["findings"]
    assert {finding["requirement"] for finding in findings} == {"--max-loss 0", None}


def test_proof_holds(site, seed, options):
    """Only with `--thorough` must the times hold too, for which the machine has to be idle."""
    choose = random.Random(seed).choice
    requirements = [word for name, values in VALUES.items() for word in (f"--{name}", choose(values))]
    output = site.tanist("design", *requirements, "--prove", "--json", status=None)
    assert '"proof"' in output, f"{requirements}: {output}"
    proof = json.loads(output[output.index("{") :])["proof"]
    tested = [fault for fault in proof["faults"] if fault["measured"]]
    print(f"{' '.join(requirements)}: {proof['summary']}")
    for fault in tested:
        loss, downtime = (f"{fault['measured'][name]['text']} of {fault[f'predicted_{name}']['text']}" for name in ("loss", "downtime"))
        print(f"  {fault['fault']}: lost {loss}; down {downtime}", flush=True)
    assert all(fault["measured"]["lost"] == 0 for fault in tested if fault["predicted_loss"]["kind"] == "none")
    assert all(fault["measured"]["acknowledged"] for fault in tested)
    assert proof["holds"] or not options.thorough


@pytest.mark.extra
def test_doctor_checks_a_hundred_nodes(site):
    site.up("up", "--shards", 50, "--directive", "cluster-node-timeout 15000")
    times = []
    for _ in range(5):
        start = time.monotonic()
        assert "100 nodes" in site.tanist("doctor", "--node", "127.0.0.1")
        times.append(time.monotonic() - start)
    print(f"100 nodes: {statistics.median(times):.2f} s ({min(times):.2f} to {max(times):.2f})")
