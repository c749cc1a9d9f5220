"""Checks the health of a group, and that it loses no write while a test changes it. `program` is `tanist`."""

import contextlib
import json
import os
import signal
import subprocess
import time


def status(program, sentinel, password):
    """Waits until the group is healthy, and returns its state."""
    return groups(program, "--sentinel", sentinel, password)[0]


def shards(program, node, password):
    """Waits until the cluster is healthy, and returns the state of each shard."""
    return groups(program, "--cluster", node, password)


def groups(program, option, address, password):
    command = [program, "status", "--json", "--wait", "60", option, address]
    environment = {**os.environ, "REDISCLI_AUTH": password}
    result = subprocess.run(command, env=environment, text=True, stdout=subprocess.PIPE)
    assert result.returncode == 0, result.stdout
    return json.loads(result.stdout)["groups"]


@contextlib.contextmanager
def writing(program, sentinel, password, what):
    """Lets clients write during the block, and checks what they noticed."""
    command = [program, "watch", "--json", "--rate", "250", "--sentinel", sentinel]
    environment = {**os.environ, "REDISCLI_AUTH": password}
    watch = subprocess.Popen(command, env=environment, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    first = watch.stderr.readline()
    assert first.startswith("writing to"), first
    start = time.monotonic()
    try:
        yield
    finally:
        watch.send_signal(signal.SIGINT)
        output, errors = watch.communicate()
    assert output, errors
    report = json.loads(output)
    changes = len(report["primaries"]) - 1
    print(
        f"{what}: {time.monotonic() - start:.0f} s, {report['acknowledged']} writes, {report['lost']} lost, "
        f"longest gap {report['gap_ms']:.1f} ms, {changes} changes of the primary",
        flush=True,
    )
    assert watch.returncode == 0, output
