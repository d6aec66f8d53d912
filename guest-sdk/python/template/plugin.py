"""{{name}}: an echo node. Describe your algorithm and its guarantees here."""

import logging

from glomers import Message, node, sometimes

heard = 0
"""The node's state."""


@node.on_init
def init() -> None:
    logging.info("%s is one of %d nodes", node.id, len(node.ids))


@node.on_start
def start() -> None:
    """The start hook also runs after each hot swap. Start background tasks here, with `node.spawn`."""


# Add one coroutine for each message type. It can await calls, timers and the key-value services.
@node.handler("echo")
async def echo(message: Message) -> dict:
    global heard
    heard += 1
    sometimes(heard > 1, "a node hears more than one echo")
    return {"type": "echo_ok", "echo": message.body["echo"]}


@node.handler("count")
async def count(message: Message) -> dict:
    global heard
    heard += 1
    return {"type": "count_ok", "count": heard}


# The state that reports and invariants see, and the state that a hot swap passes to the new plugin.
@node.on_inspect
def state() -> dict:
    return {"heard": heard}


# Save and load every variable that you add. To rename or remove a field, increase the version and add `node.on_convert`.
@node.on_save(version=1)
def save() -> dict:
    return {"heard": heard}


@node.on_load
def load(saved: dict) -> None:
    global heard
    heard = saved.get("heard", heard)
