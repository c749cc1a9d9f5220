"""An address leads to another server than the group expects."""

import pytest

from tests.lab.faults import crash, cut, heal, start
from tests.lab.namespaces import require_isolation
from tests.lab.processes import run, wait
from tests.lab.site import PORT, agree, replica_of

from .checks import happens, has, named, offer, prevented, recoverable, untouched, write
from .scenario import MARKS, SNAPSHOTS, backup_of, known_replica, known_sentinels, restore

pytestmark = MARKS


def _copy_outsider(replica, outsider):
    """Lets a replica copy another server, and makes it the best candidate by its offset and its priority."""
    replica.order("CONFIG", "SET", "replica-priority", 1)
    replica.order("REPLICAOF", outsider.host, PORT)
    agree([outsider, replica])
    outsider.order("SET", "padding", "x" * 200_000)
    write(outsider, "theirs", [replica])


def test_new_sentinels_find_a_replica_of_an_unrelated_server(site):
    (a, b, c), sentinels, early = site.group()
    crash(*sentinels, a)
    _copy_outsider(c, site.node())
    for sentinel in sentinels:
        sentinel.configure(known_replica(b), known_replica(c), *known_sentinels(sentinel))
    start(*sentinels)
    later = offer(sentinels, "later")
    a.start()
    recoverable([a, b, c], sentinels, early, later)


def test_sentinels_restart_before_a_stray_replica_has_resynced(site):
    (a, b, c), sentinels, early = site.group()
    crash(*sentinels)
    _copy_outsider(c, site.node())
    cut([a], [c])
    start(*sentinels)
    wait("the sentinels to point the replica back", lambda: c.info()["master_host"] == a.host)
    crash(*sentinels, a)
    heal()
    assert not has(c, early)
    start(*sentinels)
    prevented([b, c], sentinels, early)


def test_replica_follows_a_server_that_began_with_a_backup(site):
    (a, b, c), sentinels, early = site.group()
    staging = site.node(*SNAPSHOTS, snapshot=backup_of(a))
    later = write(a, "later", [b, c])
    crash(*sentinels, a)
    _copy_outsider(c, staging)
    assert has(c, early) and not has(c, later)
    start(*sentinels)
    prevented([b, c], sentinels, early, later)


def test_unrelated_primary_is_the_only_node_that_replies(site):
    (a, b, c), sentinels, early = site.group()
    crash(*sentinels, a, b, c)
    outsider, _ = site.nodes(size=2, primary=site.node(host=c.host))
    write(outsider, "theirs")
    start(*sentinels)
    assert not offer(sentinels, "later"), "the sentinels have elected the unrelated primary"
    start(a, b)
    prevented([a, b], sentinels, early)


def test_unrelated_server_has_the_address_of_a_replica(site):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    crash(*sentinels, c)
    outsider = site.node(host=c.host)
    theirs = write(outsider, "theirs")
    start(*sentinels)
    prevented([a, b, outsider], sentinels, early)
    recoverable([a, b, outsider], sentinels, theirs)


def test_other_group_has_the_address_of_a_replica_during_a_failover(site):
    (a, b, c), sentinels, early = site.group()
    crash(*sentinels, c)
    others, _, theirs = site.group(label="theirs", size=2, primary=site.node(host=c.host))
    start(*sentinels)
    agree([a, b], sentinels)
    crash(a)
    prevented([b], sentinels, early)
    untouched(others, theirs)


def _replace_primary_by_other_group(site, has_sentinels):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    crash(*sentinels, a, b, c)
    others = site.nodes(quorum_commit=True, primary=site.node(host=a.host))
    if has_sentinels:
        site.sentinels(others)
    theirs = write(others[0], "theirs", others)
    start(b, c, *sentinels)
    later = offer(sentinels, "later")
    assert not has(others[0], later), "the sentinels have sent a client to the other group"
    prevented([b, c], sentinels, early, later)
    untouched(others, theirs)


def test_other_group_has_the_address_of_the_primary(site):
    _replace_primary_by_other_group(site, has_sentinels=True)


def test_other_group_without_sentinels_has_the_address_of_the_primary(site):
    _replace_primary_by_other_group(site, has_sentinels=False)


@pytest.mark.parametrize("replicas", ["running", "down"])
def test_former_redis_takes_the_port_of_the_primary(site, replicas):
    redis = site.redis()
    oldest = write(redis, "oldest")
    redis.shut_down()
    first = site.node(*SNAPSHOTS, snapshot=redis.data / "dump.rdb", host=redis.host)
    (a, b, c), sentinels, early = site.group(quorum_commit=True, primary=first)
    stopped = [a] if replicas == "running" else [b, c, a]
    crash(*sentinels, *stopped)
    redis.start()
    assert has(redis, oldest) and not has(redis, early)
    start(*sentinels)
    later = offer(sentinels, "later")
    crash(redis)
    start(*stopped)
    prevented([a, b, c], sentinels, oldest, early, later)


