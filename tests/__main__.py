"""Runs the tools that are no tests: python3 -m tests TOOL ARGUMENT..."""

import argparse
import inspect
import pathlib

import pytest

from tests.applications.measure import measure_resumption
from tests.applications.measure_libraries import measure_libraries
from tests.applications.measure_stalls import measure_stalls
from tests.backups.costs import measure_archives
from tests.backups.measure import measure_backups
from tests.compat.record import record_trace
from tests.compat.refusals import record_refusals
from tests.manual.picture import draw_picture
from tests.released.record import record_release

MEASUREMENTS = (draw_picture, measure_archives, measure_backups, measure_libraries, measure_resumption, measure_stalls)

parser = argparse.ArgumentParser(prog="python3 -m tests")
tools = parser.add_subparsers(required=True)
for function in (*MEASUREMENTS, record_refusals, record_release, record_trace):
    text = inspect.getdoc(function)
    tool = tools.add_parser(function.__name__.replace("_", "-"), help=text.splitlines()[0], description=text)
    tool.set_defaults(function=function)
    # A parameter with a default is an option.
    for name, parameter in inspect.signature(function).parameters.items():
        convert = (lambda path: pathlib.Path(path).absolute()) if parameter.annotation is pathlib.Path else parameter.annotation
        tool.add_argument(name if parameter.default is parameter.empty else f"--{name}", type=convert, default=parameter.default)
arguments = vars(parser.parse_args())
try:
    arguments.pop("function")(**arguments)
except pytest.skip.Exception as reason:
    raise SystemExit(reason.msg) from None
