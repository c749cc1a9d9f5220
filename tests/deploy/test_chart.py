"""Checks the Helm chart: Helm lints and renders it with several values, and every object fits the schemas of Kubernetes."""

import pytest

from .chart_tools import CHART, HELM, Api, helm, library, objects_of

pytestmark = [pytest.mark.needs(HELM), pytest.mark.shared_network]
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
        ],
    ),
    (
        {"auth": {"existingSecret": "mine", "existingSecretPasswordKey": "key"}, "replica": {"replicaCount": 5}},
        [
            'secretName: "mine"',
            'key: "key"',
            "\n    node r-tanist-2.r-tanist-headless.ns.svc.cluster.local\n",
            "\n    r-tanist-4.r-tanist-headless.ns.svc.cluster.local\n",
        ],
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
            # Values may be null.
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
    ({"metrics": None, "masterService": None, "pdb": None, "cluster": None, "proxy": None}, []),
    (
        {"proxy": {"enabled": True, "imageTag": "own"}, "tls": {"enabled": True, "existingSecret": "certificates"}},
        ["kind: Deployment", '"tanist:own"', "--client-cacert="],
    ),
    ({"proxy": {"enabled": True}, "cluster": {"enabled": True}}, ["- --port=6379\n            - --announce=r-tanist-proxy.ns:6379\n"]),
    (
        {"cluster": {"enabled": True, "shards": 4, "replicas": 0}, "tls": {"enabled": True, "existingSecret": "own"}},
        ["\n  replicas: 4\n", "\n    shards 4\n", "\n    node r-tanist-3.", "endpoint-type hostname", "kind: Job"],
    ),
    (
        {
            "global": {"storageClass": "fast"},
            "proxy": {"enabled": True},
            "metrics": {"enabled": True},
            "networkPolicy": {"enabled": True, "allowExternal": False, "ingressNSMatchLabels": {"team": 7}, "extraIngress": [{}]},
            "replica": {"extraFlags": ["--hz 20"], "podSecurityContext": {"enabled": True, "runAsUser": 1000680000}},
            "sentinel": {"containerSecurityContext": {"runAsUser": 1001}},
        },
        ['storageClassName: "fast"', 'r-tanist-client: "true"', 'team: "7"', '- "--hz 20"', "runAsUser: 1000680000", "User: 1001"],
    ),
    (
        {
            "backup": {
                "archive": "s3://bucket/orders",
                "existingSecret": "s3",
                "extraEnvVars": [{"name": "A", "value": True}, {"name": "B", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
                "serviceAccountName": "role",
                "scratchVolume": {"emptyDir": {"sizeLimit": "9Gi"}},
                "extraVolumes": [{"name": "ca", "configMap": {"name": "ca"}}],
                "extraVolumeMounts": [{"name": "ca", "mountPath": "/ca"}],
                "podLabels": {"a": 1},
                "podAnnotations": {"a": 1},
            },
            "tls": {"enabled": True, "existingSecret": "own"},
            "metrics": {"enabled": True},
            "networkPolicy": {"enabled": True},
        },
        ['"--to=s3://bucket/orders"', '"--keep=14d"', '"value":"true"', "workingDir: /\n", "reshard, tanist-backup]", "{port: 9124}"],
    ),
    (
        {
            # Values may be null.
            "backup": {"archive": "volume", "adopt": True, "snapshotEvery": None, "persistence": None, "resources": None},
            "cluster": {"enabled": True},
            "global": {"storageClass": "fast"},
        },
        ['"--to=/backup/archive"', '"--snapshot-every=6h"', "- --adopt", "type: Recreate", "policy: keep", 'storage: "50Gi"'],
    ),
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
    ("quorumCommit=true", "\n    quorum-commit yes\n"),
    ("sentinel.silentAfterMilliseconds=0", "silent-after-milliseconds 0\n"),
    ("backup.archive=volume,backup.keep=", '- --follow\n            - "--snapshot-every=6h"'),
    ("backup.archive=volume,backup.persistence.existingClaim=own", 'claimName: "own"'),
    ("backup.archive=volume,metrics.enabled=true,metrics.podMonitor.enabled=true", "tanist-proxy, tanist-backup]"),
    ("backup.archive=volume,metrics.enabled=true,metrics.serviceMonitor.enabled=true", "name: on-tanist-backup-stats"),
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
    ({"tls": {"enabled": "later"}}, "tls.enabled must be true or false"),
    ({"replica": {"persistence": None}}, "replica.persistence is missing"),
    ({"cluster": {"enabled": True, "shards": 0}}, "cluster.shards must be at least 1"),
    ({"backup": {"archive": "/data"}}, "backup.archive must be s3://BUCKET/PREFIX"),
    ({"backup": {"archive": "volume", "keep": 14}}, "backup.keep must be a time with a unit"),
    ({"quorumCommit": "maybe"}, "quorumCommit must be true or false"),
    ({"sentinel": {"masterSet": "my master"}}, "sentinel.masterSet must be a name"),
]

# Each must render the same objects as text and as a boolean.
SWITCHES = [
    "auth.enabled",
    "auth.sentinel",
    "tls.enabled",
    "quorumCommit",
    "cluster.enabled",
    "replica.persistence.enabled",
    "masterService.enabled",
    "proxy.enabled",
    "pdb.create",
    "metrics.enabled",
    "metrics.podMonitor.enabled",
]

# Values of `replica`, and for how many seconds each container then keeps serving after SIGTERM.
DRAINS = [({}, "5"), ({"drainSeconds": None}, "5"), ({"drainSeconds": 0}, "0"), ({"terminationGracePeriodSeconds": 6}, "3")]
# Values of `replica`, and the seconds that a stopping pod then has to wait for another one, and to end.
HOLDS = [({}, 3600, 120), ({"holdSeconds": None}, 3600, 120), ({"holdSeconds": 0, "terminationGracePeriodSeconds": 600}, 0, 600)]

# With quorum commit: the number of running pods, and the minimum to which an upgrade may reduce it.
MINIMUM_PODS = [(2, 2), (3, 2), (4, 3), (5, 3), (7, 5)]


def test_scaling():
    """An upgrade must not remove the majority of quorum commit, nor turn a group into a cluster."""
    with Api.serve() as options:
        template = ["template", "r", CHART, *options]
        pod = {"spec": {"containers": [{"name": "redis"}, {"name": "sentinel"}]}}
        for replicas, minimum in MINIMUM_PODS:
            Api.running = {"apiVersion": "apps/v1", "kind": "StatefulSet", "spec": {"replicas": replicas, "template": pod}}
            for count in (minimum, minimum - 1):
                values = {"quorumCommit": True, "auth": {"enabled": False}, "pdb": None, "replica": {"replicaCount": count}}
                text = helm(*template, values=values, fails=count < minimum)
                assert count == minimum or f"must be at least {minimum} " in text, text
        assert "cannot change" in helm(*template, values={"cluster": {"enabled": True}, "auth": {"enabled": False}}, fails=True)


@pytest.mark.parametrize("is_cluster", [False, True])
def test_upgrade_without_the_value_keeps_quorum_commit(monkeypatch, is_cluster):
    monkeypatch.setattr(Api, "running", None)
    with Api.serve() as options:

        def upgrade(**values):
            """Returns whether the topology has quorum commit, and whether the nodes get a `no`."""
            values |= {"auth": {"enabled": False}, "pdb": None, "cluster": {"enabled": is_cluster, "skipWait": True}}
            text = helm("template", "r", CHART, *options, values=values)
            monkeypatch.setattr(Api, "maps", [it for it in objects_of(text) if it["kind"] == "ConfigMap"])
            return "quorum-commit yes" in text, "TANIST_QUORUM_COMMIT\n" in text

        assert upgrade() == (False, False)
        assert upgrade(quorumCommit=True) == upgrade() == upgrade() == (True, False)
        assert upgrade(quorumCommit=False) == (False, True)
        assert upgrade() == (False, False)


# YAML would read this name of a release as a boolean.
TEMPLATE = ["template", "on", CHART, "--kube-version", VERSIONS[-1]]


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize(("values", "expected"), CASES)
def test_objects_are_valid(values, expected, version):
    helm("lint", "--strict", CHART, "--kube-version", version, values=values)
    text = helm("template", "r", CHART, "--namespace", "ns", "--kube-version", version, values=values)
    assert not [part for part in expected if part not in text]
    for item in objects_of(text):
        library("kubernetes_validate").validate(item, version, strict=True)


@pytest.mark.parametrize(("option", "expected"), OPTIONS)
def test_option(option, expected):
    assert expected in helm(*TEMPLATE, "--set", option, values={})


@pytest.mark.parametrize(("values", "expected"), REFUSED)
def test_refusal(values, expected):
    assert expected in helm(*TEMPLATE, values=values, fails=True)


def test_zones_need_a_recent_version():
    zoned = {"cluster": {"enabled": True, "zoneFromLabel": True, "requireZones": True}}
    assert "topology.kubernetes.io/zone" in helm(*TEMPLATE, values=zoned)
    assert "needs Kubernetes 1.35" in helm("template", "r", CHART, "--kube-version", VERSIONS[0], values=zoned, fails=True)


@pytest.mark.parametrize("name", SWITCHES)
def test_switch(name):
    values = {"auth": {"password": "secret"}, "tls": {"existingSecret": "own"}, "metrics": {"enabled": True}}
    forms = [("--set", "true"), ("--set", "false"), ("--set-string", "false")]
    on, off, as_text = (helm(*TEMPLATE, option, f"{name}={value}", values=values) for option, value in forms)
    assert as_text == off != on


@pytest.mark.parametrize(("values", "seconds"), DRAINS)
def test_drain(values, seconds):
    [pod] = [item["spec"]["template"] for item in objects_of(helm(*TEMPLATE, values={"replica": values})) if item["kind"] == "StatefulSet"]
    assert pod["metadata"]["labels"]["app.kubernetes.io/instance"] == "on"
    drain = {"name": "TANIST_DRAIN_SECONDS", "value": seconds}
    assert [drain in container["env"] for container in pod["spec"]["containers"]] == [True] * 3


@pytest.mark.parametrize(("values", "hold", "grace"), HOLDS)
def test_wait_for_another_pod_adds_to_the_grace_period(values: dict[str, int | None], hold: int, grace: int) -> None:
    [pod] = [item["spec"]["template"] for item in objects_of(helm(*TEMPLATE, values={"replica": values})) if item["kind"] == "StatefulSet"]
    assert pod["spec"]["terminationGracePeriodSeconds"] == hold + grace
    for container in pod["spec"]["containers"][:2]:
        variables = {each["name"]: each.get("value") for each in container["env"]}
        assert (variables["TANIST_HOLD_SECONDS"], variables["TANIST_GRACE_SECONDS"]) == (str(hold), str(grace))
        assert container["livenessProbe"]["terminationGracePeriodSeconds"] == grace
