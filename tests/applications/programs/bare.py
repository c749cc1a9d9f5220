"""A client without a library. When its connection closes, it sends a push on a new one at once, without a handshake.

It thereby meets the few milliseconds after a demotion, which libraries meet only now and then.
"""

import os
import select
import signal

from events import call_repeatedly, connect


class Client:
    def __init__(self):
        self.socket = connect("connection")

    def push(self, number):
        self.socket.sendall(f"RPUSH {os.environ['PREFIX']}bare {number}\r\n".encode())
        with self.socket.makefile() as replies:
            reply = replies.readline().strip()
        if not reply:
            raise ConnectionError("the connection was closed")
        if not reply.startswith(":"):
            raise RuntimeError(reply)

    def call(self, number):
        try:
            self.push(number)
        except ConnectionError:
            self.socket = connect("connection")
            self.push(number)

    def pause(self, seconds):
        """Ends early if the connection closes."""
        select.select([self.socket], [], [], seconds)


if __name__ == "__main__":
    client = Client()
    call_repeatedly("bare", client.call, client.pause)
    signal.pause()
