"""Runs the commands and the code that the program prints: the help of `tanist up`, and the remedies in messages."""

import dataclasses
import re
import shlex

from tests.lab import ROOT
from tests.lab.pages import Mistake

from .sandbox import retry
from .sources import is_instance


@dataclasses.dataclass
class Remedy:
    """A message that suggests commands, which are then run as it says. The scripts can use the functions of scenes.sh."""

    # Causes the problem.
    given: str
    # Prints the message. It may fail, and it is repeated until the message appears.
    message: str
    # The commands exactly as the message has them.
    commands: list[str]
    # Succeeds if they have helped.
    then: str
    # What a reader puts in the place of each placeholder.
    fill: dict[str, str] = dataclasses.field(default_factory=dict)
    # The client for commands that are not for a shell.
    client: str = "redis-cli"

    def __str__(self):
        return self.commands[-1]

    def run(self, sandbox):
        def read_message():
            output = sandbox.run(self.message, check=False)
            for command in self.commands:
                text = re.escape(command)
                if not re.search(rf"`{text}`|'{text}'|(?<![`']){text}(?![\w-]| -)", " ".join(output.split())):
                    raise Mistake(f"`{self.message}` does not suggest `{command}`:\n{output}")

        sandbox.run(self.given)
        retry(read_message)
        for command in self.commands:
            for placeholder, value in self.fill.items():
                command = command.replace(placeholder, value)
            sandbox.run(f"{self.client} {command}" if command.split()[0].isupper() else command)
        sandbox.run(self.then)


@dataclasses.dataclass
class ConnectHelp:
    """Runs everything that `tanist up` prints with these options."""

    options: str

    def __str__(self):
        return f"help of tanist up {self.options}"

    def run(self, sandbox):
        lines = printed_help(sandbox, self.options, ["primary", "sentinels"])
        password = "echo secret | " if "--askpass" in lines["primary"] else ""
        sandbox.run(f"python3 -c {shlex.quote(lines['Python client'].replace('PASSWORD', 'secret'))}")
        sandbox.run(f"{password}prints value {lines['primary']} GET key; {password}prints master {lines['primary']} ROLE")
        sandbox.run(f"{password}prints 6379 {lines['sentinels']}")
        # A drill without options has a temporary group, and is the same for all groups.
        if "--" in lines["test failover"] or not self.options:
            sandbox.run(f"{lines['test failover']} --rate 100")
        sandbox.run(f"eventually {lines['show status']}; {lines['stop']}; fails {lines['show status']}")


@dataclasses.dataclass
class ClusterHelp:
    """The same for a cluster."""

    options: str

    def __str__(self):
        return f"help of tanist up --shards 2 {self.options}"

    def run(self, sandbox):
        lines = printed_help(sandbox, f"--shards 2 {self.options}", ["any node"])
        sandbox.run(f"python3 -c {shlex.quote(lines['Python client'].replace('PASSWORD', 'secret'))}")
        sandbox.run(f"{'echo secret | ' if '--askpass' in lines['any node'] else ''}prints value {lines['any node']} GET key")
        sandbox.run(f"{lines['test failover']} --rate 100")
        sandbox.run(f"eventually {lines['show status']}; {lines['stop']}; fails {lines['show status']}")


def printed_help(sandbox, options, first_labels):
    """Starts a group or a cluster, and returns the printed commands by their labels."""
    output = sandbox.run(f"tanist up --detach {options}")
    parts = re.findall(r"^(\w[\w ]+): +(.*(?:\n {16}.*)*)", output[output.index(f"\n{first_labels[0]}:") :], re.MULTILINE)
    lines = {label: text.replace("\n" + " " * 16, "\n") for label, text in parts}
    if list(lines) != [*first_labels, "Python client", "test failover", "show status", "stop"]:
        raise Mistake(f"this test does not run all of these lines:\n{output}")
    return lines


