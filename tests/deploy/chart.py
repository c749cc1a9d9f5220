#!/usr/bin/env python3
"""Checks the Helm chart: Helm lints and renders it with several values, and every object fits the schemas of Kubernetes.

Usage: chart.py [--print]    # --print shows the objects

Needs `helm` (or its path in HELM) and python3 with venv. The schemas are installed with pip.
"""

import json
import os
import pathlib
import shutil
import subprocess
import sys

from lab import ROOT, TARGET

CHART = ROOT / "deploy/helm/tanist"
VENV = TARGET / "chart-venv"
HELM = os.environ.get("HELM", "helm")
REQUIREMENTS = pathlib.Path(__file__).with_name("requirements.txt")
# The oldest version that Chart.yaml accepts, and a recent one.
VERSIONS = ["1.25", "1.37"]

# Values, and texts that the objects must contain.
CASES = [
    (
        {},
        [
            "TANIST_SENTINEL_PASSWORD_FILE",
            "preferredDuringScheduling",
            "volumeClaimTemplates",
            "\n    group mymaster\n",
            "\n    sentinel-directive failover-timeout 60000\n",
        ],
    ),
    (
        {"auth": {"existingSecret": "mine", "existingSecretPasswordKey": "key"}, "replica": {"replicaCount": 5}},
        ['secretName: "mine"', 'key: "key"', "\n    node r-tanist-2.r-tanist-headless.ns.svc.cluster.local\n"],
    ),
    (
        {"tls": {"enabled": True, "existingSecret": "certificates", "certCAFilename": "own.crt", "authClients": False}},
        [
            'secretName: "certificates"',
            "value: /etc/tanist/tls/own.crt",
            'TANIST_TLS_AUTH_CLIENTS\n              value: "no"',
            "\n    node-directive tls-auto-reload-interval 60\n",
        ],
    ),
    (
        {
            "auth": {"enabled": False},
            # As in `helm upgrade --reuse-values` after an installation without these values.
            "tls": None,
            "masterService": {"enabled": False},
            "metrics": {"enabled": True},
            "replica": {
                "persistence": {"enabled": False},
                "podAntiAffinityPreset": "hard",
                "configuration": "maxmemory 1gb\nmaxmemory-policy allkeys-lru",
                "nodeSelector": {"disk": "fast"},
                "tolerations": [{"key": "a", "operator": "Exists"}],
                "podLabels": {"a": "b"},
                "podAnnotations": {"a": "b"},
                "priorityClassName": "high",
            },
            "image": {"pullSecrets": ["registry"]},
        },
        ["requiredDuringScheduling", "emptyDir", "\n    maxmemory-policy allkeys-lru\n", "--metrics-port 9122"],
    ),
    ({"metrics": None, "masterService": None, "pdb": None}, []),
    # Values that YAML reads as numbers or booleans where Kubernetes needs text, and forms of other charts.
    (
        {
            "auth": {"password": "12345678", "existingSecretPasswordKey": 7},
            "tls": {"enabled": True, "existingSecret": 2026, "authClients": "optional"},
            "image": {"registry": "registry.example", "tag": "1.10", "pullSecrets": [{"name": "registry"}, 5]},
            "sentinel": {"masterSet": 10000000, "failoverTimeout": 1800000, "downAfterMilliseconds": "900"},
            "service": {"annotations": {"internal": True}},
            "pdb": {"maxUnavailable": ""},
            "replica": {
                "persistence": {"storageClass": "-", "size": 10000000000},
                "podAntiAffinityPreset": None,
                "podLabels": {"version": 2},
                "podAnnotations": {"prometheus.io/scrape": True, "prometheus.io/port": 9121},
                "nodeSelector": {"fast": True},
                "priorityClassName": 1000,
                "configuration": "  maxmemory 1gb\r\n\r\nsave 60 1\r\n",
            },
        },
        [
            '"7": "MTIzNDU2Nzg="',
            '"registry.example/tanist:1.10"',
            'value: "optional"',
            "group 10000000\n",
            "failover-timeout 1800000\n",
            "maxUnavailable: 1\n",
            'storageClassName: ""',
            '- name: "registry"',
        ],
    ),
]

