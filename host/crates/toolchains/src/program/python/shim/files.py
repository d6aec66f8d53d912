"""The functions of `os` on the simulated disk."""

import errno
import os
import shutil
import stat
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import Any

from wit_world.imports import files, system

from . import descriptors, waiting
from .descriptors import OpenFile, call, error, find, resolve
from .patching import ignore, missing, replace

LINUX_FLAGS = {os.O_CREAT: 0o100, os.O_EXCL: 0o200, os.O_TRUNC: 0o1000, os.O_APPEND: 0o2000}
LINUX_FLAGS |= {os.O_DSYNC: 0o10000, os.O_SYNC: 0o4010000}
"""The values that the host expects."""

MISSING = """
    closerange copy_file_range fpathconf fstatvfs link mkfifo mknod pathconf pipe posix_fallocate preadv pwritev readinto readv
    sendfile statvfs symlink sync
"""


def _on_path(function: Callable[..., Any], path: Any, dir_fd: int | None, *arguments: object) -> Any:
    return call(function, resolve(path, dir_fd), *arguments, paths=(path,))


def _status(path: Any, dir_fd: int | None = None) -> tuple[int, float, float, float]:
    """The mode, the size, the inode and the time of the last change."""
    return call(files.fstat, find(path).handle) if isinstance(path, int) else _on_path(files.stat, path, dir_fd)


def _require_directory(path: Any, dir_fd: int | None = None) -> None:
    if not stat.S_ISDIR(_status(path, dir_fd)[0]):
        raise error(errno.ENOTDIR, path)


def _open(path: Any, flags: int, mode: int = 0o777, *, dir_fd: int | None = None) -> int:
    if flags & os.O_DIRECTORY:
        _require_directory(path, dir_fd)
    how = {os.O_WRONLY: 0o1, os.O_RDWR: 0o2}.get(flags & os.O_RDWR, 0)
    for flag, linux in LINUX_FLAGS.items():
        how |= linux if flags & flag else 0
    return descriptors.add(OpenFile(_on_path(files.open, path, dir_fd, how), resolve(path, dir_fd), flags))


def _read(fd: int, count: int) -> bytes:
    file = find(fd)
    if file.flags & os.O_RDWR == os.O_WRONLY:
        raise error(errno.EBADF)
    if count < 0:
        raise error(errno.EINVAL)
    if file.is_input and not file.flags & os.O_NONBLOCK:
        waiting.block(on_input=True)
    elif file.is_input and not system.wait(True, 0.0):
        raise error(errno.EAGAIN)
    return call(files.read, file.handle, min(count, 0xFFFFFFFF))


def _write(fd: int, data: Any) -> int:
    data = bytes(memoryview(data))
    call(files.write, find(fd).handle, data)
    return len(data)


def _writev(fd: int, buffers: Iterable[Any]) -> int:
    return _write(fd, b"".join(buffers))


def _seek(fd: int, offset: int, whence: int) -> int:
    return int(call(files.seek, find(fd).handle, float(offset), whence))


@contextmanager
def _positioned(fd: int, offset: int) -> Iterator[None]:
    previous = _seek(fd, 0, os.SEEK_CUR)
    _seek(fd, offset, os.SEEK_SET)
    try:
        yield
    finally:
        _seek(fd, previous, os.SEEK_SET)


def _pread(fd: int, count: int, offset: int) -> bytes:
    with _positioned(fd, offset):
        return _read(fd, count)


def _pwrite(fd: int, data: Any, offset: int) -> int:
    with _positioned(fd, offset):
        return _write(fd, data)


def _set_blocking(fd: int, blocking: bool) -> None:
    file = find(fd)
    file.flags = file.flags & ~os.O_NONBLOCK | (0 if blocking else os.O_NONBLOCK)


def _sync(fd: Any) -> None:
    handle = find(fd).handle
    if waiting.can_loop_run():
        number = call(files.start_sync, handle)
        waiting.wait_for_disk(lambda: files.synced(number))
    else:
        call(files.sync, handle)


def _truncate(path: Any, length: int) -> None:
    if isinstance(path, int):
        call(files.resize, find(path).handle, float(length))
        return
    with open(path, "rb+", buffering=0) as file:
        file.truncate(length)


