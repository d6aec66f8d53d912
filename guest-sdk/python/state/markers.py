"""Describes a value that cannot be saved, and finds the successor's own in its place."""

import asyncio
import logging
from binascii import crc32
from collections import deque
from collections.abc import Iterator
from functools import partial
from types import BuiltinFunctionType, FunctionType, MethodType
from typing import Any, NamedTuple

from .kinds import SCALARS, find, name_of
from .sources import MISSING

EXCLUDE_ADVICE = "keep it outside the state, or name its field in `exclude` of node.state"

_LOCKS: dict[str, Any] = {name_of(kind): kind for kind in (asyncio.Lock, asyncio.Condition, asyncio.Event)}


class Marker(NamedTuple):
    description: str
    role: str
    """`code` holds no data, every swap ends a `task`, and anything else is `data`."""
    name: str
    """The top-level name that refers to the value, if there is one."""
    origin: str
    """A text that is the same for a value that can take this one's place."""


def marker_for(value: Any, name: str = "") -> Marker:
    kind = type(value)
    description, origin = f"an instance of {kind.__name__}", name_of(kind)
    if isinstance(value, (FunctionType, type)) or (kind is BuiltinFunctionType and find(name_of(value)) is value):
        name = name_of(value) if find(name_of(value)) is value else name
        return Marker("a class" if isinstance(value, type) else "a function", "code", name, f"{name_of(value)}{_captured(value)}")
    if kind is MethodType or kind is partial or kind.__module__ == "operator":
        inner = getattr(value, "func", value)
        return Marker("a function", "code", name, repr(value) if kind.__module__ == "operator" else f"{name_of(inner)}{getattr(value, 'args', '')}")
    if isinstance(value, (asyncio.Future, asyncio.Handle)):
        return Marker(description, "task", "", "")
    if kind is asyncio.Semaphore:
        return Marker(description, "code", "", f"{origin} {value._value}")
    is_lock = origin in _LOCKS or isinstance(value, asyncio.Semaphore) or kind.__module__ == "_thread"
    is_empty = kind is object or (isinstance(value, asyncio.Queue) and value.empty())
    if is_lock or is_empty or isinstance(value, logging.Logger) or kind.__module__.startswith("glomers."):
        return Marker(description, "code", name, f"{origin} set" if kind is asyncio.Event and value.is_set() else origin)
    return Marker(description, "code", name, repr(value)) if origin == "re:Pattern" else Marker(description, "data", "", "")


def _captured(function: Any) -> list[Any]:
    """Summarizes the data in a closure, which tells it from a new closure of the same function."""
    # The class `FunctionType` has this attribute too, as a descriptor.
    closure = getattr(function, "__closure__", None)
    try:
        values = [cell.cell_contents for cell in closure] if isinstance(closure, tuple) else []
    except ValueError:
        return []
    data = [repr(it) for it in values if type(it) in SCALARS or isinstance(it, (float, list, dict, set, deque, Iterator))]
    return [crc32(text.encode(errors="replace")) for text in data]


def own_value(marker: Marker, example: Any) -> Any:
    """The successor's value for a marker, or `MISSING`. `example` is its initial value at that place."""
    origin = marker.origin.removesuffix(" set")
    value = find(marker.name) if marker.name else None
    if value is None and origin and example is not MISSING and marker_for(example).origin.removesuffix(" set") == origin:
        value = example
    if value is None and origin in _LOCKS:
        value = _LOCKS[origin]()
    if isinstance(value, asyncio.Event):
        (value.clear if origin == marker.origin else value.set)()
    return MISSING if value is None else value
