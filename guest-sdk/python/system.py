"""Gives the standard library the identifiers and clocks that a simulated program has. For sockets and time zones, which a plugin
lacks, it raises exceptions that say what to use instead."""

import os
import random
import socket
import sys
import time
import uuid
import zoneinfo
from typing import NoReturn

from . import frozen

_PID_LIMIT = 2**22
"""The limit of process IDs on Linux."""

_BUILD_PID = os.getpid()
_pid: int | None = None


def _getpid() -> int:
    if _pid is None:
        frozen.record("the process ID", sys._getframe(1))
    return _pid or _BUILD_PID


def _refuse_socket(*_arguments: object, **_options: object) -> NoReturn:
    raise OSError("a plugin has no sockets or addresses: use `node.id`, `node.send` and `node.call`")


def _explain_zone(error: KeyError, *_arguments: object) -> None:
    error.add_note(
        "a plugin has no time zone files: use `datetime.UTC`, or list tzdata in requirements.txt and keep the ZoneInfo in a"
        " top-level variable"
    )


def _replace(owner: object, **attributes: object) -> None:
    for name, value in attributes.items():
        setattr(owner, name, value)


def install() -> None:
    """Runs before the plugin is imported, so that `from os import getpid` gets the replacement too."""
    _replace(os, getpid=_getpid, getppid=lambda: 1)
    # Without a way to find a hardware address, `uuid` draws a random one.
    _replace(uuid, _GETTERS=[])
    _replace(time, process_time=time.monotonic, process_time_ns=time.monotonic_ns)
    _replace(time, thread_time=time.monotonic, thread_time_ns=time.monotonic_ns)
    lookups = ["getaddrinfo", "gethostbyaddr", "gethostbyname", "gethostbyname_ex", "getnameinfo"]
    _replace(socket, gethostname=lambda: "localhost", **dict.fromkeys(lookups, _refuse_socket))
    _replace(socket.socket, __init__=_refuse_socket)
    _replace(zoneinfo.ZoneInfoNotFoundError, __init__=_explain_zone)


def start() -> None:
    """Gives this instance its own identifiers."""
    global _pid
    # The host has just seeded the generator. Drawing from it would change the numbers in stored schedules.
    _pid = 2 + hash(random.getstate()[1]) % (_PID_LIMIT - 2)
    _replace(uuid, _node=None)
