"""Calls: what was asked of the host, and who waits for the outcome."""

import asyncio
from typing import Any

from .body import decode
from .contract import Ok, Result, types
from .errors import RpcError
from .loop import loop

DEFAULT_TIMEOUT = 1.0
"""How many seconds a call waits for its outcome unless told otherwise."""

_waiting: dict[int, asyncio.Future[str]] = {}


async def outcome(call: int) -> Any:
    """Waits for what becomes of a call. A failure is raised as `RpcError`."""
    future = _waiting[call] = asyncio.Future(loop=loop)
    return decode(await future)


def open_calls() -> set[asyncio.Future[str]]:
    """The futures of the calls that have no outcome yet."""
    return set(_waiting.values())


def settle(call: int, result: Result[str, types.Failure]) -> None:
    """Takes the outcome of a call, for which nobody may be waiting any more."""
    future = _waiting.pop(call, None)
    if future is None or future.done():
        return
    if isinstance(result, Ok):
        future.set_result(result.value)
    else:
        future.set_exception(RpcError(result.value.code, result.value.text))