SMALL = "--nodes 2 --sentinels 1"
# A path that a shell needs quoted.
DIR = "--dir '/run/session/my group'"
PASSWORDS = "--directive 'requirepass secret' --sentinel-directive 'requirepass secret'"
RUNS = f"tanist status {DIR} --agree --wait 60"
ANOTHER = "tanist up --detach --dir NEW --port PORT --sentinel-port PORT"
OTHER_PORTS = {"--port PORT": "--port 7000", "--sentinel-port PORT": "--sentinel-port 27000"}
ACCEPTS_WRITES = "eventually redis-cli SET key value"
# A primary that has crashed after it had a replica, and waits for that replica without a limit.
RESTARTED = """
    node "appendonly yes" "primary-resume-timeout 0" "repl-diskless-sync-delay 0"
    mkdir replica
    tanist-server --port 6380 --dir replica --replicaof 127.0.0.1 6379 --daemonize yes
    eventually prints state=online redis-cli INFO replication
    {}
    redis-cli SET key value
    redis-cli -p 6380 SHUTDOWN NOSAVE
    kill -9 $(cat node.pid)
    eventually tanist-server tanist.conf --daemonize yes
"""
# A sentinel for the node of `node`.
SENTINEL = """
    printf '%s\\n' "sentinel monitor mymaster 127.0.0.1 6379 1" {} >sentinel.conf
    tanist-sentinel sentinel.conf --daemonize yes --logfile sentinel.log
"""
JOIN = "env TANIST_PASSWORD=secret tanist join 10.0.0.1"
GROUP_TLS_CLIENT = "redis-cli -p 6380 --tls --cacert cluster/tls/ca.crt"
HEALTHY = "tanist status --wait 60"
AGREES = "tanist status --agree --wait 60"
ACCEPTED = "eventually grep 'accepts us again' sentinel.log"
EDITED = "saved_files; sed -i s/value/other/ appendonlydir/*.incr.aof"
HAS_ENDED = "eventually test ! -e node.pid"
REPLACED_SNAPSHOT = f"""
    node "appendonly yes"
    redis-cli SET key value
    redis-cli --rdb backup.rdb
    redis-cli SET key later
    redis-cli SHUTDOWN NOSAVE
    {HAS_ENDED}
    sleep 0.1
    cp backup.rdb dump.rdb"""
# The help of `tanist-server` ends with an example of options.
SERVER_EXAMPLE = "tanist-server --help | sed -n 's/^Options are .*: /tanist-server /p'"
LEGACY = "openssl pkey -provider legacy -provider default"
TLS_NODE = (
    "tanist-server --daemonize yes --port 0 --tls-port 6379 --tls-ca-cert-file /etc/tanist/ca.crt "
    "--tls-cert-file {} --tls-key-file {}"
)

