"""Helm and the Python packages that the tests of the chart need."""

import os
import pathlib
import shutil
import subprocess
import sys

from lab import ROOT, TARGET

CHART = ROOT / "deploy/helm/tanist"
VENV = TARGET / "chart-venv"
HELM = os.environ.get("HELM", "helm")
REQUIREMENTS = pathlib.Path(__file__).with_name("requirements.txt")


def require_tools():
    """Runs this program again with the packages that it needs. Returns there. Skips the test if Helm is missing."""
    if not shutil.which(HELM):
        sys.exit(print(f"skipped: the program '{HELM}' is missing. Install Helm, or set HELM to its path"))
    if pathlib.Path(sys.prefix) == VENV:
        return
    stamp = VENV / "installed"
    if not stamp.exists() or stamp.read_text() != REQUIREMENTS.read_text():
        subprocess.run([sys.executable, "-m", "venv", "--clear", VENV], check=True)
        subprocess.run([VENV / "bin/pip", "install", "--quiet", "-r", REQUIREMENTS], check=True)
        stamp.write_text(REQUIREMENTS.read_text())
    os.execv(VENV / "bin/python", [VENV / "bin/python", *sys.argv])
