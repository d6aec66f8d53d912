"""Everything that blocks: sleeping, `select`, locks and asyncio's event loop.

There is one thread. A function that asyncio would run in an executor's thread is a *job*: it runs between two turns of the event
loop, and when it blocks, the loop continues on top of its stack. So only the job that blocked last can resume."""

import asyncio
import math
import queue
import select
import selectors
import threading
import time
from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

from wit_world.imports import system

from .patching import ignore, missing, replace, unsupported

SEVERAL_THREADS = "blocks in several executor threads at once; the simulator has no threads for Python"


@dataclass
class Wait:
    """A wait that ends at a deadline, on input, or when a condition holds."""

    deadline: float
    on_input: bool
    condition: Callable[[], bool] | None

    def is_over(self) -> bool:
        if self.condition is not None and self.condition():
            return True
        return (self.on_input and system.wait(True, 0.0)) or (self.deadline < math.inf and self.deadline <= system.now())


class Abandoned(BaseException):
    """Unwinds a blocked job when its event loop stops."""


_jobs: deque[tuple[asyncio.Future[Any], Callable[..., Any], tuple[Any, ...]]] = deque()
_blocked_jobs: list[Wait] = []
_job_loop: Any = None
"""The event loop of the job that is running now, if one is."""
_has_abandoned_job = False


def block(seconds: float = math.inf, on_input: bool = False, condition: Callable[[], bool] | None = None) -> None:
    if _job_loop is not None and seconds > 0:
        _block_job(Wait(system.now() + seconds, on_input, condition))
    elif condition is not None and seconds > 0 and (_jobs or _blocked_jobs):
        unsupported(SEVERAL_THREADS)
    else:
        system.wait(on_input, float(seconds))


def _block_job(wait: Wait) -> None:
    global _job_loop
    loop, _job_loop = _job_loop, None
    _blocked_jobs.append(wait)
    try:
        while not wait.is_over():
            if loop._stopping:
                raise Abandoned
            if any(other.is_over() for other in _blocked_jobs[:-1]):
                unsupported(SEVERAL_THREADS)
            loop._run_once()
    finally:
        _blocked_jobs.pop()
        _job_loop = loop


def _run_jobs(loop: asyncio.AbstractEventLoop) -> None:
    global _job_loop, _has_abandoned_job
    while _jobs:
        future, function, arguments = _jobs.popleft()
        if future.cancelled():
            continue
        _job_loop = loop
        try:
            result = function(*arguments)
        except Abandoned:
            _has_abandoned_job = True
        except Exception as error:  # noqa: BLE001
            if not future.cancelled():
                future.set_exception(error)
        else:
            if not future.cancelled():
                future.set_result(result)
        finally:
            _job_loop = None


def _run_in_executor(loop: Any, _executor: object, function: Callable[..., Any], *arguments: Any) -> Any:
    future = loop.create_future()
    _jobs.append((future, function, arguments))
    return future


def _run_once(loop: Any) -> None:
    asyncio.BaseEventLoop._run_once(loop)  # type: ignore[attr-defined]
    _run_jobs(loop)


def _descriptor(file: Any) -> int:
    return file if isinstance(file, int) else file.fileno()


def _select(readers: Iterable[Any], writers: Iterable[Any], _errors: object, timeout: float | None = None) -> Any:
    """Files and output streams are always ready, so only standard input can be waited for."""
    readers, writers = list(readers), list(writers)
    on_input = any(_descriptor(file) == 0 for file in readers)
    if not writers and all(_descriptor(file) <= 2 for file in readers) and (timeout is None or timeout > 0):
        block(math.inf if timeout is None else timeout, on_input)
    has_input = system.wait(on_input, 0.0)
    return [file for file in readers if _descriptor(file) > 2 or (has_input and _descriptor(file) == 0)], writers, []


class LoopSelector(selectors.SelectSelector):
    """The selector of an event loop, which also wakes for jobs."""

    def select(self, timeout: float | None = None) -> Any:
        seconds = 0.0 if _jobs else math.inf if timeout is None else timeout
        if seconds > 0 and _has_abandoned_job:
            unsupported("restarts its event loop while an executor thread is blocked; the simulator has no threads for Python")
        keys = self.get_map()
        if seconds > 0 and not any(key.events & selectors.EVENT_WRITE for key in keys.values()):
            deadline = min((wait.deadline for wait in _blocked_jobs), default=math.inf)
            on_input = 0 in keys or any(wait.on_input for wait in _blocked_jobs)
            block(min(seconds, deadline - system.now()), on_input)
        return super().select(0)


class Lock:
    """`threading.Lock`, on which conditions, events and queues are built."""

    def __init__(self) -> None:
        self._is_locked = False

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._is_locked and blocking:
            block(math.inf if timeout < 0 else timeout, condition=lambda: not self._is_locked)
        was_free, self._is_locked = not self._is_locked, True
        return was_free

    def release(self) -> None:
        if not self._is_locked:
            raise RuntimeError("release unlocked lock")
        self._is_locked = False

    def locked(self) -> bool:
        return self._is_locked

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_error: object) -> None:
        self.release()


def _sleep(seconds: float) -> None:
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    block(seconds)


def install() -> None:
    replace(time, sleep=_sleep)
    replace(select, select=_select, poll=missing("select.poll"), epoll=missing("select.epoll"))
    replace(selectors.SelectSelector, _select=staticmethod(_select))
    replace(selectors, DefaultSelector=selectors.SelectSelector, PollSelector=selectors.SelectSelector)
    replace(threading, Lock=Lock, _allocate_lock=Lock)
    replace(queue, SimpleQueue=vars(queue)["_PySimpleQueue"])
    start = asyncio.SelectorEventLoop.__init__
    replace(
        asyncio.SelectorEventLoop,
        __init__=lambda loop, _selector=None: start(loop, LoopSelector()),
        _run_once=_run_once,
        run_in_executor=_run_in_executor,
        set_default_executor=ignore,
        # Without threads and signals, nothing has to interrupt the selector.
        _make_self_pipe=ignore,
        _close_self_pipe=ignore,
        _write_to_self=ignore,
        add_signal_handler=ignore,
        remove_signal_handler=ignore,
    )
    # componentize-py has installed a loop of its own. Programs written before Python 3.14 expect `get_event_loop` to find one.
    asyncio._set_running_loop(None)
    asyncio.set_event_loop(asyncio.new_event_loop())
