"""Runs a group or a cluster with `tanist up`. Its ports are fixed, because stored files and recorded names contain them."""

import contextlib
import json
import socket
import subprocess

from contents import call
from lab.cluster import TIMEOUT, run
from lab.processes import wait
from lab.resp import Link, info_fields

# The bus of a cluster node listens at the node's port plus this number.
BUS_OFFSET = 10000


def require_free(ports):
    for port in ports:
        with socket.socket() as trial:
            # As for a server, connections that were closed recently do not block the port.
            trial.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            try:
                trial.bind(("127.0.0.1", port))
            except OSError as error:
                raise SystemExit(
                    f"port {port} of 127.0.0.1 is taken ({error.strerror}), and this test cannot use another one; "
                    "stop the program that uses it, or wait for the other run of this test"
                ) from None


def member_ports(directory):
    """Returns the ports of the nodes in a directory of `tanist up`, followed by those of the sentinels."""
    return [member["port"] for member in json.loads((directory / "cluster.json").read_text())["members"]]


def with_bus(ports):
    """Returns these ports of cluster nodes, and those of their bus."""
    return [*ports, *(port + BUS_OFFSET for port in ports)]


def report(program, *words):
    """Runs a subcommand with `--json`. Returns its report, whatever the exit status is."""
    result = subprocess.run([program, *map(str, words), "--json"], capture_output=True, text=True, timeout=3 * TIMEOUT)
    assert result.stdout, f"{words} has printed no report: {result.stderr}"
    return json.loads(result.stdout)


def await_health(program, directory):
    run(program, "status", "--dir", directory, "--wait", TIMEOUT)


def rewrite_append_only_file(port):
    """Moves the data of this node into the base of its append-only file."""
    node = Link(port)
    call(node, "BGREWRITEAOF")

    def is_done():
        info = info_fields(call(node, "INFO", "persistence"))
        return info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0"

    wait("the rewrite of the append-only file", is_done, TIMEOUT)


def running(program, directory, ports, *options):
    """Runs `tanist up` with these options during a `with` block. `ports` must be free."""
    require_free(ports)
    return started(program, directory, "up", "--detach", "--dir", directory, *options)


def restored(program, backup, directory):
    """Runs a new group with the newest data of the archive `backup` during a `with` block. It chooses free ports."""
    return started(program, directory, "restore", backup, "--into", directory)


@contextlib.contextmanager
def started(program, directory, *words):
    """Runs a subcommand that starts members in `directory`. Requires their clean shutdown after the block."""
    try:
        run(program, *words)
        yield
        run(program, "down", "--dir", directory)
    except BaseException:
        run(program, "down", "--force", "--dir", directory, status=None)
        raise
