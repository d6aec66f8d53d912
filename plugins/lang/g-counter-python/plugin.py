"""g-counter in Python: the counter is one key of seq-kv, which every node changes by compare-and-set.

A cas that finds a value other than expected reads and tries again. One that times out may have happened, so it is not
repeated: its client gets the timeout. A read of seq-kv may be stale; writing a value that is new
to the store brings this node up to date first.
"""

import random

from glomers import ErrorCode, Message, RpcError, always, node, reachable, seq_kv

last_known = 0
"""What the counter was when this node last heard of it."""


@node.on_init
def init() -> None:
    """Set initial values here. Without this hook, `on_start` would run before `on_load`."""


@node.handler("add")
async def add(message: Message) -> dict:
    delta = message.body["delta"]
    if type(delta) is not int or delta < 0:
        raise RpcError(ErrorCode.MALFORMED_REQUEST, "`delta` must be a non-negative integer")
    await increase(delta)
    return {"type": "add_ok"}


@node.handler("read")
async def read(message: Message) -> dict:
    known = last_known
    await seq_kv.write("barrier", random.getrandbits(64))
    value = await seq_kv.read("counter", default=0)
    always(value >= known, "the counter never shrinks", value=value, known=known)
    return {"type": "read_ok", "value": value}


async def increase(delta: int) -> None:
    """Adds to the counter in the store, as often as it takes."""
    global last_known
    while True:
        expected = last_known
        try:
            await seq_kv.cas("counter", expected, expected + delta, create=True)
        except RpcError as error:
            if error.code != ErrorCode.PRECONDITION_FAILED:
                raise
            reachable("another node was faster")
            last_known = await seq_kv.read("counter")
        else:
            last_known = expected + delta
            return


@node.on_inspect
def state() -> dict:
    return {"last_known": last_known}


# The g-counters of the other languages save a bare number, which `node.state` cannot do.
@node.on_save(version=1)
def save() -> int:
    return last_known


@node.on_load
def load(saved: int) -> None:
    global last_known
    last_known = saved
