"""Modules are imported once, during the build, so a random number or a time that their top level takes is the same on every node
and in every run. This module records where that happens, and each node reports those lines when it starts."""

import logging
import random
import sys
from pathlib import PurePosixPath
from types import FrameType

_SDK = str(PurePosixPath(__file__).parent) + "/"
_PROJECT = str(PurePosixPath(__file__).parent.parent) + "/"

_CLOCKS = {"time", "time_ns", "monotonic", "monotonic_ns", "perf_counter", "perf_counter_ns"}
_DATES = {"datetime.now", "datetime.utcnow", "datetime.today", "date.today"}
_DRAWS = {"random", "getrandbits"}
_RANDOM = "a random value"
_TIME = "the time"

_shared_generator = getattr(random.random, "__self__", None)
_is_seeded = False
_lines: dict[tuple[str, str], None] = {}
"""Each `file:line` with what it has taken, in their order."""


def _taken(function: object, frame: FrameType) -> str | None:
    """What a built-in function, called from this frame, takes from the machine that builds the plugin."""
    global _is_seeded
    name, module = getattr(function, "__name__", ""), getattr(function, "__module__", None)
    owner = getattr(function, "__self__", None)
    if (module == "time" and name in _CLOCKS) or getattr(function, "__qualname__", "") in _DATES:
        return _TIME
    if name == "seed" and frame.f_code is random.Random.seed.__code__:
        # A generator with an explicit seed is meant to be the same everywhere.
        is_explicit = frame.f_locals.get("a") is not None
        if owner is _shared_generator:
            _is_seeded = is_explicit
            return None
        return None if is_explicit else _RANDOM
    is_draw = name in _DRAWS and owner is _shared_generator and not _is_seeded
    return _RANDOM if is_draw or (module == "posix" and name == "urandom") else None


def _line(frame: FrameType | None) -> str | None:
    """The innermost line of the project on a stack, unless the value is for a library's own import or for a log record."""
    while frame is not None:
        file = frame.f_code.co_filename
        if file.startswith((_SDK, "<frozen importlib")) or file == logging.__file__:
            return None
        if file.startswith(_PROJECT):
            return f"{file.removeprefix(_PROJECT)}:{frame.f_lineno}"
        frame = frame.f_back
    return None


def record(taken: str, frame: FrameType) -> None:
    """Records that the code of this frame has taken a value during the build."""
    if line := _line(frame):
        _lines[line, taken] = None


def _on_call(frame: FrameType, event: str, function: object) -> None:
    if event == "c_call" and (taken := _taken(function, frame)):
        record(taken, frame)


def watch() -> None:
    """Starts recording."""
    sys.setprofile(_on_call)


def stop() -> None:
    """Stops recording."""
    sys.setprofile(None)


def problems(*, of_time: bool) -> list[str]:
    """Describes the lines that have taken the time, or those that have taken another value."""
    return [
        f"{line}: the top level takes {taken} during the build, so all nodes have the same value; move it into `node.on_init`"
        for line, taken in _lines
        if (taken == _TIME) == of_time
    ]
