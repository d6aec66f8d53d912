"""The interpreter's export: runs a program as `python FILE` or `python -m MODULE` would."""

import atexit
import gc
import json
import os
import sys
import traceback
from contextlib import suppress
from types import ModuleType

import wit_world
from wit_world.imports import files as host_files
from wit_world.imports import system

from . import fcntl, files, gaps, hashing, modules, process, streams, waiting, word_size


def _flush() -> None:
    for stream in sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__:
        with suppress(Exception):
            stream.flush()  # type: ignore[union-attr]


def _say(text: str) -> None:
    """Writes to standard error, even if the program has closed or replaced `sys.stderr`."""
    _flush()
    host_files.write(2, text.encode(errors="backslashreplace"))


def _report(error: BaseException) -> None:
    """Prints an uncaught exception, and ends the run without a verdict if the simulator has caused it."""
    report = traceback.TracebackException.from_exception(error)
    own = (os.path.dirname(__file__), "<frozen importlib")
    report.stack[:] = [frame for frame in report.stack if not frame.filename.startswith(own)]
    _say("".join(report.format()))
    gaps.check_uncaught(error)


def _execute(entry: str, package: str) -> int:
    """Runs the program and returns its exit status."""
    main = sys.modules["__main__"] = ModuleType("__main__")
    main.__file__, main.__package__ = entry, package or None
    try:
        modules.execute(entry, main)
    except SystemExit as request:
        if request.code is None or isinstance(request.code, int):
            return (request.code or 0) & 0xFF
        _say(f"{request.code}\n")
        return 1
    except BaseException as error:  # noqa: BLE001
        _report(error)
        return 1
    return 0


class WitWorld(wit_world.WitWorld):
    """World `script`."""

    def run(self, source: str, words: list[str], variables: list[str], pid: int) -> None:
        program = json.loads(source)
        process.install([program["entry"], *words[1:]], variables, pid)
        hashing.install()
        files.install()
        streams.install(program["unbuffered"] or bool(os.environ.get("PYTHONUNBUFFERED")))
        waiting.install()
        word_size.install()
        gaps.install()
        sys.modules["fcntl"] = fcntl
        package = program["package"]
        modules.install(program["entry"].rsplit("/", 1 + len(package))[0], program["files"])
        status = _execute(program["entry"], ".".join(package))
        atexit._run_exitfuncs()
        _flush()
        system.exit(status)


modules.load_library()
# The collector would write to every object, so that nodes could not share these pages.
gc.freeze()