CASES = [
    # The slowest case starts first.
    Remedy(
        "group --nodes 1 --sentinels 1; mkdir -p cluster/node-1/dump.rdb/kept; redis-cli SET key value",
        "tanist down",
        ["tanist down --force"],
        "fails redis-cli PING",
    ),
    ConnectHelp(""),
    ConnectHelp(f"{DIR} --name other --quorum-commit {PASSWORDS}"),
    ConnectHelp("--tls --quorum-commit"),
    ClusterHelp(f"{DIR} --tls --quorum-commit --directive 'requirepass secret'"),
    Remedy(
        "tanist up --detach --shards 2; redis-cli CLUSTER DELSLOTS 5; redis-cli -p 6382 CLUSTER REPLICATE NO ONE",
        "tanist status --cluster 127.0.0.1",
        ["CLUSTER ADDSLOTSRANGE"],
        f"redis-cli -p 6382 $(tanist status | grep -o 'CLUSTER REPLICATE [0-9a-f]*'); {HEALTHY}",
        fill={"ADDSLOTSRANGE": "ADDSLOTSRANGE 5 5"},
    ),
    Remedy(
        # The only node of a shard that has all writes loses its data.
        """tanist up --detach --shards 2 --quorum-commit; redis-cli SET b value; tanist down
        rm -r cluster/node-[13]/appendonlydir; rm -f cluster/node-[13]/*.rdb
        tanist up --detach >>up.log 2>&1 &""",
        "cat up.log",
        ["CLUSTER FAILOVER TAKEOVER"],
        HEALTHY,
        fill={
            "CLUSTER": "for port in 6379 6381; do redis-cli -p $port CLUSTER",
            "TAKEOVER": "TAKEOVER || true; done",
        },
    ),
    Remedy(
        # Both nodes of a shard stop, and its replica starts again.
        """tanist up --detach --shards 3 --quorum-commit=no; redis-cli -p 6382 SHUTDOWN; redis-cli SHUTDOWN
        tanist-server cluster/node-4/tanist.conf --daemonize yes""",
        "redis-cli -p 6382 CLUSTER FAILOVER",
        ["CLUSTER FAILOVER FORCE"],
        "eventually prints master redis-cli -p 6382 ROLE",
        client="redis-cli -p 6382",
    ),
    Remedy(
        """tanist up --detach --shards 2 --quorum-commit=no --directive 'replicate-users no'
        redis-cli -p 6382 CLUSTER REPLICATE NO ONE
        for port in 6379 6380; do redis-cli -p $port ACL SETUSER app on '>word' +ping; done""",
        "tanist cluster move 0 --to 127.0.0.1:6382 --yes",
        ["CONFIG SET replicate-users yes"],
        "tanist cluster move 0 --to 127.0.0.1:6382 --yes; prints OK redis-cli -p 6382 AUTH app word",
        client="redis-cli -p 6382",
    ),
    Remedy(
        "tanist up --detach --shards 2",
        "redis-cli -p 6381 CLUSTER FORGET $(redis-cli -p 6381 CLUSTER MYID)",
        ["CLUSTER FORGET"],
        "eventually prints cluster_known_nodes:3 redis-cli -p 6382 CLUSTER INFO",
        fill={"FORGET": "FORGET $(redis-cli -p 6381 CLUSTER MYID)"},
        client="redis-cli -p 6380",
    ),
    Remedy(
        "group --directive 'replica-reads local'",
        "tanist doctor --reads replicas",
        ["CONFIG SET replica-reads linearizable"],
        "tanist doctor --reads replicas --fail-on critical",
        fill={
            "CONFIG": "for port in 6379 6380 6381; do redis-cli -p $port CONFIG",
            "linearizable": "linearizable; redis-cli -p $port CONFIG REWRITE; done",
        },
    ),
    ConnectHelp(f"{DIR} --tls {PASSWORDS}"),
    ConnectHelp('--topology "$REPOSITORY/deploy/docker/topology.conf"'),
    Remedy(
        "",
        SERVER_EXAMPLE,
        ["tanist-server --port 7777 --replicaof 127.0.0.1 8888"],
        "prints master_port:8888 redis-cli -p 7777 INFO",
        fill={"8888": "8888 --daemonize yes"},
    ),
    Remedy("", f"tanist status {DIR}", [f"tanist up {DIR}"], RUNS, fill={" up ": " up --detach "}),
    Remedy(f"group {DIR}", f"tanist up {DIR}", [f"tanist status {DIR}", f"tanist down {DIR}"], f"group {DIR}"),
    Remedy(
        f"group {SMALL}; tanist down; cp -a cluster 'my group'; group {DIR}",
        "tanist up --detach",
        [f"tanist down {DIR}"],
        "group",
    ),
    Remedy(
        f"group {SMALL} {DIR}",
        f"tanist drill crash {DIR} --directive 'maxmemory 1gb'",
        [f"tanist down {DIR}", f"tanist up --detach {DIR} --directive LINE"],
        "prints 1073741824 redis-cli CONFIG GET maxmemory",
        fill={"LINE": "'maxmemory 1gb'"},
    ),
    Remedy(
        "group --nodes 1 --sentinels 1",
        "tanist drill crash --dir cluster",
        [ANOTHER],
        "tanist drill planned --dir NEW --rate 100",
        fill=OTHER_PORTS,
    ),
    Remedy(
        f"group {SMALL}",
        "tanist drill crash --dir cluster --nodes 3",
        [f"{ANOTHER} --nodes N"],
        "tanist status --dir NEW --wait 60",
        fill={**OTHER_PORTS, "--nodes N": "--nodes 3"},
    ),
    Remedy(
        f"group {SMALL}; tanist down",
        "tanist up --detach --sentinel-directive 'sentinel pick-policy %name% majority' >>up.log 2>&1 & cat up.log",
        ["redis-cli -p 26379 sentinel failover mymaster accept-loss"],
        "tanist status --agree --wait 60",
    ),
    Remedy(
        'node "quorum-commit yes"',
        "redis-cli SET key value",
        ["tanist restore --help", "CONFIG SET quorum-commit yes"],
        ACCEPTS_WRITES,
    ),
    Remedy(RESTARTED.format(""), "redis-cli GET key", ["tanist restore --help", "REPLICAOF NO ONE"], ACCEPTS_WRITES),
    Remedy(
        RESTARTED.format("redis-cli CONFIG SET quorum-commit yes; eventually prints members:2 redis-cli INFO replication"),
        "redis-cli GET key",
        ["TANIST RESTORE"],
        f"eventually prints value redis-cli GET key; {ACCEPTS_WRITES}",
    ),
    Remedy(
        "group --quorum-commit",
        "redis-cli -p 6380 REPLICAOF NO ONE",
        ["SENTINEL FAILOVER"],
        "eventually prints slave redis-cli ROLE",
        fill={"FAILOVER": "FAILOVER mymaster"},
        client="eventually redis-cli -p 26379",
    ),
    Remedy(
        'node "replicaof 127.0.0.1 6380"; redis-cli TANIST RESTORE',
        "cat node.log",
        ["CONFIG REWRITE"],
        "fails grep '^replicaof 127' tanist.conf",
    ),
    Remedy(
        """
        node "repl-diskless-sync-delay 0"
        mkdir replica other
        tanist-server --port 6381 --dir replica --replicaof 127.0.0.1 6379 --daemonize yes
        tanist-server --port 6380 --dir other --repl-diskless-sync-delay 0 --daemonize yes
        eventually redis-cli -p 6380 SET key value
        eventually prints state=online redis-cli INFO replication
        printf '%s\\n' "CONFIG SET quorum-commit yes" "TANIST RESTORE" "CONFIG SET quorum-commit no" | redis-cli
        redis-cli REPLICAOF 127.0.0.1 6380""",
        "cat node.log",
        ["TANIST RESTORE FROM 127.0.0.1 6380"],
        "eventually prints value redis-cli GET key",
    ),
    Remedy(
        "node",
        "redis-cli -h 10.0.0.1 PING",
        ["CONFIG SET protected-mode no", "CONFIG REWRITE"],
        "redis-cli -h 10.0.0.1 PING; grep 'protected-mode no' tanist.conf",
    ),
    Remedy(
        "saved_files; echo garbage | tee -a appendonlydir/*.incr.aof",
        "tanist-server tanist.conf --logfile ''",
        ["tanist check --fix MANIFEST"],
        "tanist-server tanist.conf --daemonize yes; prints value redis-cli GET key",
        fill={"MANIFEST": "appendonlydir/appendonly.aof.manifest --yes"},
    ),
    Remedy(
        EDITED,
        "tanist-server tanist.conf --logfile ''",
        ["tanist check --accept-edit MANIFEST"],
        "tanist-server tanist.conf --daemonize yes; prints other redis-cli GET key",
        fill={"MANIFEST": "appendonlydir/appendonly.aof.manifest"},
    ),
    Remedy(
        EDITED,
        "tanist check --accept-edit appendonlydir",
        ["tanist restore --config FILE"],
        "tanist-server tanist.conf --daemonize yes; eventually prints other redis-cli GET key",
        fill={"FILE": "tanist.conf"},
    ),
    Remedy(
        f"{REPLACED_SNAPSHOT}; tanist-server tanist.conf --daemonize yes; redis-cli SHUTDOWN; {HAS_ENDED}",
        "sed 's,/[^ ]*/dump.rdb.not,dump.rdb.not,g' node.log",
        ["tanist restore BACKUP --config FILE"],
        "tanist-server tanist.conf --daemonize yes; eventually prints value redis-cli GET key",
        fill={"BACKUP": "dump.rdb.not-loaded-1", "FILE": "tanist.conf"},
    ),
    Remedy(
        "diverged",
        "cat node.log",
        ["tanist set-aside show FILE"],
        "prints order:17 tanist set-aside show set-aside/*.aof",
        fill={"FILE": "set-aside/*.aof"},
    ),
    Remedy(
        "lone_writes; touch set-aside; redis-cli REPLICAOF 127.0.0.1 6380",
        "cat node.log",
        ["CONFIG SET set-aside no"],
        "eventually prints master_link_status:up redis-cli INFO replication",
    ),
    Remedy(
        "node",
        "redis-cli TANIST UNKNOWN",
        ["TANIST HELP"],
        # Every supported command with subcommands has this error.
        "redis-cli COMMAND LIST | sed -n 's/|.*//p' | sort -u | grep -vx -e cluster -e module | xargs -I % redis-cli % HELP",
    ),
    Remedy(
        "node",
        "redis-cli LATENCY DOCTOR",
        ["CONFIG SET latency-monitor-threshold MILLISECONDS"],
        "fails prints 'is off' redis-cli LATENCY DOCTOR",
        fill={"MILLISECONDS": "100"},
    ),
    Remedy(
        'node "requirepass secret"' + SENTINEL.format(""),
        "cat sentinel.log",
        ["SENTINEL SET mymaster auth-pass PASSWORD"],
        ACCEPTED,
        fill={"PASSWORD": "secret"},
        client="redis-cli -p 26379",
    ),
    Remedy(
        # The sentinels have a password, and the first one logs in to the others with an outdated one.
        """
        group --sentinel-directive 'requirepass secret'
        export REDISCLI_AUTH=secret
        for port in 26380 26381; do redis-cli -p $port ACL SETUSER default '>old'; done
        redis-cli -p 26379 SENTINEL CONFIG SET sentinel-pass old
        sleep 1
        for port in 26380 26381; do redis-cli -p $port ACL SETUSER default '<old'; done
        """,
        "tanist status",
        ["SENTINEL CONFIG SET sentinel-pass PASSWORD"],
        "tanist status --wait 30",
        fill={"PASSWORD": "secret"},
        client="env REDISCLI_AUTH=secret redis-cli -p 26379",
    ),
    Remedy(
        "node" + SENTINEL.format('"sentinel auth-pass mymaster secret"'),
        "cat sentinel.log",
        ['SENTINEL SET mymaster auth-pass ""'],
        "fails grep secret sentinel.conf; eventually prints 'status=ok' redis-cli -p 26379 INFO sentinel",
        client="env REDISCLI_AUTH=secret redis-cli -p 26379",
    ),
    Remedy(
        'node "user default on nopass ~* &* +@all -ping"' + SENTINEL.format(""),
        "cat sentinel.log",
        ["ACL SETUSER"],
        ACCEPTED,
        fill={"SETUSER": "SETUSER default +ping"},
    ),
    Remedy(
        "group; redis-cli CONFIG SET maxmemory 1; for port in 6380 6381; do redis-cli -p $port CONFIG SET replica-priority 0; done",
        "tanist status",
        ["CONFIG SET maxmemory", "CONFIG SET replica-priority 100"],
        HEALTHY,
        fill={"maxmemory": "maxmemory 0", "CONFIG SET replica": "-p 6380 CONFIG SET replica", "-p 6380": "redis-cli -p 6380"},
    ),
    Remedy(
        "group; redis-cli -p 26379 SENTINEL SET mymaster quorum 3",
        "tanist status",
        ["SENTINEL SET mymaster quorum 2"],
        HEALTHY,
        client="redis-cli -p 26379",
    ),
    Remedy(
        f"group {PASSWORDS}; redis-cli -a secret -p 6380 CONFIG SET masterauth stale",
        "tanist status",
        ["CONFIG SET masterauth PASSWORD", "CONFIG REWRITE"],
        HEALTHY,
        fill={"PASSWORD": "secret"},
        client="redis-cli -a secret -p 6380",
    ),
    Remedy(
        f"group --tls; {GROUP_TLS_CLIENT} CONFIG SET tls-replication no",
        "tanist status",
        ["CONFIG SET tls-replication yes", "CONFIG REWRITE"],
        HEALTHY,
        client=GROUP_TLS_CLIENT,
    ),
    Remedy(
        f"""group --nodes 2 --sentinels 1; tanist failover --sentinel 127.0.0.1; {AGREES}
        redis-cli -p 26379 SENTINEL REMOVE mymaster; redis-cli -p 26379 SENTINEL MONITOR new 127.0.0.1 6380 1""",
        "tanist status --sentinel 127.0.0.1",
        ["SENTINEL MONITOR mymaster 127.0.0.1 6380 1"],
        "eventually tanist failover --sentinel 127.0.0.1 --name new",
        client="redis-cli -p 26379",
    ),
    Remedy(
        "group --nodes 4 --quorum-commit; redis-cli -p 6382 SHUTDOWN",
        "tanist status --sentinel 127.0.0.1:26380 --name mymaster",
        ["tanist leave 127.0.0.1:6382 --sentinel 127.0.0.1:26380 --name mymaster"],
        "tanist status --sentinel 127.0.0.1:26379 --wait 60; prints members:3 redis-cli INFO replication",
    ),
    Remedy(
        # A new node at the address of a primary whose replica has stopped.
        "node"
        + SENTINEL.format('"sentinel known-replica mymaster 10.0.0.2 6380"').replace("127.0.0.1", "10.0.0.1"),
        JOIN,
        ["SENTINEL RESET mymaster"],
        f"prints 'has the primary' {JOIN}",
        client="redis-cli -p 26379",
    ),
    Remedy(
        # A new group begins with the backup of a group with quorum commit.
        f"""group {SMALL} --quorum-commit; redis-cli SET key value; redis-cli --rdb dump.rdb; tanist down
        node; touch sentinel.conf; tanist-sentinel sentinel.conf --daemonize yes --logfile sentinel.log""",
        JOIN,
        ["TANIST RESTORE"],
        f"prints 'has the primary' {JOIN}; eventually prints value redis-cli -a secret GET key",
    ),
    Remedy(
        # Both replicas lose their disks.
        """group --quorum-commit; redis-cli SET key value; tanist down
        rm -r cluster/node-[23]/{appendonlydir,*.state}; rm -f cluster/node-[23]/*.rdb
        tanist up --detach >>up.log 2>&1 &""",
        "tanist status --sentinel 127.0.0.1",
        ["SENTINEL FAILOVER mymaster ACCEPT-LOSS"],
        f"{HEALTHY}; prints value redis-cli -p 6381 GET key",
        client="redis-cli -p 26379",
    ),
    Remedy(
        "group --quorum-commit; redis-cli SET key value; crash node-1 node-2",
        "tanist status --sentinel 127.0.0.1",
        ["SENTINEL FAILOVER mymaster ACCEPT-LOSS"],
        "eventually redis-cli -p 6381 SET other value",
        client="redis-cli -p 26379",
    ),
    Remedy(
        """durable_hosts; lose_hosts 1 2; eventually prints ACCEPT-LOSS tanist status --sentinel 10.0.0.3
        redis-cli -h 10.0.0.3 -p 26379 SENTINEL FAILOVER mymaster ACCEPT-LOSS""",
        "tanist status --sentinel 10.0.0.3",
        ["tanist leave 10.0.0.1 10.0.0.2 --sentinel 10.0.0.3:26379"],
        "tanist status --sentinel 10.0.0.3 --agree --wait 60",
    ),
    Remedy(
        # The primary is left without a majority.
        "group --quorum-commit; redis-cli SET key value; crash node-2 node-3",
        "tanist status --sentinel 127.0.0.1",
        ["SENTINEL FAILOVER mymaster ACCEPT-LOSS"],
        f"{ACCEPTS_WRITES}; prints value redis-cli GET key",
        client="redis-cli -p 26379",
    ),
    Remedy(
        "group --nodes 2 --quorum-commit",
        "tanist leave --port 6380",
        ["CONFIG SET quorum-commit no"],
        "eventually fails prints members: redis-cli INFO replication; tanist leave --port 6380; redis-cli SET key value",
    ),
    Remedy(
        # The pause also holds the sentinels' hello messages, which must not cause a failover.
        "group --down-after 60000; redis-cli CLIENT PAUSE 600000 WRITE",
        "tanist status --sentinel 127.0.0.1:26379",
        ["CLIENT UNPAUSE"],
        ACCEPTS_WRITES,
    ),
    Remedy(
        "certificates; cd /etc/tanist; openssl pkcs12 -export -in node.crt -inkey node.key -passout pass: -out node.p12",
        TLS_NODE.format("/etc/tanist/node.p12", "/etc/tanist/node.key"),
        ["openssl pkcs12 -in /etc/tanist/node.p12 -nodes -out new.pem"],
        TLS_NODE.format("new.pem", "new.pem") + "; tls_cli PING",
        fill={"new.pem": "new.pem -passin pass:"},
    ),
    Remedy(
        f"certificates; {LEGACY} -in /etc/tanist/node.key -traditional -des -passout pass:sesame -out des.key",
        TLS_NODE.format("/etc/tanist/node.crt", "des.key --tls-key-file-pass sesame"),
        [f"{LEGACY} -in des.key -aes256 -out new.key"],
        TLS_NODE.format("/etc/tanist/node.crt", "new.key --tls-key-file-pass sesame") + "; tls_cli PING",
        fill={"new.key": "new.key -passin pass:sesame -passout pass:sesame"},
    ),
]

