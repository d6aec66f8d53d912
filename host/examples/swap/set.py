"""A grow-only set that survives a hot swap. See host/docs/swapping.md."""

import asyncio
from dataclasses import dataclass, field

from glomers import Message, node


@dataclass
class State:
    values: set[int] = field(default_factory=set)


state = node.state(State())


@node.on_start
def start() -> None:
    node.spawn(gossip())


async def gossip() -> None:
    while True:
        await asyncio.sleep(1)
        for peer in node.peers:
            node.send(peer, {"type": "gossip", "values": sorted(state.values)})


@node.handler("add")
async def add(message: Message) -> dict:
    state.values.add(message.body["element"])
    return {"type": "add_ok"}


@node.handler("read")
async def read(message: Message) -> dict:
    return {"type": "read_ok", "value": sorted(state.values)}


@node.handler("gossip")
async def merge(message: Message) -> None:
    state.values.update(message.body["values"])
