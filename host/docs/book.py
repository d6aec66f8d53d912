#!/usr/bin/env python3
"""Builds the manual as a searchable mdBook in target/book/html, and checks the links of the result.

The pages are spread over the repository, but mdBook reads one directory. This script copies the pages, and the files that they
link to, into a tree with the repository's layout. The table of contents comes from the manual's and the guide's README.md.
"""

import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from html.parser import HTMLParser
from pathlib import Path
from urllib.parse import unquote, urlsplit

DOCS = Path(__file__).resolve().parent
ROOT = DOCS.parent.parent
GUIDE = ROOT / "guest-sdk/src/guide/README.md"
BOOK = ROOT / "target/book"

# The destination of an inline link, a link definition or an HTML image.
DESTINATION = re.compile(r'\]\(([^)\s]+)\)|^\[\w+\]: (\S+)$|<img src="([^"]+)"', re.MULTILINE)


def local_target(page: Path, url: str) -> Path | None:
    """Returns the file that a link on `page` points to, or None for an external link."""
    parts = urlsplit(url)
    if parts.scheme or parts.netloc:
        return None
    return (page.parent / unquote(parts.path)).resolve() if parts.path else page


def linked_files(page: Path) -> Iterator[Path]:
    for match in DESTINATION.finditer(page.read_text(encoding="utf-8")):
        target = local_target(page, "".join(match.groups("")))
        if target and target.is_file():
            yield target


def reachable_files() -> list[Path]:
    """Returns every file that links lead to from the README."""
    files = [ROOT / "README.md"]
    for file in files:
        if file.suffix == ".md":
            files.extend(target for target in dict.fromkeys(linked_files(file)) if target not in files)
    return files


def summary(files: list[Path]) -> str:
    """Returns SUMMARY.md. Pages that neither index lists go into the last part."""
    unlisted = [file for file in files if file.suffix == ".md"]

    def entry(page: Path, indent: str = "") -> str:
        if page not in unlisted:
            sys.exit(f"cannot build the book: {page} is missing, or is listed twice")
        unlisted.remove(page)
        title = page.read_text(encoding="utf-8").splitlines()[0].removeprefix("# ")
        return f"{indent}- [{title}]({page.relative_to(ROOT).as_posix()})"

    lines = ["# Summary", entry(ROOT / "README.md"), entry(DOCS / "README.md"), entry(GUIDE)]
    lines += [entry(page, "  ") for page in linked_files(GUIDE) if page.parent == GUIDE.parent]
    for row in (DOCS / "README.md").read_text(encoding="utf-8").splitlines():
        if part := re.match(r"\| \*\*(.+)\*\*", row):
            lines.append(f"\n# {part[1]}\n")
        elif link := re.match(r"\| \[.+?\]\((.+?)\)", row):
            lines.append(entry((DOCS / link[1]).resolve()))
    lines.append("\n# Project\n")
    lines += [entry(page) for page in list(unlisted)]
    return "\n".join(lines) + "\n"


class Page(HTMLParser):
    """The anchors and links of a built page."""

    def __init__(self, path: Path) -> None:
        super().__init__()
        self.anchors: set[str] = set()
        self.links: list[str] = []
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, _tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if value and name == "id":
                self.anchors.add(value)
            elif value and name in ("href", "src"):
                self.links.append(value)


def broken_links(html: Path) -> Iterator[str]:
    pages = {path: Page(path) for path in html.resolve().rglob("*.html") if path.name != "404.html"}
    for path, page in pages.items():
        for url in page.links:
            target = local_target(path, url)
            anchor = unquote(urlsplit(url).fragment)
            if target and (not target.is_file() or (anchor and target in pages and anchor not in pages[target].anchors)):
                yield f"{path}: broken link {url}"


def main() -> None:
    if not shutil.which("mdbook"):
        sys.exit("cannot build the book: mdbook is not on PATH; install it with `cargo install --locked mdbook`")
    source = BOOK / "src"
    shutil.rmtree(source, ignore_errors=True)
    files = reachable_files()
    for file in files:
        copy = source / file.relative_to(ROOT)
        copy.parent.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(file, copy)
    (source / "SUMMARY.md").write_text(summary(files), encoding="utf-8")
    shutil.copyfile(DOCS / "book.toml", BOOK / "book.toml")
    if subprocess.run(["mdbook", "build", BOOK], check=False).returncode != 0:
        sys.exit("cannot build the book: mdbook failed")
    if broken := list(broken_links(BOOK / "html")):
        sys.exit("\n".join(broken))
    print(BOOK / "html/index.html")


if __name__ == "__main__":
    main()
