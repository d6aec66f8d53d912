"""What componentize-py turns into a component: it imports the workload and passes the contract's calls to it."""

import json
import random
import reprlib
from collections.abc import Callable
from typing import Any

import workload
from componentize_py_types import Err
from wit_world import exports
from wit_world.exports import client, definition, model, monitor
from wit_world.imports import host, types

from . import Context, Entry, Finding, Refused, Step, Workload, WrongReply


def _only_workload() -> type[Workload]:
    own = [
        thing
        for thing in vars(workload).values()
        if isinstance(thing, type) and issubclass(thing, Workload) and thing is not Workload
    ]
    if len(own) != 1:
        raise TypeError(f"workload.py must have exactly one subclass of Workload, but has {len(own)}")
    return own[0]


_KIND = _only_workload()
_current = _KIND()


class _Draws(random.Random):
    """The seed's own numbers, 32 bits at a time."""

    def getrandbits(self, k: int) -> int:
        words = (k + 31) // 32
        value = sum(host.random() << 32 * word for word in range(words))
        return value >> (32 * words - k)

    def random(self) -> float:
        return self.getrandbits(53) / (1 << 53)


_draws = _Draws()


def _ask[T](method: Callable[..., Any], convert: Callable[[Any], T], *arguments: Any) -> T:
    """What a method of the workload returns, as the contract has it. What is wrong with that is told with the method's name: no
    line of the author's is at work any more."""
    returned = method(*arguments)
    try:
        return convert(returned)
    except (AttributeError, TypeError, ValueError) as error:
        raise TypeError(f"{method.__qualname__} returned {reprlib.repr(returned)}: {error}") from None


def _ask_if_any[T](method: Callable[..., Any], convert: Callable[[Any], T], *arguments: Any) -> T | None:
    """The same for a method that may return `None`."""
    return _ask(method, lambda returned: None if returned is None else convert(returned), *arguments)


def _text(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)


def _operation(operation: tuple[str, Any]) -> types.Operation:
    match operation:
        case (str(f), value):
            return types.Operation(f, _text(value))
    raise TypeError('an operation must be a name and a value, as in `"read", None`')


def _final_operation(operation: Any) -> client.FinalOperation:
    match operation:
        case (f, value, int(delay_ms)) if delay_ms >= 0:
            return client.FinalOperation(_operation((f, value)), delay_ms)
        case (_, _, _):
            raise TypeError("the delay must be a whole number of milliseconds, and not negative")
    return client.FinalOperation(_operation(operation), 0)


def _entry(entry: types.Entry) -> Entry:
    kind = entry.kind.name.lower()
    value, error = json.loads(entry.value), json.loads(entry.error)
    return Entry(entry.index, entry.time_ns, kind, entry.process, entry.f, value, error, entry.is_final)


def _step(step: Step) -> client.Step:
    if not isinstance(step, Step):
        raise TypeError("a step must be the result of `request`, `ok`, `fail`, `info` or `crash`")
    match step.kind:
        case "request":
            return client.Step_Request(_text(step.value))
        case "ok":
            return client.Step_Ok(_text(step.value))
        case "fail":
            return client.Step_Fail(str(step.value))
        case "info":
            return client.Step_Info(str(step.value))
    return client.Step_Crash()


def _findings(findings: list[Finding]) -> list[types.Finding]:
    return [
        types.Finding(finding.rule, finding.text, [(entry.index, part) for entry, part in finding.involved])
        for finding in findings
    ]


def _transitions(after: list[tuple[Any, Any]]) -> list[model.Transition]:
    return [model.Transition(_text(state).encode(), _text(outcome)) for state, outcome in after]


class _MissingField(KeyError):
    """A reply lacks a field, which is the node's mistake. Any other `KeyError` is one of the workload."""


class _Reply(dict[str, Any]):
    def __missing__(self, field: str) -> Any:
        raise _MissingField(field)


def _reply(text: str) -> Any:
    return json.loads(text, object_hook=_Reply)


def _judge(kind: str, argument: Any) -> definition.Judge:
    match kind:
        case "by-itself":
            return definition.Judge_ByItself()
        case "counter":
            return definition.Judge_Counter()
        case "unique-ids":
            return definition.Judge_UniqueIds()
        case "registers":
            return definition.Judge_Registers()
        case "kafka":
            return definition.Judge_Kafka()
        case "set-full":
            return definition.Judge_SetFull(argument)
        case "availability":
            return definition.Judge_Availability(argument)
        case "list-append":
            return definition.Judge_ListAppend(argument)
        case "rw-register":
            return definition.Judge_RwRegister(argument)
    if argument == "fresh":
        return definition.Judge_Model(definition.Freshness_Fresh())
    if argument == "by-session":
        return definition.Judge_Model(definition.Freshness_BySession())
    return definition.Judge_Model(definition.Freshness_Stale(argument))


