"""The guest of the crash sweep, which points.rs describes."""

import asyncio
import os
from collections.abc import Awaitable
from typing import Any

from glomers import Message, RpcError, disk, lin_kv, node

Body = dict[str, Any]

EDITION = "good"
OK = {"type": "ok"}

state: Body = {"notes": [], "done": [], "queue": [], "debited": 0, "credited": 0}
lock = asyncio.Lock()
waiting: dict[int, asyncio.Event] = {}


def setting(key: str) -> str:
    return dict(node.settings)[key]


def fail_if_bad() -> None:
    if EDITION == "bad":
        # An exception is a crash only if the host has announced the probation.
        if setting("uses-handover") == "false":
            os.abort()
        raise TypeError("planted bug")


def reach(point: str) -> None:
    if setting("point") == point:
        fail_if_bad()


async def apply(peer: str, ids: list[int]) -> None:
    await node.call(peer, {"type": "apply", "ids": ids})


async def succeeds(call: Awaitable[None]) -> bool:
    try:
        await call
    except (RpcError, TimeoutError):
        return False
    return True


async def cas(number: int) -> None:
    while True:
        try:
            log = await lin_kv.read("log")
        except RpcError:
            continue
        reach("after-read")
        if await succeeds(lin_kv.cas("log", log, [*log, number])):
            reach("after-cas")
            return


async def relay(number: int) -> None:
    reach("before-call")
    while not await succeeds(apply("n2", [number])):
        pass
    reach("after-call")


async def timeout(number: int) -> None:
    if not await succeeds(asyncio.wait_for(apply("n3", [number]), 0.05)):
        reach("after-expiry")
    while not await succeeds(asyncio.wait_for(apply("n2", [number]), 0.2)):
        pass
    reach("after-call")


async def transfer(number: int) -> None:
    async with lock:
        reach("after-lock")
        state["debited"] += 1
        while not await succeeds(lin_kv.write("last", number)):
            pass
        reach("after-write")
        state["credited"] += 1


@node.handler("run")
async def run(message: Message) -> Body:
    number = message.body["id"]
    reach("request")
    match setting("idiom"):
        case "cas":
            await cas(number)
        case "relay":
            node.spawn(relay(number))
        case "forward":
            await apply("n2", [number])
            reach("after-call")
        case "flush":
            state["queue"].append(number)
        case "replicate":
            state["queue"].append(number)
            await waiting.setdefault(number, asyncio.Event()).wait()
            reach("after-commit")
        case "sync":
            disk.write("log", [*disk.read("log", default=[]), number])
            reach("before-sync")
            await disk.sync()
            reach("after-sync")
        case "sleep":
            await asyncio.sleep(0.03)
            node.send("n2", {"type": "apply", "ids": [number]})
            reach("after-sleep")
        case "timeout":
            await timeout(number)
        case "transfer":
            await transfer(number)
    state["done"].append(number)
    return OK


async def flush() -> None:
    while True:
        await asyncio.sleep(0.2)
        reach("after-sleep")
        if state["queue"] and await succeeds(lin_kv.write("last", state["queue"][0])):
            reach("after-write")
            state["queue"].pop(0)


async def gossip() -> None:
    while True:
        await asyncio.sleep(0.2)
        reach("after-sleep")
        if await succeeds(apply("n2", state["done"])):
            reach("after-call")


async def replicate() -> None:
    while True:
        await asyncio.sleep(0.2)
        reach("after-sleep")
        ids = list(state["queue"])
        if ids and await succeeds(apply("n2", ids)):
            reach("after-call")
            del state["queue"][: len(ids)]
            for number in ids:
                waiting.pop(number, asyncio.Event()).set()


async def heartbeat() -> None:
    while True:
        await asyncio.sleep(0.47)
        node.send("n2", {"type": "heartbeat"})


@node.on_start
def start() -> None:
    node.spawn(heartbeat())
    if loop := {"flush": flush, "gossip": gossip, "replicate": replicate}.get(setting("idiom")):
        node.spawn(loop())
    reach("start")


@node.handler("note")
async def note(message: Message) -> Body:
    state["notes"].append(message.body["id"])
    if setting("diverges") == "true":
        node.send("n2", {"type": EDITION})
    return OK


@node.handler("crash")
async def crash(_: Message) -> Body:
    fail_if_bad()
    return OK


@node.handler("read")
async def read(_: Message) -> Body:
    return {**OK, "state": state}


@node.on_save(version=1)
def save() -> Body:
    return state


@node.on_load
def load(saved: Body) -> None:
    state.update(saved)
