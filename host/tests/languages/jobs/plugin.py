"""See jobs.rs."""

import asyncio
from contextlib import suppress

from glomers import RpcError, node

node.on_init(lambda: None)
node.on_save(version=1)(dict)
node.on_load(lambda _: None)


async def ask():
    async with node.uninterrupted():
        await node.call("n2", {"type": "ask"}, timeout=1.5)


async def worker(delay):
    await asyncio.sleep(delay)
    while True:
        with suppress(RpcError):
            async with node.uninterrupted():
                node.send("n2", {"type": "begin"})
                await asyncio.sleep(0.3)
                try:
                    await asyncio.gather(ask())
                finally:
                    node.send("n2", {"type": "end"})


@node.on_start
def start():
    for delay in (0.1, 0.7, 1.2):
        node.spawn(worker(delay))


@node.handler("work")
async def work(_):
    await asyncio.sleep(0.02)
    async with node.uninterrupted():
        return {"type": "work_ok"}


async def sleep_long():
    async with node.uninterrupted():  # stays open
        await asyncio.sleep(3600)


@node.handler("stick")
async def stick(_):
    node.spawn(sleep_long())
    return {"type": "stick_ok"}
