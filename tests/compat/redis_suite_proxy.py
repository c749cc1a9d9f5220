"""The option --proxy of redis_suite.py: runs units through `tanist proxy`, and checks that their clients had sessions.

redis_suite_proxy.tcl starts the proxies and counts the sessions after each test.
"""

import pathlib

HERE = pathlib.Path(__file__).resolve().parent
DISABLED = HERE / "redis_suite_proxy_disabled.txt"
HOOKS = HERE / "redis_suite_proxy.tcl"
# In addition to those of the data types.
OTHER_UNITS = [
    "unit/multi",
    "unit/scripting",
    "unit/functions",
    "unit/pubsub",
    "unit/pubsubshard",
    "unit/tracking",
]
# Minimum percentage of a unit's passed tests at whose end the node had sessions, and of those of all units at whose end
# each connection had one. The other tests use a replica, or a command that ends a session.
MIN_PERCENT_OF_UNIT = 50
MIN_PERCENT_OF_ALL = 90


def units(available):
    return [
        unit
        for unit in available
        if unit.startswith("unit/type/") or unit in OTHER_UNITS
    ]


def prepare(folder, unit, program):
    """Makes the unit in the suite's directory `folder` start a proxy for each server."""
    (folder / "src/tanist").symlink_to(program)
    path = folder / "tests" / f"{unit}.tcl"
    path.write_bytes(
        f"uplevel #0 {{source {{{HOOKS}}}}}; ".encode() + path.read_bytes()
    )


def read_counts(folder):
    """Returns the node's number of sessions and the proxy's number of connections after each passed test."""
    path = folder / "sessions"
    return (
        [tuple(map(int, line.split()[:2])) for line in path.read_bytes().splitlines()]
        if path.exists()
        else []
    )


def summary(results, whole):
    """Prints how many tests had sessions. Returns whether these are enough."""
    rows = [
        (
            r.unit,
            len(r.passed),
            sum(sessions > 0 for sessions, _ in r.sessions),
            sum(0 < clients <= sessions for sessions, clients in r.sessions),
        )
        for r in results
    ]
    problems = [
        f"{unit} had too few sessions"
        for unit, passed, some, _ in rows
        if 100 * some < MIN_PERCENT_OF_UNIT * passed
    ]
    _, passed, _, complete = total = ("all", *map(sum, list(zip(*rows))[1:]))
    if whole and 100 * complete < MIN_PERCENT_OF_ALL * passed:
        problems.append(
            f"less than {MIN_PERCENT_OF_ALL} % of the tests had a session on each connection"
        )
    print()
    for row in [
        ("unit", "passed", "with sessions", "on each connection"),
        *rows,
        total,
    ]:
        print("{:44}{:>8}{:>15}{:>20}".format(*row))
    for problem in problems:
        print(problem)
    return not problems
