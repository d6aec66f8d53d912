import random
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field, is_dataclass
from enum import Enum
from typing import Any, NamedTuple

from glomers import node

edition = "EDITION"
COUNT = "total" if edition in ("renamed", "converted") else "count"


class Role(Enum):
    FOLLOWER = 1
    LEADER = "leader"


class Pair(NamedTuple):
    left: int
    right: frozenset[int]


@dataclass(frozen=True, slots=True)
class Entry:
    term: int
    if edition == "added":
        tags: tuple[str, ...] = ("new",)


@dataclass
class State:
    if COUNT == "count":
        count: int = 0
    else:
        total: int = 0
    values: set[int] = field(default_factory=set)
    offsets: dict[int, tuple[str, int]] = field(default_factory=dict)
    acks: dict[str, dict[int, set[int]]] = field(default_factory=lambda: defaultdict(lambda: defaultdict(set)))
    recent: deque[int] = field(default_factory=lambda: deque(maxlen=1))
    role: Role = Role.FOLLOWER
    last: "Entry | None" = None
    peers: list[str] = field(default_factory=list)
    mixed: Any = field(default_factory=list)
    if edition == "added":
        queue: deque[int] = field(default_factory=deque)
        limit: int = 0
    else:
        queue: list[int] = field(default_factory=list)


state = State()
values = state.values

if edition == "explicit":

    @node.on_save(version=1)
    def save():
        return vars(state) | {"recent": list(state.recent), "role": state.role.value, "last": state.last and {"term": state.last.term}}

    @node.on_load
    def load(saved):
        values.update(saved.pop("values"))
        state.recent.extend(saved.pop("recent"))
        state.acks["n2"].update({int(key): set(acked) for key, acked in saved.pop("acks")["n2"].items()})
        offsets = {int(key): tuple(pair) for key, pair in saved["offsets"].items()}
        vars(state).update(saved, offsets=offsets, role=Role(saved["role"]), last=Entry(**saved["last"]))
else:
    node.state(state, version=2 if edition == "converted" else 1)
    node.on_convert(lambda saved, _: {"total": saved.pop("count"), **saved})


@node.on_init
def init():
    state.peers = node.peers
    if edition == "added":
        state.limit = len(node.ids)


def on(change):
    @node.handler(change.__name__)
    async def handle(_):
        return {"type": "ok", "text": change()}


@on
def show():
    return describe([state, node.peers])


@on
def fill():
    number = getattr(state, COUNT) + 1
    setattr(state, COUNT, number)
    values.add(number)
    state.offsets[number] = ("a", number)
    state.acks[f"n{number + 1}"][number].add(number)
    state.recent.append(number)
    state.queue.append(number)
    state.role, state.last, state.peers = Role.LEADER, Entry(number), ["n9"]


@on
def mix():
    pick = random.Random(1).choice
    leaves = [2, 2**70, 1.0, "é", None, False, float("inf"), b"\xff", Role.LEADER, (1, ("b",)), Pair(1, frozenset([2]))]

    def draw(depth):
        if depth == 0:
            return pick([*leaves, "\ud800", Entry(1), {Entry(2)}])
        members = {pick(leaves): draw(pick([0, depth - 1])) for _ in range(pick([0, 1, 2, 4]))}
        if pick([True, False]):
            return pick([list, tuple, deque])(members.values())
        return pick([set, frozenset, dict, OrderedDict, Counter, lambda it: defaultdict(list, it)])(members)

    state.mixed = [draw(4) for _ in range(300)]


@on
def spoil():
    state.mixed.append([1, random.Random(1)])


@on
def loop():
    state.mixed.append(state.mixed)


def describe(value):
    if is_dataclass(value):
        return type(value).__name__ + describe({name: getattr(value, name) for name in value.__dataclass_fields__})
    if not isinstance(value, (list, tuple, deque, set, frozenset, dict)):
        return ascii(value)
    members = list(map(describe, value.items() if isinstance(value, dict) else value))
    return f"{type(value).__name__}({','.join(sorted(members) if isinstance(value, (set, frozenset)) else members)})"
