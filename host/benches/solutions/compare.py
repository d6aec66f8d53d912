#!/usr/bin/env python3
"""Measures the CPU time of plain solutions of challenges 3d and 5a. It needs Linux.

    host/benches/solutions/compare.py HOST growth [LANGUAGE...]
    host/benches/solutions/compare.py HOST probation

`growth` sends one node its share of each challenge, and then ten times that. `LANGUAGE.txt` runs both as a plugin and natively,
where `LANGUAGE-native.txt` replaces the SDK. `probation` compares a JavaScript node after a hot swap with one that has had none.
"""

import json
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
PEERS = ["n1", "n2", "n3", "n4"]

# The solution's file, the native SDK's file, and the native command.
LANGUAGES = {
    "js": ("plugin.js", "glomers/index.js", ["node", "plugin.js"]),
    "python": ("plugin.py", "glomers.py", ["python3", "-c", "import asyncio, glomers, plugin; asyncio.run(glomers.serve())"]),
    "go": ("plugin.go", "glomers/node.go", ["./native"]),
}

Body = dict[str, Any]


def line(src: str, body: Body) -> bytes:
    return json.dumps({"src": src, "dest": "n0", "body": body}).encode() + b"\n"


class Node:
    """A running node, with its clients and its neighbours. These leave `open_calls` calls unanswered."""

    def __init__(self, command: list[str], project: Path, open_calls: int = 0) -> None:
        pipe = subprocess.PIPE
        self.process: Any = subprocess.Popen(command, cwd=project, stdin=pipe, stdout=pipe, stderr=pipe)
        self.open_calls = open_calls
        self.replies: deque[bytes] = deque()
        self.exchange([{"type": "init", "node_id": "n0", "node_ids": ["n0", *PEERS]}])

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()

    def cpu_seconds(self) -> float:
        # This is how Linux numbers the CPU clock of a process.
        return time.clock_gettime(~self.process.pid << 3 | 2)

    def exchange(self, requests: list[Body]) -> float:
        """The CPU time that the node takes for these requests, and for the neighbours' replies that are due."""
        began = self.cpu_seconds()
        due = [self.replies.popleft() for _ in range(len(self.replies) - self.open_calls)]
        self.process.stdin.write(b"".join(due + [line("c1", {**body, "msg_id": n}) for n, body in enumerate(requests, 1)]))
        self.process.stdin.flush()
        for _ in range(sum(1 + len(PEERS) * (body["type"] == "broadcast") for body in requests)):
            output = self.process.stdout.readline()
            if b'_ok"' not in output:
                call = json.loads(output)
                assert call["dest"] in PEERS, call
                self.replies.append(line(call["dest"], {"type": "broadcast_ok", "in_reply_to": call["body"]["msg_id"]}))
        return self.cpu_seconds() - began


def broadcasts(scale: int) -> Iterator[list[Body]]:
    """Each of the 25 nodes gets all 1,000 values, and its share of as many reads."""
    for first in range(0, 1000 * scale, 25):
        yield [*({"type": "broadcast", "message": value} for value in range(first, first + 25)), {"type": "read"}]


def log_operations(scale: int) -> Iterator[list[Body]]:
    """20,000 operations. Each key gets 1,000 messages, and a poll returns the latest ones."""
    for first in range(0, 10_000 * scale, 50):
        key, offset = str(first // 1000), first % 1000
        requests: list[Body] = []
        for value in range(offset, offset + 50):
            requests.append({"type": "send", "key": key, "msg": value})
            requests.append({"type": "poll" if value % 3 else "commit_offsets", "offsets": {key: max(value - 4, 0)}})
        yield requests


def growth(language: str, plugin: list[str], project: Path) -> None:
    _, sdk, native = LANGUAGES[language]
    for file in (project / "glomers").glob("*.*"):
        if file.name != "go.mod":
            file.unlink()
    shutil.copy(HERE / f"{language}-native.txt", project / sdk)
    if language == "go":
        subprocess.run(["go", "build", "-o", "native"], cwd=project, check=True)
    for challenge, load in ("3d", broadcasts), ("5a", log_operations):
        for scale in 1, 10:
            # A round trip takes 200 ms, in which ten values arrive.
            calls = 10 * scale * len(PEERS)
            with closing(Node(plugin, project, calls)) as one, closing(Node(native, project, calls)) as other:
                ours, theirs = map(sum, zip(*((one.exchange(it), other.exchange(it)) for it in load(scale)), strict=True))
            print(f"{language}, {challenge} x{scale}: plugin {ours:.2f} s, native {theirs:.2f} s, ratio {ours / theirs:.2f}")


def probation(language: str, plugin: list[str], project: Path) -> None:
    with closing(Node(plugin, project)) as plain, closing(Node(plugin, project)) as swapped:
        # Only a different version gets a probation, so append a custom section.
        with open(plugin[-1], "ab") as file:
            file.write(b"\0\5\4next")
        swapped.process.send_signal(signal.SIGHUP)
        next(entry for entry in swapped.process.stderr if b"swapped the plugin" in entry)
        groups = (requests[first : first + 5] for requests in log_operations(1) for first in range(0, len(requests), 5))
        before, after = zip(*((plain.exchange(it), swapped.exchange(it)) for it in groups), strict=True)
    metrics: dict[str, Callable[[Any], float]] = {
        "mean": statistics.fmean,
        "99th percentile": lambda times: statistics.quantiles(times, n=100)[-1],
        "maximum": max,
    }
    for name, metric in metrics.items():
        usual, raised = 1000 * metric(before), 1000 * metric(after)
        print(f"{language}, {name} of five requests: {usual:.2f} ms, on probation {raised:.2f} ms, ratio {raised / usual:.1f}")


def main() -> None:
    measurements = {"growth": growth, "probation": probation}
    if len(sys.argv) < 3 or sys.argv[2] not in measurements or not set(sys.argv[3:]) <= set(LANGUAGES):
        sys.exit(__doc__)
    host = str(Path(sys.argv[1]).resolve())
    for language in ["js"] if sys.argv[2] == "probation" else sys.argv[3:] or LANGUAGES:
        with tempfile.TemporaryDirectory() as place:
            project = Path(place, "mine")
            subprocess.run([host, "new", "mine", "--lang", language], cwd=place, check=True, stdout=subprocess.DEVNULL)
            shutil.copy(HERE / f"{language}.txt", project / LANGUAGES[language][0])
            subprocess.run([host, "build", "--release"], cwd=project, check=True, stdout=subprocess.DEVNULL)
            measurements[sys.argv[2]](language, [host, "--plugin", str(project / "plugins/mine.wasm")], project)


if __name__ == "__main__":
    main()
