"""Builds the container image without a container engine, as an archive that `ctr image import` and `docker load` read.

The commands of deploy/docker/Dockerfile run in a minimal Debian system (see hosts.py) in place of the base image. Only the
instructions that this file uses are supported.
"""

import hashlib
import json
import re
import tarfile

from tests.lab import ROOT
from tests.lab.processes import run

from .hosts import overlay

DOCKERFILE = ROOT / "deploy/docker/Dockerfile"


def build(archive, directory, name):
    """Builds the image with the release archive of `cargo xtask package`. Returns the path of its archive."""
    config, layer = {}, directory / "layer.tar"
    root = overlay(directory, "build")
    text = re.sub(r"^#.*\n", "", DOCKERFILE.read_text(), flags=re.MULTILINE).replace("\\\n", "")
    for line in filter(None, text.splitlines()):
        word, _, rest = line.partition(" ")
        value = json.loads(rest) if rest.startswith("[") else rest.strip()
        if word == "FROM":
            # The second stage is the image, which starts empty.
            assert value.endswith(" AS files") or value == "scratch", line
        elif word == "ADD":
            pattern, target = value.split()
            assert archive.match(pattern), f"{archive} is not {pattern}"
            (root / target[1:]).mkdir()
            run("tar", "-xzf", archive, "-C", root / target[1:])
        elif word == "RUN":
            # The packages are in the minimal system. Without a network, apt-get only warns.
            run("chroot", root, "sh", "-c", value)
        elif word == "COPY":
            assert value == "--from=files /image /", line
            run("tar", "--numeric-owner", "-C", root / "image", "-cf", layer, ".")
        elif word == "ENV":
            config.setdefault("Env", []).append(value)
        elif word in ("VOLUME", "EXPOSE"):
            ports = {f"{port}/tcp": {} for port in value.split()}
            config.update({"ExposedPorts": ports} if word == "EXPOSE" else {"Volumes": {value: {}}})
        elif word == "HEALTHCHECK":
            times = {name.title(): int(seconds) * 10**9 for name, seconds in re.findall(r"--(interval|timeout)=(\d+)s", value)}
            config["Healthcheck"] = {"Test": ["CMD", *json.loads(value.partition("CMD ")[2])], **times}
        else:
            key = {"USER": "User", "WORKDIR": "WorkingDir", "ENTRYPOINT": "Entrypoint", "CMD": "Cmd"}[word]
            config[key] = value
    run("umount", root)
    return pack(layer, config, directory, name)


def pack(layer, config, directory, name):
    """Writes an archive with one layer in the format of `docker save`."""
    layers = [f"sha256:{hashlib.sha256(layer.read_bytes()).hexdigest()}"]
    image = {"architecture": "amd64", "os": "linux", "config": config, "rootfs": {"type": "layers", "diff_ids": layers}}
    (directory / "config.json").write_text(json.dumps(image))
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": [layer.name]}]
    (directory / "manifest.json").write_text(json.dumps(manifest))
    path = directory / f"{re.sub('[^a-z0-9]', '-', name)}.tar"
    with tarfile.open(path, "w") as file:
        for member in ("manifest.json", "config.json", layer.name):
            file.add(directory / member, member)
    return path


def pause(directory):
    """Builds the image of the container that keeps the namespaces of a pod."""
    work = directory / "pause"
    work.mkdir()
    source = "#include <unistd.h>\nint main(void) { for (;;) pause(); }\n"
    run("cc", "-static", "-x", "c", "-o", work / "pause", "-", input=source)
    run("tar", "-C", work, "-cf", work / "layer.tar", "pause")
    return pack(work / "layer.tar", {"Entrypoint": ["/pause"]}, work, "docker.io/library/pause:latest")
