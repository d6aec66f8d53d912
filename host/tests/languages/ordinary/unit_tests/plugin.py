import asyncio
from dataclasses import dataclass
from time import monotonic

from glomers import RpcError, disk, lin_kv, node


@dataclass
class State:
    added: int = 0


state = node.state(State())
lock = asyncio.Lock()


async def tick():
    while True:
        await asyncio.sleep(3)
        node.send("n2", {"type": "tick"})


node.on_start(lambda: node.spawn(tick()))


@node.handler("relay")
async def relay(_):
    began, code = monotonic(), -1
    try:
        await node.spawn(node.call("n2", {"type": "ask"}))
    except RpcError as error:
        code = error.code
    return {"type": "relay_ok", "code": code, "ms": round((monotonic() - began) * 1000)}


@node.handler("add")
async def add(_):
    async with lock:
        total = await lin_kv.read("sum")
        await lin_kv.cas("sum", total, total + 1, create=True)
        state.added += 1
        return {"type": "add_ok"}


@node.handler("nap")
async def nap(message):
    async with node.uninterrupted(), asyncio.timeout(60):
        await asyncio.sleep(message.body["ms"] / 1000)
    return {"type": "nap_ok"}


@node.handler("store")
async def store(message):
    disk.write(message.body["key"], "é")
    await disk.sync()
    return {"type": "store_ok", "keys": [key for key, _ in disk.scan()]}