def _stat(path: Any, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> os.stat_result:
    mode, size, inode, seconds = _status(path, dir_fd)
    # A float holds the time to a quarter of a microsecond.
    details = {f"st_{kind}time_ns": round(seconds * 1e6) * 1000 for kind in "amc"}
    details |= {"st_blksize": 4096, "st_blocks": -(-int(size) // 4096) * 8}
    times = {f"st_{kind}time": seconds for kind in "amc"}
    device = int(stat.S_ISREG(mode) or stat.S_ISDIR(mode))
    return os.stat_result((mode, int(inode), device, 1, 0, 0, int(size), *[int(seconds)] * 3), details | times)


def _utime(path: Any, times: Any = None, *, ns: Any = None, dir_fd: int | None = None, follow_symlinks: bool = True) -> None:
    _on_path(files.touch, path, dir_fd, float(times[1] if times else ns[1] / 10**9 if ns else time.time()))


def _chmod(path: Any, mode: int, *, dir_fd: int | None = None, follow_symlinks: bool = True) -> None:
    """The simulated disk has no permissions."""
    _status(path, dir_fd)


def _access(path: Any, mode: int, *, dir_fd: int | None = None, **_options: object) -> bool:
    return os.path.exists(resolve(path, dir_fd))


def _readlink(path: Any, *, dir_fd: int | None = None) -> str:
    _status(path, dir_fd)
    raise error(errno.EINVAL, path)


def _listdir(path: Any = None) -> list[Any]:
    names = _on_path(files.names, "." if path is None else path, None)
    return [os.fsencode(name) for name in names] if isinstance(path, bytes) else names


def _rename(src: Any, dst: Any, *, src_dir_fd: int | None = None, dst_dir_fd: int | None = None) -> None:
    call(files.rename, resolve(src, src_dir_fd), resolve(dst, dst_dir_fd), paths=(src, dst))


def _unlink(path: Any, *, dir_fd: int | None = None) -> None:
    _on_path(files.remove, path, dir_fd, False)


def _chdir(path: Any) -> None:
    _require_directory(path)
    descriptors.working_directory = os.path.normpath(resolve(path))


class Entry:
    """`os.DirEntry`."""

    def __init__(self, directory: Any, name: Any) -> None:
        self.name = name
        self.path = name if isinstance(directory, int) else os.path.join(directory, name)
        self._path = Path(resolve(directory), os.fsdecode(name))

    def __fspath__(self) -> Any:
        return self.path

    def __getattr__(self, name: str) -> Any:
        if name not in ("is_dir", "is_file", "is_junction", "is_symlink", "stat"):
            raise AttributeError(f"'posix.DirEntry' object has no attribute {name!r}")
        return getattr(self._path, name)

    def inode(self) -> int:
        return self.stat().st_ino


class Scan(nullcontext[Any]):
    """`os.scandir`."""

    close = ignore

    def __init__(self, path: Any = None) -> None:
        super().__init__(self)
        self._entries = iter([Entry("." if path is None else path, name) for name in _listdir(path)])

    def __iter__(self) -> Iterator[Entry]:
        return self

    def __next__(self) -> Entry:
        return next(self._entries)


def install() -> None:
    replace(os, open=_open, close=descriptors.close, dup=lambda fd: descriptors.add(find(fd)), dup2=descriptors.duplicate_to)
    replace(os, read=_read, pread=_pread, write=_write, pwrite=_pwrite, writev=_writev, lseek=_seek)
    replace(os, fsync=_sync, fdatasync=_sync, truncate=_truncate, ftruncate=_truncate)
    replace(os, stat=_stat, lstat=_stat, fstat=_stat, utime=_utime, chmod=_chmod, fchmod=_chmod, access=_access)
    replace(os, listdir=_listdir, scandir=Scan, DirEntry=Entry, readlink=_readlink, chdir=_chdir, fchdir=_chdir)
    replace(os, rename=_rename, replace=_rename, unlink=_unlink, remove=_unlink)
    replace(
        os,
        mkdir=lambda path, mode=0o777, *, dir_fd=None: _on_path(files.mkdir, path, dir_fd),
        rmdir=lambda path, *, dir_fd=None: _on_path(files.remove, path, dir_fd, True),
        getcwd=lambda: descriptors.working_directory,
        getcwdb=lambda: os.fsencode(descriptors.working_directory),
        umask=lambda _mask: 0o022,
        isatty=lambda _fd: False,
        get_blocking=lambda fd: not find(fd).flags & os.O_NONBLOCK,
        set_blocking=_set_blocking,
        get_inheritable=lambda fd: fd <= 2,
        set_inheritable=ignore,
        posix_fadvise=ignore,
    )
    for name in MISSING.split():
        setattr(os, name, missing(f"os.{name}"))
    # These modules have kept the original functions.
    replace(shutil, _rmtree_impl=vars(shutil)["_rmtree_unsafe"], disk_usage=missing("shutil.disk_usage"))
    replace(vars(tempfile)["_TemporaryFileCloser"].cleanup, __defaults__=(False, _unlink))
