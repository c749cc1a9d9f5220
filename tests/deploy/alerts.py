#!/usr/bin/env python3
"""Causes the fault of each alert on real processes, and waits until a Prometheus with the shipped rules fires it.

Usage: alerts.py PROGRAM [--real-time] [--rules FILE] [CASE...]

PROGRAM is `tanist`. The cases run side by side, each as a job of its own. An alert must be silent before its fault, and a
healthy group must cause none. Only the `for` times of the rules are shortened; with --real-time they are not, and
Prometheus scrapes every 15 seconds, which takes about seven minutes. Needs prometheus, promtool, openssl and cc.
"""

import argparse
import concurrent.futures
import contextlib
import os
import pathlib
import re
import resource
import signal
import socket
import subprocess
import sys
import time

from lab import ROOT
from lab.group import Group
from lab.processes import Machine
from lab.prometheus import Prometheus, metrics
from lab.resp import Link

# Makes each sync take four seconds while the file "slow" exists in the working directory.
SLOW_DISK = """
#include <sys/syscall.h>
#include <unistd.h>
static int slowly(long call, int file) { if (!access("slow", F_OK)) sleep(4); return syscall(call, file); }
int fsync(int file) { return slowly(SYS_fsync, file); }
int fdatasync(int file) { return slowly(SYS_fdatasync, file); }
"""
# The functions of the cases, with the alerts that they test.
CASES = {}


def fires(*alerts):
    """Registers a case. Its function starts the members, yields, and then causes the fault."""

    def register(function):
        CASES[function] = alerts
        return function

    return register


class Proxy:
    """`tanist proxy` with one sentinel, as the packages configure it."""

    def __init__(self, machine, program, sentinel):
        self.port, self.metrics_port = machine.free_port(), machine.free_port()
        self.directory = machine.directory / f"proxy-{self.port}"
        options = [f"--port={self.port}", f"--metrics-port={self.metrics_port}", f"--sentinel=127.0.0.1:{sentinel.port}"]
        self.process = machine.start(self.directory, [program, "proxy", "--bind=127.0.0.1", *options])

    def connect(self):
        """Returns a connection that has a session."""
        link = Link(self.port, timeout=60)
        assert b"tanist_proxied_clients:0" not in link.call("INFO", "clients"), "the connection has no session"
        return link


class Case(Group):
    """The members of one case, and its view of Prometheus."""

    def __init__(self, function, machine, program, timeout):
        super().__init__(machine, program, timeout)
        self.name, self.alerts = function.__name__, CASES[function]
        # As the Prometheus operator names the job of the chart's PodMonitor.
        self.job = f"{self.name}/shop-tanist"
        self.prometheus = None
        self.steps = function(self)

    def proxy(self, sentinel):
        """Starts a proxy, which counts as a member, and waits until it has found the primary."""
        proxy = Proxy(self.machine, self.program, sentinel)
        self.members.append(proxy)
        self.wait("the proxy", lambda: "the primary is" in (proxy.directory / "log").read_text())
        return proxy

    def series(self, metric, labels="", condition=""):
        return self.prometheus.query(f'{metric}{{job="{self.job}",{labels}}} {condition}')

    def active(self, state=".*"):
        return {series["alertname"] for series in self.series("ALERTS", f'alertstate=~"{state}"')}

    def await_alerts(self, action=lambda: None):
        """Repeats the action until each alert of this case has fired."""
        missing = set(self.alerts)

        def have_fired():
            action()
            missing.difference_update(self.active("firing"))
            return not missing

        self.wait(missing, have_fired)

    def run(self):
        of_each = '__name__=~"redis_up|tanist_backup_active|tanist_proxy_clients"'
        self.wait("the first scrape", lambda: len(self.series("", of_each)) == len(self.members))
        self.wait("silence before the fault", lambda: not self.active() & set(self.alerts))
        # A case that yields an action needs it repeated, like the writes of an application.
        self.await_alerts(next(self.steps, None) or (lambda: None))
        self.steps.close()


