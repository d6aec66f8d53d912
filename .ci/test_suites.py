#!/usr/bin/env python3
"""Tests the selection of suites on a copy of the checkout, their time limit, their passes and resumed runs.

It compiles nothing.
"""

import contextlib
import io
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import tomllib
import unittest
from pathlib import Path
from unittest import mock

import suites
from lint import ROOT, tree_files
from progress import RECORDS, Progress, results_in
from suites import Pass, Runner, Suite, Test

CONFIGURATION = tomllib.loads((ROOT / suites.CONFIGURATION).read_text())
# Stands in for the listing of the built tests.
LABELS = {Test("languages", f"{name}_tests::example"): f"suite: {name}" for name in CONFIGURATION["suites"]}
LABELS |= {Test(*line.split()): "suite: modules" for line in CONFIGURATION["every-run"]}


class Selection(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        for file in tree_files(ROOT):
            (cls.root / file).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / file, cls.root / file)
        cls.suites, _ = suites.load(cls.root, LABELS)
        cls.hashes = suites.input_hashes(cls.root, cls.suites)
        cls.passes = {name: Pass(inputs) for name, inputs in cls.hashes.items()}

    def due_after(self, name, text):
        """The suites that are due while a file has this text. `None` removes the file."""
        file = self.root / name
        original = file.read_bytes() if file.exists() else None
        file.parent.mkdir(parents=True, exist_ok=True)
        file.unlink() if text is None else file.write_text(text)
        try:
            current, _ = suites.load(self.root, LABELS)
            decisions = suites.select(current, suites.input_hashes(self.root, current), self.passes, 0)
        finally:
            file.unlink() if original is None else file.write_bytes(original)
        return {name for name, decision in decisions.items() if decision.runs and "changed" in decision.reason}

    def test_a_change_to_an_sdk_selects_the_suites_that_use_it(self):
        self.assertEqual(self.due_after("guest-sdk/go/node.go", "changed"), {"go", "go-workers", "swap-edits"})
        self.assertEqual(self.due_after("guest-sdk/c/glomers.c", "changed"), {"c", "cpp"})

    def test_the_guide_selects_only_the_suites_that_run_its_code(self) -> None:
        self.assertEqual(self.due_after("guest-sdk/src/guide/faults.md", "changed"), {"guide", "rust-swaps"})
        for name in ["guest-sdk/src/lib.rs", "guest-sdk/src/new/mod.rs"]:
            self.assertLess({"adapters", "mutants"}, self.due_after(name, "changed"), name)

    def test_a_new_file_and_a_removed_file_are_changes(self):
        self.assertEqual(self.due_after("guest-sdk/zig/new.zig", ""), {"zig"})
        self.assertEqual(self.due_after("host/packaging/install.sh", None), {"packaging"})

    def test_a_change_to_a_test_or_its_fixture_selects_its_suite(self):
        self.assertEqual(self.due_after("host/tests/languages/nats_tests.rs", ""), {"nats"})
        self.assertEqual(self.due_after("host/tests/languages/nats_tests/input.json", ""), {"nats"})

    def test_other_files_select_nothing(self):
        for name in ["CHANGELOG.md", "guest-sdk/gopher.txt", "guest-sdk/python/__pycache__/a.pyc", ".ci/passes.toml"]:
            self.assertEqual(self.due_after(name, "changed"), set(), name)

    def test_the_code_of_every_language_is_an_input_of_a_suite(self):
        inputs = tuple(f"{path}/" for suite in self.suites for path in suite.inputs)
        code = ("guest-sdk/", "plugins/lang/", "host/crates/toolchains/src/", "host/tests/programs/")
        files = [str(file) for file in tree_files(self.root) if str(file).startswith(code)]
        self.assertEqual([file for file in files if not f"{file}/".startswith(inputs)], [])

    def test_a_submodule_selects_the_suites_of_its_parent(self) -> None:
        self.assertEqual(self.due_after("host/src/cli/cluster/upgrade.rs", "changed"), {"guide", "nats", "replication"})

    def test_code_of_the_first_tier_selects_nothing(self) -> None:
        self.assertEqual(self.due_after("host/crates/simulator/src/workload/echo.rs", "changed"), set())

    def test_every_source_file_has_a_suite_or_is_declared(self) -> None:
        advice = f"in {suites.CONFIGURATION}, add these to the inputs of the suites that test them, or to `first-tier`"
        # The guide has the whole CLI as an input, but runs only some of its commands.
        others = [suite for suite in self.suites if suite.name != "guide"]
        self.assertEqual(suites.untested_sources(self.root, others), [], advice)

    def test_a_new_source_file_is_untested_unless_its_directory_is_listed(self) -> None:
        names = ["host/crates/new/src/lib.rs", "host/core/protocol/src/new.rs", "host/core/stdio/src/new.rs"]
        for file in (self.root / name for name in names):
            file.parent.mkdir(parents=True, exist_ok=True)
            file.touch()
            self.addCleanup(file.unlink)
        self.assertEqual(set(suites.untested_sources(self.root, self.suites)) & set(names), {names[0]})

    def test_the_rotation_adds_one_suite_and_reaches_each(self):
        def running(passes, turn):
            return {name for name, it in suites.select(self.suites, self.hashes, passes, turn).items() if it.runs}

        cycle = [suite.name for suite in self.suites if not suite.nightly]
        self.assertEqual([running(self.passes, turn) for turn in range(len(cycle))], [{name} for name in cycle])
        self.assertEqual(running({**self.passes, cycle[0]: Pass("old")}, 0), set(cycle[:2]))
        self.assertEqual(running({}, 0), set(cycle))

    def test_an_ignored_test_outside_every_suite_is_an_error(self):
        for label in ["", "too slow", "suite: ", "suite: golang", "suite: go golang"]:
            with self.assertRaisesRegex(SystemExit, "lost of node needs"):
                suites.load(self.root, {**LABELS, Test("node", "lost"): label})

    def test_a_suite_without_tests_is_an_error(self):
        with self.assertRaisesRegex(SystemExit, "`zig` has no test"):
            suites.load(self.root, {test: label for test, label in LABELS.items() if label != "suite: zig"})


