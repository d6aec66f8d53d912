#!/usr/bin/env python3
"""Runs suites of the second tier of tests. They need the tools that .ci/run installs.

Without arguments it runs one test of each language, each suite whose inputs have changed since it last passed, and
one more suite in rotation. suites.toml lists the suites. A pass is recorded in passes.toml; commit that file.
"""

import argparse
import hashlib
import json
import os
import re
import subprocess
import sys
import tempfile
import threading
import time
import tomllib
import uuid
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from lint import CHECKS, ROOT, tree_files

CONFIGURATION = Path(".ci/suites.toml")
PASSES = Path(".ci/passes.toml")
PASSES_HEADING = "# The hash of each suite's inputs when it last passed. Only .ci/suites.py writes this file.\n"
# The name under which the tests of `every-run` are shown.
EVERY_RUN = "each-language"
SOURCE_SUFFIXES = {".rs", ".wit", *CHECKS}


@dataclass(frozen=True, order=True)
class Test:
    target: str
    name: str

    def sources(self) -> list[str]:
        """The test's file, and the directory of the same name, which holds its fixtures."""
        module = "/".join(["host/tests", self.target, *self.name.split("::")[:-1]])
        return [f"{module}.rs", module] if "::" in self.name else [f"{module}.rs"]


@dataclass
class Suite:
    name: str
    inputs: list[str] = field(default_factory=list)
    commands: list[str] = field(default_factory=list)
    # If set, the reason for which the suite runs only with --all or by name.
    nightly: str = ""
    tests: list[Test] = field(default_factory=list)


@dataclass
class Decision:
    runs: bool
    reason: str


def matches(root: Path, patterns: list[str], owner: str) -> list[str]:
    """Expands patterns, each of which must match. A Rust file includes the directory of its submodules."""
    if missing := [path for path in patterns if not any(root.glob(path))]:
        sys.exit(f"{CONFIGURATION}: the input {missing[0]} of `{owner}` does not exist")
    files = [file for path in patterns for file in root.glob(path)]
    submodules = [file.with_suffix("") for file in files if file.suffix == ".rs"]
    return [str(file.relative_to(root)) for file in files + submodules]


def load(root: Path, labels: dict[Test, str]) -> tuple[list[Suite], Suite]:
    """Returns the suites, and the tests of every run. `labels` has the reason of each ignored test."""
    configuration = tomllib.loads((root / CONFIGURATION).read_text())
    suites = {name: Suite(name, **table) for name, table in configuration["suites"].items()}
    for suite in suites.values():
        groups = configuration["groups"]
        expanded = [path for name in ["@all", *suite.inputs] for path in groups.get(name, [name])]
        suite.inputs = matches(root, expanded, suite.name)
    for test, label in sorted(labels.items()):
        names = label.removeprefix("suite: ").split() if label.startswith("suite: ") else []
        if not names or not suites.keys() >= set(names):
            sys.exit(f'{test.name} of {test.target} needs #[ignore = "suite: NAME"] with names from {CONFIGURATION}')
        for name in names:
            suites[name].tests.append(test)
            suites[name].inputs += test.sources()
    if empty := [suite.name for suite in suites.values() if not suite.tests and not suite.commands]:
        sys.exit(f"{CONFIGURATION}: `{empty[0]}` has no test and no command")
    sample = [Test(*line.split()) for line in configuration["every-run"]]
    if unknown := [test.name for test in sample if test not in labels]:
        sys.exit(f"{CONFIGURATION}: `every-run` names {unknown[0]}, which is not a test of the second tier")
    return list(suites.values()), Suite(EVERY_RUN, tests=sample)


def untested_sources(root: Path, suites: list[Suite]) -> list[str]:
    """Returns the source files that are neither an input of a suite nor declared in `first-tier` or `exempt`."""
    configuration = tomllib.loads((root / CONFIGURATION).read_text())
    declared = [path for key in ("first-tier", "exempt") for path in matches(root, configuration[key], key)]
    prefixes = tuple(f"{path}/" for path in declared + [path for suite in suites for path in suite.inputs])
    sources = [str(file) for file in tree_files(root) if file.suffix in SOURCE_SUFFIXES]
    return sorted(file for file in sources if not f"{file}/".startswith(prefixes))


