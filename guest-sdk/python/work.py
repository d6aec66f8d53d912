"""Lists the pending work for a hot swap. The host matches work by name, so a name has the line that defines a function, and not the
line at which it waits."""

import asyncio
from collections.abc import Iterator, Mapping
from contextvars import Context, ContextVar
from functools import partial
from typing import Any, NamedTuple

from .calls import open_calls
from .errors import place_of
from .log import printable
from .loop import Owner, loop, owner

_is_top_level: ContextVar[bool] = ContextVar("is_top_level", default=False)


class Work(NamedTuple):
    """The record `work` of the interface `handover`."""

    name: str
    is_from_start: bool
    is_calling: bool
    request: int | None


def pending(handlers: Mapping[asyncio.Task[Any], int | None]) -> Iterator[Work]:
    """Each task, and each timer that is not a task's sleep or timeout. `handlers` maps the handlers' tasks to their requests."""
    calls = open_calls()
    tasks: list[Any] = loop.tasks()
    for task in tasks:
        name = f"the {'handler' if task in handlers else 'task'} {_coroutine_name(task.get_coro())}"
        yield Work(printable(name), _is_from_start(task.get_context()), task._fut_waiter in calls, handlers.get(task))
    timers: list[Any] = loop.timers()
    for timer in timers:
        if name := _callback_name(timer._callback):
            yield Work(printable(f"the timer that calls {name}"), _is_from_start(timer.get_context()), False, None)


def mark_top_level_tasks() -> None:
    """Marks the tasks that exist at the end of the build. Every instance has them."""
    tasks: list[Any] = loop.tasks()
    for task in tasks:
        task.get_context().run(_is_top_level.set, True)


def _is_from_start(context: Context) -> bool:
    return context.get(owner) is Owner.START or context.get(_is_top_level, False)


def _coroutine_name(outermost: Any) -> str:
    """Names the plugin's first coroutine in a chain of awaits."""
    coroutine = outermost
    while hasattr(coroutine, "cr_code"):
        if place := place_of(coroutine.cr_code):
            return f"{coroutine.__qualname__} at {place}"
        coroutine = coroutine.cr_await
    return getattr(outermost, "__qualname__", type(outermost).__name__)


def _callback_name(callback: Any) -> str:
    """Names a callback. The private ones of asyncio, which end a sleep or a timeout, have no name."""
    while isinstance(callback, partial):
        callback = callback.func
    name: str = getattr(callback, "__qualname__", type(callback).__name__)
    if str(getattr(callback, "__module__", "")).startswith("asyncio.") and name.rpartition(".")[2].startswith("_"):
        return ""
    place = place_of(callback.__code__) if hasattr(callback, "__code__") else None
    return f"{name} at {place}" if place else name
