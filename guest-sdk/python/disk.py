"""The node's disk: what it remembers after a crash."""

from collections.abc import Callable
from typing import Any, Self

from .body import decode, encode
from .calls import outcome
from .contract import Err
from .contract import disk as host
from .errors import ErrorCode, RpcError

Change = host.Change
_NO_LIMIT = 2**32 - 1


class DiskError(RpcError):
    """What the disk has not done. A handler that does not catch it answers with error 13."""

    reason = "the disk has failed"

    def __init__(self) -> None:
        super().__init__(ErrorCode.CRASH, self.reason)


class DiskFull(DiskError):
    """There is no room for it. Nothing was written."""

    reason = "the disk is full"


class ValueTooLarge(DiskError):
    """A key or a value is longer than the host allows. Nothing was written."""

    reason = "the value is too large for the disk"


class Unreadable(DiskError):
    """What was written there is damaged, or no JSON. Another write makes it good again."""

    reason = "the stored value is unreadable"


_ERRORS = {host.Error.FULL: DiskFull, host.Error.TOO_LARGE: ValueTooLarge, host.Error.UNREADABLE: Unreadable}


def _ask(work: Callable[..., Any], *arguments: Any) -> Any:
    try:
        return work(*arguments)
    except Err as error:
        raise _ERRORS[error.value]() from None


def _value(stored: bytes) -> Any:
    try:
        return decode(stored.decode())
    except ValueError:
        raise Unreadable from None


# Keys may be any bytes. What is no Unicode in them survives, as in the names of files.


def _stored_key(key: str) -> bytes:
    return key.encode(errors="surrogateescape")


def _key(stored: bytes) -> str:
    return stored.decode(errors="surrogateescape")


def _end_of(prefix: bytes) -> bytes | None:
    """The first key behind all that begin like this, if there is an end to them."""
    prefix = prefix.rstrip(b"\xff")
    return prefix[:-1] + bytes([prefix[-1] + 1]) if prefix else None


class Batch:
    """Changes of which a crash keeps all or none, from `Disk.batch`."""

    def __init__(self) -> None:
        self._changes: list[Change] = []

    def write(self, key: str, value: Any) -> None:
        """Sets the value of a key."""
        self._changes.append(Change(_stored_key(key), encode(value).encode()))

    def remove(self, key: str) -> None:
        """Removes a key, if it is there."""
        self._changes.append(Change(_stored_key(key), None))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, exception: type[BaseException] | None, *_: object) -> None:
        if exception is None and self._changes:
            _ask(host.write_all, self._changes)


class Disk:
    """A store of this node's own. Keys are strings, values anything that can be written as JSON. What it cannot do it raises
    as a `DiskError`.

    What is written can be read at once, but it lasts only when a `sync` that began after it is over: whoever answers before
    that promises what a crash can take back. Of what was written later a crash may keep some and lose some, in any order."""

    def read(self, key: str, *, default: Any = None) -> Any:
        """The value of a key, or the default if it has none."""
        stored = self.read_bytes(key)
        return default if stored is None else _value(stored)

    def read_bytes(self, key: str) -> bytes | None:
        """The value of a key as it was written."""
        return _ask(host.read, _stored_key(key))

    def scan(self, prefix: str = "") -> list[tuple[str, Any]]:
        """All keys that begin like this, with their values, in the order of their bytes: numbers in them need leading
        zeros."""
        start = _stored_key(prefix)
        return self._scan(start, _end_of(start), _NO_LIMIT)

    def scan_range(self, start: str, end: str | None = None, *, limit: int = _NO_LIMIT) -> list[tuple[str, Any]]:
        """The same for keys from `start` on, up to `end` but without it, and no more than `limit`."""
        return self._scan(_stored_key(start), None if end is None else _stored_key(end), limit)

    def _scan(self, start: bytes, end: bytes | None, limit: int) -> list[tuple[str, Any]]:
        return [(_key(key), _value(value)) for key, value in _ask(host.scan, start, end, limit)]

    def write(self, key: str, value: Any) -> None:
        """Sets the value of a key."""
        with self.batch() as batch:
            batch.write(key, value)

    def write_bytes(self, key: str, value: bytes) -> None:
        """Sets the value of a key to bytes, of which a crash may keep only the beginning: for what is written once and tells
        where it ends."""
        _ask(host.write, _stored_key(key), value)

    def remove(self, key: str) -> None:
        """Removes a key, if it is there."""
        host.remove(_stored_key(key))

    def batch(self) -> Batch:
        """Changes that belong together. They are made at the end of the block, or not at all if it raises:

        with disk.batch() as batch:
            batch.write("term", term)
            batch.remove("vote")
        """
        return Batch()

    async def sync(self) -> None:
        """Waits until everything that was written before lasts."""
        await outcome(host.sync())


disk = Disk()
"""The disk of this node."""
