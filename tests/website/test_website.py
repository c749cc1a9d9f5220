"""Reads the website in Chromium, below a path as on GitHub Pages. Run `website/build.py` first."""

import re
import sys
import urllib.parse

import pytest

from tests.lab import ROOT, TARGET, pages
from tests.lab.browser import TIMEOUT
from tests.lab.processes import wait

pytestmark = pytest.mark.needs("chromium")

BOOK = TARGET / "website/book"
DOCS = ROOT / "docs"
SOURCES = re.compile(r"https://github\.com/tanist/tanist/blob/\w+/([^#]+)")
TEXTS = {str(path.relative_to(DOCS)): path.read_text() for path in sorted(DOCS.rglob("*.md"))}


class Reader:
    def __init__(self, browser, base):
        self.browser, self.base = browser, base

    def address(self, name):
        """Returns the address of a file in `docs`."""
        return self.base + name.replace("README.md", "index.md").replace(".md", ".html")

    def open(self, address):
        self.browser.call("Page.navigate", url=address)
        self.browser.arrives(address)

    def all(self, selector, expression):
        return self.browser.value(f"[...document.querySelectorAll({selector!r})].map(one => {expression})")


@pytest.fixture
def reader(site, browser):
    """A failed request is an error of the browser, and so is each request to another host."""
    assert BOOK.exists(), "run website/build.py first"
    (site.directory / "tanist").symlink_to(BOOK)
    port = site.free_port()
    site.start("http", [sys.executable, "-u", "-m", "http.server", "--bind", "127.0.0.1", "--directory", site.directory, str(port)])
    wait("the web server", lambda: "Serving" in (site.directory / "http/log").read_text())
    browser.call("Log.enable")
    return Reader(browser, f"http://127.0.0.1:{port}/tanist/")


def diagrams(name):
    return sum(block.language == "mermaid" for block in pages.parse(name, TEXTS[name]).blocks)


def test_every_page_is_listed_fits_a_phone_and_has_working_links(reader, browser):
    browser.resize(360, 800, "light")
    reader.open(reader.address("README.md"))
    listed = reader.all("#mdbook-sidebar a[href$='.html']", "one.href")
    assert {reader.address(name) for name in TEXTS} <= set(listed)

    anchors, links, problems = {}, set(), []
    for page in listed:
        reader.open(page)
        anchors[page] = reader.all("[id]", "one.id")
        links |= {(page, link) for link in reader.all("a[href]", "one.href")}
        if browser.value("(one => one.scrollWidth > one.clientWidth)(document.querySelector('#mdbook-content'))"):
            problems.append(f"{page} is wider than the screen")
        assert not browser.errors, page

    for page, link in sorted(links):
        target, anchor = map(urllib.parse.unquote, urllib.parse.urldefrag(link))
        if source := SOURCES.match(link):
            # `cargo xtask verify` checks the anchors that GitHub creates.
            works = (ROOT / source[1]).exists()
        elif target in anchors:
            works = not anchor or anchor in anchors[target]
        elif target.startswith(reader.base):
            works = not anchor and (BOOK / target.removeprefix(reader.base)).is_file()
        else:
            works = urllib.parse.urlsplit(link).hostname != "127.0.0.1"
        if not works:
            problems.append(f"{page} has the broken link {link}")
    assert not problems, "\n".join(problems)


@pytest.mark.parametrize("directive", ["quorum-commit", "quorum-commit-wait"])
def test_first_result_for_a_directive_leads_to_its_reference(reader, browser, directive):
    reader.open(reader.address("README.md"))
    browser.value("document.querySelector('#mdbook-search-toggle').click()")
    browser.call("Input.insertText", text=directive)
    browser.call("Input.dispatchKeyEvent", type="keyUp")
    browser.shows(f"for '{directive}'")
    first = reader.all("#mdbook-searchresults a", "one.href")[0]
    assert first.startswith(reader.address("reference/configuration.md"))
    browser.value("document.querySelector('#mdbook-searchresults a').click()")
    browser.arrives(first)
    assert directive in reader.all("mark", "one.textContent")


def test_diagrams_are_drawn_in_light_and_dark(reader, browser):
    counts = {name: count for name in TEXTS if (count := diagrams(name))}
    assert counts
    colour = "getComputedStyle([...document.querySelectorAll('.diagram > svg')].at(-1)).fill"
    for name, count in counts.items():
        browser.resize(1280, 800, "light")
        reader.open(reader.address(name))
        wait(f"the diagrams of {name}", lambda count=count: browser.errors or len(reader.all(".diagram > svg", "1")) == count, TIMEOUT)
        assert not browser.errors, name
        assert all(reader.all(".diagram > svg", "one.getBBox().height > 0 && one.querySelectorAll('text, p').length > 0")), name
        light = browser.value(colour)
        browser.resize(1280, 800, "dark")
        wait(f"dark diagrams in {name}", lambda light=light: browser.value(colour) != light, TIMEOUT)
