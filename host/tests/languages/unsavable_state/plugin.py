import asyncio
import random
from collections import defaultdict
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any

from glomers import node

edition = "EDITION"


class Role:
    def __init__(self, name):
        self.name = name


FOLLOWER, LEADER, NONE = Role("follower"), Role("leader"), object()


def follow():
    return "follow"


def lead():
    return "lead"


class Clock:
    def __init__(self):
        self.ticks, self.node = 0, node
        self.tick = lambda: self.advance(1)
        self.move = self.advance

    def advance(self, step):
        self.ticks += step
        return self.ticks


@dataclass
class Peer:
    seen: Any = field(default_factory=count)
    dice: random.Random = field(default_factory=random.Random)


@dataclass
class State:
    values: list[int] = field(default_factory=list)
    compare: Any = field(default_factory=lambda: lambda value: -value)
    locks: Any = field(default_factory=lambda: defaultdict(asyncio.Lock))
    ready: asyncio.Event = field(default_factory=asyncio.Event)
    role: Role = FOLLOWER
    act: Any = follow
    vote: Any = None
    peers: dict[int, Peer] = field(default_factory=dict)
    clock: Any = None
    timer: Any = None
    opaque: Any = None
    if edition == "first":
        lock: asyncio.Lock = field(default_factory=asyncio.Lock)


state = node.state(State(), exclude=["Peer.dice", *(["timer", "compare"] if edition == "corrected" else [])])


@node.on_init
def init():
    state.clock = Clock()


def on(change):
    @node.handler(name := change.__name__.rstrip("_"))
    async def handle(message):
        async with state.locks[name]:
            return {"type": f"{name}_ok", "text": change()}


@node.handler("echo")
async def echo(message):
    return {"type": "echo_ok", "echo": message.body["echo"]}


@on
def step():
    state.values += [state.clock.tick(), state.clock.move(2)]
    peer = state.peers.setdefault(1, Peer())
    identities = [state.role is LEADER, state.vote is NONE, state.clock.node is node, state.ready.is_set(), peer.dice.random() < 1]
    text = repr([sorted(state.values, key=state.compare), state.clock.ticks, state.act(), next(peer.seen), FOLLOWER.name, identities])
    state.role, state.act, state.vote = LEADER, lead, NONE
    state.ready.set()
    return text


@on
def timer():
    state.timer = asyncio.get_running_loop().call_later(1, print)
    state.timer.cancel()


@on
def closure():
    state.compare = lambda value: value


@on
def opaque():
    state.opaque = random.Random(1)


@on
def replace_():
    global state
    state = replace(state, values=[7])
