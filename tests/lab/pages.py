"""Finds the code blocks of the manual, and the comments that say how to test them. CONTRIBUTING.md describes both."""

import dataclasses
import re

from . import ROOT

NOTES = ("given", "until", "then", "output", "shorten", "by", "skip")
OUTPUTS = ("varies", "error")
FENCE = re.compile(r"(\s*)(`{3,}|~{3,})\s*(\S*)")
NOTE = re.compile(r"\s*<!--\s*test\b\s*(\w*):?\s*(.*?)\s*-->\s*$")
# The test that generates such a page also checks it.
GENERATED = "<!-- Generated from the program"


class Mistake(AssertionError):
    """Something that the writer of a page or message has to correct."""


@dataclasses.dataclass
class Block:
    page: str
    line: int
    heading: str
    language: str
    notes: dict[str, str]
    text: str = ""

    def __str__(self):
        return f"{self.page}:{self.line}"

    def dialogue(self):
        """Returns each command of a `console` block, with the lines of output that are shown for it."""
        steps = []
        for line in self.text.replace("\\\n", "").splitlines():
            if line.startswith("$ "):
                steps.append((line[2:], []))
            elif not steps:
                raise Mistake("a `console` block must begin with a command after `$ `")
            elif line.strip() not in ("", "..."):
                steps[-1][1].append(line)
        return steps


@dataclasses.dataclass
class Page:
    name: str
    blocks: list[Block]
    # The lines outside of code blocks, by their number.
    prose: dict[int, str]


def parse(name, text):
    page = Page(name, [], {})
    heading, notes, fence = "", {}, None
    for number, line in enumerate(text.splitlines(), 1):
        if fence:
            if line.strip().startswith(fence[2]):
                fence = None
            else:
                page.blocks[-1].text += line.removeprefix(fence[1]) + "\n"
        elif fence := FENCE.match(line):
            page.blocks.append(Block(name, number, heading, fence[3], notes))
            notes = {}
        elif note := NOTE.match(line):
            if note[1] not in NOTES or note[1] in notes or not note[2]:
                raise Mistake(f"{name}:{number}: expected `<!-- test NOTE: VALUE -->`, each NOTE once, out of {NOTES}")
            if note[1] == "output" and note[2] not in OUTPUTS:
                raise Mistake(f"{name}:{number}: `output` must be one of {OUTPUTS}")
            notes[note[1]] = note[2]
        elif notes and line.strip():
            raise Mistake(f"{name}:{number}: a code block must follow the test's comments")
        else:
            page.prose[number] = line
            if line.startswith("#"):
                heading = line.lstrip("# ")
    if fence or notes:
        raise Mistake(f"{name}: the last code block is missing or not closed")
    return page


def manual():
    """Returns README.md and all pages in docs that are not generated."""
    texts = {str(path.relative_to(ROOT)): path.read_text() for path in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]}
    return [parse(name, text) for name, text in texts.items() if not text.startswith(GENERATED)]


class Sections:
    """The code blocks of a page in `docs`, for a test that runs them."""

    def __init__(self, name):
        self.name, self.unused = name, parse(name, (ROOT / "docs" / name).read_text()).blocks

    def blocks(self, heading, count):
        """Returns the texts of the blocks in a section. A change of their number needs a look at the test."""
        texts = [block.text for block in self.unused if block.heading == heading]
        assert len(texts) == count, f"{self.name}, {heading}: {len(texts)} code blocks instead of {count}"
        self.unused = [block for block in self.unused if block.heading != heading]
        return texts

    def require_complete(self):
        """Fails if a section was not asked for."""
        assert not self.unused, f"{self.name}: the commands of {[block.heading for block in self.unused]} are not tested"
