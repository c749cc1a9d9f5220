"""Tests backups with a real S3 server, with Redis and Valkey, and with the changes of a deployment."""

import base64
import json
import os
import re
import signal
import time

import pytest

from tests.lab.pages import Sections
from tests.lab.processes import run, wait
from tests.lab.resp import Link, call

from .flaky import PORT, Flaky
from .places import KEY, S3, SECRET, Backups, time_text

pytestmark = pytest.mark.site(kind=Backups)
ALONE = ["--nodes", 1, "--sentinels", 1]


def fill(port, count, size=10):
    link = Link(port)
    with link.sock:
        link.send_all([["SET", f"key:{i}", os.urandom(size)] for i in range(count)], 60)
        assert {link.reply() for _ in range(count)} == {b"+OK"}


def await_now(site, archive):
    site.await_point(archive, int(time.time()) + 1)


def test_large_snapshot_goes_to_s3_in_parts(site, seaweedfs):
    S3(site, seaweedfs)
    site.up_at("group", 7000, *ALONE)
    fill(7000, 300, 100_000)
    before = call(7000, "GET", "key:299")
    wrong = site.tanist("backup", "--to", "s3://bucket/a", "--dir", "group", status=2, AWS_SECRET_ACCESS_KEY="mistyped")
    assert "403" in wrong and "mistyped" not in wrong, wrong
    assert "NoSuchBucket" in site.tanist("backup", "--to", "s3://absent/a", "--dir", "group", status=2)
    encryption = {"AWS_SERVER_SIDE_ENCRYPTION": "sse-c", "AWS_SSE_CUSTOMER_KEY_BASE64": base64.b64encode(os.urandom(32)).decode()}
    site.tanist("backup", "--to", "s3://bucket/secret", "--dir", "group", **encryption)
    site.tanist("backup", "verify", "s3://bucket/secret", **encryption)
    site.tanist("backup", "verify", "s3://bucket/secret", status=2)

    (site.directory / ".aws").mkdir()
    profile = f"\ufeff[ops]\r\naws_access_key_id = {KEY}\r\naws_secret_access_key = {SECRET}\r\n"
    (site.directory / ".aws/credentials").write_text(profile)
    os.environ |= {"AWS_PROFILE": "ops", "AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": ""}
    site.tanist("backup", "--to", "s3://bucket/a", "--dir", "group")
    call(7000, "FLUSHALL")
    site.tanist("restore", "s3://bucket/a", "--dir", "group", "--yes")
    assert (call(7000, "DBSIZE"), call(7000, "GET", "key:299")) == (b"300", before)


def test_listing_continues_after_a_thousand_objects(site, seaweedfs):
    S3(site, seaweedfs)
    site.up_at("group", 7000, *ALONE)
    # They sort before the first snapshot.
    others = site.directory / "snapshots"
    others.mkdir()
    for i in range(1100):
        (others / f"0-{i}").write_text("x")
    run(seaweedfs, "filer.copy", others, "http://127.0.0.1:8888/buckets/bucket/a/")
    site.tanist("backup", "--to", "s3://bucket/a", "--dir", "group")
    assert len(site.listing("s3://bucket/a")["ranges"]) == 1


def test_frozen_store_delays_only_the_backup(site, seaweedfs):
    store = S3(site, seaweedfs)
    site.up_at("group", 7000, "--quorum-commit")
    backup = site.follow("s3://bucket/a", "group")
    await_now(site, "s3://bucket/a")
    store.process.send_signal(signal.SIGSTOP)
    fill(7000, 300, 100_000)
    wait("an old point", lambda: backup.metric("tanist_backup_newest_point_age_seconds") > 5 and backup.metric("tanist_backup_waiting_bytes") > 25e6)
    site.tanist("failover", "--dir", "group")
    [primary] = site.primaries("group")
    call(primary["port"], "SET", "last", 1)
    store.process.send_signal(signal.SIGCONT)
    await_now(site, "s3://bucket/a")
    assert backup.metric("tanist_backup_gaps_total") == 0 and "301 keys" in site.tanist("backup", "verify", "s3://bucket/a")


