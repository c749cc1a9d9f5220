"""The loops of the Python applications. `applications.py` describes their environment and their events."""

import itertools
import json
import os
import pathlib
import time

SIGNALS, PAUSE = pathlib.Path(os.environ["SIGNALS"]), float(os.environ["PAUSE"])


def connect(variable):
    """Runs the code that connects. Returns one of its variables."""
    variables = {}
    exec(os.environ["CONNECT"], variables)
    return variables[variable]


def is_signalled(name):
    return (SIGNALS / name).exists()


def report(name, kind, value):
    with open(f"{os.environ['EVENTS']}/{name}", "a") as file:
        file.write(json.dumps([time.monotonic(), kind, value]) + "\n")


def report_error(name, error):
    report(name, "error", f"{type(error).__name__}: {error}")
    time.sleep(PAUSE)


def call_repeatedly(name, call, pause=time.sleep):
    for number in itertools.count():
        if is_signalled("stop"):
            return
        try:
            call(number)
        except Exception as error:
            report_error(name, error)
        else:
            report(name, "accepted", number)
            pause(0 if is_signalled("burst") else PAUSE)


def consume(name, receive):
    """Reports the numbers of the iterable that `receive` returns, again and again."""
    while True:
        try:
            for number in receive():
                report(name, "received", int(number))
        except Exception as error:
            report_error(name, error)