class FakeRunner(Runner):
    """A test passes if its name starts with `good`. A test named `absent` does not run."""

    def test_command(self, target, names):
        self.calls += names
        passed = "".join(f"    {name}\n" for name in names if name.startswith("good"))
        status = int(any(name.startswith("bad") for name in names))
        return ["sh", "-c", f'printf "\\nsuccesses:\\n\\nsuccesses:\\n{passed}\\ntest result"; exit {status}']


class Recording(unittest.TestCase):
    def test_only_a_suite_whose_tests_and_commands_all_passed_is_recorded(self):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / ".ci").mkdir()
        good, shared, bad, absent = (Test("t", name) for name in ["good", "good_shared", "bad", "absent"])
        selected = [
            Suite("failing", tests=[shared, bad]),
            Suite("passing", commands=["true"], tests=[good, shared]),
            Suite("shares-a-failure", tests=[bad]),
            Suite("incomplete", tests=[absent]),
            Suite("failing-command", commands=["false", "true"]),
        ]
        old = Pass("old", 7)
        suites.write_passes(root, dict.fromkeys(["failing", "left-out", "removed"], old))
        hashes = {suite.name: "new" for suite in selected} | {"left-out": "new"}
        runner = FakeRunner(root, selected, hashes, lambda: 0, is_limited=False)
        runner.calls = []
        with contextlib.redirect_stdout(io.StringIO()):
            failed = runner.run_all()
        self.assertEqual(failed, ["failing", "shares-a-failure", "incomplete", "failing-command"])
        self.assertEqual(suites.read_passes(root), {"failing": old, "left-out": old, "passing": Pass("new", 0)})
        self.assertEqual(sorted(runner.calls), ["absent", "bad", "good", "good_shared"])


