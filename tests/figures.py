"""Formats the results of the measuring tools as Markdown, which `cargo xtask figures` inserts into the manual unchanged.

So a tool prints nothing else to its standard output.
"""

import statistics
from collections.abc import Iterable, Sequence


def cell(values: Sequence[float], unit: str, digits: int = 0) -> str:
    """Returns the median with its unit, and the range if the values differ visibly."""
    median, low, high = (f"{value:z,.{digits}f}" for value in (statistics.median(values), min(values), max(values)))
    return f"{median} {unit}" if low == high else f"{median} {unit} ({low} to {high})"


def print_table(titles: Sequence[str], rows: Iterable[Sequence[str]]) -> None:
    """Prints each row as soon as it is measured."""
    print(f"| {' | '.join(titles)} |\n{'|---' * len(titles)}|", flush=True)
    for row in rows:
        print(f"| {' | '.join(row)} |", flush=True)
