"""Drives Chromium, which can reach only 127.0.0.1."""

import base64
import json
import subprocess

from .processes import poll

TIMEOUT = 60


def is_error(message):
    """Returns whether a message reports an error in the console. Failed requests are reported only after `Log.enable`."""
    match message:
        case {"method": "Runtime.exceptionThrown"}:
            return True
        case {"method": "Runtime.consoleAPICalled", "params": {"type": level}}:
            return level == "error"
        case {"method": "Log.entryAdded", "params": {"entry": {"level": level}}}:
            return level == "error"
    return False


class Browser:
    """One tab, controlled over Chromium's pipes 3 and 4."""

    def __init__(self, directory):
        options = f"--headless --no-sandbox --disable-gpu --no-first-run --remote-debugging-pipe --user-data-dir={directory}/profile"
        options += " --disable-background-networking --disable-component-update '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'"
        script = f"exec chromium {options} about:blank 3<&0 4>&1 >/dev/null 2>&1"
        self.process = subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.number, self.received, self.session, self.errors, self.directory = 0, b"", {}, [], directory
        self.address = None
        tab = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = {"sessionId": self.call("Target.attachToTarget", targetId=tab, flatten=True)["sessionId"]}
        self.call("Runtime.enable")
        self.call("Page.enable")

    def call(self, method, **params):
        self.number += 1
        self.process.stdin.write(json.dumps({"id": self.number, "method": method, "params": params, **self.session}).encode() + b"\0")
        while True:
            while b"\0" not in self.received:
                self.received += (part := self.process.stdout.read(1 << 20))
                assert part, "the browser has ended"
            text, self.received = self.received.split(b"\0", 1)
            message = json.loads(text)
            if is_error(message):
                self.errors.append(message)
            if message.get("method") == "Page.frameNavigated":
                frame = message["params"]["frame"]
                self.address = frame["url"] + frame.get("urlFragment", "")
            if message.get("id") == self.number:
                assert "error" not in message, message
                return message["result"]

    def value(self, expression):
        return self.call("Runtime.evaluate", expression=expression, returnByValue=True)["result"].get("value")

    def arrives(self, address):
        """Waits until this page has loaded. It runs no script on earlier pages, because leaving a page aborts its scripts."""

        def has_loaded():
            # Any call receives the pending events.
            self.call("Browser.getVersion")
            return self.address == address and self.value("document.readyState") == "complete"

        assert poll(has_loaded, TIMEOUT, 0.02), f"the tab shows {self.address} instead of {address}"

    def shows(self, text):
        def page():
            return self.value("document.body?.innerText") or ""

        assert poll(lambda: text in page(), TIMEOUT), f"'{text}' is not on the page:\n{page()}"

    def type(self, name, text):
        self.value(f"document.forms[0].elements['{name}'].select(); document.forms[0].elements['{name}'].focus()")
        self.call("Input.insertText", text=text)

    def close(self):
        self.session = {}
        self.call("Browser.close")
        self.process.wait(TIMEOUT)

    def screenshot(self, name, **options):
        (self.directory / f"{name}.png").write_bytes(base64.b64decode(self.call("Page.captureScreenshot", **options)["data"]))

    def resize(self, width, height, scheme):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=width < 500)
        self.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])

    def look(self, name):
        """Checks the page wide and as on a phone, light and dark, and takes screenshots."""
        colours = set()
        for width, scheme in [(1280, "light"), (1280, "dark"), (360, "light"), (360, "dark")]:
            self.resize(width, 800, scheme)
            assert self.value("document.documentElement.scrollWidth") <= width
            colours.add(self.value("getComputedStyle(document.body).backgroundColor"))
            self.screenshot(f"{name}-{width}-{scheme}", captureBeyondViewport=True)
        assert len(colours) == 2
