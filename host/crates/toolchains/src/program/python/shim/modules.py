"""Imports modules from memory: the program's own, its installed packages, and the standard library."""

import importlib
import linecache
import os
import sys
import zlib
from collections.abc import Sequence
from importlib.machinery import ModuleSpec
from types import CodeType, FrameType, ModuleType
from typing import Any, NoReturn

import _extension

from .patching import replace, unsupported

PROJECT = "/program"
PACKAGES = "/site-packages"
LIBRARY = "/python"

PRELOADED = """
    argparse asyncio atexit base64 bisect collections concurrent.futures.thread contextlib copy dataclasses datetime decimal
    encodings.ascii encodings.latin_1 enum fileinput fractions functools hashlib heapq json logging logging.handlers math
    pathlib pickle pprint queue random re secrets shutil statistics string struct tempfile textwrap traceback typing uuid
"""
"""Modules that are imported when the interpreter is built. Each node has to compile any other module that it imports."""

OMITTED = {"__pycache__", "ensurepip", "idlelib", "pydoc_data", "site-packages", "test", "tkinter", "turtledemo"}

PATH_BYTES = 256
"""The size of a record in `extension.wat`."""

_sources: dict[str, str | bytes] = {}
"""The text of each file, by path. Bytes are compressed."""

_directories: set[str] = set()


def load_library() -> None:
    """Copies the standard library into memory. Its files exist only while the interpreter is built."""
    for name in PRELOADED.split():
        importlib.import_module(name)
    records = _extension.take_paths()
    for start in range(0, len(records), PATH_BYTES):
        path = records[start : start + PATH_BYTES].rstrip(b"\0").decode()
        if path.endswith(".py") and OMITTED.isdisjoint(path.split("/")):
            with open(path, "rb") as file:
                _sources[path] = zlib.compress(file.read(), 1)


def source_of(path: str) -> str:
    source = _sources[path]
    return source if isinstance(source, str) else zlib.decompress(source).decode()


def execute(path: str, module: ModuleType) -> None:
    exec(compile(source_of(path), path, "exec", dont_inherit=True), module.__dict__)  # noqa: S102


def report_missing(name: str | None) -> NoReturn:
    unsupported(
        f"imports {name}, which the simulator cannot find. It can import pure Python from the project and its virtual"
        " environment, but no C extensions"
    )


def has_no_fallback(code: CodeType) -> bool:
    """Whether this is the program's own code, and does not handle a failed import."""
    return code.co_filename.startswith(PROJECT) and {"ImportError", "ModuleNotFoundError"}.isdisjoint(code.co_names)


def _is_required(frame: FrameType | None) -> bool:
    """Whether the code that is importing a module has no fallback for its absence."""
    while frame is not None and frame.f_code.co_filename.startswith("<frozen importlib._bootstrap"):
        frame = frame.f_back
    return frame is not None and has_no_fallback(frame.f_code)


class Importer:
    """The finder and the loader."""

    def find_spec(self, name: str, path: Sequence[str] | None, _target: object = None) -> ModuleSpec | None:
        places = [os.path.abspath(os.path.join(place, name.rpartition(".")[2])) for place in path or sys.path]
        for place in places:
            for file, inside in (f"{place}/__init__.py", [place]), (f"{place}.py", None):
                if file in _sources:
                    loader: Any = self
                    spec = ModuleSpec(name, loader, origin=file)
                    spec.submodule_search_locations = inside
                    spec.has_location = True
                    return spec
        if portions := [place for place in places if place in _directories]:
            spec = ModuleSpec(name, None)
            spec.submodule_search_locations = portions
            return spec
        if path is None and _is_required(sys._getframe(1)):
            report_missing(name)
        return None

    def create_module(self, _spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        execute(module.__dict__["__file__"], module)


def _lines(path: str, _globals: object = None) -> list[str]:
    """The lines of a file, for tracebacks."""
    if path not in _sources:
        return []
    lines = [f"{line}\n" for line in source_of(path).split("\n")]
    linecache.cache[path] = (0, None, lines, path)
    return lines


def install(own: str, files: dict[str, str]) -> None:
    """`own` is the first directory of the search path."""
    _sources.update(files)
    for path in files:
        while (path := os.path.dirname(path)) != "/":
            _directories.add(path)
    # A project's root and `src` are on the path of a program that was installed with pip.
    sys.path[:] = [own, LIBRARY, PACKAGES, PROJECT, f"{PROJECT}/src"]
    importer: Any = Importer()
    sys.meta_path[-1] = importer
    replace(linecache, updatecache=_lines)
    # The program's own modules hide those of the standard library, even preloaded ones.
    for name in list(sys.modules):
        top = name.partition(".")[0]
        if top not in sys.builtin_module_names and (f"{own}/{top}.py" in files or f"{own}/{top}/__init__.py" in files):
            del sys.modules[name]
