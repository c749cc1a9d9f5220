"""Checks that each value of the chart has an effect or is named, in new and in existing releases."""

import pytest

from .chart_tools import CHART, HELM, Api, helm, library, objects_of

pytestmark = [pytest.mark.needs(HELM), pytest.mark.shared_network]
NAMED = "tanist/values-without-effect"
FIXED = {"auth": {"password": "secret"}}

# Values, and the names among them that have no effect.
UNUSED = [
    ({}, []),
    ({"quorumcommit": True, "master": {"persistence": {"size": "1Gi", "enabled": False}}}, ["master.persistence.enabled", "master.persistence.size", "quorumcommit"]),
    ({"replica": {"podLabels": {"a": "b"}, "resources": {"limits": {"cpu": 1}}, "sidecars": [], "count": 0}}, ["replica.count"]),
    ({"cluster": {"shards": 4, "replicas": 1}, "tls": {"existingSecret": "own"}}, ["cluster.shards", "tls.existingSecret"]),
    ({"cluster": {"enabled": True}, "replica": {"replicaCount": 5}, "sentinel": {"masterSet": "m"}}, ["replica.replicaCount", "sentinel.masterSet"]),
    ({"metrics": {"serviceMonitor": {"enabled": True}}}, ["metrics.serviceMonitor.enabled"]),
    ({"backup": {"enabled": True, "keep": "7d"}}, ["backup.enabled", "backup.keep"]),
    ({"backup": True}, ["backup"]),
    ({"backup": {"archive": "s3://b", "keep": "7d", "persistence": {"size": "1Gi"}}}, ["backup.persistence.size"]),
    ({"replica": {"disableCommands": ["config", "KEYS"], "podAntiAffinityPreset": "Hard"}}, ["replica.podAntiAffinityPreset", "replica.disableCommands"]),
    ({"auth": {"existingSecret": "own"}, "pdb": {"minAvailable": 2, "maxUnavailable": 2}}, ["auth.password", "pdb.maxUnavailable"]),
]

# Memory limits, and the maxmemory that follows.
LIMITS = [("1Gi", 768 << 20), ("1.5Gi", 1152 << 20), ("400M", 300_000_000), (4e9, 3_000_000_000), ("4e9", 3_000_000_000), (None, 0)]

# Values that change a running release.
RISKY = {
    "global": {"storageClass": "fast", "compatibility": {"openshift": {"adaptSecurityContext": "force"}}},
    "networkPolicy": {"enabled": True, "allowExternal": False},
    "replica": {
        "extraFlags": ["--maxmemory 1mb"],
        "disableCommands": ["FLUSHALL"],
        "podSecurityContext": {"runAsUser": 1001},
        "containerSecurityContext": {"enabled": False},
    },
    "sentinel": {"containerSecurityContext": {"runAsUser": 1001}},
}


def render(values, *options):
    """Returns the objects by their kind; of several, the first."""
    values = values | {"auth": FIXED["auth"] | values.get("auth", {})}
    items = objects_of(helm("template", "r", CHART, *(options or ["--kube-version=1.37"]), values=values))
    return {item["kind"]: item for item in reversed(items)}


def named(objects):
    return [line.split(":")[0] for line in objects["StatefulSet"]["metadata"].get("annotations", {}).get(NAMED, "").splitlines()]


def pod(objects):
    return objects["StatefulSet"]["spec"]["template"]["spec"]


def leaves(values, path=()):
    for key, value in values.items():
        yield from leaves(value, (*path, key)) if value and isinstance(value, dict) else [((*path, key), value)]


def test_names():
    yaml = library("yaml")
    defaults = yaml.safe_load((CHART / "values.yaml").read_text())
    assert yaml.safe_load((CHART / "defaults.yaml").read_text()) == defaults, "defaults.yaml differs from values.yaml"
    for values, names in [*UNUSED, (defaults | {"auth": {}}, [])]:
        assert named(render(values)) == names, values
    install = ["install", "r", CHART, "--dry-run=client", "--kubeconfig=/dev/null"]
    assert "did you mean quorumCommit?" in helm(*install, values={"quorumcommit": True}).partition("NOTES:")[2]
    assert "quorumcommit" in helm(*install, values={"quorumcommit": True, "strictValues": True}, fails=True)
    for name in ("tls", "networkPolicy"):
        assert f"set {name}.enabled" in helm(*install, values={name: True}, fails=True)
    # A default that no template reads would be neither used nor named.
    templates = "".join(path.read_text() for path in (CHART / "templates").iterdir())
    assert not [path for path, _ in leaves(defaults) if "resources" not in path and path[-1] not in templates]


def test_effects():
    def directives(values):
        text = helm("template", "r", CHART, "--kube-version=1.37", "--show-only=templates/configmap.yaml", values=values)
        return [line.strip() for line in text.partition("dir /data")[2].strip().splitlines()]

    assert directives({}) == []
    assert directives({"commonConfiguration": "save 60 1"}) == ["appendonly yes", "save 60 1"]
    assert directives({"commonConfiguration": None}) == []
    assert directives({"commonConfiguration": "# a\nAppendOnly no"}) == ["# a", "AppendOnly no"]
    renames = {"disableCommands": ["keys", "KEYS", "FLUSHDB", "CONFIG"], "configuration": "rename-command flushdb x"}
    assert [line for line in directives({"replica": renames}) if "rename" in line] == ['rename-command KEYS ""', "rename-command flushdb x"]
    for limit, maxmemory in LIMITS:
        [node, *_] = pod(render({"replica": {"resources": {"limits": {"memory": limit}}}}))["containers"]
        assert {"name": "TANIST_MAXMEMORY_DEFAULT", "value": str(maxmemory)} in node["env"], limit
    on_openshift = pod(render({}, "--kube-version=1.37", "--api-versions=security.openshift.io/v1"))["securityContext"]
    assert on_openshift["runAsNonRoot"] and not {"runAsUser", "runAsGroup", "fsGroup"} & set(on_openshift)
    assert "securityContext" not in pod(render({"replica": {"podSecurityContext": {"enabled": False}}}))
    metrics = {"metrics": {"enabled": True, "serviceMonitor": {"enabled": True, "interval": "5s"}}}
    assert [each["interval"] for each in render(metrics)["ServiceMonitor"]["spec"]["endpoints"]] == ["5s", "5s"]
    without_operator = render(metrics, "--kube-version=1.37", "--api-versions=apps/v1/StatefulSet")
    assert "ServiceMonitor" not in without_operator and "metrics.serviceMonitor.enabled" in named(without_operator)


def test_upgrades():
    """All values apply to an existing release, except the class of its volumes, which Kubernetes refuses to change."""
    with Api.serve() as options:
        Api.running = None
        new, plain = render(RISKY, *options), render({}, *options)
        assert "NetworkPolicy" in new and not named(new)
        Api.running = plain["StatefulSet"]
        Api.running["metadata"]["annotations"] = {"tanist/held-values": "networkPolicy.enabled replica.extraFlags"}
        upgraded = render(RISKY, *options)
        assert "NetworkPolicy" in upgraded and pod(upgraded) == pod(new) and named(upgraded) == ["global.storageClass"]
        assert upgraded["StatefulSet"]["spec"]["volumeClaimTemplates"] == plain["StatefulSet"]["spec"]["volumeClaimTemplates"]
