"""Converts a declared state to JSON and a table of types. It never fails: a value that cannot be saved becomes a marker, and the
successor decides whether that is a loss."""

import json
import math
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field, is_dataclass
from enum import Enum
from functools import cache
from itertools import chain, groupby, repeat
from types import MethodType
from typing import Any, NamedTuple

from ..body import MAX_STORED_DEPTH
from . import kinds
from .kinds import LEAVES, LISTS, MAPPINGS, SCALARS, Runs, Type, annotations_of, name_of
from .markers import EXCLUDE_ADVICE, Marker, marker_for

_MAX_WARNINGS = 10
_UNIFORM_LEVELS = 8
_MAX_COPIED = 256
"""A shared container with more members is written only once."""

_EXCLUDED = object()

_Encoded = tuple[Any, int]
"""The JSON form of a value, and its type."""


@dataclass
class Context:
    """What the encoder and the decoder know of this version."""

    names: dict[int, str] = field(default_factory=dict)
    """The top-level constants, by their IDs."""
    excluded: dict[Any, set[str]] = field(default_factory=dict)
    """The excluded fields, by the ID of their object or by the name of its class."""
    enums: dict[str, dict[str, Any]] = field(default_factory=dict)
    """The JSON of each member of each enum. A renumbered member keeps its saved JSON, so that the host sees no change."""
    ranks: dict[int, int] = field(default_factory=dict)
    """The order in which the objects in sets were loaded, by their IDs. Another order would move their anchors."""
    is_for_report: bool = False
    """Whether the JSON describes the values that cannot be saved."""

    def excluded_from(self, value: Any) -> set[str]:
        keys = [id(value), *(base.__name__ for base in type(value).__mro__)] if self.excluded else []
        return {name for key in keys for name in self.excluded.get(key, ())}


def _runs(types: list[int]) -> Runs:
    if not any(types):
        return ()
    *first, (last, _) = ((number, len(list(group))) for number, group in groupby(types))
    return (*first, (last, 0))


def _ordered(elements: Any, ranks: dict[int, int] | None = None) -> list[Any]:
    """Sorts a set, so that the hash seed does not matter."""
    try:
        return sorted(elements)
    except TypeError:
        return sorted(elements, key=lambda it: (_sort_key(it), ranks.get(id(it), 0) if ranks else 0))


def _sort_key(element: Any) -> str:
    """The default text of an object has its address."""
    kind: Any = type(element)
    if kinds.is_record(kind) and not kinds.is_frozen(kind):
        return repr([it for it in kinds.attributes_of(element).values() if SCALARS.issuperset(map(type, it if type(it) is tuple else [it]))])
    return repr(element)


def _listed(value: Any) -> Any:
    try:
        return value.__dict__
    except AttributeError:
        if type(value) not in (set, frozenset, deque):
            raise TypeError from None
        return list(value) if type(value) is deque else _ordered(value)


_write_quickly = json.JSONEncoder(separators=(",", ":"), allow_nan=False, check_circular=False, default=_listed).encode


def has_json(root: Any, text: bytes) -> bool:
    """Whether a state of containers and records is written as this text. That takes half as long as `encode`."""
    try:
        return _write_quickly(root).encode() == text
    except (TypeError, ValueError, RecursionError):
        return False


class Tables(NamedTuple):
    """What a saved state has besides its JSON."""

    rows: list[Type]
    root: int
    references: list[int]
    enums: dict[str, dict[str, Any]]
    caveat: str


def encode(root: Any, context: Context) -> "Encoder":
    """An object needs a number from its first occurrence on, so a state with shared objects takes a second pass."""
    first = Encoder(root, context, set())
    return Encoder(root, context, first.repeated) if first.repeated else first


