"""Makes each mistake that `tanist doctor` has a rule for, in a real deployment of Tanist or of the peer. The rule must be
silent before and find it afterwards, and a fix that is a command must end it. The id of a case begins with its rule.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import threading
import time

import pytest

from tests.lab.faults import clock_ahead, crash, firewall
from tests.lab.processes import certificate, run, wait
from tests.lab.site import PASSWORD

pytestmark = [
    pytest.mark.needs("root", "faketime", "nft", "openssl", "redis-cli"),
    pytest.mark.site(lines=(), name="g", timeouts={"down-after-milliseconds": 2000}, password=PASSWORD, has_hosts=True),
]
TIMEOUT = 40
NODE = ("appendonly yes", "maxmemory 200mb", "enable-debug-command yes", "enable-protected-configs yes")
# Only the cases of these rules avoid their notes.
USUAL_NOTES = ("no-backup",)
CASES = []


def lacks_heartbeats(finding):
    """The deployments have a timeout of two seconds and no heartbeats, so that a busy machine causes no failover."""
    return (finding["rule"], finding["severity"]) == ("detection-time", "note") and finding["evidence"].endswith(", 2 s")


class Deployment:
    """A deployment without mistakes, on the hosts 127.0.N.1 and following. Its servers are Tanist's unless there is a peer."""

    def __init__(self, lab, peer=None, number=2):
        self.lab, self.tanist, self.is_tanist = lab, lab.program, not peer
        self.hosts = [f"127.0.{number}.{index + 1}" for index in range(9)]
        self.node_command = peer and [peer]
        self.sentinel_command = peer and [peer.with_name(peer.name.replace("server", "sentinel"))]
        self.arguments, self.prefix, self.kept = [], [], []
        self.nodes, self.sentinels, self.backups = [], [], []

    def node(self, index, *lines, common=NODE, port=None):
        self.nodes.append(self.lab.node(*common, *lines, command=self.node_command, host=self.hosts[index], port=port))

    def sentinel(self, index, *lines, port=None):
        self.sentinels.append(self.lab.sentinel(self.nodes[0], *lines, command=self.sentinel_command, host=self.hosts[index], port=port))

    def start_group(self):
        self.nodes = self.lab.nodes(*NODE, "min-replicas-to-write 1", command=self.node_command, hosts=self.hosts)
        self.nodes[0].await_field("min_slaves_good_slaves", 2)
        self.sentinels = self.lab.sentinels(self.nodes, command=self.sentinel_command, hosts=self.hosts)
        self.entry = ["--sentinel", self.sentinels[0]]

    def start_cluster(self):
        self.nodes = self.lab.cluster(*NODE, "cluster-node-timeout 2000", with_redis_cli=True, command=self.node_command, hosts=self.hosts)
        self.entry = ["--node", self.nodes[0]]

    def everywhere(self, line):
        for node in self.nodes:
            node.order(line)

    def pretend(self, path, text):
        """Shows the doctor, and only the doctor, another setting of the kernel."""
        (file := self.nodes[0].directory / "kernel-setting").write_text(text)
        self.prefix = in_own_mounts(f"mount --bind {file} {path}")

    def report(self):
        command = [*self.prefix, self.tanist, "doctor", *self.entry, "--json", *self.arguments]
        result = subprocess.run(list(map(str, command)), capture_output=True, text=True)
        assert result.stdout and PASSWORD not in result.stdout + result.stderr, result
        report = json.loads(result.stdout)
        assert result.returncode == any(finding["severity"] != "note" for finding in report["findings"]), result
        assert bool(report["precautions"]) == bool(result.returncode), result
        return report

    def is_flawless(self):
        report = self.report()
        findings = [one for one in report["findings"] if one["rule"] not in USUAL_NOTES and not lacks_heartbeats(one)]
        return not findings and not any(replica["obstacles"] for replica in report["replicas"])

    def findings(self, rule):
        return [finding for finding in self.report()["findings"] if finding["rule"] == rule and not lacks_heartbeats(finding)]

    def apply(self, finding):
        """Sends the commands of a fix. Returns whether it has any."""
        if "`CLIENT KILL ID NUMBER`" in finding["fix"]:
            for client in re.findall(r"^id=(\d+) .* flags=\w*O", self.nodes[0].call("CLIENT", "LIST"), re.MULTILINE):
                self.nodes[0].order(f"CLIENT KILL ID {client}")
            return True
        if backup := re.search(r"tanist (backup --to ARCHIVE --follow[^`]*)`", finding["fix"]):
            self.backups.append(self.lab.start(self.nodes[0].directory / "backup", [self.tanist, *shlex.split(backup[1])]))
            return True
        commands = re.findall(r"`((?:CONFIG SET|CONFIG REWRITE|SENTINEL (?:CONFIG )?SET|SENTINEL RESET)[^`]*)`", finding["fix"])
        for command in commands:
            is_for_all = command.startswith("SENTINEL") or "every node" in finding["fix"]
            for member in self.sentinels if command.startswith("SENTINEL") else self.nodes:
                if member.is_running() and (is_for_all or str(member) in finding["members"]):
                    member.order(command.replace("PASSWORD", PASSWORD))
        return bool(commands)

    def stop_backups(self):
        for process in self.backups:
            process.kill()
            process.wait()


