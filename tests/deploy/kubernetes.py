"""A Kubernetes cluster of one node, in the namespaces of the test (see hosts.py), with the real programs.

Images are imported, since there is no network. Pods get their addresses from the plugin `ptp`, and their volumes are
directories of the node.
"""

import contextlib
import functools
import json
import os
import pathlib
import signal
import time
import uuid

from tests.lab import processes
from tests.lab.namespaces import require_isolation
from tests.lab.processes import output, run, start

from .hosts import add_bridge, ip

# conda-forge has these in kubernetes-server, kubernetes-node, kubernetes-client, kubernetes-helm, etcd and coredns.
PROGRAMS = [
    "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl", "helm",
    "coredns", "containerd", "ctr", "runc", "nft", "cc",
]
PLUGINS = pathlib.Path("/usr/lib/cni")
ADDRESS = "10.0.0.254"
API = f"https://{ADDRESS}:6443"
SERVICES, PODS = "10.96.0.0/16", "10.244.0.0/16"
CGROUPS = pathlib.Path("/sys/fs/cgroup")
# The kernel settings that the kubelet wants to change.
KERNEL = {"vm/overcommit_memory": 1, "kernel/panic": 10, "kernel/panic_on_oops": 1}
TIMEOUT = 300
NEEDS = [*PROGRAMS, *(str(PLUGINS / name) for name in ("ptp", "host-local", "loopback"))]
wait = functools.partial(processes.wait, timeout=TIMEOUT)


