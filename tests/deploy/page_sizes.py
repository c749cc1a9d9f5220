#!/usr/bin/env python3
"""Runs a program for arm64 under QEMU with pages of 4, 16 and 64 KiB.

Usage: page_sizes.py PROGRAM

PROGRAM is `tanist` or `tanist-server`. The test needs `qemu-aarch64` with a working option `-p`, as in Debian 12's qemu-user.
On other processors it also needs the libraries of libc6-arm64-cross and libgcc-s1-arm64-cross, or others in QEMU_LD_PREFIX.

QEMU reports the page size to the program and aligns its mappings, but the kernel keeps its own pages. The test therefore
checks the allocator's figures, not the resident memory.
"""

import os
import pathlib
import random
import re
import shutil
import subprocess
import sys
import traceback

from lab.processes import Machine, Member, wait
from lab.resp import info_fields

QEMU = "qemu-aarch64"
PAGE_SIZES = [4 << 10, 16 << 10, 64 << 10]
TIMEOUT = 120
# Nested calls through C use the script's own stack, until Lua's limit ends them.
DEEP_SCRIPT = "local function f() string.gsub('x', '.', f) end return select(2, pcall(f))"


def require_page_size(command, page):
    """Fails unless the program sees this page size. Some versions of QEMU accept the option and ignore it."""
    run = subprocess.run([QEMU, "-E", "LD_SHOW_AUXV=1", *command[1:], "--version"], capture_output=True, text=True)
    assert run.returncode == 0, f"the program does not start: {run.stderr}"
    assert re.search(rf"AT_PAGESZ:\s+{page}\n", run.stdout), "QEMU did not set the page size; use that of Debian 12"


def field(node, name):
    return info_fields(node.call("INFO"))[name]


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
    wait("fragmentation", lambda: int(field(node, "allocator_frag_bytes")) > 18 << 20, TIMEOUT)
    goal = int(field(node, "allocator_frag_bytes")) - (12 << 20)
    assert link.call("CONFIG", "SET", "activedefrag", "yes", "active-defrag-ignore-bytes", "1mb") == b"OK"
    wait("defragmentation", lambda: int(field(node, "allocator_frag_bytes")) < goal, TIMEOUT)
    return kept


def exercise(machine, command):
    """Uses the code that depends on pages, and compares the data on the node, on a replica and after a crash."""
    node = Member(machine, command, "appendonly yes", "appendfsync always", "activedefrag no")
    node.await_start()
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
    node.kill()
    node.start()
    node.await_start()
    compare(node)
    replica = Member(machine, command, f"replicaof 127.0.0.1 {node.port}")
    replica.await_start()
    wait("the full resync", lambda: field(replica, "master_link_status") == "up", TIMEOUT)
    compare(replica)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    if not shutil.which(QEMU):
        sys.exit(f"The program '{QEMU}' is missing. Install qemu-user.")
    os.environ.setdefault("QEMU_LD_PREFIX", "/usr/aarch64-linux-gnu")
    program, failed = pathlib.Path(sys.argv[1]).resolve(), 0
    for page in PAGE_SIZES:
        # Under this name, `tanist` is a node too.
        command = [QEMU, "-p", str(page), "-0", "tanist-server", program]
        try:
            require_page_size(command, page)
            with Machine() as machine:
                exercise(machine, command)
            print(f"{page >> 10} KiB: ok", flush=True)
        except (AssertionError, EOFError, KeyError, OSError):
            print(f"{page >> 10} KiB: FAILED\n{traceback.format_exc()}", flush=True)
            failed += 1
    print(f"{len(PAGE_SIZES) - failed} passed, {failed} failed")
    sys.exit(failed > 0)


if __name__ == "__main__":
    main()