def in_own_mounts(script):
    return ["unshare", "--mount", "sh", "-c", f'{script} && exec "$@"', "sh"]


def case(rule, cluster=False, tanist=False, classic=True, before=None, is_fixed=True):
    """Registers a mistake. `classic` tests it with Redis or Valkey, `tanist` with Tanist, and `before` prepares the deployment without it."""

    def register(mistake):
        for is_tanist in [False] * classic + [True] * tanist:
            words = [rule, mistake.__name__.strip("<>"), *["cluster"] * cluster, "tanist" if is_tanist else "peer"]
            CASES.append(pytest.param(rule, cluster, is_tanist, before, mistake, is_fixed, id="-".join(words).replace("-lambda", "")))
        return mistake

    return register


def setting(rule, line, where=slice(None), **options):
    case(rule, **options)(lambda site: [node.order(f"CONFIG SET {line}") for node in site.nodes[where]])


setting("no-persistence", 'appendonly no save ""')
setting("isolated-primary-writes", "min-replicas-to-write 0")
setting("snapshots-only", "appendonly no", tanist=True)
setting("append-only-not-active", "appendonly no", slice(1), tanist=True)
setting("weak-sync", "no-appendfsync-on-rewrite yes")
setting("writable-replica", "replica-read-only no")
setting("unsaved-settings", "maxmemory 300mb", tanist=True)
setting("unpredictable-setting", "key-load-delay 1", tanist=True)
setting("no-successor", "replica-priority 0")
setting("cannot-rejoin", 'masterauth ""', slice(1), tanist=True)
setting("settings-differ", "maxmemory-policy allkeys-lru", slice(2, 3), tanist=True)
setting("min-replicas-outage", "min-replicas-to-write 2")
setting("idle-link-timeout", "repl-timeout 10")
setting("memory-limit", "maxmemory 0", tanist=True)
setting("clients-unlimited", "maxclients 9", slice(1))
case("users-differ", tanist=True)(lambda site: site.nodes[2].order("ACL SETUSER app on >other +@read ~*"))
case("quorum-out-of-reach", tanist=True)(lambda site: site.sentinels[1].order("SENTINEL SET g quorum 3"))
case("sentinels-disagree", tanist=True)(lambda site: site.sentinels[2].order("SENTINEL SET g down-after-milliseconds 9000"))
case("departed-sentinel", tanist=True)(lambda site: site.sentinels[2].kill())
case("node-down")(lambda site: site.nodes[2].kill())
case("failover-command-missing")(lambda site: site.nodes[1].restart('rename-command CONFIG ""'))
case("unreachable-address", tanist=True)(lambda site: site.nodes[2].restart("replica-announce-port 7"))
case("blocking-habits")(lambda site: [site.nodes[0].call("KEYS", "*") for _ in range(100)])

OVERCOMMIT = "/proc/sys/vm/overcommit_memory"
case("kernel-settings", before=lambda site: site.pretend(OVERCOMMIT, "1"))(lambda site: site.pretend(OVERCOMMIT, "0"))


def start_backup(site):
    assert site.apply(*site.findings("no-backup"))
    wait("the backup", lambda: not site.findings("no-backup"), TIMEOUT)


case("no-backup", tanist=True, classic=False, before=start_backup)(Deployment.stop_backups)
case("no-backup", cluster=True, tanist=True, classic=False, before=start_backup)(Deployment.stop_backups)


@case("detection-time", tanist=True, before=lambda site: site.arguments.extend(["--max-downtime", "8s"]))
def long_timeout(site):
    for sentinel in site.sentinels:
        sentinel.order("SENTINEL SET g down-after-milliseconds 30000")


@case("sentinel-cannot-log-in", tanist=True)
def wrong_password(site):
    site.sentinels[1].order("SENTINEL SET g auth-pass wrong")
    site.everywhere("CLIENT KILL TYPE normal")


@case("sentinel-cannot-log-in", tanist=True)
def password_that_only_an_old_connection_hides(site):
    site.everywhere("ACL SETUSER sentinel on >old allchannels +@all")
    for sentinel in site.sentinels:
        sentinel.order("SENTINEL SET g auth-user sentinel auth-pass old")
    wait("the new logins", lambda: all(node.call("CLIENT", "LIST").count("user=sentinel") >= 3 for node in site.nodes), TIMEOUT)
    site.everywhere(f"ACL SETUSER sentinel <old >{PASSWORD}")


