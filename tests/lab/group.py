"""A group of nodes and sentinels on free ports of this host."""

from .processes import Member, wait


class Backup:
    """`tanist backup --follow` for the group of a member. Its archive is a directory."""

    def __init__(self, machine, program, member):
        self.machine, self.metrics_port = machine, machine.free_port()
        self.directory = machine.directory / f"backup-{self.metrics_port}"
        self.archive = self.directory / "archive"
        options = [f"--url=127.0.0.1:{member.port}", f"--listen=127.0.0.1:{self.metrics_port}"]
        self.command = [program, "backup", "--to", self.archive, "--follow", *options]
        self.start()

    def start(self):
        self.process = self.machine.start(self.directory, self.command)

    def kill(self):
        self.process.kill()
        self.process.wait()


class Group:
    """The members that were started with `program`, which is `tanist`. Each wait may take `timeout` seconds."""

    def __init__(self, machine, program, timeout=90):
        self.machine, self.program, self.timeout = machine, program, timeout
        self.members = []

    def start(self, nodes, sentinels, *lines, quorum_commit=False):
        """Starts so many members, and waits until the sentinels have found them all. Returns the nodes and sentinels."""
        primary = self.node(*lines)
        if quorum_commit:
            primary.call("CONFIG", "SET", "quorum-commit", "yes")
        replicas = [self.node(*lines, primary=primary) for _ in range(nodes - 1)]
        if quorum_commit:
            self.wait("all members", lambda: f"tanist_quorum_members:{nodes}" in primary.call("INFO", "replication"))
        watching = [self.sentinel(primary, sentinels // 2 + 1) for _ in range(sentinels)]
        found = f"slaves={nodes - 1},sentinels={sentinels}"
        self.wait("the sentinels", lambda: all(found in sentinel.call("INFO", "sentinel") for sentinel in watching))
        return [primary, *replicas], watching

    def node(self, *lines, primary=None, environment=None):
        lines += (f"replicaof 127.0.0.1 {primary.port}",) if primary else ()
        node = self.add("server", 'save ""', "repl-diskless-sync-delay 0", "io-threads 1", *lines, environment=environment)
        node.await_start()
        if primary:
            self.wait("a replica in sync", lambda: "master_link_status:up" in node.call("INFO", "replication"))
        return node

    def sentinel(self, primary, quorum=1):
        """All groups have the same name, as the releases of a chart do."""
        monitor = f"sentinel monitor mymaster 127.0.0.1 {primary.port} {quorum}"
        return self.add("sentinel", monitor, "sentinel down-after-milliseconds mymaster 3000")

    def backup(self, member):
        """Starts a backup, which counts as a member, and waits for its first snapshot."""
        backup = Backup(self.machine, self.program, member)
        self.members.append(backup)
        self.wait("the first snapshot", lambda: "added a snapshot" in (backup.directory / "log").read_text())
        return backup

    def add(self, kind, *lines, **options):
        member = Member(self.machine, [self.program, kind], *lines, metrics_port=self.machine.free_port(), **options)
        self.members.append(member)
        return member

    def wait(self, what, condition):
        wait(what, condition, self.timeout, interval=0.5)
