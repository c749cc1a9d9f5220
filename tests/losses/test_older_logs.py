"""A node with an older log becomes the primary, and the node with the newer log returns."""

import pytest

from tests.lab.faults import crash, cut, heal, start
from tests.lab.processes import wait
from tests.lab.site import agree, replica_of

from .checks import happens, has, offer, prevented, recoverable, write
from .scenario import MARKS, SNAPSHOTS, DiskImage, backup_of

pytestmark = MARKS


def test_primary_is_cut_off_with_its_clients(site):
    (a, b, c), sentinels, early = site.group()
    cut([a], [b, c, *sentinels])
    third = write(agree([b, c], sentinels), "third")
    later = write(a, "later")
    heal()
    recoverable([a, b, c], sentinels, early, later, third)


def _restart_with_old_snapshot(site, *lines, added=()):
    """Returns a group whose primary has restarted and is cut off, and the keys that only its replicas have."""
    (a, b, c), sentinels, _ = site.group(primary=site.node(*SNAPSHOTS, *lines))
    backup_of(a)
    a.order("SET", "padding", "x" * 200_000)
    later = write(a, "later", [b, c])
    crash(*sentinels, a)
    cut([a], [b, c])
    a.append(*added)
    a.start()
    return (a, b, c), sentinels, later


def _resume_with_old_snapshot(site):
    """Also lets that primary resume, and returns the keys that only it has."""
    nodes, sentinels, later = _restart_with_old_snapshot(site, added=["replicaof no one"])
    third = write(nodes[0], "third")
    assert not has(nodes[0], later)
    return nodes, sentinels, later, third


@pytest.mark.parametrize("lines", [[], ["replicaof no one"]])
def test_primary_waits_for_its_partners(site, lines):
    nodes, _, later = _restart_with_old_snapshot(site, *lines)
    assert not happens(nodes[0].is_primary)
    heal()
    prevented(nodes, [], later)


def test_declared_primary_resumes_after_its_timeout(site):
    nodes, _, later, third = _resume_with_old_snapshot(site)
    heal()
    recoverable(nodes, [], later, third)


def test_group_restarts_with_two_logs_of_one_epoch(site):
    (a, b, c), sentinels, later, third = _resume_with_old_snapshot(site)
    a.shut_down()
    crash(b, c)
    heal()
    start(b, c, a, *sentinels)
    recoverable([a, b, c], sentinels, later, third)


def test_regenerated_sentinel_files_name_a_former_primary(site):
    (a, b, c), sentinels, early = site.group()
    crash(a)
    later = write(agree([b, c], sentinels), "later", [b, c])
    crash(*sentinels, b, c)
    for sentinel in sentinels:
        sentinel.configure()
    start(*sentinels, a)
    assert not offer(sentinels, "third"), "the sentinels have promoted the former primary"
    start(b, c)
    prevented([a, b, c], sentinels, early, later)


def test_sentinel_with_a_quorum_of_one_is_cut_off_with_a_replica(site):
    a, b, c = site.nodes()
    sentinels = site.sentinels([a, b, c], quorum=1)
    cut([c, sentinels[2]], [a, b])
    later = write(a, "later", [b])
    third = write(c, "third")
    assert not has(c, later)
    heal()
    recoverable([a, b, c], sentinels, later, third)


def test_lagging_replica_has_the_better_priority(site):
    a, b, c = site.nodes()
    c.order("CONFIG", "SET", "replica-priority", 1)
    sentinels = site.sentinels([a, b, c])
    cut([a], [c])
    later = write(a, "later", [b])
    crash(a)
    assert agree([b, c], sentinels) is c
    recoverable([b, c], sentinels, later)


def test_best_node_starts_late_without_its_state_file(site):
    (a, b, c), sentinels, early = site.group()
    crash(*sentinels, b, c)
    later = write(a, "later")
    crash(a)
    (a.data / "tanist-6379.state").unlink()
    start(b, c, *sentinels)
    third = write(agree([b, c], sentinels), "third")
    a.start()
    recoverable([a, b, c], sentinels, early, later, third)