@case("node-down", tanist=True, is_fixed=False)
def replica_with_the_only_copy(site):
    """It is the first finding, because the fixes of others would connect it."""
    replica = site.nodes[2]
    replica.order("CONFIG SET replica-read-only no masterauth wrong min-replicas-to-write 0")
    replica.order("REPLICAOF NO ONE")
    replica.order("SET only here")
    replica.order(f"REPLICAOF {site.hosts[0]} 6379")
    wait(
        "the first finding",
        lambda: [(one["rule"], one["severity"]) for one in site.report()["findings"][:1]] == [("node-down", "critical")],
        TIMEOUT,
    )


@case("node-down", tanist=True)
def hidden_replica_that_is_down(site):
    site.nodes[2].order("CONFIG SET replica-announced no")
    wait("the hidden replica", lambda: all(len(one.call("SENTINEL", "REPLICAS", "g")) == 1 for one in site.sentinels), TIMEOUT)
    site.nodes[2].kill()


@case("node-down", tanist=True)
def primary_is_the_first_finding_after_an_outage(site):
    for member in [site.nodes[0], *site.sentinels[1:]][::-1]:
        member.kill()
    first, *others = site.report()["findings"]
    assert first["rule"] == "node-down" and all(one["fix"].startswith("Resolve node-down first") for one in others)


def end_quorum_commit(site):
    if site.is_tanist:
        site.nodes[0].order("CONFIG SET quorum-commit no")
        for node in site.nodes:
            wait("the end of quorum commit", lambda node=node: node.field("tanist_quorum_members") is None, TIMEOUT)
        site.everywhere("CONFIG REWRITE")


@case("node-down", tanist=True, before=end_quorum_commit)
def replica_was_flushed(site):
    site.nodes[0].order("MSET " + " ".join(f"k{number} v" for number in range(200)))
    wait("the keys", lambda: "keys=200" in site.nodes[2].call("INFO", "keyspace"), TIMEOUT)
    for line in ["CONFIG SET replica-read-only no", "FLUSHALL", "CONFIG SET replica-read-only yes"]:
        site.nodes[2].order(line)


@case("memory-limit", tanist=True)
def fixes_in_their_order_end_all_findings(site):
    site.everywhere("CONFIG SET appendonly no no-appendfsync-on-rewrite yes maxmemory 0 repl-timeout 10")
    site.nodes[2].order("CONFIG SET maxmemory 100mb")
    site.everywhere("CONFIG REWRITE")
    for finding in site.report()["findings"]:
        site.apply(finding)
    wait("a deployment without findings", site.is_flawless, TIMEOUT)
    site.everywhere("CONFIG SET maxmemory 0")


@case("memory-limit", tanist=True)
def store_is_full(site):
    site.everywhere("CONFIG SET maxmemory 100kb")
    site.nodes[0].call("DEBUG", "POPULATE", 10000)


@case("settings-differ", tanist=True, classic=False)
def last_resort_would_evict(site):
    site.nodes[2].order("CONFIG SET replica-priority 0 maxmemory-policy allkeys-lru")


@case("settings-differ", tanist=True)
def only_the_primary_compresses_its_lists(site):
    site.everywhere("CONFIG SET maxmemory 8mb repl-backlog-size 1mb")
    if site.is_tanist:
        site.nodes[0].order("CONFIG SET replicate-settings no")
    site.nodes[0].order("CONFIG SET list-compress-depth 1")
    for _ in range(40):
        site.nodes[0].call("RPUSH", "list", *["v" * 3000] * 100)


@case("failover-command-missing", tanist=True)
def user_of_the_replicas_may_not_replicate(site):
    site.everywhere("ACL SETUSER default -psync")


@case("not-one-primary", tanist=True)
def promoted_by_hand(site):
    for sentinel in site.sentinels[1:]:
        sentinel.kill()
    site.sentinels[0].restart("sentinel down-after-milliseconds g 600000")
    site.nodes[2].order("REPLICAOF NO ONE")


@case("too-much-loss", tanist=True, classic=False)
def quorum_commit_with_one_copy(site):
    site.everywhere("CONFIG SET min-replicas-to-write 0")
    site.nodes[0].order("CONFIG SET quorum-commit yes")
    site.arguments += ["--max-loss", "0", "--survive", "host"]
    wait("all members", lambda: site.nodes[0].field("tanist_quorum_members") == "3", TIMEOUT)
    wait("a group that loses nothing", lambda: not site.findings("too-much-loss"), TIMEOUT)
    for node in site.nodes[1:]:
        node.kill()


@case("unsaved-settings", tanist=True)
def other_directory(site):
    node = site.nodes[2]
    node.restart(f"dir {node.directory}")
    (node.directory / "other").mkdir()
    node.order(f"CONFIG SET appendonly no dir {node.directory}/other")


