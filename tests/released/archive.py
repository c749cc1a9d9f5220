"""The directory `data`, which has the files that each release has stored. They never change once they are recorded.

A release has up to four parts: `group` and `cluster` are directories of `tanist up`, `archive` is a backup of the group by
`tanist backup`, and `names.txt` lists the names that its manual shows. `SHA256SUMS` lists all files, because a node that lacks one could
copy its data from another node unnoticed.

These releases are named after their commits:

    70330c4    a group of three with snapshots
    3cfcae8    a group of three with append-only files and quorum commit, after a failover
    d5c4a2f    a group of two with witnesses and replicated users, and a resharded cluster
    e783a17    version 0.2.0: a group of three with an id, its archive across a failover, and a cluster
    eb7fbd5    an archive of format 2 across a failover, with merged segments
    8e44392    version 0.3.0: a group of three with documents and replicated settings, its archive, and a cluster
"""

import hashlib
import pathlib
import shutil

DATA = pathlib.Path(__file__).resolve().parent / "data"
CHECKSUMS = DATA / "SHA256SUMS"
# Replaces the absolute path of a group or a cluster in its configuration files.
PLACEHOLDER = b"@DIR@"


def checksums():
    """Returns the checksum of each file of the releases, by its path in `data`."""
    files = (file for file in DATA.glob("*/**/*") if file.is_file())
    return {str(file.relative_to(DATA)): hashlib.sha256(file.read_bytes()).hexdigest() for file in files}


def require_intact():
    """Fails unless the files are exactly those that were recorded."""
    lines = CHECKSUMS.read_text().splitlines() if CHECKSUMS.exists() else []
    listed, found = {name: checksum for checksum, name in map(str.split, lines)}, checksums()
    assert listed, f"{CHECKSUMS} is missing or empty; restore it from Git"
    faults = [f"{name} is missing" for name in listed if name not in found]
    faults += [f"{name} is not in {CHECKSUMS.name}" for name in found if name not in listed]
    faults += [f"{name} has changed" for name in found if name in listed and found[name] != listed[name]]
    assert not faults, "\n".join([*faults, f"the released data is damaged; restore {DATA} from Git"])


def unpack(part, directory):
    """Copies a recorded group, cluster or archive to a new directory, where it can be used."""
    shutil.copytree(part, directory, copy_function=shutil.copyfile)
    replace_in_configuration(directory, PLACEHOLDER, bytes(directory))


def add(release, directory):
    """Adds the parts in `directory` as a new release."""
    patterns = shutil.ignore_patterns("log", "*.log", "*lock", "*.pid", "process.json")

    def transient(parent, names):
        # The directory `log` of an archive has its writes.
        return [name for name in patterns(parent, names) if not pathlib.Path(parent, name).is_dir()]

    shutil.copytree(directory, DATA / release, ignore=transient, copy_function=shutil.copyfile)
    # A temporary directory is private, and the copy has its mode.
    shutil.copymode(DATA, DATA / release)
    for part in filter(pathlib.Path.is_dir, directory.iterdir()):
        replace_in_configuration(DATA / release / part.name, bytes(part.resolve()), PLACEHOLDER)
    CHECKSUMS.write_text("".join(f"{checksum}  {name}\n" for name, checksum in sorted(checksums().items())))


def replace_in_configuration(directory, old, new):
    for file in [*directory.glob("cluster.json"), *directory.glob("*/*.conf")]:
        file.write_bytes(file.read_bytes().replace(old, new))
