"""A Docker engine of the test's own. Call `hosts.add_bridge` first."""

import pathlib
import re
import subprocess
import tempfile

import pytest

from tests.lab.processes import start, wait


class Engine:
    """A running engine with its files in `directory`. `enter` is a command that runs it, as in another network."""

    def __init__(self, directory, *options, enter=()):
        # The path of a socket is limited to about 100 bytes.
        sockets = pathlib.Path(tempfile.mkdtemp(dir="/run"))
        self.url = f"unix://{sockets}/socket"
        places = ["--host", self.url, "--data-root", directory / "docker", "--exec-root", sockets, "--pidfile", sockets / "pid"]
        self.daemon = start([*enter, "dockerd", *places, "--iptables=false", *options], directory / "log")
        wait("the engine", lambda: self.daemon.poll() is not None or self.replies())
        if self.daemon.poll() is not None:
            log = (directory / "log").read_text().strip()
            reason = log.rpartition("\n")[2]
            assert re.search("not permitted|permission denied|not supported", reason, re.IGNORECASE), log
            pytest.skip(f"this machine refuses a Docker engine: {reason}")

    def replies(self):
        return subprocess.run(["docker", "--host", self.url, "ps"], capture_output=True).returncode == 0

    def stop(self):
        self.daemon.terminate()
        self.daemon.wait()
