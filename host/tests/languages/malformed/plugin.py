"""See malformed.rs."""

from dataclasses import asdict, dataclass

from glomers import Message, node


@dataclass
class State:
    count: int = 0
    total: int = 0


state = node.state(State())


@node.handler("add")
async def add(message: Message) -> dict:
    state.count += 1
    if message.body.get("n") < 0:
        raise ValueError("no amount")
    state.total += message.body["n"]
    return {"type": "add_ok", **asdict(state)}
