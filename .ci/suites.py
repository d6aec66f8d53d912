#!/usr/bin/env python3
"""Runs suites of the second tier of tests. They need the tools that .ci/run installs.

Without arguments it runs one test of each language, each suite whose inputs have changed since it last passed, and
one more suite in rotation. The cheapest start first, and none starts after 55 minutes.
suites.toml lists the suites. A pass is recorded in passes.toml; commit that file.
With --all it ignores those passes, and skips only the tests and commands that have passed here on the same inputs.
"""

import argparse
import json
import math
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
import tomllib
import uuid
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass, field
from pathlib import Path

from lint import CHECKS, ROOT, tree_files
from progress import PASSES, Progress, file_hashes, short_hash

CONFIGURATION = Path(".ci/suites.toml")
PASSES_HEADING = "# Each suite's last pass: the hash of its inputs, and its time. Only .ci/suites.py writes this file.\n"
# The name under which the tests of `every-run` are shown.
EVERY_RUN = "each-language"
SOURCE_SUFFIXES = {".rs", ".wit", *CHECKS}
# Both count from the start of .ci/run, which has 90 minutes.
LAST_START_SECONDS = 55 * 60
LAST_END_SECONDS = 85 * 60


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


ROTATION = Decision(True, "it is next in the rotation")


@dataclass(frozen=True)
class Pass:
    inputs: str
    # The wall time, if it was measured.
    seconds: int | None = None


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
    digests = file_hashes(root)
    hashes = {}
    for suite in suites:
        prefixes = tuple(f"{path}/" for path in suite.inputs)
        inputs = [(file, digest) for file, digest in digests.items() if f"{file}/".startswith(prefixes)]
        hashes[suite.name] = short_hash([suite.commands, [(test.target, test.name) for test in suite.tests], inputs])
    return hashes


def read_passes(root: Path) -> dict[str, Pass]:
    tables = tomllib.loads((root / PASSES).read_text()) if (root / PASSES).exists() else {}
    return {name: Pass(**table) for name, table in tables.items()}


def write_passes(root: Path, passes: dict[str, Pass]) -> None:
    text = PASSES_HEADING
    for name in sorted(passes):
        fields = [f"{key} = {json.dumps(value)}" for key, value in asdict(passes[name]).items() if value is not None]
        text += f"{name} = {{ {', '.join(fields)} }}\n"
    (root / PASSES).write_text(text)


def select(suites: list[Suite], hashes: dict[str, str], passes: dict[str, Pass], turn: int) -> dict[str, Decision]:
    """Selects the suites whose inputs have changed, and the next of the others from position `turn` on."""
    decisions = {}
    for suite in suites:
        if suite.nightly:
            decisions[suite.name] = Decision(False, f"it runs only with --all: {suite.nightly}")
        elif suite.name not in passes:
            decisions[suite.name] = Decision(True, "no pass is recorded")
        elif passes[suite.name].inputs != hashes[suite.name]:
            decisions[suite.name] = Decision(True, "its inputs have changed since it last passed")
        else:
            decisions[suite.name] = Decision(False, "its inputs are the same as when it last passed")
    cycle = [suite.name for suite in suites if not suite.nightly]
    start = turn % len(cycle)
    if name := next((name for name in cycle[start:] + cycle[:start] if not decisions[name].runs), None):
        decisions[name] = ROTATION
    return decisions


def recorded_seconds(passes: dict[str, Pass]) -> dict[str, int]:
    return {name: last.seconds for name, last in passes.items() if last.seconds is not None}


