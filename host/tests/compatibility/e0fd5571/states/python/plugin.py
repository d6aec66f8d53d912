"""`fill` puts every kind of value of format 1 into the state, and `extend` adds those that format 2 has introduced.

`show` describes the state with its types.
"""

import types
from asyncio import Lock
from collections import Counter, OrderedDict, defaultdict, deque
from dataclasses import dataclass, field, fields, is_dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum, Flag, IntEnum, StrEnum
from fractions import Fraction
from itertools import count
from math import inf, nan
from typing import Any, NamedTuple
from uuid import UUID

from glomers import Message, node


class Role(Enum):
    FOLLOWER = 1
    LEADER = "leader"
    WITNESS = (1, b"a")


class Level(IntEnum):
    HIGH = 9


class Colour(StrEnum):
    RED = "red"


class Access(Flag):
    READ = 1
    WRITE = 2


class Pair(NamedTuple):
    left: int
    right: frozenset[int]


@dataclass(frozen=True, slots=True)
class Entry:
    term: int
    tags: tuple[str, ...] = ()


@dataclass
class Log:
    entries: list[Entry] = field(default_factory=list)


class Peer:
    def __init__(self, name: str) -> None:
        self.name = name
        self.links: list[Peer] = []

    def greet(self) -> str:
        return self.name


def first_offset():
    return 100


DEFAULTS = {"retries": 1}
LEADER = Peer("n1")


@dataclass
class State:
    count: int = 0
    values: set[int] = field(default_factory=set)
    offsets: dict[int, tuple[str, int]] = field(default_factory=dict)
    acks: dict[str, dict[int, set[int]]] = field(default_factory=lambda: defaultdict(lambda: defaultdict(set)))
    recent: deque[int] = field(default_factory=lambda: deque(maxlen=2))
    buffer: bytearray = field(default_factory=bytearray)
    log: Log = field(default_factory=Log)
    role: Role = Role.FOLLOWER
    last: "Entry | None" = None
    options: dict[str, int] = field(default_factory=lambda: DEFAULTS)
    request: Any = None


state = node.state(State(), version=1, exclude=["scratch"])
# These must still refer to the state's containers, and loading must not refill a container that was replaced.
variables = [state.values, state.offsets, state.acks, state.recent, state.buffer, state.log.entries, DEFAULTS, LEADER]


@node.handler("fill")
async def fill(request):
    state.values.update([3, 1])
    state.offsets.update({2: ("b", 2), -1: ("a", 1)})
    state.acks["n2"][1].add(2)
    state.recent.extend([1, 2, 3])
    state.buffer.extend(b"\x00\xff")
    state.log.entries.append(Entry(1, ("a",)))
    state.count, state.role, state.last, state.options, state.request = 7, Role.LEADER, Entry(2), {"retries": 2}, request
    # These attributes have no annotation, so only the saved types can restore them.
    state.json = [None, True, False, 0, -(2**70), 1.0, -0.0, 1e300, 5e-324, "", "nan", 'é😀\ud800\0\n"\\', [[1]], {"a": {"b": 1}}]
    state.leaves = [nan, inf, -inf, b"\x00\xfb\xff", bytearray(b"a")]
    state.enums = [*Role, Level.HIGH, Colour.RED, Access.READ | Access.WRITE]
    state.lists = [(1, (2,)), {1, "a", (2,), Entry(3)}, frozenset([1]), deque([b"a"]), deque([1], 3), Pair(1, frozenset([2]))]
    state.mappings = [Counter("aab"), OrderedDict(b=1, a=(2,)), *(defaultdict(it, a=1) for it in (None, list, first_offset, Log))]
    state.empty = [kind() for kind in (list, tuple, set, frozenset, deque, dict, Counter, OrderedDict, bytes, bytearray)]
    keys = ["a", 2, 2**70, 1.5, inf, None, True, b"a", (1, "a"), frozenset([3]), Role.LEADER, Entry(4), Pair(5, frozenset())]
    state.keys = {key: index for index, key in enumerate(keys)}
    state.runs = [1, 2, (3,), (4,), (5,), "6", {7}, {b"8"}, 9, 10]
    state.nested = {"a": [({1: deque([Log([Entry(5)])])},)]}
    return {"type": "fill_ok"}


@node.handler("extend")
async def extend(_: Message) -> dict[str, str]:
    small, large, peer = [5], [index % 2 for index in range(300)], Peer("n2")
    peer.links.append(peer)
    state.shared = [small, {"a": large}, large, small, state.log]
    state.cycle, state.method, state.constant = peer, peer.greet, LEADER
    state.markers, state.scratch = [first_offset, Lock()], iter([1])
    state.numbers = [UUID(int=7), Decimal("1.10"), Fraction(1, 3), 1 + 2j, range(1, 9, 2), count(3)]
    state.times = [datetime(2020, 1, 2, 3, 4, 5, 6, UTC), date(2020, 1, 2), time(3, 4), timedelta(1, 2, 3)]
    state.packed = [(index, (index,), b"a")[index % 3] for index in range(90)]
    return {"type": "extend_ok"}


@node.handler("show")
async def show(_):
    shown = vars(state) | {"variables": variables}
    shown.pop("scratch", None)
    numbers.clear()
    return {"type": "show_ok", "text": "".join(f"{name}: {describe(value)}\n" for name, value in shown.items())}


# The mutable objects that `show` has met, by their IDs. It describes a second occurrence by its number.
numbers: dict[int, tuple[int, Any]] = {}  # glomers:cache


def describe(value):
    if isinstance(value, (list, dict, set, deque, Log, Peer)):
        if id(value) in numbers:
            return f"#{numbers[id(value)][0]}"
        numbers[id(value)] = (len(numbers), value)
    if isinstance(value, Lock):
        members = [describe(value.locked())]
    elif isinstance(value, types.FunctionType):
        members = [describe(value())]
    elif isinstance(value, types.MethodType):
        members = [value.__name__, describe(value.__self__)]
    elif isinstance(value, Peer):
        members = [describe(value.name), describe(value.links)]
    elif isinstance(value, Message):
        members = [describe(value.src), describe(value.body)]
    elif isinstance(value, Enum):
        members = [describe(value.value)]
    elif is_dataclass(value):
        members = [f"{it.name}={describe(getattr(value, it.name))}" for it in fields(value)]
    elif isinstance(value, dict):
        members = [f"{describe(key)}={describe(member)}" for key, member in value.items()]
    elif isinstance(value, (set, frozenset)):
        members = sorted(map(describe, value))
    elif isinstance(value, (list, tuple, deque)):
        members = list(map(describe, value))
    else:
        return ascii(value)
    if isinstance(value, deque):
        members.append(f"maxlen={value.maxlen}")
    if isinstance(value, defaultdict) and value.default_factory:
        members.append(f"default={describe(value.default_factory())}")
    return f"{type(value).__name__}({','.join(members)})"
