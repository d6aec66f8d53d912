"""Compares the additions to the public API since the newest release with the list of intended ones."""

from dataclasses import dataclass
from pathlib import Path

from surface import PATH, Api

HEADER = """\
# The intended additions to the public Rust API, one per line, as .ci/api/gate.py prints them.
# The next release freezes them, so list only what users need and the manual describes.
"""


def entries(api: Api) -> set[str]:
    """Returns a line for each item and each fact. A new type thus cannot bring unlisted methods or fields with it."""
    return set(api) | {
        f"{heading}: {fact}" for heading, facts in api.items() for fact in facts - {PATH + heading.split()[1]}
    }


@dataclass(frozen=True)
class Additions:
    """The checked-in list."""

    listed: frozenset[str] = frozenset()

    @staticmethod
    def read(file: Path) -> "Additions":
        lines = [line.strip() for line in file.read_text().splitlines()] if file.exists() else []
        return Additions(frozenset(line for line in lines if line and not line.startswith("#")))

    def write(self, file: Path) -> None:
        file.write_text(HEADER + "".join(f"{entry}\n" for entry in sorted(self.listed)))

    def problems(self, added: set[str], file: Path) -> list[str]:
        """Describes the unlisted additions and the stale entries, each with the fix."""
        unlisted = (
            "these additions since the last release are not listed: make them private, "
            f"or copy the lines to {file} if the next release should freeze them"
        )
        stale = f"these entries are not additions since the last release: delete them from {file}"
        groups = {unlisted: added - self.listed, stale: self.listed - added}
        return ["\n    ".join([message, *sorted(lines)]) for message, lines in groups.items() if lines]
