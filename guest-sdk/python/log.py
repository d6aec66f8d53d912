"""`logging` to the node's log. `print` goes there by itself."""

import logging
import sys

from .contract import IS_COMPONENT, NotRunning, host

Level = host.Level


def printable(text: str) -> str:
    """A text that is Unicode. Strings from JSON can hold half a surrogate pair, which the contract cannot carry."""
    return text.encode("utf-8", "backslashreplace").decode()


class HostHandler(logging.Handler):
    """Hands records to the host."""

    def emit(self, record: logging.LogRecord) -> None:
        try:
            text = printable(self.format(record))
            host.log(_level(record.levelno), text)
        except NotRunning:
            print(text, file=sys.stderr)
        except Exception:
            # As in Python's own handlers: a bad record is reported, and the code that logged it continues.
            self.handleError(record)


def _level(number: int) -> Level:
    if number >= logging.ERROR:
        return Level.ERROR
    if number >= logging.WARNING:
        return Level.WARN
    if number >= logging.INFO:
        return Level.INFO
    return Level.DEBUG if number >= logging.DEBUG else Level.TRACE


logger = logging.getLogger("glomers")
"""The SDK's own."""

if IS_COMPONENT:
    logging.basicConfig(level=logging.DEBUG, format="%(message)s", handlers=[HostHandler()])
    # What is printed may hold half a surrogate pair too.
    for _stream in sys.stdout, sys.stderr:
        _stream.reconfigure(errors="backslashreplace")
