"""The services and the disk of a unit test, in memory."""

import json
from collections.abc import Mapping
from itertools import count
from typing import Any

SERVICES = ("lin-kv", "seq-kv", "lww-kv", "lin-tso")


def error_body(code: int, text: str) -> dict[str, Any]:
    return {"type": "error", "code": int(code), "text": text}


def _text(value: Any) -> str:
    return json.dumps(value, sort_keys=True, separators=(",", ":"), ensure_ascii=False)


def supports(service: str, request: Mapping[str, Any]) -> bool:
    """Whether the service knows the request's type. If not, a node gets no reply, as in Maelstrom."""
    return request.get("type") in (["ts"] if service == "lin-tso" else ["read", "write", "cas"])


class Services:
    def __init__(self) -> None:
        self._values: dict[tuple[str, str], str] = {}
        self._timestamps = count()

    def serve(self, service: str, request: Mapping[str, Any]) -> dict[str, Any]:
        """Returns the reply to a request."""
        if service not in SERVICES:
            raise ValueError(f"{service} is not a service; use one of {', '.join(SERVICES)}")
        kind = request.get("type")
        if not supports(service, request):
            return error_body(10, f"{service} does not support {kind}")
        if kind == "ts":
            return {"type": "ts_ok", "ts": next(self._timestamps)}
        key = service, _text(request.get("key"))
        may_create = _text(request.get("create_if_not_exists")) not in ("null", "false")
        # As in Maelstrom, a `cas` creates no key in lww-kv.
        creates = kind == "write" or (kind == "cas" and may_create and service != "lww-kv")
        if key not in self._values and not creates:
            return error_body(20, "key does not exist")
        if kind == "read":
            return {"type": "read_ok", "value": json.loads(self._values[key])}
        expected = _text(request.get("from"))
        if kind == "cas" and self._values.get(key, expected) != expected:
            return error_body(22, f"current value {self._values[key]} is not {expected}")
        self._values[key] = _text(request.get("to" if kind == "cas" else "value"))
        return {"type": f"{kind}_ok"}


class Disk:
    """The interface `disk`, without `sync`."""

    def __init__(self) -> None:
        self._values: dict[bytes, bytes] = {}

    def read(self, key: bytes) -> bytes | None:
        return self._values.get(key)

    def scan(self, start: bytes, end: bytes | None, limit: int) -> list[tuple[bytes, bytes]]:
        return sorted(item for item in self._values.items() if start <= item[0] and (end is None or item[0] < end))[:limit]

    def write(self, key: bytes, value: bytes) -> None:
        self._values[key] = bytes(value)

    def remove(self, key: bytes) -> None:
        self._values.pop(key, None)

    def write_all(self, changes: list[tuple[bytes, bytes | None]]) -> None:
        for key, value in changes:
            self.remove(key) if value is None else self.write(key, value)
