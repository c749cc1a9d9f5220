"""Debian systems as the hosts of a test, and the commands of the documentation that run on them.

Each host has a root directory and a network of its own, with the address 10.0.0.1 and so on, and runs systemd. All of them,
and the test itself, are in new namespaces, so the network of the machine is not changed, and no process is left when the
test ends or is killed.

Needs root, mmdebstrap, iproute2 and unshare.
"""

import os
import pathlib
import shutil
import signal
import subprocess
import sys
import tempfile
import time

from lab import ROOT, TARGET
from lab.cache import cached
from lab.processes import UNSHARE, skip, start, wait

# What the documented commands need in addition to a minimal system, and what the test needs.
PACKAGES = "systemd,redis-tools,python3,ca-certificates"
# Packages that a host can install later, without a network.
LATER = "valkey-server valkey-sentinel"
INSIDE = "TANIST_TEST_NAMESPACES"
# Time limit of each command, in seconds.
TIMEOUT = 120
# Where the control groups of the machine are mounted for the test.
CGROUPS = pathlib.Path("/run/cgroup")
# Starts systemd with the root directory $1, the control group $2 and the host name $3. It must not change the settings of the
# kernel, which is that of the machine.
BOOT = r"""
echo 0 >"$2/cgroup.procs"
exec unshare --cgroup --mount --pid --uts --ipc --fork --kill-child bash -eu -c '
cd "$1"
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount -t tmpfs tmpfs run
mount -t tmpfs -o mode=755 tmpfs dev
hostname "$3"
for device in "null 1 3" "zero 1 5" "full 1 7" "random 1 8" "urandom 1 9" "tty 5 0"; do
    set -- $device
    mknod -m 666 "dev/$1" c "$2" "$3"
done
ln -s pts/ptmx dev/ptmx
ln -s /proc/self/fd dev/fd
pivot_root . mnt
umount -l /mnt
exec env -i container=test /usr/lib/systemd/systemd
' - "$@"
"""


def isolate():
    """Runs this program again in namespaces of its own. Returns there. Skips the test where there can be none."""
    if os.environ.get(INSIDE):
        # The first process of a namespace ignores signals that it does not handle.
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda number, _: sys.exit(128 + number))
        subprocess.run(["mount", "-t", "tmpfs", "tmpfs", "/run"], check=True)
        CGROUPS.mkdir()
        subprocess.run(["mount", "-t", "cgroup2", "cgroup2", CGROUPS], check=True)
        ip("link set lo up", "link add hosts type bridge", "address add 10.0.0.254/24 dev hosts", "link set hosts up")
        return
    trial = subprocess.run([*UNSHARE, "true"], capture_output=True, text=True)
    if os.geteuid() != 0 or trial.returncode != 0:
        skip(f"needs root and namespaces. {trial.stderr}")
    TARGET.mkdir(exist_ok=True)
    # The new network has no way out.
    base()
    os.execvpe("unshare", [*UNSHARE, sys.executable, *sys.argv], {**os.environ, INSIDE: "1"})


def ip(*commands):
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


def add_network(name, address):
    """Creates the network namespace of a host, and connects it to the other hosts."""
    ip(f"netns add {name}", f"link add {name} type veth peer name eth0 netns {name}", f"link set {name} master hosts up")
    for command in ("link set lo up", f"address add {address}/24 dev eth0", "link set eth0 up"):
        subprocess.run(["ip", "-n", name, *command.split()], check=True)


def base():
    """Returns the directory of a minimal Debian system, which is created once."""
    download = f'chroot "$1" apt-get --quiet --yes --no-install-recommends --download-only install {LATER}'
    command = ["mmdebstrap", "--quiet", "--variant=apt", "--skip=cleanup/apt", f"--include={PACKAGES}"]
    command += [f"--customize-hook={download}", "trixie"]

    def create(directory):
        # In a namespace, an interrupted run leaves no mounts in the cache.
        subprocess.run(["unshare", "--mount", *command, directory / "root"], check=True, stdout=subprocess.DEVNULL)

    return cached("debian", command, create) / "root"


def overlay(directory, name):
    """Returns a new root directory with the files of the minimal system. Changed files are in a directory beside it."""
    root, changed, work = (directory / f"{name}{suffix}" for suffix in ("", "-files", "-work"))
    for path in (root, changed, work):
        path.mkdir()
    options = f"lowerdir={base()},upperdir={changed},workdir={work}"
    subprocess.run(["mount", "-t", "overlay", "overlay", root, "-o", options], check=True)
    return root