class Cluster:
    """`with Cluster(directory) as cluster`"""

    def __init__(self, directory):
        self.directory = directory
        # Cgroups belong to the whole machine.
        self.group = f"tanist-{uuid.uuid4().hex}"
        self.kubeconfig = directory / "kubeconfig"

    def __enter__(self):
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        """Kills all processes of the test's namespace, also those of the pods, and removes their cgroups."""
        require_isolation()
        for _ in range(2):
            with contextlib.suppress(ProcessLookupError):
                os.kill(-1, signal.SIGKILL)
            time.sleep(0.2)
        for controller in self.controllers():
            for path, _, _ in os.walk(controller / self.group, topdown=False):
                os.rmdir(path)

    def controllers(self):
        if (CGROUPS / "cgroup.controllers").exists():
            return [CGROUPS]
        return [path for path in CGROUPS.iterdir() if path.is_dir() and not path.is_symlink()]

    def run(self, name, *arguments, **environment):
        """Starts a program of the cluster. Its output is in a file."""
        command = [name, *(f"--{key}={value}" for key, value in arguments)]
        start(command, self.directory / f"{name}.log", env={**os.environ, **environment}, cwd=self.directory)

    def write(self, name, text):
        path = self.directory / name
        path.parent.mkdir(exist_ok=True, parents=True)
        path.write_text(text if isinstance(text, str) else json.dumps(text, indent=1))
        return path

    def start(self):
        directory = self.directory
        directory.mkdir()
        add_bridge()
        # Where the node would leave files: the logs of the pods, and their addresses.
        for path in ("/var/log", "/var/lib/cni"):
            pathlib.Path(path).mkdir(exist_ok=True)
            run("mount", "-t", "tmpfs", "tmpfs", path)
        run("mount", "--make-rshared", "/")
        # The addresses of services need a route, although no packet takes it.
        ip(f"route add {SERVICES} dev hosts")
        for name, value in KERNEL.items():
            path = self.write(name, str(value))
            run("mount", "--bind", path, pathlib.Path("/proc/sys", name))
        for controller in self.controllers():
            (controller / self.group).mkdir()
        token = "operator"
        tokens = self.write("tokens", f'{token},operator,1,"system:masters"\n')
        user = {"name": "operator", "user": {"token": token}}
        cluster = {"name": "test", "cluster": {"server": API, "insecure-skip-tls-verify": True}}
        context = {"name": "test", "context": {"cluster": "test", "user": "operator"}}
        config = {"apiVersion": "v1", "kind": "Config", "clusters": [cluster], "users": [user], "contexts": [context]}
        self.write("kubeconfig", config | {"current-context": "test"})
        os.environ["KUBECONFIG"] = str(self.kubeconfig)
        key = directory / "key.pem"
        run("openssl", "genrsa", "-out", key, "2048")

        self.run("etcd", ("data-dir", directory / "etcd"), ("log-level", "warn"))
        self.run(
            "kube-apiserver", ("etcd-servers", "http://127.0.0.1:2379"), ("cert-dir", directory / "certificates"),
            ("bind-address", ADDRESS), ("advertise-address", ADDRESS), ("service-cluster-ip-range", SERVICES),
            ("service-account-issuer", API), ("service-account-key-file", key), ("service-account-signing-key-file", key),
            ("token-auth-file", tokens), ("authorization-mode", "AlwaysAllow"),
            ("kubelet-preferred-address-types", "InternalIP"),
        )
        config = ("kubeconfig", self.kubeconfig)
        wait("the API server", lambda: self.kubectl("get", "--raw", "/readyz", check=False) == "ok")
        self.run(
            "kube-controller-manager", config, ("service-account-private-key-file", key), ("leader-elect", "false"),
            ("cluster-cidr", PODS), ("use-service-account-credentials", "false"),
        )
        self.run("kube-scheduler", config, ("leader-elect", "false"))
        self.name_server()
        self.node(config)
        wait("the node", lambda: "True" in self.kubectl(
            "get", "nodes", "-o", "jsonpath={.items[*].status.conditions[?(@.type=='Ready')].status}", check=False))

    def name_server(self):
        # As in the configuration that kubeadm installs, a name may lead to the former address of a pod for 30 seconds.
        zone = f"kubernetes cluster.local {{\n kubeconfig {self.kubeconfig} test\n ttl 30\n }}\n cache 30"
        corefile = self.write("Corefile", f".:53 {{\n bind {ADDRESS}\n errors\n {zone}\n}}\n")
        self.run("coredns", ("conf", corefile))
        names = self.write("resolv.conf", f"nameserver {ADDRESS}\nsearch default.svc.cluster.local svc.cluster.local\noptions ndots:5\n")
        run("mount", "--bind", names, "/etc/resolv.conf")

    def node(self, config):
        directory = self.directory
        network = {
            "cniVersion": "0.3.1", "name": "pods", "plugins": [{
                "type": "ptp", "ipam": {"type": "host-local", "subnet": PODS, "routes": [{"dst": "0.0.0.0/0"}]},
            }],
        }
        self.write("cni/pods.conflist", network)
        socket = directory / "containerd.sock"
        self.write("containerd.toml", f"""
version = 2
root = "{directory}/containerd"
state = "{directory}/containerd-state"
[grpc]
address = "{socket}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/pause:latest"
restrict_oom_score_adj = true
[plugins."io.containerd.grpc.v1.cri".cni]
bin_dir = "{PLUGINS}"
conf_dir = "{directory}/cni"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
""")
        self.run("containerd", ("config", directory / "containerd.toml"))
        os.environ["CONTAINERD_ADDRESS"] = str(socket)
        wait("containerd", socket.exists)
        kubelet = {
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
            "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
            "authorization": {"mode": "AlwaysAllow"},
            "cgroupDriver": "cgroupfs", "cgroupRoot": f"/{self.group}", "enforceNodeAllocatable": [],
            "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
            "containerRuntimeEndpoint": f"unix://{socket}", "oomScoreAdj": 0, "protectKernelDefaults": True,
            "failSwapOn": False, "evictionHard": {"memory.available": "1Mi"}, "imageGCHighThresholdPercent": 100,
        }
        self.run(
            "kubelet", config, ("config", self.write("kubelet.json", kubelet)), ("root-dir", directory / "kubelet"),
            ("hostname-override", "node"), ("node-ip", ADDRESS),
        )
        proxy = {
            "apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
            "mode": "nftables", "clusterCIDR": PODS, "hostnameOverride": "node",
            "clientConnection": {"kubeconfig": str(self.kubeconfig)},
            "conntrack": {"maxPerCore": 0, "min": 0, "tcpEstablishedTimeout": "0s", "tcpCloseWaitTimeout": "0s"},
        }
        self.run("kube-proxy", ("config", self.write("proxy.json", proxy)))

    def load(self, images):
        """Imports archives of images."""
        for path in images:
            run("ctr", "--namespace", "k8s.io", "images", "import", path)

    def volumes(self, count, storage_class=""):
        """Creates volumes, which are directories of the node."""
        node = {"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]}
        for _ in range(count):
            name = f"volume-{uuid.uuid4().hex}"
            path = self.directory / "volumes" / name
            path.mkdir(parents=True)
            volume = {
                "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
                "spec": {
                    "capacity": {"storage": "8Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": str(path)},
                    "storageClassName": storage_class,
                    "nodeAffinity": {"required": {"nodeSelectorTerms": [{"matchExpressions": [node]}]}},
                },
            }
            self.kubectl("create", "-f", "-", input=json.dumps(volume))

    def print_pods(self):
        """Prints the state of the pods and their volumes, the warnings of Kubernetes, and the ends of the logs."""
        print(self.kubectl("get", "pods,persistentvolumeclaims", "--output=wide", check=False))
        print(self.kubectl("get", "events", "--field-selector=type=Warning", check=False))
        print(self.kubectl("logs", "--selector=app.kubernetes.io/instance", "--all-containers", "--prefix", "--tail=40", check=False))

    def kubectl(self, *arguments, **options):
        return self.command("kubectl", *arguments, **options)

    def command(self, *command, check=True, input=""):
        """Runs a program of an operator, and returns its output."""
        return output(*command, status=0 if check else None, input=input, timeout=2 * TIMEOUT)
