"""Jobs that a hot swap must not end."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from contextvars import ContextVar

from .contract import IS_COMPONENT, jobs
from .loop import loop

_current: ContextVar[int] = ContextVar("job", default=0)


@asynccontextmanager
async def protected(name: str, request: Callable[[], int | None]) -> AsyncIterator[None]:
    """Runs its block as a job. `request` returns the request that the current task handles."""
    if not IS_COMPONENT:
        yield
        return
    outer = _current.get()
    if timer := jobs.wait(outer, request() or 0):
        await _wait_for(timer)
    job = jobs.begin(name)
    _current.set(job)
    try:
        yield
    finally:
        _current.set(outer)
        jobs.end(job)


async def _wait_for(timer: int) -> None:
    fired = loop.create_future()
    # With the callback of `asyncio.sleep`, the timer counts as a part of its task.
    handle = loop.call_on_timer(timer, asyncio.futures._set_result_unless_cancelled, fired, None)  # type: ignore[attr-defined]
    try:
        await fired
    finally:
        handle.cancel()
