"""Each way of starting Tanist, with no option but its addresses, and a password where the manual has one.

A way returns a `Started`. All of them run beside the bridge of `hosts.py`.
"""

import base64
import dataclasses
import json
import os
from collections.abc import Callable

from tests.lab import ROOT
from tests.lab.namespaces import enter_network
from tests.lab.pages import Sections
from tests.lab.processes import output, wait
from tests.lab.site import PASSWORD
from tests.lab.writes import Client

from . import image
from .docker_engine import Engine
from .hosts import add_bridge, boot
from .pods import Release, System
from .test_docker_hosts import DockerHost

# The address at which other hosts reach the network of the test itself.
OWN = "10.0.0.254"
HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]


@dataclasses.dataclass
class Started:
    # Returns the present addresses of the nodes.
    nodes: Callable
    # The addresses at which another host would reach its nodes, sentinels and proxies.
    doors: list
    password: str = ""
    # Starts the processes that have ended, unless a supervisor does.
    revive: Callable = lambda: None

    def client(self, addresses=None, **options):
        return Client(addresses or self.nodes(), *filter(None, [self.password]), **options)


def programs(site, commands, nodes):
    """Starts these pairs of a port and the words after `tanist`, each in its own directory."""
    processes = {}

    def revive():
        for port, words in commands:
            if port not in processes or processes[port].poll() is not None:
                processes[port] = site.start(str(port), [site.program, *words])

    add_bridge()
    revive()
    started = Started(lambda: nodes, [(OWN, port) for port, _ in commands], revive=revive)
    wait("the nodes", lambda: all(started.client([node]).call("ROLE") for node in nodes))
    return started


def servers(count):
    """Returns the addresses of nodes and their commands. Each connects from its own address, so that it can be cut off."""
    nodes = [(f"127.0.1.{number}", 7000 + number) for number in range(1, count + 1)]
    return nodes, [(port, ["server", "--port", port, "--bind-source-addr", host]) for host, port in nodes]


def bare(site, _, *options):
    nodes, commands = servers(3)
    for port, words in commands:
        words += [*options, *["--replicaof", *nodes[0]] * (port != nodes[0][1])]
    for port in (27001, 27002, 27003):
        file = site.directory / f"sentinel-{port}.conf"
        file.write_text(f"port {port}\nsentinel monitor mymaster {nodes[0][0]} {nodes[0][1]} 2\n")
        commands.append((port, ["sentinel", file]))
    return programs(site, commands, nodes)


def cluster_create(site, _):
    nodes, commands = servers(6)
    started = programs(site, [(port, [*words, "--cluster-enabled", "yes"]) for port, words in commands], nodes)
    site.tanist("cluster", "create", *(f"{host}:{port}" for host, port in nodes), "--yes")
    return started


def up(site, _):
    add_bridge()
    site.up("cluster")
    nodes, ports = [("127.0.0.1", port) for port in (6379, 6380, 6381)], (6378, 6379, 6380, 6381, 26379, 26380, 26381)
    return Started(lambda: nodes, [(OWN, port) for port in ports], revive=lambda: site.tanist("up", "--detach"))


def on_hosts(**options):
    return Started(lambda: [(host, 6379) for host in HOSTS], [(host, port) for host in HOSTS for port in (6379, 26379)], **options)


def package(site, fixture):
    """A single node, which only its own host reaches. The test continues there."""
    [host] = boot(site, 1)
    host.copy(fixture("package"))
    host.run(Sections("start/install.md").blocks("Debian and Ubuntu", 1)[0] + "systemctl start tanist-sentinel")
    with open(f"/run/netns/{host.name}") as network:
        enter_network(network)
    return Started(lambda: [("127.0.0.1", 6379)], [(host.address, 6379), (host.address, 26379)])


def join(site, fixture):
    for host in boot(site, 3):
        host.copy(fixture("package"))
        host.run(Sections("start/three-hosts.md").blocks("1. Install and join", 1)[0])
    return on_hosts(password=PASSWORD)


def docker(site, fixture):
    add_bridge()
    archive = image.build(fixture("release_archive"), site.directory, "tanist:latest")
    [start] = Sections("start/containers.md").blocks("A group on three hosts", 1)
    for number in (1, 2, 3):
        host = DockerHost(site.directory, number)
        site.callback(host.stop)
        host.run(f"docker load --input {archive}\n" + start.replace("TANIST_HOST=10.0.0.1", f"TANIST_HOST={host.address}"))
    return on_hosts(password=PASSWORD)


def compose(site, fixture):
    def run(command):
        return output("sh", "-c", command, cwd=ROOT, env=os.environ | {"DOCKER_HOST": engine.url})

    def nodes():
        containers = json.loads(run(f"docker inspect $({prefix} ps --quiet node-1 node-2 node-3)"))
        return [(network["IPAddress"], 6379) for one in containers for network in one["NetworkSettings"]["Networks"].values()]

    add_bridge()
    engine, prefix = Engine(site.directory), "docker compose -f deploy/docker/compose.yaml"
    site.callback(engine.stop)
    site.callback(run, f"{prefix} down --timeout 0")
    run(f"docker load --input {image.build(fixture('release_archive'), site.directory, 'tanist:latest')}")
    [start] = Sections("start/containers.md").blocks("A group on one host", 1)
    run(start)
    return Started(nodes, [(OWN, 6379), (OWN, 6380), (OWN, 26379)], revive=lambda: run(start))


def chart(site, _):
    def revive():
        ended = [number for number, pod in release.pods.items() if any(each.poll() is not None for each in pod.processes)]
        release.delete(ended, kill=True)
        release.settle()

    release = Release(System(site.directory, site.program), site.directory / "release", {})
    site.callback(lambda: release.delete(release.pods, kill=True))
    release.settle()
    return on_hosts(password=base64.b64decode(release.objects["Secret", "tanist"]["data"]["redis-password"]).decode(), revive=revive)


WAYS = [bare, up, join, cluster_create, package, docker, compose, chart]