@case("unsaved-settings", tanist=True)
def any_unsaved_directive_withholds_the_verdict(site):
    site.everywhere("CONFIG SET loglevel verbose slowlog-max-len 5")
    assert not site.findings("unsaved-settings")
    site.nodes[0].order("CONFIG SET hash-max-listpack-entries 9000")
    report = site.report()
    assert "unsaved-settings" in report["doubts"] and not report["meets_requirements"], report


@case("unsaved-settings", tanist=True)
def line_removed_from_an_included_file(site):
    node = site.nodes[2]
    (included := node.directory / "more.conf").write_text("list-compress-depth 1\n")
    node.restart("save 3600 1", "save 300 100", "save 60 10000", f"include {included}")
    wait("a node that is older than the edit", lambda: int(node.field("uptime_in_seconds")) > 4, TIMEOUT)
    included.write_text("")
    assert [one["severity"] for one in site.findings("unsaved-settings")] == ["warning"]


@case("detection-time")
def slow_command(site):
    site.nodes[0].order("DEBUG SLEEP 1.1")


@case("saving-fails", tanist=True)
def snapshot_cannot_be_renamed(site):
    (site.nodes[1].directory / "taken").mkdir()
    site.nodes[1].order("CONFIG SET dbfilename taken")
    wait("a save", lambda: "started" in site.nodes[1].call("BGSAVE"), TIMEOUT)


@case("store-evicts", tanist=True, before=lambda site: site.everywhere("CONFIG SET maxmemory-policy allkeys-lru"))
def queue_in_a_cache(site):
    site.nodes[0].order("INCR bull:mail:id")


@case("store-evicts", before=lambda site: site.everywhere("CONFIG SET maxmemory-policy allkeys-lru"))
def queue_in_another_database(site):
    queue_in_a_cache(site)
    site.nodes[0].order("MOVE bull:mail:id 3")


@case("nothing-to-evict", before=lambda site: site.everywhere("CONFIG SET maxmemory-policy volatile-lru"))
def keys_without_expiry(site):
    site.nodes[0].order("MSET " + " ".join(f"k{number} v" for number in range(200)))


@case("replica-rejects-commands")
def replica_lacks_a_command(site):
    site.nodes[2].restart('rename-command SADD ""')
    wait("the link", lambda: site.nodes[2].field("master_link_status") == "up", TIMEOUT)
    site.nodes[0].order("SADD set member")


@case("replica-rejects-commands")
def replica_lacks_a_command_that_was_not_used_yet(site):
    site.nodes[2].restart('rename-command RENAME ""')


@case("too-few-sentinels")
def two_sentinels(site):
    site.sentinels.pop().kill()
    for sentinel in site.sentinels:
        sentinel.order("SENTINEL RESET g")


@case("single-point-of-failure")
def most_sentinels_on_one_host(site):
    two_sentinels(site)
    site.sentinel(0, port=26380)


@case("memory-limit", tanist=True, classic=False, is_fixed=False)
def limits_that_fit_only_one_by_one(site):
    primary = site.nodes[0]
    site.node(1, f"replicaof {primary.host} 6379", common=(), port=6380)
    site.everywhere(f"CONFIG SET maxmemory {int(primary.field('total_system_memory')) * 6 // 10}")


@case("shared-files", tanist=True, is_fixed=False)
def second_node_in_the_same_directory(site):
    site.everywhere('CONFIG SET appendonly no save "3600 1"')
    site.node(1, f"dir {site.nodes[1].directory}", f"replicaof {site.hosts[0]} 6379", common=["save 3600 1"], port=6380)


@case("copied-sentinel", tanist=True)
def file_with_an_id(site):
    site.sentinel(3, f"sentinel myid {site.sentinels[1].call('SENTINEL', 'MYID')}")


@case("sentinel-cannot-save", tanist=True)
def single_mounted_file(site):
    sentinel = site.sentinels[1]
    sentinel.kill()
    # Redis starts only if it can replace its file.
    sentinel.start("unshare", "--mount")
    run("nsenter", "--target", sentinel.process.pid, "--mount", "mount", "--bind", sentinel.config, sentinel.config)


@case("failover-command-missing")
def user_of_the_sentinels_lacks_a_permission(site):
    site.everywhere(f"ACL SETUSER sentinel on >{PASSWORD} allchannels +@all -slaveof")
    for sentinel in site.sentinels:
        sentinel.order("SENTINEL SET g auth-user sentinel")


@case("failover-command-missing")
def user_of_the_sentinels_cannot_end_a_transaction(site):
    site.everywhere(f"ACL SETUSER sentinel on >{PASSWORD} allchannels +@all -exec")
    for sentinel in site.sentinels:
        sentinel.order("SENTINEL SET g auth-user sentinel")


# Redis does not start with faketime.
@case("clocks-differ", tanist=True, classic=False)
def clock_is_ahead(site):
    site.nodes[1].restart(prefix=clock_ahead(90))


