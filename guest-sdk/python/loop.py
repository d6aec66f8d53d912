"""asyncio's event loop, driven by the host's events instead of a selector. It always runs: Python is active only while the
host delivers an event, and when that returns, every task waits for another one."""

import asyncio
import time
import weakref
from collections import deque
from collections.abc import Callable, Coroutine
from contextvars import Context, ContextVar
from enum import Enum, auto
from functools import partial
from math import ceil
from typing import Any

from .contract import IS_COMPONENT, host
from .log import logger
from .probation import Creator, probation

_MAX_MS = 2**32 - 1


def milliseconds(seconds: float) -> int:
    """Whole milliseconds, rounded up, as far as the contract can carry. Rounding errors do not add one."""
    exact = seconds * 1000
    # `round` goes through decimal digits, which is slow.
    if (type(exact) is float or type(exact) is int) and 0 <= exact <= _MAX_MS and (whole := ceil(exact)) == exact:
        return whole
    return min(max(ceil(round(exact, 3)), 0), _MAX_MS)


class Owner(Enum):
    """Whose work a task or a timer is."""

    AWAITED = auto()
    """The work of a handler, and of `on_init`. `migrate.save` declines until it has ended."""
    START = auto()
    """The work of `on_start` and `on_load`, which run again after a swap."""


owner: ContextVar[Owner] = ContextVar("owner", default=Owner.AWAITED)
"""The owner of the code that is running, and so of the tasks that it starts."""


class Timer(asyncio.TimerHandle):
    """A timer of the host's."""

    __slots__ = ("id",)
    id: int


class HostLoop(asyncio.AbstractEventLoop):
    """What asyncio's tasks, futures, locks and timeouts need of a loop."""

    def __init__(self) -> None:
        # Callbacks to run, and finished tasks to release.
        self._ready: deque[Any] = deque()
        self._timers: dict[int, Timer] = {}
        # asyncio itself holds tasks only weakly.
        self._tasks: dict[asyncio.Task[Any], Creator] = {}
        self._postponed: deque[Any] = deque()
        self._on_done = self._finish
        self._on_done_context = Context()

    def turn(self) -> None:
        """Runs what is ready until everything waits."""
        while self._ready:
            handle = self._ready.popleft()
            if not isinstance(handle, asyncio.Handle):
                self._finish(handle)
            elif not handle._cancelled:
                handle._run()
        # A task that failed refers to this frame. If the frame led back to it, it would not be freed, and so not be logged.
        handle = None
        if probation.is_on:
            probation.check()

    def postpone(self) -> None:
        """Sets the ready callbacks aside until `resume`."""
        self._postponed, self._ready = self._ready, deque()

    def resume(self) -> None:
        """Puts the postponed callbacks first in the queue."""
        self._ready, self._postponed = self._postponed + self._ready, deque()

    def tasks(self) -> list[asyncio.Task[Any]]:
        """The unfinished tasks."""
        return list(self._tasks)

    def timers(self) -> list[Timer]:
        """The pending timers."""
        return list(self._timers.values())

    def fire(self, timer: int) -> None:
        """Takes note that a timer has fired."""
        handle = self._timers.pop(timer, None)
        if handle is not None:
            self._ready.append(handle)

    def is_at_rest(self) -> bool:
        """Whether a swap need not wait for any task or callback."""
        # A task's sleep or timeout does not count.
        timers = (it for it in self._timers.values() if not str(getattr(it._callback, "__module__", "")).startswith("asyncio."))
        contexts = [task.get_context() for task in self._tasks] + [timer.get_context() for timer in timers]
        return all(context.get(owner) is Owner.START for context in contexts)

    def time(self) -> float:
        return host.now() / 1e9

    def call_soon(self, callback: Callable[..., Any], *args: Any, context: Context | None = None) -> asyncio.Handle:
        if callback is self._on_done:
            # Nobody can cancel this callback, so it needs no handle.
            return self._ready.append(args[0])  # type: ignore
        handle = asyncio.Handle(callback, args, self, context)
        self._ready.append(handle)
        return handle

    # There are no other threads.
    call_soon_threadsafe = call_soon

    def call_later(
        self, delay: float, callback: Callable[..., Any], *args: Any, context: Context | None = None
    ) -> Timer:
        handle = Timer(self.time() + delay, callback, args, self, context)
        handle.id = host.set_timer(milliseconds(delay))
        self._timers[handle.id] = handle
        return handle

    def call_on_timer(self, timer: int, callback: Callable[..., Any], *args: Any) -> Timer:
        """Like `call_later`, for a timer that the host has set."""
        handle = self._timers[timer] = Timer(self.time(), callback, args, self)
        handle.id = timer
        return handle

    def call_at(self, when: float, callback: Callable[..., Any], *args: Any, context: Context | None = None) -> Timer:
        return self.call_later(when - self.time(), callback, *args, context=context)

    def _timer_handle_cancelled(self, handle: Timer) -> None:
        if self._timers.pop(handle.id, None) is not None:
            host.cancel_timer(handle.id)

    def create_future(self) -> asyncio.Future[Any]:
        return asyncio.Future(loop=self)

    def create_task(self, coro: Coroutine[Any, Any, Any], **options: Any) -> asyncio.Task[Any]:
        task = asyncio.Task(coro, loop=self, **options)
        self.track(task)
        try:
            return task
        finally:
            # The traceback of an eager task refers to this frame, which must not keep the task alive.
            del task

    def track(self, task: asyncio.Task[Any]) -> None:
        """Keeps a new task alive until it has finished, and reports its failure during probation."""
        if not task.done():
            self._tasks[task] = self._creator()
            task.add_done_callback(self._on_done, context=self._on_done_context)
        elif probation.is_watching(task):
            probation.watch(task, self._creator())

    def _creator(self) -> Creator:
        current = asyncio.current_task(self)
        return None if current is None else weakref.ref(current)

    def _finish(self, task: asyncio.Task[Any]) -> None:
        creator = self._tasks.pop(task)
        if task._exception is not None:
            probation.watch(task, creator)

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        # An exception without a traceback was never raised: it is the unused result of a future.
        if getattr(context.get("exception"), "__traceback__", None) is not None:
            probation.report(context["exception"])
        logger.error(context.get("message", "exception in a callback"), exc_info=context.get("exception"))

    # Returns `False` without running Python code. Every task, future and handle calls it.
    get_debug = staticmethod(bool)  # type: ignore

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return False


def _sleep(seconds: float) -> None:
    """Takes the place of `time.sleep`, which returns at once here: nothing can wait while the host does."""
    if seconds > 0:
        raise RuntimeError(f"time.sleep cannot wait in a node: write `await asyncio.sleep({seconds})`")


loop = HostLoop()

start_task = partial(asyncio.Task, loop=loop, eager_start=True)
"""Runs a coroutine until it first waits. Unless it has succeeded by then, the caller must pass the task to `loop.track`."""

if IS_COMPONENT:
    time.sleep = _sleep
    asyncio._set_running_loop(loop)
