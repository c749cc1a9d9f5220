"""Local groups, backups and an S3 server, for the tests of backups."""

import contextlib
import datetime
import json
import os
import pathlib
import signal
import subprocess
import urllib.request

from lab.processes import wait
from lab.resp import Link

KEY, SECRET = "backup-test", "backup-test-secret"


def time_text(second):
    return datetime.datetime.fromtimestamp(second, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


def call(port, *words):
    link = Link(port, timeout=120)
    with link.sock:
        return link.call(*words)


class S3:
    """SeaweedFS with the bucket `bucket`."""

    def __init__(self, site, program):
        self.site, self.program, self.directory = site, program, site.machine.directory / "s3"
        self.directory.mkdir()
        login = {"name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        (self.directory / "users.json").write_text(json.dumps({"identities": [login]}))
        self.start()
        shell = [program, "shell", "-master", "127.0.0.1:9333"]
        subprocess.run(shell, input="s3.bucket.create -name bucket\n", text=True, check=True, capture_output=True)
        site.environment.update(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, AWS_ENDPOINT_URL="http://127.0.0.1:8333")

    def start(self):
        options = ["-ip=127.0.0.1", "-dir=.", "-s3", "-s3.config=users.json", "-volume.max=100", "-master.volumeSizeLimitMB=256"]
        self.process = self.site.machine.start(self.directory, [self.program, "server", *options, "-master.telemetry=false"])

        def replies():
            with contextlib.suppress(OSError), urllib.request.urlopen("http://127.0.0.1:8333/healthz", timeout=5):
                return True
            assert self.process.poll() is None, (self.directory / "log").read_text()[-3000:]

        wait("the S3 server", replies)

    def kill(self):
        self.process.kill()
        self.process.wait()


class Site(contextlib.ExitStack):
    """Runs `tanist` in the directory of a machine, and stops the groups that it has started."""

    def __init__(self, machine, program):
        super().__init__()
        self.machine, self.program = machine, os.path.abspath(program)
        own = {"HOME": str(machine.directory), "TMPDIR": str(machine.directory), "AWS_EC2_METADATA_DISABLED": "true"}
        self.environment = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")} | own

    def attempt(self, *words, **environment):
        command = [self.program, *map(str, words)]
        options = {"cwd": self.machine.directory, "env": self.environment | environment, "stdin": subprocess.DEVNULL}
        return subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)

    def tanist(self, *words, status=0, **environment):
        result = self.attempt(*words, **environment)
        assert result.returncode == status, f"tanist {' '.join(map(str, words))}: {result.returncode}\n{result.stdout}"
        return result.stdout

    def up(self, name, port, *options):
        """Starts a group or, with `--shards`, a cluster."""
        ports = ["--port", port] + ([] if "--shards" in options else ["--sentinel-port", port + 20000])
        self.tanist("up", "--detach", "--dir", name, *ports, *options)
        self.callback(self.attempt, "down", "--force", "--dir", name)

    def nodes(self, name):
        return json.loads(self.attempt("status", "--json", "--dir", name).stdout)["nodes"]

    def primaries(self, name):
        return [node for node in self.nodes(name) if node["role"] == "primary"]

    def crash_a_primary(self, name, choose):
        os.kill(choose(self.primaries(name))["pid"], signal.SIGKILL)

    def follow(self, archive, name, *options, log="backup"):
        """Starts a backup. Returns its process."""
        command = [self.program, "backup", "--follow", "--to", archive, "--dir", self.machine.directory / name, *options]
        return self.machine.start(self.machine.directory / log, command, self.environment)

    def log(self, name="backup"):
        return pathlib.Path(self.machine.directory, name, "log").read_text()

    def listing(self, archive):
        result = self.attempt("backup", "list", "--json", archive)
        return json.loads(result.stdout) if result.returncode < 2 else {"newest": None}

    def await_point(self, archive, second):
        wait(f"the point {second}", lambda: (self.listing(archive)["newest"] or 0) >= second, interval=0.5)
