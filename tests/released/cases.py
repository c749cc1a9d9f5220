"""Runs the cases of a test, and continues after a failure."""

import sys
import time
import traceback


def run_cases(cases):
    """Calls each function in a dictionary of names and functions. Ends the program, with status 1 if one has failed."""
    failed = 0
    for name, case in cases.items():
        start, result = time.monotonic(), "ok"
        try:
            case()
        except Exception:
            traceback.print_exc()
            failed, result = failed + 1, "FAILED"
        print(f"{name}: {result}, {time.monotonic() - start:.0f} s", flush=True)
    print(f"{len(cases) - failed} passed, {failed} failed")
    sys.exit(1 if failed else 0)
