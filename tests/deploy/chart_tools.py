"""Helm, and an imitation of the Kubernetes API for it."""

import contextlib
import http.server
import json
import os
import subprocess
import threading

import pytest

from tests.lab import ROOT

CHART = ROOT / "deploy/helm/tanist"
HELM = os.environ.get("HELM", "helm")


def library(name):
    """Imports a package that only the tests of the chart need."""
    return pytest.importorskip(name, reason="needs the packages of tests/deploy/requirements.txt")


def objects_of(text):
    return list(filter(None, library("yaml").safe_load_all(text)))


def helm(*arguments, values, fails=False):
    """Runs Helm with the values as its input, and returns its output, or its error if it is meant to fail."""
    command = [HELM, *arguments, "--values", "-"]
    run = subprocess.run(command, input=json.dumps(values), capture_output=True, text=True)
    assert (run.returncode != 0) == fails, f"{' '.join(map(str, command))} with {values}:\n{run.stdout}{run.stderr}"
    return run.stderr if fails else run.stdout


class Api(http.server.BaseHTTPRequestHandler):
    """The part of the Kubernetes API through which the chart finds its StatefulSet, which is `running`, and its `maps`."""

    running = None
    maps = ()

    @staticmethod
    @contextlib.contextmanager
    def serve():
        """Yields the options with which `helm template` uses this API."""
        with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            cluster = ["--kubeconfig=/dev/null", f"--kube-apiserver=http://127.0.0.1:{server.server_port}", "--namespace=default"]
            yield ["--dry-run=server", "--disable-openapi-validation", "--take-ownership", *cluster]
            server.shutdown()

    def do_GET(self):
        sets = {"name": "statefulsets", "kind": "StatefulSet", "namespaced": True, "verbs": ["get"]}
        kinds = {
            "v1": {"configmaps": "ConfigMap", "services": "Service", "secrets": "Secret"},
            "apps/v1": {"statefulsets": "StatefulSet"},
            "policy/v1": {"poddisruptionbudgets": "PodDisruptionBudget"},
            "networking.k8s.io/v1": {"networkpolicies": "NetworkPolicy"},
        }
        replies = {
            "/version": {"major": "1", "minor": "37", "gitVersion": "v1.37.0"},
            "/api": {"versions": ["v1"]},
            "/apis": {"groups": []},
            "/apis/apps/v1/namespaces/default/statefulsets/r-tanist": self.running,
        }
        replies |= {f"/api/v1/namespaces/default/configmaps/{it['metadata']['name']}": it for it in self.maps}
        for group, names in kinds.items():
            resources = [sets | {"name": name, "kind": kind} for name, kind in names.items()]
            replies["/api/v1" if group == "v1" else f"/apis/{group}"] = {"groupVersion": group, "resources": resources}
            if group != "v1":
                version = {"groupVersion": group, "version": "v1"}
                replies["/apis"]["groups"].append({"name": group[:-3], "versions": [version], "preferredVersion": version})
        reply = replies.get(self.path.split("?")[0])
        self.send_response(200 if reply else 404)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(reply or {}).encode())

    def log_message(self, *_):
        pass
