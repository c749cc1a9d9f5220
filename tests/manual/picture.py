"""Draws the README's picture of a failover from real runs. docs/internals/applications.md describes the method."""

import dataclasses
import html
import itertools
import math
import os
import pathlib
import signal
import sys
import time

from tests.lab.namespaces import isolate
from tests.lab.processes import run
from tests.lab.site import Site

FAULTS = {"The primary crashes": signal.SIGKILL, "The primary falls silent, as when its host is lost": signal.SIGSTOP}
RUNS = 5
# All times are in milliseconds.
SILENT_AFTER, INTERVAL, BEFORE, AFTER = 300, 10, 200, 600
WIDTH, MARGIN, ROW_HEIGHT = 720, 30, 92
STYLE = """
svg{--page:#fff;--ink:#1f2328;--dim:#59636e;--green:#1a7f37;--amber:#9a6700;--red:#cf222e}
@media(prefers-color-scheme:dark){svg{--page:#0d1117;--ink:#e6edf3;--dim:#9ea7b3;--green:#3fb950;--amber:#d29922;--red:#ff7b72}}
svg{color:var(--ink)}text{font:13px sans-serif}text,rect{fill:currentColor}.page{color:var(--page)}
.bold{font-weight:600}.mid{text-anchor:middle}.small{font-size:11px}
.dim{color:var(--dim)}.green{color:var(--green)}.amber{color:var(--amber)}.red{color:var(--red)}
"""


@dataclasses.dataclass
class Trace:
    # The time of each reply, counted from the fault.
    replies: list[float]

    def gap(self) -> tuple[float, float]:
        """Returns the times of the replies around the longest pause that ends after the fault."""
        pairs = [pair for pair in itertools.pairwise(self.replies) if pair[1] > 0]
        return max(pairs, key=lambda pair: pair[1] - pair[0])

    def pause(self) -> float:
        start, end = self.gap()
        return end - start


def measure(program: pathlib.Path, fault: signal.Signals) -> Trace:
    """Sends the signal to the primary of a new group while a client counts. Fails on an error, a loss or a duplicate."""
    with Site(program, timeouts=Site.timeouts | {"silent-after-milliseconds": SILENT_AFTER}) as site:
        nodes, sentinels = site.group("appendonly yes", quorum_commit=True)
        site.tanist("status", "--sentinel", sentinels[0], "--wait", 60)
        link = site.proxy(sentinels).connect(30)
        replies: list[float] = []

        def count(duration: int) -> None:
            for _ in range(duration // INTERVAL):
                reply = link.ask("INCR", "counter")
                replies.append(time.monotonic())
                assert reply == b":%d" % len(replies), f"write {len(replies)} got the reply {reply}"
                time.sleep(INTERVAL / 1000)

        with link.sock:
            count(10 * BEFORE)
            assert nodes[0].is_primary(), "the primary has changed before the fault"
            fault_at = time.monotonic()
            nodes[0].process.send_signal(fault)
            count(2 * AFTER)
        return Trace([(reply - fault_at) * 1000 for reply in replies])


def text(x: float, y: float, words: str, style: str = "") -> str:
    return f'<text x="{x:.1f}" y="{y}" class="{style}">{html.escape(words)}</text>'


def box(x: float, y: float, width: float, height: float, style: str) -> str:
    return f'<rect x="{x:.1f}" y="{y}" width="{width:.1f}" height="{height}" class="{style}"/>'


def draw(results: dict[str, list[Trace]], sources: list[str]) -> str:
    """Returns the picture. The traces of each fault are sorted by their pauses."""
    last = max(AFTER, *(100 * math.ceil(traces[RUNS // 2].gap()[1] / 100 + 1) for traces in results.values()))

    def x(at: float) -> float:
        return MARGIN + (at + BEFORE) / (last + BEFORE) * (WIDTH - 2 * MARGIN)

    parts, y = [text(MARGIN, 28, "One connection through the proxy. Each green line is an acknowledged write.", "dim")], 58
    for name, traces in results.items():
        median = traces[RUNS // 2]
        start, end = median.gap()
        parts.append(text(MARGIN, y, name, "bold"))
        parts += [box(x(at) - 1, y + 14, 2, 28, "green") for at in median.replies if -BEFORE <= at <= last]
        parts += [box(x(start) + 1, y + 26, x(end) - x(start) - 2, 4, "amber"), box(x(0) - 1, y + 8, 2, 40, "red")]
        spread = f"{traces[0].pause():.0f} to {traces[-1].pause():.0f} ms in {RUNS} runs"
        parts.append(text(x(0), y + 64, f"{median.pause():.0f} ms between two replies ({spread})", "amber"))
        y += ROW_HEIGHT
    parts.append(box(MARGIN, y - 12, WIDTH - 2 * MARGIN, 1, "dim"))
    for at in range(-BEFORE, last + 1, 100):
        label, colour = (f"{at} ms", "dim") if at else ("fault", "red")
        parts += [box(x(at), y - 12, 1, 5, "dim"), text(x(at), y + 7, label, f"{colour} mid small")]
    parts.append(text(MARGIN, y + 36, "No error, no reconnection, and no write lost or repeated.", "bold"))
    parts += [text(MARGIN, y + 56 + 15 * index, line, "dim small") for index, line in enumerate(sources)]
    head = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" viewBox="0 0 {WIDTH} {y + 86}" role="img">',
        "<title>A failover as an application sees it</title>",
        f"<style>{STYLE}</style>",
        '<rect width="100%" height="100%" rx="8" class="page"/>',
    ]
    return "\n".join([*head, *parts, "</svg>\n"])


def draw_picture(program: pathlib.Path) -> None:
    """Prints the README's picture of a failover as SVG. The program is target/PROFILE/tanist, and the machine should be idle."""
    isolate()
    results = {}
    for name, fault in FAULTS.items():
        results[name] = sorted((measure(program, fault) for _ in range(RUNS)), key=Trace.pause)
        print(f"{name}: {[round(trace.pause()) for trace in results[name]]} ms", file=sys.stderr)
    settings = f"Three nodes, quorum commit, silent-after-milliseconds {SILENT_AFTER}, a write every {INTERVAL} ms"
    version = run(program, "--version").strip()
    profile = program.resolve().parent.name
    machine = f"{version}, {profile} build, on one machine with {os.cpu_count()} cores and a load of {os.getloadavg()[0]:.1f}"
    print(draw(results, [settings, machine]), end="", flush=True)
