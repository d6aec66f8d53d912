"""Recognizes exceptions that a native interpreter would not have raised, and ends the run without a verdict."""

import errno
import os
import re
import select
import signal
import socket
import sys
import threading
import time
from types import CodeType, ModuleType
from typing import Any

from . import fcntl, modules
from .patching import missing, unsupported

SYSTEM_MODULES = (errno, fcntl, os, select, signal, socket, threading, time)
"""These have fewer attributes on WASI than on Linux."""

TOO_WIDE = re.compile(r"C (ssize_t|size_t|long|unsigned long)$|index-sized integer|range\(\) result has too many items")
"""The messages of an `OverflowError` whose limit depends on the size of a word."""

TOOL = 4
"""An identifier for `sys.monitoring` that no kind of tool has reserved."""


def _check_width(error: BaseException) -> None:
    if type(error) is OverflowError and TOO_WIDE.search(str(error)):
        unsupported(f"needs a 64-bit interpreter, but the simulator's has 32 bits (OverflowError: {error})")


def _check_import(error: ModuleNotFoundError) -> None:
    if type(error).__name__ == "PackageNotFoundError":
        unsupported(f"reads the metadata of the package {error.name}, but the simulator gives it only the package's modules")
    modules.report_missing(error.name)


def _check_attribute(error: BaseException) -> None:
    if isinstance(error, AttributeError) and isinstance(error.obj, ModuleType) and error.obj in SYSTEM_MODULES:
        missing(f"{error.obj.__name__}.{error.name}")()


def check_uncaught(error: BaseException) -> None:
    _check_width(error)
    _check_attribute(error)
    if isinstance(error, ModuleNotFoundError):
        _check_import(error)
    if isinstance(error, FileNotFoundError) and f"{error.filename}/".startswith(f"{modules.PROJECT}/"):
        unsupported(f"reads {error.filename}, but the simulator gives it only the project's Python modules")


def _check_raised(code: CodeType, _offset: int, error: BaseException) -> None:
    kind = type(error)
    if kind is OverflowError:
        _check_width(error)
    elif kind is AttributeError and code.co_filename.startswith(modules.PROJECT) and "AttributeError" not in code.co_names:
        _check_attribute(error)
    elif isinstance(error, ModuleNotFoundError) and modules.has_no_fallback(code):
        _check_import(error)


def install() -> None:
    """Also checks the exceptions that the program or asyncio catches, which would otherwise become failed requests."""
    monitoring: Any = vars(sys)["monitoring"]
    monitoring.use_tool_id(TOOL, "simulator")
    monitoring.register_callback(TOOL, monitoring.events.RAISE, _check_raised)
    monitoring.set_events(TOOL, monitoring.events.RAISE)
