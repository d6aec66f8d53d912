"""A client for Maelstrom's key-value services. You do not need to change this file."""

from typing import Any

from node import ErrorCode, RpcError, node

_NO_DEFAULT = object()


class Kv:
    """One key-value service. Failures raise RpcError."""

    def __init__(self, service: str) -> None:
        self._service = service

    async def read(self, key: Any, *, default: Any = _NO_DEFAULT) -> Any:
        """Returns a key's value. Without a default, a missing key is KEY_DOES_NOT_EXIST."""
        try:
            reply = await node.call(self._service, {"type": "read", "key": key})
        except RpcError as error:
            if error.code == ErrorCode.KEY_DOES_NOT_EXIST and default is not _NO_DEFAULT:
                return default
            raise
        return reply["value"]

    async def write(self, key: Any, value: Any) -> None:
        """Sets a key."""
        await node.call(self._service, {"type": "write", "key": key, "value": value})

    async def cas(self, key: Any, old: Any, new: Any, *, create: bool = False) -> None:
        """Sets a key to `new` if its value is `old`. Any other value is PRECONDITION_FAILED.

        A missing key is created if `create` is true, and is KEY_DOES_NOT_EXIST otherwise.
        """
        body = {"type": "cas", "key": key, "from": old, "to": new, "create_if_not_exists": create}
        await node.call(self._service, body)


seq_kv = Kv("seq-kv")
"""Sequentially consistent: reads can be stale."""

lin_kv = Kv("lin-kv")
"""Linearizable."""
