"""An operator removes hosts, and they return with their files, or another server gets their address."""

import pytest

from tests.lab.faults import crash, cut, heal, start
from tests.lab.processes import wait
from tests.lab.site import PASSWORD, PORT, agree

from .checks import accept_loss, accepts, has, offer, prevented, recoverable, untouched, write
from .scenario import MARKS, DiskImage, known_replica

pytestmark = MARKS


def has_stopped(node):
    return node.info().get("master_port") == "0"


def _remove_hosts_that_are_cut_off(site, quorum_commit):
    """Returns the nodes, the sentinels, and the keys of both sides, of the first two hosts and of the last one."""
    (a, b, c), sentinels, early = site.group(quorum_commit=quorum_commit)
    *removed, last = sentinels
    cut([a, b, *removed], [c, last])
    wait("the sentinel to miss the primary", lambda: "status=ok" not in last.info()["master0"])
    accept_loss(last, c)
    wait("the sentinel to name that node", lambda: f"address={c}" in last.info()["master0"])
    later = write(a, "later")
    # The command would refuse members that it reaches.
    cut([a, b, *removed], ["127.0.0.1"])
    site.tanist("leave", "--sentinel", last, a, b, *removed)
    return (a, b, c), sentinels, early, later, write(c, "third")


def _stay_out_until_joined(nodes, sentinel, early, later, third):
    a, b, c = nodes
    wait("the removed nodes to stop", lambda: has_stopped(a) and has_stopped(b))
    crash(a)
    a.start()
    assert not offer([a, b], "fourth"), "the removed hosts still accept writes"
    assert not has(a, early) and not has(b, early), "the removed hosts still serve reads"
    assert c.info()["connected_slaves"] == "0"
    a.order("TANIST", "RESTORE", "FROM", c.host, PORT)
    prevented([a, c], [sentinel], early, third)
    recoverable([a, c], [sentinel], later)


def test_removed_hosts_were_only_cut_off(site):
    nodes, (*removed, last), *keys = _remove_hosts_that_are_cut_off(site, quorum_commit=False)
    heal()
    wait("the removed sentinels to leave", lambda: all(one.info()["sentinel_masters"] == "0" for one in removed))
    _stay_out_until_joined(nodes, last, *keys)


def test_removed_members_outlast_their_sentinels_and_a_restart_of_the_group(site):
    nodes, sentinels, *keys = _remove_hosts_that_are_cut_off(site, quorum_commit=True)
    crash(*sentinels, nodes[2])
    start(nodes[2], sentinels[2])
    heal()
    _stay_out_until_joined(nodes, sentinels[2], *keys)


@pytest.mark.site(password=PASSWORD)
@pytest.mark.parametrize("quorum_commit", [False, True])
def test_removed_hosts_stop_after_a_change_of_the_password_and_do_not_get_it(site, quorum_commit):
    (a, b, c), (*removed, last), early, _, third = _remove_hosts_that_are_cut_off(site, quorum_commit)
    crash(*removed)
    last.order("SENTINEL", "SET", site.name, "auth-pass", "changed")
    c.order("CONFIG", "SET", "requirepass", "changed", "masterauth", "changed")
    c.password = "changed"
    crash(last)
    last.start()
    heal()
    wait("the removed nodes to stop", lambda: has_stopped(a) and has_stopped(b))
    assert not accepts(a.host, ["fourth"], PASSWORD), "the removed primary still accepts writes"
    assert [node.info()["acl_access_denied_auth"] for node in (a, b)] == ["0", "0"], "they have received another password"
    prevented([c], [last], early, third)