class Encoder:
    """Converts one state."""

    def __init__(self, root: Any, context: Context, shared: set[int]) -> None:
        self.table: dict[Type, int] = {Type(""): 0}
        self.references: list[int] = []
        """The anchor of each reference."""
        self.repeated: set[int] = set()
        """The IDs of the objects that need an anchor."""
        self.warnings: dict[tuple[str, str], str] = {}
        """One sentence for each field of the root and each problem."""
        self.unbuilt: dict[str, str] = {}
        """The first path of each saved class that this version lacks."""
        self.enums: dict[str, dict[str, Any]] = {}
        self.caveat = ""
        """Something that a reader of the JSON alone would lose."""
        self._context, self._shared = context, shared | context.names.keys()
        self._seen = set(self._shared)
        self._anchors: dict[int, tuple[int, Any]] = {}
        self._record_numbers: dict[tuple[type, Runs], int] = {}
        self._enum_members: dict[int, _Encoded] = {}
        self._path: list[list[Any]] = []
        """For each container around the current value: the value's position, and a function that formats that."""
        self.form, self.number = self._encode(root)

    def tables(self) -> Tables:
        return Tables(list(self.table), self.number, self.references, self.enums, self.caveat)

    def _encode(self, value: Any) -> _Encoded:
        kind: Any = type(value)
        if kind in SCALARS or (kind is float and math.isfinite(value)):
            return value, 0
        if value is _EXCLUDED:
            return None, self._number("excluded")
        key = id(value)
        if len(self._path) >= MAX_STORED_DEPTH and key not in self._anchors:
            return self._marker(Marker(f"nested more than {MAX_STORED_DEPTH} levels deep", "data", "", ""))
        if key not in self._seen:
            self._seen.add(key)
        elif key in self._shared:
            return self._encode_shared(value)
        elif _has_identity(kind):
            self.repeated.add(key)
            return None, self._number("reference")
        return self._encode_object(value)

    def _encode_shared(self, value: Any) -> _Encoded:
        if id(value) in self._anchors:
            anchor, copy = self._anchors[id(value)]
            self.references.append(anchor)
            if not self.caveat and (copy is None or not kinds.is_frozen(type(value))):
                self.caveat = f"{self._where()} is an object that the state refers to twice"
            return copy, self._number("reference")
        anchor, count = len(self._anchors), len(self.references)
        self._anchors[id(value)] = anchor, None
        form, number = self._encode_object(value)
        # Copies inside copies could grow exponentially.
        if count == len(self.references) and (not isinstance(form, (list, tuple, dict)) or len(form) <= _MAX_COPIED):
            self._anchors[id(value)] = anchor, form
        return form, self._number("anchor", self._context.names.get(id(value)), ((number, 0),) if number else ())

    def _encode_object(self, value: Any) -> _Encoded:
        kind: Any = type(value)
        name = kind.__name__
        if LISTS.get(name) is kind:
            members, runs = self._members(_ordered(value, self._context.ranks) if name.endswith("set") else list(value), "[{}]".format)
            return members, 0 if kind is list and not runs else self._number(name, getattr(value, "maxlen", None), runs)
        if MAPPINGS.get(name) is kind:
            return self._mapping(value, name)
        if kind is kinds.Unbuilt or kind in kinds.stand_ins:
            self.unbuilt.setdefault(kinds.stand_ins.get(kind) or value.name, self._where())
        if kind is kinds.Unbuilt:
            return self._mapping(value, "dict")
        if kinds.is_record(kind) and self._has_own_name(kind):
            fields = self._without_excluded(value, kinds.attributes_of(value))
            names = list(fields)
            members, runs = self._members(list(fields.values()), lambda index: f".{names[index]}")
            return dict(zip(names, members)), self._record_number(kind, runs)
        if isinstance(value, Enum):
            return self._enum(value)
        if kinds.is_named_tuple(kind) and not getattr(value, "__dict__", None):
            members, runs = self._members(list(value), "[{}]".format)
            return members, self._record_number(kind, runs)
        has_fixed_offset = type(getattr(value, "tzinfo", None)).__name__ in ("NoneType", "timezone") if name.endswith("time") else True
        if (full_name := name_of(kind)) in LEAVES and has_fixed_offset:
            return LEAVES[full_name][0](value), self._number(name) if kind in (float, bytes, bytearray) else self._number("value", full_name)
        owner: Any = type(value.__self__) if kind is MethodType else None
        if kinds.is_record(owner) and getattr(value.__self__, value.__name__, None) == value:
            members, runs = self._members([value.__self__], ".__self__".format)
            return members[0], self._number("method", value.__name__, runs)
        return self._marker(marker_for(value, self._context.names.get(id(value), "")))

    def _has_own_name(self, kind: type) -> bool:
        return not self._path or kinds.find(name_of(kind)) in (kind, None)

    def _number(self, *row: Any) -> int:
        return self.table.setdefault(Type(*row), len(self.table))

    def _record_number(self, kind: Any, runs: Runs) -> int:
        if (known := self._record_numbers.get((kind, runs))) is not None:
            return known
        family = "namedtuple" if issubclass(kind, tuple) else "dataclass" if is_dataclass(kind) else "instance"
        if len(self._path) > 1 and kinds.find(name_of(kind)) is None:
            self._warn(f"is an instance of {kind.__qualname__}, which a swap may not find; define that class at the top level")
        return self._record_numbers.setdefault((kind, runs), self._number(family, name_of(kind), runs, (), annotations_of(kind)))

    def _members(self, members: list[Any], step: Callable[[int], str]) -> tuple[list[Any], Runs]:
        """Converts `members`, perhaps in place."""
        if SCALARS.issuperset(map(type, members)):
            return members, ()
        place: list[Any] = [0, step]
        self._path.append(place)
        ids: list[set[int]] = []
        levels = min(_UNIFORM_LEVELS, MAX_STORED_DEPTH - len(self._path))
        if len(members) > 8 and (uniform := self._uniform(members, ids, levels)):
            # Copying a large set would take as long as building it.
            *smaller, self._seen = sorted([self._seen, *ids], key=len)
            self._seen.update(*smaller)
            members, types = uniform[0], [uniform[1]]
        else:
            types = [0] * len(members)
            for index, member in enumerate(members):
                if type(member) not in SCALARS:
                    place[0] = index
                    members[index], types[index] = self._encode(member)
        self._path.pop()
        return members, _runs(types)

    def _uniform(self, values: Any, ids: list[set[int]], levels: int) -> _Encoded | None:
        """Converts values of one type, of which none is shared. It handles a whole level or column at once, so that the loops run
        in C. `ids` receives the IDs of the objects."""
        all_kinds = set(map(type, values))
        if float in all_kinds and not all(map(math.isfinite, [it for it in values if type(it) is float])):
            return None
        if not (others := all_kinds - SCALARS - {float}):
            return values, 0
        kind: Any = next(iter(others))
        objects = values if others == all_kinds else [it for it in values if type(it) in others]
        if levels <= 0 or kind in kinds.stand_ins or (_has_identity(kind) and not self._claim(objects, ids)):
            return None
        if others <= {list, dict}:
            lists, dicts = (objects if others == {it} else [one for one in objects if type(one) is it] if it in others else [] for it in (list, dict))
            inner = [*chain.from_iterable(lists), *chain.from_iterable(map(dict.values, dicts))]
            has_text_keys = set(map(type, chain.from_iterable(dicts))) <= {str}
            return (values, 0) if has_text_keys and (self._uniform(inner, ids, levels - 1) or (None, 1))[1] == 0 else None
        if len(all_kinds) > 1:
            return None
        if kind in (set, frozenset, tuple) and SCALARS.issuperset(map(type, chain.from_iterable(values))):
            return values if kind is tuple else list(map(_ordered, values)), self._number(kind.__name__)
        if issubclass(kind, Enum):
            forms, numbers = zip(*map(self._enum, values))
            return (forms, numbers[0]) if len(set(numbers)) == 1 else None
        return self._columns(values, kind, ids, levels - 1)

    def _claim(self, objects: Any, ids: list[set[int]]) -> bool:
        own = set(map(id, objects))
        is_new = len(own) == len(objects) and all(map(own.isdisjoint, [self._seen, *ids])) and not any(map(own.__contains__, self._context.excluded))
        ids.append(own)
        return is_new

    def _columns(self, values: Any, kind: Any, ids: list[set[int]], levels: int) -> _Encoded | None:
        """Converts tuples of one length, or records with the same fields."""
        names = None
        if kinds.is_record(kind) and self._has_own_name(kind) and not self._context.excluded_from(values[0]):
            names = tuple(kinds.attributes_of(values[0]))
            forms: Any = list(map(vars if names and not kinds.slots_of(kind) else kinds.attributes_of, values))
            if set(map(tuple, forms)) != {names}:
                return None
        elif (kind is tuple or kinds.is_named_tuple(kind)) and len(set(map(len, values))) == 1 and not hasattr(values[0], "__dict__"):
            forms = values
        else:
            return None
        cells, width = [*chain.from_iterable(forms if names is None else map(dict.values, forms))], len(forms[0])
        columns, types = [], []
        for position in range(width):
            if (column := self._uniform(cells[position::width], ids, levels)) is None:
                return None
            columns.append(column[0])
            types.append(column[1])
        if any(types):
            forms = list(zip(*columns) if names is None else map(dict, map(zip, repeat(names), zip(*columns))))
        return forms, self._number("tuple", None, _runs(types)) if kind is tuple else self._record_number(kind, _runs(types))

    def _without_excluded(self, owner: Any, fields: dict[Any, Any]) -> dict[Any, Any]:
        if not self._context.excluded or not (names := self._context.excluded_from(owner)):
            return fields
        return dict((f"~{name}", _EXCLUDED) if name in names else (name, value) for name, value in fields.items())

    def _mapping(self, value: Any, kind: str) -> _Encoded:
        factory = getattr(value, "default_factory", None)
        value = self._without_excluded(value, value)
        keys = names = list(value)
        key_types = set(map(type, keys))
        if key_types <= {str} or key_types == {int}:
            # JSON writes integer keys itself.
            key_runs = _runs([int(int in key_types)])
        else:
            self._path.append([0, ".keys()".format])
            pairs = list(map(self._key, keys))
            self._path.pop()
            names, key_runs = [name for name, _ in pairs], _runs([number for _, number in pairs])
        members, runs = self._members(list(value.values()), lambda index: f"[{keys[index]!r:.40}]")
        form: Any = dict(zip(names, members)) if runs or names is not keys else value
        if len(form) < len(keys):
            form = list(zip(names, members))
            self.caveat = self.caveat or f"{self._where()} has two keys that JSON writes alike"
        if kind == "dict" and not runs and not key_runs:
            return form, 0
        return form, self._number(kind, factory and name_of(factory), runs, key_runs)

    def _key(self, key: Any) -> tuple[str, int]:
        if type(key) is str:
            return key, 0
        form, number = self._encode(key)
        return kinds.to_text(form), number + 1

    def _enum(self, member: Enum) -> _Encoded:
        if id(member) not in self._enum_members:
            kind, value = name_of(type(member)), member.value
            is_simple = all(type(it) in (*SCALARS, float, bytes) for it in (value if type(value) is tuple else [value]))
            own, number = self._encode(value) if is_simple else (None, 0)
            known, name = self._context.enums.setdefault(kind, {}), member.name or str(value)
            if name not in known:
                is_free = is_simple and kinds.to_text(own) not in map(kinds.to_text, known.values())
                known[name] = own if is_free else f"{kind}.{name}"
            if kinds.to_text(known[name]) != kinds.to_text(own):
                number, self.caveat = 0, self.caveat or f"{self._where()} is saved as the member {name} of {kind}, and not as its value"
            self.enums.setdefault(kind, {})[name] = known[name]
            self._enum_members[id(member)] = known[name], self._number("enum", kind, _runs([number]))
        return self._enum_members[id(member)]

    def _marker(self, marker: Marker) -> _Encoded:
        effect = "replaces with the new version's own, if it has one" if marker.role == "code" else "cannot keep"
        self._warn(f"is {marker.description}, which a swap {effect}; {EXCLUDE_ADVICE}")
        self.caveat = self.caveat or f"{self._where()} is {marker.description}"
        return f"<{marker.description}>" if self._context.is_for_report else None, self._number("marker", marker)

    def _warn(self, problem: str) -> None:
        if len(self.warnings) < _MAX_WARNINGS and (self._where(1), problem) not in self.warnings:
            self.warnings[self._where(1), problem] = f"{self._where()} {problem}"

    def _where(self, depth: int = 12) -> str:
        return "state" + "".join(step(index) for index, step in self._path[:depth])


@cache
def _has_identity(kind: Any) -> bool:
    """Whether it matters that two references lead to one object of this class. Copies of an immutable value behave alike."""
    name = name_of(kind)
    is_immutable = issubclass(kind, (tuple, frozenset, Enum, MethodType)) or name in LEAVES
    return not is_immutable or name in ("builtins:bytearray", "itertools:count")
