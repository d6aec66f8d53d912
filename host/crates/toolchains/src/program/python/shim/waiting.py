"""Everything that blocks: sleeping, `select`, locks and asyncio's event loop.

There is one thread. A function that asyncio would run in an executor's thread is a *job*: it runs between two turns of the event
loop, and when it blocks, the loop continues on top of its stack. So only the job that blocked last can resume.

A real loop keeps sleeping while another thread runs. So a job that resumes finds the loop asleep, and its callbacks wait until a
thread-safe call, the end of a job, a timer or a descriptor wakes the loop."""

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
from weakref import WeakSet

from wit_world.imports import system

from . import descriptors
from .patching import ignore, missing, replace, unsupported

SEVERAL_THREADS = "blocks in several executor threads at once; the simulator has no threads for Python"


@dataclass
class Wait:
    """A wait that ends at a deadline, on input, or when a condition holds."""

    deadline: float
    on_input: bool
    condition: Callable[[], bool] | None
    is_for_disk: bool = False
    """Such a wait is short, so the other jobs are held back until it ends."""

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
_locks_of_jobs: "WeakSet[Lock]" = WeakSet()
_main_thread = threading.get_ident()


def block(seconds: float = math.inf, on_input: bool = False, condition: Callable[[], bool] | None = None) -> None:
    if _job_loop is not None and seconds > 0:
        _block_job(Wait(system.now() + seconds, on_input, condition))
    elif condition is not None and seconds > 0 and (_jobs or _blocked_jobs):
        unsupported(SEVERAL_THREADS)
    else:
        system.wait(on_input, float(seconds))


def can_loop_run() -> bool:
    """Whether the event loop can run during a sync. If the job holds a lock, the loop might wait for it, and neither could resume."""
    return _job_loop is not None and not _locks_of_jobs


def wait_for_disk(is_done: Callable[[], bool]) -> None:
    start = system.now()
    while not is_done():
        now = system.now()
        _block_job(Wait(now + max(100e-6, (now - start) / 8), False, None, is_for_disk=True))


def _is_disk_busy() -> bool:
    return bool(_blocked_jobs) and _blocked_jobs[-1].is_for_disk


def _switch_to(job_loop: Any, loop: Any) -> None:
    """Switches to a job of `loop`, or with `None`, back to the loop. Only the loop's own thread can look it up."""
    global _job_loop
    _job_loop = job_loop
    asyncio._set_running_loop(None if job_loop else loop)


def _get_event_loop(get: Callable[[Any], Any], policy: object) -> Any:
    if _job_loop is not None:
        raise RuntimeError("There is no current event loop in thread 'asyncio_0'.")
    return get(policy)


def _get_ident() -> int:
    return _main_thread if _job_loop is None else _main_thread + 1 + len(_blocked_jobs)


def _block_job(wait: Wait) -> None:
    loop = _job_loop
    _switch_to(None, loop)
    _blocked_jobs.append(wait)
    try:
        while not wait.is_over():
            if loop._stopping and loop._selector.wakes_at is None:
                if not wait.is_for_disk:
                    raise Abandoned
                block(wait.deadline - system.now())
            elif not wait.is_for_disk and any(other.is_over() for other in _blocked_jobs[:-1]):
                unsupported(SEVERAL_THREADS)
            else:
                loop._run_once()
    finally:
        _blocked_jobs.pop()
        _switch_to(loop, loop)


def _call_as_job(loop: Any, function: Callable[..., Any], arguments: tuple[Any, ...]) -> Any:
    _switch_to(loop, loop)
    try:
        return function(*arguments)
    finally:
        _switch_to(None, loop)
        _wake(loop)


def _run_jobs(loop: Any) -> None:
    global _has_abandoned_job
    while _jobs and not _is_disk_busy():
        # Jobs that sync can keep the queue full, and must not starve the job below them.
        if _blocked_jobs and _blocked_jobs[-1].is_over():
            return
        future, function, arguments = _jobs.popleft()
        if future.cancelled():
            continue
        try:
            result = _call_as_job(loop, function, arguments)
        except Abandoned:
            _has_abandoned_job = True
        except BaseException as error:  # noqa: BLE001 - the future carries any exception, as in a thread pool
            if not future.cancelled():
                future.set_exception(error)
        else:
            if not future.cancelled():
                future.set_result(result)