def test_status_shows_a_removed_node_that_refuses_until_its_advice_is_followed(site):
    (a, b, c), (*removed, last), early, _, third = _remove_hosts_that_are_cut_off(site, quorum_commit=False)
    crash(b, *removed)
    forget = f"SENTINEL FORGET {site.name} {a.host} {PORT}"

    def is_shown():
        return f"{a}, and refuses to stop serving" in site.tanist("status", "--sentinel", last, status=None)

    # The other side has removed this one in turn.
    crash(last)
    heal()
    a.order("TANIST", "REMOVALS", a.info()["tanist_group_id"], f"1/excluded/1/address={c}", "-")
    last.start()
    wait("the report", is_shown)
    assert f"`{forget}`" in site.tanist("status", "--sentinel", last, status=None)
    crash(a)
    wait("the end of the report", lambda: not is_shown())
    a.start()
    wait("the report", is_shown)
    last.order(forget)
    wait("the end of the report", lambda: not is_shown())
    prevented([c], [last], early, third)


def _remove_primary(site, nodes, sentinels):
    """Cuts off the first host, and removes it. Returns the new primary."""
    a, *others = nodes
    cut([a, sentinels[0]], [*others, *sentinels[1:]])
    crash(sentinels[0])
    primary = agree(others, sentinels[1:])
    cut([a], ["127.0.0.1"])
    site.tanist("leave", "--sentinel", sentinels[1], a, sentinels[0])
    return primary


@pytest.mark.site(password=PASSWORD)
@pytest.mark.parametrize("in_acl_file", [False, True])
def test_key_of_new_users_stops_a_node_that_restarts_and_forgets_its_removal(site, in_acl_file):
    nodes, sentinels, early = site.group()
    a = nodes[0]
    if in_acl_file:
        file = a.config.parent / "users.acl"
        file.write_text(f"user default on >{PASSWORD} ~* &* +@all\n")
        a.append(f"aclfile {file}")
        a.restart()
        if agree(nodes, sentinels) is not a:
            sentinels[1].insist("SENTINEL", "FAILOVER", site.name, "TO", a.host, PORT)
            wait("the switchover", a.is_primary)
    for rule in ("on", ">word", "+@all", "-@dangerous", "+config|get", "%R~a*", "&b", "(+set ~c)"):
        a.order("ACL", "SETUSER", "ops", rule)
    a.order("ACL SAVE" if in_acl_file else "CONFIG REWRITE")
    status = a.call("TANIST", "STATUS")
    key = status[status.index("removal-key") + 1]
    wait("the sentinels to store the key", lambda: all(key in one.config.read_text() for one in sentinels))
    _remove_primary(site, nodes, sentinels)
    crash(a)
    before = DiskImage(a)
    heal()
    for _ in range(2):
        before.put_back()
        a.start()
        wait("the removed node to stop", lambda: "has removed this node" in a.call("GET", "a"))
        crash(a)
    prevented(nodes[1:], sentinels[1:], early)


def test_status_shows_a_removed_primary_at_maxclients(site):
    nodes, sentinels, early = site.group()
    a, client = nodes[0], nodes[0].connect(120)
    client.call("CONFIG", "SET", "maxclients", "1")
    _remove_primary(site, nodes, sentinels)
    heal()
    wait("the report", lambda: f"{a}, and refuses to stop" in site.tanist("status", "--sentinel", sentinels[1], status=None))
    client.call("CONFIG", "SET", "maxclients", "100")
    wait("the removed node to stop", lambda: has_stopped(a))
    prevented(nodes[1:], sentinels[1:], early)


def test_removal_outlasts_a_new_id_of_the_group(site):
    (a, b, c), sentinels, _ = site.group("appendonly no")
    primary = _remove_primary(site, [a, b, c], sentinels)
    former = primary.field("tanist_group_id")
    crash(b, c)
    primary.wipe()
    (c if primary is b else b).wipe(f"replicaof {primary.host} {PORT}")
    start(b, c)
    primary = agree([b, c], sentinels[1:])
    later = write(primary, "later")
    assert primary.field("tanist_group_id") != former
    heal()
    wait("the removed node to stop", lambda: has_stopped(a))
    prevented([b, c], sentinels[1:], later)