def cheapest_first(suites: list[Suite], decisions: dict[str, Decision], passes: dict[str, Pass]) -> list[Suite]:
    """Orders the selected suites. Those without a recorded time follow the others, and the one in rotation is last."""
    seconds = recorded_seconds(passes)
    selected = [suite for suite in reversed(suites) if decisions[suite.name].runs]
    return sorted(selected, key=lambda suite: (decisions[suite.name] == ROTATION, seconds.get(suite.name, math.inf)))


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
    """Runs suites, and records each whose commands and tests have all passed. A test of several suites runs once.

    `clock` returns the seconds since the start of .ci/run.
    """

    # The last test of a suite leaves cores idle.
    concurrent_suites = 2

    def __init__(
        self, root: Path, suites: list[Suite], hashes: dict[str, str], clock: Callable[[], float], is_limited: bool
    ) -> None:
        self.root, self.suites, self.hashes = root, suites, hashes
        self.clock, self.is_limited = clock, is_limited
        self.seconds = recorded_seconds(read_passes(root))
        self.postponed: set[str] = set()
        self.started: set[Test] = set()
        self.passed: set[Test] = set()
        self.passed_commands: set[str] = set()
        # The output of each command that failed.
        self.failed_commands: dict[str, str] = {}
        # The times of each suite that has ended, as the summary shows them.
        self.times: dict[str, str] = {}
        self.progress = {suite.name: Progress.of_inputs(root, hashes.get(suite.name, suite.name)) for suite in suites}
        self.resumed: set[str] = set()
        self.is_interrupted = False
        self.lock = threading.Lock()
        # The test processes build their shared fixtures once.
        self.environment = {**os.environ, "GLOMERS_TEST_RUN": str(uuid.uuid4())}

    def resume(self) -> None:
        """Skips the tests and commands that have passed here on the current inputs of all their suites."""
        outdated: set[Test] = set()
        for suite in self.suites:
            outdated |= set(suite.tests) - {Test(*test) for test in self.progress[suite.name].passed_tests()}
        self.passed = {test for suite in self.suites for test in suite.tests} - outdated
        self.started = set(self.passed)
        for suite in self.suites:
            commands = {command for command in suite.commands if self.progress[suite.name].marker(command).exists()}
            self.passed_commands |= commands
            if commands or not self.passed.isdisjoint(suite.tests):
                self.resumed.add(suite.name)

    def passed_earlier(self, suite: Suite) -> bool:
        return suite.name in self.resumed and not self.failures(suite)

    def call(self, command: list[str], kept_log: Path | None = None) -> tuple[bool, str, float]:
        """Returns whether a command succeeded, its output and its CPU time."""
        if self.is_interrupted:
            raise KeyboardInterrupt
        # A pipe would stay open for as long as any descendant lives.
        with (
            kept_log.open("w+", errors="replace") if kept_log else tempfile.TemporaryFile("w+", errors="replace") as log,
            tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as temporary,
        ):
            # Browsers, package managers and killed compilers do not remove their temporary files.
            environment = {**self.environment, "TMPDIR": temporary}
            child = subprocess.Popen(
                command, cwd=self.root, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )
            _, status, usage = os.wait4(child.pid, 0)
            child.returncode = status
            # Python interrupts only the main thread, which may notice Ctrl-C later than this one.
            if os.waitstatus_to_exitcode(status) == -signal.SIGINT:
                self.is_interrupted = True
                raise KeyboardInterrupt
            log.seek(0)
            return status == 0, log.read(), usage.ru_utime + usage.ru_stime

    def run_command(self, suite: Suite, command: str) -> tuple[bool, str, float]:
        marker = self.progress[suite.name].marker(command)
        marker.unlink(missing_ok=True)
        succeeded, output, cpu_seconds = self.call(["bash", "-c", command])
        if succeeded:
            marker.touch()
            self.passed_commands.add(command)
        else:
            self.failed_commands[command] = output
        return succeeded, output, cpu_seconds

    def test_command(self, target: str, names: Iterable[str]) -> list[str]:
        return ["cargo", "test", "--locked", "--test", target, "--", "--ignored", "--show-output", "--exact", *names]

    def new_log(self, target: str, tests: list[Test]) -> Path:
        """Creates a log that is part of the record of every suite with one of `tests`."""
        owners = [suite.name for suite in self.suites if not set(tests).isdisjoint(suite.tests)]
        log, *links = [self.progress[name].new_log(target) for name in owners]
        log.touch()
        for link in links:
            link.hardlink_to(log)
        return log

    def has_time_for(self, suite: Suite) -> bool:
        last_start = min(LAST_START_SECONDS, LAST_END_SECONDS - self.seconds.get(suite.name, 0))
        return not self.is_limited or self.clock() <= last_start

    def run(self, suite: Suite) -> None:
        with self.lock:
            if not self.has_time_for(suite):
                self.postponed.add(suite.name)
                return
            if self.passed_earlier(suite):
                self.times[suite.name] = "passed earlier"
                self.record()
                return
            commands = [command for command in suite.commands if command not in self.passed_commands]
            tests = [test for test in suite.tests if test not in self.started]
            self.started.update(tests)
        began, passed = self.clock(), set()
        results = [self.run_command(suite, command) for command in commands]
        for target in sorted({test.target for test in tests}):
            names = [test.name for test in tests if test.target == target]
            results.append(self.call(self.test_command(target, names), self.new_log(target, tests)))
            passed |= passed_tests(target, results[-1][1])
        duration = math.ceil(self.clock() - began)
        times = f"{duration} s, {sum(seconds for _, _, seconds in results):.0f} CPU s"
        with self.lock:
            if suite.name in self.resumed:
                # The time of a part must not replace the recorded time of the whole suite.
                times += ", resumed"
            else:
                self.seconds[suite.name] = duration
            self.times[suite.name] = times
            self.passed |= passed
            for succeeded, output, _ in results:
                brief = re.sub(r"\nsuccesses:\n.*(?=\ntest result)", "", output, flags=re.DOTALL)
                print(brief if succeeded else output)
            is_ok = self.passed_commands >= set(commands) and passed >= set(tests)
            print(f"== suite {suite.name}: {'ok' if is_ok else 'FAILED'} ({times})", flush=True)
            self.record()

    def failures(self, suite: Suite) -> list[str]:
        """Names the suite's tests and commands that have not passed, and the tests that failed in those commands."""
        names = [f"{test.target} {test.name}" for test in suite.tests if test not in self.passed]
        for command in suite.commands:
            if command not in self.passed_commands:
                output = self.failed_commands.get(command, "")
                names += [command, *re.findall(r"^test (.+) \.\.\. FAILED$", output, re.MULTILINE)]
        return names

    def has_passed(self, suite: Suite) -> bool:
        return suite.name in self.times and not self.failures(suite)

    def record(self) -> None:
        passes = read_passes(self.root)
        for suite in filter(self.has_passed, self.suites):
            passes[suite.name] = Pass(self.hashes.get(suite.name, ""), self.seconds.get(suite.name))
        write_passes(self.root, {name: value for name, value in passes.items() if name in self.hashes})

    def run_all(self) -> list[str]:
        """Returns the names of the suites that failed."""
        with ThreadPoolExecutor(self.concurrent_suites) as pool:
            try:
                list(pool.map(self.run, self.suites))
            except KeyboardInterrupt:
                self.is_interrupted = True
                sys.exit("interrupted")
        return [suite.name for suite in self.suites if suite.name not in self.postponed and not self.has_passed(suite)]

    def summary(self, decisions: dict[str, Decision]) -> str:
        """The totals, and then one line for each suite that was not left out or postponed."""
        # The suite in rotation was not due.
        due = sorted(name for name in self.postponed if decisions.get(name) != ROTATION)
        left_out = sum(not decision.runs for decision in decisions.values()) + len(self.postponed) - len(due)
        minutes, seconds = divmod(int(self.clock()), 60)
        text = f"\n== {minutes}:{seconds:02} finished\n"
        text += f"{sum(map(self.has_passed, self.suites))} suites passed; {left_out} were left out"
        if due:
            text += f"\nstill due, because time ran out: {', '.join(due)}\nrun .ci/suites.py to continue"
        for suite in sorted(self.suites, key=lambda suite: suite.name):
            if suite.name in self.times:
                text += f"\n{'ok    ' if self.has_passed(suite) else 'FAILED'} {suite.name} ({self.times[suite.name]})"
        return text


