"""{{name}}: an echo node. Describe your algorithm and its guarantees here."""

import logging
from dataclasses import dataclass
from typing import Any

from glomers import Message, node, sometimes


@dataclass
class State:
    """Keep all of the node's data here. Reports show it, and a hot swap passes it to the new plugin."""

    heard: int = 0


state = node.state(State())


@node.on_init
def init() -> None:
    logging.info("%s is one of %d nodes", node.id, len(node.ids))


@node.on_start
def start() -> None:
    """The start hook also runs after each hot swap. Start background tasks here, with `node.spawn`."""


# Add one coroutine for each message type. It can await calls, timers and the key-value services.
@node.handler("echo")
async def echo(message: Message) -> dict[str, Any]:
    value = message.body["echo"]
    state.heard += 1
    sometimes(state.heard > 1, "a node hears more than one echo")
    return {"type": "echo_ok", "echo": value}


@node.handler("count")
async def count(message: Message) -> dict[str, Any]:
    state.heard += 1
    return {"type": "count_ok", "count": state.heard}