# Suggestions that another test runs: the beginning of the command, that test, and the text with which it runs it.
ELSEWHERE = [
    ("tanist drill crash", "tests/manual/messages.py", "lines['test failover']"),
    ("systemctl start tanist-server", "tests/deploy/test_operations.py", "systemctl start tanist-server"),
    ("openssl ", "crates/runtime/tests/tls/recipes.rs", "follow_advice(&files, &error.why)"),
    ("tanist join", "tests/deploy/procedures.py", '"Add a host"'),
    ("tanist leave", "tests/deploy/procedures.py", '"Remove a host"'),
    ("tanist failover", "tests/deploy/procedures.py", '"Move the primary"'),
    ("CLUSTER DELSLOTS", "tests/manual/messages.py", "redis-cli CLUSTER DELSLOTS 5"),
    ("CLUSTER REPLICATE", "tests/manual/messages.py", "grep -o 'CLUSTER REPLICATE"),
    ("CLUSTER MEET", "crates/server/tests/server/shards.rs", "CLUSTER MEET 127.0.0.1"),
    ("tanist cluster create", "tests/lab/site.py", '"cluster", "create"'),
    ("CLUSTER MIGRATESLOTS", "crates/server/tests/server/moves.rs", "CLUSTER MIGRATESLOTS SLOTSRANGE"),
    ("tanist cluster migrate", "tests/compat/test_cluster_migration.py", '"Coming from Redis Cluster or Valkey"'),
    ("CONFIG SET {MIN_REPLICAS} 0", "tests/compat/test_cluster_migration.py", '"min-replicas-to-write", 0'),
    ("CONFIG SET import-mode no", "tests/compat/test_cluster_migration.py", '"SET", "import-mode", "no"'),
    ("ACL SETUSER", "crates/tanist/tests/commands/maintenance.rs", "`ACL SETUSER member +psync +replconf +ping`"),
    ("ACL DELUSER", "tests/deploy/procedures.py", "redis-cli ACL DELUSER old"),
    ("CONFIG SET min-replicas-to-write", "crates/tanist/tests/commands/maintenance.rs", "`CONFIG SET min-replicas-to-write 0`"),
    ("SENTINEL FLUSHCONFIG", "crates/tanist/tests/commands/maintenance.rs", "SENTINEL FLUSHCONFIG"),
    ("SENTINEL RENEW", "crates/tanist/tests/commands/maintenance.rs", "SENTINEL RENEW shop"),
    ("SENTINEL FORGET", "tests/losses/test_removals.py", "SENTINEL FORGET {site.name}"),
    ("SENTINEL LEARN", "tests/losses/test_ordered_starts.py", "SENTINEL LEARN mymaster"),
    ("tanist set-aside list", "crates/tanist/tests/commands/group/set_aside.rs", '"set-aside", "list"'),
    ("tanist design", "tests/advice/test_designs.py", '"design", *requirements'),
    ("tanist doctor", "tests/advice/test_doctor.py", '"doctor", *self.entry'),
    ("tanist backup --to ARCHIVE --follow", "tests/advice/test_doctor.py", "def start_backup"),
    ("tanist up --topology", "tests/advice/test_designs.py", '"--topology", out'),
    ("tanist proxy", "tests/applications/test_cluster_proxy.py", 'kind="cluster"'),
    ("tanist cluster add", "crates/tanist/tests/commands/shards.rs", "cluster add {names}"),
    ("tanist cluster remove", "crates/tanist/tests/commands/shards.rs", "cluster remove {} --cluster NODE --yes"),
    ("CONFIG RESETSTAT", "tests/compat/test_redis_8.py", '"CONFIG", "RESETSTAT"'),
    ("tanist cluster move", "crates/tanist/tests/commands/shards.rs", "fn restore_keeps_the_slots_that_its_backup_lacks"),
    ("redis-cli --cluster fix", "tests/compat/test_cluster_operators.py", 'cli("fix"'),
    ("redis-cli --rdb", "tests/interop/src/cases/mod.rs", "tools::rdb"),
    ("SENTINEL REMOVE {} FORCE", "tests/losses/test_removals.py", "SENTINEL REMOVE mymaster FORCE"),
    ("SENTINEL REMOVE", "tests/advice/test_doctor.py", "SENTINEL REMOVE g"),
    ("redis-cli --cluster add-node", "tests/compat/test_cluster_operators.py", 'cli("add-node"'),
    ("CONFIG SET appendonly yes", "tests/advice/test_doctor.py", 'setting("snapshots-only"'),
    ("CONFIG SET appendonly", "crates/tanist/tests/commands/local_group.rs", "fn change_of_appendonly"),
    ("CONFIG SET maxmemory-policy", "tests/advice/test_doctor.py", "def keys_without_expiry"),
    ("CONFIG SET maxmemory {limit} repl-backlog-size", "tests/advice/test_doctor.py", "def backlog_of_a_second"),
    ("CONFIG SET repl-diskless-load", "tests/advice/test_doctor.py", "def resync_skips_the_snapshot"),
    ("CONFIG SET masterauth", "tests/advice/test_doctor.py", "def no_password"),
    ("CLUSTER SAVECONFIG", "tests/advice/test_doctor.py", "CLUSTER SAVECONFIG"),
    ("CLIENT LIST", "tests/advice/test_doctor.py", "def forgotten_monitor"),
    ("tanist backup --follow", "tests/backups/test_history.py", "site.follow("),
    ("tanist backup list", "crates/tanist/tests/commands/backups.rs", "backup list archive"),
    ("tanist backup search", "crates/tanist/tests/commands/backups.rs", "--since 2001"),
    ("CLIENT KILL ID", "tests/advice/test_doctor.py", "def forgotten_monitor"),
    ("TANIST FORGET", "crates/node/src/tests/quorum/mod.rs", "TANIST FORGET"),
    ("TANIST RESTORE FROM", "crates/tanist/tests/commands/group/restore.rs", "TANIST RESTORE FROM"),
]

# Texts that look like suggestions but need no test, and why.
NO_TEST = {
    "SENTINEL FAILOVER name COORDINATED": "advice for Valkey's sentinels",
    "CLUSTER REPLICAS": "the successor of a command, in the command table",
    "tanist serve": "the status page names the command that serves it",
    "tanist set-aside --help": "it only prints the help, and the check of names finds the subcommand",
}


def check_is_run(suggestion):
    """Fails unless a test runs a command that the source code suggests."""
    commands = [command for case in CASES if isinstance(case, Remedy) for command in case.commands]
    if suggestion in NO_TEST or any(is_instance(command, suggestion) for command in commands):
        return
    for beginning, test, text in ELSEWHERE:
        if suggestion.startswith(beginning):
            if text not in (ROOT / test).read_text():
                raise Mistake(f"{test} no longer runs `{beginning}`")
            return
    raise Mistake(f"no test runs the suggested command `{suggestion}`. Add it to tests/manual/messages.py")