# Arguments of `--set`, and a text that the objects or the error must contain.
OPTIONS = [
    ("auth.password=123456", '"MTIzNDU2"'),
    ("image.tag=20261226", '"tanist:20261226"'),
    ("metrics.enabled=true,metrics.podMonitor=null", "--metrics-port 9122"),
    ("auth.password=0", '"MA=="'),
    ("auth.password=007", '"MDA3"'),
    ("auth.password=123456789012345678", '"MTIzNDU2Nzg5MDEyMzQ1Njc4"'),
    ("replica.persistence.storageClass=-", 'storageClassName: ""'),
    ("pdb.minAvailable=2", "spec:\n  minAvailable: 2\n  selector"),
    ("metrics.enabled=true,metrics.podMonitor.enabled=true,metrics.podMonitor.additionalLabels.a=1", 'a: "1"'),
]

# Values that would be changed silently, and the beginning of the error.
REFUSED = [
    ({"auth": {"password": 1.5}}, "auth.password was not read as text"),
    ({"auth": {"password": 1e3}}, "auth.password was not read as text"),
    ({"image": {"tag": 1.10}}, "image.tag was not read as text"),
    ({"auth": {"password": True}}, "auth.password was not read as text"),
    ({"auth": {"password": 12345678901234567890}}, "auth.password was not read as text"),
    ({"sentinel": {"downAfterMilliseconds": "5s"}}, "sentinel.downAfterMilliseconds must be a whole number"),
    ({"sentinel": {"masterSet": "my master"}}, "sentinel.masterSet must be a name"),
]

# Values of `replica`, and for how many seconds each container then keeps serving after SIGTERM.
DRAINS = [({}, "5"), ({"drainSeconds": None}, "5"), ({"drainSeconds": 0}, "0"), ({"terminationGracePeriodSeconds": 6}, "3")]


def install():
    """Runs this program again with the packages that it needs."""
    stamp = VENV / "installed"
    if not stamp.exists() or stamp.read_text() != REQUIREMENTS.read_text():
        subprocess.run([sys.executable, "-m", "venv", "--clear", VENV], check=True)
        subprocess.run([VENV / "bin/pip", "install", "--quiet", "-r", REQUIREMENTS], check=True)
        stamp.write_text(REQUIREMENTS.read_text())
    sys.exit(subprocess.run([VENV / "bin/python", __file__, *sys.argv[1:]]).returncode)


def helm(*arguments, values, fails=False):
    """Runs Helm with the values as its input, and returns its output, or its error if it is meant to fail."""
    command = [HELM, *arguments, "--values", "-"]
    run = subprocess.run(command, input=json.dumps(values), capture_output=True, text=True)
    if (run.returncode != 0) != fails:
        sys.exit(f"{' '.join(map(str, command))} with {values}:\n{run.stdout}{run.stderr}")
    return run.stderr if fails else run.stdout


def main():
    if not shutil.which(HELM):
        sys.exit(print(f"skipped: the program '{HELM}' is missing. Install Helm, or set HELM to its path"))
    if pathlib.Path(sys.prefix) != VENV:
        install()
    import kubernetes_validate
    import yaml

    objects = 0
    for values, expected in CASES:
        for version in VERSIONS:
            kube = ["--kube-version", version]
            helm("lint", "--strict", CHART, *kube, values=values)
            text = helm("template", "r", CHART, "--namespace", "ns", *kube, values=values)
            if "--print" in sys.argv:
                print(text)
            missing = [part for part in expected if part not in text]
            assert not missing, f"{missing} missing with {values}"
            for item in filter(None, yaml.safe_load_all(text)):
                objects += 1
                kubernetes_validate.validate(item, version, strict=True)
    # YAML would read this name of a release as a boolean.
    template = ["template", "on", CHART, "--kube-version", VERSIONS[-1]]
    for option, expected in OPTIONS:
        assert expected in helm(*template, "--set", option, values={}), f"{expected} missing with {option}"
    for values, expected in REFUSED:
        assert expected in helm(*template, values=values, fails=True), f"{values} is not refused with '{expected}'"
    for values, seconds in DRAINS:
        items = yaml.safe_load_all(helm(*template, values={"replica": values}))
        [pod] = [item["spec"]["template"] for item in items if item and item["kind"] == "StatefulSet"]
        assert pod["metadata"]["labels"]["app.kubernetes.io/instance"] == "on"
        drain = {"name": "TANIST_DRAIN_SECONDS", "value": seconds}
        assert [drain in container["env"] for container in pod["spec"]["containers"]] == [True] * 3, values
    print(f"{objects} objects are valid")


main()