@pytest.mark.needs("redis-server", "zstd")
def test_peers_are_backed_up_once_and_load_an_archive(site, valkey):
    archive = site.directory / "archive"
    site.up_at("group", 7000, *ALONE)
    call(7000, "SET", "old", 1)
    backup = site.follow(archive, "group", "--snapshot-every", "2s")
    wait("two snapshots", lambda: call(7000, "INCR", "count") and len(list(archive.glob("snapshots/*.json"))) > 1)
    count = call(7000, "INCR", "count")
    await_now(site, archive)
    backup.kill()
    [script] = Sections("reference/archive.md").blocks("Without Tanist", 1)
    run("bash", "-euc", script, cwd=archive)
    for program in ("redis-server", valkey):
        peer = site.node("appendonly yes", 'save ""', command=[program])
        peer.kill()
        run("rm", "-rf", peer.directory / "appendonlydir")
        (peer.directory / "appendonly.aof").write_bytes((archive / "appendonly.aof").read_bytes())
        peer.start()
        assert call(peer.port, "MGET", "old", "count") == [b"1", count], peer.log()

        target, own = ["--url", f"127.0.0.1:{peer.port}"], peer.directory / "archive"
        assert "lack that" in site.tanist("backup", "--to", own, "--follow", *target, status=2)
        call(peer.port, "HSET", "hash", "a", 1)
        if program == valkey:
            call(peer.port, "HEXPIRE", "hash", 9999, "FIELDS", 1, "a")
        site.tanist("backup", "--to", own, *target)
        call(peer.port, "FLUSHALL")
        site.tanist("restore", own, "--yes", *target)
        assert call(peer.port, "DBSIZE") == b"3"


def test_old_points_are_removed_and_the_rest_stays(site):
    archive = site.directory / "archive"
    site.up_at("group", 7000, *ALONE)
    backup = site.follow(archive, "group", "--snapshot-every", "2s", "--keep", "10s")
    await_now(site, archive)
    first = site.listing(archive)["ranges"][0]["from"]
    wait("a removal", lambda: call(7000, "INCR", "count") and site.listing(archive)["ranges"][0]["from"] > first + 3)
    backup.stop()
    [kept] = site.listing(archive)["ranges"]
    assert kept["to"] - kept["from"] >= 10 and not list(archive.glob("log/*/*/0000000000.aof.zst"))
    site.tanist("backup", "verify", archive, "--at", time_text(kept["from"]))
    site.tanist("backup", "verify", archive, "--at", time_text(first), status=2)


def test_waiting_backup_takes_over(site):
    archive = site.directory / "archive"
    site.up_at("group", 7000, *ALONE)
    first = site.follow(archive, "group")
    await_now(site, archive)
    second = site.follow(archive, "group")
    wait("the first one to wait", lambda: "another process has taken" in first.log())
    second.kill()
    call(7000, "SET", "meanwhile", 1)
    await_now(site, archive)
    assert "taking over, because no backup reads the log" in first.log()
    assert len(site.listing(archive)["ranges"]) == 1 and ": 1 key." in site.tanist("backup", "verify", archive)


def test_new_group_at_the_same_address_is_refused(site):
    archive = site.directory / "archive"
    site.up_at("old", 7000)
    call(7000, "SET", "kept", 1)
    backup = site.backup(archive, "--url", "127.0.0.1:27000")
    await_now(site, archive)
    site.tanist("down", "--dir", "old")
    site.up_at("new", 7000)
    wait("the refusal", lambda: "another deployment" in backup.log())
    assert ": 1 key." in site.tanist("backup", "verify", archive)


def test_flush_of_a_cluster_that_has_grown_and_shrunk_is_undone(site):
    archive = site.directory / "archive"
    site.up_at("cluster", 7000, "--shards", 2, "--nodes", 1)
    for i in range(300):
        assert b"OK" in (call(port, "SET", i, i) for port in (7000, 7001))
    site.follow(archive, "cluster")
    await_now(site, archive)
    site.node("cluster-enabled yes", "appendonly yes", port=7002)
    site.tanist("cluster", "add", "127.0.0.1:7002", "--cluster", "127.0.0.1:7000", "--yes")
    site.tanist("cluster", "remove", "127.0.0.1:7001", "--cluster", "127.0.0.1:7000", "--yes")
    await_now(site, archive)
    for port in (7000, 7002):
        call(port, "FLUSHALL")
        time.sleep(1)
    await_now(site, archive)
    place = json.loads(site.tanist("backup", "search", archive, "--command", "FLUSHALL", "--json"))["writes"][-1]["place"]
    assert "has 300 keys" in site.tanist("restore", archive, "--before", place, "--cluster", "127.0.0.1:7000", "--dry-run")
    site.tanist("restore", archive, "--before", "FLUSHALL", "--cluster", "127.0.0.1:7000", "--yes")
    assert sum(int(call(port, "DBSIZE")) for port in (7000, 7002)) == 300


