"""Turns the events of an application into counts, and the counts into a table."""

import collections
import dataclasses
import itertools
import json
import math

from tests.lab.writes import lost

# An application works if so many calls have succeeded, and their numbers have reached its consumer.
MIN_CALLS = 5
# Error replies, and the exceptions of redis-py whose text omits the reply's first word.
REFUSALS = {"NOQUORUM": "NOQUORUM", "READONLY": "ReadOnlyError", "NOSCRIPT": "NoScriptError"}
LEGEND = """\
A cell has the longest stall of caller or consumer in seconds, as a range over the repetitions, and then sums:
E exceptions, T applied or run twice, M accepted jobs or messages that did not arrive, L lost pushes, S skipped by scans.
out: calls still failed or hung at the end. deaf: calls succeeded, but the consumer received nothing. dead: a process ended."""


@dataclasses.dataclass
class Outcome:
    application: str
    path: str
    fault: str
    # "recovered", "out", "deaf" or "dead"
    state: str
    # The number of exceptions with each text.
    exceptions: dict
    refusals: list
    # The number of elements that each complete scan has skipped.
    skipped: dict
    stall_seconds: float | None = None
    duplicates: int = 0
    missing: int = 0
    lost: int = 0


class Observer:
    """Follows one application. `lists` are the keys that it pushes to, and `processes` maps log files to processes."""

    def __init__(self, name, path, lists, file, processes):
        self.name, self.path, self.lists, self.processes = name, path, lists, processes
        file.touch()
        self.file, self.position = file, 0
        self.events = collections.defaultdict(list)

    def read(self):
        """Reads the new events. Returns their number."""
        with self.file.open("rb") as file:
            file.seek(self.position)
            lines = [line for line in file.read().splitlines(keepends=True) if line.endswith(b"\n")]
        for line in lines:
            self.position += len(line)
            time, kind, value = json.loads(line)
            self.events[kind].append((time, value))
        return len(lines)

    def values(self, kind, since=-math.inf):
        return [value for time, value in self.events[kind] if time > since]

    def log(self):
        return "".join(log.read_text(errors="replace") for log in self.processes)

    def state(self, since=-math.inf):
        """Returns the state, according to the calls that have ended after this time."""
        self.read()
        accepted = set(self.values("accepted", since))
        if any(process.poll() is not None for process in self.processes.values()):
            return "dead"
        if len(accepted) < MIN_CALLS:
            return "out"
        return "recovered" if self.lists or len(accepted.intersection(self.values("received"))) >= MIN_CALLS else "deaf"

    def outcome(self, fault, writable_at):
        """Returns the outcome so far, without the counts that `conclude` adds."""
        state, exceptions = self.state(writable_at), dict(collections.Counter(self.values("error")))
        # Workers catch their exceptions, and log them.
        text = "\n".join([*exceptions, self.log()])
        refusals = [word for word, exception in REFUSALS.items() if word in text or exception in text]
        return Outcome(self.name, self.path, fault, state, exceptions, refusals, dict(self.values("skipped")))

    def conclude(self, outcome, fault_at, stop_at, primary):
        """Adds the stall to an outcome, and compares the accepted calls with their effects."""
        accepted = set(self.values("accepted"))
        effects = [list(map(int, primary.call("LRANGE", key, 0, -1))) for key in self.lists] or [self.values("received")]
        absent = len({number for numbers in effects for number in lost(accepted, numbers)})
        outcome.duplicates = max(len(numbers) - len(set(numbers)) for numbers in effects)
        if self.lists:
            outcome.lost = absent
        if outcome.state == "recovered":
            outcome.missing = 0 if self.lists else absent
            kinds = ["accepted"] if self.lists else ["accepted", "received"]
            outcome.stall_seconds = round(max(self.longest_gap(kind, fault_at, stop_at) for kind in kinds), 2)

    def longest_gap(self, kind, start, end):
        times = sorted(time for time, _ in self.events[kind] if start < time < end)
        return max(later - earlier for earlier, later in itertools.pairwise([start, *times, end]))


def cell(outcomes):
    words = []
    if stalls := [one.stall_seconds for one in outcomes if one.state == "recovered"]:
        words.append("-".join(dict.fromkeys(f"{stall:.1f}" for stall in (min(stalls), max(stalls)))))
    for state, count in collections.Counter(one.state for one in outcomes if one.state != "recovered").items():
        words.append(state if count == len(outcomes) else f"{state} {count}/{len(outcomes)}")
    counts = [(sum(one.exceptions.values()), one.duplicates, one.missing, one.lost, sum(one.skipped.values())) for one in outcomes]
    words += [f"{letter}{total}" for letter, total in zip("ETMLS", map(sum, zip(*counts))) if total]
    return " ".join([*words, *sorted({word for one in outcomes for word in one.refusals})])


def table(outcomes):
    applications, paths, faults = (list(dict.fromkeys(getattr(one, name) for one in outcomes)) for name in ("application", "path", "fault"))
    rows = [["application", "path", *faults]]
    for names in itertools.product(applications, paths):
        if own := [one for one in outcomes if (one.application, one.path) == names]:
            rows.append([*names, *(cell([one for one in own if one.fault == fault]) for fault in faults)])
    widths = [max(map(len, column)) for column in zip(*rows)]
    return "\n".join(" | ".join(map(str.ljust, row, widths)).rstrip() for row in rows)
