"""See malformed.rs."""

from glomers import Message, node

state = node.state({"count": 0, "total": 0})


@node.handler("add")
async def add(message: Message) -> dict:
    state["count"] += 1
    if message.body["n"] < 0:
        raise ValueError("no amount")
    state["total"] += message.body["n"]
    return {"type": "add_ok", **state}
