"""broadcast in Python: a node that hears a value for the first time tells all its neighbours, each of them again and again
until it acknowledges. So an acknowledged value reaches every node that stays alive, through partitions and loss.

The same algorithm as plugins/broadcast-flood, which says what it costs, and the same state, so the two can be swapped.
"""

from glomers import ErrorCode, Message, RpcError, node, reachable

values: set[int] = set()
neighbours: list[str] = []
untold: set[tuple[str, int]] = set()
"""What has been sent to whom and not been acknowledged."""


@node.on_init
def init() -> None:
    # Until the topology comes.
    neighbours[:] = node.peers


@node.on_start
def start() -> None:
    for neighbour, value in sorted(untold):
        node.spawn(tell(neighbour, value))


@node.handler("topology")
async def topology(message: Message) -> dict:
    neighbours[:] = message.body["topology"].get(node.id, [])
    return {"type": "topology_ok"}


@node.handler("broadcast")
async def broadcast(message: Message) -> dict:
    value = message.body["message"]
    if type(value) is not int:
        raise RpcError(ErrorCode.MALFORMED_REQUEST, "`message` must be an integer")
    if value not in values:
        values.add(value)
        for neighbour in neighbours:
            if neighbour != message.src:
                node.spawn(tell(neighbour, value))
    return {"type": "broadcast_ok"}


@node.handler("read")
async def read(message: Message) -> dict:
    return {"type": "read_ok", "messages": sorted(values)}


async def tell(neighbour: str, value: int) -> None:
    """Tells a neighbour a value until it acknowledges."""
    untold.add((neighbour, value))
    while (neighbour, value) in untold:
        try:
            await node.call(neighbour, {"type": "broadcast", "message": value}, timeout=1)
            untold.remove((neighbour, value))
        except RpcError:
            reachable("a neighbour does not acknowledge at once", neighbour=neighbour, value=value)


@node.on_inspect
def state() -> dict:
    return {"values": len(values), "neighbours": neighbours, "untold": len(untold)}


@node.on_save(version=1)
def save() -> dict:
    return {"values": values, "neighbours": neighbours, "untold": untold}


@node.on_load
def load(saved: dict) -> None:
    values.update(saved["values"])
    neighbours[:] = saved["neighbours"]
    untold.update((neighbour, value) for neighbour, value in saved["untold"])
