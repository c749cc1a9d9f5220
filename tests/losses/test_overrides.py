"""An operator overrides the group, with a restore, `ACCEPT-LOSS` or a promotion, and some of its members miss that."""

import shutil

from tests.lab.faults import crash, cut, heal, start
from tests.lab.processes import wait
from tests.lab.site import PORT, agree, begin_quorum_commit, replica_of

from .checks import accept_loss, happens, has, named, offer, prevented, recoverable, write
from .scenario import MARKS, SNAPSHOTS, backup_of, restore

pytestmark = MARKS


def test_given_up_members_return_while_the_new_primary_is_down(site):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    crash(b, a)
    accept_loss(sentinels[0], c)
    later = write(agree([c], sentinels), "later")
    generation = c.info().get("tanist_generation", "")
    wait("the stored generation", lambda: all(generation in sentinel.config.read_text() for sentinel in sentinels))
    crash(*sentinels, c)
    start(a, b, *sentinels)
    assert not offer(sentinels, "third"), "the sentinels have elected a member that was given up"
    c.start()
    prevented([a, b, c], sentinels, early, later)


def _miss_end_of_quorum_commit(site, begins_again):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    crash(*sentinels, b, c)
    a.order("CONFIG", "SET", "quorum-commit", "no")
    if begins_again:
        begin_quorum_commit([a])
    later = write(a, "later")
    crash(a)
    start(b, c, *sentinels)
    third = write(agree([b, c], sentinels), "third")
    a.start()
    recoverable([a, b, c], sentinels, early, later, third)


def test_majority_misses_that_quorum_commit_was_turned_off(site):
    _miss_end_of_quorum_commit(site, begins_again=False)


def test_majority_misses_that_quorum_commit_was_turned_off_and_on(site):
    _miss_end_of_quorum_commit(site, begins_again=True)


def _group_with_backup(site, **options):
    """Returns the nodes and sentinels of a new group, a backup, and keys that the backup lacks."""
    nodes, sentinels, _ = site.group(**options)
    backup = backup_of(nodes[0])
    return nodes, sentinels, backup, write(nodes[0], "later", nodes)


def _restore_unnoticed(node, backup, others):
    cut([node], others)
    restore(node, backup)
    node.start()
    assert node.info()["db0"].startswith("keys=20,"), "the node has not loaded the backup"


def test_node_of_an_abandoned_restore_restarts(site):
    (a, b, c), sentinels, backup, later = _group_with_backup(site, quorum_commit=True)
    _restore_unnoticed(c, backup, [a, b, *sentinels])
    alone = write(c, "alone")
    c.shut_down()
    heal()
    third = write(a, "third")
    c.start()
    prevented([a, b, c], sentinels, later, third)
    # Its files still have the epoch of the restore, which must not keep the others from an election.
    crash(*sentinels)
    for node in (c, b, a):
        node.shut_down()
    start(c, b, a, *sentinels)
    prevented([a, b, c], sentinels, later, third)
    recoverable([a, b, c], sentinels, alone)


def test_node_of_an_abandoned_restore_is_connected_again(site):
    (a, b, c), sentinels, backup, later = _group_with_backup(site, quorum_commit=True)
    _restore_unnoticed(c, backup, [a, b, *sentinels])
    third = write(a, "third")
    heal()
    recoverable([a, b, c], sentinels, later, third)


def test_backup_is_tested_on_a_host_with_a_replicaof_line(site):
    nodes, sentinels, backup, later = _group_with_backup(site, quorum_commit=True)
    trial = site.node(replica_of(nodes[0]))
    wait("the test host to become a spare", lambda: trial.field("tanist_quorum_members") == "3")
    write(nodes[0], "third", [trial])
    assert "--new-group" in restore(trial, backup, status=2)
    restore(trial, backup, "--new-group")
    trial.start()
    assert not happens(lambda: trial.host in map(named, sentinels)), "the sentinels have elected the backup"
    prevented(nodes, sentinels, later)


