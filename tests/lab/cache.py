"""Downloads and builds that later runs use again. They are outside the clone, and can be deleted between runs."""

import fcntl
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

USER_CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
CACHE = pathlib.Path(os.environ.get("TANIST_CACHE") or USER_CACHE / "tanist").resolve()


def cached(name, inputs, fill):
    """Returns a directory that `fill(directory)` has filled, now or in an earlier run with the same list of inputs.

    Other processes wait while it is filled, and an interrupted attempt is repeated. Callers must not change it.
    """
    directory = CACHE / f"{name}-{hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]}"
    complete = directory / ".complete"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{directory}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists():
            shutil.rmtree(directory, ignore_errors=True)
            directory.mkdir()
            fill(directory)
            complete.touch()
    return directory


def virtual_environment(requirements):
    """Returns the directory of a virtual environment with the Python packages that this file lists."""

    def install(directory):
        subprocess.run([sys.executable, "-m", "venv", directory], check=True)
        subprocess.run([directory / "bin/pip", "install", "--quiet", "-r", requirements], check=True)

    return cached("venv", [requirements.read_text(), sys.base_prefix, sys.version], install)


def from_copies(name, base, patterns, *command):
    """Returns a directory with copies of the matching files in `base`, in which the command has run."""
    files = sorted(file for pattern in patterns for file in base.glob(pattern))

    def fill(directory):
        for file in files:
            copy = directory / file.relative_to(base)
            copy.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(file, copy)
        subprocess.run(command, cwd=directory, check=True)

    return cached(name, [command, [(file.name, file.read_text()) for file in files]], fill)


def node_packages(base):
    """Returns a directory with the packages that `base` pins for Node, and with its scripts, beside which Node needs them."""
    return from_copies("npm", base, ["package*.json", "*.js"], "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund")