class Definition(exports.Definition):
    """Interface `definition`."""

    def describe(self) -> definition.Description:
        kinds = []
        for name, kind in _KIND.operations.items():
            if kind not in ("read", "write", "attempt"):
                raise ValueError(f"the operation {name!r} must be a `read`, a `write` or an `attempt`, not {kind!r}")
            kinds.append(definition.OperationKind(name, kind == "read", kind == "attempt"))
        options = [definition.OptionKind(name, *rest) for name, rest in _KIND.options.items()]
        checks = []
        for name, check in _KIND.checks.items():
            if not isinstance(check, tuple):
                raise TypeError(f"the check {name!r} must be one of the SDK's, such as `LINEARIZABLE`, not {check!r}")
            kind, argument = check
            is_projected = kind == "projected"
            judge = _judge(*argument) if is_projected else _judge(kind, argument)
            checks.append(definition.Check(name, judge, is_projected))
        watches = definition.Watched(0)
        for watched in _KIND.watches:
            watches |= definition.Watched[watched.upper()]
        return definition.Description(kinds, options, checks, _KIND.final_phase, watches)


class Client(exports.Client):
    """Interface `client`."""

    def start(self, context: client.Context) -> client.Behaviour:
        global _current
        _current = _KIND()
        options = dict(context.options)
        try:
            _current.start(Context(context.nodes, context.workers, context.latency_ms, options))
        except Refused as error:
            raise Err(str(error)) from error
        return client.Behaviour(_current.timeout_ms, _current.reusable_clients, _current.maps_errors)

    def accept(self, operation: types.Operation) -> None:
        try:
            _current.accept(operation.f, json.loads(operation.value))
        except Refused as error:
            raise Err(str(error)) from error

    def setup(self, node: str) -> str | None:
        return _ask_if_any(_current.setup, _text, node)

    def set_up(self, node: str, reply: str) -> None:
        try:
            _current.set_up(node, _reply(reply))
        except WrongReply as error:
            raise Err(str(error)) from error
        except _MissingField as error:
            raise Err(f"{error} is missing in {reply}") from error

    def next(self, worker: int, elapsed_ms: int) -> types.Operation | None:
        return _ask_if_any(_current.next, _operation, worker, elapsed_ms, _draws)

    def next_final(self, worker: int, elapsed_ms: int) -> client.FinalOperation | None:
        return _ask_if_any(_current.next_final, _final_operation, worker, elapsed_ms)

    def begin(self, worker: int, operation: types.Operation) -> client.Step:
        return _ask(_current.begin, _step, worker, operation.f, json.loads(operation.value))

    def reply(self, worker: int, operation: types.Operation, reply: str) -> client.Step:
        try:
            return _ask(_current.reply, _step, worker, operation.f, json.loads(operation.value), _reply(reply))
        except WrongReply as error:
            raise Err(str(error)) from error
        except _MissingField as error:
            raise Err(f"{error} is missing in {reply}") from error

    def refuse(self, worker: int, operation: types.Operation, code: int, text: str) -> client.Step | None:
        return _ask_if_any(_current.refuse, _step, worker, operation.f, json.loads(operation.value), code, text)

    def observe(self, worker: int, entry: types.Entry) -> bool:
        _current.observe(worker, _entry(entry))
        return type(_current).observe is not Workload.observe

    def reconnect(self, worker: int) -> None:
        _current.reconnect(worker)


class Projection(exports.Projection):
    """Interface `projection`."""

    def project(self, check: str, entry: types.Entry) -> types.Operation | None:
        return _ask_if_any(_current.project, _operation, check, _entry(entry))


class Model(exports.Model):
    """Interface `model`."""

    def part(self, operation: types.Operation) -> str:
        return _ask(_current.part, _text, operation.f, json.loads(operation.value))

    def initial(self, part: str) -> bytes:
        return _ask(_current.initial, _text, json.loads(part)).encode()

    def step(self, state: bytes, operation: types.Operation, seen: str | None) -> list[model.Transition]:
        result = None if seen is None else json.loads(seen)
        return _ask(_current.step, _transitions, json.loads(state), operation.f, json.loads(operation.value), result)


class Judge(exports.Judge):
    """Interface `judge`."""

    def judge(self, history: list[types.Entry]) -> list[types.Finding]:
        entries = [_entry(entry) for entry in history]
        begun: dict[int, int] = {}
        for place, entry in enumerate(entries):
            if entry.kind == "invoke":
                begun[entry.process] = place
            else:
                entry.invoked = begun[entry.process]
        return _ask(_current.judge, _findings, entries)


class Monitor(exports.Monitor):
    """Interface `monitor`."""

    def observe(self, time_ns: int, event: monitor.Event) -> list[types.Finding]:
        match event:
            case monitor.Event_Changed(value):
                told = {"kind": "changed", "node": value.node, "state": json.loads(value.state)}
            case monitor.Event_Sent(value) | monitor.Event_Received(value):
                kind = "sent" if isinstance(event, monitor.Event_Sent) else "received"
                told = {"kind": kind, "src": value.src, "dest": value.dest, "body": json.loads(value.body)}
        return _ask(_current.watch, _findings, time_ns, told)


# What is wrong in the workload's definition is told when it is built.
Definition().describe()