def input_hashes(root: Path, suites: list[Suite]) -> dict[str, str]:
    """Hashes each suite's commands and tests, and the names and contents of its input files."""
    files = sorted(map(str, tree_files(root)))
    digests = {file: hashlib.sha256((root / file).read_bytes()).hexdigest() for file in files}
    hashes = {}
    for suite in suites:
        prefixes = tuple(f"{path}/" for path in suite.inputs)
        inputs = [(file, digests[file]) for file in files if f"{file}/".startswith(prefixes)]
        contents = json.dumps([suite.commands, [(test.target, test.name) for test in suite.tests], inputs])
        hashes[suite.name] = hashlib.sha256(contents.encode()).hexdigest()[:16]
    return hashes


def read_passes(root: Path) -> dict[str, str]:
    return tomllib.loads((root / PASSES).read_text()) if (root / PASSES).exists() else {}


def write_passes(root: Path, passes: dict[str, str]) -> None:
    (root / PASSES).write_text(PASSES_HEADING + "".join(f'{name} = "{passes[name]}"\n' for name in sorted(passes)))


def select(suites: list[Suite], hashes: dict[str, str], passes: dict[str, str], turn: int) -> dict[str, Decision]:
    """Selects the suites whose inputs have changed, and the next of the others from position `turn` on."""
    decisions = {}
    for suite in suites:
        if suite.nightly:
            decisions[suite.name] = Decision(False, f"it runs only with --all: {suite.nightly}")
        elif suite.name not in passes:
            decisions[suite.name] = Decision(True, "no pass is recorded")
        elif passes[suite.name] != hashes[suite.name]:
            decisions[suite.name] = Decision(True, "its inputs have changed since it last passed")
        else:
            decisions[suite.name] = Decision(False, "its inputs are the same as when it last passed")
    cycle = [suite.name for suite in suites if not suite.nightly]
    start = turn % len(cycle)
    if name := next((name for name in cycle[start:] + cycle[:start] if not decisions[name].runs), None):
        decisions[name] = Decision(True, "it is next in the rotation")
    return decisions


def commit_count() -> int:
    result = subprocess.run(["git", "rev-list", "--count", "HEAD"], capture_output=True, text=True, check=False)
    return int(result.stdout or 0)


