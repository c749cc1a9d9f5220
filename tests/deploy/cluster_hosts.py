"""The procedures of the manual for a cluster of hosts."""

from tests.lab.pages import Sections
from tests.lab.site import healthy

from .procedures import APP, USERS, expect, refused

KEYS = 30


def cluster_hosts(group):
    """Creates a cluster of two shards, adds a third one, and reinstalls a host."""
    create, grow = Sections("start/cluster.md").blocks("On hosts", 2)
    hosts = group.all

    def require_shards(count):
        assert [(len(shard["nodes"]), bool(shard["quorum"])) for shard in healthy(group.program, "--cluster", "10.0.0.2:6379")] == [(2, True)] * count
        values = group.run(hosts[1], f"for key in $(seq {KEYS}); do redis-cli -c GET $key; done")
        assert values.split() == [str(key + 1) for key in range(KEYS)], values

    for host in hosts[:3]:
        expect("joins when the command has run on", group.run(host, create))
    expect("2 shards serve all slots", group.run(hosts[3], create))
    for host in hosts[:4]:
        group.run(host, f"[ $(redis-cli ROLE | head -1) != master ] || redis-cli ACL SETUSER {USERS}")
    group.run(hosts[0], f"for key in $(seq {KEYS}); do redis-cli -c SET $key $key; done")
    require_shards(2)
    install, join = grow.splitlines()
    group.run(hosts[4], f"{install}\n{group.tls_setup * group.uses_tls}\nunset REDISCLI_AUTH; redis-cli SET own 1")
    refused(group, hosts[4], join, "has keys")
    group.run(hosts[4], f"(unset REDISCLI_AUTH; redis-cli FLUSHALL)\n{join}")
    expect("3 shards serve all slots", group.run(hosts[5], grow))
    group.run(hosts[0], "redis-cli CONFIG SET maxmemory 1gb")
    expect("all listed hosts are in the cluster", group.run(hosts[4], join))
    expect("maxmemory\n0\n", group.run(hosts[4], "redis-cli CONFIG GET maxmemory"))
    expect("PONG", group.run(hosts[5], f"{APP} PING"))
    require_shards(3)
    group.run(hosts[0], "apt purge --yes tanist\nrm -rf /var/lib/tanist /etc/tanist")
    expect("removing the former node", group.run(hosts[0], create))
    require_shards(3)
