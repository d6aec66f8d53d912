"""File objects: `open` and the standard streams. Buffering and decoding are CPython's own."""

import builtins
import errno
import io
import os
import stat
import sys
from typing import Any

from wit_world.imports import files

from . import descriptors
from .patching import replace

MODES = {"r": 0, "w": os.O_CREAT | os.O_TRUNC, "x": os.O_CREAT | os.O_EXCL, "a": os.O_CREAT | os.O_APPEND}


class File(io.RawIOBase):
    """`io.FileIO`."""

    closefd = False

    def __init__(self, file: Any, mode: str = "r", closefd: bool = True, opener: Any = None) -> None:
        kinds = [letter for letter in mode if letter in MODES]
        if len(kinds) != 1 or not set(mode) <= set("rwxabt+"):
            raise ValueError(f"invalid mode: {mode!r}")
        self.name = file if isinstance(file, int) else os.fspath(file)
        self.mode = "rb+" if "w" in mode and "+" in mode else f"{kinds[0]}b{'+' * ('+' in mode)}"
        self._can_read, self._can_write = "r" in mode or "+" in mode, "r" not in mode or "+" in mode
        flags = MODES[kinds[0]] | (os.O_RDWR if "+" in mode else os.O_RDONLY if "r" in mode else os.O_WRONLY)
        self._fd: int = file if isinstance(file, int) else opener(self.name, flags) if opener else os.open(file, flags, 0o666)
        kind = descriptors.call(files.fstat, descriptors.find(self._fd).handle)[0]
        if stat.S_ISDIR(kind):
            if not isinstance(file, int):
                os.close(self._fd)
            raise descriptors.error(errno.EISDIR, file)
        self.closefd = closefd or not isinstance(file, int)
        self._is_seekable = stat.S_ISREG(kind)
        if "a" in mode and self._is_seekable:
            self.seek(0, os.SEEK_END)

    def fileno(self) -> int:
        if self.closed:
            raise ValueError("I/O operation on closed file")
        return self._fd

    def readable(self) -> bool:
        return self._can_read

    def writable(self) -> bool:
        return self._can_write

    def seekable(self) -> bool:
        return self._is_seekable

    def readinto(self, buffer: Any) -> int | None:
        if not self._can_read:
            raise io.UnsupportedOperation("File not open for reading")
        view = memoryview(buffer).cast("B")
        try:
            data = os.read(self.fileno(), len(view))
        except BlockingIOError:
            return None
        view[: len(data)] = data
        return len(data)

    def write(self, data: Any) -> int:
        if not self._can_write:
            raise io.UnsupportedOperation("File not open for writing")
        return os.write(self.fileno(), data)

    def seek(self, offset: int, whence: int = os.SEEK_SET) -> int:
        return os.lseek(self.fileno(), offset, whence)

    def truncate(self, size: int | None = None) -> int:
        size = self.tell() if size is None else size
        os.ftruncate(self.fileno(), size)
        return size

    def close(self) -> None:
        owns_descriptor = self.closefd and not self.closed
        super().close()
        if owns_descriptor and self._fd != 2:
            os.close(self._fd)


def _open(
    file: Any,
    mode: str = "r",
    buffering: int = -1,
    encoding: str | None = None,
    errors: str | None = None,
    newline: str | None = None,
    closefd: bool = True,
    opener: Any = None,
) -> Any:
    if "b" in mode and (encoding, errors, newline) != (None, None, None):
        raise ValueError("binary mode doesn't take an encoding, errors or newline argument")
    if "b" not in mode and buffering == 0:
        raise ValueError("can't have unbuffered text I/O")
    raw = File(file, mode, closefd, opener)
    if buffering == 0:
        return raw
    kind: Any = io.BufferedRandom if "+" in mode else io.BufferedReader if "r" in mode else io.BufferedWriter
    buffered = kind(raw, buffering if buffering > 1 else 8192)
    if "b" in mode:
        return buffered
    text = io.TextIOWrapper(buffered, "utf-8" if encoding in (None, "locale") else encoding, errors, newline, buffering == 1)
    replace(text, mode=mode)
    return text


def install(is_unbuffered: bool) -> None:
    replace(builtins, open=_open)
    replace(io, open=_open, FileIO=File)
    # As with a native pipe, standard output is written only when the program flushes it.
    stdin, stdout = _open(0, newline="\n", closefd=False), _open(1, "w", closefd=False)
    if is_unbuffered:
        stdout = io.TextIOWrapper(_open(1, "wb", 0, closefd=False), "utf-8", write_through=True)
    stderr = _open(2, "w", 1, errors="backslashreplace", closefd=False)
    replace(sys, stdin=stdin, stdout=stdout, stderr=stderr, __stdin__=stdin, __stdout__=stdout, __stderr__=stderr)
