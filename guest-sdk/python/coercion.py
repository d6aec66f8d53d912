"""Gives a saved value the type that a dataclass declares for it. This serves the states that have no table of types, such as those
of `on_save`, the results of `on_convert`, and the fields whose annotations a version has changed."""

import base64
import dataclasses
import json
import sys
import typing
from collections import defaultdict, deque
from enum import Enum
from functools import cache, reduce
from types import UnionType
from typing import Any

from .encoding import LISTS, MAPPINGS, Unbuilt, Unsavable

_SCALARS = (str, int, float, bool)


@cache
def find(name: str) -> Any:
    """The class or function with this name from `name_of`, or `None`."""
    module, _, path = name.partition(":")
    return reduce(lambda owner, part: getattr(owner, part, None), path.split("."), sys.modules.get(module))


@cache
def hints_of(kind: Any) -> dict[str, Any]:
    """The annotations of a class, with their strings resolved."""
    return typing.get_type_hints(kind)


def default_of(kind: Any, name: str, example: Any) -> Any:
    """The initial value of a field, or `None`."""
    factory = getattr(getattr(kind, "__dataclass_fields__", {}).get(name), "default_factory", None)
    return getattr(example, name) if hasattr(example, name) else factory() if callable(factory) else None


def factory_of(example: Any, path: str) -> Any:
    """The factory of the defaultdict that a field starts with."""
    if not isinstance(example, defaultdict):
        raise Unsavable(f"{path} is a defaultdict whose factory is unknown; use a top-level function, or make it a field's default")
    return example.default_factory


def build(kind: Any, fields: dict[str, Any], path: str) -> Any:
    """Creates a dataclass without running its `__init__`. A new field gets its default."""
    instance = object.__new__(kind)
    for field in dataclasses.fields(kind):
        if field.name in fields:
            continue
        if callable(field.default_factory):
            fields[field.name] = field.default_factory()
        elif field.default is not dataclasses.MISSING:
            fields[field.name] = field.default
        elif field.init:
            raise Unsavable(f"{path}.{field.name} is new and has no default; give it one, or increase the version and add on_convert")
    for name, value in fields.items():
        object.__setattr__(instance, name, value)
    return instance


def coerce_fields(value: dict[str, Any], kind: Any, example: Any, path: str) -> dict[str, Any]:
    """The members of `value` that the dataclass has, with their types."""
    names = [name for name in value if name in hints_of(kind) or hasattr(example, name)]
    return {name: coerce(value[name], hints_of(kind).get(name), default_of(kind, name, example), f"{path}.{name}") for name in names}


def coerce(value: Any, hint: Any, example: Any, path: str) -> Any:
    """Converts a value to the type `hint`. `example` is the field's initial value, if that is known."""
    hint = getattr(hint, "__value__", getattr(hint, "__supertype__", hint))
    kind, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
    if kind in (typing.Union, UnionType):
        return None if value is None else _first_fit(value, arguments, example, path)
    if kind is float and value in ("inf", "-inf", "nan"):
        return float(value)
    if kind in (bytes, bytearray):
        return kind(base64.b64decode(value, validate=True) if isinstance(value, str) else value)
    if isinstance(kind, type) and issubclass(kind, Enum):
        try:
            return kind(value)
        except ValueError:
            raise _mismatch(value, kind, path) from None
    if not _is_container(kind):
        # The annotation says too little, so keep the value's own type.
        kind = find(value.name) if isinstance(value, Unbuilt) else type(value)
        if not _is_container(kind):
            return value
    if dataclasses.is_dataclass(kind):
        return _dataclass(value, kind, example, path)
    if issubclass(kind, dict):
        return _mapping(value, kind, arguments, example, path)
    return _list(value, kind, arguments, example, path)


def _is_container(kind: Any) -> bool:
    return kind in LISTS.values() or kind in MAPPINGS.values() or dataclasses.is_dataclass(kind) or hasattr(kind, "_fields")


def _mismatch(value: Any, kind: Any, path: str) -> Unsavable:
    return Unsavable(f"{path} was saved as {value!r:.40}, and is now declared as {kind.__name__}; increase the version, and add on_convert")


def _first_fit(value: Any, hints: tuple[Any, ...], example: Any, path: str) -> Any:
    own = find(value.name) if isinstance(value, Unbuilt) else type(value)
    exact = [hint for hint in hints if (typing.get_origin(hint) or hint) is own]
    *first, last = exact or [hint for hint in hints if hint is not type(None) and hint not in _SCALARS] or hints
    for hint in first:
        try:
            return coerce(value, hint, example, path)
        except Unsavable:
            continue
    return coerce(value, last, example, path)


def _dataclass(value: Any, kind: Any, example: Any, path: str) -> Any:
    if value is None or isinstance(value, kind):
        return value
    if not isinstance(value, dict):
        raise _mismatch(value, kind, path)
    own = find(value.name) if isinstance(value, Unbuilt) else None
    kind = own if own and issubclass(own, kind) else kind
    return build(kind, coerce_fields(value, kind, example, path), path)


def _list(value: Any, kind: Any, hints: Any, example: Any, path: str) -> Any:
    # Go saves an empty slice or map as null.
    if not isinstance(value, (list, tuple, set, frozenset, deque, type(None))):
        raise _mismatch(value, kind, path)
    members = list(value or ())
    hints = list(hints_of(kind).values()) if hasattr(kind, "_fields") else hints
    if not issubclass(kind, tuple) or ... in hints or len(hints) != len(members):
        hints = [hints[0] if hints else None] * len(members)
    members = [member if type(member) is hint else coerce(member, hint, None, f"{path}[*]") for member, hint in zip(members, hints)]
    if kind is deque:
        return deque(members, getattr(example, "maxlen", getattr(value, "maxlen", None)))
    return kind(*members) if hasattr(kind, "_fields") else kind(members)


def _mapping(value: Any, kind: Any, hints: tuple[Any, ...], example: Any, path: str) -> Any:
    if not isinstance(value, (dict, type(None))):
        raise _mismatch(value, kind, path)
    key_hint, value_hint, *_ = (*hints, None, None)
    # A field that is annotated as a dict often starts as a defaultdict or a Counter.
    if kind is dict:
        kind = next((type(other) for other in (example, value) if type(other) in MAPPINGS.values()), dict)
    factory = (getattr(value, "default_factory", None) or factory_of(example, path)) if kind is defaultdict else None
    inner = factory and factory()
    items = {_key(key, key_hint, path): coerce(member, value_hint, inner, f"{path}[*]") for key, member in (value or {}).items()}
    return defaultdict(factory, items) if factory else kind(items)


def _key(key: Any, hint: Any, path: str) -> Any:
    """JSON has made every key a string."""
    kind = typing.get_origin(hint) or hint
    if type(key) is str and isinstance(kind, type) and issubclass(kind, (int, float, tuple)):
        try:
            key = json.loads(key)
        except ValueError:
            raise _mismatch(key, kind, f"a key of {path}") from None
    return coerce(key, hint, None, path)
