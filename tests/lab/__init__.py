"""Code that all Python tests share. Each directory of scripts has a link to this package, so a script needs no setup.

`resp` is the client, `processes` starts servers, `group` and `cluster` build on them, `prometheus` observes a group, and
`watch` checks for lost writes.
"""

import os
import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
TARGET = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
