"""Helm and the Python packages that the tests of the chart need."""

import os
import pathlib
import shutil
import sys

from lab import ROOT
from lab.cache import virtual_environment
from lab.processes import skip

CHART = ROOT / "deploy/helm/tanist"
HELM = os.environ.get("HELM", "helm")
REQUIREMENTS = pathlib.Path(__file__).with_name("requirements.txt")


def require_tools():
    """Runs this program again with the packages that it needs. Returns there. Skips the test if Helm is missing."""
    if not shutil.which(HELM):
        skip(f"needs the program '{HELM}'. Install Helm, or set HELM to its path")
    venv = virtual_environment(REQUIREMENTS)
    if pathlib.Path(sys.prefix) != venv:
        os.execv(venv / "bin/python", [venv / "bin/python", *sys.argv])