def test_busy_replica_is_not_removed(site):
    (a, b, c), sentinels, early = site.group("enable-debug-command yes")
    client = c.connect()
    client.send("DEBUG", "SLEEP", "55")
    wait("the notice", lambda: a.info().get("tanist_busy_replicas") == str(c))
    status = site.tanist("status", "--sentinel", sentinels[0], status=None)
    assert "too busy to reply" in status and " leave " not in status, status
    assert "too busy to reply" in site.tanist("leave", "--sentinel", sentinels[0], c, status=2)
    crash(c)
    site.tanist("leave", "--sentinel", sentinels[0], c)
    prevented([a, b], sentinels, early)


def test_sentinel_that_missed_a_removal_leaves_a_new_server_at_that_address_alone(site):
    (a, b, c, d), sentinels, early = site.group(size=4)
    crash(sentinels[2], d)
    assert "warning" not in site.tanist("leave", "--sentinel", sentinels[0], d)
    unrelated = site.node(host=d.host)
    theirs = write(unrelated, "theirs")
    sentinels[2].start()
    wait("the sentinel to forget the node", lambda: known_replica(d) not in sentinels[2].config.read_text())
    untouched([unrelated], theirs)
    prevented([a, b, c], sentinels, early)


def test_sentinel_that_missed_a_removal_lowers_its_quorum(site):
    (*nodes, gone), (*sentinels, removed), early = site.group(size=4, sentinels=4)
    late = sentinels[2]
    assert f" {PORT} 3\n" in late.config.read_text()
    crash(late, removed, gone)
    site.tanist("leave", "--sentinel", sentinels[0], gone.host, removed)
    late.start()
    wait("the quorum of the others", lambda: f" {PORT} 2\n" in late.config.read_text())
    crash(nodes[0], sentinels[0])
    prevented(nodes[1:], sentinels[1:], early)


def test_redis_replica_follows_a_log_with_a_removal(site):
    (a, b, c), sentinels, early = site.group()
    crash(c)
    before = site.redis(f"replicaof {a.host} {PORT}")
    write(a, "second", [before])
    site.tanist("leave", "--sentinel", sentinels[0], c)
    after = site.redis(f"replicaof {a.host} {PORT}")
    later = write(a, "later", [b, before, after])
    assert a.info()["sync_full"] == "4", "a replica has needed another resync"
    c.start()
    wait("the removed node to stop", lambda: has_stopped(c))
    prevented([agree([a, b], sentinels), b], sentinels, early, later)


def test_witnesses_stay_while_a_node_is_away(site):
    (a, b), sentinels, early = site.group(size=2, quorum_commit=True)
    wait("the witnesses", lambda: all(node.field("tanist_quorum_witnesses") == "3" for node in (a, b)))
    crash(b)
    later = write(a, "later")
    sentinels[0].restart()
    for sentinel in sentinels:
        assert "`SENTINEL REMOVE mymaster FORCE`" in sentinel.call("SENTINEL", "REMOVE", "mymaster")
    sentinels[2].order("SENTINEL REMOVE mymaster FORCE")
    third = write(a, "third")
    b.start()
    prevented([a, b], sentinels[:2], early, later, third)
    sentinels[0].insist("SENTINEL", "REMOVE", "mymaster")


def test_witnesses_stay_if_only_a_node_without_its_files_replies(site):
    (a, b), sentinels, early = site.group(size=2, quorum_commit=True)
    wait("the witnesses", lambda: all(node.field("tanist_quorum_witnesses") == "3" for node in (a, b)))
    crash(b)
    later = write(a, "later")
    crash(a, *sentinels)
    b.wipe(f"replicaof {a.host} {PORT}")
    b.start()
    for sentinel in sentinels:
        sentinel.start()
        wait("its report", lambda s=sentinel: "disconnected" not in s.call("SENTINEL", "REPLICAS", "mymaster"))
        assert "`SENTINEL REMOVE mymaster FORCE`" in sentinel.call("SENTINEL", "REMOVE", "mymaster")
    a.start()
    prevented([a, b], sentinels, early, later)
