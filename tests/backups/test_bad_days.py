"""Tests backups with stores that are slow or lack features, and restores with wrong clocks, holes, large values and other settings."""

import os
import pathlib
import re
import shutil
import threading
import time
import unittest.mock

import pytest

from tests.lab.pages import Sections
from tests.lab.processes import run, wait
from tests.lab.resp import Link, call

from .bucket import ARCHIVE, Bucket
from .places import Backups, Clock, time_text

pytestmark = pytest.mark.site(kind=Backups)
FILL = {
    "zset": "for i = 1, 100000 do redis.call('ZADD', KEYS[1], i / 3, 'member:' .. i) end",
    "set": "for i = 1, 100000 do redis.call('SADD', KEYS[1], 'a member:' .. i) end",
    "hash": "for i = 1, 100000 do redis.call('HSET', KEYS[1], 'field:' .. i, i) end redis.call('HEXPIRE', KEYS[1], 9999, 'FIELDS', 1, 'field:7')",
    "list": "for i = 1, 20000 do redis.call('RPUSH', KEYS[1], i .. string.rep('x', 1000)) end redis.call('EXPIRE', KEYS[1], 9999)",
    "string": "redis.call('SETRANGE', KEYS[1], 20000000, 'end') redis.call('SETRANGE', KEYS[1], 0, 'start')",
    "stream": "for i = 1, 20000 do redis.call('XADD', KEYS[1], i, 'f', string.rep('x', 1000)) end "
    "redis.call('XGROUP', 'CREATE', KEYS[1], 'g', 0) redis.call('XREADGROUP', 'GROUP', 'g', 'c', 'COUNT', 3, 'STREAMS', KEYS[1], '>')",
}


def follow(site, archive, node, *options):
    backup = site.backup(archive, "--url", node, *options)
    site.await_point(archive, 1)
    return backup


def stored(site, name):
    """Returns the copy of an archive that version 0.2.0 has written in the test of the same case."""
    return shutil.copytree(pathlib.Path(__file__).parent / "format-1" / name, site.directory / "archive")


def await_node(site, archive, node):
    """Waits until the archive has the writes so far, by the clock of the node."""
    site.await_point(archive, int(call(node.port, "TIME")[0]) + 1)


def count_until(node, condition):
    """Writes in each second of a fast clock. Returns the count."""
    link, deadline = Link(node.port), time.monotonic() + 120
    while (count := link.call("INCR", "count")) and not condition():
        assert time.monotonic() < deadline
        time.sleep(0.005)
    return count


@pytest.mark.needs("faketime", "zstd", "redis-server")
def test_merged_log_has_the_same_points_also_for_the_script_of_the_manual(site):
    archive, node = site.directory / "archive", Clock(site.directory, "+0 x50").node(site)
    backup = follow(site, archive, node, "--snapshot-every", "5s")
    early = count_until(node, lambda: len(list(archive.glob("log/*/*/*.zst"))) > 50)
    time.sleep(0.05)
    second = int(call(node.port, "EVAL", "redis.call('SET', 'mark', 1) return redis.call('TIME')[1]", 0))
    count = count_until(node, lambda: len(list(archive.glob("log/*/*/*-*.zst"))) > 3)
    await_node(site, archive, node)
    backup.stop()
    assert not list(archive.glob("log/*/*/00000000[0-8]?.aof.zst")) and not site.listing(archive)["damage"]
    assert "all its points" in site.tanist("backup", "verify", archive, "--all")
    site.tanist("restore", archive, "--at", second, "--yes", "--url", node)
    assert call(node.port, "GET", "count") == early
    for manifest in sorted(archive.glob("snapshots/*.json"))[1:]:
        manifest.unlink()
    run("bash", "-c", Sections("reference/archive.md").blocks("Without Tanist", 1)[0], cwd=archive)
    peer = site.node("appendonly yes", f"dir {archive}", command=["redis-server"])
    assert call(peer.port, "GET", "count") == count


