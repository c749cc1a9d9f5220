"""Runs the commands and the code that the manual shows and that the program prints. Fails for any that no test runs.

CONTRIBUTING.md explains how to write a page for these tests.
"""

import contextlib
import os
import re
import sys

import pytest

from tests.lab import ROOT, TARGET, pages
from tests.lab.cache import cached
from tests.lab.pages import Mistake
from tests.lab.processes import run

from . import examples, messages, sources
from .names import CALLS, Names
from .sandbox import Sandbox

MANUAL = pages.manual()
# Files whose sentences name commands, besides the pages of the manual.
OTHER_TEXTS = ["ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "docs/reference/command-line.md"]


def install_client():
    """Installs redis-py, in the version that the tests of client libraries use. Returns its directory."""
    [requirement] = re.findall(r"^redis==.*", (ROOT / "tests/compat/clients/requirements.txt").read_text(), re.MULTILINE)

    def fill(directory):
        run(sys.executable, "-m", "pip", "install", "--quiet", "--target", directory, requirement)

    return cached("redis-py", [requirement, sys.implementation.cache_tag], fill)


def find_programs(tanist):
    """Returns the paths of `tanist` and of the tools for developers, whose options the manual also names."""
    programs = {"tanist": tanist}
    for name in CALLS.keys() - programs.keys():
        built = [path for profile in ("debug", "release") if (path := TARGET / profile / name).exists()]
        assert built, f"{name} is missing; build it with `cargo build --workspace`"
        programs[name] = max(built, key=os.path.getmtime)
    return programs


def is_run_here(block):
    # `test_each_block_has_a_test` reports the mistakes.
    with contextlib.suppress(Mistake):
        return examples.exemption(block) is None


def check_all(function, cases):
    """Calls the function with the argument of each position, and fails with all mistakes."""
    mistakes = []
    for position, argument in cases:
        try:
            function(argument)
        except Mistake as mistake:
            mistakes.append(f"{position}: {mistake}")
    if mistakes:
        pytest.fail("\n".join(mistakes), pytrace=False)


SESSIONS = [session for page in MANUAL for session in examples.sessions(filter(is_run_here, page.blocks))]
in_sandbox = pytest.mark.needs("root", "redis-cli", "redis-server", "openssl", download=install_client)


@pytest.fixture
def sandbox(tanist):
    return Sandbox(tanist, install_client())


@pytest.mark.shared_network
def test_each_block_has_a_test():
    check_all(examples.exemption, ((block, block) for page in MANUAL for block in page.blocks))


@pytest.mark.shared_network
def test_each_suggested_command_has_a_test():
    check_all(messages.check_is_run, sources.suggestions())


@in_sandbox
def test_named_commands_and_options_exist(tanist, sandbox):
    texts = MANUAL + [pages.parse(name, (ROOT / name).read_text()) for name in OTHER_TEXTS]
    spans = [(f"{page.name}:{number}", span) for page in texts for number, line in page.prose.items() for span in re.findall(r"`([^`]+)`", line)]
    skipped = [(block, block.text) for page in MANUAL for block in page.blocks if "skip" in block.notes]
    check_all(Names(find_programs(tanist), sandbox).check, [*spans, *skipped, *sources.suggestions()])


@in_sandbox
@pytest.mark.parametrize("blocks", SESSIONS, ids=lambda blocks: str(blocks[0]))
def test_example(sandbox, options, blocks):
    session = examples.Session(sandbox, shorten=not options.thorough)
    for block in blocks:
        check_all(session.run, [(block, block)])


@in_sandbox
@pytest.mark.parametrize("case", messages.CASES, ids=str)
def test_message(sandbox, case):
    case.run(sandbox)
