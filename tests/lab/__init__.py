"""Code that all tests share.

`site` builds groups and clusters from the processes of `members`, `faults` breaks them, and `writes` checks that no
acknowledged write is lost. `resp` is the connection to a server, and `namespaces` separates a test from the machine.
"""

import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
TARGET = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