class TimeLimit(unittest.TestCase):
    """Runs the script on a simulated clock, with one suite at a time. Each takes ten minutes."""

    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.chdir(self.root))
        (self.root / ".ci").mkdir()
        self.passes = {
            "short": Pass("old", 60),
            "unmeasured": Pass("old"),
            "long": Pass("old", 40 * 60),
            "unchanged": Pass("new", 1),
            "medium": Pass("old", 600),
        }
        self.failing = ""

    def run_script(self, elapsed_seconds: int, *arguments: str) -> list[str]:
        """Returns the suites that started."""
        started: list[str] = []

        def call(_: Runner, command: list[str], _log: Path | None = None) -> tuple[bool, str, float]:
            started.append(command[-1])
            return command[-1] != self.failing, "", 0

        suites.write_passes(self.root, self.passes)
        sample, *others = (Suite(name, commands=[name]) for name in ["sample", *self.passes])
        with (
            mock.patch.multiple(suites, ROOT=self.root, ignored_tests=dict, commit_count=int),
            mock.patch.object(suites, "load", return_value=(others, sample)),
            mock.patch.object(suites, "input_hashes", return_value=dict.fromkeys(self.passes, "new")),
            mock.patch.multiple(Runner, call=call, concurrent_suites=1),
            mock.patch("sys.argv", ["suites.py", f"--elapsed={elapsed_seconds}", *arguments]),
            contextlib.redirect_stdout(io.StringIO()) as self.output,
        ):
            suites.main(lambda: 1_000_000 + 600 * len(started))
        return started

    def test_the_cheapest_due_suites_start_first(self) -> None:
        self.assertEqual(self.run_script(0), ["sample", "short", "medium", "long", "unmeasured", "unchanged"])
        self.assertNotIn("still due", self.output.getvalue())

    def test_no_suite_starts_after_55_minutes(self) -> None:
        self.assertEqual(self.run_script(45 * 60), ["sample", "short"])
        self.assertEqual(self.run_script(45 * 60 + 1), ["sample"])
        self.assertEqual(self.run_script(55 * 60 + 1), [])

    def test_no_suite_starts_that_would_end_after_85_minutes(self) -> None:
        self.assertIn("long", self.run_script(15 * 60))
        self.assertEqual(self.run_script(15 * 60 + 1), ["sample", "short", "medium", "unmeasured"])

    def test_the_rest_are_listed_and_stay_due(self) -> None:
        self.run_script(45 * 60)
        summary = "2 suites passed; 1 were left out\nstill due, because time ran out: long, medium, unmeasured\n"
        self.assertIn(summary, self.output.getvalue())
        self.assertEqual(suites.read_passes(self.root), self.passes | {"short": Pass("new", 600)})

    def test_a_failure_is_reported_beside_the_rest(self) -> None:
        self.failing = "short"
        with self.assertRaisesRegex(SystemExit, "failed suites: short\n  short: short$"):
            self.run_script(45 * 60)
        self.assertIn("still due", self.output.getvalue())

    def test_requested_suites_have_no_limit_and_the_longest_start_first(self) -> None:
        self.assertEqual(self.run_script(99 * 60, "--all"), ["unmeasured", "long", "medium", "short", "unchanged"])
        self.assertEqual(self.run_script(99 * 60, "short", "long"), ["long", "short"])


