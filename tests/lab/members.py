"""The processes of a group or a cluster. `Site` creates them."""

import pathlib
import re
import shlex
import shutil
import tempfile
import urllib.request

from .processes import TIMEOUT, wait
from .resp import Link, info_fields, readable


class Member:
    """A process with an address and a directory, such as a proxy or a backup."""

    def __init__(self, site, command, host="127.0.0.1", port=None, metrics_port=None):
        self.site, self.command, self.host, self.port, self.metrics_port = site, command, host, port, metrics_port
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix=f"{host}-{port or metrics_port}-", dir=site.directory))
        self.password = site.password
        site.members.append(self)

    def __repr__(self):
        return f"{self.host}:{self.port or self.metrics_port}"

    @property
    def address(self):
        return self.host, self.port

    def start(self):
        self.process = self.site.start(self.directory, self.command)

    def is_running(self):
        return self.process.poll() is None

    def stop(self):
        """Sends SIGTERM. Returns the exit status."""
        self.process.terminate()
        return self.process.wait(TIMEOUT)

    def kill(self):
        self.process.kill()
        self.process.wait()

    def log(self):
        return (self.directory / "log").read_text(errors="replace")

    def connect(self, timeout=20):
        link = Link(self.port, timeout, host=self.host)
        if self.password:
            link.ask("AUTH", self.password)
        return link

    def metrics(self):
        """Returns the text of the metrics; empty if the connection fails."""
        try:
            with urllib.request.urlopen(f"http://{self.host}:{self.metrics_port}/metrics", timeout=60) as reply:
                return reply.read().decode()
        except OSError:
            return ""

    def metric(self, name):
        """Returns the value of a metric without labels, or `None`."""
        found = re.search(rf"^{name} (.*)$", self.metrics(), re.MULTILINE)
        return found and float(found[1])


class Server(Member):
    """A node or a sentinel of Tanist, Redis or Valkey. `command` gets the file `config` with these lines."""

    def __init__(self, site, command, lines, host, port, metrics_port=None):
        super().__init__(site, command, host, port, metrics_port)
        self.lines, self.config = lines, self.directory / "member.conf"
        self.data = self.directory / "data" if "dir data" in lines else self.directory
        self.data.mkdir(exist_ok=True)
        self.configure()

    def configure(self, *lines):
        """Generates the configuration file again, with these further lines. A sentinel thereby loses its state."""
        own = [f"port {self.port}", f"bind {self.host}"]
        own += [f"bind-source-addr {self.host}"] * self.site.has_hosts
        own += [f"metrics-port {self.metrics_port}"] * bool(self.metrics_port)
        self.config.write_text("")
        self.append(*own, *self.lines, *lines)

    def append(self, *lines):
        with self.config.open("a") as file:
            file.writelines(f"{line}\n" for line in lines)

    def start(self, *prefix, may_fail=False):
        """Starts the server after the words of `prefix`, and waits until it has loaded its files, or has failed."""
        self.process = self.site.start(self.directory, [*prefix, *self.command, self.config])

        def has_loaded():
            # A node that serves no data may refuse `PING`.
            reply = self.call("INFO")
            return reply and "\nloading:1" not in reply

        wait(f"the start of {self}", lambda: not self.is_running() or has_loaded(), interval=0.025)
        assert may_fail or self.is_running(), f"{self} has ended: {self.log()[-3000:]}"

    def restart(self, *lines, prefix=()):
        """Kills the server, and starts it with further lines in its file."""
        self.kill()
        self.append(*lines)
        self.start(*prefix)

    def shut_down(self, option="NOW"):
        assert self.call("SHUTDOWN", option) == ""
        self.process.wait(TIMEOUT)

    def wipe(self, *lines):
        """Kills the server, and leaves it as a new installation with these further lines."""
        self.kill()
        shutil.rmtree(self.data)
        self.data.mkdir()
        self.configure(*lines)

    def call(self, *words):
        """Sends a command on a new connection. Returns the reply as text; empty if the connection fails."""
        try:
            link = self.connect(TIMEOUT)
            with link.sock:
                return readable(link.call(*words))
        except (ConnectionError, EOFError):
            return ""

    def order(self, *words):
        """Sends a command that must be accepted. A single argument is a line, with quotes as in a shell."""
        reply = self.call(*(words if words[1:] else shlex.split(words[0])))
        assert reply != "" and not str(reply).startswith("-"), f"{self} replies to {words}: {reply}"

    def insist(self, *words):
        """Repeats a command until it is accepted, as the loop of an operator does."""
        wait(f"{words} on {self}", lambda: self.call(*words) == "OK")

    def info(self, *sections):
        return info_fields(self.call("INFO", *sections))

    def field(self, name):
        return self.info().get(name)

    def await_field(self, name, value):
        wait(f"{name}:{value} on {self}", lambda: self.field(name) == str(value))

    @property
    def id(self):
        """The name of a node in its cluster."""
        return self.call("CLUSTER", "MYID")

    def is_primary(self):
        info = self.info("default")
        return info.get("role") == "master" and info.get("tanist_role", "primary") == "primary"

    def named(self):
        """Returns the address to which a sentinel sends clients, or `None`."""
        reply = self.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", self.site.name)
        return (reply[0], int(reply[1])) if isinstance(reply, list) else None

    def rewrite(self):
        """Moves the data into the base of the append-only file."""
        wait(f"a rewrite on {self}", lambda: "started" in self.call("BGREWRITEAOF"))
        self.await_field("aof_rewrite_in_progress", 0)
