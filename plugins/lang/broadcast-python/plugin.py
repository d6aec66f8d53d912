"""broadcast in Python: a node that hears a value for the first time tells all its neighbours, each of them again and again
until it acknowledges. So an acknowledged value reaches every node that stays alive, through partitions and loss.

The same algorithm as plugins/broadcast-flood, which says what it costs, and the same state, so the two can be swapped.
"""

from dataclasses import dataclass, field

from glomers import ErrorCode, Message, RpcError, node, reachable


@dataclass
class State:
    values: set[int] = field(default_factory=set)
    neighbours: list[str] = field(default_factory=list)
    untold: set[tuple[str, int]] = field(default_factory=set)
    """What has been sent to whom and not been acknowledged."""


state = node.state(State())


@node.on_init
def init() -> None:
    # Until the topology comes.
    state.neighbours[:] = node.peers


@node.on_start
def start() -> None:
    for neighbour, value in sorted(state.untold):
        node.spawn(tell(neighbour, value))


@node.handler("topology")
async def topology(message: Message) -> dict:
    state.neighbours[:] = message.body["topology"].get(node.id, [])
    return {"type": "topology_ok"}


@node.handler("broadcast")
async def broadcast(message: Message) -> dict:
    value = message.body["message"]
    if type(value) is not int:
        raise RpcError(ErrorCode.MALFORMED_REQUEST, "`message` must be an integer")
    if value not in state.values:
        state.values.add(value)
        for neighbour in state.neighbours:
            if neighbour != message.src:
                node.spawn(tell(neighbour, value))
    return {"type": "broadcast_ok"}


@node.handler("read")
async def read(message: Message) -> dict:
    return {"type": "read_ok", "messages": sorted(state.values)}


async def tell(neighbour: str, value: int) -> None:
    """Tells a neighbour a value until it acknowledges."""
    state.untold.add((neighbour, value))
    while (neighbour, value) in state.untold:
        try:
            await node.call(neighbour, {"type": "broadcast", "message": value}, timeout=1)
            state.untold.remove((neighbour, value))
        except RpcError:
            reachable("a neighbour does not acknowledge at once", neighbour=neighbour, value=value)


@node.on_inspect
def summary() -> dict:
    return {"values": len(state.values), "neighbours": state.neighbours, "untold": len(state.untold)}
