"""The entry point of the interpreter that all Python plugins are loaded into.

componentize-py runs this module once. For each build, the host calls `load_plugin` and saves the memory that it leaves. That call
must open no file and no stream, because their handles would not survive: it gets source files from the host through `disk.read`.
"""

import gc
import importlib
import linecache
import pkgutil
import random
import sys
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from importlib.machinery import PathFinder
from importlib.util import decode_source
from types import TracebackType
from typing import Any, ClassVar

import _glomers_sources as sources
import componentize_py_runtime
import wit_world
from _glomers_sources import LIBRARY, PROJECT
from wit_world import exports
from wit_world.imports import disk

ENTRY = "glomers.component"

PRELOADED = "ast asyncio collections contextvars dataclasses enum functools itertools json logging math pathlib typing uuid zoneinfo"
"""Modules that the SDK or most plugins import. Any other module is compiled during each build that imports it."""

SPARE_HEAP_BYTES = 6 << 20
"""Room for the SDK and a typical plugin. If loading does not grow the memory, the snapshot reuses this interpreter's machine code."""

_call_import = componentize_py_runtime.call_import
_output = bytearray()
_is_loading = False
_is_seeded = False


def _read(path: str) -> bytes | None:
    """A file of the standard library, or one from the host."""
    if not _is_loading or path.startswith(f"{LIBRARY}/"):
        return sources.read_kept(path)
    # The SDK disables calls to the host while modules are imported.
    current, componentize_py_runtime.call_import = componentize_py_runtime.call_import, _call_import
    try:
        return disk.read(path.encode())
    finally:
        componentize_py_runtime.call_import = current


def _lines(path: str, _globals: object = None) -> list[str]:
    """The lines of a file, for tracebacks. Those of the project stay in memory."""
    try:
        lines = decode_source(_read(path) or b"").splitlines(keepends=True)
    except (SyntaxError, UnicodeError):
        return []
    if lines and path.startswith(f"{PROJECT}/"):
        linecache.cache[path] = (0, None, lines, path)
    return lines


@contextmanager
def _loading() -> Iterator[None]:
    """Takes files from the host, and collects what is printed."""
    global _is_loading

    def write(data: bytes) -> int:
        _output.extend(data)
        return len(data)

    finder: Any = sources.Finder(_read)
    streams: list[Any] = [sys.stdout, sys.stderr]
    files = [getattr(stream.buffer, "raw", stream.buffer) for stream in streams]
    cache: Any = linecache
    update, cache.updatecache = cache.updatecache, _lines
    sys.meta_path[sys.meta_path.index(PathFinder)] = finder
    for file in files:
        file.write = write
    _is_loading = True
    try:
        yield
    finally:
        for stream, file in zip(streams, files, strict=True):
            stream.flush()
            del file.write
        _is_loading = False
        sys.meta_path[sys.meta_path.index(finder)] = PathFinder
        cache.updatecache = update


def _describe(error: BaseException) -> str:
    """The traceback, from the plugin's first frame."""
    frames: TracebackType | None = error.__traceback__
    own = (__file__, sources.__file__, "<frozen ", f"{LIBRARY}/importlib/", f"{PROJECT}/{ENTRY.replace('.', '/')}.py")
    while frames is not None and frames.tb_frame.f_code.co_filename.startswith(own):
        frames = frames.tb_next
    return "".join(traceback.format_exception(type(error), error, frames)).replace(f'"{PROJECT}/', '"')


class WitWorld(wit_world.WitWorld):
    """The exports for the host's build. componentize-py creates an instance for each."""

    error: ClassVar[BaseException]

    def load_plugin(self) -> bool | None:
        """Imports the plugin. If that fails, returns whether the cause is a syntax error."""
        with _loading():
            manifest = sources.read_manifest(_read)
            sys.path.extend(f"/{index + 1}" for index in range(manifest["roots"]))
            sources.keep_metadata(manifest, _read)
            try:
                importlib.import_module(ENTRY)
            except BaseException as error:  # noqa: BLE001
                WitWorld.error = error
                return isinstance(error, SyntaxError)
            sources.keep_modules(manifest, _read)
        gc.collect()
        return None

    def load_error(self) -> str:
        """What the failed import printed, and its traceback."""
        sys.setprofile(None)
        with _loading():
            text = _describe(self.error)
        return (_output + text.encode(errors="backslashreplace")).decode(errors="replace")


def _forward(interface: str, method: str) -> Callable[..., Any]:
    """A method that replaces itself with the SDK's on its first call."""

    def first_call(self: Any, *arguments: Any) -> Any:
        global _is_seeded
        if not _is_seeded:
            # componentize-py does this on the first call of an export, but that was `load_plugin`.
            random.seed()
            _is_seeded = True
        setattr(self, method, getattr(getattr(sys.modules[ENTRY], interface)(), method))
        return getattr(self, method)(*arguments)

    return first_call


def _define_exports() -> None:
    """Defines a class for each exported interface, which is where componentize-py looks for its functions."""
    for name, protocol in vars(exports).items():
        if isinstance(protocol, type) and protocol.__module__ == exports.__name__:
            methods = {method: _forward(name, method) for method in getattr(protocol, "__abstractmethods__", ())}
            globals()[name] = type(name, (), methods)


for _name in *PRELOADED.split(), *(module.name for module in pkgutil.walk_packages(wit_world.__path__, "wit_world.")):
    importlib.import_module(_name)
_define_exports()
sources.keep_library()
linecache.clearcache()
_spare = bytes(SPARE_HEAP_BYTES)
del _spare