def test_member_moves_to_another_group_without_leaving(site):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    others, _, theirs = site.group(label="theirs", size=2, quorum_commit=True)
    crash(*sentinels)
    c.wipe(replica_of(others[0]))
    c.start()
    wait("the new member", lambda: c.field("tanist_quorum_members") == "3" and has(c, theirs))
    start(*sentinels)
    untouched([*others, c], theirs)
    prevented([a, b], sentinels, early)


def test_replica_gets_another_address_of_a_primary_that_loses_its_disk(site):
    host, alias = next(site.hosts), next(site.hosts)
    (a, b), sentinels, early = site.group(size=2, primary=site.node(f"bind {host} {alias}", host=host))
    crash(*sentinels)
    a.wipe()
    b.order("REPLICAOF", alias, PORT)
    a.start()
    wait("the replica to reach the empty node", lambda: "tanist_refusal" in b.info() or b.info()["master_link_status"] == "up")
    start(*sentinels)
    recoverable([a, b], sentinels, early)


def _restore_at_address_of_member(site, *options):
    """Returns the nodes, of which the last is new and has the backup, the sentinels, and keys that the backup lacks."""
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    backup = backup_of(a)
    later = write(a, "later", [b, c])
    crash(*sentinels, c)
    trial = site.node(host=c.host)
    restore(trial, backup, *options)
    trial.start()
    wait("the data of the backup", lambda: has(trial, early))
    start(*sentinels)
    return (a, b, trial), sentinels, later


def test_backup_is_restored_at_the_address_of_a_member(site):
    # A host that replaces this member to restore the group looks the same, so its data may win.
    recoverable(*_restore_at_address_of_member(site))


def test_backup_is_tested_as_a_new_group_at_the_address_of_a_member(site):
    (a, b, trial), sentinels, later = _restore_at_address_of_member(site, "--new-group")
    assert not happens(lambda: trial.host in map(named, sentinels)), "the sentinels have elected the backup"
    prevented([a, b], sentinels, later)


def test_leftover_option_names_the_former_server(site):
    redis, node = site.redis(), site.node()
    node.shut_down()
    node.command = ["sh", "-c", f'exec "$0" server "$1" --{replica_of(redis)}', site.program]
    node.start()
    early = write(redis, "early", [node])
    node.order("REPLICAOF", "NO", "ONE")
    later = write(node, "later")
    node.shut_down()
    node.start()
    recoverable([redis, node], [], early, later)


def test_former_primary_restarts_twice_with_an_old_replicaof_line(site):
    (a, *others), sentinels, early = site.group()
    crash(a)
    former = agree(others, sentinels)
    (last,) = set(others) - {former}
    crash(former)
    agree([last], sentinels)
    theirs = write(site.node(host=a.host), "theirs")
    # It finds the primary by asking its sentinels, and gets no order from them.
    cut(sentinels, [former], PORT)
    start(former)
    later = write(last, "later", [former])
    former.shut_down()
    start(former)
    assert former.info()["master_host"] == last.host
    assert not happens(lambda: has(former, theirs))
    heal()
    prevented(others, sentinels, early, later)


def test_status_explains_why_sentinels_with_different_addresses_of_the_primary_elect_no_node(site):
    require_isolation()
    run("ip", "address", "add", "10.9.0.1/32", "dev", "lo")
    (a, b, c), (local, other, gone), early = site.group(primary=site.node("bind 10.9.0.1 127.0.0.1", host="10.9.0.1"))

    def monitor(old, new):
        local.stop()
        local.config.write_text(local.config.read_text().replace(f"monitor mymaster {old}", f"monitor mymaster {new}"))
        local.start()

    monitor(a.host, "127.0.0.1")
    crash(gone, a)
    advice = f"write {a.host} into the line `sentinel monitor mymaster`"
    wait("the advice", lambda: advice in site.tanist("status", "--sentinel", other, status=None))
    monitor("127.0.0.1", a.host)
    prevented([b, c], [local, other], early)


def test_members_keep_their_ids_and_votes_at_other_ports(site):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    for node in (b, a):
        status = node.call("TANIST", "STATUS")
        own_id = status[status.index("node-id") + 1]
        node.shut_down()
        node.port = PORT + 1
        node.append(f"port {node.port}")
        node.start()
        assert own_id in node.call("TANIST", "STATUS")
        assert [file.name for file in node.data.glob("tanist-*.state")] == [f"tanist-{node.port}.state"]
        agree([a, b, c], sentinels)
    crash(c)
    primary = agree([a, b], sentinels)
    primary.insist("SET", "later", "value")
    assert has(primary, early)
    site.findings.append("early served")
