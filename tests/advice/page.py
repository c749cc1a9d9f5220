#!/usr/bin/env python3
"""Uses the page of `tanist design --serve` in Chromium: wide and as on a phone, light and dark.

Usage: page.py PROGRAM [DIRECTORY]    # PROGRAM is `tanist`; screenshots are written into the directory
"""

import base64
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

from lab.processes import Machine, skip, wait

TIMEOUT = 60


class Browser:
    """One tab, controlled over Chromium's pipes 3 and 4."""

    def __init__(self, machine):
        options = f"--headless --no-sandbox --disable-gpu --no-first-run --remote-debugging-pipe --user-data-dir={machine.directory}/profile"
        options += " --disable-background-networking --disable-component-update '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'"
        script = f"exec chromium {options} about:blank 3<&0 4>&1 >/dev/null 2>&1"
        self.process = subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.number, self.received, self.session, self.errors = 0, b"", {}, []
        tab = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = {"sessionId": self.call("Target.attachToTarget", targetId=tab, flatten=True)["sessionId"]}
        self.call("Runtime.enable")

    def call(self, method, **params):
        self.number += 1
        self.process.stdin.write(json.dumps({"id": self.number, "method": method, "params": params, **self.session}).encode() + b"\0")
        while True:
            while b"\0" not in self.received:
                self.received += self.process.stdout.read(1 << 20) or sys.exit("the browser has ended")
            text, self.received = self.received.split(b"\0", 1)
            message = json.loads(text)
            if message.get("method") == "Runtime.exceptionThrown":
                self.errors.append(message)
            if message.get("id") == self.number:
                assert "error" not in message, message
                return message["result"]

    def value(self, expression):
        return self.call("Runtime.evaluate", expression=expression, returnByValue=True)["result"].get("value")

    def shows(self, text):
        wait(f"'{text}' on the page", lambda: text in (self.value("document.body?.innerText") or ""), TIMEOUT)

    def type(self, name, text):
        self.value(f"document.forms[0].elements['{name}'].select(); document.forms[0].elements['{name}'].focus()")
        self.call("Input.insertText", text=text)

    def close(self):
        self.session = {}
        self.call("Browser.close")
        self.process.wait(TIMEOUT)


def use(browser, address):
    browser.call("Page.navigate", url=address)
    browser.shows("Met by a group of 2 nodes and 3 sentinels on 3 hosts")
    browser.type("max-downtime", "500 ms")
    browser.shows("Met by a group of 3 nodes")
    browser.shows("Forced by --max-downtime 500 ms --survive host")
    browser.type("survive", "zone")
    browser.shows("use --survive zone,power")
    browser.type("zones", "2")
    browser.shows("cannot be met")
    browser.type("zones", "<b>x</b>")
    browser.shows("Correct zones")
    browser.type("zones", "east, west, north")
    browser.type("data", "30 GB")
    browser.shows("Met by a cluster")
    browser.shows("zone north")
    assert browser.value("document.querySelectorAll('.zone').length") == 3
    browser.type("replicas", "1")
    browser.shows("Missed by a cluster")
    browser.call("Page.reload")
    browser.shows("Objections")
    assert browser.value("[...document.querySelectorAll('td.bad')].length") > 0


def look(browser, directory):
    colours = set()
    for width, scheme in [(1280, "light"), (1280, "dark"), (360, "light"), (360, "dark")]:
        browser.call("Emulation.setDeviceMetricsOverride", width=width, height=800, deviceScaleFactor=1, mobile=width < 500)
        browser.call("Emulation.setEmulatedMedia", features=[{"name": "prefers-color-scheme", "value": scheme}])
        assert browser.value("document.documentElement.scrollWidth") <= width, f"the page is wider than {width}"
        colours.add(browser.value("getComputedStyle(document.body).backgroundColor"))
        if directory:
            picture = browser.call("Page.captureScreenshot", captureBeyondViewport=True)["data"]
            pathlib.Path(directory, f"designer-{width}-{scheme}.png").write_bytes(base64.b64decode(picture))
    assert len(colours) == 2, colours


def main():
    if not shutil.which("chromium"):
        skip("needs chromium")
    with Machine() as machine:
        machine.start(machine.directory, [os.path.abspath(sys.argv[1]), "design", "--serve", "127.0.0.1:0"])
        log = machine.directory / "log"
        wait("the address", lambda: "http://" in log.read_text(), TIMEOUT)
        browser = Browser(machine)
        try:
            use(browser, re.search(r"http://\S+", log.read_text())[0])
            look(browser, sys.argv[2] if sys.argv[2:] else None)
            assert not browser.errors, browser.errors
        finally:
            browser.close()
    print("the page works")


main()
