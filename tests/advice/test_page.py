"""Uses the page of `tanist design --serve` in Chromium: wide and as on a phone, light and dark."""

import re

import pytest

from tests.lab.processes import wait


@pytest.mark.needs("chromium")
def test_page_follows_the_requirements(site, browser):
    site.start("designer", [site.program, "design", "--serve", "127.0.0.1:0"])
    address = wait("the address", lambda: re.search(r"http://\S+", (site.directory / "designer/log").read_text()))
    browser.call("Page.navigate", url=address[0])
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
    browser.look("designer")
