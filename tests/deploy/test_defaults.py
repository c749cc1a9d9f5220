"""Crosses each way of starting with each fault. With the default settings, nothing is lost and nobody gets in."""

import contextlib
import ctypes
import os
import pathlib
import re
import signal
import struct
import time

import pytest

from tests.lab.namespaces import LIBC, enter_network, require_isolation
from tests.lab.processes import run, wait
from tests.lab.resp import info_fields, readable
from tests.lab.writes import Writer

from .chart_tools import HELM
from .hosts import MARKS, add_network
from .ways import WAYS, bare

pytestmark = [*MARKS, pytest.mark.needs("dockerd", "iptables", "nft", "redis-cli", HELM)]
PAGE = os.sysconf("SC_PAGESIZE")
CACHESTAT = 451
# It is in the first slot of a cluster, and so in the shard that the faults hit.
KEY = "{06S}"


def processes():
    """Returns the directories in /proc of all Tanist processes of this test, also of those in containers."""
    require_isolation()
    found = []
    for directory in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            found += [directory] * ((directory / "exe").readlink().name == "tanist")
    return found


def info(started, node):
    return info_fields(started.client([node], timeout=2).call("INFO", "default") or "")


def process_of(started, node):
    own_id = info(started, node)["process_id"]

    def is_node(directory):
        [ids] = [line.split() for line in (directory / "status").read_text().splitlines() if line.startswith("NSpid")]
        return ids[-1] == own_id and (node[0].startswith("127.") or f"-- {node[0]}\n" in (directory / "net/fib_trie").read_text())

    [found] = [one for one in processes() if is_node(one) and not re.search("proxy|sentinel", (one / "cmdline").read_text())]
    return int(found.name)


def takes_write(started, node):
    with contextlib.suppress(OSError, EOFError):
        return readable(started.client(timeout=1).connect(*node).call("SET", KEY, 1)) == "OK"


def settle(started, has_quorum_commit=True):
    """Waits until all nodes run and are in sync. Returns the primary with `KEY`."""

    def is_ready(own):
        is_member = int(own.get("tanist_quorum_members", 0)) > 1 or not has_quorum_commit or len(started.nodes()) == 1
        is_in_sync = own.get("tanist_quorum_in_sync") == own.get("tanist_quorum_members")
        return is_member and (own.get("master_link_status") == "up" or own.get("tanist_role") == "primary" and is_in_sync)

    wait("all nodes", lambda: all(is_ready(info(started, node)) for node in started.nodes()), interval=0.3)
    return wait("a primary", lambda: next((node for node in started.nodes() if takes_write(started, node)), None))


def crash(started, writer, primary):
    with writer.writing("crash"):
        os.kill(process_of(started, primary), signal.SIGKILL)
        time.sleep(0.5)
        started.revive()
        writer.client.addresses = started.client().addresses
        writer.await_progress()


def cut(started, primary):
    """Cuts the primary off together with one client, until another node has replaced it."""
    host, port = primary
    link, acknowledged = started.client(timeout=1).connect(host, port), []
    own = link.sock.getsockname()[1]
    # The members of `tanist up` share their address, and all connect to the primary.
    ends = [f"tcp dport {port}", f"tcp sport {port}"] if host == "127.0.0.1" else [f"ip daddr {host}", f"ip saddr {host}"]
    rules = [f"tcp sport {own} accept", f"tcp dport {own} accept", *(f"{end} drop" for end in ends)]
    chains = [f"chain {hook} {{\ntype filter hook {hook} priority 0\n" + "\n".join(rules) + "\n}" for hook in ("input", "output")]
    nft = ["nsenter", f"--net=/proc/{process_of(started, primary)}/ns/net", "nft"]
    others = [node for node in started.nodes() if node != primary]
    run(*nft, "-f", "-", input="table ip cut {\n" + "\n".join(chains) + "\n}\n")
    with contextlib.suppress(OSError, EOFError):
        for number in range(20):
            acknowledged += [str(number)] * readable(link.call("RPUSH", f"{KEY}cut", number)).isdigit()
    successor = wait("a successor", lambda: next((node for node in others if takes_write(started, node)), None))
    run(*nft, "delete table ip cut")
    assert started.client([successor]).call("LRANGE", f"{KEY}cut", 0, len(acknowledged) - 1)[: len(acknowledged)] == acknowledged, "lost"


