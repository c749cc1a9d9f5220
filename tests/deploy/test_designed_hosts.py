"""Follows the README of `tanist design --out` on Debian systems, and has the doctor check the requirements there."""

import re
import shutil

import pytest

from tests.lab.processes import run

from .hosts import MARKS, boot

pytestmark = MARKS
# The requirements, the choices, and whether `tanist join` forms the deployment.
CASES = {
    "store": ("--max-loss 0 --max-downtime 5s --survive host,power", "", True),
    "cache": ("--use cache --max-downtime 500ms --survive zone", "", True),
    "cluster": ("--use cache --survive process", "--host-cores 1 --choose shards=3", True),
    "shared-cluster": ("--max-loss 0 --survive zone,power", "--choose shards=3", False),
    "shared-group": ("--max-loss 0 --max-downtime 1s --survive process", "", False),
}


@pytest.mark.parametrize(("requirements", "choices", "joins"), CASES.values(), ids=list(CASES))
def test_readme_meets_the_requirements(site, package, requirements, choices, joins):
    program, out = site.program, site.directory / "design"
    options = f"--data 50mb --hosts 10.0.0.1,10.0.0.2,10.0.0.3 {requirements} {choices}".split()
    run(program, "design", *options, "--out", out)
    install, form, _ = re.findall(r"```sh\n(.*?)```", (out / "README.md").read_text(), re.DOTALL)
    assert form.startswith("tanist join") == joins, form
    password = re.search(r"requirepass (\w+)", (out / "topology.conf").read_text())[1]
    login = f"export {'TANIST_PASSWORD' if joins else 'REDISCLI_AUTH'}={password}\n"
    hosts = boot(site, len(list(out.glob("hosts/*"))))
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
    run("sh", "-c", script, program)
