"""Converts a declared state to JSON. The JSON is what `on_save` would return by hand, such as a list for a set, so other versions
and languages can read it. A table of types travels behind it, with which `decoding` restores each value exactly."""

import base64
import dataclasses
import json
import math
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Sequence
from enum import Enum
from functools import cache
from itertools import groupby
from typing import Any, NamedTuple

from .body import MAX_STORED_DEPTH, Body

Runs = Sequence[Sequence[int]]
"""Pairs of a type and a count, which cover a container's members in order. The last count is 0, and stands for the rest. If all
members have type 0, there is no pair."""


class Type(NamedTuple):
    """A row of the table. Types are numbered by their rows, and row 0 is any value that JSON keeps as it is."""

    kind: str
    detail: Any = None
    """The name of a class or a factory, or the limit of a deque."""
    members: Runs = ()
    keys: Runs = ()
    """For a mapping: 0 for a string, and otherwise 1 more than the type of the JSON that the string holds."""
    annotations: Sequence[Sequence[str]] = ()


class Unbuilt(dict[str, Any]):
    """The fields of a saved dataclass whose class is not known yet."""

    name = ""


LISTS: dict[str, Any] = {kind.__name__: kind for kind in (list, tuple, set, frozenset, deque)}
MAPPINGS: dict[str, Any] = {kind.__name__: kind for kind in (dict, defaultdict, Counter, OrderedDict, Body)}

_SCALARS = frozenset({str, int, bool, type(None)})
_MAX_PROBLEMS = 10

to_text = json.JSONEncoder(separators=(",", ":"), allow_nan=False, check_circular=False).encode


class Unsavable(Exception):
    """Names the values that a state cannot hold, with their paths."""


def name_of(item: Any) -> str:
    """The name by which another instance finds a class or a function."""
    return f"{getattr(item, '__module__', '')}:{getattr(item, '__qualname__', '')}"


@cache
def annotations_of(kind: Any) -> tuple[tuple[str, str], ...]:
    """The name and the annotation of each field of a dataclass."""
    return tuple((field.name, str(field.type)) for field in dataclasses.fields(kind))


def _runs(types: list[int]) -> Runs:
    if not any(types):
        return ()
    *first, (last, _) = ((number, len(list(group))) for number, group in groupby(types))
    return (*first, (last, 0))


def _ordered(elements: Any) -> list[Any]:
    """Sorts a set, so that the hash seed does not matter."""
    try:
        return sorted(elements)
    except TypeError:
        return sorted(elements, key=repr)


class Encoder:
    """Converts one state."""

    def __init__(self) -> None:
        self.table: dict[Type, int] = {Type(""): 0}
        self.problems: dict[tuple[str, str], str] = {}
        """For each field and each reason why a value in it cannot be saved, a sentence with the first such path."""
        self._path: list[list[Any]] = []
        """For each container around the current value: its ID, the value's position, and a function that formats that."""

    def encode(self, value: Any) -> tuple[Any, int]:
        """Returns the JSON form of a value, and its type."""
        kind = type(value)
        name = kind.__name__
        if kind in _SCALARS or (kind is float and math.isfinite(value)):
            return value, 0
        if LISTS.get(name) is kind:
            members, runs = self._members(value, _ordered(value) if name.endswith("set") else list(value), "[{}]".format)
            return members, 0 if kind is list and not runs else self._number(name, getattr(value, "maxlen", None), runs)
        if MAPPINGS.get(name) is kind:
            return self._mapping(value, name)
        if kind is float:
            return str(value), self._number(name)
        if kind is bytes or kind is bytearray:
            return base64.b64encode(value).decode(), self._number(name)
        if isinstance(value, Enum):
            members, runs = self._members(value, [value.value], ".value".format)
            return members[0], self._number("enum", name_of(kind), runs)
        if dataclasses.is_dataclass(kind):
            return self._dataclass(value)
        if isinstance(value, tuple) and hasattr(value, "_fields"):
            members, runs = self._members(value, list(value), "[{}]".format)
            return members, self._number("namedtuple", name_of(kind), runs)
        if isinstance(value, Unbuilt):
            return self._refuse(value, f"was an instance of {value.name}, which this version lacks")
        return self._refuse(value, f"is an instance of {name}")

    def _number(self, *row: Any) -> int:
        return self.table.setdefault(Type(*row), len(self.table))

    def _members(self, parent: Any, members: list[Any], step: Callable[[int], str]) -> tuple[list[Any], Runs]:
        """Converts `members` in place."""
        if _SCALARS.issuperset(map(type, members)):
            return members, ()
        if len(self._path) == MAX_STORED_DEPTH or id(parent) in [place[0] for place in self._path]:
            raise Unsavable(f"{self._where()} contains itself, or is nested too deeply; refer to such a value by its key instead")
        place = [id(parent), 0, step]
        self._path.append(place)
        types = [0] * len(members)
        for index, member in enumerate(members):
            if type(member) not in _SCALARS:
                place[1] = index
                members[index], types[index] = self.encode(member)
        self._path.pop()
        return members, _runs(types)

    def _mapping(self, value: Any, kind: str) -> tuple[Any, int]:
        keys = list(value)
        members, runs = self._members(value, list(value.values()), lambda index: f"[{keys[index]!r}]")
        key_types = set(map(type, keys))
        key_runs: Runs
        if key_types <= {str} or key_types == {int}:
            # JSON writes integer keys itself.
            form, key_runs = dict(zip(keys, members)) if runs else value, _runs([int(int in key_types)])
        else:
            names, types = zip(*map(self._key, keys))
            form, key_runs = dict(zip(names, members)), _runs(list(types))
            if len(form) < len(keys):
                return self._refuse(value, "has two keys that JSON writes alike, such as 1 and '1'")
        if kind == "dict" and not runs and not key_runs:
            return form, 0
        factory = getattr(value, "default_factory", None)
        return form, self._number(kind, factory and name_of(factory), runs, key_runs)

    def _key(self, key: Any) -> tuple[str, int]:
        if type(key) is str:
            return key, 0
        form, number = self.encode(key)
        return to_text(form), number + 1

    def _dataclass(self, value: Any) -> tuple[Any, int]:
        kind: Any = type(value)
        annotations = annotations_of(kind)
        # Attributes that are not declared as fields are data too.
        fields = {name: getattr(value, name) for name, _ in annotations if hasattr(value, name)} | getattr(value, "__dict__", {})
        fields.pop("__orig_class__", None)
        names = list(fields)
        members, runs = self._members(value, list(fields.values()), lambda index: f".{names[index]}")
        return dict(zip(names, members)), self._number("dataclass", name_of(kind), runs, (), annotations)

    def _where(self, depth: int = 12) -> str:
        return "state" + "".join(step(index) for _, index, step in self._path[:depth])

    def _refuse(self, value: Any, problem: str) -> tuple[Any, int]:
        """Records a problem, and returns what a report shows in the value's place."""
        if len(self.problems) < _MAX_PROBLEMS:
            self.problems.setdefault((self._where(1), problem), f"{self._where()} {problem}")
        return f"<{type(value).__name__}>", 0
