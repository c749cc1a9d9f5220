"""Faults of processes and of the network."""

import pathlib

from .namespaces import require_isolation
from .processes import run


def send(number, members):
    for member in members:
        member.process.send_signal(number)


def crash(*members):
    """Kills the members in this order, too quickly for a failover."""
    for member in members:
        member.process.kill()
    for member in members:
        member.process.wait()


def start(*members):
    for member in members:
        member.start()


def faketime_library():
    [library] = pathlib.Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    return str(library)


def clock_ahead(seconds):
    """Returns the words that make the following command see a later time. Needs faketime."""
    return ["env", f"LD_PRELOAD={faketime_library()}", f"FAKETIME=+{seconds}", "DONT_FAKE_MONOTONIC=1"]


def firewall(*rules):
    """Applies rules of nft to all incoming packets, until `heal`."""
    require_isolation()
    run("nft", "-f", "-", input="\n".join(["table ip faults {", "chain input {", "type filter hook input priority 0", *rules, "}", "}\n"]))


def cut(side, other, port=None):
    """Drops the packets between two lists of servers or addresses, or only those to a port. The test still reaches both."""
    drop = f"tcp dport {port} drop" if port else "drop"
    one, two = (", ".join(getattr(server, "host", server) for server in servers) for servers in (side, other))
    firewall(f"ip saddr {{ {one} }} ip daddr {{ {two} }} {drop}", f"ip saddr {{ {two} }} ip daddr {{ {one} }} {drop}")


def heal():
    run("nft", "delete", "table", "ip", "faults")
