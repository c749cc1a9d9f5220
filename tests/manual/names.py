"""Checks the names in commands that cannot be run as they stand: those inside a sentence, and those of skipped blocks.

The subcommands and options of our programs must be in their `--help`. The subcommands of `CONFIG`, `SENTINEL` and so on,
and the directives that they set, must exist in a running node or sentinel.
"""

import functools
import re
import subprocess

from tests.lab.pages import Mistake

# How the manual calls each program.
CALLS = {
    "tanist": re.compile(r"(?:^|[\s;(])(?<!-p )tanist (?=[a-z-]+(?:\s|$))(.*)|^cargo run --release -- (.*)"),
    "xtask": re.compile(r"^cargo xtask (.*)"),
    "jepsen-like": re.compile(r"^(?:cargo run --release -p jepsen-like --|jepsen-like) (.*)"),
    "tanist-sim": re.compile(r"^(?:cargo run --release -p tanist-sim --|tanist-sim) (.*)"),
}
# Subcommands that pass their options on.
OPEN_ENDED = {("tanist", "server"), ("tanist", "sentinel"), ("tanist", "container"), ("xtask", "drill"), ("xtask", "tcl-suite")}
# In the arguments of these programs, "tanist" is the name of a release, an image or a container.
OTHERS = ("docker ", "helm ", "kubectl ")


@functools.cache
def help_text(*command):
    return subprocess.run([*command, "--help"], capture_output=True, text=True, check=True).stdout


class Names:
    def __init__(self, programs, sandbox):
        """`programs` has the path of each program in CALLS."""
        self.programs = programs
        sandbox.run("group --nodes 1 --sentinels 1")
        commands = sandbox.run("redis-cli COMMAND LIST; redis-cli -p 26379 COMMAND LIST").split()
        self.subcommands = {tuple(name.split("|")) for name in commands if "|" in name}
        self.directives = set(sandbox.run("redis-cli CONFIG GET '*'").splitlines()[::2])

    def check(self, text):
        for line in text.replace("\\\n", " ").splitlines():
            line = line.strip().removeprefix("$ ")
            for program, pattern in CALLS.items():
                if (call := pattern.search(line)) and not line.startswith(OTHERS):
                    self.check_options(program, re.split(r" -- |[;|&)]", call[call.lastindex])[0].split())
            self.check_redis_command(line.split())

    def check_options(self, program, words):
        command = [self.programs[program]]
        for word in words:
            text = help_text(*command)
            if word.startswith("--"):
                if not re.search(rf"{re.escape(word.split('=')[0])}(?![\w-])", text):
                    raise Mistake(f"{' '.join([program, *command[1:]])} has no option {word}")
            elif words[: len(command)] == [*command[1:], word] and "\nCommands:\n" in text and re.fullmatch(r"[a-z-]+", word):
                if not re.search(rf"^  {word}\s", text, re.MULTILINE):
                    raise Mistake(f"{program} has no command {word}")
                if (program, word) in OPEN_ENDED:
                    return
                command.append(word)

    def check_redis_command(self, words):
        if len(words) < 2 or not words[0].isupper() or not re.fullmatch(r"[A-Za-z-]+", words[1]):
            return
        command = (words[0].lower(), words[1].lower())
        if command not in self.subcommands and any(command[0] == known for known, _ in self.subcommands):
            raise Mistake(f"{words[0]} has no subcommand {words[1]}")
        directive = words[2] if command == ("config", "set") and len(words) > 2 else ""
        if re.fullmatch(r"[a-z-]+", directive) and directive not in self.directives:
            raise Mistake(f"there is no directive {directive}")