def test_replica_whose_disk_has_recorded_nothing_starts_first(site):
    (a, b), sentinels, early = site.group(size=2)
    image = DiskImage(b)
    later = write(a, "later", [b])
    crash(*sentinels, a, b)
    image.put_back()
    start(b, *sentinels)
    third = write(b, "third")
    assert not has(b, later)
    a.start()
    recoverable([a, b], sentinels, early, later, third)


def test_leftover_line_leaves_an_outdated_replica_a_replica(site):
    (a, b, c), sentinels, early = site.group()
    c.shut_down()
    c.configure("replicaof no one")
    c.start()
    agree([a, b, c], sentinels)
    c.shut_down()
    later = write(a, "later", [b])
    crash(*sentinels, a, b)
    c.configure("replicaof no one")
    c.start()
    assert not offer([c], "third")
    start(a, b, *sentinels)
    prevented([a, b, c], sentinels, early, later)


def test_new_line_makes_an_outdated_replica_a_primary(site):
    (a, b, c), sentinels, early = site.group()
    c.shut_down()
    later = write(a, "later", [b])
    crash(*sentinels, a, b)
    c.configure("replicaof no one")
    c.start()
    third = write(c, "third")
    start(a, b, *sentinels)
    recoverable([a, b, c], sentinels, early, later, third)


def _forget_committed_writes(site, prepare):
    """Lets a member forget writes, and vote with one that never had them. `prepare(member)` returns the fault."""
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    crash(c)
    fault = prepare(b)
    later = write(a, "later", [b])
    crash(*sentinels, a, b)
    fault()
    start(b, c, *sentinels)
    assert b.info()["db0"].startswith(f"keys={len(early)},"), "the member still has the writes"
    third = offer(sentinels, "third")
    a.start()
    recoverable([a, b, c], sentinels, early, later, third)


def test_member_returns_as_an_old_disk_image(site):
    _forget_committed_writes(site, lambda member: DiskImage(member).put_back)


def test_majority_returns_as_old_images_to_a_member_that_has_only_copied_the_writes(site):
    (a, b, c), sentinels, early = site.group(quorum_commit=True)
    images = [DiskImage(a), DiskImage(c)]
    b.wipe(replica_of(a))
    later = write(a, "later", [c])
    b.start()
    wait("its mark", lambda: any("\nmark " in path.read_text() for path in b.data.glob("tanist-*.state")))
    crash(*sentinels, a, b, c)
    for image in images:
        image.put_back()
    start(a, c, *sentinels)
    third = write(agree([a, c], sentinels), "third")
    b.start()
    wait("the conflict", lambda: b.field("tanist_refusal") == "conflict")
    recoverable([a, b, c], sentinels, early, later, third)


def test_member_loses_the_end_of_its_append_only_file(site):
    def prepare(member):
        (path,) = member.data.glob("appendonlydir/*.incr.aof")
        content = path.read_bytes()
        return lambda: path.write_bytes(content)

    _forget_committed_writes(site, prepare)


def test_manifest_of_a_member_loses_its_last_line(site):
    def prepare(member):
        member.rewrite()
        path = member.data / "appendonlydir/appendonly.aof.manifest"
        return lambda: path.write_text("".join(line for line in path.read_text().splitlines(True) if "type i" not in line))

    _forget_committed_writes(site, prepare)


def test_old_files_of_the_witnesses_are_put_back(site):
    (a, b), sentinels, early = site.group(size=2, quorum_commit=True)
    wait("the witnesses", lambda: all(node.field("tanist_quorum_witnesses") == "3" for node in (a, b)))
    wait("their files", lambda: all("#tanist witness" in sentinel.config.read_text() for sentinel in sentinels))
    write(a, "witnessed", [b])
    images = [DiskImage(sentinel) for sentinel in sentinels]
    crash(b)
    later = write(a, "later")
    crash(*sentinels, a)
    for image in images:
        image.put_back()
    start(b, *sentinels)
    third = write(b, "third")
    assert not has(b, later)
    a.start()
    recoverable([a, b], sentinels, early, later, third)
