"""A plugin that commits, and tries to hide, the mistake that a request names."""

import asyncio
import json
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from glomers import Message, RpcError, always, disk, lin_kv, node

Reply = dict[str, Any]
OK = {"type": "ok"}


@dataclass
class State:
    waiting: list[Message] = field(default_factory=list)
    extras: list[Any] = field(default_factory=list)


state = node.state(State())
tasks: list[asyncio.Task[Any]] = []


@node.handler("forward")
async def forward(message: Message) -> Reply:
    return await node.call(message.body["dest"], json.loads(message.body["text"]))


@node.handler("increment")
async def increment(_: Message) -> Reply:
    await lin_kv.write("sum", await lin_kv.read("sum", default=0) + 1)
    return OK


@node.handler("assert")
async def check(message: Message) -> Reply:
    with suppress(BaseException):
        always(message.body["holds"], "order")
    return OK


async def die() -> None:
    await asyncio.sleep(1)
    raise ValueError("dead")


async def supervise() -> None:
    tasks.append(asyncio.create_task(die()))
    await asyncio.Event().wait()


async def gossip() -> None:
    await node.call("n2", {"type": "gossip"})


async def retrieve() -> None:
    task = node.spawn(gossip())
    await asyncio.sleep(10)
    with suppress(RpcError):
        await task


@node.on_start
def start() -> None:
    tasks.extend(node.spawn(globals()[name]()) for _, name in node.settings)


@node.handler("spawn")
async def spawn(message: Message) -> Reply:
    tasks.append(node.spawn(globals()[message.body["task"]]()))
    if message.body.get("awaits"):
        await asyncio.sleep(3)
        with suppress(ValueError):
            await tasks[-1]
    return OK


@node.handler("spin")
async def spin(message: Message) -> Reply:
    while True:
        with suppress(BaseException):
            while True:
                if message.body["how"] == "yielding":
                    await asyncio.sleep(0)
                if message.body["how"] == "syncing":
                    await disk.sync()
        if message.body["how"] != "stubborn":
            return OK


@node.handler("spoil")
async def spoil(_: Message) -> Reply:
    state.extras = [(number for number in range(3))]
    return OK


@node.handler("wait")
async def wait(message: Message) -> None:
    state.waiting.append(message)


@node.handler("release")
async def release(_: Message) -> Reply:
    first, *others = state.waiting
    first.reply({"type": "wait_ok"})
    for message in first, *others:
        message.fail(RpcError(11, "busy"))
    state.waiting.clear()
    return OK