def _run_in_executor(loop: Any, _executor: object, function: Callable[..., Any], *arguments: Any) -> Any:
    future = loop.create_future()
    _jobs.append((future, function, arguments))
    return future


def _wake(loop: Any) -> None:
    if loop._selector is not None:
        loop._selector.wakes_at = None


def _run_once(loop: Any) -> None:
    if _job_loop is not None:
        unsupported("runs an event loop in an executor thread; the simulator has no threads for Python")
    if loop._selector.wakes_at is not None:
        loop._selector.select(loop._selector.wakes_at - system.now())
    if loop._selector.wakes_at is None:
        asyncio.BaseEventLoop._run_once(loop)  # type: ignore[attr-defined]
    _run_jobs(loop)


def _select(readers: Iterable[Any], writers: Iterable[Any], _errors: object, timeout: float | None = None) -> Any:
    """Files and output streams are always ready, so only standard input can be waited for."""
    if timeout is not None and timeout < 0:
        raise ValueError("timeout must be non-negative")
    sources, writers = [(reader, descriptors.find(reader)) for reader in readers], list(writers)
    on_input = any(file.is_input for _, file in sources)
    if not writers and all(file.is_input or file.is_output for _, file in sources) and (timeout is None or timeout > 0):
        block(math.inf if timeout is None else timeout, on_input)
    has_input = system.wait(on_input, 0.0)
    return [reader for reader, file in sources if (has_input if file.is_input else not file.is_output)], writers, []


class LoopSelector(selectors.SelectSelector):
    """The selector of an event loop, which also returns for jobs."""

    wakes_at: float | None = None
    """If it has returned only for a job, the time until which the loop still sleeps."""

    def select(self, timeout: float | None = None) -> Any:
        limit = math.inf if timeout is None else timeout
        is_disk_busy = _is_disk_busy()
        seconds = 0.0 if _jobs and not is_disk_busy else limit
        if seconds > 0 and _has_abandoned_job:
            unsupported("restarts its event loop while an executor thread is blocked; the simulator has no threads for Python")
        may_stay_asleep = limit > 0 and bool(_blocked_jobs)
        end = system.now() + limit if may_stay_asleep else 0.0
        keys = self.get_map()
        if seconds > 0 and not any(key.events & selectors.EVENT_WRITE for key in keys.values()):
            waits = _blocked_jobs[-1:] if is_disk_busy else _blocked_jobs
            deadline = min((wait.deadline for wait in waits), default=math.inf)
            on_input = any(descriptors.find(fd).is_input for fd in keys) or any(wait.on_input for wait in waits)
            block(min(seconds, deadline - system.now()), on_input)
        events = super().select(0)
        self.wakes_at = end if may_stay_asleep and not events and system.now() < end else None
        return events


class Lock:
    """`threading.Lock`, on which conditions, events and queues are built."""

    def __init__(self) -> None:
        self._is_locked = False

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._is_locked and blocking:
            block(math.inf if timeout < 0 else timeout, condition=lambda: not self._is_locked)
        was_free, self._is_locked = not self._is_locked, True
        if was_free and _job_loop is not None:
            _locks_of_jobs.add(self)
        return was_free

    def release(self) -> None:
        if not self._is_locked:
            raise RuntimeError("release unlocked lock")
        self._is_locked = False
        _locks_of_jobs.discard(self)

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
        _make_self_pipe=ignore,
        _close_self_pipe=ignore,
        _write_to_self=_wake,
        add_signal_handler=ignore,
        remove_signal_handler=ignore,
    )
    # Each job has the identity of a thread, which the Python version of `RLock` respects.
    replace(threading, get_ident=_get_ident, _CRLock=None)
    policy = vars(asyncio.events)["_BaseDefaultEventLoopPolicy"]
    get = policy.get_event_loop
    replace(policy, get_event_loop=lambda self: _get_event_loop(get, self))
    # componentize-py has installed a loop of its own. Programs written before Python 3.14 expect `get_event_loop` to find one.
    asyncio._set_running_loop(None)
    asyncio.set_event_loop(asyncio.new_event_loop())
