"""Writes keys, and finds them again. The value of a key is its name.

A key that is still on some node proves nothing while a resync may follow, so the verdicts first wait until the nodes agree.
"""

from tests.lab.processes import poll, wait
from tests.lab.resp import Link, readable
from tests.lab.site import PORT, agree
from tests.lab.writes import lost

# Seconds that a group gets for a wrong decision: more than the sentinels' period of INFO and their detection of a failure.
GRACE = 15


def happens(condition):
    """Returns whether something that a correct program may never do happens within `GRACE`."""
    return poll(condition, GRACE, 0.2)


def accept_loss(sentinel, node):
    sentinel.order("SENTINEL FAILOVER mymaster ACCEPT-LOSS")
    wait(f"the promotion of {node}", node.is_primary)


def keys_of(label):
    return [f"{{{label}}}:{number}" for number in range(20)]


def accepts(host, keys, password=""):
    """Returns whether the node at this address acknowledges a write of the keys."""
    try:
        link = Link(PORT, timeout=5, host=host)
        with link.sock:
            if password:
                link.ask("AUTH", password)
            return link.call("MSET", *(word for key in keys for word in (key, key))) == b"OK"
    except (OSError, EOFError):
        return False


def has(node, keys):
    """Returns whether the node serves all the keys."""
    try:
        link = node.connect()
        with link.sock:
            link.ask("READONLY")
            return not lost(keys, readable(link.call("MGET", *keys)))
    except (OSError, EOFError):
        return False


def write(node, label, replicas=()):
    """Writes keys as soon as the node accepts them, and waits until the replicas have stored them. Returns the keys."""
    keys = keys_of(label)
    wait(f"{node} to accept the keys {label}", lambda: accepts(node.host, keys, node.password))
    wait(f"the replication of the keys {label}", lambda: all(has(one, keys) and is_stored(one, keys) for one in replicas))
    return keys


def is_stored(node, keys):
    """Returns whether the append-only file, if the node has one, is complete and has the keys."""
    info = node.info()
    if info["aof_enabled"] == "0":
        return True
    try:
        is_written = any(keys[-1].encode() in path.read_bytes() for path in node.data.glob("appendonlydir/appendonly*"))
    except FileNotFoundError:
        return False
    return is_written and info["aof_rewrite_in_progress"] == info["aof_rewrite_scheduled"] == "0"


def named(sentinel):
    """Returns the host to which a sentinel sends clients, or `None`."""
    return (address := sentinel.named()) and address[0]


def offer(servers, label):
    """Tries to write to these nodes, or to a primary that these sentinels name. Returns the acknowledged keys, if any."""
    keys = keys_of(label)

    def is_accepted():
        hosts = {server.host if server.port == PORT else named(server) for server in servers}
        return any(accepts(host, keys) for host in hosts if host)

    return keys if happens(is_accepted) else []


def set_aside(node):
    """Returns the words of the commands that the node has set aside."""
    files = [path for path in node.data.glob("set-aside/*") if path.suffix in (".aof", ".rdb")]
    return {word for path in files for word in node.site.tanist("set-aside", "show", path).split()}


def label_of(keys):
    return keys[0].partition(":")[0].strip("{}")


def prevented(nodes, sentinels, *batches):
    """Asserts that the group accepts writes, and serves each batch of keys."""
    primary = agree(nodes, sentinels)
    write(primary, "probe")
    for keys in filter(None, batches):
        holders = [str(node) for node in nodes if not lost(keys, set_aside(node))]
        assert has(primary, keys), f"the primary {primary} lacks the keys {label_of(keys)}; set aside by {holders}"
        primary.site.findings.append(f"{label_of(keys)} served")


def recoverable(nodes, sentinels, *batches):
    """Asserts that each batch of keys is served or set aside, also after the nodes that refuse have given up their side."""
    primary = agree(nodes, sentinels)
    for node in nodes:
        if refusal := node.info().get("tanist_refusal"):
            node.site.findings.append(f"refusal ({refusal})")
            node.order("TANIST", "RESTORE", "FROM", primary.host, primary.port)
    wait("the end of the refusals", lambda: all("tanist_refusal" not in node.info() for node in nodes))
    primary = agree(nodes, sentinels)
    write(primary, "probe", nodes)
    for keys in filter(None, batches):
        is_served = has(primary, keys)
        assert is_served or any(not lost(keys, set_aside(node)) for node in nodes), f"the keys {label_of(keys)} are destroyed"
        primary.site.findings.append(f"{label_of(keys)} {'served' if is_served else 'set aside'}")


def untouched(nodes, keys):
    """Asserts that the first node remains the primary of the others, and that all keep serving the keys."""

    def is_intact():
        follow = all(node.info().get("master_host") == nodes[0].host for node in nodes[1:])
        return follow and nodes[0].is_primary() and all(has(node, keys) for node in nodes)

    assert not happens(lambda: not is_intact()), "the other group was changed"
    write(nodes[0], "probe-of-others", nodes)
    nodes[0].site.findings.append(f"{label_of(keys)} untouched")