def first_dirty_page(path):
    """Returns the offset of the first page that is not on the disk, or `None`."""
    with path.open("rb") as file:
        for offset in range(0, path.stat().st_size, PAGE):
            counts = ctypes.create_string_buffer(40)
            if LIBC.syscall(CACHESTAT, file.fileno(), struct.pack("QQ", offset, PAGE), counts, 0):
                pytest.skip(f"needs cachestat ({os.strerror(ctypes.get_errno())})")
            if struct.unpack("5Q", counts)[1]:
                return offset
    return None


def fail_power(site, started, primary):
    """Ends all processes just after a write. Their append-only files lose the pages that were never synced."""
    value, running = "x" * 16 * PAGE, [int(directory.name) for directory in processes()]
    assert started.client([primary]).call("SET", f"{KEY}last", value) == "OK"
    for process in running:
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGSTOP)
    # Only the files below an overlay show their dirty pages.
    for name in run("find", site.directory, "-xdev", "-name", "*.incr.aof").splitlines():
        if (offset := first_dirty_page(path := pathlib.Path(name))) is not None:
            os.truncate(path, min(offset + PAGE, path.stat().st_size))
    for process in running:
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGKILL)
    time.sleep(0.5)
    started.revive()
    assert started.client([settle(started)]).call("GET", f"{KEY}last") == value, "lost"


def add_and_delete_user(started):
    """Gives each node a user in its memory and its files, and then deletes it only on the primaries."""
    primaries = [node for node in started.nodes() if info(started, node)["role"] == "master"]
    for node in started.nodes():
        assert started.client([node]).call("ACL", "SETUSER", "former", "on", ">old", "+@all") == "OK"
        started.client([node]).call("CONFIG", "REWRITE")
    for node in primaries:
        assert started.client([node]).call("ACL", "DELUSER", "former") == "1"


def require_deleted_user(started):
    for node in started.nodes():
        assert started.client([node]).call("AUTH", "former", "old").startswith("-WRONGPASS"), node


def require_closed_doors(started):
    changes = ["SET stranger 1", "GET stranger", "SENTINEL FAILOVER mymaster ACCEPT-LOSS", "SENTINEL REMOVE mymaster FORCE"]
    for host, port in started.doors:
        for change in changes[2:] if port > 26000 else changes[:2]:
            reply = run("ip", "netns", "exec", "stranger", "redis-cli", "-h", host, "-p", port, *change.split(), status=None)
            assert reply.startswith(("NOAUTH", "DENIED")) or "Connection refused" in reply, f"{host}:{port} {change}: {reply}"


@pytest.mark.parametrize("way", WAYS, ids=lambda way: way.__name__)
def test_nothing_is_lost_and_nobody_gets_in(site, request, way):
    with open("/proc/self/ns/net") as own:
        started = way(site, request.getfixturevalue)
        with open("/proc/self/ns/net") as entered:
            enter_network(own)
            add_network("stranger", "10.0.0.99")
            enter_network(entered)
    primary, writer = settle(started), Writer(started.client(timeout=2), lists=4)
    require_closed_doors(started)
    add_and_delete_user(started)
    crash(started, writer, primary)
    primary = settle(started)
    require_deleted_user(started)
    if len(started.nodes()) > 1:
        cut(started, primary)
    fail_power(site, started, settle(started))
    writer.check(started.client())
    require_deleted_user(started)
    require_closed_doors(started)


def test_cut_loses_writes_without_quorum_commit(site):
    started = bare(site, None, "--quorum-commit", "no")
    primary = settle(started, has_quorum_commit=False)
    wait("the sentinels", lambda: site.tanist("status", "--sentinel", "127.0.0.1:27001", status=None).count("names") == 3)
    with pytest.raises(AssertionError, match="lost"):
        cut(started, primary)


def test_power_failure_loses_writes_without_syncs(site):
    started = bare(site, None, "--appendfsync", "no")
    with pytest.raises(AssertionError, match="lost"):
        fail_power(site, started, settle(started))
