#!/usr/bin/env python3
"""Runs what `tanist design` writes, and proves designs for random requirements.

Usage: designs.py PROGRAM [--proofs N [--seed N] [--untimed]] [--time-doctor]    # PROGRAM is `tanist`

Needs root. With `--untimed`, a proof fails only if it loses a write where none may be lost, as on a busy machine.
With `--time-doctor`, it only prints how long `tanist doctor` takes on a cluster of 100 nodes.
"""

import argparse
import json
import os
import random
import re
import shutil
import statistics
import time

from lab import ROOT
from lab.cluster import isolate, run
from lab.processes import Machine, skip, wait

HELM = shutil.which(os.environ.get("HELM", "helm"))
VALUES = {
    "data": ["100mb", "5gb", "60gb", "200gb"],
    "ops": ["1k", "20k", "300k"],
    "use": ["store", "cache"],
    "max-loss": ["0", "2s", "5s", "20s", "10min", "all"],
    "max-downtime": ["600ms", "1s", "5s", "10min"],
    "survive": ["process", "host", "zone", "process,power", "host,power", "zone,power"],
    "host-memory": ["16gb", "64gb"],
}
# A group with witnesses, an asynchronous one, a single node, and a cluster in three zones.
WRITTEN = ["", "--use cache --max-downtime 1s", "--survive process --max-downtime 1min", "--ops 100k --survive zone,power"]
HOSTS = ",".join(f"127.0.2.{number}" for number in range(1, 7))


def assert_only_notes(tanist, *arguments):
    """Sentinels and replicas need a moment to find each other."""
    outputs = []

    def is_clean():
        outputs.append(run(tanist, "doctor", *arguments, status=None))
        return "\n0 critical, 0 warnings" in outputs[-1]

    try:
        wait("a report without warnings", is_clean, 30)
    except AssertionError:
        raise AssertionError(outputs[-1]) from None


def run_written_files(tanist, requirements):
    with Machine() as machine:
        out, requirements = machine.directory / "design", ["--data", "50mb", *requirements.split()]
        design = json.loads(run(tanist, "design", *requirements, "--hosts", HOSTS, "--out", out, "--json"))
        assert "not empty" in run(tanist, "design", "--out", out, status=2)
        run(tanist, "design", *requirements, "--verify", out / "topology.conf")
        files, shards = sorted(out.glob("hosts/*/*/*.conf")), design["choices"]["shards"]
        if shards == 1:
            assert "warning:" not in run(tanist, "design", *requirements, "--verify", *files)
        assert "BAD" not in run(tanist, "check", *files, out / "topology.conf")
        render_chart(out / "values.yaml", design["choices"])
        os.environ["REDISCLI_AUTH"] = re.search(r"requirepass (\w+)", (out / "topology.conf").read_text())[1]
        for file in files:
            machine.start(file.parent, [tanist, "sentinel" if file.name == "sentinel.conf" else "server", file])
        for file in files:
            address = ["-h", file.parts[-3], "-p", file.parts[-2].split("-")[1]]
            wait(f"the start of {file}", lambda address=address: "uptime" in run("redis-cli", *address, "INFO", status=None), 60)
        *_, script = re.findall(r"```sh\n(.*?)```", (out / "README.md").read_text(), re.DOTALL)
        run("sh", "-ec", script, env={**os.environ, "PATH": f"{os.path.dirname(tanist)}:{os.environ['PATH']}"})
        assert_only_notes(tanist, "--node", "127.0.2.1", *requirements)
        for process in machine.processes:
            process.kill()
            process.wait()
        run_topology(tanist, out / "topology.conf", *requirements)


def verify_only_given_requirements(tanist):
    with Machine() as machine:
        (file := machine.directory / "cache.conf").write_text("node a\nnode b\nnode c\nnode-directive maxmemory 1gb\nnode-directive maxmemory-policy allkeys-lru\n")
        output = run(tanist, "design", "--verify", file)
        assert "critical" not in output and "No requirements were given" in output, output
        findings = json.loads(run(tanist, "design", "--verify", file, "--max-loss", 0, "--json", status=1))["findings"]
        assert {finding["requirement"] for finding in findings} == {"--max-loss 0", None}, findings