def test_backup_is_restored_on_a_removed_host_that_has_rejoined(site):
    (a, b, c, d), sentinels, backup, later = _group_with_backup(site, size=4, quorum_commit=True)
    d.shut_down()
    site.tanist("leave", "--sentinel", sentinels[0], d.host)
    d.start()
    d.insist("TANIST", "RESTORE", "FROM", a.host, PORT)
    d.await_field("master_link_status", "up")
    third = write(a, "third", [d])
    restore(d, backup, "--replace-group")
    d.start()
    recoverable([a, b, c, d], sentinels, later, third)


def test_second_restored_node_starts_late(site):
    (a, b, c), sentinels, backup, later = _group_with_backup(site, quorum_commit=True)
    restore(c, backup)
    restore(b, backup)
    b.start()
    assert not has(agree([a, b], sentinels), later)
    third = write(b, "third", [a])
    c.start()
    recoverable([a, b, c], sentinels, later, third)


def test_two_restored_nodes_accept_writes(site):
    (a, b, c), sentinels, backup, later = _group_with_backup(site)
    crash(*sentinels)
    _restore_unnoticed(b, backup, [a, c])
    _restore_unnoticed(c, backup, [a, b])
    third, fourth = write(b, "third"), write(c, "fourth")
    heal()
    start(*sentinels)
    recoverable([a, b, c], sentinels, later, third, fourth)


def test_election_overtakes_a_restore(site):
    (a, b, c), sentinels, backup, later = _group_with_backup(site, quorum_commit=True)
    _restore_unnoticed(a, backup, [b, c, *sentinels])
    alone = write(a, "alone")
    third = write(agree([b, c], sentinels), "third")
    heal()
    recoverable([a, b, c], sentinels, later, alone, third)


def test_replica_is_promoted_beside_the_primary(site):
    (a, b, c), sentinels, early = site.group()
    cut([c], sentinels)
    c.order("REPLICAOF", "NO", "ONE")
    later, third = write(a, "later"), write(c, "third")
    heal()
    recoverable([a, b, c], sentinels, early, later, third)


def test_isolated_sentinel_is_ordered_to_fail_over(site):
    (a, b, c), sentinels, early = site.group()
    cut([c, sentinels[2]], [a, b, *sentinels[:2]])
    later = write(a, "later", [b])
    wait("the sentinel to miss the primary", lambda: "sdown" in sentinels[2].info()["master0"])
    sentinels[2].order("SENTINEL", "FAILOVER", "mymaster")
    third = write(c, "third")
    assert a.is_primary()
    heal()
    prevented([a, b, c], sentinels, early, third)
    recoverable([a, b, c], sentinels, later)


def test_forgotten_hosts_elect_among_themselves(site):
    (a, b, c), sentinels, early = site.group()
    crash(*sentinels[1:], b, c)
    # Unlike `tanist leave`, these commands do not exclude the sentinels of those hosts.
    for node in (b, c):
        wait("the removal", lambda node=node: not a.call("TANIST", "FORGET", node.host, PORT).startswith("-"))
    sentinels[0].order("SENTINEL", "RESET", "mymaster")
    later = write(a, "later")
    cut([a, sentinels[0]], [b, c, *sentinels[1:]])
    start(b, c, *sentinels[1:])
    third = write(agree([b, c], sentinels[1:]), "third")
    heal()
    recoverable([a, b, c], sentinels[1:], early, later, third)


def test_other_server_overwrites_the_snapshot_of_the_primary(site):
    (a, b, c), sentinels, early = site.group(*SNAPSHOTS)
    outsider = site.node()
    theirs = write(outsider, "theirs")
    crash(*sentinels)
    a.shut_down()
    shutil.copy(backup_of(outsider), a.data)
    start(a, *sentinels)
    recoverable([a, b, c], sentinels, early, theirs)
