"""The options and fixtures of all tests.

Each test runs in a process with namespaces of its own, unless it has the mark `shared_network`. A test is skipped only if it
cannot run on this machine. The exit status is then 77, as in Automake, and the reason is the last line of the output.
"""

import collections
import contextlib
import importlib
import os
import pathlib
import pickle
import shutil
import tempfile

import pytest
from _pytest.runner import runtestprotocol

from tests.lab import TARGET, namespaces
from tests.lab.browser import Browser
from tests.lab.site import Site

SKIPPED = 77
# Options with a path, their defaults and their help. Each has a fixture of its name. `.ci/install` prints the variables.
PATHS = {
    "tanist": (TARGET / "debug/tanist", "the program under test"),
    "previous": (None, "the `tanist` of the previous release"),
    "packages": (TARGET / "dist", "the directory with the results of `cargo xtask package`"),
    "peer": (shutil.which("redis-server"), "the Redis or Valkey server of tests that accept both, by default redis-server"),
    "redis-8": (os.environ.get("REDIS_8"), "the server of Redis 8.8, with its stock files in ../etc"),
    "valkey": (os.environ.get("VALKEY"), "the server of Valkey 9.1"),
    "seaweedfs": (os.environ.get("SEAWEEDFS"), "the program `weed`"),
}


def pytest_addoption(parser):
    def absolute(path):
        return pathlib.Path(path).absolute()

    add = parser.getgroup("tanist").addoption
    for name, (default, text) in PATHS.items():
        add(f"--{name}", type=absolute, default=default, metavar="PATH", help=text)
    add("--seed", type=int, default=1, help="the first seed of random tests")
    add("--runs", type=int, default=1, help="the number of seeds with which each random test runs")
    add("--count", type=int, help="the number of commands, steps, restores, faults or keys, instead of the test's own")
    add("--seconds", type=float, help="the duration of a load, instead of the test's own")
    add("--only", action="append", default=[], help="only this test of another project's suite, or this application")
    add("--thorough", action="store_true", help="use the real times and sizes, which CI shortens or does not check")
    add("--keep", type=absolute, metavar="DIRECTORY", help="copy the files of each test, with its logs and screenshots")


def pytest_generate_tests(metafunc):
    if "seed" in metafunc.fixturenames:
        options = metafunc.config.option
        metafunc.parametrize("seed", range(options.seed, options.seed + options.runs), ids="seed{}".format)


def path_fixture(name):
    @pytest.fixture(name=name.replace("-", "_"))
    def path(pytestconfig):
        value = pytestconfig.getoption(f"--{name}") or pytest.skip(f"needs the option --{name}")
        assert value.exists(), f"--{name}: {value} does not exist"
        return value

    return path


globals().update({f"fixture of {name}": path_fixture(name) for name in PATHS})


@pytest.fixture
def options(pytestconfig):
    return pytestconfig.option


@pytest.fixture
def package(packages):
    """The Debian package."""
    [path] = packages.glob("tanist_*.deb")
    return path


@pytest.fixture
def release_archive(packages):
    [path] = packages.glob("tanist-*.tar.gz")
    return path


@pytest.fixture
def site(request, options):
    """Starts the servers of the test, and ends them afterwards."""
    marks = reversed(list(request.node.iter_markers("site")))
    settings = {name: value for mark in marks for name, value in mark.kwargs.items()}
    with settings.pop("kind", Site)(options.tanist, **settings) as site:
        yield site
        if options.keep:
            # Servers that still run can delete a file.
            with contextlib.suppress(shutil.Error):
                shutil.copytree(site.directory, options.keep / request.node.name, ignore=special_files, dirs_exist_ok=True)


def special_files(directory, names):
    """Returns the entries that --keep leaves out: links, sockets, devices, and the mounted systems of hosts and containers."""
    paths = [pathlib.Path(directory, name) for name in names]
    return [path.name for path in paths if path.is_symlink() or path.is_mount() or not (path.is_file() or path.is_dir())]


@pytest.fixture
def browser(site):
    """A tab of Chromium, in which no script may fail."""
    with contextlib.closing(Browser(site.directory)) as browser:
        yield browser
        assert not browser.errors


@pytest.fixture
def summarize(request, record_property):
    """Records a result for the function `summary(results, options)` of the test's module, which runs after all tests and
    returns their common problems."""
    return lambda result: record_property("summary", (request.module.__name__, result))


def pytest_runtest_protocol(item):
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    for report in runtestprotocol(item, log=False) if item.get_closest_marker("shared_network") else run_in_child(item):
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    return True


def run_in_child(item):
    """Runs a test in a new process, which can enter namespaces and change its environment. Returns the reports."""
    config = item.config
    with tempfile.TemporaryFile() as file:
        if not (child := namespaces.fork()):
            try:
                reports = runtestprotocol(item, log=False)
                pickle.dump([config.hook.pytest_report_to_serializable(config=config, report=one) for one in reports], file)
                file.flush()
            except KeyboardInterrupt:
                item.ihook.pytest_runtest_teardown(item=item, nextitem=None)
            finally:
                os._exit(0)
        try:
            _, status = os.waitpid(child, 0)
        except KeyboardInterrupt:
            os.waitpid(child, 0)
            raise
        file.seek(0)
        if data := file.read():
            return [config.hook.pytest_report_from_serializable(config=config, data=one) for one in pickle.loads(data)]
    problem = f"the process of the test has ended with the status {os.waitstatus_to_exitcode(status)}, and without a result"
    return [pytest.TestReport(item.nodeid, item.location, {}, "failed", problem, "call")]


def pytest_runtest_setup(item):
    def is_available(name):
        return os.geteuid() == 0 if name == "root" else shutil.which(name) or name.startswith("/") and os.path.exists(name)

    marks = list(item.iter_markers("needs"))
    if missing := [name for mark in marks for name in mark.args if not is_available(name)]:
        pytest.skip(f"needs {', '.join(missing)}")
    for download in filter(None, (mark.kwargs.get("download") for mark in marks)):
        download()
    if not item.get_closest_marker("shared_network"):
        namespaces.isolate()


@pytest.hookimpl(wrapper=True, trylast=True)
def pytest_runtest_call(item):
    yield
    if "site" in item.funcargs:
        item.funcargs["site"].verify()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item, call):
    report = yield
    if report.failed and call.when == "call" and "site" in item.funcargs:
        report.sections.append(("Ends of the logs", item.funcargs["site"].log_tails()))
    return report


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_sessionfinish(session):
    """Prints the summaries and the reason of a skip after the report of pytest, and sets the exit status."""
    yield
    if hasattr(session.config, "workerinput"):
        return
    stats, results = session.config.pluginmanager.get_plugin("terminalreporter").stats, collections.defaultdict(list)
    for report in stats.get("passed", []) + stats.get("failed", []):
        for _, (module, result) in report.user_properties:
            results[module].append(result)
    for module, own in results.items():
        for problem in importlib.import_module(module).summary(own, session.config.option):
            print(f"FAILED {problem}")
            session.exitstatus = pytest.ExitCode.TESTS_FAILED
    if session.exitstatus == pytest.ExitCode.OK and stats.get("skipped"):
        print("; ".join(dict.fromkeys(" ".join(one.longrepr[2].removeprefix("Skipped:").split()) for one in stats["skipped"])))
        session.exitstatus = SKIPPED
