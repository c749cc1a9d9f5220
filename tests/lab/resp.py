"""The RESP client of the tests, and a reader of the replication stream."""

import select
import socket
import time


class Link:
    """A connection that accepts only valid RESP.

    A read fails after `timeout` seconds. With `on_timeout`, it calls that with the seconds so far instead, and continues.
    """

    def __init__(self, port, timeout=20, on_timeout=None, host="127.0.0.1"):
        self.sock = socket.create_connection((host, port), timeout=20 if on_timeout else timeout)
        self.sock.settimeout(timeout)
        self.on_timeout, self.buf, self.ended = on_timeout, bytearray(), False

    def ask(self, *words):
        """Sends a command. Returns its reply as received."""
        self.send(*words)
        return self.reply()

    def call(self, *words):
        """Sends a command. Returns the `value` of its reply."""
        return value(self.ask(*words))

    def send(self, *words):
        self.sock.sendall(encoded(words))

    def send_all(self, commands, timeout):
        """Sends commands while receiving replies: the server stops reading from clients that do not read."""
        data = memoryview(b"".join(map(encoded, commands)))
        while data:
            has_input, has_space, _ = select.select([self.sock], [self.sock], [], timeout)
            assert has_input or has_space, f"the server has not read data for {timeout} s"
            if has_input:
                self.fill()
            else:
                data = data[self.sock.send(data):]

    def reply(self):
        """Returns the next reply as received: a line, all bytes of a string, or a list of a header and its elements.
        The last element of an attribute is the reply that it describes."""
        line = self.line()
        kind, rest = line[:1], line[1:]
        assert line and kind in b"+-:$*_,#(=!~%>|", f"invalid start of a reply: {line[:100]!r}"
        if kind in b"$=!" and rest != b"-1":
            body = self.take(int(rest) + 2)
            assert body.endswith(b"\r\n"), f"a string of {rest} bytes has no end: {body[:100]!r}"
            return line + b"\r\n" + body
        if kind in b"*~%>|" and rest != b"-1":
            count = int(rest) * (2 if kind in b"%|" else 1) + (kind == b"|")
            return [line] + [self.reply() for _ in range(count)]
        return line

    def line(self):
        while (end := self.buf.find(b"\r\n")) < 0:
            self.fill()
        return self.take(end + 2)[:-2]

    def take(self, n):
        while len(self.buf) < n:
            self.fill()
        part = bytes(self.buf[:n])
        del self.buf[:n]
        return part

    def fill(self):
        since = time.monotonic()
        while True:
            try:
                data = self.sock.recv(1 << 16)
                break
            except TimeoutError:
                if not self.on_timeout:
                    raise
                self.on_timeout(time.monotonic() - since)
        if not data:
            raise EOFError("the server closed the connection")
        self.buf += data

    def has_input(self):
        return bool(select.select([self.sock], [], [], 0)[0])

    def is_closed(self):
        """Returns whether the server has closed the connection; no data may be in transit."""
        try:
            if self.has_input():
                self.fill()
        except (EOFError, ConnectionError):
            return True
        return False


def call(port, *words):
    """Sends a command on a new connection to 127.0.0.1. Returns the `value` of its reply."""
    link = Link(port, timeout=120)
    with link.sock:
        return link.call(*words)


def arrived(control, links, least, timeout):
    """Returns the messages that each link has received, and b"closed" at its end. Waits up to `timeout` seconds for the
    numbers of messages in `least`. `control` is another connection to the server."""
    end, seen = time.monotonic() + timeout, [[] for _ in links]
    # The effects of a command have been sent before the second of two later commands is answered.
    for _ in range(2):
        control.ask("PING")
    while True:
        for link, messages in zip(links, seen):
            while link and not link.ended and (link.buf or link.has_input()):
                try:
                    messages.append(link.reply())
                except (EOFError, ConnectionError):
                    messages.append(b"closed")
                    link.ended = True
        if all(len(messages) >= n for messages, n in zip(seen, least)) or time.monotonic() > end:
            return seen
        time.sleep(0.0005)


class Stream:
    """The replication stream of a server, entry by entry."""

    def __init__(self, port):
        self.link = Link(port)
        self.link.send("PSYNC", "?", "-1")
        self.link.line()
        line = b""
        while not line.startswith(b"$"):
            line = self.link.line()
        if line.startswith(b"$EOF:"):
            while line[5:] not in self.link.buf:
                self.link.fill()
            self.link.take(self.link.buf.index(line[5:]) + len(line[5:]))
        else:
            self.link.take(int(line[1:]))

    def until(self, mark):
        """Returns the entries before a PUBLISH of `mark`."""
        entries = []
        while True:
            words = value(self.link.reply())
            name = words[0].upper()
            if name == b"PUBLISH" and words[2] == mark:
                return entries
            if name not in (b"PING", b"SELECT", b"REPLCONF"):
                entries.append([name] + words[1:])


def encoded(words):
    words = [w if isinstance(w, bytes) else str(w).encode("latin1") for w in words]
    return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words)


def content(reply):
    """Returns the bytes of a bulk string."""
    return reply.split(b"\r\n", 1)[1][:-2]


def text(reply):
    """Returns the content of a string reply."""
    return (content(reply) if reply[:1] == b"$" else reply[1:]).decode("latin1")


def info_fields(info):
    """Returns the fields in the text of INFO, in their order."""
    return dict(line.split(":", 1) for line in info.split("\r\n") if ":" in line)


def value(reply):
    """Returns a reply without its types and lengths, as bytes, lists and dictionaries. An error keeps its `-`."""
    if isinstance(reply, bytes):
        is_bulk = reply[:1] in b"$=!" and reply[1:] != b"-1"
        return content(reply) if is_bulk else reply if reply[:1] == b"-" else reply[1:]
    kind, parts = reply[0][:1], [value(part) for part in reply[1:]]
    if kind == b"%" and all(isinstance(key, bytes) for key in parts[::2]):
        return dict(zip(parts[::2], parts[1::2]))
    return parts[-1] if kind == b"|" else parts


def readable(item):
    """Returns a `value` with text instead of bytes."""
    if isinstance(item, dict):
        return {readable(k): readable(v) for k, v in item.items()}
    return [readable(v) for v in item] if isinstance(item, list) else item.decode("latin1")