def render_chart(values, choices):
    if HELM:
        text = run(HELM, "template", "r", ROOT / "deploy/helm/tanist", "--kube-version", "1.35", "--values", values)
        pods = max(choices["shards"] * (choices["replicas"] + 1), choices["sentinels"])
        assert f"\n  replicas: {pods}\n" in text and f"maxmemory {choices['maxmemory'] >> 20}mb" in text, text
        assert ("metadata.labels['topology.kubernetes.io/zone']" in text) == (choices["zones"] > 1 and choices["shards"] > 1)
        assert ("quorum-commit yes" in text) == (choices["replication"] == "quorum-commit")


def run_topology(tanist, file, *requirements):
    with Machine() as machine:
        run(tanist, "up", "--detach", "--dir", machine.directory / "up", *(["--topology", file] if file else []))
        try:
            assert_only_notes(tanist, "--dir", machine.directory / "up", *requirements)
        finally:
            run(tanist, "down", "--force", "--dir", machine.directory / "up")


def prove(tanist, seed, is_timed):
    choose = random.Random(seed).choice
    requirements = [word for name, values in VALUES.items() for word in (f"--{name}", choose(values))]
    output = run(tanist, "design", *requirements, "--prove", "--json", status=None)
    assert '"proof"' in output, f"{requirements}: {output}"
    proof = json.loads(output[output.index("{") :])["proof"]
    tested = [fault for fault in proof["faults"] if fault["measured"]]
    keeps_writes = all(fault["measured"]["lost"] == 0 for fault in tested if fault["predicted_loss"]["kind"] == "none")
    holds = keeps_writes and all(fault["measured"]["acknowledged"] for fault in tested) and (proof["holds"] or not is_timed)
    print(f"{'holds' if holds else 'FAILED'}: {' '.join(requirements)}: {proof['summary']}")
    for fault in tested:
        loss, downtime = (f"{fault['measured'][name]['text']} of {fault[f'predicted_{name}']['text']}" for name in ("loss", "downtime"))
        print(f"  {fault['fault']}: lost {loss}; down {downtime}", flush=True)
    return holds


def time_doctor(tanist):
    with Machine() as machine:
        run(tanist, "up", "--detach", "--shards", 50, "--directive", "cluster-node-timeout 15000", "--dir", machine.directory / "up")
        times = []
        for _ in range(5):
            start = time.monotonic()
            assert "100 nodes" in run(tanist, "doctor", "--node", "127.0.0.1")
            times.append(time.monotonic() - start)
        run(tanist, "down", "--force", "--dir", machine.directory / "up")
    print(f"100 nodes: {statistics.median(times):.2f} s ({min(times):.2f} to {max(times):.2f})")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("program", type=os.path.abspath)
    parser.add_argument("--proofs", type=int, default=0)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--untimed", action="store_true")
    parser.add_argument("--time-doctor", action="store_true")
    options = parser.parse_args()
    isolate()
    tanist = options.program
    if options.time_doctor:
        return time_doctor(tanist)
    if options.proofs:
        results = [prove(tanist, seed, not options.untimed) for seed in range(options.seed, options.seed + options.proofs)]
        print(f"{results.count(True)} of {len(results)} proofs hold")
        raise SystemExit(not all(results))
    for option in [[], ["--node"]]:
        assert "secret" not in run(tanist, "doctor", *option, "redis://:secret@127.0.0.1", status=2)
    verify_only_given_requirements(tanist)
    for requirements in WRITTEN:
        run_written_files(tanist, requirements)
    for shipped in [None, ROOT / "deploy/docker/topology.conf", ROOT / "deploy/docker/cluster.conf"]:
        run_topology(tanist, shipped)
    print(f"{len(WRITTEN)} designs and 3 shipped deployments run without a warning")
    if not HELM:
        skip("needs Helm to check the values for the chart; all other checks have passed")


main()
