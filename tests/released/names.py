"""Lists the names on which other programs depend: options, JSON fields, INFO fields, directives, commands and metrics."""

import functools
import re

from tests.lab.processes import TIMEOUT, run, wait
from tests.lab.resp import Link, info_fields
from tests.lab.site import Site

from .contents import call
from .local import running

PORTS, SENTINEL_PORTS = range(16420, 16423), range(26420, 26423)
# These subcommands take directives instead of options, or have no help of their own.
WITHOUT_OPTIONS = ("server", "sentinel", "container", "help")
# The keys of these JSON objects are data, and these INFO fields depend on the load or the host.
DATA_OBJECTS = ("errors", "directives", "active")
VARYING_FIELDS = re.compile(r"cmdstat|errorstat|latency_percentiles|db\d|slave\d|io_thread")


@functools.cache
def public_names(program):
    """Returns the set of names. Each begins with its kind, as in `flag up --detach`."""
    with Site(program, lines=(), has_metrics=True) as site:
        node = site.node()
        # A thread measures it, so a node that has just started may not report it yet.
        wait("the free space of the disk", lambda: "tanist_disk_free_bytes" in node.metrics())
        return {
            *options(program),
            *json_paths(site.report("drill", "crash", "--rate", 200), "json drill"),
            *json_paths(site.report("design", "--data", "1gb", "--max-loss", 0), "json design"),
            *group_names(site),
            *(f"metric {name}" for name in re.findall(r"^# TYPE (\S+)", node.metrics(), re.M)),
        }


def documented(names, manual):
    """Returns the names whose last part occurs in this text. Only those must stay."""
    words = set(re.findall(r"[\w-]+", manual.lower()))
    return {name for name in names if re.findall(r"[\w-]+", name)[-1].lower() in words}


def options(program, *command):
    """Yields the options of a command and of all its subcommands."""
    text = run(program, *command, "--help")
    for option in re.findall(r"^\s+(?:-\w, )?(--[\w-]+)", text, re.M):
        yield " ".join(["flag", *command, option])
    listing = text.partition("Commands:\n")[2].partition("\n\n")[0]
    for subcommand in re.findall(r"^  ([\w-]+)", listing, re.M):
        if subcommand not in WITHOUT_OPTIONS:
            yield from options(program, *command, subcommand)


def json_paths(item, path):
    if isinstance(item, dict):
        for key, inner in item.items():
            yield f"{path}.{key}"
            if key not in DATA_OBJECTS:
                yield from json_paths(inner, f"{path}.{key}")
    elif isinstance(item, list):
        for inner in item:
            yield from json_paths(inner, f"{path}[]")


def group_names(site):
    settings = ["--quorum-commit", "--port", PORTS[0], "--sentinel-port", SENTINEL_PORTS[0]]
    with running(site, "group", [*PORTS, *SENTINEL_PORTS], *settings) as directory:
        names = list(json_paths(site.report("status", "--dir", directory, "--wait", TIMEOUT), "json status"))
        node, sentinel = Link(PORTS[0]), Link(SENTINEL_PORTS[0])
        for kind, link in [("node", node), ("sentinel", sentinel)]:
            fields = info_fields(call(link, "INFO", "everything"))
            names += [f"{kind} info {field}" for field in fields if not VARYING_FIELDS.match(field)]
        names += [f"directive {name}" for name in call(node, "CONFIG", "GET", "*")[::2]]
        names += [f"command {name}" for name in call(node, "COMMAND", "LIST")]
    return names