@pytest.mark.needs("faketime")
def test_log_is_not_merged_if_the_store_refuses_deletions(site):
    bucket, node = Bucket(), Clock(site.directory, "+0 x50").node(site)
    bucket.may_delete = False
    backup = follow(site, ARCHIVE, node)
    count_until(node, lambda: "are not merged" in backup.log())
    assert not [name for name in bucket.segments() if re.search(r"\d-\d+\.aof", name)]
    bucket.has_conditions = False
    for _ in range(2):
        assert "lacks conditional writes" in site.tanist("backup", "--to", ARCHIVE, "--url", node, status=2)


@pytest.mark.needs("faketime")
def test_second_that_occurs_twice_needs_a_choice(site):
    archive, clock = site.directory / "archive", Clock(site.directory)
    node = clock.node(site)
    site.backup(archive, "--url", node)
    site.await_point(archive, 1)
    call(node.port, "SET", "pass", 1)
    second = int(time.time()) + 1
    site.await_point(archive, second)
    clock.set("-8")
    wait("the jump", lambda: int(call(node.port, "TIME")[0]) < second)
    call(node.port, "SET", "pass", 2)
    wait("the second again", lambda: call(node.port, "INCR", "other") and int(call(node.port, "TIME")[0]) > second + 1)
    await_node(site, archive, node)
    assert "the clock has jumped from" in site.tanist("backup", "list", archive)
    restore_both_passes(site, archive, second)


def test_second_that_occurs_twice_in_an_archive_of_format_1(site):
    restore_both_passes(site, stored(site, "clock-jump"), 1799532538)


def restore_both_passes(site, archive, second):
    found = site.report("backup", "search", archive, "--key", "pass")["writes"]
    assert [write["command"] for write in found] == ["SET pass 1", "SET pass 2"]
    restore = ["restore", archive, "--at", time_text(second), "--keys", "pass", "--yes", "--url", site.node('save ""', port=7001)]
    assert "--choice 2" in site.tanist(*restore, status=2)
    for choice in ("1", "2"):
        site.tanist(*restore, "--choice", choice)
        assert call(7001, "GET", "pass") == choice.encode()


def test_renamed_flush_of_one_database_is_undone_behind_old_damage(site):
    archive, node = site.directory / "archive", site.node("rename-command FLUSHDB wipe", "rename-command SET put", "user default on nopass ~* &* +@all -config")
    backup, link = follow(site, archive, node, "--snapshot-every", "4s"), Link(node.port)
    wait("three snapshots", lambda: link.call("INCR", "count") and len(list(archive.glob("snapshots/*.json"))) > 2)
    for line in ["SELECT 1", "put order paid", "wipe", "SELECT 2", *["put page x", "wipe"] * 20]:
        assert link.call(*line.split()) == b"OK"
    await_node(site, archive, node)
    backup.kill()
    sorted(archive.glob("snapshots/*.json"))[0].write_text("damaged")
    assert "1 fault" in site.tanist("backup", "verify", archive, "--all", status=2)
    [second] = re.findall(r'"segment": (\d+)', sorted(archive.glob("snapshots/*.json"))[1].read_text())
    sorted(archive.glob("log/*/*/*.zst"))[int(second) + 1].unlink()
    assert "has a hole" in site.tanist("backup", "list", archive, status=1)
    site.tanist("restore", archive, "--before", "FLUSHDB", "--keys", "*", "--db", 1, "--yes", "--url", node)
    assert [link.call("SELECT", 1), link.call("GET", "order")] == [b"OK", b"paid"]


def test_flush_before_a_gap_is_not_taken_for_the_last_one(site):
    archive, node = site.directory / "archive", site.node('save ""', "repl-backlog-size 100kb")
    backup = follow(site, archive, node)
    call(node.port, "FLUSHALL")
    await_node(site, archive, node)
    backup.stop()
    for words in [["SET", "large", "x" * 1_000_000], ["FLUSHALL"], ["SET", "large", "x" * 1_000_000]]:
        call(node.port, *words)
    backup.start()
    wait("a second timeline", lambda: len(site.listing(archive)["ranges"]) == 2)
    assert "So a later FLUSHALL may be missing" in site.tanist("backup", "verify", archive, "--before", "FLUSHALL", status=2)
    backup.stop()
    sorted(archive.glob("snapshots/*.json"))[-1].unlink()
    assert "has no snapshot" in site.tanist("backup", "verify", archive)


