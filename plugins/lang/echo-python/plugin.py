"""echo in Python: sends back what each echo carries."""

from dataclasses import dataclass

from glomers import Message, node


@dataclass
class State:
    heard: int = 0


state = node.state(State())


@node.handler("echo")
async def echo(message: Message) -> dict:
    value = message.body["echo"]
    state.heard += 1
    return {"type": "echo_ok", "echo": value}