@case("outdated-reads", tanist=True, classic=False)
def application_reads_from_a_replica(site):
    site.everywhere("CONFIG SET replica-reads local")
    for _ in range(100):
        site.nodes[1].call("GET", "a")


def write_steadily(site):
    """Writes about 2 MB per second until the primary stops."""

    def write():
        while site.nodes[0].call("SET", "load", "x" * 100_000):
            time.sleep(0.05)

    threading.Thread(target=write, daemon=True).start()


@case("short-backlog", tanist=True)
def backlog_of_a_second(site):
    site.everywhere("CONFIG SET repl-backlog-size 1mb")
    write_steadily(site)


@case("endless-resync")
def limit_below_the_writes_of_a_resync(site):
    # On a busy machine, the next command takes long enough for a failover.
    for sentinel in site.sentinels:
        sentinel.order("SENTINEL SET g down-after-milliseconds 30000")
    site.nodes[0].order("DEBUG POPULATE 500000")
    site.everywhere("CONFIG SET repl-backlog-size 100kb client-output-buffer-limit 'replica 500kb 0 0'")
    write_steadily(site)


@case("clients-unlimited", tanist=True)
def client_does_not_read(site):
    site.nodes[0].order("SETRANGE large 10000000 x")
    site.kept.append(link := site.nodes[0].connect())
    link.sock.sendall(b"GET large\r\n" * 5)


@case("blocking-habits", tanist=True)
def forgotten_monitor(site):
    site.kept.append(link := site.nodes[0].connect())
    link.ask("MONITOR")


@case("open-to-the-network", tanist=True)
def no_password(site):
    site.nodes[2].order(f"CONFIG SET protected-mode no requirepass '' bind '{site.hosts[2]} -192.0.2.1'")


@case("partial-tls", tanist=True, is_fixed=False)
def plain_port_beside_tls(site):
    file, key = certificate(site.nodes[0].directory / "node.crt")
    files = f"tls-key-file {key} tls-cert-file {file} tls-ca-cert-file {file}"
    site.nodes[0].order(f"CONFIG SET {files} tls-port 6443")


@case("unprotected-shard", cluster=True, tanist=True)
def shard_without_a_replica(site):
    run("redis-cli", "--cluster", "del-node", site.nodes[0], site.nodes[5].id)


@case("cluster-down", cluster=True, tanist=True, is_fixed=False)
def slot_without_an_owner(site):
    site.nodes[0].order("CLUSTER DELSLOTS 0")


@case("stale-replica", cluster=True)
def replica_cannot_reconnect(site):
    site.nodes[4].order("CONFIG SET masterauth wrong cluster-replica-validity-factor 1 repl-ping-replica-period 1")
    site.nodes[4].order("CLIENT KILL TYPE master")


@case("open-slot", cluster=True)
def interrupted_resharding(site):
    site.nodes[0].order(f"CLUSTER SETSLOT 0 MIGRATING {site.nodes[1].id}")


@case("foreign-sentinel", tanist=True)
def sentinel_of_a_former_name(site):
    site.sentinel(2, port=26380)
    site.sentinels[3].order("SENTINEL REMOVE g")
    site.sentinels[3].order(f"SENTINEL MONITOR former {site.hosts[0]} 6379 1")
    site.sentinels[3].order(f"SENTINEL SET former auth-pass {PASSWORD}")
    for sentinel in site.sentinels[:3]:
        sentinel.order("SENTINEL RESET g")


@case("renamed-group", tanist=True, classic=False)
def renamed_after_an_election(site):
    site.sentinels[0].insist("SENTINEL", "FAILOVER", "g")
    wait("its end", lambda: site.nodes[0].field("master_link_status") == "up", TIMEOUT)
    primary = site.nodes[0].field("master_host")
    for sentinel in site.sentinels:
        for line in ["REMOVE g", f"MONITOR new {primary} 6379 2", f"SET new auth-pass {PASSWORD}"]:
            sentinel.order(f"SENTINEL {line}")


@case("unsafe-restart", tanist=True, classic=False)
def deleted_state_file(site):
    (site.nodes[0].directory / "tanist-6379.state").unlink()


@case("failover-command-missing", tanist=True)
def user_of_the_sentinels_may_not_name_its_connection(site):
    site.everywhere(f"ACL SETUSER watch on >{PASSWORD} allchannels +@pubsub +ping +info")
    for sentinel in site.sentinels:
        sentinel.order("SENTINEL SET g auth-user watch")


@case("unreachable-address", is_fixed=False)
def sentinels_without_their_channel(site):
    site.everywhere("ACL SETUSER default resetchannels")
    site.entry = ["--node", site.nodes[0]]


@case("paused-node", tanist=True, classic=False)
def forgotten_pause(site):
    site.nodes[1].order("CLIENT PAUSE 600000 WRITE")


