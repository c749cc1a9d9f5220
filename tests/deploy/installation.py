"""A group on the hosts of a test, and the shell in which its operator runs the commands of the manual."""

import dataclasses
import os

from tests.lab.pages import Sections
from tests.lab.processes import TIMEOUT, poll, run
from tests.lab.site import PASSWORD, healthy
from tests.lab.writes import writing

FILES = ("node.crt", "node.key", "ca.crt")


@dataclasses.dataclass
class Kind:
    """How a group differs from that of the manual's examples."""

    quorum: bool = False
    tls: bool = False
    named: bool = False


def commands(block):
    """Returns the commands of a block that also shows their output."""
    return "".join(line[2:] + "\n" for line in block.splitlines() if line.startswith("$ "))


class Installation:
    """`all` are the hosts of the test, and `hosts` those that are members."""

    def __init__(self, hosts, kind, package, directory):
        self.all, self.hosts, self.kind, self.directory = hosts, hosts[:3], kind, directory
        self.program = directory / "new/usr/bin/tanist"
        self.name = "shop[eu]-1" if kind.named else "mymaster"
        self.password = PASSWORD
        self.page, self.tutorial = Sections("operate/maintenance.md"), Sections("start/three-hosts.md")
        [self.profile] = self.page.blocks("Maintenance of a running group", 1)
        [self.tls_profile] = self.page.blocks("Groups with TLS", 1)
        [self.tls_setup] = self.tutorial.blocks("With TLS", 1)
        self.uses_tls = False
        new_key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        self.openssl(f"req -x509 {new_key} -subj /CN=authority -keyout ca.key -out ca.crt")
        self.openssl(f"req {new_key} -subj /CN=node -keyout node.key -out node.csr")
        self.issue(days=30)
        for host in hosts:
            host.copy(package)
            # An error reply must fail the test.
            host.append("usr/sbin/redis-cli", '#!/bin/sh\nexec /usr/bin/redis-cli -e "$@"\n')
            (host.root / "usr/sbin/redis-cli").chmod(0o755)
        if kind.tls:
            self.use_tls()

    def openssl(self, words):
        run("openssl", *words.split(), cwd=self.directory)

    def issue(self, days):
        """Puts a new certificate into the home directory of each host."""
        (self.directory / "extensions").write_text("subjectAltName=DNS:node.example\n")
        self.openssl(f"x509 -req -in node.csr -CA ca.crt -CAkey ca.key -days {days} -extfile extensions -out node.crt")
        for host in self.all:
            for file in FILES:
                host.copy(self.directory / file)

    def use_tls(self):
        """Makes the operator and the clients of the test use TLS."""
        self.uses_tls = True
        for variable, file in zip(("CERT", "KEY", "CA"), FILES):
            os.environ[f"TANIST_TLS_{variable}_FILE"] = str(self.directory / file)

    def run(self, host, block, status=0):
        """Runs commands of the manual with the changes that it asks for in this kind of group. Returns their output."""
        profile = self.profile.replace(PASSWORD, self.password) + self.tls_profile * self.uses_tls
        lines = block.replace("mymaster", f"'{self.name}'").splitlines(keepends=True)
        if self.uses_tls and "tanist join" in block:
            lines = [line + self.tls_setup * line.startswith("apt install") for line in lines]
        return host.run("exec 2>&1\n" + profile + "".join(lines), status)

    def each(self, block):
        for host in self.hosts:
            self.run(host, block)

    def status(self, host=None):
        """Waits until the group is healthy and has exactly its hosts as members."""
        expected = sorted(host.address for host in self.hosts)

        def read():
            return healthy(self.program, "--sentinel", f"{(host or self.hosts[0]).address}:26379", self.password)[0]

        def hosts_of(members):
            return sorted(member["address"].split(":")[0] for member in members)

        def complete_state():
            state = read()
            # Of four hosts, one is a spare.
            members = hosts_of(state["quorum"]["members"]) if state["quorum"] else expected
            has_members = members == expected or len(expected) == 4 and len(members) == 3 and set(members) < set(expected)
            return hosts_of(state["nodes"]) == hosts_of(state["sentinels"]) == expected and has_members and state

        assert (state := poll(complete_state, TIMEOUT, 0.2)), read()
        assert state["name"] == self.name
        return state

    def primary(self):
        """Returns the host of the primary, and the others."""
        address = self.status()["primary"].split(":")[0]
        return next(h for h in self.hosts if h.address == address), [h for h in self.hosts if h.address != address]

    def writing(self, what, host=None):
        return writing(what, (host or self.hosts[0]).address, password=self.password)

    def wait(self, host, condition):
        """Waits until a command succeeds."""
        self.run(host, f"for _ in $(seq 600); do if {condition}; then exit 0; fi; sleep 0.1; done; exit 1")
