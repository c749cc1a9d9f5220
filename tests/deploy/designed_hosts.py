#!/usr/bin/env python3
"""Follows the README of `tanist design --out` on Debian systems, and has the doctor check the requirements there.

Usage: designed_hosts.py PACKAGE PROGRAM [CASE...]    # PROGRAM is the `tanist` that designs

See hosts.py for what the test needs.
"""

import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

from hosts import Hosts, isolate

# The requirements, the choices, and whether `tanist join` forms the deployment.
CASES = {
    "store": ("--max-loss 0 --max-downtime 5s --survive host,power", "", True),
    "cache": ("--use cache --max-downtime 500ms --survive zone", "", True),
    "cluster": ("--use cache --survive process", "--host-cores 1 --choose shards=3", True),
    "shared-cluster": ("--max-loss 0 --survive zone,power", "--choose shards=3", False),
    "shared-group": ("--max-loss 0 --max-downtime 1s --survive process", "", False),
}


def follow_readme(package, program, out, requirements, choices, joins):
    options = f"--data 50mb --hosts 10.0.0.1,10.0.0.2,10.0.0.3 {requirements} {choices}".split()
    subprocess.run([program, "design", *options, "--out", out], check=True, stdout=subprocess.DEVNULL)
    install, form, _ = re.findall(r"```sh\n(.*?)```", (out / "README.md").read_text(), re.DOTALL)
    assert form.startswith("tanist join") == joins, form
    password = re.search(r"requirepass (\w+)", (out / "topology.conf").read_text())[1]
    login = f"export {'TANIST_PASSWORD' if joins else 'REDISCLI_AUTH'}={password}\n"
    with Hosts(len(list(out.glob("hosts/*")))) as hosts:
        for host in hosts:
            shutil.copytree(out / "hosts" / host.address, host.root / "root", dirs_exist_ok=True)
            host.copy(package)
            host.run(install)
        for host in hosts if joins else hosts[:1]:
            host.run(login + form)
        assert "only for a new host" in hosts[0].run("exec 2>&1\n" + install, status=1)
        # The hosts have overlays for disks, which the doctor would report from there.
        doctor = f"REDISCLI_AUTH={password} \"$0\" doctor --node 10.0.0.1 {requirements}"
        script = f"for _ in $(seq 15); do {doctor} >/dev/null && exit; sleep 1; done; {doctor}"
        subprocess.run(["sh", "-c", script, program], check=True)


def main():
    isolate()
    package, program, *chosen = sys.argv[1:]
    for name in chosen or CASES:
        with tempfile.TemporaryDirectory() as out:
            follow_readme(package, program, pathlib.Path(out), *CASES[name])
        print(f"{name}: ok", flush=True)


main()
