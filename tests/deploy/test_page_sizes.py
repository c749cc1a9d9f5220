"""Runs a program for arm64 under QEMU with pages of 4, 16 and 64 KiB.

The test needs `qemu-aarch64` with a working option `-p`, as in Debian 12's qemu-user.
On other processors it also needs the libraries of libc6-arm64-cross and libgcc-s1-arm64-cross, or others in QEMU_LD_PREFIX.

QEMU reports the page size to the program and aligns its mappings, but the kernel keeps its own pages. The test therefore
checks the allocator's figures, not the resident memory.
"""

import os
import random
import re

import pytest

from tests.lab.processes import TIMEOUT, run, wait

QEMU = "qemu-aarch64"
PAGE_SIZES = [4 << 10, 16 << 10, 64 << 10]
# Nested calls through C use the script's own stack, until Lua's limit ends them.
DEEP_SCRIPT = "local function f() string.gsub('x', '.', f) end return select(2, pcall(f))"


def store(link, sizes):
    """Writes a random string for each key, with the given size in bytes. Returns the strings by key."""
    strings = {key: random.Random(key).randbytes(size) for key, size in sizes.items()}
    for key, string in strings.items():
        assert link.call("SET", key, string) == b"OK"
    return strings


def defragment(node, link):
    """Leaves gaps in a size class that has slabs only with large pages, and waits until they are closed. Returns the
    remaining strings."""
    strings = store(link, {f"sparse:{n}": 20_000 for n in range(1200)})
    kept = dict(list(strings.items())[::8])
    link.call("DEL", *(key for key in strings if key not in kept))
    wait("fragmentation", lambda: int(node.field("allocator_frag_bytes")) > 18 << 20)
    goal = int(node.field("allocator_frag_bytes")) - (12 << 20)
    assert link.call("CONFIG", "SET", "activedefrag", "yes", "active-defrag-ignore-bytes", "1mb") == b"OK"
    wait("defragmentation", lambda: int(node.field("allocator_frag_bytes")) < goal)
    return kept


@pytest.mark.shared_network
@pytest.mark.needs(QEMU)
@pytest.mark.site(lines=())
@pytest.mark.parametrize("page", PAGE_SIZES)
def test_data_is_intact(site, page):
    """Uses the code that depends on pages, and compares the data on the node, on a replica and after a crash."""
    os.environ.setdefault("QEMU_LD_PREFIX", "/usr/aarch64-linux-gnu")
    # Under this name, `tanist` is a node too.
    command = [QEMU, "-p", page, "-0", "tanist-server", site.program]
    auxiliary = run(QEMU, "-E", "LD_SHOW_AUXV=1", *command[1:], "--version")
    assert re.search(rf"AT_PAGESZ:\s+{page}\n", auxiliary), "QEMU did not set the page size; use that of Debian 12"
    node = site.node("appendonly yes", "appendfsync always", "activedefrag no", command=command)
    link = node.connect(TIMEOUT)
    strings = defragment(node, link)
    # The node returns the pages after a large argument to the kernel.
    sizes = [size + offset for size in [*PAGE_SIZES, 256 << 10, 1 << 20] for offset in (-1, 0, 1)]
    strings |= store(link, {f"size:{size}": size for size in sizes})
    elements = [b"%100d" % n for n in range(2000)]
    link.call("RPUSH", "list", *elements)
    assert b"stack overflow" in link.call("EVAL", DEEP_SCRIPT, 0)
    assert link.call("EVAL", "return #redis.call('GET', KEYS[1])", 1, "size:65537") == b"65537"

    def compare(member):
        reader = member.connect(TIMEOUT)
        for key, string in strings.items():
            assert reader.call("GET", key) == string, f"{key} has changed"
        assert reader.call("LRANGE", "list", 0, -1) == elements, "the list has changed"

    compare(node)
    node.restart()
    compare(node)
    compare(site.replica(node, command=command))