def ignored_tests() -> dict[Test, str]:
    """Builds the tests, and returns the reason of each ignored one."""
    build = ["cargo", "test", "--locked", "--no-run", "--quiet", "--message-format=json-render-diagnostics"]
    result = subprocess.run(build, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        sys.exit("the tests do not compile")
    labels = {}
    for message in map(json.loads, result.stdout.splitlines()):
        if not (message.get("executable") and message["profile"]["test"]):
            continue
        listing = subprocess.check_output([message["executable"], "--list", "--ignored"], text=True)
        # With --bench, the harness runs no test, but prints the reason of each ignored one.
        report = subprocess.check_output([message["executable"], "--bench", "--color=never"], text=True)
        reasons = dict(re.findall(r"^test (\S+) .*\.\.\. ignored, (.*)$", report, re.MULTILINE))
        for name in re.findall(r"^(\S+): test$", listing, re.MULTILINE):
            labels[Test(message["target"]["name"], name)] = reasons.get(name, "")
    return labels


def passed_tests(target: str, output: str) -> set[Test]:
    """Reads the list of successes, which the harness prints last with --show-output."""
    names = re.findall(r"^successes:\n((?:    \S+\n)+)", output, re.MULTILINE)
    return {Test(target, name) for name in names[-1].split()} if names else set()


class Runner:
    """Runs suites, and records each whose commands and tests have all passed. A test of several suites runs once."""

    def __init__(self, root: Path, suites: list[Suite], hashes: dict[str, str]) -> None:
        self.root, self.suites, self.hashes = root, suites, hashes
        self.started: set[Test] = set()
        self.passed: set[Test] = set()
        self.succeeded: set[str] = set()
        self.lock = threading.Lock()
        # The test processes build their shared fixtures once.
        self.environment = {**os.environ, "GLOMERS_TEST_RUN": str(uuid.uuid4())}

    def call(self, command: list[str]) -> tuple[bool, str, float]:
        """Returns whether a command succeeded, its output and its CPU time."""
        # A pipe would stay open for as long as any descendant lives.
        with (
            tempfile.TemporaryFile("w+", errors="replace") as log,
            tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary,
        ):
            # Browsers, package managers and killed compilers do not remove their temporary files.
            environment = {**self.environment, "TMPDIR": temporary}
            child = subprocess.Popen(
                command, cwd=self.root, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
            _, status, usage = os.wait4(child.pid, 0)
            child.returncode = status
            log.seek(0)
            return status == 0, log.read(), usage.ru_utime + usage.ru_stime

    def test_command(self, target: str, names: Iterable[str]) -> list[str]:
        return ["cargo", "test", "--locked", "--test", target, "--", "--ignored", "--show-output", "--exact", *names]

    def run(self, suite: Suite) -> None:
        with self.lock:
            tests = [test for test in suite.tests if test not in self.started]
            self.started.update(tests)
        began, passed = time.monotonic(), set()
        results = [self.call(["bash", "-c", command]) for command in suite.commands]
        commands_passed = all(succeeded for succeeded, _, _ in results)
        for target in sorted({test.target for test in tests}):
            results.append(self.call(self.test_command(target, [test.name for test in tests if test.target == target])))
            passed |= passed_tests(target, results[-1][1])
        times = f"{time.monotonic() - began:.0f} s, {sum(seconds for _, _, seconds in results):.0f} CPU s"
        with self.lock:
            self.passed |= passed
            self.succeeded |= {suite.name} if commands_passed else set()
            for succeeded, output, _ in results:
                brief = re.sub(r"\nsuccesses:\n.*(?=\ntest result)", "", output, flags=re.DOTALL)
                print(brief if succeeded else output)
            is_ok = commands_passed and passed >= set(tests)
            print(f"== suite {suite.name}: {'ok' if is_ok else 'FAILED'} ({times})", flush=True)
            self.record()

    def has_passed(self, suite: Suite) -> bool:
        return suite.name in self.succeeded and self.passed >= set(suite.tests)

    def record(self) -> None:
        passes = read_passes(self.root)
        passes |= {suite.name: self.hashes.get(suite.name, "") for suite in self.suites if self.has_passed(suite)}
        write_passes(self.root, {name: value for name, value in passes.items() if name in self.hashes})

    def run_all(self) -> list[str]:
        """Returns the names of the suites that failed."""
        # Two at a time, because the last test of a suite leaves cores idle.
        with ThreadPoolExecutor(2) as pool:
            list(pool.map(self.run, self.suites))
        return [suite.name for suite in self.suites if not self.has_passed(suite)]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="SUITE", help="run only these suites")
    parser.add_argument("--all", action="store_true", help="run every suite")
    parser.add_argument("--dry-run", action="store_true", help="print which suites would run")
    arguments = parser.parse_args()
    os.chdir(ROOT)
    suites, sample = load(ROOT, ignored_tests())
    hashes = input_hashes(ROOT, suites)
    if unknown := [name for name in arguments.names if name not in hashes]:
        parser.error(f"there is no suite `{unknown[0]}`; choose from {', '.join(sorted(hashes))}")
    if arguments.all or arguments.names:
        decisions = dict.fromkeys(hashes, Decision(False, "it was not requested"))
        decisions |= dict.fromkeys(hashes if arguments.all else arguments.names, Decision(True, "it was requested"))
        selected = []
    else:
        decisions = select(suites, hashes, read_passes(ROOT), commit_count())
        selected = [sample]
        print(f"running  {sample.name}: it is part of every run")
    for name, decision in sorted(decisions.items(), key=lambda item: (not item[1].runs, item[0])):
        print(f"{'running ' if decision.runs else 'left out'} {name}: {decision.reason}", flush=True)
    if arguments.dry_run:
        return
    selected = [suite for suite in suites if decisions[suite.name].runs] + selected
    if failed := Runner(ROOT, selected, hashes).run_all():
        sys.exit(f"failed suites: {', '.join(failed)}")
    print(f"{len(selected)} suites passed; {sum(not decision.runs for decision in decisions.values())} were left out")


if __name__ == "__main__":
    main()
