"""Decides how each code block of the manual is tested, and runs it."""

import ast
import functools
import re

from tests.lab import ROOT
from tests.lab.pages import Block, Mistake, manual

from .sandbox import retry

# Languages that the test can run. A block in any other one needs a `then` that checks the file $BLOCK.
LANGUAGES = ("sh", "console", "python", "conf")
# The beginning of a line that is a command, and so not output.
COMMAND = re.compile(r"^(\$|tanist(-server|-sentinel)?|redis-cli|cargo|systemctl|docker|helm|kubectl|apt|openssl) ", re.MULTILINE)
# A number, a duration or an absolute path, which differ from run to run.
VALUE = re.compile(r"(?<!\S)/\S+|\d+(?:\.\d+)?(?: m?s\b)?")
# Commands that a reader would simply repeat if their output was not yet as shown.
REPEATABLE = ("redis-cli ", "tanist status")
BLOCK_FILE = "/run/scratch/block"


def exemption(block):
    """Returns why this test does not run the block, or None if it does."""
    if "by" in block.notes:
        require_run_by(block, block.notes["by"])
        return f"run by {block.notes['by']}"
    if "skip" in block.notes:
        return f"skipped: {block.notes['skip']}"
    if block.language == "text":
        if command := COMMAND.search(block.text):
            raise Mistake(f"a `text` block is for output, but a line of this one begins with `{command[0]}`")
        return None if block.notes else "output"
    if block.language not in LANGUAGES and "then" not in block.notes:
        raise Mistake(f"no test runs this block. Give it one of the languages {LANGUAGES}, or `text` if it is output")
    return None


def require_run_by(block, test):
    """Checks that the test asks for this section of this page, or for one with the same block, which a page may repeat."""
    path = ROOT / test
    if path.suffix != ".py" or not path.is_file():
        raise Mistake(f"there is no test {test}")
    copies = [other for page in manual() for other in page.blocks if (other.text, other.notes) == (block.text, block.notes)]
    if not any(is_named(copy, strings(path)) for copy in copies):
        raise Mistake(f"{test} does not run the section '{block.heading}' of this page")


def is_named(block: Block, texts: set[object]) -> bool:
    """Returns whether the constants of a test have the page and the heading, as `Sections` needs them."""
    return block.heading in texts and block.page.removeprefix("docs/") in texts


@functools.cache
def strings(path):
    """Returns the constants of a Python file, and those of the files beside it that it imports."""
    result = set()
    for node in ast.walk(ast.parse(path.read_text())):
        if isinstance(node, ast.Constant):
            result.add(node.value)
        elif isinstance(node, ast.ImportFrom) and node.level == 1:
            names = [node.module] if node.module else [alias.name for alias in node.names]
            result.update(*(strings(path.with_name(f"{name}.py")) for name in names))
    return result


def sessions(blocks):
    """Groups the blocks of a page into lists that each run in one sandbox."""
    result, current = [], None
    for block in blocks:
        if block.language == "conf":
            result.append([block])
        elif current is None or "given" in block.notes:
            result.append(current := [block])
        else:
            current.append(block)
    return result


def shape(line):
    return " ".join(VALUE.sub("0", line).split())


def compare(shown, output):
    """Checks that each shown line is in the output, apart from numbers, paths and spaces. Returns the real values."""
    values, rest = {}, output.splitlines()
    for line in shown:
        found = next((real for real in rest if shape(real) == shape(line)), None)
        if found is None:
            raise Mistake(f"the page shows the line\n{line}\n--- but the output is:\n{output}")
        rest.remove(found)
        values.update(zip(VALUE.findall(line), VALUE.findall(found), strict=True))
    return values


class Session:
    """Runs blocks one after another in a sandbox."""

    def __init__(self, sandbox, shorten):
        self.sandbox, self.shorten = sandbox, shorten
        self.values = {}

    def run(self, block):
        self.sandbox.write(BLOCK_FILE, block.text)
        self.sandbox.run(f"export BLOCK={BLOCK_FILE}\n{block.notes.get('given', '')}")
        if block.language == "sh":
            self.command(block, block.text, [])
        elif block.language == "console":
            for command, shown in block.dialogue():
                self.command(block, command, shown)
        elif block.language == "python":
            self.sandbox.run('python3 "$BLOCK"')
        elif block.language == "conf":
            words = {line.split()[0] for line in block.text.splitlines() if line.strip()}
            kind = "topology" if "node" in words else "sentinel" if "sentinel" in words else "node"
            self.sandbox.run(f'cp "$BLOCK" {kind}.conf\nload_{kind} "$PWD/{kind}.conf"')
        if "then" in block.notes:
            output = self.sandbox.run(block.notes["then"])
            if block.language == "text":
                compare([line for line in block.text.splitlines() if line.strip()], output)

    def command(self, block, script, shown):
        if self.shorten and "shorten" in block.notes:
            script = f"{script.rstrip()} {block.notes['shorten']}"
        if script.startswith("kill "):
            # The process id is one from earlier output.
            script = re.sub(r"(?<= )\d+", lambda pid: self.values.get(pid[0], pid[0]), script)
        if block.notes.get("output") == "varies":
            shown = []
        shows_reply = shown and script.startswith("redis-cli ")

        def attempt():
            process = self.sandbox.start(f"REPLY_FORMAT=--no-raw {script}" if shows_reply else script)
            if "until" in block.notes:
                try:
                    self.sandbox.run(f"OUTPUT={process.file.name}\n{block.notes['until']}")
                except Mistake as mistake:
                    raise process.mistake(f"{mistake}\n--- while this ran") from None
                output = process.interrupt()
            else:
                output = process.wait(check=block.notes.get("output") != "error")
            self.values.update(compare(shown, output))

        retry(attempt) if shown and script.startswith(REPEATABLE) else attempt()
