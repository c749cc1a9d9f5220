#!/usr/bin/env python3
"""Builds the manual in `docs` as a website in `target/website/book`. It needs mdBook and npm: see `.ci/install website`.

The pages are written for GitHub, so mdBook gets a copy with adapted links, and a table of contents from `docs/README.md`.
"""

import os
import pathlib
import re
import shutil
import subprocess
import sys
import tomllib

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent
DOCS = ROOT / "docs"
CONTENTS = DOCS / "README.md"
BUILD = pathlib.Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve() / "website"
# The path and the anchor of a link to a file of the repository.
LINK = re.compile(r"(?<=\]\()([^\s():#]+)(#[^\s()]*)?(?=\))")


def title(path):
    return path.name.capitalize() if path.is_dir() else re.search(r"^# (.+)", path.read_text(), re.MULTILINE)[1]


def chapter(path):
    """Returns the path that a file or directory of `docs` has among the sources of the website."""
    if path.is_dir():
        path = path / "README.md"
    return (path.with_name("index.md") if path.name == "README.md" else path).relative_to(DOCS)


def pages_in(directory):
    return sorted(page for page in directory.glob("*.md") if page.name != "README.md")


def contents():
    """Returns the lines of SUMMARY.md. Each section of the contents is a part, with the pages to which it links first."""
    lines, listed = [f"[{title(CONTENTS)}]({chapter(CONTENTS)})"], set()
    for section in re.split(r"^## ", CONTENTS.read_text(), flags=re.MULTILINE)[1:]:
        lines += ["", f"# {section.splitlines()[0]}", ""]
        for link in LINK.finditer(section):
            if (path := (DOCS / link[1]).resolve()).is_relative_to(DOCS) and path not in listed:
                listed.add(path)
                lines.append(f"- [{title(path)}]({chapter(path)})")
                lines += [f"  - [{title(page)}]({chapter(page)})" for page in pages_in(path)]
    return lines


def listing(directory):
    """Returns a page that replaces GitHub's view of a directory."""
    return f"# {title(directory)}\n\n" + "".join(f"- [{title(page)}]({page.name})\n" for page in pages_in(directory))


def adapt_links(page, sources):
    """Returns the text of a page. Links that leave `docs` lead to the address `sources`."""

    def adapt(link):
        path, anchor = (page.parent / link[1]).resolve(), link[2] or ""
        if not path.exists() or not path.is_relative_to(ROOT):
            return link[0]
        if path.is_relative_to(DOCS):
            return os.path.relpath(DOCS / chapter(path), page.parent) + anchor
        return f"{sources}/{path.relative_to(ROOT)}{anchor}"

    return LINK.sub(adapt, page.read_text())


def write_sources(source):
    """Fills mdBook's source directory."""
    repository = tomllib.loads((HERE / "book.toml").read_text())["output"]["html"]["git-repository-url"]
    commit = subprocess.check_output(["git", "rev-parse", "HEAD"], cwd=ROOT, text=True).strip()
    summary = "\n".join(contents()) + "\n"
    shutil.copytree(DOCS, source, ignore=shutil.ignore_patterns("*.md"), dirs_exist_ok=True)
    (source / "SUMMARY.md").write_text(summary)
    for directory in DOCS.glob("**/"):
        if f"({chapter(directory)})" in summary:
            (source / chapter(directory)).write_text(listing(directory))
    for page in sorted(DOCS.rglob("*.md")):
        if f"({chapter(page)})" in summary:
            (source / chapter(page)).write_text(adapt_links(page, f"{repository}/blob/{commit}"))
        else:
            sys.exit(f"{page.relative_to(ROOT)} is not in the table of contents. Add a link to it in a section of docs/README.md.")


def main():
    if missing := [program for program in ("mdbook", "npm") if not shutil.which(program)]:
        sys.exit(f"Cannot find {' and '.join(missing)}. Run: env $(.ci/install website) website/build.py")
    shutil.rmtree(BUILD, ignore_errors=True)
    shutil.copytree(HERE, BUILD)
    write_sources(BUILD / "src")

    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--prefer-offline"], cwd=BUILD, check=True)
    mermaid = BUILD / "node_modules/@mermaid-js/tiny"
    shutil.copy(mermaid / "dist/mermaid.tiny.js", BUILD / "src/mermaid.js")
    shutil.copy(mermaid / "LICENSE", BUILD / "src/mermaid-LICENSE.txt")

    # mdBook only warns about text that it drops, such as a <placeholder> outside of backticks.
    result = subprocess.run(["mdbook", "build"], cwd=BUILD, env=os.environ | {"MDBOOK_LOG": "warn"}, stderr=subprocess.PIPE, text=True)
    if result.returncode or result.stderr:
        sys.exit(f"mdBook has found problems:\n{result.stderr}")
    print(f"The website begins at {BUILD / 'book/index.html'}")


if __name__ == "__main__":
    main()
