"""Causes the fault of each alert on real processes, and waits until a Prometheus with the shipped rules fires it.

An alert must be silent before its fault, and a healthy group must cause none. Only the `for` times of the rules are
shortened. With `--thorough` they are not, and Prometheus scrapes every 15 seconds, so a test can take seven minutes.
"""

import contextlib
import os
import re
import resource
import signal
import socket
import time

import pytest

from tests.lab import ROOT
from tests.lab.faults import crash, send, start
from tests.lab.processes import certificate, poll, run, wait
from tests.lab.prometheus import Prometheus

# The files are in memory, so that a busy disk causes no alerts of its own.
pytestmark = [pytest.mark.needs("prometheus", "promtool", "openssl", "cc"), pytest.mark.site(has_metrics=True, parent="/dev/shm")]
RULES = (ROOT / "deploy/prometheus/alerts.yml").read_text()
# Makes each sync take four seconds while the file "slow" exists in the working directory.
SLOW_DISK = """
#include <sys/syscall.h>
#include <unistd.h>
static int slowly(long call, int file) { if (!access("slow", F_OK)) sleep(4); return syscall(call, file); }
int fsync(int file) { return slowly(SYS_fsync, file); }
int fdatasync(int file) { return slowly(SYS_fdatasync, file); }
"""
# The seconds for which a group without a fault is observed.
OBSERVATION = 20
# The alerts that the tests cause.
CAUSED = set()


def fires(*alerts):
    """Declares the alerts of a test. It starts the members, calls `Monitor.begin`, causes the fault, and awaits the alerts."""
    CAUSED.update(alerts)
    return pytest.mark.parametrize("alerts", [set(alerts)], ids=["+".join(alerts) or "none"])


class Monitor:
    """A Prometheus that scrapes all members of a site."""

    def __init__(self, site, alerts, is_real_time):
        self.site, self.alerts, self.is_real_time = site, alerts, is_real_time

    def begin(self, job="monitoring/shop-tanist"):
        """Starts Prometheus. The default job has the name that the Prometheus operator gives the chart's PodMonitor."""
        path, members = self.site.directory / "rules.yml", self.site.members
        path.write_text(RULES if self.is_real_time else re.sub(r"for: \d+[sm]", "for: 2s", RULES))
        self.prometheus = Prometheus(self.site, {job: members}, 15 if self.is_real_time else 2, [path])
        self.wait("the first scrape", lambda: len(self.query('{__name__=~"redis_up|tanist_backup_active|tanist_proxy_clients"}')) == len(members))
        self.wait("silence before the fault", lambda: not self.active() & self.alerts)

    def wait(self, what, condition):
        assert poll(condition, 480 if self.is_real_time else 90, 0.5), f"timed out waiting for {what}; active: {self.active()}"

    def query(self, expression):
        return self.prometheus.query(expression)

    def await_data(self, expression):
        self.wait(expression, lambda: self.query(expression))

    def active(self, state=".*"):
        return {series["alertname"] for series in self.query(f'ALERTS{{alertstate=~"{state}"}}')}

    def await_alerts(self, action=lambda: None):
        """Repeats the action, like the writes of an application, until each alert has fired."""
        missing = set(self.alerts)

        def have_fired():
            action()
            missing.difference_update(self.active("firing"))
            return not missing

        self.wait(missing, have_fired)

    def await_silence(self):
        """On a busy machine a scrape can fail, but no alert of a healthy group lasts."""
        time.sleep(OBSERVATION * (15 if self.is_real_time else 1))
        self.wait("silence", lambda: not self.active())


@pytest.fixture
def monitor(site, alerts, options):
    return Monitor(site, alerts, options.thorough)


def start_backup(site, member):
    backup = site.backup("archive", "--url", member)
    wait("the first snapshot", lambda: "added a snapshot" in backup.log())
    return backup


def session(proxy):
    link = proxy.connect(60)
    assert b"tanist_proxied_clients:0" not in link.call("INFO", "clients"), "the connection has no session"
    return link


def test_each_alert_has_a_test_and_a_runbook():
    runbook = (ROOT / "docs/operate/monitoring.md").read_text()
    for alert in re.findall(r"alert: (\w+)", RULES):
        assert alert in CAUSED
        assert f"\n### {alert}\n" in runbook and f"#{alert.lower()}\n" in RULES, f"{alert} has no runbook"


