"""The process's identity, and the features of an operating system that the simulator lacks."""

import _sqlite3
import _thread
import logging
import os
import random
import signal
import socket
import subprocess
import sys
import threading
import time
import uuid

from wit_world.imports import system

from .patching import ignore, missing, replace


def install(arguments: list[str], variables: list[str], pid: int) -> None:
    sys.argv[:] = arguments
    os.environ.clear()
    os.environ.update(variable.partition("=")[::2] for variable in variables)
    replace(os, getpid=lambda: pid, getppid=lambda: 1, _exit=lambda status: system.exit(status & 0xFF))
    # All nodes run on one machine.
    replace(socket, gethostname=lambda: "localhost")
    replace(uuid, _node=0x02_00_00_00_00_01)

    # These would keep the values that they had when the interpreter was built.
    random.seed()
    replace(logging, _startTime=time.time_ns())
    start = time.monotonic_ns()
    for name in "process_time", "thread_time":
        setattr(time, name, lambda: (time.monotonic_ns() - start) / 1e9)
        setattr(time, f"{name}_ns", lambda: time.monotonic_ns() - start)

    # No signal ever arrives, so handlers are accepted and never called.
    replace(signal, signal=lambda _number, _handler: signal.SIG_DFL)
    replace(os, register_at_fork=ignore)
    for name, number in ("SIGHUP", 1), ("SIGQUIT", 3), ("SIGUSR1", 10), ("SIGUSR2", 12), ("SIGPIPE", 13), ("SIGALRM", 14):
        vars(signal).setdefault(name, number)
    for owner, names, feature in [
        (threading.Thread, "start", "Python threads"),
        (_thread, "start_new_thread", "Python threads"),
        (socket.socket, "__init__", "sockets"),
        (socket, "socketpair getaddrinfo gethostbyname", "sockets"),
        (subprocess.Popen, "__init__", "subprocesses"),
        (os, "fork system execv execve", "subprocesses"),
        (signal, "alarm setitimer pause raise_signal", "signals"),
        (os, "kill", "signals"),
        (os, "getuid geteuid getgid getlogin", "user accounts"),
    ]:
        replace(owner, **dict.fromkeys(names.split(), missing(feature)))
    replace(_sqlite3, connect=missing("SQLite"))
