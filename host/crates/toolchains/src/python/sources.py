"""Keeps source files in a component's memory. A node has no files, but functions may import modules when they are first called,
as `datetime.strptime` and `str.encode` do. It also keeps the packages' metadata, for `importlib.metadata`."""

import json
import os
import re
import sys
import zlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from importlib.machinery import ModuleSpec, SourceFileLoader
from importlib.util import spec_from_file_location
from pathlib import Path
from typing import Any

PROJECT = "/0"
LIBRARY = "/python"

OMITTED = {"__pycache__", "ensurepip", "idlelib", "pydoc_data", "site-packages", "test", "tkinter", "turtledemo"}

METADATA = re.compile(r"/\d+/[^/]+\.(dist|egg)-info/(METADATA|PKG-INFO|entry_points\.txt|requires\.txt|top_level\.txt)")

Read = Callable[[str], bytes | None]
"""Reads a file. A path that ends with a slash gives an empty file if the directory exists."""

_files: dict[str, bytes] = {}
_directories: set[str] = set()
_distributions: set[str] = set()
"""The directories of the kept metadata."""


def read_kept(path: str) -> bytes | None:
    if path.endswith("/"):
        return b"" if path[:-1] in _directories else None
    return zlib.decompress(_files[path]) if path in _files else None


def keep(paths: Iterable[str], read: Read) -> None:
    for path in paths:
        _files[path] = zlib.compress(read(path) or b"")
        _directories.update(path[:at] for at, letter in enumerate(path) if letter == "/")


def read_manifest(read: Read) -> Any:
    """The host's lists of files, from `inputs.rs`."""
    return json.loads(read(f"{PROJECT}/_glomers_manifest") or b"")


def keep_metadata(manifest: Any, read: Read) -> None:
    """Keeps the packages' metadata, without the long descriptions that follow the headers."""
    for path in filter(METADATA.fullmatch, manifest["metadata"]):
        text = (read(path) or b"").replace(b"\r\n", b"\n")
        _files[path] = zlib.compress(text if path.endswith(".txt") else text.partition(b"\n\n")[0])
        _distributions.add(os.path.dirname(path))


def _is_hidden(path: str) -> bool:
    """Whether a file's module has a name of the standard library, which comes first on the module path."""
    name = path.split("/")[2].removesuffix(".py")
    return name in sys.builtin_module_names or f"{LIBRARY}/{name}.py" in _files or f"{LIBRARY}/{name}" in _directories


def keep_modules(manifest: Any, read: Read) -> None:
    """Keeps the modules that a function may still import. A stub that raises an error replaces each of the others."""
    imported = {getattr(module, "__dict__", {}).get("__file__") for module in sys.modules.values()}
    paths = [path for path in manifest["modules"] if path not in imported and not _is_hidden(path)]
    keep((path for path in paths if read(path) is not None), read)
    keep((path for path in manifest["left_out"] if path not in imported), lambda _: manifest["stub"].encode())


def read_file(path: str) -> bytes | None:
    return Path(path).read_bytes() if os.path.isfile(path) else None


def keep_library() -> None:
    for directory, inner, names in os.walk(LIBRARY):
        inner[:] = sorted(set(inner) - OMITTED)
        keep((f"{directory}/{name}" for name in sorted(names) if name.endswith(".py")), read_file)


def keep_mounted() -> None:
    """Keeps what a plugin may import after a build by componentize-py."""
    manifest = read_manifest(read_file)
    keep_library()
    keep_modules(manifest, read_file)
    keep_metadata(manifest, read_file)


class Loader(SourceFileLoader):
    """Compiles a module without the file system."""

    def __init__(self, name: str, path: str, read: Read) -> None:
        super().__init__(name, path)
        self._read = read

    def get_data(self, path: str) -> bytes:
        data = self._read(os.path.normpath(path))
        if data is None:
            raise FileNotFoundError(path)
        return data

    def path_stats(self, path: str) -> Any:
        raise OSError("there is no bytecode cache")


class Finder:
    """Finds a module without the file system."""

    def __init__(self, read: Read) -> None:
        self._read = read

    def find_spec(self, name: str, path: Sequence[str] | None = None, _target: object = None) -> ModuleSpec | None:
        places = [os.path.normpath(f"{place}/{name.rpartition('.')[2]}") for place in (sys.path if path is None else path)]
        for place in places:
            for file in f"{place}/__init__.py", f"{place}.py":
                if self._read(file) is not None:
                    return spec_from_file_location(name, file, loader=Loader(name, file, self._read))
        portions = [place for place in places if self._read(f"{place}/") is not None]
        if not portions:
            return None
        spec = ModuleSpec(name, None)
        spec.submodule_search_locations = portions
        return spec


def _normalize(name: str) -> str:
    return re.sub(r"[-_.]+", "_", name).lower()


class KeptFinder(Finder):
    """Finds the kept modules and distributions."""

    def find_distributions(self, context: Any) -> Iterator[Any]:
        # Few plugins need this module, and the caller has already imported it.
        from importlib.metadata import PathDistribution

        class KeptPath(Path):
            def read_text(self, *_arguments: object, **_options: object) -> str:
                data = read_kept(str(self))
                # Opening a file causes a full build, so do that only for a kind of file that is never kept.
                if data is None and METADATA.fullmatch(str(self)):
                    raise FileNotFoundError(self)
                return Path(self).read_text("utf-8") if data is None else data.decode()

        for root in dict.fromkeys(context.path):
            for path in map(KeptPath, sorted(_distributions)):
                name = _normalize(path.stem.partition("-")[0])
                if str(path.parent) == root and name == _normalize(context.name or name):
                    yield PathDistribution(path)


_finder: Any = KeptFinder(read_kept)
sys.meta_path.append(_finder)