@fires()
def test_healthy(site, monitor):
    nodes, sentinels = site.group("appendonly yes", "maxmemory 1gb", quorum_commit=True)
    nodes[0].call("SET", "key", "value", "EX", "1000")
    nodes[0].call("NO-SUCH-COMMAND")
    backup, proxy = start_backup(site, sentinels[0]), site.proxy([sentinels[0]])
    monitor.begin()
    for member in (nodes[0], nodes[1], sentinels[0], backup, proxy):
        lint = run("promtool", "check", "metrics", input=member.metrics(), status=None)
        # The names and types of redis_exporter do not all follow the conventions.
        inherited = re.compile(r'redis_\w+ (.*"_total" suffix|.*abbreviated units|use base unit)')
        assert "# TYPE" in member.metrics()
        problems = [line for line in lint.splitlines() if not inherited.match(line)]
        assert not problems, problems
    monitor.await_silence()


@fires()
def test_proxy_serves_through_a_switchover(site, monitor):
    _, [sentinel] = site.group(sentinels=1, quorum_commit=True)
    proxy = site.proxy([sentinel])
    monitor.begin()
    staying, killed, leaving = (session(proxy) for _ in range(3))
    staying.call("CLIENT", "KILL", "ID", killed.call("CLIENT", "ID"))
    leaving.send("BLPOP", "jobs", 0)
    leaving.sock.close()
    monitor.await_data("tanist_proxy_closed_total > 0")
    sentinel.insist("SENTINEL", "FAILOVER", "mymaster")
    monitor.await_data("tanist_proxy_resumed_total > 0")
    assert staying.call("INCR", "counter") == b"1"
    monitor.await_silence()


@fires("NodeDown", "NoReplica", "NoMajority", "WritesRefused", "MemberMissing")
def test_two_of_three_members_die(site, monitor):
    # By default, the primary would close the connection instead of replying with an error.
    nodes, _ = site.group("quorum-commit-wait 0", sentinels=1, quorum_commit=True)
    monitor.begin()
    crash(*nodes[1:])
    monitor.wait("the refusal", lambda: "tanist_quorum_reached:0" in nodes[0].call("INFO", "replication"))
    monitor.await_alerts(lambda: nodes[0].call("SET", "key", "value"))


@fires("NodeDown")
def test_node_dies_in_a_job_of_any_name(site, monitor):
    node = site.node()
    monitor.begin("cache")
    node.kill()
    monitor.await_alerts()


@fires("NoPrimary", "ReplicaDisconnected")
def test_first_of_two_hosts_dies(site, monitor):
    nodes, sentinels = site.group(size=2, sentinels=2)
    monitor.begin()
    sentinels[0].kill()
    nodes[0].kill()
    monitor.await_alerts()


@fires("NoPrimary")
def test_group_waits_for_an_operator_after_an_outage(site, monitor):
    nodes, _ = site.group("appendonly yes", sentinels=1, quorum_commit=True)
    monitor.begin()
    send(signal.SIGSTOP, nodes)
    crash(*nodes)
    start(*nodes)
    # The alert must last while the nodes reply.
    restarted = "redis_uptime_in_seconds > 5 and changes(redis_process_id[1h]) > 0"
    monitor.wait("the restart", lambda: len(monitor.query(restarted)) == 3)
    monitor.await_alerts()


@fires("SlotsNotServed")
def test_slot_loses_its_owner(site, monitor):
    primary, _ = site.cluster(shards=1)
    monitor.begin()
    primary.call("CLUSTER", "DELSLOTS", 5)
    monitor.await_alerts()


@fires("ShardWithoutReplica")
def test_replica_of_a_shard_dies(site, monitor):
    _, replica = site.cluster(shards=1)
    monitor.begin()
    replica.kill()
    monitor.await_alerts()


@fires("NoFailoverPossible", "MemberMissing")
def test_pod_of_a_sentinel_disappears(site, monitor):
    _, sentinels = site.group(size=1, sentinels=2)
    site.members.remove(sentinels[1])
    monitor.begin()
    sentinels[1].kill()
    monitor.await_alerts()


@fires("SentinelsDisagree")
def test_sentinel_monitors_another_primary(site, monitor):
    _, sentinels = site.group(size=1, sentinels=2)
    other = site.node()
    monitor.begin()
    sentinels[1].call("SENTINEL", "REMOVE", "mymaster")
    sentinels[1].call("SENTINEL", "MONITOR", "mymaster", "127.0.0.1", other.port, 2)
    monitor.await_alerts()


@fires("FrequentFailovers")
def test_primary_changes_three_times(site, monitor):
    _, [sentinel] = site.group(size=2, sentinels=1)
    monitor.begin()
    for epoch in range(3):
        sentinel.insist("SENTINEL", "FAILOVER", "mymaster")
        monitor.await_data(f"redis_sentinel_master_config_epoch > {epoch}")
    monitor.await_alerts()


