#!/usr/bin/env python3
"""Replaces each fixture that another release has at the same path with a line in `inherited.txt`.

Usage: inherit.py DIRECTORY

DIRECTORY holds the fixtures of the newest release. The earlier releases are beside it.
"""

import sys
from pathlib import Path

LIST = "inherited.txt"


def find_original(release: Path, name: Path, earlier: list[Path]) -> Path | None:
    """Returns the earlier release that stores the same bytes under this name."""
    contents = (release / name).read_bytes()
    return next((it for it in earlier if (it / name).is_file() and (it / name).read_bytes() == contents), None)


def inherit(release: Path, earlier: list[Path]) -> None:
    if (release / LIST).exists():
        sys.exit(f"{release / LIST} exists: the fixtures of a recorded release must not change")
    names = sorted(file.relative_to(release) for file in release.rglob("*") if file.is_file())
    originals = {name: original for name in names if (original := find_original(release, name, earlier))}
    # The linter needs all files of a Go package in one directory.
    changed_packages = {name.parent for name in names if name.suffix == ".go" and name not in originals}
    for name in names:
        if name.suffix == ".go" and name.parent in changed_packages:
            originals.pop(name, None)
    (release / LIST).write_text("".join(f"{original.name}/{name}\n" for name, original in originals.items()))
    for name in originals:
        (release / name).unlink()
    for directory in sorted(filter(Path.is_dir, release.rglob("*")), reverse=True):
        if not any(directory.iterdir()):
            directory.rmdir()


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    newest = Path(sys.argv[1]).resolve()
    inherit(newest, sorted(file.parent for file in newest.parent.glob(f"*/{LIST}")))
