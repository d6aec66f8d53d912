"""Finds uncaught exceptions while a new version is on probation. They then trap, so that the host rolls the version back."""

import asyncio
import weakref
from typing import Any, TypeAlias

from .errors import RpcError

Creator: TypeAlias = weakref.ref[asyncio.Task[Any]] | None
"""The task that created another. A strong reference would delay the log record of its own failure."""


def defect_in(error: BaseException | None) -> BaseException | None:
    """The exception, or the first in its group, that shows a bug. A correct plugin also meets failed calls and timeouts."""
    if isinstance(error, BaseExceptionGroup):
        return next((defect for defect in map(defect_in, error.exceptions) if defect is not None), None)
    return None if isinstance(error, RpcError | asyncio.CancelledError | TimeoutError) else error


class Probation:
    """Collects the failures of one event, because asyncio catches every exception before it reaches the host."""

    def __init__(self) -> None:
        self.is_on: bool = False
        self.is_starting: bool = False
        """Whether this is a successor that has not started yet. Its probation may still begin."""
        self._defect: BaseException | None = None
        self._failed: list[tuple[weakref.ref[Any], Creator]] = []

    def report(self, error: BaseException | None) -> None:
        """Records an exception that no code can catch any more."""
        if (self.is_on or self.is_starting) and self._defect is None:
            self._defect = defect_in(error)

    def watch(self, task: Any, creator: Creator) -> None:
        """Records a finished task that other code may still await. If it is freed first, asyncio reports it."""
        if self.is_watching(task):
            self._failed.append((weakref.ref(task), creator))

    def is_watching(self, task: Any) -> bool:
        """Whether a finished task may count as a crash. `task.exception()` would mark the exception as retrieved."""
        return (self.is_on or self.is_starting) and defect_in(task._exception) is not None

    def check(self) -> None:
        """Raises the event's first uncaught exception. A failed task counts once its creator can no longer await it."""
        if not self.is_on or self.is_starting:
            return
        failed, self._failed = self._failed, []
        for reference, creator in failed:
            task = reference()
            if task is None or not task._log_traceback:
                continue
            if creator is None or (parent := creator()) is None or parent.done():
                self.report(task._exception)
            else:
                self._failed.append((reference, creator))
        if self._defect is not None:
            raise self._defect

    def set(self, is_on: bool) -> None:
        """Begins or ends the probation. Earlier failures do not count, except for those of a start that is in progress."""
        if is_on != self.is_on and not self.is_starting:
            self._defect, self._failed = None, []
        self.is_on = is_on


probation: Probation = Probation()