@fires()
def healthy(case):
    nodes, sentinels = case.start(3, 3, "appendonly yes", "maxmemory 1gb", quorum_commit=True)
    nodes[0].call("SET", "key", "value", "EX", "1000")
    nodes[0].call("NO-SUCH-COMMAND")
    backup, proxy = case.backup(sentinels[0]), case.proxy(sentinels[0])
    yield
    for member in (nodes[0], nodes[1], sentinels[0], backup, proxy):
        lint = subprocess.run(["promtool", "check", "metrics"], input=metrics(member), capture_output=True, text=True, check=False)
        # The names and types of redis_exporter do not all follow the conventions.
        inherited = re.compile(r'redis_\w+ (.*"_total" suffix|.*abbreviated units|use base unit)')
        problems = [line for line in lint.stderr.splitlines() if not inherited.match(line)]
        assert not problems, problems


@fires()
def proxy_serves_through_a_switchover(case):
    _, [sentinel] = case.start(3, 1, quorum_commit=True)
    proxy = case.proxy(sentinel)
    yield
    staying, killed, leaving = (proxy.connect() for _ in range(3))
    staying.call("CLIENT", "KILL", "ID", killed.call("CLIENT", "ID"))
    leaving.send("BLPOP", "jobs", 0)
    leaving.sock.close()
    case.wait("its scrape", lambda: case.series("tanist_proxy_closed_total", condition="> 0"))
    case.wait("a switchover", lambda: sentinel.call("SENTINEL", "FAILOVER", "mymaster") == "OK")
    case.wait("its scrape", lambda: case.series("tanist_proxy_resumed_total", condition="> 0"))
    assert staying.call("INCR", "counter") == b"1"


@fires("NodeDown", "NoReplica", "NoMajority", "WritesRefused", "MemberMissing")
def two_of_three_members_die(case):
    nodes, _ = case.start(3, 1, quorum_commit=True)
    yield
    for node in nodes[1:]:
        node.kill()
    case.wait("the refusal", lambda: "tanist_quorum_reached:0" in nodes[0].call("INFO", "replication"))
    yield lambda: nodes[0].call("SET", "key", "value")


@fires("NodeDown")
def node_dies_in_a_job_of_any_name(case):
    case.job = "cache"
    node = case.node()
    yield
    node.kill()


@fires("NoPrimary", "ReplicaDisconnected")
def first_of_two_hosts_dies(case):
    nodes, sentinels = case.start(2, 2)
    yield
    sentinels[0].kill()
    nodes[0].kill()


@fires("NoPrimary")
def group_waits_for_an_operator_after_an_outage(case):
    nodes, _ = case.start(3, 1, "appendonly yes", quorum_commit=True)
    yield
    for node in nodes:
        node.process.send_signal(signal.SIGSTOP)
    for node in nodes:
        node.kill()
    for node in nodes:
        node.start()
    # The alert must last while the nodes reply.
    restarted = "> 5 and changes(redis_process_id[1h]) > 0"
    case.wait("the restart", lambda: len(case.series("redis_uptime_in_seconds", "", restarted)) == 3)


