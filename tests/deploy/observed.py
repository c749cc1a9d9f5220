"""Nodes and sentinels on free ports of this host, and a Prometheus that observes them. Needs prometheus and redis-cli."""

import json
import random
import socket
import subprocess
import urllib.error
import urllib.parse
import urllib.request


class Machine:
    """Starts processes in directories of their own, and kills them at the end: `with Machine(...) as machine`."""

    def __init__(self, directory, program):
        self.directory, self.program = directory, program
        self.processes = []
        # Below the ports of outgoing connections, so that none is taken before its server starts.
        self.ports = iter(range(random.randrange(10000, 16000), 17000))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.processes:
            process.kill()
        for process in self.processes:
            process.wait()

    def free_port(self):
        for port in self.ports:
            with socket.socket() as trial:
                try:
                    trial.bind(("127.0.0.1", port))
                except OSError:
                    continue
                return port
        raise OSError("no port is free")

    def start(self, directory, command, environment=None):
        directory.mkdir(exist_ok=True)
        with open(directory / "output", "a") as log:
            # SIGXFSZ stays ignored, so that a limit of the file size works like a full disk.
            options = {"cwd": directory, "env": environment, "restore_signals": False}
            process = subprocess.Popen([str(word) for word in command], stdout=log, stderr=log, **options)
        self.processes.append(process)
        return process


class Member:
    """A node (`kind` is "server") or a sentinel, with these lines in its configuration."""

    def __init__(self, machine, kind, *lines, environment=None):
        self.machine, self.kind, self.environment = machine, kind, environment
        self.port, self.metrics_port = machine.free_port(), machine.free_port()
        self.target = f"127.0.0.1:{self.metrics_port}"
        self.directory = machine.directory / f"{kind}-{self.port}"
        self.directory.mkdir()
        own = [f"port {self.port}", f"metrics-port {self.metrics_port}", "bind 127.0.0.1"]
        (self.directory / "member.conf").write_text("".join(f"{line}\n" for line in [*own, *lines]))
        self.start()

    def start(self):
        command = [self.machine.program, self.kind, self.directory / "member.conf"]
        self.process = self.machine.start(self.directory, command, self.environment)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def call(self, *command):
        """Returns the reply as text; empty without one."""
        command = ["redis-cli", "-p", str(self.port), *map(str, command)]
        return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout.strip()

    def metrics(self):
        with urllib.request.urlopen(f"http://{self.target}/metrics", timeout=60) as reply:
            return reply.read().decode()


class Prometheus:
    """Scrapes `jobs`, which has the members by the name of their job, every `interval` seconds."""

    def __init__(self, machine, jobs, interval=1, rules=()):
        self.port = machine.free_port()
        config = {
            "global": {"scrape_interval": f"{interval}s", "evaluation_interval": f"{interval}s"},
            "rule_files": [str(path) for path in rules],
            "scrape_configs": [
                {"job_name": job, "static_configs": [{"targets": [member.target for member in members]}]}
                for job, members in jobs.items()
            ],
        }
        path = machine.directory / "prometheus.yml"
        path.write_text(json.dumps(config))
        command = ["prometheus", f"--config.file={path}", f"--web.listen-address=127.0.0.1:{self.port}"]
        machine.start(machine.directory / "prometheus", [*command, "--storage.tsdb.path=data"])

    def query(self, expression):
        """Returns the labels of each series; none while Prometheus starts."""
        url = f"http://127.0.0.1:{self.port}/api/v1/query?" + urllib.parse.urlencode({"query": expression})
        try:
            with urllib.request.urlopen(url, timeout=60) as reply:
                return [series["metric"] for series in json.load(reply)["data"]["result"]]
        except urllib.error.HTTPError as error:
            assert error.code == 503, f"{expression}: {error.read().decode()}"
            return []
        except OSError:
            return []
