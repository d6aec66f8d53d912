"""Logs the one-way messages that have no handler: the first of each type, and every thousandth of all."""

import itertools
from collections.abc import Iterator

from .log import logger

_MAX_TYPES: int = 32
_MAX_TYPE_LENGTH: int = 100
_INTERVAL: int = 1000

_seen: set[str] = set()
_drops: Iterator[int] = itertools.count(1)


def log_unhandled(src: str, kind: str) -> None:
    """Counts a dropped message, and logs it if the rate allows."""
    name = kind[:_MAX_TYPE_LENGTH]
    is_new = len(_seen) < _MAX_TYPES and name not in _seen
    if is_new:
        _seen.add(name)
    if next(_drops) % _INTERVAL == 0 or is_new:
        logger.warning('message from %s dropped: no handler for "%s"', src, name)