def start_shard(case):
    """Starts a cluster of one shard. Returns its primary and its replica."""
    ports = [case.machine.free_port() for _ in range(2)]
    primary, replica = (case.node("cluster-enabled yes", f"cluster-port {port}") for port in ports)
    primary.call("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
    replica.call("CLUSTER", "MEET", "127.0.0.1", primary.port, ports[0])
    case.wait("the meeting", lambda: replica.call("CLUSTER", "REPLICATE", primary.call("CLUSTER", "MYID")) == "OK")
    case.wait("a replica in sync", lambda: "master_link_status:up" in replica.call("INFO", "replication"))
    return primary, replica


@fires("SlotsNotServed")
def slot_loses_its_owner(case):
    primary, _ = start_shard(case)
    yield
    primary.call("CLUSTER", "DELSLOTS", 5)


@fires("ShardWithoutReplica")
def replica_of_a_shard_dies(case):
    _, replica = start_shard(case)
    yield
    replica.kill()


@fires("NoFailoverPossible", "MemberMissing")
def pod_of_a_sentinel_disappears(case):
    _, sentinels = case.start(1, 2)
    case.members.remove(sentinels[1])
    yield
    sentinels[1].kill()


@fires("SentinelsDisagree")
def sentinel_monitors_another_primary(case):
    _, sentinels = case.start(1, 2)
    other = case.node()
    yield
    sentinels[1].call("SENTINEL", "REMOVE", "mymaster")
    sentinels[1].call("SENTINEL", "MONITOR", "mymaster", "127.0.0.1", other.port, 2)


@fires("FrequentFailovers")
def primary_changes_three_times(case):
    _, [sentinel] = case.start(2, 1)
    yield
    for epoch in range(3):
        case.wait("a switchover", lambda: sentinel.call("SENTINEL", "FAILOVER", "mymaster") == "OK")
        case.wait("its scrape", lambda epoch=epoch: case.series("redis_sentinel_master_config_epoch", "", f"> {epoch}"))


@fires("SentinelTilt")
def sentinel_is_suspended_three_times(case):
    _, [sentinel] = case.start(1, 1)
    sentinel.call("SENTINEL", "DEBUG", "TILT-TRIGGER", 500)
    yield
    while not re.search(r"sentinel_total_tilt:[3-9]", sentinel.call("INFO", "sentinel")):
        sentinel.process.send_signal(signal.SIGSTOP)
        time.sleep(1.5)
        sentinel.process.send_signal(signal.SIGCONT)
        case.wait("the end of the tilt", lambda: "sentinel_tilt:0" in sentinel.call("INFO", "sentinel"))
    # The alert must outlast the tilt.
    case.wait("its scrape", lambda: case.series("tanist_sentinel_tilts_total", "", ">= 3 and redis_sentinel_tilt == 0"))


@fires("ReplicaRefusesPrimary")
def replica_is_sent_to_another_server(case):
    (_, replica), [sentinel] = case.start(2, 1)
    other = case.node()
    case.wait("the seal", lambda: "tanist_group_sealed:1" in replica.call("INFO", "replication"))
    yield
    sentinel.kill()
    replica.call("TANIST", "FOLLOW", "mymaster", 0, "127.0.0.1", other.port, "-")


@fires("ReplicaCannotApply", "RepeatedFullSync")
def replica_lacks_a_command(case):
    primary = case.node("rename-command APPEND EXTEND")
    case.node(primary=primary)
    yield
    yield lambda: primary.call("EXTEND", "key", "x")


@fires("LoggedCommandsFail")
def writable_replica_has_other_data(case):
    primary = case.node()
    replica = case.node("replica-read-only no", primary=primary)
    yield
    replica.call("SET", "key", "text")
    primary.call("LPUSH", "key", "element")


@fires("ReplicaLags")
def replica_hangs(case):
    primary = case.node("repl-timeout 3600")
    replica = case.node(primary=primary)
    yield
    replica.process.send_signal(signal.SIGSTOP)


@fires("WritesRefused")
def replica_is_missing_for_writes(case):
    primary = case.node("min-replicas-to-write 1")
    replica = case.node(primary=primary)
    yield
    replica.kill()
    yield lambda: primary.call("SET", "key", "value")


@fires("MemoryAlmostFull", "WritesRefused")
def memory_fills_up(case):
    node = case.node("maxmemory 32mb")
    yield
    for key in range(40):
        node.call("SETRANGE", key, 1 << 20, "x")
    yield lambda: node.call("SET", "key", "value")


@fires("MemoryAlmostFull")
def only_the_full_store_is_reported(case):
    nodes = [case.node("maxmemory 32mb", f"maxmemory-policy {policy}") for policy in ("allkeys-lru", "volatile-lru", "noeviction")]
    yield
    for node in nodes:
        for key in range(200):
            node.call("SET", key, "x" * 200_000, "EX", "10000")
    case.wait("full nodes", lambda: len(case.series("redis_memory_used_bytes", condition="/ redis_memory_max_bytes > 0.9")) == 3)
    case.await_alerts()
    reported = [series["instance"] for series in case.series("ALERTS", 'alertname="MemoryAlmostFull"')]
    assert reported == [f"127.0.0.1:{nodes[-1].metrics_port}"], reported


@fires("SavingFails", "WritesRefused")
def disk_fills_up(case):
    node = case.node("appendonly yes")
    yield
    resource.prlimit(node.process.pid, resource.RLIMIT_FSIZE, (1, 1))
    yield lambda: node.call("SET", "key", "value")


@fires("SavingFails")
def snapshot_cannot_be_replaced(case):
    node = case.node()
    yield
    (node.directory / "dump.rdb/other").mkdir(parents=True)
    node.call("BGSAVE")


@fires("SlowDisk")
def syncs_take_seconds(case):
    library = case.machine.directory / "slow.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, "-xc", "-"], input=SLOW_DISK, text=True, check=True)
    node = case.node("appendonly yes", environment={**os.environ, "LD_PRELOAD": str(library)})
    yield
    (node.directory / "slow").touch()
    yield lambda: node.call("SET", "key", "value")


@fires("ManyConnections")
def clients_leak_connections(case):
    node = case.node("maxclients 20")
    yield
    with contextlib.ExitStack() as stack:
        for _ in range(17):
            stack.enter_context(socket.create_connection(("127.0.0.1", node.port)))
        yield


@fires("CertificateExpires")
def certificate_has_ten_days_left(case):
    def issue(days):
        path = case.machine.directory / f"{days}.pem"
        request = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=node", "-days", str(days)]
        subprocess.run([*request, "-keyout", f"{path}.key", "-out", path], check=True, capture_output=True)
        return {"tls-cert-file": path, "tls-key-file": f"{path}.key"}

    files = [f"{name} {path}" for name, path in issue(90).items()]
    node = case.node(f"tls-port {case.machine.free_port()}", "tls-auth-clients no", *files)
    yield
    assert node.call("CONFIG", "SET", *[word for pair in issue(10).items() for word in pair]) == "OK"


@fires("CertificateExpires")
def issuer_in_the_certificate_file_has_ten_days_left(case):
    key, chain = (case.machine.directory / name for name in ("chain.key", "chain.pem"))
    request = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=node", "-days"]
    own, issuer = (
        subprocess.check_output([*request, days, "-keyout", file], stderr=subprocess.DEVNULL)
        for days, file in (("90", key), ("10", f"{key}.issuer"))
    )
    chain.write_bytes(own)
    files = f"tls-cert-file {chain}", f"tls-key-file {key}"
    node = case.node(f"tls-port {case.machine.free_port()}", "tls-auth-clients no", *files)
    yield
    chain.write_bytes(own + issuer)
    assert node.call("CONFIG", "SET", "tls-cert-file", chain) == "OK"


@fires("NodeDown")
def proxy_dies_in_a_job_of_any_name(case):
    case.job = "shop"
    _, [sentinel] = case.start(1, 1)
    proxy = case.proxy(sentinel)
    yield
    proxy.process.kill()


@fires("ProxyWithoutPrimary")
def only_sentinel_of_a_proxy_dies(case):
    _, [sentinel] = case.start(1, 1)
    case.proxy(sentinel)
    yield
    sentinel.kill()


@fires("ProxyClosesConnections")
def primary_hangs_before_an_administrative_command(case):
    (primary, _), [sentinel] = case.start(2, 1)
    proxy = case.proxy(sentinel)
    yield
    link = proxy.connect()
    primary.process.send_signal(signal.SIGSTOP)
    link.send("CONFIG", "SET", "maxmemory", "1gb")
    yield


@fires("ProxyRepliesAbandoned")
def client_times_out_before_its_job_arrives(case):
    (primary, _), [sentinel] = case.start(2, 1)
    proxy = case.proxy(sentinel)
    yield
    worker, producer = proxy.connect(), primary.connect()
    worker.send("BLPOP", "jobs", 0)
    case.wait("the worker", lambda: b"blocked_clients:1" in producer.call("INFO", "clients"))
    # If the proxy stopped while it reads from the node, it would take the job too, before it sees that the worker has left.
    proxy.connect()
    proxy.process.send_signal(signal.SIGSTOP)
    # A signal takes effect only when the process gets a core, and the job may arrive before that.
    os.waitid(os.P_PID, proxy.process.pid, os.WSTOPPED)
    producer.call("RPUSH", "jobs", "job")
    # The timeout of the worker's library. A client that closes its side at once may still read.
    time.sleep(1)
    worker.sock.close()
    proxy.process.send_signal(signal.SIGCONT)


@fires("BackupBehind")
def archive_cannot_be_written(case):
    backup = case.backup(case.node())
    yield
    backup.process.send_signal(signal.SIGSTOP)
    backup.archive.rename(backup.directory / "moved")
    backup.archive.touch()
    backup.process.send_signal(signal.SIGCONT)


@fires("BackupDown")
def backup_dies(case):
    backup = case.backup(case.node())
    yield
    backup.kill()


@fires("BackupGap")
def backup_is_down_for_longer_than_the_backlog_lasts(case):
    node = case.node("repl-backlog-size 16kb")
    backup = case.backup(node)
    yield
    backup.kill()
    for _ in range(40):
        node.call("SET", "key", "x" * 100_000)
    backup.start()


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=pathlib.Path)
    parser.add_argument("cases", nargs="*")
    parser.add_argument("--real-time", action="store_true")
    parser.add_argument("--rules", type=pathlib.Path, default=ROOT / "deploy/prometheus/alerts.yml")
    options = parser.parse_intermixed_args()
    rules = options.rules.read_text()
    runbook = (ROOT / "docs/operate/monitoring.md").read_text()
    for alert in re.findall(r"alert: (\w+)", rules):
        assert any(alert in alerts for alerts in CASES.values()), f"no case causes {alert}"
        assert f"\n### {alert}\n" in runbook and f"#{alert.lower()}\n" in rules, f"{alert} has no runbook"
    with (
        # In memory, so that a busy disk causes no alerts of its own.
        Machine("/dev/shm") as machine,
        concurrent.futures.ThreadPoolExecutor(len(CASES)) as pool,
    ):
        chosen = [function for function in CASES if function.__name__ in options.cases or not options.cases]
        cases = [Case(function, machine, options.program, 480 if options.real_time else 90) for function in chosen]
        list(pool.map(lambda case: next(case.steps), cases))
        path = machine.directory / "rules.yml"
        path.write_text(rules if options.real_time else re.sub(r"for: \d+[sm]", "for: 2s", rules))
        jobs = {case.job: case.members for case in cases}
        prometheus = Prometheus(machine, jobs, 15 if options.real_time else 2, [path])
        for case in cases:
            case.prometheus = prometheus
        runs = {case: pool.submit(case.run) for case in cases}
        concurrent.futures.wait(runs.values())
        for case in cases:
            # On a busy machine a scrape can fail, but no alert of a healthy group lasts.
            if not case.alerts and not runs[case].exception():
                runs[case] = pool.submit(case.wait, "silence", lambda case=case: not case.active())
        failed = [f"{case.name}: {run.exception()!r}; active: {case.active()}" for case, run in runs.items() if run.exception()]
    print(*failed, f"{len(cases) - len(failed)} passed, {len(failed)} failed", sep="\n")
    sys.exit(bool(failed))


main()