def main(clock: Callable[[], float] = time.monotonic) -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="SUITE", help="run only these suites, without a time limit")
    parser.add_argument("--all", action="store_true", help="run all that has not passed on its inputs, without a time limit")
    parser.add_argument("--dry-run", action="store_true", help="print which suites would run")
    parser.add_argument("--elapsed", type=int, default=0, metavar="SECONDS", help="the time that earlier steps took")
    arguments = parser.parse_args()
    began = clock() - arguments.elapsed
    os.chdir(ROOT)
    suites, sample = load(ROOT, ignored_tests())
    hashes = input_hashes(ROOT, suites)
    if unknown := [name for name in arguments.names if name not in hashes]:
        parser.error(f"there is no suite `{unknown[0]}`; choose from {', '.join(sorted(hashes))}")
    passes, is_requested = read_passes(ROOT), bool(arguments.all or arguments.names)
    if is_requested:
        decisions = dict.fromkeys(hashes, Decision(False, "it was not requested"))
        decisions |= dict.fromkeys(hashes if arguments.all else arguments.names, Decision(True, "it was requested"))
        # A long suite that started last would run alone.
        selected = cheapest_first(suites, decisions, passes)[::-1]
    else:
        decisions = select(suites, hashes, passes, commit_count())
        selected = [sample, *cheapest_first(suites, decisions, passes)]
        print(f"running  {sample.name}: it is part of every run")
    runner = Runner(ROOT, selected, hashes, lambda: clock() - began, is_limited=not is_requested)
    if arguments.all:
        runner.resume()
    skipped = {suite.name: Decision(False, "it has passed here on its inputs") for suite in selected if runner.passed_earlier(suite)}
    for name, decision in sorted((decisions | skipped).items(), key=lambda item: (not item[1].runs, item[0])):
        print(f"{'running ' if decision.runs else 'left out'} {name}: {decision.reason}", flush=True)
    if arguments.dry_run:
        return
    failed = runner.run_all()
    print(runner.summary(decisions), flush=True)
    if failed:
        lines = [f"  {suite.name}: {name}" for suite in selected if suite.name in failed for name in runner.failures(suite)]
        sys.exit("\n".join([f"failed suites: {', '.join(failed)}", *lines]))


if __name__ == "__main__":
    main()