@fires("SentinelTilt")
def test_sentinel_is_suspended_three_times(site, monitor):
    _, [sentinel] = site.group(size=1, sentinels=1)
    sentinel.call("SENTINEL", "DEBUG", "TILT-TRIGGER", 500)
    monitor.begin()
    while not re.search(r"sentinel_total_tilt:[3-9]", sentinel.call("INFO", "sentinel")):
        sentinel.process.send_signal(signal.SIGSTOP)
        time.sleep(1.5)
        sentinel.process.send_signal(signal.SIGCONT)
        monitor.wait("the end of the tilt", lambda: "sentinel_tilt:0" in sentinel.call("INFO", "sentinel"))
    # The alert must outlast the tilt.
    monitor.await_data("tanist_sentinel_tilts_total >= 3 and redis_sentinel_tilt == 0")
    monitor.await_alerts()


@fires("ReplicaRefusesPrimary")
def test_replica_is_sent_to_another_server(site, monitor):
    (_, replica), [sentinel] = site.group(size=2, sentinels=1)
    other = site.node()
    monitor.wait("the seal", lambda: "tanist_group_sealed:1" in replica.call("INFO", "replication"))
    monitor.begin()
    sentinel.kill()
    replica.call("TANIST", "FOLLOW", "mymaster", 0, "127.0.0.1", other.port, "-")
    monitor.await_alerts()


@fires("ReplicaCannotApply", "RepeatedFullSync")
def test_replica_lacks_a_command(site, monitor):
    primary = site.node("rename-command APPEND EXTEND")
    site.replica(primary)
    monitor.begin()
    monitor.await_alerts(lambda: primary.call("EXTEND", "key", "x"))


@fires("LoggedCommandsFail")
def test_writable_replica_has_other_data(site, monitor):
    primary = site.node()
    replica = site.replica(primary, "replica-read-only no")
    monitor.begin()
    replica.call("SET", "key", "text")
    primary.call("LPUSH", "key", "element")
    monitor.await_alerts()


@fires("ReplicaLags")
def test_replica_hangs(site, monitor):
    primary = site.node("repl-timeout 3600")
    replica = site.replica(primary)
    monitor.begin()
    replica.process.send_signal(signal.SIGSTOP)
    monitor.await_alerts()


@fires("WritesRefused")
def test_replica_is_missing_for_writes(site, monitor):
    primary = site.node("min-replicas-to-write 1")
    replica = site.replica(primary)
    monitor.begin()
    replica.kill()
    monitor.await_alerts(lambda: primary.call("SET", "key", "value"))


@fires("MemoryAlmostFull", "WritesRefused")
def test_memory_fills_up(site, monitor):
    node = site.node("maxmemory 32mb")
    monitor.begin()
    for key in range(40):
        node.call("SETRANGE", key, 1 << 20, "x")
    monitor.await_alerts(lambda: node.call("SET", "key", "value"))


@fires("MemoryAlmostFull")
def test_only_the_full_store_is_reported(site, monitor):
    nodes = [site.node("maxmemory 32mb", f"maxmemory-policy {policy}") for policy in ("allkeys-lru", "volatile-lru", "noeviction")]
    monitor.begin()
    for node in nodes:
        for key in range(200):
            node.call("SET", key, "x" * 200_000, "EX", "10000")
    monitor.wait("full nodes", lambda: len(monitor.query("redis_memory_used_bytes / redis_memory_max_bytes > 0.9")) == 3)
    monitor.await_alerts()
    reported = [series["instance"] for series in monitor.query('ALERTS{alertname="MemoryAlmostFull"}')]
    assert reported == [f"127.0.0.1:{nodes[-1].metrics_port}"], reported


@fires("SavingFails", "WritesRefused")
def test_disk_fills_up(site, monitor):
    node = site.node("appendonly yes")
    monitor.begin()
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (1, 1))
    monitor.await_alerts(lambda: node.call("SET", "key", "value"))


@fires("SavingFails")
def test_snapshot_cannot_be_replaced(site, monitor):
    node = site.node()
    monitor.begin()
    (node.directory / "dump.rdb/other").mkdir(parents=True)
    node.call("BGSAVE")
    monitor.await_alerts()


@fires("SlowDisk")
def test_syncs_take_seconds(site, monitor):
    library = site.directory / "slow.so"
    run("cc", "-shared", "-fPIC", "-o", library, "-xc", "-", input=SLOW_DISK)
    node = site.node("appendonly yes", command=["env", f"LD_PRELOAD={library}", site.program, "server"])
    monitor.begin()
    (node.directory / "slow").touch()
    monitor.await_alerts(lambda: node.call("SET", "key", "value"))