@pytest.mark.needs("faketime")
def test_flush_of_a_cluster_is_undone_although_one_clock_has_jumped(site):
    archive, clock = site.directory / "archive", Clock(site.directory)
    nodes = [site.node("cluster-enabled yes"), clock.node(site, "cluster-enabled yes")]
    site.tanist("cluster", "create", *nodes, "--replicas", 0, "--yes")
    follow(site, archive, nodes[0])
    clock.set("+30")
    wait("the jump", lambda: int(call(nodes[1].port, "TIME")[0]) > time.time() + 20)
    for node in nodes:
        assert b"OK" in [call(node.port, "SET", key, 1) for key in "ab"]
    for node in nodes:
        call(node.port, "FLUSHALL")
    await_node(site, archive, nodes[0])
    assert "has 2 keys" in site.tanist("restore", archive, "--before", "FLUSHALL", "--dry-run", "--url", site.node(port=7009))


def test_renamed_commands_are_replayed(site):
    archive, node = site.directory / "archive", site.node("rename-command PFCOUNT count", "rename-command SET put")
    follow(site, archive, node)
    for line in ["PFADD seen a", "count seen", "put a 1"]:
        call(node.port, *line.split())
    await_node(site, archive, node)
    assert ": 2 keys." in site.tanist("backup", "verify", archive)


def test_renamed_commands_are_replayed_from_a_log_that_lacks_their_names(site):
    archive = stored(site, "renamed-commands")
    assert "add --rename-command" in site.tanist("restore", archive, "--into", "copy", status=2)
    names = ["--rename-command", "PFCOUNT", "count", "--rename-command", "SET", "put"]
    assert ": 2 keys." in site.tanist("backup", "verify", archive, *names)


def test_plan_refuses_what_the_memory_or_the_limits_of_the_target_cannot_take(site):
    source, target = site.node('save ""'), site.node('save ""', "maxmemory 6mb", "repl-backlog-size 16kb", "client-query-buffer-limit 1mb")
    call(source.port, "EVAL", "for i = 1, 80000 do redis.call('ZADD', 'rank:' .. i % 40, i, i) end", 0)
    call(source.port, "EVAL", "for i = 1, 3000 do redis.call('RPUSH', 'list', string.rep('x', 1000)) end", 0)
    call(source.port, "SETRANGE", "string", 50_000_000, "x")
    call(source.port, "RPUSH", "element", "x" * 1_500_000)
    site.tanist("backup", "--to", "archive", "--url", source)
    restore = ["restore", "archive", "--yes", "--url", target, "--keys"]
    assert "client-query-buffer-limit" in site.tanist(*restore, "element", status=2)
    assert "Restored 1 key" in site.tanist(*restore, "list")
    assert "nothing was changed" in site.tanist(*restore, "rank:*", status=2)
    call(target.port, "CONFIG", "SET", "repl-backlog-size", "10mb")
    assert "replication backlog" in site.tanist("restore", "archive", "--yes", "--url", target, "--keys", "list", status=2)


def test_damaged_snapshot_is_replaced_by_the_one_before_it_and_the_log(site):
    archive, node = site.directory / "archive", site.node('save ""')
    backup = follow(site, archive, node, "--snapshot-every", "2s")
    count = count_until(node, lambda: len(list(archive.glob("snapshots/*.json"))) > 1)
    await_node(site, archive, node)
    backup.stop()
    sorted(archive.glob("snapshots/*.json"))[-1].with_suffix(".rdb.zst").write_text("damaged")
    assert "1 fault" in site.tanist("backup", "verify", archive, "--all", status=2)
    call(node.port, "FLUSHALL")
    assert "the snapshot before it" in site.tanist("restore", archive, "--yes", "--url", node)
    assert call(node.port, "GET", "count") == count


