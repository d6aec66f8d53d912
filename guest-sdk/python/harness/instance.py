"""One copy of the plugin and the SDK in the test's process, with its own modules, clocks and random numbers."""

import asyncio
import importlib.util
import logging
import random
import sys
import time
import traceback
from collections.abc import Callable, Generator
from contextlib import contextmanager
from types import ModuleType
from typing import Any
from unittest.mock import patch

from .project import SDK, Project
from .tasks import DeadTasks
from .watchdog import Watchdog

_EPOCH_MS = 946_684_800_000
"""As in `host converse`, the wall clock starts with the year 2000."""

_asyncio: Any = asyncio
"""The functions that an event loop needs are private."""


class _Failures(logging.Handler):
    """Collects broken assertions and the uncaught exceptions that the SDK logs, and prints its warnings."""

    def __init__(self) -> None:
        super().__init__()
        self.texts: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        if record.levelno >= logging.ERROR:
            self.texts.append(self.format(record))
        else:
            print(self.format(record), file=sys.stderr)

    def report_broken(self, text: str) -> None:
        if not self.texts:
            # The last three frames are those of the SDK.
            self.texts.append("".join([text, "\n", *traceback.format_stack(limit=6)[:-3]]))


def _import_sdk() -> None:
    """Imports the SDK that this harness belongs to. Another project in `sys.path` may have another release."""
    spec: Any = importlib.util.spec_from_file_location("glomers", SDK / "__init__.py")
    sys.modules["glomers"] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(sys.modules["glomers"])


class Instance:
    def __init__(self, plugin: str, seed: str) -> None:
        self.now_ms = 0
        self._project = Project(plugin)
        self._modules: dict[str, ModuleType] = {}
        self._random = random.Random(seed).getstate()
        self._watchdog = Watchdog(lambda: self.now_ms)
        with self.running():
            if sys.version_info < (3, 12):
                self.sdk("node").start_task = self._start_task
            self._dead_tasks = DeadTasks(self.sdk, lambda: self.now_ms)
        self.plugin: Any = self.run(lambda: importlib.import_module(plugin))

    def run(self, work: Callable[[], object]) -> Any:
        """Runs the plugin's code. Fails as `running` does, and also for an endless loop or a dead task."""
        with self.running():
            result = self._watchdog.run(work)
            for error in self._dead_tasks.take():
                self.sdk("log").logger.error("a task has died, and no code has retrieved its exception", exc_info=error)
        return result

    def sdk(self, name: str) -> Any:
        """A module of this copy's SDK."""
        return self._modules.get(f"glomers.{name}") or importlib.import_module(f"glomers.{name}")

    def _swap_modules(self, modules: dict[str, ModuleType]) -> dict[str, ModuleType]:
        """Replaces the modules of the project and the SDK, and returns the previous ones."""
        names = [name for name in sys.modules if name.partition(".")[0] in self._project.modules]
        previous = {name: sys.modules.pop(name) for name in names}
        sys.modules.update(modules)
        return previous

    def _clocks(self) -> dict[str, Any]:
        clocks: dict[str, Any] = {"sleep": self.sdk("loop")._sleep}
        for name, origin in (("time", _EPOCH_MS), ("monotonic", 0), ("perf_counter", 0)):
            clocks[name] = lambda origin=origin: (origin + self.now_ms) / 1000
            clocks[f"{name}_ns"] = lambda origin=origin: (origin + self.now_ms) * 1_000_000
        return clocks

    @contextmanager
    def running(self) -> Generator[None, None, None]:
        """Lets the plugin's code run. Fails if that has had an uncaught exception, or has broken an assertion."""
        outer = self._swap_modules(self._modules), random.getstate(), _asyncio._get_running_loop()
        failures = _Failures()
        try:
            if not self._modules:
                _import_sdk()
            random.setstate(self._random)
            _asyncio._set_running_loop(self.sdk("loop").loop)
            with (
                patch.object(sys, "path", self._project.path),
                patch.multiple(time, **self._clocks()),
                patch.object(self.sdk("assertions"), "report_broken", failures.report_broken),
                # A test or a plugin that silences its logs must not silence the failures.
                patch.multiple(logging.getLogger("glomers"), handlers=[failures], disabled=False, isEnabledFor=lambda _: True),
            ):
                yield
        finally:
            self._modules, self._random = self._swap_modules(outer[0]), random.getstate()
            random.setstate(outer[1])
            _asyncio._set_running_loop(outer[2])
            # A background task outlives its test, which is no mistake.
            for task in self.sdk("loop").loop.tasks():
                task._log_destroy_pending = False
        if failures.texts:
            raise AssertionError(failures.texts[0])

    def _start_task(self, coroutine: Any, **options: Any) -> Any:
        """Runs a task until it first waits, as `eager_start` does from Python 3.12 on."""
        loop, outer = self.sdk("loop").loop, asyncio.current_task()
        task = _asyncio.Task(coroutine, loop=loop, **options)
        if outer is not None:
            _asyncio._leave_task(loop, outer)
        loop._ready.pop()._run()
        if outer is not None:
            _asyncio._enter_task(loop, outer)
        return task