def test_stalled_replica_gives_no_snapshot(site):
    site.up_at("group", 7000, "--nodes", 2, "--down-after", "60s")
    wait("the replica", lambda: call(7000, "WAIT", 1, 100) == b"1")
    # It applies nothing, but still replies.
    call(7001, "CLIENT", "PAUSE", 20000, "WRITE")
    fill(7000, 5)
    assert "Backed up 5 keys" in site.tanist("backup", "--to", "archive", "--dir", "group")


def test_tls_and_a_password_work(site):
    site.up_at("group", 7000, "--tls", "--directive", "requirepass secret", "--directive", "tls-auth-clients yes")
    site.follow(site.directory / "archive", "group")
    await_now(site, "archive")
    site.tanist("restore", "archive", "--dir", "group", "--yes")


def test_transient_failures_of_s3_are_repeated_and_leave_no_parts(site, seaweedfs):
    S3(site, seaweedfs)
    site.up_at("group", 7000, *ALONE)
    fill(7000, 120, 100_000)
    faults = [
        ("GET .*list-type", 503, "SlowDown"),
        ("PUT .*claims", 409, "ConditionalRequestConflict"),
        ("PUT .*partNumber=2", 400, "RequestTimeout"),
        ("POST .*uploadId", 200, "InternalError"),
        ("PUT .*snapshots.*json", 0, ""),
    ]
    with Flaky(faults) as proxy:
        settings = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{PORT}", "AWS_CHECKSUM_ALGORITHM": "sha256"}
        site.tanist("backup", "--to", "s3://bucket/a", "--dir", "group", **settings)
        proxy.shutdown()
    assert (faults, proxy.passed["DELETE"]) == ([], 1), (faults, proxy.passed)
    assert "120 keys" in site.tanist("backup", "verify", "s3://bucket/a")


def test_retention_removes_the_parts_of_an_interrupted_upload(site, seaweedfs):
    S3(site, seaweedfs)
    site.up_at("group", 7000, *ALONE)
    fill(7000, 120, 100_000)

    def entries(directory):
        return run(seaweedfs, "shell", "-master", "127.0.0.1:9333", input=f"fs.tree /buckets/bucket/{directory}\n")

    backup = ["backup", "--to", "s3://bucket/a", "--dir", "group", "--keep", "7d"]
    with Flaky([]) as proxy:
        os.environ["AWS_ENDPOINT_URL"], proxy.denied = f"http://127.0.0.1:{PORT}", "(POST|DELETE) .*uploadId"
        site.tanist(*backup, status=2)
        proxy.denied = "none"
        site.tanist(*backup)
        assert ".part" in entries(".uploads") and entries("a").count(".upload") == 1
        proxy.year = 2020
        site.tanist(*backup)
        proxy.shutdown()
    assert ".part" not in entries(".uploads") and ".upload" not in entries("a")


def test_full_target_is_emptied_first(site):
    site.up_at("group", 7000, *ALONE, "--directive", "repl-backlog-size 100kb")
    fill(7000, 200)
    site.tanist("backup", "--to", "archive", "--dir", "group")
    fill(7000, 201, 200_000)
    call(7000, "CONFIG", "SET", "maxmemory", "30mb")
    assert "Restored 200 keys, and deleted 1." in site.tanist("restore", "archive", "--dir", "group", "--yes")