def test_large_values_arrive_in_pieces_and_appear_whole(site):
    node = site.node('save ""', "enable-debug-command yes")
    for kind, script in FILL.items():
        call(node.port, "EVAL", script, 1, kind)
    before, pending = call(node.port, "DEBUG", "DIGEST"), call(node.port, "XPENDING", "stream", "g")
    site.tanist("backup", "--to", "archive", "--url", node)
    call(node.port, "FLUSHALL")
    changes = node.field("rdb_changes_since_last_save"), int(node.field("total_net_input_bytes")) + 20_000
    site.tanist("restore", "archive", "--dry-run", "--url", node)
    assert node.field("rdb_changes_since_last_save") == changes[0] and int(node.field("total_net_input_bytes")) < changes[1]
    sizes, done = set(), threading.Event()

    def watch():
        while not done.wait(0.005):
            sizes.add(call(node.port, "ZCARD", "zset"))

    threading.Thread(target=watch, daemon=True).start()
    site.tanist("restore", "archive", "--yes", "--url", node)
    done.set()
    assert sizes == {b"0", b"100000"} and b"cmdstat_rename:calls=6," in call(node.port, "INFO", "commandstats")
    assert (call(node.port, "DEBUG", "DIGEST"), call(node.port, "XPENDING", "stream", "g")) == (before, pending)
    call(node.port, "CONFIG", "SET", "maxmemory", int(node.field("used_memory")) + 10_000_000)
    assert "maxmemory is" in site.tanist("restore", "archive", "--keys", "string", "--yes", "--url", node, status=2)
    call(node.port, "CONFIG", "SET", "maxmemory", 0)
    for denied in ("-rename", "-zadd", "-exec"):
        call(node.port, "ACL", "SETUSER", "limited", "on", "nopass", "~*", "&*", "+@all", denied)
        call(node.port, "DEL", "zset")
        assert "sent whole" in site.tanist("restore", "archive", "--keys", "zset", "--yes", "--url", f"redis://limited:x@{node}")
        assert call(node.port, "DEBUG", "DIGEST") == before


@pytest.mark.needs("redis-server")
@pytest.mark.parametrize("kept", [0, 20_000])
@pytest.mark.parametrize("command", [None, ["redis-server"]], ids=["tanist", "redis"])
def test_many_pending_entries_arrive_in_pieces_also_those_of_deleted_entries(site, command, kept):
    node = site.node('save ""', command=command)
    call(node.port, "EVAL", "for i = 1, 40000 do redis.call('XADD', KEYS[1], i, 'f', i) end", 1, "s")
    for group, consumer, count in [("g", "a", 100), ("g", "b", 39_000), ("h", "a", 25_000)]:
        call(node.port, "XGROUP", "CREATE", "s", group, 0)
        call(node.port, "XREADGROUP", "GROUP", group, consumer, "COUNT", count, "STREAMS", "s", ">")
    for line in ["XCLAIM s g idle 0 7 RETRYCOUNT 9", "XACK s g 5 30001", f"XTRIM s MAXLEN {kept}", "XDEL s 30000"]:
        call(node.port, *line.split())

    def contents():
        """Returns the words that describe the stream, without its layout and the times of its consumers."""
        words = repr(call(node.port, "XINFO", "STREAM", "s", "FULL", "COUNT", 0))
        return re.sub(r"(-time|radix-tree-\w+)', b'-?\d+", "", words).split()

    before = contents()
    site.tanist("backup", "--to", "archive", "--url", node)
    call(node.port, "FLUSHALL")
    call(node.port, "CONFIG", "RESETSTAT")
    site.tanist("restore", "archive", "--yes", "--url", node)
    assert b"cmdstat_xclaim:calls=64098," in call(node.port, "INFO", "commandstats")
    assert [pair for pair in zip(contents(), before, strict=True) if pair[0] != pair[1]][:5] == []


def test_large_value_that_loses_its_first_pieces_replaces_no_key(site):
    node, done = site.node('save ""'), threading.Event()
    call(node.port, "EVAL", "for i = 1, 1000000 do redis.call('SADD', KEYS[1], i) end", 1, "set")
    site.tanist("backup", "--to", "archive", "--url", node)
    call(node.port, "SET", "set", "present")

    def delete_pieces():
        while not done.wait(0.005) and call(node.port, "DEL", "none", *call(node.port, "KEYS", "*restoring*")) == b"0":
            pass

    threading.Thread(target=delete_pieces, daemon=True).start()
    assert "evicted or deleted" in site.tanist("restore", "archive", "--yes", "--url", node, status=2)
    done.set()
    assert [call(node.port, "GET", "set"), call(node.port, "DBSIZE")] == [b"present", b"1"]