@fires("ManyConnections")
def test_clients_leak_connections(site, monitor):
    node = site.node("maxclients 20")
    monitor.begin()
    with contextlib.ExitStack() as stack:
        for _ in range(17):
            stack.enter_context(socket.create_connection(("127.0.0.1", node.port)))
        monitor.await_alerts()


@fires("CertificateExpires")
def test_certificate_has_ten_days_left(site, monitor):
    def issue(days):
        return dict(zip(["tls-cert-file", "tls-key-file"], certificate(site.directory / f"{days}.crt", "-days", days)))

    files = [f"{name} {path}" for name, path in issue(90).items()]
    node = site.node(f"tls-port {site.free_port()}", "tls-auth-clients no", *files)
    monitor.begin()
    assert node.call("CONFIG", "SET", *[word for pair in issue(10).items() for word in pair]) == "OK"
    monitor.await_alerts()


@fires("CertificateExpires")
def test_issuer_in_the_certificate_file_has_ten_days_left(site, monitor):
    (chain, key), (issuer, _) = (certificate(site.directory / f"{days}.crt", "-days", days) for days in (90, 10))
    files = f"tls-cert-file {chain}", f"tls-key-file {key}"
    node = site.node(f"tls-port {site.free_port()}", "tls-auth-clients no", *files)
    monitor.begin()
    chain.write_bytes(chain.read_bytes() + issuer.read_bytes())
    assert node.call("CONFIG", "SET", "tls-cert-file", chain) == "OK"
    monitor.await_alerts()


@fires("NodeDown")
def test_proxy_dies_in_a_job_of_any_name(site, monitor):
    _, [sentinel] = site.group(size=1, sentinels=1)
    proxy = site.proxy([sentinel])
    monitor.begin("shop")
    proxy.process.kill()
    monitor.await_alerts()


@fires("ProxyWithoutPrimary")
def test_only_sentinel_of_a_proxy_dies(site, monitor):
    _, [sentinel] = site.group(size=1, sentinels=1)
    site.proxy([sentinel])
    monitor.begin()
    sentinel.kill()
    monitor.await_alerts()


@fires("ProxyClosesConnections")
def test_primary_hangs_before_an_administrative_command(site, monitor):
    (primary, _), [sentinel] = site.group(size=2, sentinels=1)
    proxy = site.proxy([sentinel])
    monitor.begin()
    link = session(proxy)
    primary.process.send_signal(signal.SIGSTOP)
    link.send("CONFIG", "SET", "maxmemory", "1gb")
    monitor.await_alerts()


@fires("ProxyRepliesAbandoned")
def test_client_times_out_before_its_job_arrives(site, monitor):
    (primary, _), [sentinel] = site.group(size=2, sentinels=1)
    proxy = site.proxy([sentinel])
    monitor.begin()
    worker, producer = session(proxy), primary.connect()
    worker.send("BLPOP", "jobs", 0)
    monitor.wait("the worker", lambda: b"blocked_clients:1" in producer.call("INFO", "clients"))
    # If the proxy stopped while it reads from the node, it would take the job too, before it sees that the worker has left.
    session(proxy)
    proxy.process.send_signal(signal.SIGSTOP)
    # A signal takes effect only when the process gets a core, and the job may arrive before that.
    os.waitid(os.P_PID, proxy.process.pid, os.WSTOPPED)
    producer.call("RPUSH", "jobs", "job")
    # The timeout of the worker's library. A client that closes its side at once may still read.
    time.sleep(1)
    worker.sock.close()
    proxy.process.send_signal(signal.SIGCONT)
    monitor.await_alerts()


@fires("BackupBehind")
def test_archive_cannot_be_written(site, monitor):
    backup = start_backup(site, site.node())
    monitor.begin()
    backup.process.send_signal(signal.SIGSTOP)
    (backup.directory / "archive").rename(backup.directory / "moved")
    (backup.directory / "archive").touch()
    backup.process.send_signal(signal.SIGCONT)
    monitor.await_alerts()


@fires("BackupDown")
def test_backup_dies(site, monitor):
    backup = start_backup(site, site.node())
    monitor.begin()
    backup.kill()
    monitor.await_alerts()


@fires("BackupGap")
def test_backup_is_down_for_longer_than_the_backlog_lasts(site, monitor):
    node = site.node("repl-backlog-size 16kb")
    backup = start_backup(site, node)
    monitor.begin()
    backup.kill()
    for _ in range(40):
        node.call("SET", "key", "x" * 100_000)
    backup.start()
    monitor.await_alerts()
