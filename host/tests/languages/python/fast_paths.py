"""Checks that the SDK's fast paths behave like asyncio and `json`. A failed assertion becomes an error reply."""

import asyncio
import json
import weakref
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any

from glomers import Message, node
from glomers.body import decode, encode
from glomers.loop import loop, milliseconds

label: ContextVar[str] = ContextVar("label", default="unset")
handlers: list[object] = []


def outcome(function: Callable[[Any], object], argument: object) -> object:
    """The result of a call, or its error."""
    try:
        return function(argument)
    except (TypeError, ValueError) as error:
        return type(error), str(error)


@node.handler("json")
async def check_json(_: Message) -> dict[str, str]:
    """A failure must not leave its containers marked as parts of a cycle."""
    standard = json.JSONEncoder(separators=(",", ":"), allow_nan=False).encode
    items: list[object] = []
    for item in [items, 2**70, float("nan"), "é\ud800", {1}, {1: None}, {(): 1}, 1.0]:
        items[:] = [item]
        for value in item, items:
            assert outcome(encode, value) == outcome(standard, value), value
    for text in ["1", " 1", "[1.0]\n", "", " ", "1 2", "[1,", "[1,x]", "x", '{"a":9007199254740993}']:
        assert outcome(decode, text) == outcome(json.loads, text), text
    assert outcome(lambda text: decode(text, 2), "[[]]") == [[]]
    assert outcome(lambda text: decode(text, 2), "[[[") == (ValueError, "nested too deeply")
    return {"type": "ok"}


@node.handler("durations")
async def check_durations(_: Message) -> dict[str, str]:
    """Whole and fractional milliseconds, and both limits."""
    for seconds, expected in [(1, 1000), (0.5, 500), (0.1 + 0.2, 300), (0.0011, 2), (0, 0), (-1, 0), (1e9, 2**32 - 1)]:
        assert repr(milliseconds(seconds)) == repr(expected), seconds
    return {"type": "ok"}


@node.handler("context")
async def check_context(_: Message) -> dict[str, str]:
    """A handler that never waits still has its own task and context."""
    assert asyncio.current_task() not in [None, *handlers]
    assert label.get() == "unset"
    handlers.append(asyncio.current_task())
    label.set("handler")
    return {"type": "ok"}


@node.handler("tasks")
async def check_tasks(_: Message) -> dict[str, str]:
    """A task inherits a copy of the context. The loop releases it in order with the other callbacks."""
    order: list[str] = []

    async def child() -> None:
        order.append(label.get())
        label.set("child")
        await asyncio.sleep(0)
        loop.call_soon(order.append, label.get())
        loop.call_soon(order.append, "cancelled").cancel()

    label.set("parent")
    order.clear()
    weakref.finalize(node.spawn(child()), order.append, "released")
    for _turn in range(2):
        await asyncio.sleep(0)
        order.append(label.get())
    assert order == ["parent", "parent", "child", "released", "parent"], order
    return {"type": "ok"}