class Host:
    """One host."""

    def __init__(self, directory, number):
        self.address = f"10.0.0.{number}"
        self.name = f"host-{number}"
        self.root = overlay(directory, self.name)
        add_network(self.name, self.address)
        self.group = CGROUPS / f"{directory.name}-{self.name}"
        self.group.mkdir()
        enter = ["ip", "netns", "exec", self.name, "bash", "-eu", "-c", BOOT, "-"]
        self.boot = start([*enter, self.root, self.group, self.name], directory / f"{self.name}-console")

    def await_start(self):
        """Waits until the services of the system run."""
        children = pathlib.Path(f"/proc/{self.boot.pid}/task/{self.boot.pid}/children")

        def has_started():
            assert self.boot.poll() is None, f"{self.name} does not start"
            return any(pathlib.Path("/proc", pid, "root/run/systemd/private").exists() for pid in children.read_text().split())

        wait(f"the start of {self.name}", has_started, TIMEOUT, interval=0.02)
        self.init = children.read_text().strip()
        # The kernel's modules are missing, so the state is "degraded".
        self.run("systemctl is-system-running --wait || true")

    def run(self, script, status=0):
        """Runs a script as root, like a user who logs in and answers yes. It must end with this status. Returns its output."""
        enter = ["nsenter", "--target", self.init, "--all", "--root", "--wd"]
        environment = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LC_ALL": "C.UTF-8"}
        result = subprocess.run(
            [*enter, "bash", "-eu", "-c", "cd\n" + script], capture_output=True, text=True, timeout=TIMEOUT, env=environment,
            input="y\n",
        )
        if result.returncode != status:
            where = f"on {self.name}, with exit status {result.returncode}"
            raise AssertionError(f"{where}:\n{script}\n{result.stdout}{result.stderr}")
        return result.stdout

    def connect(self, is_connected):
        """Connects the host to the network, or disconnects it."""
        ip(f"link set {self.name} {'master hosts' if is_connected else 'nomaster'}")

    def append(self, path, text):
        """Appends to a file."""
        with open(self.root / path, "a") as file:
            file.write(text)

    def copy(self, file):
        """Copies a file to the home directory of root."""
        shutil.copy(file, self.root / "root")

    def stop(self):
        """Kills all processes, and removes the root directory, the network and the control groups."""
        self.boot.kill()
        self.boot.wait()
        # The orphan of a command that has timed out keeps the host from ending.
        deadline = time.monotonic() + TIMEOUT
        while "populated 1" in (self.group / "cgroup.events").read_text():
            assert time.monotonic() < deadline, f"{self.name} does not stop"
            time.sleep(0.01)
        subprocess.run(["umount", "--lazy", self.root], check=True)
        ip(f"netns delete {self.name}")
        for path, _, _ in os.walk(self.group, topdown=False):
            os.rmdir(path)


class Hosts:
    """The hosts of one test: `with Hosts(3) as hosts`."""

    def __init__(self, count):
        self.count = count

    def __enter__(self):
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="hosts-", dir=TARGET))
        self.all = [Host(self.directory, number) for number in range(1, self.count + 1)]
        for host in self.all:
            host.await_start()
        return self.all

    def __exit__(self, kind, error, trace):
        if kind and issubclass(kind, AssertionError) and not os.environ.get("CI"):
            print(f"the changed files of the hosts are in {self.directory}/*-files", file=sys.stderr)
            return
        for host in self.all:
            host.stop()
        shutil.rmtree(self.directory, ignore_errors=True)


class Page:
    """The commands of a page of the documentation, by section."""

    def __init__(self, name):
        self.name = name
        self.sections = {}
        title, code = None, None
        for line in (ROOT / "docs" / name).read_text().splitlines():
            if line.lstrip().startswith("```"):
                if code is not None:
                    self.sections[title].append("\n".join(code) + "\n")
                code = [] if code is None else None
            elif code is not None:
                code.append(line)
            elif line.startswith("#"):
                title = line.lstrip("# ")
                self.sections[title] = []

    def blocks(self, title, count):
        """Returns the code blocks of a section. A change of their number needs a look at the test."""
        blocks = self.sections.pop(title)
        assert len(blocks) == count, f"{self.name}, {title}: {len(blocks)} code blocks instead of {count}"
        return blocks

    def require_complete(self):
        """Fails if a section was not asked for."""
        rest = [title for title, blocks in self.sections.items() if blocks]
        assert not rest, f"{self.name}: the commands of {rest} are not tested"
