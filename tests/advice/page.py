#!/usr/bin/env python3
"""Uses the page of `tanist design --serve` in Chromium: wide and as on a phone, light and dark.

Usage: page.py PROGRAM [DIRECTORY]    # PROGRAM is `tanist`; screenshots are written into the directory
"""

import os
import re
import shutil
import sys

from lab.browser import TIMEOUT, Browser, look
from lab.processes import Machine, skip, wait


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
            look(browser, sys.argv[2] if sys.argv[2:] else None, "designer")
            assert not browser.errors, browser.errors
        finally:
            browser.close()
    print("the page works")


main()
