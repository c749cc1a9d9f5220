"""A proxy before the S3 server that causes the transient failures which S3 documents."""

import collections
import http.client
import http.server
import random
import re
import socket
import struct
import threading
import time

PORT = 8444


class Flaky(http.server.ThreadingHTTPServer):
    """Each fault is a pattern for `METHOD PATH`, a status and an error code, and is used once. Status 0 loses the reply.

    Besides, each request takes `delay` seconds more, fails with the probability `failures`, and is refused if it matches `denied`.
    With `year`, listings show that one for all objects.
    """

    def __init__(self, faults: list[tuple[str, int, str]]) -> None:
        super().__init__(("127.0.0.1", PORT), Handler)
        self.faults, self.lock = faults, threading.Lock()
        self.delay, self.failures, self.denied = 0.0, 0.0, "none"
        self.year: int | None = None
        self.passed: collections.Counter[str] = collections.Counter()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def take_fault(self, request: str) -> tuple[int | None, str]:
        time.sleep(self.delay)
        if re.match(self.denied, request):
            return 403, "AccessDenied"
        if random.random() < self.failures:
            return random.choice([(0, ""), (500, "InternalError"), (503, "SlowDown")])
        with self.lock:
            for fault in self.faults:
                if re.match(fault[0], request):
                    self.faults.remove(fault)
                    return fault[1:]
            self.passed[request.split()[0]] += 1
        return None, ""


class Handler(http.server.BaseHTTPRequestHandler):
    server: Flaky

    def forward(self) -> None:
        request = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, code = self.server.take_fault(f"{self.command} {self.path}")
        headers, body = [], f"<Error><Code>{code}</Code></Error>".encode()
        if not status:
            store = http.client.HTTPConnection("127.0.0.1", 8333)
            store.request(self.command, self.path, request, dict(self.headers))
            reply = store.getresponse()
            if status == 0:
                self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                self.connection.close()
                return
            status, headers, body = reply.status, reply.getheaders(), reply.read()
            if self.server.year:
                body = re.sub(rb"(?<=<LastModified>)\d{4}", b"%d" % self.server.year, body)
        self.send_response_only(status)
        for name, value in headers:
            if name.lower() != "transfer-encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = forward