@pytest.mark.needs("faketime")
def test_host_whose_clock_is_ahead_restores_nothing(site):
    node = site.node('save ""')
    call(node.port, "SET", "session", 1, "EX", 3600)
    site.tanist("backup", "--to", "archive", "--url", node)
    assert "Correct the clock" in site.tanist("restore", "archive", "--yes", "--url", node, status=2, **Clock(site.directory, "+2h").variables)


def test_large_hash_whose_fields_have_expired_is_left_out(site):
    node, fields = site.node('save ""'), range(30_000)
    call(node.port, "HSETEX", "hash", "EX", 5, "FIELDS", len(fields), *(word for field in fields for word in (field, "x" * 50)))
    assert "1 key" in site.tanist("backup", "--to", "archive", "--url", node)
    wait("the expiry", lambda: call(node.port, "HLEN", "hash") == b"0")
    call(node.port, "SET", "hash", "later")
    site.tanist("restore", "archive", "--yes", "--url", node)
    assert call(node.port, "DBSIZE") == b"0"


def test_slow_store_gets_fewer_segments_and_renewed_keys(site):
    bucket, node, keys = Bucket(), site.node('save ""'), site.directory / "credentials"
    os.environ |= {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_SHARED_CREDENTIALS_FILE": str(keys)}
    keys.write_text("[default]\naws_access_key_id=test\naws_secret_access_key=test")
    backup = follow(site, ARCHIVE, node)
    keys.write_text("[default]\naws_access_key_id=renewed\naws_secret_access_key=test")
    bucket.key, bucket.delay, before, end = "renewed", 3, len(bucket.segments()), time.monotonic() + 15
    count_until(node, lambda: time.monotonic() > end)
    wait("the rest", lambda: backup.metric("tanist_backup_waiting_bytes") == 0)
    assert len(bucket.segments()) - before < 12
    bucket.delay = 0
    await_node(site, ARCHIVE, node)
    assert ": 1 key." in site.tanist("backup", "verify", ARCHIVE)


@pytest.mark.needs("faketime")
def test_replaced_backup_that_returns_after_a_merge_adds_no_snapshot(site):
    bucket, node, keys = Bucket(), Clock(site.directory, "+0 x50").node(site), site.directory / "credentials"
    keys.write_text("[default]\naws_access_key_id=test\naws_secret_access_key=test")
    with unittest.mock.patch.dict(os.environ, AWS_ACCESS_KEY_ID="", AWS_SECRET_ACCESS_KEY="", AWS_SHARED_CREDENTIALS_FILE=str(keys)):
        replaced = follow(site, ARCHIVE, node, "--snapshot-every", "6s")
    keys.write_text("[default]\naws_access_key_id=expired\naws_secret_access_key=test")
    count_until(node, lambda: "403" in replaced.log())
    site.backup(ARCHIVE, "--url", node)
    count_until(node, lambda: sum(bool(re.search(r"\d-\d+\.aof", name)) for name in bucket.segments()) > 3)
    keys.write_text("[default]\naws_access_key_id=test\naws_secret_access_key=test")
    count_until(node, lambda: "another process has taken" in replaced.log())
    assert "all its points" in site.tanist("backup", "verify", ARCHIVE, "--all")


def test_waiting_backup_asks_no_store_and_takes_over_from_one_that_stores_nothing(site):
    bucket, node, keys = Bucket(), site.node('save ""'), site.directory / "credentials"
    waiting = follow(site, ARCHIVE, node)
    os.environ |= {"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_SHARED_CREDENTIALS_FILE": str(keys)}
    keys.write_text("[default]\naws_access_key_id=test\naws_secret_access_key=test")
    site.backup(ARCHIVE, "--url", node)
    wait("the first one to wait", lambda: "another process has taken" in waiting.log())
    time.sleep(5)
    listings, end = bucket.requests["LIST"], time.monotonic() + 10
    count_until(node, lambda: time.monotonic() > end)
    assert bucket.requests["LIST"] == listings and waiting.metric("tanist_backup_newest_point_age_seconds") < 10
    keys.write_text("[default]\naws_access_key_id=wrong\naws_secret_access_key=test")
    wait("the takeover", lambda: "because the archive has stopped growing" in waiting.log())
