"""Interrupts a plugin that computes without end. It uses a thread, because a signal reaches only the main thread, and only on Unix."""

import ctypes
import os
import sys
import threading
import traceback
from collections.abc import Callable
from contextlib import suppress
from functools import cache
from time import process_time, sleep

_DEFAULT_LIMIT_SECONDS = 10.0
"""Twice the host's limit for an event. It counts CPU time, so neither a busy machine nor a breakpoint fails a test."""

_TICK_SECONDS = 0.05

_MAX_INTERRUPTS = 100
"""If the plugin catches this many, only the end of the process can stop it."""


class _Interrupt(SystemExit):
    """Both asyncio and `except Exception` let this kind of exception pass."""


def _limit_seconds() -> float:
    with suppress(KeyError, ValueError):
        if (seconds := float(os.environ["GLOMERS_SPIN_LIMIT"])) > 0:
            return seconds
    return _DEFAULT_LIMIT_SECONDS


class Watchdog:
    """Limits the CPU time that one node uses at one instant of virtual time."""

    def __init__(self, now_ms: Callable[[], int]) -> None:
        self._now_ms = now_ms
        self._instant_ms: int | None = None
        self._deadline = 0.0
        self._failure = ""
        self._interrupts = 0

    def run(self, work: Callable[[], object]) -> object:
        """Fails if the work is interrupted. The node is then inconsistent, so every later call fails too."""
        _start_thread(os.getpid())
        result = None
        if not self._failure:
            self._instant_ms, thread = None, threading.get_ident()
            with suppress(_Interrupt):
                try:
                    _running[thread] = self
                    result = work()
                finally:
                    _running.pop(thread, None)
        if self._failure:
            raise AssertionError(self._failure)
        return result

    def tick(self, thread: int) -> None:
        """Interrupts the plugin's thread if its time is up."""
        if self._instant_ms != self._now_ms():
            self._instant_ms, self._deadline = self._now_ms(), process_time() + _limit_seconds()
        if process_time() < self._deadline:
            return
        if not self._failure:
            stack = "".join(traceback.format_stack(sys._current_frames().get(thread), limit=8))
            self._failure = f"the plugin does not return; look for an endless loop\n{stack}"
        self._interrupts += 1
        if self._interrupts > _MAX_INTERRUPTS:
            print(self._failure, file=sys.__stderr__, flush=True)
            os._exit(1)
        if _running.get(thread) is self:
            ctypes.pythonapi.PyThreadState_SetAsyncExc(ctypes.c_ulong(thread), ctypes.py_object(_Interrupt))


_running: dict[int, Watchdog] = {}
"""The threads that are running a plugin."""


@cache
def _start_thread(process: int) -> None:
    """A forked process needs its own thread."""
    threading.Thread(target=_supervise, name=f"glomers-watchdog-{process}", daemon=True).start()


def _supervise() -> None:
    while True:
        sleep(_TICK_SECONDS)
        for thread, watchdog in _running.copy().items():
            watchdog.tick(thread)
