#!/usr/bin/env python3
"""Runs the commands and the code that the manual shows and that the program prints. Fails for any that no test runs.

Usage: run.py PROGRAM [WORD]...    # PROGRAM is `tanist`; with words, only the pages and messages that contain one

Needs root, redis-cli, redis-server, openssl and pip. CONTRIBUTING.md explains how to write a page for this test.
"""

import argparse
import concurrent.futures
import os
import pathlib
import re
import subprocess
import sys
import time

import examples
import messages
import pages
import sandbox
import sources
from lab import ROOT, TARGET
from lab.cache import cached
from lab.processes import skip
from names import CALLS, Names
from pages import Mistake

# Most sandboxes wait for timeouts, so more of them run than there are cores.
JOBS = 8
# Files whose sentences name commands, besides the pages of the manual.
OTHER_TEXTS = ["ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "docs/reference/command-line.md"]


def install_client():
    """Installs redis-py, in the version that the tests of client libraries use. Returns its directory."""
    [requirement] = re.findall(r"^redis==.*", (ROOT / "tests/compat/clients/requirements.txt").read_text(), re.MULTILINE)

    def fill(directory):
        install = [sys.executable, "-m", "pip", "install", "--quiet", "--target", directory, requirement]
        subprocess.run(install, check=True, env={**os.environ, "PIP_ROOT_USER_ACTION": "ignore"})

    return cached("redis-py", [requirement, sys.implementation.cache_tag], fill)


def find_programs(tanist):
    """Returns the paths of `tanist` and of the tools for developers, whose options the manual also names."""
    programs = {"tanist": tanist}
    for name in CALLS.keys() - programs.keys():
        built = [path for profile in ("debug", "release") if (path := TARGET / profile / name).exists()]
        if not built:
            sys.exit(f"{name} is missing; build it with `cargo build --workspace`")
        programs[name] = max(built, key=os.path.getmtime)
    return programs


class Run:
    def __init__(self, options):
        self.options = options
        self.python_path = install_client()
        self.passed = self.failed = 0

    def sandbox(self):
        return sandbox.Sandbox(self.options.program.resolve(), self.python_path)

    def is_selected(self, what):
        return not self.options.words or any(word in str(what) for word in self.options.words)

    def fail(self, where, mistake):
        self.failed += 1
        print(f"FAILED {where}: {mistake}\n", flush=True)

    def check(self, where, function, argument):
        try:
            if self.is_selected(where):
                function(argument)
        except Mistake as mistake:
            self.fail(where, mistake)

    def check_names(self, manual):
        with self.sandbox() as box:
            names = Names(find_programs(self.options.program.resolve()), box)
        for page in manual + [pages.parse(name, (ROOT / name).read_text()) for name in OTHER_TEXTS]:
            for number, line in page.prose.items():
                for span in re.findall(r"`([^`]+)`", line):
                    self.check(f"{page.name}:{number}", names.check, span)
        for block in (block for page in manual for block in page.blocks if "skip" in block.notes):
            self.check(block, names.check, block.text)
        for position, command in sources.suggestions():
            self.check(position, names.check, command)
            self.check(position, messages.check_is_run, command)

    def blocks_to_run(self, page):
        for block in page.blocks:
            try:
                if (reason := examples.exemption(block)) is None:
                    yield block
                elif self.options.verbose:
                    print(f"{block}: {reason}")
            except Mistake as mistake:
                self.fail(block, mistake)

    def run_case(self, case):
        """Runs a list of blocks, or a message, in a new sandbox. Returns the failed part and its mistake, or None."""
        start, part = time.monotonic(), case
        try:
            with self.sandbox() as box:
                if isinstance(case, list):
                    session = examples.Session(box, shorten=not self.options.full)
                    for part in case:
                        session.run(part)
                else:
                    case.run(box)
        except Mistake as mistake:
            return part, mistake
        if self.options.verbose:
            name = ", ".join(map(str, case)) if isinstance(case, list) else case
            print(f"{name}: passed in {time.monotonic() - start:.1f} s", flush=True)
        return None

    def run(self):
        manual = pages.manual()
        self.check_names(manual)
        selected = [page for page in manual if self.is_selected(page.name)]
        cases = [session for page in selected for session in examples.sessions(self.blocks_to_run(page))]
        # Drills take longest, so they start early.
        cases.sort(key=lambda session: not any(re.search("drill|durability", block.text) for block in session))
        printed = [case for case in messages.CASES if self.is_selected(case)]
        cases = printed[:1] + cases + printed[1:]
        with concurrent.futures.ThreadPoolExecutor(self.options.jobs) as pool:
            for done in concurrent.futures.as_completed([pool.submit(self.run_case, case) for case in cases]):
                if failure := done.result():
                    self.fail(*failure)
                else:
                    self.passed += 1


def main():
    parser = argparse.ArgumentParser(usage=__doc__)
    parser.add_argument("program", type=pathlib.Path)
    parser.add_argument("words", nargs="*")
    parser.add_argument("--full", action="store_true", help="ignore the comments `shorten`")
    parser.add_argument("--jobs", type=int, default=JOBS, help="number of sandboxes that run side by side")
    parser.add_argument("--verbose", action="store_true", help="print how each block is tested")
    options = parser.parse_intermixed_args()
    if not sandbox.is_available():
        skip("needs root and namespaces")
    run = Run(options)
    try:
        run.run()
    except Mistake as mistake:
        sys.exit(str(mistake))
    print(f"{run.passed} passed, {run.failed} failed")
    sys.exit(bool(run.failed))


main()
