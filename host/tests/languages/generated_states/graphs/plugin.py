"""Generates object graphs, changes them, and describes them with all types and identities."""

import random
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from enum import Enum, Flag
from types import SimpleNamespace
from typing import Any, NamedTuple
from uuid import UUID

from glomers import node

Role = Enum("Role", {"FOLLOWER": 1, "LEADER": "leader", "PAIR": (1, 2), "LIST": frozenset([1])})
Mode = Flag("Mode", ["READ", "WRITE"])


class Pair(NamedTuple):
    a: Any
    b: Any = 0


@dataclass
class Entry:
    a: Any = 0
    b: Any = 0


@dataclass(slots=True)
class Slim:
    a: Any = 0
    b: Any = 0


@dataclass(frozen=True)
class Key:
    a: int


class Peer:
    def __init__(self, number=0):
        self.number = number


@dataclass
class State:
    graphs: list[Any] = field(default_factory=list)
    open: list[Any] = field(default_factory=list)
    index: dict[Any, Any] = field(default_factory=dict)


state = node.state(State())
aliases = (state.open, state.index)

KEYS = (
    *(1, "1", "a", "~x", "é\ud800", 2**70, 1.5, -0.0, None, float("inf"), b"\xff", (1, ("b",)), Pair(2, frozenset([2])), Key(1)),
    *(*Role, Mode.READ | Mode.WRITE, Mode(0), UUID(int=7), Decimal("1.10"), date(2000, 1, 2), datetime(2000, 1, 2, 3, tzinfo=UTC), timedelta(-1, 2)),
)
CONTAINERS = (list, list, dict, dict, set, lambda: deque(maxlen=3), OrderedDict, Counter, lambda: defaultdict(list), Entry, Slim, Peer, SimpleNamespace, bytearray)
RECORDS = (Entry, Slim, Peer, SimpleNamespace, State)


def insert(pick, target, draw):
    if isinstance(target, (list, deque, bytearray)):
        target.append(7 if isinstance(target, bytearray) else draw())
    elif isinstance(target, set):
        target.add(pick(KEYS))
    elif isinstance(target, dict):
        target[pick([*KEYS, "a", "b", "c", Peer()])] = draw()
    elif not isinstance(target, tuple):
        setattr(target, pick("ab" if isinstance(target, Slim) else "abc"), draw())


def generate(seed):
    pick = random.Random(seed).choice
    objects = [state, *aliases]
    sharing = pick([[False], [False, False, False, True]])

    def draw(depth):
        if pick(sharing):
            return pick(objects)
        if depth == 0:
            return pick([*KEYS, True, float("nan")])
        if pick(range(6)) == 0:
            objects.append(pick([tuple, Pair._make])([draw(depth - 1), draw(0)]))
            return objects[-1]
        objects.append(value := pick(CONTAINERS)())
        for _ in range(pick([0, 1, 2, 4])):
            insert(pick, value, lambda: draw(pick([0, depth - 1])))
        return value

    # Long lists of records take a faster path, which one unusual value must end.
    record, cell = pick([Entry, Slim, Pair, lambda *it: it, lambda a, b: {"a": a, "b": b}]), pick([lambda it: [it], lambda it: {it}, Entry, Peer])
    cells = [cell(number) for number in range(pick([0, 0, 12, 70]))]
    records = [record(Role.FOLLOWER if number % (seed % 3 + 1) == 1 or seed % 5 == 0 else number, it) for number, it in enumerate(cells)]
    objects += records[:2] + cells[2:3]
    if records and pick([True, False]):
        insert(pick, pick(records + cells), lambda: draw(0))
    state.graphs += [draw(4), records, draw(2)]
    state.open.append(draw(1))
    state.index[seed] = draw(1)


def describe(value, objects):
    """Returns a text that is equal for equal graphs. `objects` receives their mutable objects."""
    if not isinstance(value, (list, tuple, deque, set, dict, bytearray, *RECORDS)):
        return ascii(value)
    if id(value) in objects:
        return f"#{objects[id(value)][0]}"
    if not isinstance(value, tuple):
        objects[id(value)] = len(objects), value
    members = [value.a, value.b] if isinstance(value, Slim) else vars(value) if isinstance(value, RECORDS) else value
    texts = [describe(it, objects) for it in (members.items() if isinstance(members, dict) else members)]
    details = getattr(value, "maxlen", ""), getattr(value, "default_factory", "")
    return f"{type(value).__name__}{details}({','.join(sorted(texts) if isinstance(value, set) else texts)})"


def mutate(root, seed):
    pick, objects = random.Random(seed).choice, {}
    describe(root, objects)
    values = [value for _, value in objects.values()][1:]
    for _ in range(5):
        insert(pick, pick(values), lambda: pick([pick(KEYS), pick(values)]))


def clear():
    state.graphs, (state.open, state.index) = [], aliases
    state.open.clear()
    state.index.clear()


def show():
    return describe((state, aliases), {})


@node.handler("generate")
async def on_generate(_):
    for seed in range(10):
        generate(seed)
    return {"type": "generate_ok"}


@node.handler("mutate")
async def on_mutate(_):
    mutate(state, 1)
    return {"type": "mutate_ok", "text": show()}
