#!/usr/bin/env python3
"""Records the steps, commands and tests that have passed, so that `.ci/run --all` can skip them.

Each state of a check's inputs has a directory under target. The inputs of the steps of .ci/run are the whole tree.
As a script, this prints the directory of those steps.
"""

import hashlib
import json
import os
import re
import time
from dataclasses import dataclass
from pathlib import Path

from lint import ROOT, tree_files

PASSES = Path(".ci/passes.toml")
RECORDS = Path("target/ci-progress")


def file_hashes(root: Path) -> dict[str, str]:
    return {file: hashlib.sha256((root / file).read_bytes()).hexdigest() for file in sorted(map(str, tree_files(root)))}


def short_hash(value: object) -> str:
    return hashlib.sha256(json.dumps(value).encode()).hexdigest()[:16]


def results_in(output: str) -> dict[str, bool]:
    """Returns whether each test passed, from the line that the harness prints when the test ends."""
    # The captured output of the tests follows, and can contain the lines of a nested harness.
    lines = re.split(r"^(?:successes|failures):$", output, maxsplit=1, flags=re.MULTILINE)[0]
    results = re.findall(r"^test (\S+)(?: - should panic)? \.\.\. (ok|FAILED)$", lines, re.MULTILINE)
    return {name: result == "ok" for name, result in results}


@dataclass(frozen=True)
class Progress:
    """The record of one state of some inputs. It has an empty file for each step or command that passed.

    The harness writes its log straight into the record, so a killed run loses only the tests that had not ended.
    """

    directory: Path

    @classmethod
    def of_tree(cls, root: Path) -> "Progress":
        # A run changes passes.toml itself.
        files = {file: digest for file, digest in file_hashes(root).items() if Path(file) != PASSES}
        executables = [file for file in files if os.access(root / file, os.X_OK)]
        return cls.of_inputs(root, short_hash([files, executables]))

    @classmethod
    def of_inputs(cls, root: Path, inputs_hash: str) -> "Progress":
        directory = root / RECORDS / inputs_hash
        directory.mkdir(parents=True, exist_ok=True)
        return cls(directory)

    def marker(self, command: str) -> Path:
        """The file that exists if the latest run of a suite's command passed."""
        return self.directory / f"command-{short_hash(command)}"

    def new_log(self, target: str) -> Path:
        return self.directory / f"{time.time_ns()}-{target}.log"

    def passed_tests(self) -> list[tuple[str, str]]:
        """Returns the target and name of each test whose latest result is a pass."""
        latest: dict[tuple[str, str], bool] = {}
        for log in sorted(self.directory.glob("*.log")):
            target = log.stem.partition("-")[2]
            latest |= {(target, name): ok for name, ok in results_in(log.read_text(errors="replace")).items()}
        return [test for test, ok in latest.items() if ok]


if __name__ == "__main__":
    print(Progress.of_tree(ROOT).directory)
