"""Local groups, backups and an S3 server, for the tests of backups."""

import contextlib
import datetime
import json
import os
import signal
import urllib.request

from tests.lab.faults import faketime_library
from tests.lab.processes import run, wait
from tests.lab.site import Site

KEY, SECRET = "backup-test", "backup-test-secret"


def time_text(second):
    return datetime.datetime.fromtimestamp(second, datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")


class S3:
    """SeaweedFS with the bucket `bucket`."""

    def __init__(self, site, program):
        self.site, self.program, self.directory = site, program, site.directory / "s3"
        self.directory.mkdir()
        login = {"name": "test", "credentials": [{"accessKey": KEY, "secretKey": SECRET}], "actions": ["Admin"]}
        (self.directory / "users.json").write_text(json.dumps({"identities": [login]}))
        self.start()
        run(program, "shell", "-master", "127.0.0.1:9333", input="s3.bucket.create -name bucket\n")
        os.environ.update(AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET, AWS_ENDPOINT_URL="http://127.0.0.1:8333")

    def start(self):
        options = ["-ip=127.0.0.1", "-dir=.", "-s3", "-s3.config=users.json", "-volume.max=100", "-master.volumeSizeLimitMB=256"]
        self.process = self.site.start(self.directory, [self.program, "server", *options, "-master.telemetry=false"])

        def replies():
            with contextlib.suppress(OSError), urllib.request.urlopen("http://127.0.0.1:8333/healthz", timeout=5):
                return True
            assert self.process.poll() is None, (self.directory / "log").read_text()[-3000:]

        wait("the S3 server", replies)

    def kill(self):
        self.process.kill()
        self.process.wait()


class Backups(Site):
    """Its programs find no login or address of S3 other than those of the test."""

    lines = ()

    def __enter__(self):
        for name in [name for name in os.environ if name.startswith("AWS_")]:
            del os.environ[name]
        os.environ.update(HOME=str(self.directory), TMPDIR=str(self.directory), AWS_EC2_METADATA_DISABLED="true")
        return self

    def up_at(self, name, port, *options):
        """Starts a group or, with `--shards`, a cluster, whose first node has this port."""
        self.up(name, "--port", port, *([] if "--shards" in options else ["--sentinel-port", port + 20000]), *options)

    def primaries(self, name):
        return [node for node in self.nodes_of(name) if node["role"] == "primary"]

    def crash_a_primary(self, name, choose):
        os.kill(choose(self.primaries(name))["pid"], signal.SIGKILL)

    def follow(self, archive, name, *options):
        return self.backup(archive, "--dir", self.directory / name, *options)

    def listing(self, archive):
        return self.report("backup", "list", archive) or {}

    def await_point(self, archive, second):
        wait(f"the point {second}", lambda: (self.listing(archive).get("newest") or 0) >= second, interval=0.5)


class Clock:
    """The time of day of the programs that start with `variables`. It follows a change within a second. Needs faketime."""

    def __init__(self, directory, setting="+0"):
        self.file = directory / "clock"
        self.set(setting)
        self.variables = {"LD_PRELOAD": faketime_library(), "FAKETIME_TIMESTAMP_FILE": str(self.file)}
        self.variables |= {"FAKETIME_CACHE_DURATION": "1", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}

    def set(self, setting):
        self.file.with_suffix(".new").write_text(setting)
        self.file.with_suffix(".new").replace(self.file)

    def node(self, site, *lines):
        return site.node('save ""', *lines, command=["env", *(f"{name}={value}" for name, value in self.variables.items()), site.program, "server"])
