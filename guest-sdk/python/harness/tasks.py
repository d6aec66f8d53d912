"""Finds dead tasks: those with an exception that no code retrieves. asyncio reports one only when the task is freed."""

import asyncio
import weakref
from collections.abc import Callable
from typing import Any, NamedTuple

from ..probation import Creator

_GRACE_MS = 5000
"""How long a failed task may wait for its `await` in a doubtful case. No client waits longer."""


class _Failure(NamedTuple):
    task: weakref.ref[Any]
    creator: Creator
    is_from_start: bool
    at_ms: int


class DeadTasks:
    """Extends the check of probation, which spares all failed calls, and all tasks whose creator still runs."""

    def __init__(self, sdk: Callable[[str], Any], now_ms: Callable[[], int]) -> None:
        self._events, self._defect_in, self._now_ms = sdk("loop"), sdk("probation").defect_in, now_ms
        self._failures: list[_Failure] = []
        self._kept: list[Any] = []
        self._track, self._events.loop.track = self._events.loop.track, self._watch

    def _watch(self, task: asyncio.Task[Any]) -> None:
        creator, is_from_start = self._events.loop._creator(), self._events.owner.get() is self._events.Owner.START

        def record(done: Any) -> None:
            if done._log_traceback:
                self._failures.append(_Failure(weakref.ref(done), creator, is_from_start, self._now_ms()))

        self._track(task)
        task.add_done_callback(record)

    def take(self) -> list[BaseException]:
        """Returns the exceptions of the tasks that now count as dead."""
        failures, self._failures, self._kept = self._failures, [], []
        errors: list[BaseException] = []
        for failure in failures:
            task = failure.task()
            if task is None or not task._log_traceback:
                continue
            if self._is_dead(failure, task._exception):
                errors.append(task.exception())
            else:
                self._failures.append(failure)
                # If it were collected while the node does not run, its report would be lost.
                self._kept.append(task)
        return errors

    def _is_dead(self, failure: _Failure, error: BaseException) -> bool:
        creator = failure.creator() if failure.creator else None
        is_orphan, is_defect = creator is None or creator.done(), self._defect_in(error) is not None
        # A supervisor keeps its task in a local variable, and looks at it later.
        frame = getattr(creator and creator.get_coro(), "cr_frame", None)
        is_supervised = frame is not None and any(it is failure.task() for it in frame.f_locals.values())
        if (failure.is_from_start and not is_supervised) or self._now_ms() - failure.at_ms >= _GRACE_MS:
            return is_orphan or is_defect
        return is_orphan and is_defect
