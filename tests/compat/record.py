"""Updates a trace: sends its commands to a server and prints them with the server's replies.

A trace has lines starting with `> ` with a command: words separated by spaces, bytes as \\xNN, an empty word as "".
The next line is the exact reply, escaped the same way. Lines with `#` and empty lines are kept; old replies are
replaced.
"""
import re
import sys

from tests.lab.resp import Link


def word(text):
    if text == '""':
        return b""
    return re.sub(rb"\\x([0-9a-f]{2})", lambda m: bytes([int(m[1], 16)]), text.encode())


def flat(reply):
    if isinstance(reply, list):
        return reply[0] + b"\r\n" + b"".join(flat(r) for r in reply[1:])
    return reply if reply.startswith((b"$", b"=", b"!")) and reply[1:2] != b"-" else reply + b"\r\n"


def shown(data):
    text = data.replace(b"\\", b"\\\\").replace(b"\r", b"\\r").replace(b"\n", b"\\n")
    return "".join(chr(b) if 32 <= b < 127 else f"\\x{b:02x}" for b in text)


def record_trace(port: int):
    """Prints the trace of the standard input with the replies of the server on this port."""
    link = Link(port)
    for line in sys.stdin:
        line = line.rstrip("\n")
        if line.startswith("> "):
            print(line)
            print(shown(flat(link.ask(*[word(w) for w in line[2:].split(" ")]))))
        elif line.startswith("#") or not line:
            print(line)
