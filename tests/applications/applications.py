"""Lists the applications, installs their libraries, and starts their programs.

An application makes one numbered call at a time, and never repeats one itself. Its program gets these variables:

    CONNECT   the code that connects
    PREFIX    the beginning of its keys, which the name of the application follows
    PAUSE     the seconds between two calls
    SIGNALS   a directory. The file `burst` suspends the pauses, `writable` appears after the failover, `stop` ends the calls
    EVENTS    a directory with a file for each application. A line is [monotonic time, kind, value] in JSON

The kinds of events are `accepted` and `received` with a number, `error` with a text, and `skipped` at the end of a scan.
"""

import dataclasses
import functools
import os

from tests.lab import ROOT
from tests.lab.cache import node_packages, virtual_environment
from tests.lab.pages import Sections

from .deployments import CLIENT_HOST, GROUP_PATHS, PROXIED_CLUSTER_PATHS, TAG
from .outcomes import Observer

PATHS = (*GROUP_PATHS, "cluster", *PROXIED_CLUSTER_PATHS)
PROGRAMS = ROOT / "tests/applications/programs"
PAGE = "start/connect.md"


@dataclasses.dataclass
class Application:
    name: str
    # Also the heading of its settings in `PAGE`.
    library: str
    # The suffixes of the lists that each call pushes its number to. Without lists, a consumer receives the number.
    lists: tuple = ("",)
    paths: tuple = PATHS


APPLICATIONS = [
    Application("bare", "socket", paths=("proxy", "proxy-shards")),
    Application("redis-py", "redis-py"),
    Application("redis-py-url", "redis-py", paths=("proxy", "proxy-shards")),
    Application("redis-py-transaction", "redis-py", lists=("", ":copy")),
    Application("redis-py-lock", "redis-py"),
    Application("redis-py-evalsha", "redis-py"),
    Application("redis-py-scan", "redis-py"),
    Application("redis-py-stream", "redis-py", lists=()),
    Application("redis-py-pubsub", "redis-py", lists=()),
    Application("ioredis", "ioredis"),
    Application("ioredis-blpop", "ioredis", lists=()),
    Application("ioredis-pubsub", "ioredis", lists=()),
    Application("bullmq", "BullMQ", lists=()),
    Application("django", "Django", lists=(), paths=("proxy-shards",)),
    Application("celery", "Celery", lists=(), paths=GROUP_PATHS),
    Application("sidekiq", "Sidekiq", lists=(), paths=GROUP_PATHS),
]

# The addresses in the code that connects, here and in the manual.
HOSTS = ["10.0.0.1", "10.0.0.2", "10.0.0.3"]
NODE_SENTINELS = f"{{ name: 'mymaster', sentinels: {HOSTS}.map((host) => ({{ host, port: 26379 }})) }}"
NODE_CLUSTER = f"new (require('ioredis').Cluster)({HOSTS}.map((host) => ({{ host, port: 6379 }})))"
CELERY_SENTINELS = ";".join(f"sentinel://{host}:26379" for host in HOSTS)
# Celery and Sidekiq have fixed keys, so each path has a database of its own.
DEFAULTS = {
    "socket": {"proxy": "import socket; connection = socket.create_connection(('127.0.0.1', 6380))"},
    "redis-py": {
        "sentinel": f"import redis; client = redis.Sentinel([(host, 26379) for host in {HOSTS}]).master_for('mymaster')",
        "proxy": "import redis; client = redis.Redis('127.0.0.1', 6380)",
        "cluster": "from redis.cluster import ClusterNode, RedisCluster\n"
        f"client = RedisCluster(startup_nodes=[ClusterNode(host, 6379) for host in {HOSTS}])",
    },
    "ioredis": {
        "sentinel": f"const client = new (require('ioredis'))({NODE_SENTINELS});",
        "proxy": "const client = new (require('ioredis'))(6380, '127.0.0.1');",
        "cluster": f"const client = {NODE_CLUSTER};",
    },
    "BullMQ": {
        "sentinel": f"const connection = {NODE_SENTINELS};",
        "proxy": "const connection = { host: '127.0.0.1', port: 6380 };",
        "cluster": f"const connection = {NODE_CLUSTER};",
    },
    "Django": {
        "proxy": "from django.core.cache.backends.redis import RedisCache; cache = RedisCache('redis://127.0.0.1:6380', {})",
    },
    "Celery": {
        "sentinel": f"import celery; app = celery.Celery(broker='{CELERY_SENTINELS}')\n"
        "app.conf.broker_transport_options = {'master_name': 'mymaster'}",
        "proxy": "import celery; app = celery.Celery(broker='redis://127.0.0.1:6380/1')",
    },
    "Sidekiq": {
        "sentinel": f"Sidekiq.redis = {{ url: 'redis://mymaster', sentinels: {HOSTS}.map {{ {{ host: _1, port: 26379 }} }} }}",
        "proxy": "Sidekiq.redis = { url: 'redis://127.0.0.1:6380/1' }",
    },
}


