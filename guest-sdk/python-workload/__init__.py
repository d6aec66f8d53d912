"""Write a workload in Python: what clients ask of the nodes under test, and what must come of it. In a file `workload.py`:

    from glomers import JUDGE, Finding, Workload, ok, request

    class Echo(Workload):
        operations = {"echo": "write"}
        checks = {"echoes": JUDGE}

        def next(self, worker, elapsed_ms, draws):
            return "echo", draws.randrange(128)

        def begin(self, worker, f, value):
            return request(type="echo", echo=value)

        def reply(self, worker, f, value, reply):
            return ok(reply["echo"])

        def judge(self, history):
            for entry in history:
                if entry.kind == "ok" and entry.value != history[entry.invoked].value:
                    yield Finding("an echo is wrong", f"process {entry.process} got {entry.value}", [(entry, "this")])

`host test -w echo --plugin …` runs it once `host build` has made `echo-workload.wasm` of its directory.

What a workload knows lies in `self` and nowhere else. All that is random comes from `draws`, a `random.Random`, so that the bench
can do a run again, make it smaller and search it. `print` shows lines on the terminal.

Modules are imported when the component is built, and there are no files later: put every `import` at the top.
"""

import random
from dataclasses import dataclass, field
from typing import Any

JUDGE = ("by-itself", None)
"""The workload judges the history: `Workload.judge`."""

LINEARIZABLE = ("model", "fresh")
"""There must be an order of the operations that `Workload.step` allows, and that agrees with real time."""

SESSION_READS = ("model", "by-session")
"""The same, but a read may show anything from the past that its process has not gone beyond."""

COUNTER = ("counter", None)
"""A sum: `add` of an integer, and `read`."""

UNIQUE_IDS = ("unique-ids", None)
"""`generate` returns a value that nobody got before."""

REGISTERS = ("registers", None)
"""Linearizable registers: `read` of `[key, null]`, `write` of `[key, value]`, `cas` of `[key, [from, to]]`."""

KAFKA = ("kafka", None)
"""Logs with offsets: `send`, `poll`, `assign`, `crash`."""


def stale_reads(lag_ms: int) -> tuple[str, Any]:
    """Like `LINEARIZABLE`, but a read may show what was true so long before it began."""
    return "model", lag_ms


def set_full(add: str = "add") -> tuple[str, Any]:
    """Every element that was added must be read in the end: `add` of an element, and `read` of a list."""
    return "set-full", add


def list_append(*models: str) -> tuple[str, Any]:
    """Transactions, `txn` of `["append", key, element]` and `["r", key, null]`, with the models they must satisfy."""
    return "list-append", list(models)


def rw_register(*models: str) -> tuple[str, Any]:
    """Transactions, `txn` of `["w", key, value]` and `["r", key, null]`, with the models they must satisfy."""
    return "rw-register", list(models)


def projected(check: tuple[str, Any]) -> tuple[str, Any]:
    """The same check on the history as `Workload.project` shows it."""
    return "projected", check


def availability(fraction: float) -> tuple[str, Any]:
    """This fraction of all operations must succeed."""
    return "availability", fraction


@dataclass
class Context:
    """What a run is made with."""

    nodes: list[str]
    """The nodes, in the cluster's order. Worker `w` talks to node `w` modulo their number."""
    workers: int
    """How many clients work side by side, numbered from 0."""
    latency_ms: int
    """Mean one-way latency between nodes."""
    options: dict[str, str]
    """The value of every option in `Workload.options`."""


@dataclass
class Entry:
    """An entry of a history."""

    index: int
    time_ns: int
    kind: str
    """`invoke`, `ok`, `fail` or `info`."""
    process: int
    f: str
    value: Any
    """The argument if it begins, and the result if it has happened."""
    error: Any
    is_final: bool
    invoked: int = -1
    """Of a completion, where the operation began."""


@dataclass
class Finding:
    """Something that is wrong with a run."""

    rule: str
    """Which rule was broken, in a few words that are always the same."""
    text: str
    """What happened, in a sentence without a full stop."""
    involved: list[tuple[Entry, str]] = field(default_factory=list)
    """What one has to look at, in the order in which to look, each with its part in it."""


@dataclass
class Step:
    """What a client does next. `request`, `ok`, `fail`, `info` and `crash` make one."""

    kind: str
    value: Any = None


def request(**body: Any) -> Step:
    """Sends this body, and waits for the reply."""
    return Step("request", body)


def ok(result: Any = None) -> Step:
    """The operation has happened."""
    return Step("ok", result)


