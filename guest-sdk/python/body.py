"""Bodies, keys and values: JSON by the standard library, whose integers are exact."""

import json
import math
import re
from itertools import accumulate
from typing import Any

from .errors import ErrorCode, RpcError

MAX_DEPTH = 128
"""How deep a value may be nested. What is much deeper would overflow the stack, and that ends the node."""

MAX_STORED_DEPTH: int = MAX_DEPTH + 32
"""The limit for records and peer messages, which wrap the values of a client's request."""

_STRINGS_AND_SCALARS = re.compile(r'"[^"\\]*+(?:\\.[^"\\]*+)*+"|[^][{}"]++')


class Body(dict[str, Any]):
    """A body that somebody sent. That a field is missing is the sender's mistake, error 12."""

    def __missing__(self, field: str) -> Any:
        raise RpcError(ErrorCode.MALFORMED_REQUEST, f"missing field `{field}`")


_open_containers: dict[int, Any] = {}
"""The lists and dicts that are being encoded, by which the encoder detects a cycle."""

# `JSONEncoder.encode` creates this object on every call, which costs more than encoding a small body.
_encode_chunks = json.encoder.c_make_encoder(  # type: ignore
    markers=_open_containers,
    default=json.JSONEncoder().default,
    encoder=json.encoder.encode_basestring_ascii,
    indent=None,
    key_separator=":",
    item_separator=",",
    sort_keys=False,
    skipkeys=False,
    # JSON has no infinities; the host would end the node for one.
    allow_nan=False,
)


def encode(value: Any) -> str:
    """The text of a value."""
    try:
        return "".join(_encode_chunks(value, 0))
    except BaseException:
        _open_containers.clear()
        raise


def encode_body(body: dict[str, Any]) -> str:
    """The text of a message's body."""
    if not isinstance(body, dict):
        raise TypeError(f"a message body must be a dict, not {body!r}")
    return encode(body)


def plain(value: Any) -> Any:
    """What to write for a value that JSON has no form for. A set is sorted, so that the hash seed does not matter."""
    if isinstance(value, (set, frozenset)):
        return sorted(value)
    raise TypeError(f"{value!r} cannot be written as JSON")


def picture(value: Any) -> str:
    """Any value as JSON for people."""
    try:
        return json.dumps(value, separators=(",", ":"), allow_nan=False, default=_readable)
    except (TypeError, ValueError):
        return json.dumps(repr(value))


def _readable(value: Any) -> Any:
    try:
        return plain(value)
    except TypeError:
        return repr(value)


def _finite_float(text: str) -> float:
    """Refuses a number that would become infinite, since it could not be written again."""
    value = float(text)
    if math.isinf(value):
        raise ValueError("a number is out of range")
    return value


_DECODER: json.JSONDecoder = json.JSONDecoder(parse_float=_finite_float)
_scan = _DECODER.scan_once  # type: ignore


def decode(text: str, max_depth: int = MAX_STORED_DEPTH) -> Any:
    """The value of a text. The host has checked that it is JSON; but nesting and numbers may be more than Python reads."""
    # A text with few brackets cannot be deep, and counting them is much faster than parsing.
    if len(text) > max_depth and text.count("[") + text.count("{") > max_depth and _depth(text) > max_depth:
        raise ValueError("nested too deeply")
    try:
        value, end = _scan(text, 0)
        if end == len(text):
            return value
    except StopIteration:
        pass
    # The decoder skips surrounding white space, or raises the usual error.
    return _DECODER.decode(text)


def _depth(text: str) -> int:
    brackets = _STRINGS_AND_SCALARS.sub("", text)
    return max(accumulate(1 if bracket in "[{" else -1 for bracket in brackets), default=0)