def test_standby_and_users_without_permissions_are_refused(site):
    site.up_at("group", 7000, *ALONE)
    call(7000, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('f', function() return 7 end)")
    site.tanist("backup", "--to", "archive", "--dir", "group")
    site.node("replicaof 127.0.0.1 7000", "replica-observer yes", port=7009)
    assert "is a standby" in site.tanist("restore", "archive", "--url", "127.0.0.1:7009", "--yes", status=2)
    call(7000, "ACL", "SETUSER", "limited", "on", "nopass", "~*", "&*", "+@all", "-function", "-psync")
    target = ["--url", "redis://limited:x@127.0.0.1:7000"]
    assert "refuses FUNCTION" in site.tanist("restore", "archive", "--dry-run", *target, status=2)
    assert "NOPERM" in site.tanist("backup", "--follow", "--to", "archive", *target, status=2)


def test_only_a_flush_is_left_out_on_other_shards_and_a_repeated_one_needs_its_place(site):
    archive = site.directory / "archive"
    restore = ["restore", archive, "--dir", "cluster", "--dry-run", "--before"]
    site.up_at("cluster", 7000, "--shards", 2, "--nodes", 1)
    site.follow(archive, "cluster")
    await_now(site, archive)
    for port, key in [(7000, "b"), (7001, "a")]:
        assert call(port, "HSET", key, "f", 1) == b"1"
        await_now(site, archive)
    assert "point has 1 key." in site.tanist(*restore, "HSET")
    for port in (7000, 7001, 7000, 7001):
        call(port, "FLUSHALL")
    await_now(site, archive)
    first, *_ = re.findall(r"--before (\S+)", site.tanist(*restore, "FLUSHALL", status=2))
    assert "point has 2 keys." in site.tanist(*restore, first)


def test_total_loss_is_no_default_point_and_its_gap_outlasts_a_restart(site):
    archive, target = site.directory / "archive", ["--url", "127.0.0.1:7000"]
    node = site.node('save ""', port=7000)
    fill(7000, 5)
    backup = site.backup(archive, *target)
    await_now(site, archive)
    node.kill()
    node.start()
    wait("a second timeline", lambda: len(site.listing(archive)["ranges"]) == 2)
    backup.kill()
    backup.start()
    [place] = re.findall(r"--before (\S+)", site.tanist("restore", archive, "--yes", *target, status=2))
    assert "Restored 5 keys" in site.tanist("restore", archive, "--yes", "--before", place, *target)
    await_now(site, archive)
    assert backup.metric("tanist_backup_gaps_total") == 0 and backup.metric("tanist_backup_last_gap_age_seconds") > 0


def test_removed_segment_is_reported_and_followed_by_a_snapshot(site):
    archive = site.directory / "archive"
    site.up_at("group", 7000, *ALONE)
    backup = site.follow(archive, "group")
    await_now(site, archive)
    wait("four segments", lambda: call(7000, "INCR", "count") and len(list(archive.glob("log/*/*/*.zst"))) > 3)
    backup.kill()
    sorted(archive.glob("log/*/*/*.zst"))[-2].unlink()
    site.tanist("backup", "verify", archive, status=2)
    backup = site.follow(archive, "group")
    wait("a second snapshot", lambda: len(list(archive.glob("snapshots/*.json"))) == 2)
    assert backup.metric("tanist_backup_gaps_total") == 1 and ": 1 key." in site.tanist("backup", "verify", archive)


def test_other_shards_are_restored_on_request_while_one_is_lost(site):
    archive = site.directory / "archive"
    site.up_at("cluster", 7000, "--shards", 3, "--nodes", 1, "--directive", "cluster-require-full-coverage no")
    site.up_at("group", 7100, *ALONE)
    site.follow(archive, "cluster")
    await_now(site, archive)
    site.crash_a_primary("cluster", lambda primaries: primaries[2])
    assert call(7000, "SET", "b", 1) == b"OK"
    second = int(time.time()) + 2
    wait("the log", lambda: call(7000, "INCR", "b") and sum(one["to"] >= second for one in site.listing(archive)["ranges"]) == 2)
    restore = ["restore", archive, "--at", time_text(second), "--dir", "group", "--yes", "--keys", "*"]
    assert "--partial" in site.tanist(*restore, status=2)
    assert "Restored 1 key" in site.tanist(*restore, "--partial")


def test_promoted_standby_ignores_a_primary_from_before_its_time_as_a_standby(site):
    site.up_at("group", 7000, *ALONE)
    call(7000, "SET", "count", 0)
    directory, command = site.directory / "standby", [site.program, "server", "--port", "7009", "--appendonly", "yes"]

    def replies(expected: bytes, *words: str) -> bool:
        try:
            return call(7009, *words) == expected
        except OSError:
            return False

    node = site.start(directory, [*command, "--replicaof", "127.0.0.1", "7000", "--replica-observer", "yes"])
    wait("the copy", lambda: replies(b"0", "GET", "count"))
    call(7009, "REPLICAOF", "NO", "ONE")
    for count in (b"1", b"2"):
        wait("its files", lambda: b"aof_rewrite_in_progress:0" in call(7009, "INFO"))
        node.terminate()
        node.wait()
        node = site.start(directory, [*command, "--replicaof", "127.0.0.1", "7005"])
        wait("a write", lambda count=count: replies(count, "INCR", "count"))