@case("sentinel-cannot-log-in", tanist=True)
def user_may_not_ask_for_votes(site):
    user = f"user peer on >{PASSWORD} allchannels +@connection +@pubsub +client"
    for sentinel in site.sentinels:
        sentinel.restart("sentinel sentinel-user peer", f"sentinel sentinel-pass {PASSWORD}", user)


@case("foreign-sentinel", is_fixed=False)
def replica_that_another_group_lists(site):
    site.sentinels[0].order(f"SENTINEL MONITOR other {site.hosts[1]} 6379 2")
    site.arguments.extend(["--name", "g"])


@case("foreign-sentinel", is_fixed=False)
def one_sentinel_with_another_name(site):
    site.sentinels[2].order("SENTINEL REMOVE g")
    site.sentinels[2].order(f"SENTINEL MONITOR orders {site.hosts[0]} 6379 2")
    site.sentinels[2].order(f"SENTINEL SET orders auth-pass {PASSWORD}")


case("departed-sentinel", tanist=True)(lambda site: site.sentinels[2].order("SENTINEL REMOVE g"))


@case("foreign-sentinel", is_fixed=False)
def hidden_replica_from_another_group(site):
    site.arguments.extend(["--name", "g"])
    site.node(3)
    site.node(4, f"replicaof {site.hosts[3]} 6379", "replica-announced no")
    wait("the replica", lambda: site.nodes[4].field("master_link_status") == "up", TIMEOUT)
    for sentinel in site.sentinels:
        sentinel.order(f"SENTINEL MONITOR other {site.hosts[3]} 6379 2")
        sentinel.order(f"SENTINEL SET other auth-pass {PASSWORD}")
    wait("its sentinels", lambda: site.nodes[4].call("PUBSUB", "NUMSUB", "__sentinel__:hello")[1].lstrip(":") == "3", TIMEOUT)
    # Other subscribers of the channel, such as further doctors, are no group.
    for link in [site.nodes[0].connect() for _ in range(3)]:
        link.ask("SUBSCRIBE", "__sentinel__:hello")
        site.kept.append(link)
    assert not site.findings("foreign-sentinel")
    site.nodes[4].order(f"REPLICAOF {site.hosts[0]} 6379")


@case("sentinel-cannot-save", tanist=True)
def file_of_a_sentinel_in_memory(site):
    sentinel = site.sentinels[1]
    sentinel.kill()
    (memory := sentinel.directory / "memory").mkdir()
    prefix = in_own_mounts(f"mount -t tmpfs memory {memory} && cp {sentinel.config} {memory}")
    sentinel.config = memory / sentinel.config.name
    sentinel.start(*prefix)


@case("users-differ", cluster=True)
def user_without_the_map_of_the_cluster(site):
    site.nodes[0].order("ACL SETUSER default -cluster|nodes")
    result = subprocess.run([site.tanist, "doctor", "--node", str(site.nodes[0])], capture_output=True, text=True)
    assert result.returncode == 2 and "CLUSTER NODES" in result.stderr, result
    site.nodes[0].order("ACL SETUSER default +@all -get")


@case("unsaved-settings", tanist=True, classic=False, before=end_quorum_commit)
def replica_that_its_file_declares_a_primary(site):
    site.nodes[2].append("replicaof no one")


@case("unsaved-settings", tanist=True)
def deleted_line_of_the_password(site):
    file = site.nodes[2].config
    text = re.sub(r"(?m)^masterauth .*\n", "", file.read_text())
    # A file counts as edited only if it is clearly younger than its process.
    wait("the finding", lambda: file.write_text(text) and site.findings("unsaved-settings"), TIMEOUT)


@case("settings-differ", tanist=True)
def replica_with_too_few_connections(site):
    site.kept.extend(site.nodes[0].connect() for _ in range(40))
    site.nodes[2].order("CONFIG SET maxclients 32")


case("settings-differ", tanist=True, classic=False)(lambda site: site.nodes[2].restart('rename-command EVAL ""'))
setting("unsaved-settings", "rdb-version-check strict", tanist=True, classic=False)


@case("foreign-sentinel")
def group_with_two_names(site):
    site.sentinels[0].order(f"SENTINEL MONITOR former {site.hosts[0]} 6379 2")
    site.arguments.extend(["--name", "g"])


@case("unsafe-restart", tanist=True)
def log_in_a_missing_directory(site):
    node = site.nodes[0]
    node.append(f"logfile {node.directory}/absent/log")


@case("unsafe-restart", tanist=True)
def socket_in_a_missing_directory(site):
    node = site.nodes[0]
    node.append(f"unixsocket {node.directory}/absent/socket")


@case("unsafe-restart")
def emptied_append_only_file(site):
    site.nodes[0].order(f"SET long {'x' * 10000}")
    for file in (site.nodes[0].directory / "appendonlydir").glob("*.incr.aof"):
        file.write_text("")


@case("unsafe-restart")
def user_in_an_included_file(site):
    (included := site.nodes[2].directory / "users.conf").write_text("user app off\n")
    site.nodes[2].restart(f"include {included}")


