"""The module `fcntl`. Programs use it to make standard input non-blocking, and to share a file between processes."""

import os
from typing import Any, NoReturn

from . import descriptors
from .patching import missing, unsupported

F_GETFD, F_SETFD, F_GETFL, F_SETFL, F_GETLK, F_SETLK, F_SETLKW = range(1, 8)
F_RDLCK, F_WRLCK, F_UNLCK = range(3)
FD_CLOEXEC = 1
LOCK_SH, LOCK_EX, LOCK_NB, LOCK_UN = 1, 2, 4, 8


def fcntl(fd: Any, command: int, argument: Any = 0, /) -> int:
    file = descriptors.find(fd)
    if command == F_GETFL:
        return file.flags
    if command == F_SETFL and not (argument & ~file.flags & os.O_APPEND):
        file.flags = file.flags & ~os.O_NONBLOCK | argument & os.O_NONBLOCK
    elif command not in (F_GETFD, F_SETFD):
        missing(f"command {command} of fcntl")()
    return 0


def flock(*_arguments: object) -> NoReturn:
    unsupported("uses file locks, but simulated nodes cannot share a file")


lockf = flock
ioctl = missing("fcntl.ioctl")