def fail(reason: str) -> Step:
    """It has not happened, and never will."""
    return Step("fail", reason)


def info(reason: str) -> Step:
    """Nobody knows whether it has happened."""
    return Step("info", reason)


def crash() -> Step:
    """The client crashes on purpose."""
    return Step("crash")


class WrongReply(Exception):
    """A reply is not the right one. Raise it in `reply` or `set_up`."""


class Refused(Exception):
    """The workload cannot work like this. Raise it in `start`, or in `accept` for an operation that makes no sense."""


class Workload:
    """A workload. Workers are numbered from 0; each has at most one operation in hand."""

    operations: dict[str, str] = {}
    """Each operation with what it is: a `read` changes nothing, a `write` may, and an `attempt` may fail each time."""
    options: dict[str, tuple[str, str]] = {}
    """What can be chosen with `--option name=value`: what it is for, and its value if nothing is said."""
    checks: dict[str, tuple[str, Any]] = {}
    """All that must hold, by name."""
    watches: tuple[str, ...] = ()
    """What `watch` is told of: `messages`, `states`, or both."""
    final_phase = False
    """Whether there are final operations, after the faults have been healed and it has been quiet for a while."""

    timeout_ms = 5_000
    """How long clients wait for each reply."""
    reusable_clients = False
    """Whether a client goes on under the same name after an operation whose outcome nobody knows."""
    maps_errors = True
    """Whether an error that says for certain that nothing has happened makes an operation fail."""

    def start(self, context: Context) -> None:
        """Begins a run."""

    def accept(self, f: str, value: Any) -> None:
        """Raises `Refused` if `begin` cannot do this. Asked of what people write in schedules."""

    def setup(self, node: str) -> dict[str, Any] | None:
        """A request that each node must answer before the load begins."""

    def set_up(self, node: str, reply: dict[str, Any]) -> None:
        """The reply to it."""

    def next(self, worker: int, elapsed_ms: int, draws: random.Random) -> tuple[str, Any] | None:
        """The next operation for a free worker, as `f` and value, or `None` if there is nothing for it now."""
        raise NotImplementedError

    def next_final(self, worker: int, elapsed_ms: int) -> tuple[str, Any] | tuple[str, Any, int] | None:
        """The same in the final phase; `None` if the worker is done.

        An optional third element delays the operation by that many milliseconds. Delay each retry of a refused request, because
        virtual time does not advance during immediate retries if the test has no latency.
        """

    def begin(self, worker: int, f: str, value: Any) -> Step:
        """A worker begins an operation: one of `next` or `next_final`, or one from a record.

        When a run is made smaller, what an operation quotes, such as a token that an earlier one got, may not have come. No client
        would send that: return `fail("…")`.
        """
        raise NotImplementedError

    def reply(self, worker: int, f: str, value: Any, reply: dict[str, Any]) -> Step:
        """The reply to a worker's request, which is no error. `reply["field"]` makes it a wrong one if there is no such field."""
        raise NotImplementedError

    def refuse(self, worker: int, f: str, value: Any, code: int, text: str) -> Step | None:
        """An error is the reply. With `None` it ends the operation, as its code says."""

    def observe(self, worker: int, completion: Entry) -> None:
        """A worker's operation has been completed, by whatever outcome."""

    def reconnect(self, worker: int) -> None:
        """A worker has a new client, which remembers nothing."""

    def judge(self, history: list[Entry]) -> list[Finding]:
        """All that is wrong, the gravest first. For the check `JUDGE`."""
        raise NotImplementedError

    def project(self, check: str, entry: Entry) -> tuple[str, Any] | None:
        """What an entry is to a `projected` check, as `f` and value; `None` if it is nothing."""
        raise NotImplementedError

    def watch(self, time_ns: int, event: dict[str, Any]) -> list[Finding]:
        """Takes what happened in the cluster, and returns what is wrong. The event has `kind`, which is `sent` or `received` with
        `src`, `dest` and `body`, or `changed` with `node` and `state`. Time counts from the beginning of the load.
        """
        raise NotImplementedError

    def part(self, f: str, value: Any) -> Any:
        """The part of the system that an operation is about, if what it does depends on no other. For checks with a model."""

    def initial(self, part: Any) -> Any:
        """The state of a part before anything has happened: anything that JSON can say."""
        raise NotImplementedError

    def step(self, state: Any, f: str, value: Any, seen: Any) -> list[tuple[Any, Any]]:
        """All that may become of an operation in a state: what is then, and what the client gets; nothing if it cannot happen.

        `seen` is what the client got, `None` if that is not known.
        """
        raise NotImplementedError
