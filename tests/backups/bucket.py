"""An S3 server in memory, whose speed and features a test can change, and which counts its requests."""

import bisect
import collections
import http.server
import os
import re
import threading
import time
import urllib.parse

ARCHIVE = "s3://bucket/orders"
PAGE = 1000


class Bucket(http.server.ThreadingHTTPServer):
    """Takes objects of one part. The programs that start afterwards use it."""

    request_queue_size = 256

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.objects, self.requests, self.lock = {}, collections.Counter(), threading.Lock()
        self.delay, self.may_delete, self.has_conditions, self.key = 0, True, True, "test"
        threading.Thread(target=self.serve_forever, daemon=True).start()
        os.environ.update(AWS_ACCESS_KEY_ID=self.key, AWS_SECRET_ACCESS_KEY="test", AWS_ENDPOINT_URL=f"http://127.0.0.1:{self.server_port}")

    def handle_error(self, request, client_address):
        """A reader closes the connections that it no longer needs."""

    def segments(self):
        with self.lock:
            return sorted(name for name in self.objects if name.endswith(".aof.zst"))

    def page(self, query):
        prefix, entries = query["prefix"], {}
        for name in (name for name in self.objects if name.startswith(prefix)):
            if "delimiter" in query and (end := name.find("/", len(prefix)) + 1):
                entries[name[:end]] = f"<CommonPrefixes><Prefix>{name[:end]}</Prefix></CommonPrefixes>"
            else:
                size = f"<Size>{len(self.objects[name])}</Size><LastModified>{time.strftime('%FT%TZ', time.gmtime())}</LastModified>"
                entries[name] = f"<Contents><Key>{name}</Key>{size}</Contents>"
        names = sorted(entries)
        names = names[bisect.bisect_right(names, query.get("continuation-token", "")) :]
        token = f"<NextContinuationToken>{names[PAGE - 1]}</NextContinuationToken>" if len(names) > PAGE else ""
        return f"<ListBucketResult>{''.join(entries[name] for name in names[:PAGE])}{token}</ListBucketResult>"

    def answer(self, method, name, query, headers, body):
        """Returns the status and the body of the reply."""
        self.requests["LIST" if "list-type" in query else method] += 1
        if f"Credential={self.key}/" not in headers["Authorization"] or (method == "POST" and not self.may_delete):
            return 403, "<Error><Code>AccessDenied</Code></Error>"
        if "list-type" in query:
            return 200, self.page(query)
        if method == "POST":
            deleted = re.findall("<Key>.*?</Key>", body.decode())
            for key in deleted:
                self.objects.pop(key[5:-6], None)
            return 200, f"<DeleteResult>{''.join(f'<Deleted>{key}</Deleted>' for key in deleted)}</DeleteResult>"
        if method == "PUT":
            if name in self.objects and "If-None-Match" in headers and self.has_conditions:
                return 412, ""
            self.objects[name] = body
            return 200, ""
        return (200, self.objects[name]) if name in self.objects else (404, "")


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm, wbufsize = "HTTP/1.1", True, -1

    def log_message(self, *_):
        """It would print each request."""

    def serve(self):
        url, request = urllib.parse.urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0)))
        name, query = url.path.removeprefix("/bucket/"), dict(urllib.parse.parse_qsl(url.query))
        time.sleep(self.server.delay)
        with self.server.lock:
            status, body = self.server.answer(self.command, name, query, self.headers, request)
        body, headers = body.encode() if isinstance(body, str) else body, {"ETag": "any", "Last-Modified": self.date_time_string()}
        if status == 200 and "Range" in self.headers:
            first, last = map(int, re.findall(r"\d+", self.headers["Range"]))
            status, headers["Content-Range"], body = 206, f"bytes {first}-{last}/{len(body)}", body[first : last + 1]
        self.send_response_only(status)
        for header in (headers | {"Content-Length": len(body)}).items():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(b"" if self.command == "HEAD" else body)

    do_GET = do_HEAD = do_PUT = do_POST = serve