@case("unsaved-settings", tanist=True, is_fixed=False)
def file_of_a_replica_names_the_former_server(site):
    node = site.nodes[2]
    node.append(f"replicaof {site.hosts[8]} 6379")


@case("unpredictable-setting")
def resync_skips_the_snapshot(site):
    site.nodes[2].restart("appendonly no", "save 60 1", "repl-diskless-load swapdb")


@case("node-down")
def replica_has_keys_that_its_primary_lacks(site):
    site.nodes[0].call("EVAL", "for i = 1, 200 do redis.call('SET', i, i) end redis.set_repl(redis.REPL_NONE) redis.call('FLUSHALL')", "0")


@case("sentinel-cannot-save", tanist=True)
def deleted_file_of_a_sentinel(site):
    # A sentinel of a new group may still write the file again.
    wait("the finding", lambda: site.sentinels[1].config.unlink(missing_ok=True) or site.findings("sentinel-cannot-save"), TIMEOUT)


@case("unsafe-restart", cluster=True, tanist=True, classic=False)
def deleted_map(site):
    # A node of a new cluster may still write the file again.
    wait(
        "the finding", lambda: (site.nodes[0].directory / "nodes.conf").unlink(missing_ok=True) or site.findings("unsafe-restart"), TIMEOUT
    )
    site.nodes[0].order("CLUSTER SAVECONFIG")
    assert not site.findings("unsafe-restart")
    site.nodes[0].append("cluster-config-file other.conf")


@case("unsafe-restart", tanist=True)
def snapshot_is_older_than_the_file_that_was_turned_off(site):
    site.node(3)
    node = site.nodes[3]
    site.entry = ["--node", node]
    node.order("SAVE")
    time.sleep(0.1)
    node.order("SET later value")
    node.order("BGREWRITEAOF")
    wait("the rewrite", lambda: node.field("aof_rewrite_in_progress") == "0", TIMEOUT)
    node.restart()
    node.order("CONFIG SET appendonly no")
    node.order("CONFIG REWRITE")
    assert not site.is_tanist or node.field("rdb_changes_since_last_save") == "1"


@case("unsafe-restart", tanist=True)
def last_snapshot_has_another_name(site):
    site.node(3, "appendonly no")
    node = site.nodes[3]
    site.entry = ["--node", node]
    node.order("SAVE")
    os.utime(node.directory / "dump.rdb", (0, time.time() - 60))
    for line in ["SET later value", "CONFIG SET dbfilename backup.rdb", "SAVE", "CONFIG SET dbfilename dump.rdb"]:
        node.order(line)
    assert not site.is_tanist or node.field("rdb_changes_since_last_save") == "1"


@case("unsafe-restart", tanist=True, classic=False)
def password_without_its_sign(site):
    site.nodes[0].append(f"user app on {PASSWORD}")


@case("unsaved-settings", tanist=True, classic=False, is_fixed=False)
def link_in_an_option_leads_elsewhere(site):
    node = site.nodes[2]
    (link := node.directory / "data").symlink_to(".")
    node.restart(prefix=["sh", "-c", f'exec "$@" --dir {link}', "sh"])
    assert not site.findings("unsaved-settings")
    link.unlink()
    link.symlink_to("..")


@case("unsaved-settings", tanist=True, classic=False, is_fixed=False)
def option_includes_a_file(site):
    (included := site.nodes[2].directory / "more.conf").write_text("appendonly yes\n")
    site.nodes[2].restart(prefix=["sh", "-c", f'exec "$@" --include {included}', "sh"])


case("settings-differ", tanist=True)(lambda site: site.nodes[2].restart("replica-priority 0", "databases 4"))


case("unreachable-address", tanist=True)(
    lambda site: site.node(3, f"replicaof {site.hosts[0]} 6379", f"replica-announce-ip {site.hosts[1]}")
)
case("failover-command-missing")(lambda site: site.nodes[0].append('rename-command CONFIG ""'))


@case("saving-fails", is_fixed=False)
def disk_is_full_before_the_next_save(site):
    node = site.nodes[2]
    (disk := node.directory / "disk").mkdir()
    node.restart(f"dir {disk}", "appendonly no", prefix=in_own_mounts(f"mount -t tmpfs -o size=16k small {disk}"))


@case("unsafe-restart")
def user_may_not_list_its_includes(site):
    node = site.nodes[2]
    (parts := node.directory / "conf.d").mkdir()
    (parts / "more.conf").write_text("appendonly yes\n")
    site.lab.directory.chmod(0o755)
    node.kill()
    run("chown", "-R", "65534", node.directory)
    node.restart(f"include {parts}/*.conf", prefix=["setpriv", "--reuid=65534"])
    wait("a node that can start again", lambda: not site.findings("unsafe-restart"), TIMEOUT)
    parts.chmod(0o100)


