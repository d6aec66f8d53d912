"""The process's descriptors and working directory. The host knows neither duplicates nor relative paths."""

import errno
import itertools
import os
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from componentize_py_types import Err
from wit_world.imports import files


@dataclass(eq=False)
class OpenFile:
    """The state that a descriptor shares with its duplicates."""

    handle: int
    """The host's descriptor."""
    path: str
    flags: int

    def __post_init__(self) -> None:
        self.is_input = self.path == "/dev/stdin"
        self.is_output = self.path in ("/dev/stdout", "/dev/stderr")


_table = {
    0: OpenFile(0, "/dev/stdin", os.O_RDONLY),
    1: OpenFile(1, "/dev/stdout", os.O_WRONLY),
    2: OpenFile(2, "/dev/stderr", os.O_WRONLY),
    3: OpenFile(3, "/", os.O_RDONLY),
}

working_directory = "/"


def error(number: int, *paths: Any) -> OSError:
    names = [os.fspath(path) for path in paths if not isinstance(path, int)]
    return OSError(number, os.strerror(number), *names[:1], *([None, names[1]] if names[1:] else []))


def call(function: Callable[..., Any], *arguments: object, paths: tuple[Any, ...] = ()) -> Any:
    """Calls the host. An error names `paths`."""
    try:
        return function(*arguments)
    except Err as failure:
        number = getattr(errno, failure.value)
    raise error(number, *paths)


def find(file: Any) -> OpenFile:
    found = _table.get(file if isinstance(file, int) else file.fileno())
    if found is None:
        raise error(errno.EBADF)
    return found


def resolve(path: Any, dir_fd: int | None = None) -> str:
    """The absolute form of a path, or the path that a descriptor was opened with."""
    if isinstance(path, int):
        return find(path).path
    text = os.fsdecode(path)
    if "\0" in text:
        raise ValueError("embedded null byte")
    return text and os.path.join(working_directory if dir_fd is None else find(dir_fd).path, text)


def add(file: OpenFile) -> int:
    fd = next(fd for fd in itertools.count() if fd not in _table)
    _table[fd] = file
    return fd


def close(fd: int) -> None:
    file = find(fd)
    del _table[fd]
    # The host's standard streams stay open for the traceback of a crash.
    if file.handle > 2 and file not in _table.values():
        call(files.close, file.handle)


def duplicate_to(fd: int, fd2: int, inheritable: bool = True) -> int:
    file = find(fd)
    if fd2 != fd and fd2 in _table:
        close(fd2)
    _table[fd2] = file
    return fd2