def write_script(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
    file.chmod(0o755)


class TreeState(unittest.TestCase):
    def test_every_change_starts_a_new_record_except_in_passes_and_ignored_files(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / ".ci").mkdir()
        (root / ".gitignore").write_text("/target\n")
        file, records = root / "notes.md", [Progress.of_tree(root)]
        for change in [file.touch, lambda: file.write_text("a"), lambda: file.chmod(0o755), lambda: file.rename(root / "b")]:
            change()
            self.assertNotIn(Progress.of_tree(root), records)
            records.append(Progress.of_tree(root))
        suites.write_passes(root, {"go": Pass("new")})
        (root / "target/output").touch()
        self.assertEqual(Progress.of_tree(root), records[-1])

    def test_only_complete_lines_of_the_outer_harness_are_results(self) -> None:
        lines = "test a ... ok\ntest b ... FAILED\ntest c - should panic ... ok\ntest d ... ignored\ntest e ... \n"
        for heading in ["successes", "failures"]:
            output = f"{lines}\n{heading}:\n\ntest b ... ok\ntest nested ... ok\n"
            self.assertEqual(results_in(output), {"a": True, "b": False, "c": True})


# Stands in for Cargo and for other checks. It appends each test to target/calls. A file in target makes a test fail or hang.
HARNESS = """#!/bin/bash
passed=
for name; do
    echo "$name" >>target/calls
    if [ -e "target/hang-$name" ]; then echo hanging >"$NOTIFY"; exec sleep 600; fi
    if [ -e "target/fail-$name" ]; then echo "test $name ... FAILED"; else echo "test $name ... ok"; passed+="    $name\\n"; fi
done
printf "\\nsuccesses:\\n$passed\\n"
for name; do [ ! -e "target/fail-$name" ] || exit 1; done
"""

# Runs suites.py in the current directory, with two suites of HARNESS that share a test.
SUITES = """
import signal
from pathlib import Path
import suites
from suites import Runner, Suite, Test
signal.signal(signal.SIGINT, signal.default_int_handler)
first = Suite("first", commands=["./harness c1", "./harness c2"], tests=[Test("t-1", "a"), Test("t-1", "b"), Test("t-2", "a2")])
second = Suite("second", inputs=["input-of-second"], tests=[Test("t-1", "z"), Test("t-2", "a2")])
suites.ROOT, suites.ignored_tests = Path.cwd(), dict
suites.load = lambda *_: ([first, second], None)
Runner.concurrent_suites, Runner.test_command = 1, lambda _, target, names: ["./harness", *names]
suites.main()
"""


class Checkout(unittest.TestCase):
    """A tree whose checks are calls of HARNESS."""

    def setUp(self) -> None:
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.root / ".ci").mkdir()
        (self.root / "target").mkdir()
        (self.root / ".gitignore").write_text("/target\n__pycache__/\n")
        write_script(self.root / "harness", HARNESS)

    def take_calls(self) -> list[str]:
        file = self.root / "target/calls"
        calls = file.read_text().splitlines() if file.exists() else []
        file.unlink(missing_ok=True)
        return calls

    def run_with_failures(self, command: list[str], failing: list[str], **variables: str) -> list[str]:
        """Checks the exit status, keeps the lines of the output, and returns the checks that ran."""
        markers = [self.root / f"target/fail-{name}" for name in failing]
        for marker in markers:
            marker.touch()
        options = {"cwd": self.root, "env": os.environ | variables, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        result = subprocess.run(command, text=True, check=False, **options)
        for marker in markers:
            marker.unlink()
        self.assertEqual(result.returncode, int(bool(failing)), result.stdout)
        self.lines = result.stdout.splitlines()
        return self.take_calls()


class ResumedSuites(Checkout):
    everything = ("c1", "c2", "a", "b", "a2", "z")

    def run_suites(self, argument: str, *failing: str) -> tuple[str, ...]:
        command = [sys.executable, "-c", SUITES, argument]
        return tuple(self.run_with_failures(command, list(failing), PYTHONPATH=str(ROOT / ".ci")))

    def test_a_second_run_skips_each_suite_until_one_of_its_inputs_changes(self) -> None:
        self.assertEqual(self.run_suites("--all"), self.everything)
        self.assertRegex("\n".join(self.lines[-2:]), r"^ok +first \(\d+ s, \d+ CPU s\)\nok +second \(\d+ s, \d+ CPU s\)$")
        self.assertEqual(self.run_suites("--all"), ())
        self.assertEqual(self.lines[-2:], ["ok     first (passed earlier)", "ok     second (passed earlier)"])
        self.assertIn("left out first: it has passed here on its inputs", self.lines)
        (self.root / "input-of-no-suite").touch()
        self.assertEqual(self.run_suites("--all"), ())
        (self.root / "input-of-second").touch()
        self.assertEqual(self.run_suites("--all"), ("a2", "z"))
        self.assertEqual(self.run_suites("--all"), ())

    def test_a_clone_runs_everything_despite_the_committed_passes(self) -> None:
        self.run_suites("--all")
        shutil.rmtree(self.root / RECORDS)
        self.assertEqual(suites.read_passes(self.root).keys(), {"first", "second"})
        self.assertEqual(self.run_suites("--all"), self.everything)

    def test_the_last_lines_name_the_failures_and_only_those_run_again(self) -> None:
        suites.write_passes(self.root, {"first": Pass("old", 900)})
        self.run_suites("--all", "c2", "b")
        self.assertEqual([line.split()[:2] for line in self.lines[-6:-4]], [["FAILED", "first"], ["ok", "second"]])
        self.assertEqual(self.lines[-4:], ["failed suites: first", "  first: t-1 b", "  first: ./harness c2", "  first: c2"])
        self.assertEqual(self.run_suites("--all", "b"), ("c2", "b"))
        self.assertEqual(suites.read_passes(self.root)["first"], Pass("old", 900))
        self.assertEqual(self.run_suites("--all"), ("b",))
        last = suites.read_passes(self.root)["first"]
        self.assertNotEqual(last.inputs, "old")
        self.assertEqual(last.seconds, 900)

    def test_a_named_suite_runs_again_and_its_failures_replace_the_passes(self) -> None:
        self.run_suites("--all")
        self.assertEqual(self.run_suites("first", "c1", "a"), self.everything[:-1])
        self.assertEqual(self.run_suites("--all"), ("c1", "a"))

    def test_a_stopped_run_continues_with_the_test_that_was_running(self) -> None:
        for stop in [signal.SIGINT, signal.SIGKILL]:
            shutil.rmtree(self.root / RECORDS, ignore_errors=True)
            (self.root / suites.PASSES).unlink(missing_ok=True)
            (self.root / "target/hang-b").touch()
            fifo = self.root / f"target/{stop.name}"
            os.mkfifo(fifo)
            environment = os.environ | {"PYTHONPATH": str(ROOT / ".ci"), "NOTIFY": str(fifo), "TMPDIR": str(fifo.parent)}
            options = {"cwd": self.root, "env": environment, "stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
            with subprocess.Popen([sys.executable, "-c", SUITES, "--all"], start_new_session=True, **options) as child:
                fifo.read_text()
                os.killpg(child.pid, stop)
            (self.root / "target/hang-b").unlink()
            self.assertEqual(self.take_calls(), ["c1", "c2", "a", "b"], stop)
            self.assertEqual(self.run_suites("--all"), ("b", "a2", "z"), stop)


class ResumedSteps(Checkout):
    """Runs a copy of .ci/run, in which each program is HARNESS."""

    checks = ("fmt", "test_suites.py", "book.py", "no-leftovers.sh", "clippy", "doc")

    def setUp(self) -> None:
        super().setUp()
        for name in ["run", "progress.py"]:
            shutil.copy(ROOT / ".ci" / name, self.root / ".ci")
        write_script(self.root / ".ci/lint.py", (ROOT / ".ci/lint.py").read_text().replace("    main()", "    pass"))
        (self.root / ".ci/tools.sh").touch()
        write_script(self.root / "bin/cargo", '#!/bin/sh\nexec ./harness "$1"\n')
        scripts = ["test_suites.py", "no-leftovers.sh", "suites.py"]
        for name in ["host/docs/book.py", "target/debug/host", *(f".ci/{script}" for script in scripts)]:
            write_script(self.root / name, f"#!/bin/sh\nexec ./harness {Path(name).name}\n")

    def run_steps(self, arguments: list[str], *failing: str) -> tuple[str, ...]:
        path = f"{self.root / 'bin'}:{os.environ['PATH']}"
        calls = self.run_with_failures([".ci/run", *arguments], list(failing), PATH=path)
        self.assertEqual("suites.py" in calls, not failing)
        return tuple(call for call in calls if call in self.checks)

    def test_a_run_continues_with_the_step_that_failed_until_a_file_changes(self) -> None:
        self.assertEqual(self.run_steps(["--all"], "clippy"), self.checks[:-1])
        self.assertEqual(self.run_steps(["--all"]), ("clippy", "doc"))
        self.assertEqual(self.run_steps(["--all"]), ())
        (self.root / "new").touch()
        self.assertEqual(self.run_steps(["--all"]), self.checks)

    def test_a_plain_run_skips_no_step_and_its_failure_replaces_the_pass(self) -> None:
        self.run_steps(["--all"])
        self.assertEqual(self.run_steps([], "clippy"), self.checks[:-1])
        self.assertEqual(self.run_steps(["--all"]), ("clippy",))


class TemporaryFiles(unittest.TestCase):
    def test_a_command_fails_if_it_leaves_a_file(self) -> None:
        for script, status in [('rm "$(mktemp)"', 0), ("mktemp", 1), ('mkdir "$TMPDIR/../once"', 1), ("exit 7", 7)]:
            command = [ROOT / ".ci/no-leftovers.sh", "sh", "-c", script]
            self.assertEqual(subprocess.run(command, capture_output=True, check=False).returncode, status, script)

    def test_the_files_of_a_suite_are_removed(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        succeeded, output, _ = Runner(root, [], {}, lambda: 0, is_limited=False).call(["mktemp"])
        self.assertTrue(succeeded)
        self.assertFalse(Path(output.strip()).exists())


if __name__ == "__main__":
    unittest.main()