@case("unsafe-restart")
def log_has_a_renamed_command(site):
    site.nodes[0].restart("appendonly yes", 'rename-command DEL ""')


@case("unsafe-restart")
def deleted_append_only_file(site):
    shutil.rmtree(site.nodes[0].directory / "appendonlydir")
    wait("the finding", lambda: site.findings("unsafe-restart"), TIMEOUT)
    (site.nodes[0].directory / "appendonlydir").mkdir()
    site.nodes[0].order("BGREWRITEAOF")
    wait("the effect of the fix", lambda: not site.findings("unsafe-restart"), TIMEOUT)
    site.nodes[0].order("CONFIG SET aof-load-truncated no")


@case("unsaved-settings")
def role_of_a_replica_is_not_in_its_file(site):
    replica = site.nodes[2]
    replica.order(f"REPLICAOF {site.hosts[0]} 6379")
    replica.config.write_text(re.sub(r"(?m)^replicaof .*\n", "", replica.config.read_text()))


@case("unsaved-settings", is_fixed=False)
def two_nodes_with_one_file(site):
    first = site.nodes[1]
    (directory := first.directory / "second").mkdir()
    second = site.lab.start(directory, [*first.command, first.config, "--port", 6380, "--dir", directory])
    try:
        wait(
            "the shared file",
            lambda: any("one configuration file" in one["evidence"] for one in site.findings("unsaved-settings")),
            TIMEOUT,
        )
    finally:
        second.kill()
        first.order("CONFIG SET maxmemory 300mb")


@case("bus-port", cluster=True, tanist=True)
def firewall_before_the_bus(site):
    firewall(f"ip daddr {site.hosts[5]} tcp dport 16379 reject with tcp reset")


@case("quorum-commit-at-risk", tanist=True, classic=False)
def member_of_quorum_commit_is_lost(site):
    site.nodes[0].order("CONFIG SET quorum-commit yes")
    wait("all members", lambda: site.nodes[0].field("tanist_quorum_members") == "3", TIMEOUT)
    site.nodes[2].kill()


@case("data-set-aside", tanist=True, classic=False)
def replica_has_had_writes_of_its_own(site):
    replica = site.nodes[2]
    for line in ["CONFIG SET min-replicas-to-write 0", "REPLICAOF NO ONE", "SET only here", f"REPLICAOF {site.hosts[0]} 6379"]:
        replica.order(line)


@case("group-id", tanist=True, classic=False)
def node_of_another_group_at_the_address_of_a_replica(site):
    wait("the id", lambda: all(node.field("tanist_group_sealed") == "1" for node in site.nodes), TIMEOUT)
    other = Deployment(site.lab, number=1)
    other.start_group()
    wait("the other id", lambda: all(node.field("tanist_group_sealed") == "1" for node in other.nodes), TIMEOUT)
    crash(*other.nodes, *other.sentinels)
    site.nodes[2].restart(f"dir {other.nodes[2].directory}", f"replicaof {other.nodes[0].host} 6379")


@case("node-down", tanist=True)
def missing_password_is_the_only_message(site):
    environment = {name: value for name, value in os.environ.items() if name != "REDISCLI_AUTH"} | {"TANIST_SENTINEL_PASSWORD": PASSWORD}
    environment.pop("TANIST_PASSWORD", None)
    result = subprocess.run([site.tanist, "doctor", *map(str, site.entry)], capture_output=True, text=True, env=environment)
    assert (result.returncode, result.stdout, result.stderr.count("\n")) == (2, "", 1) and "REDISCLI_AUTH" in result.stderr, result
    site.nodes[2].kill()


def find_and_fix(site, rule, before, mistake, is_fixed):
    site.pretend(OVERCOMMIT, "1")
    wait("a deployment without findings", site.is_flawless, TIMEOUT)
    if before:
        before(site)
        assert not site.findings(rule)
    mistake(site)
    found = wait("the finding", lambda: site.findings(rule), TIMEOUT)
    if is_fixed and all([site.apply(finding) for finding in found]):

        def is_gone():
            # The members notice a mistake one after the other.
            left = site.findings(rule)
            found.extend(finding for finding in left if finding not in found and site.apply(finding))
            return not left

        wait("the effect of the fix", is_gone, TIMEOUT)


@pytest.mark.parametrize(("rule", "is_cluster", "is_tanist", "before", "mistake", "is_fixed"), CASES)
def test_rule(request, site, rule, is_cluster, is_tanist, before, mistake, is_fixed):
    deployment = Deployment(site, None if is_tanist else request.getfixturevalue("peer"))
    deployment.start_cluster() if is_cluster else deployment.start_group()
    try:
        find_and_fix(deployment, rule, before, mistake, is_fixed)
    except Exception:
        print(run(*deployment.prefix, site.program, "doctor", *deployment.entry, *deployment.arguments, status=None))
        raise