def connecting_code(library, path, hosts, is_tuned):
    """Returns the code for these hosts. In the manual, a library's first block is for groups, and its second for clusters."""
    if path == "proxy-sentinel":
        code = connecting_code(library, "sentinel", [CLIENT_HOST] * len(hosts), is_tuned=False)
        return code.replace(":26379", ":26379/2").replace("redis://mymaster", "redis://mymaster/2")
    if path == "proxy-shards":
        return DEFAULTS[library]["proxy"]
    if path == "proxy-cluster":
        return connecting_code(library, "cluster", [CLIENT_HOST] * len(hosts), is_tuned=False).replace("6379", "6380")
    code = DEFAULTS[library][path]
    if is_tuned and path != "proxy":
        code = [block.text for block in Sections(PAGE).unused if block.heading == library][path == "cluster"]
    for shown, host in zip(HOSTS, hosts):
        code = code.replace(shown, host)
    return code


@functools.cache
def install():
    """Installs the pinned libraries. Returns the paths of Python and of Node's packages."""
    return virtual_environment(PROGRAMS / "requirements.txt") / "bin/python", node_packages(PROGRAMS) / "node_modules"


def commands(library, names):
    """Returns the commands that run these applications of one library, by the role of the process."""
    python, _ = install()
    match library:
        case "socket":
            return {"all": [python, PROGRAMS / "bare.py"]}
        case "redis-py":
            return {"all": [python, PROGRAMS / "redis_py.py", *names]}
        case "ioredis" | "BullMQ":
            return {"all": ["node", PROGRAMS / "node.cjs", *names]}
        case "Django":
            return {"all": [python, PROGRAMS / "django_cache.py"]}
        case "Celery":
            worker = [python, "-m", "celery", "--app", "celery_jobs", "worker", "--concurrency", 2]
            return {"caller": [python, PROGRAMS / "celery_jobs.py"], "worker": worker}
        case "Sidekiq":
            script = PROGRAMS / "sidekiq_jobs.rb"
            return {"caller": ["ruby", script], "worker": ["sidekiq", "--require", script]}


def start(site, path, hosts, names, is_tuned):
    """Starts the applications on one path; only the named ones, if there are `names`. Yields an observer for each."""
    events, prefix = site.directory / f"{path}-events", f"{TAG}:{path}:"
    events.mkdir()
    selected = [one for one in APPLICATIONS if path in one.paths and (one.name in names or not names)]
    for library in dict.fromkeys(one.library for one in selected):
        own = [one for one in selected if one.library == library]
        environment = {
            "PATH": os.environ["PATH"],
            "PYTHONPATH": PROGRAMS,
            "NODE_PATH": install()[1],
            "CONNECT": connecting_code(library, path, hosts, is_tuned),
            "PREFIX": prefix,
            "PAUSE": "0.2",
            "SIGNALS": site.directory,
            "EVENTS": events,
        }
        processes = {}
        for role, command in commands(library, [one.name for one in own]).items():
            directory = site.directory / f"{path}-{library.lower()}-{role}"
            processes[directory / "log"] = site.start(directory, command, env=environment)
        for one in own:
            yield Observer(one.name, path, [prefix + one.name + suffix for suffix in one.lists], events / one.name, processes)
