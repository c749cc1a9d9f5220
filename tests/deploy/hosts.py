"""Debian systems as the hosts of a test.

Each host has a root directory and a network of its own, with the address 10.0.0.1 and so on, and runs systemd. All of them
are inside the namespaces of the test.
"""

import os
import pathlib
import shutil

import pytest

from tests.lab import TARGET
from tests.lab.cache import cached
from tests.lab.namespaces import require_isolation
from tests.lab.processes import TIMEOUT, output, run, start, wait

# What the documented commands need in addition to a minimal system, and what the test needs.
PACKAGES = "systemd,redis-tools,python3,ca-certificates"
# Packages that a host can install later, without a network.
LATER = "valkey-server valkey-sentinel"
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


def add_bridge():
    """Prepares the namespaces of the test for hosts, which find it at 10.0.0.254."""
    require_isolation()
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    CGROUPS.mkdir()
    run("mount", "-t", "cgroup2", "cgroup2", CGROUPS)
    ip("link add hosts type bridge", "address add 10.0.0.254/24 dev hosts", "link set hosts up")


def ip(*commands):
    run("ip", "-batch", "-", input="\n".join(commands) + "\n")


def add_network(name, address):
    """Creates the network namespace of a host, and connects it to the other hosts."""
    ip(f"netns add {name}", f"link add {name} type veth peer name eth0 netns {name}", f"link set {name} master hosts up")
    for command in ("link set lo up", f"address add {address}/24 dev eth0", "link set eth0 up"):
        run("ip", "-n", name, *command.split())


def base():
    """Returns the directory of a minimal Debian system, which is created once."""
    download = f'chroot "$1" apt-get --quiet --yes --no-install-recommends --download-only install {LATER}'
    command = ["mmdebstrap", "--quiet", "--variant=apt", "--skip=cleanup/apt", f"--include={PACKAGES}"]
    command += [f"--customize-hook={download}", "trixie"]

    def create(directory):
        # In a namespace, an interrupted run leaves no mounts in the cache.
        run("unshare", "--mount", *command, directory / "root", timeout=None)

    return cached("debian", command, create) / "root"


# The marks of a test that uses the minimal system, whose copies are too large for a temporary directory in memory.
MARKS = [pytest.mark.needs("root", "mmdebstrap", download=base), pytest.mark.site(parent=TARGET)]


def overlay(directory, name):
    """Returns a new root directory with the files of the minimal system. Changed files are in a directory beside it."""
    root, changed, work = (directory / f"{name}{suffix}" for suffix in ("", "-files", "-work"))
    for path in (root, changed, work):
        path.mkdir()
    options = f"lowerdir={base()},upperdir={changed},workdir={work}"
    run("mount", "-t", "overlay", "overlay", root, "-o", options)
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
        return output(*enter, "bash", "-eu", "-c", "cd\n" + script, status=status, timeout=TIMEOUT, env=environment, input="y\n")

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
        """Kills all processes, and removes the control groups, which belong to the machine."""
        self.boot.kill()
        self.boot.wait()
        # The orphan of a command that has timed out keeps the host from ending.
        wait(f"the end of {self.name}", lambda: "populated 1" not in (self.group / "cgroup.events").read_text())
        for path, _, _ in os.walk(self.group, topdown=False):
            os.rmdir(path)


def boot(site, count):
    """Starts hosts, which end with the site. Returns them."""
    add_bridge()
    hosts = []
    for number in range(1, count + 1):
        hosts.append(Host(site.directory, number))
        site.callback(hosts[-1].stop)
    for host in hosts:
        host.await_start()
    return hosts
