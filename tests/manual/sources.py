"""Finds the commands that the program's messages suggest, by reading the string literals of its source code."""

import re

from tests.lab import ROOT

# Comments and character literals are matched too, so that their quotes do not begin a string.
TOKEN = re.compile(r"""//[^\n]*|'(?:\\.|[^'\\])'|r#"(?P<raw>.*?)"\#|"(?P<text>(?:\\.|[^"\\])*)["]""", re.DOTALL)
PROGRAMS = r"tanist|redis-cli|(?:\./)?redis-check-aof|systemctl|openssl|chown|chmod|\{\w*\} sentinel"
COMMANDS = r"SENTINEL|CONFIG|TANIST|ACL|CLIENT|CLUSTER|REPLICAOF"
SUGGESTIONS = [
    # A constant that several messages share.
    re.compile(r"^openssl .*"),
    re.compile(rf"`((?:{PROGRAMS}|{COMMANDS}) [^`]+)`"),
    re.compile(rf"(?<!\w)'((?:{PROGRAMS}|{COMMANDS}) [^']+)'"),
    re.compile(rf"\b(?:with|[Rr]un|[Uu]se|[Ss]end|see):? ((?:{COMMANDS})(?: [A-Z]+\b)+|(?:{PROGRAMS})(?: [a-z-]*-[a-z-]+)+)"),
]
# A call of `suggest::command` or `Access::suggest`, which put the name of the program before their argument.
BUILT = re.compile(r'(?:(?<![\w.])command|\.suggest(?:_local)?)\(\s*(?:&format!\()?"([a-z][^"]+)"[,)]')
# The crates with such calls.
TOOLS = ("admin", "advice", "check", "local", "tanist")
# What stands for a value: `{name}` in the source code, `<name>` in a message.
PLACEHOLDER = re.compile(r"\{[^}]*\}|<[^>]*>")


def suggestions():
    """Yields the position and the text of each suggested command."""
    for path in sorted(ROOT.glob("crates/*/src/**/*.rs")):
        name = path.relative_to(ROOT)
        if any(part.removesuffix(".rs").endswith("tests") for part in name.parts):
            continue
        code = re.split(r"^#\[cfg\(test\)\]\n(?:pub\S* )?mod \w+ \{", path.read_text(), flags=re.MULTILINE)[0]
        found = [(call.start(), f"tanist {call[1]}") for call in BUILT.finditer(code) if name.parts[1] in TOOLS]
        for token in TOKEN.finditer(code):
            text = token["raw"] or re.sub(r"\\\n\s*", "", token["text"] or "").replace('\\"', '"')
            found += [(token.start(), command) for pattern in SUGGESTIONS for command in pattern.findall(text)]
        for offset, command in found:
            line = code.count("\n", 0, offset) + 1
            yield f"{name}:{line}", command


def is_instance(command, suggestion):
    """Whether a command begins like a suggestion whose placeholders were filled in."""
    return re.match(".*".join(map(re.escape, PLACEHOLDER.split(suggestion))), command) is not None
