"""One copy of the plugin and the SDK in the test's process, with its own modules, clocks and random numbers."""

import asyncio
import importlib.util
import logging
import random
import sys
import time
from collections.abc import Generator
from contextlib import contextmanager
from pathlib import Path
from types import ModuleType
from typing import Any
from unittest.mock import patch

_EPOCH_MS = 946_684_800_000
"""As in `host converse`, the wall clock starts with the year 2000."""

_asyncio: Any = asyncio
"""The functions that an event loop needs are private."""


class _Failures(logging.Handler):
    """Collects the uncaught exceptions that the SDK logs, and prints its warnings."""

    def __init__(self) -> None:
        super().__init__()
        self.texts: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        if record.levelno >= logging.ERROR:
            self.texts.append(self.format(record))
        else:
            print(self.format(record), file=sys.stderr)


class Instance:
    def __init__(self, plugin: str, seed: str) -> None:
        spec = importlib.util.find_spec(plugin)
        if spec is None or spec.origin is None:
            raise ModuleNotFoundError(f"cannot find {plugin}.py; run the test in the plugin's directory")
        self.now_ms = 0
        self._project = Path(spec.origin).parent
        self._modules: dict[str, ModuleType] = {}
        self._random = random.Random(seed).getstate()
        with self.running():
            if sys.version_info < (3, 12):
                self.sdk("node").start_task = self._start_task
            self.plugin: Any = importlib.import_module(plugin)

    def sdk(self, name: str) -> Any:
        """A module of this copy's SDK."""
        return self._modules.get(f"glomers.{name}") or importlib.import_module(f"glomers.{name}")

    def _swap_modules(self, modules: dict[str, ModuleType]) -> dict[str, ModuleType]:
        """Replaces the modules of the project and the SDK, and returns the previous ones."""
        own = {path.name.removesuffix(".py") for path in self._project.iterdir() if path.suffix == ".py" or any(path.glob("*.py"))}
        names = [name for name in sys.modules if name.partition(".")[0] in {"glomers", *own}]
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
        """Lets the plugin's code run. Fails if that has had an uncaught exception."""
        outer = self._swap_modules(self._modules), random.getstate(), _asyncio._get_running_loop()
        failures = _Failures()
        try:
            random.setstate(self._random)
            _asyncio._set_running_loop(self.sdk("loop").loop)
            with patch.multiple(time, **self._clocks()), patch.multiple(logging.getLogger("glomers"), handlers=[failures]):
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
