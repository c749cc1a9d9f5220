"""A shell on a machine of its own, as far as commands can tell.

A sandbox adds private copies of the directories that an installation changes to the namespaces of a test. So commands can
use the default ports and paths. Needs root.
"""

import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from tests.lab import ROOT
from tests.lab.namespaces import require_isolation
from tests.lab.pages import Mistake
from tests.lab.processes import run

# Time limit of each command and of each wait, in seconds.
TIMEOUT = 240
RETRY_TIMEOUT = 60
BOOT = r"""
mount -t tmpfs tmpfs /run
mkdir /run/session /run/scratch /run/bin /run/output
for directory in /etc /usr/bin /usr/local/bin /var/lib /var/log; do
    copy=/run/overlay$directory
    mkdir -p $copy/{files,work}
    mount -t overlay overlay $directory -o lowerdir=$directory,upperdir=$copy/files,workdir=$copy/work
done
echo "127.0.0.1 localhost" >/etc/hosts
ip -batch - <<END
address add 10.0.0.1/32 dev lo
address add 10.0.0.2/32 dev lo
address add 10.0.0.3/32 dev lo
address add 10.0.1.1/32 dev lo
END
for name in tanist tanist-server tanist-sentinel; do ln -sf "$1" /usr/bin/$name; done
# An error reply must fail the command. As in a terminal, replies are quoted where the page shows them.
printf '#!/bin/sh\nexec %s -e $REPLY_FORMAT "$@"\n' "$2" >/run/bin/redis-cli
chmod +x /run/bin/redis-cli
ln -s "$3" /run/bin/python3
: >/run/variables
"""
# Exported variables are kept from one script to the next.
PROLOGUE = """set -eu -o pipefail
cd /run/session
. /run/variables
. "$REPOSITORY/tests/manual/scenes.sh"
trap 'export -p >/run/variables.$$; mv /run/variables.$$ /run/variables' EXIT
"""


def retry(attempt):
    """Calls a function until it raises no `Mistake`, since replicas and sentinels need a moment. Returns its result."""
    deadline = time.monotonic() + RETRY_TIMEOUT
    while True:
        try:
            return attempt()
        except Mistake:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.1)


class Process:
    """A script that runs in a sandbox. Its output goes to a file, which processes in the background may keep open."""

    def __init__(self, command, script, environment):
        self.script = script
        self.file = tempfile.NamedTemporaryFile(dir="/run/output")
        streams = {"stdin": subprocess.DEVNULL, "stdout": self.file, "stderr": self.file}
        self.child = subprocess.Popen(command, env=environment, start_new_session=True, **streams)

    def output(self):
        return os.pread(self.file.fileno(), 1 << 20, 0).decode(errors="replace")

    def mistake(self, what):
        return Mistake(f"{what}:\n{self.script.strip()}\n--- its output:\n{self.output()[-3000:]}")

    def wait(self, check=True):
        """Waits for the end, which must be a success if `check` is set. Returns the output."""
        try:
            status = self.child.wait(TIMEOUT)
        except subprocess.TimeoutExpired:
            raise self.mistake(f"this does not end within {TIMEOUT} s; a command that keeps running needs `until`") from None
        if check and status != 0:
            raise self.mistake(f"this ends with the exit status {status}")
        return self.output()

    def interrupt(self):
        """Presses Ctrl-C, after which the script must succeed. Returns the output."""
        if self.child.poll() is not None:
            raise self.mistake("this should keep running, but has ended")
        os.killpg(self.child.pid, signal.SIGINT)
        return self.wait()


class Sandbox:
    def __init__(self, program, python_path):
        require_isolation()
        run("bash", "-eu", "-c", BOOT, "-", program.resolve(), shutil.which("redis-cli"), os.path.realpath(sys.executable))
        self.environment = {
            "PATH": "/run/bin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
            "LC_ALL": "C.UTF-8",
            "TMPDIR": "/run/scratch",
            "REPOSITORY": str(ROOT),
            "PYTHONPATH": str(python_path),
        }

    def start(self, script):
        return Process(["env", "--default-signal=INT", "bash", "-c", PROLOGUE + script], script, self.environment)

    def run(self, script, check=True):
        """Runs a script, which must succeed if `check` is set. Returns its output."""
        return self.start(script).wait(check)

    def write(self, path, text):
        pathlib.Path(path).write_text(text)
