"""The SDK's API. `__init__.py` has an introduction."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Mapping
from contextlib import AbstractAsyncContextManager
from dataclasses import dataclass
from enum import IntEnum
from typing import Any, Self, TypeVar, overload

_State = TypeVar("_State")
_Result = TypeVar("_Result")
_Handler = TypeVar("_Handler", bound=Callable[[Message], Awaitable[Mapping[str, Any] | None]])
_Hook = TypeVar("_Hook", bound=Callable[[], object])
_Load = TypeVar("_Load", bound=Callable[[Any], object])
_Convert = TypeVar("_Convert", bound=Callable[[Any, int], object])

class Body(dict[str, Any]):
    """The body of a message. Reading a missing field replies with error 12."""

@dataclass
class Message:
    """To reply in a later event, keep the message in the state and return `None`. It stays valid after a hot swap."""

    src: str
    body: Body
    @property
    def is_expired(self) -> bool:
        """Whether the sender is a client that has stopped waiting, so that a reply would be dropped."""
    def reply(self, body: dict[str, Any]) -> None:
        """Replies, if the sender expects that. Only the first reply counts."""
    def fail(self, error: RpcError) -> None:
        """Replies with an error."""

class Node:
    id: str
    """This node's name. Like the next three fields, it is known from `on_init` on."""
    ids: list[str]
    """All nodes, in the same order on every node."""
    peers: list[str]
    """All other nodes."""
    settings: list[tuple[str, str]]
    """The values of `--set key=value`."""
    @overload
    def state(self, initial: type[_State], *, version: int = 1, exclude: Iterable[str] = ()) -> _State: ...
    @overload
    def state(self, initial: _State, *, version: int = 1, exclude: Iterable[str] = ()) -> _State:
        """Declares a dataclass as the node's state, and returns it. Reports show it, and a hot swap passes it on. It may hold
        the built-in containers, those of `collections`, bytes, enums, UUIDs, dates, times, and instances of the plugin's own
        classes. A new field keeps its initial value. To rename or remove one, increase the version and add `on_convert`.

        `exclude` names the fields that are not saved, as "cache" or "Peer.timer"; a swap gives them their initial values."""
    def handler(self, type: str) -> Callable[[_Handler], _Handler]:
        """Registers a coroutine for a type of message. Its result, or an `RpcError` that it raises, is the reply."""
    def on_init(self, init: _Hook) -> _Hook:
        """Registers the function that sets initial values. A hot swap repeats it without effects."""
    def on_start(self, start: _Hook) -> _Hook:
        """Registers the start hook, which spawns background work. It runs after `on_init`, and after each hot swap."""
    def on_inspect(self, state: _Hook) -> _Hook:
        """Chooses what reports show, instead of the whole state. The function must have no effects."""
    def on_convert(self, convert: _Convert) -> _Convert:
        """Registers the function that returns today's form of a state of another version, or `None` to refuse it.

        Test the version, because a rollback passes a newer one:

            @node.on_convert
            def convert(saved, version):
                return {"seen": saved.pop("values"), **saved} if version == 1 else None
        """
    def on_save(self, *, version: int) -> Callable[[_Hook], _Hook]:
        """Saves the state by hand, instead of `node.state`."""
    def on_load(self, load: _Load) -> _Load:
        """Loads what `on_save` has returned. The function gets plain JSON."""
    def send(self, dest: str, body: dict[str, Any]) -> None:
        """Sends a message that gets no reply, and may be lost."""
    async def call(self, dest: str, body: dict[str, Any], *, timeout: float = 1.0) -> dict[str, Any]:
        """Sends a request, and returns the body of its reply. An error reply or a timeout raises `RpcError`."""
    async def timestamp(self, *, timeout: float = 1.0) -> int:
        """Returns the next timestamp of lin-tso."""
    def uninterrupted(self) -> AbstractAsyncContextManager[None]:
        """Runs a job that a hot swap must not end halfway. Take the job's data from the state inside the block."""
    def spawn(self, coroutine: Coroutine[Any, Any, _Result]) -> asyncio.Task[_Result]:
        """Runs a coroutine beside the handlers."""

node: Node

class ErrorCode(IntEnum):
    TIMEOUT = 0
    NODE_NOT_FOUND = 1
    NOT_SUPPORTED = 10
    TEMPORARILY_UNAVAILABLE = 11
    MALFORMED_REQUEST = 12
    CRASH = 13
    ABORT = 14
    KEY_DOES_NOT_EXIST = 20
    KEY_ALREADY_EXISTS = 21
    PRECONDITION_FAILED = 22
    TXN_CONFLICT = 30

class RpcError(Exception):
    code: int
    text: str
    def __init__(self, code: int, text: str = "") -> None: ...
    @property
    def is_definite(self) -> bool:
        """Whether the request certainly had no effect."""

class Kv:
    async def read(self, key: Any, *, default: Any = ..., timeout: float = 1.0) -> Any:
        """A missing key gives the default, or else raises `KEY_DOES_NOT_EXIST`."""
    async def write(self, key: Any, value: Any, *, timeout: float = 1.0) -> None: ...
    async def cas(self, key: Any, old: Any, new: Any, *, create: bool = False, timeout: float = 1.0) -> None:
        """Raises `PRECONDITION_FAILED` unless the key holds `old`. With `create`, it also sets a missing key."""

lin_kv: Kv
seq_kv: Kv
lww_kv: Kv

class DiskError(RpcError):
    def __init__(self) -> None: ...

class DiskFull(DiskError): ...
class Unreadable(DiskError): ...
class ValueTooLarge(DiskError): ...

class _Batch:
    def write(self, key: str, value: Any) -> None: ...
    def remove(self, key: str) -> None: ...
    def __enter__(self) -> Self: ...
    def __exit__(self, *details: object) -> None: ...

class Disk:
    def read(self, key: str, *, default: Any = None) -> Any: ...
    def read_bytes(self, key: str) -> bytes | None: ...
    def scan(self, prefix: str = "") -> list[tuple[str, Any]]: ...
    def scan_range(self, start: str, end: str | None = None, *, limit: int = ...) -> list[tuple[str, Any]]: ...
    def write(self, key: str, value: Any) -> None: ...
    def write_bytes(self, key: str, value: bytes) -> None: ...
    def remove(self, key: str) -> None: ...
    def batch(self) -> _Batch:
        """Collects the changes of a `with` block, of which a crash keeps all or none."""
    async def sync(self) -> None:
        """Makes the earlier writes survive a crash."""

disk: Disk

def always(holds: object, name: str, /, **details: Any) -> None:
    """Asserts a condition each time that this line is reached."""

def sometimes(holds: object, name: str, /, **details: Any) -> None:
    """Asserts that a condition is true in at least one run."""

def reachable(name: str, /, **details: Any) -> None:
    """Asserts that at least one run reaches this line."""

def unreachable(name: str, /, **details: Any) -> None:
    """Asserts that this line is never reached."""
