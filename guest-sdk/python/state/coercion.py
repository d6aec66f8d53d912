"""Gives a saved value the type that a class declares for it. This serves the states that have no table of types, such as those of
`on_save`, the results of `on_convert`, and the fields whose annotations a version has changed."""

import dataclasses
import json
import re
import sys
import typing
from collections import Counter, defaultdict, deque
from collections.abc import Callable
from enum import Enum
from functools import cache, reduce
from operator import or_
from types import UnionType
from typing import Any

from ..log import logger
from . import kinds
from .kinds import LEAVES, LISTS, MAPPINGS, Unbuilt, Unsavable, find, name_of
from .sources import MISSING, has_same_inputs, is_changing, template_of

CONVERT_ADVICE = "increase the version and add on_convert"

NO_DEFAULT = " is new and has no default that is one known constant; give it one, or increase the version and set it in on_convert"

_SCALARS = (str, int, float, bool)


@cache
def _hints_of(kind: Any) -> dict[str, Any]:
    """The annotations of a class, with their strings resolved."""
    try:
        return typing.get_type_hints(kind)
    except NameError:
        return {name: _resolved(it, base) for base in reversed(kind.__mro__) for name, it in kinds.own_annotations(base).items()}


class _Unknown(type):
    """Stands for a name that exists only for the type checker."""

    def __getitem__(cls, _: Any) -> Any:
        return cls


def _resolved(annotation: Any, owner: type) -> Any:
    holder, scope = type("Holder", (), {"__annotations__": {"field": annotation}}), dict(vars(sys.modules[owner.__module__]))
    while True:
        try:
            return typing.get_type_hints(holder, scope, scope)["field"]
        except NameError as error:
            if not error.name or error.name in scope:
                return None
            scope[error.name] = _Unknown(error.name, (), {})
        except (AttributeError, TypeError):
            return None


@cache
def _replaced_words(old: str, new: str) -> frozenset[str]:
    """The types that an edit has removed from an annotation."""
    before, after = re.findall(r"\w+", old), re.findall(r"\w+", new)
    return frozenset([one for one, other in zip(before, after) if one != other] if len(before) == len(after) else Counter(before) - Counter(after))


@cache
def _is_from_clock(kind: Any, name: str) -> bool:
    return is_changing(lambda: kinds.initial_value(kind, name, MISSING))


def _is_required(kind: Any, name: str) -> bool:
    """Whether a field is declared without a default, and cannot be `None`."""
    field = getattr(kind, "__dataclass_fields__", {}).get(name)
    has_no_default = field and field.init and field.default is field.default_factory is dataclasses.MISSING
    is_declared = has_no_default or (kinds.is_named_tuple(kind) and name not in kind._field_defaults)
    return bool(is_declared) and type(None) not in typing.get_args(_hints_of(kind).get(name))


@cache
def _warn_of_placeholder(kind: Any, name: str) -> None:
    text = "the saved instances of %s get the default of the new field %s, although new ones compute it; if they need its value, %s"
    logger.warning(text, kind.__name__, name, CONVERT_ADVICE)


@cache
def _warn_of_unset(kind: Any, name: str) -> None:
    logger.warning("the saved instances of %s lack the new field %s, which has no constant default; if they need it, %s", kind.__name__, name, CONVERT_ADVICE)


def new_fields(kind: Any, fields: dict[str, Any], example: Any, is_excluded: Callable[[str], bool]) -> tuple[dict[str, Any], list[str]]:
    """The values of the fields that a saved record did not have, and the names of the required ones that have none. A declared field
    without a default is `None`, and any other stays unset."""
    names = [name for name, _ in kinds.annotations_of(kind) if name not in fields and name not in getattr(fields, "annotations", ())]
    if not names:
        return {}, []
    # An immutable value that differs from the initial one is another object.
    if kinds.is_frozen(kind) and any(getattr(example, name, MISSING) != value for name, value in fields.items()):
        example = MISSING
    initial = kinds.attributes_of(example) if type(example) is kind else {}
    fitting = [name for name in names if not initial or has_same_inputs(template_of(kind), name, fields, initial)]
    known = [name for name in names if is_excluded(name) or not _is_from_clock(kind, name)]
    values = {name: value for name in known if (value := kinds.initial_value(kind, name, example if name in fitting else MISSING)) is not MISSING}
    declared = getattr(kind, "__dataclass_fields__", getattr(kind, "_fields", ()))
    set_later = {it.name for it in getattr(kind, "__dataclass_fields__", {}).values() if not it.init and it.name in known} - template_of(kind).keys()
    unset = [name for name in names if name not in values and name not in set_later]
    required = [name for name in unset if not is_excluded(name) and _is_required(kind, name)]
    for name in unset:
        if name not in required and not is_excluded(name):
            _warn_of_unset(kind, name)
    for name in values.keys() & template_of(kind).keys():
        sources = {it[1:] for it in template_of(kind)[name].inputs if it[0] == "."} - {name}
        if sources and not is_excluded(name) and (not initial or name not in fitting):
            _warn_of_placeholder(kind, name)
    return values | {name: None for name in unset if name in declared or is_excluded(name)}, required


def enum_member(kind: Any, name: str | None, value: Any) -> Any:
    """Finds a member or a combination of flags by its name, or by its value if it has none."""
    try:
        if name in kind.__members__:
            return kind[name]
        return kind(value) if name in (None, "?") else reduce(or_, (kind(int(it, 0)) if it[0].isdigit() else kind[it] for it in str(name).split("|")))
    except (KeyError, ValueError):
        return None


def _is_container(kind: Any) -> bool:
    if not isinstance(kind, type):
        return False
    return kind in LISTS.values() or kind in MAPPINGS.values() or dataclasses.is_dataclass(kind) or kinds.is_named_tuple(kind)


def _is_renamed(names: tuple[str, ...], kind: Any) -> bool:
    """Whether a named tuple has new names for some of these fields, and has moved none."""
    own = getattr(kind, "_fields", ())
    return own != names and len(own) == len(names) and all(old == new or (old not in own and new not in names) for old, new in zip(names, own))


def _mismatch(value: Any, kind: Any, path: str) -> Unsavable:
    return Unsavable(f"{path} was saved as {value!r:.40}, and is now declared as {kind.__name__}; increase the version, and add on_convert")


class Coercion:
    """Converts the values of one state."""

    def __init__(self, retyped: frozenset[str] = frozenset()) -> None:
        self.shared: set[int] = set()
        """The IDs of the objects that the saved state refers to twice. Each is converted once."""
        self.replacements: dict[int, Any] = {}
        """Their results, which the caller must put in place of the other references."""
        self.enums: dict[str, dict[str, Any]] = {}
        """The saved values of the members whose enums were renamed."""
        self._retyped = retyped
        """The names of the types that may become other scalars. Annotations can be wrong, so only an edit counts."""

    def fields(self, value: dict[str, Any], kind: Any, example: Any, path: str) -> dict[str, Any]:
        """The members of `value` that the class has, with their types. An attribute that was never declared stays."""
        own, declared = dict(kinds.annotations_of(kind)), getattr(value, "annotations", value)
        names = [name for name in value if name in own or hasattr(example, name) or (name not in declared and not hasattr(kind, "__slots__"))]
        examples = (MISSING if type(value[name]) in _SCALARS else kinds.initial_value(kind, name, example) for name in names)
        return {name: self.field(value, name, kind, inner, path) for name, inner in zip(names, examples)}

    def field(self, fields: dict[str, Any], name: str, kind: Any, example: Any, path: str) -> Any:
        """Converts one field of a record for `kind`."""
        value, hint, outer = fields[name], _hints_of(kind).get(name), self._retyped
        old, new = getattr(fields, "annotations", {}).get(name), dict(kinds.annotations_of(kind)).get(name, "")
        if hint is None and old == f"={type(value).__name__}":
            hint = (LISTS | MAPPINGS).get(new[1:])
        self._retyped = outer if old is None else _replaced_words(old, new)
        try:
            return self.coerce(value, hint, example, f"{path}.{name}")
        finally:
            self._retyped = outer

    def coerce(self, value: Any, hint: Any, example: Any, path: str) -> Any:
        """Converts a value to the type `hint`. `example` is the field's initial value, if that is known."""
        hint = getattr(hint, "__value__", getattr(hint, "__supertype__", hint))
        if typing.get_origin(hint) in (typing.Union, UnionType):
            return None if value is None else self._first_fit(value, typing.get_args(hint), example, path)
        if id(value) not in self.shared and isinstance(value, Unbuilt):
            # `on_convert` may have put one record in two places.
            if value.built is None or value.built is value:
                value.built = self._convert(value, hint, example, path)
            return value.built
        if id(value) not in self.shared:
            return self._convert(value, hint, example, path)
        if id(value) not in self.replacements:
            self.replacements[id(value)] = value
            try:
                self.replacements[id(value)] = self._convert(value, hint, example, path)
            except Unsavable:
                del self.replacements[id(value)]
                raise
        return self.replacements[id(value)]

    def _convert(self, value: Any, hint: Any, example: Any, path: str) -> Any:
        kind, arguments = typing.get_origin(hint) or hint, typing.get_args(hint)
        if isinstance(kind, type) and issubclass(kind, Enum):
            return self._member(value, kind, path)
        if kind in _SCALARS and (self._is_retyped(value) or type(value) in kinds.stand_ins) and type(value) is not kind:
            return self._scalar(value.value if isinstance(value, Enum) else value, kind, path)
        if name_of(kind) in LEAVES and value is not None and (kind is not float or value in ("inf", "-inf", "nan")):
            return self._leaf(value, kind, path)
        if not _is_container(kind):
            # The annotation says too little, so keep the value's own type.
            if isinstance(value, Unbuilt) or (type(value) is dict and isinstance(kind, type) and kinds.is_record(kind)):
                candidates: list[Any] = [find(getattr(value, "name", "")), kind, type(example)]
                own = next((it for it in candidates if isinstance(it, type) and kinds.is_record(it)), None)
                return self._record(value, own, example, path) if own else value
            kind = type(value)
            if not _is_container(kind):
                return value
        if dataclasses.is_dataclass(kind) or kinds.is_named_tuple(kind):
            return self._record(value, kind, example, path)
        if issubclass(kind, dict):
            return self._mapping(value, kind, arguments, example, path)
        return self._list(value, kind, arguments, example, path)

    def _is_retyped(self, value: Any) -> bool:
        """Whether an edit has removed this value's type from its annotation. That may have named a container's base class."""
        if type(value) is int and "float" in self._retyped:
            return True
        return type(value).__name__ in self._retyped or (bool(self._retyped) and isinstance(value, (dict, *LISTS.values())))

    def _member(self, value: Any, kind: Any, path: str) -> Any:
        if isinstance(value, kind):
            return value
        member = enum_member(kind, value.name, value.value) if isinstance(value, Enum) else enum_member(kind, None, value)
        if member is None:
            raise _mismatch(value, kind, path)
        if type(value) in kinds.stand_ins and type(value.value) in _SCALARS:
            self.enums.setdefault(name_of(kind), {})[member.name] = value.value
        return member

    @staticmethod
    def _scalar(value: Any, kind: Any, path: str) -> Any:
        """Converts only if the way back gives the same value."""
        try:
            if type(value)(kind(value)) == value:
                return kind(value)
        except (ValueError, TypeError, OverflowError, AttributeError):
            pass
        raise _mismatch(value, kind, path)

    def _leaf(self, value: Any, kind: Any, path: str) -> Any:
        try:
            if kind in (bytes, bytearray) and not isinstance(value, str):
                return kind(value)
            return value if isinstance(value, kind) else LEAVES[name_of(kind)][1](kind, value)
        except (ValueError, TypeError, ArithmeticError, AttributeError, SyntaxError):
            raise _mismatch(value, kind, path) from None

    def _first_fit(self, value: Any, hints: tuple[Any, ...], example: Any, path: str) -> Any:
        own = find(value.name) if isinstance(value, Unbuilt) else type(value)
        hints = tuple(hint for hint in hints if hint is not type(None))
        exact = [hint for hint in hints if (typing.get_origin(hint) or hint) is own]
        candidates = exact or [hint for hint in hints if hint not in _SCALARS] or hints
        if own is None:
            # The class was renamed. If several classes have its fields, it stays unknown.
            candidates = [hint for hint in candidates if isinstance(hint, type) and kinds.is_record(hint) and value.keys() <= dict(kinds.annotations_of(hint)).keys()]
            if len(candidates) > 1:
                return value
        *first, last = candidates or hints
        for hint in first:
            try:
                return self.coerce(value, hint, example, path)
            except Unsavable:
                continue
        return self.coerce(value, last, example, path)

    def _record(self, value: Any, kind: Any, example: Any, path: str) -> Any:
        """Creates a record or a named tuple without running its constructor."""
        own: Any = find(value.name) if isinstance(value, Unbuilt) else find(kinds.stand_ins[kind]) if kind in kinds.stand_ins else None
        if (kinds.is_record(own) and issubclass(own, kind)) or (kind in kinds.stand_ins and kinds.is_named_tuple(own)):
            kind = own
        if value is None or (isinstance(value, kind) and not isinstance(value, tuple)):
            return value
        if kinds.is_named_tuple(type(value)) and value._fields[:1] != ("_0",) and not _is_renamed(value._fields, kind):
            kind, value = type(value) if isinstance(value, kind) else kind, value._asdict()
        elif isinstance(value, (list, tuple)) and kinds.is_named_tuple(kind) and len(value) <= len(kind._fields):
            value = dict(zip(kind._fields, value))
        if not isinstance(value, dict):
            raise _mismatch(value, kind, path)
        fields = self.fields(value, kind, example, path)
        added, missing = new_fields(kind, fields, example, getattr(value, "annotations", ()).__contains__)
        if missing:
            raise Unsavable(f"{path}.{missing[0]}{NO_DEFAULT}")
        if kinds.is_named_tuple(kind):
            return tuple.__new__(kind, map((fields | added).get, kind._fields))
        record = kinds.blank_record(kind)
        kinds.set_attributes(record, fields | added)
        return record

    def _list(self, value: Any, kind: Any, hints: Any, example: Any, path: str) -> Any:
        # Go saves an empty slice or map as null.
        if not isinstance(value, (list, tuple, set, frozenset, deque, type(None))):
            raise _mismatch(value, kind, path)
        members = list(value or ())
        if kind is not tuple or ... in hints or len(hints) != len(members):
            hints = [hints[0] if hints else None] * len(members)
        members = [it if type(it) is hint and hint in _SCALARS else self.coerce(it, hint, MISSING, f"{path}[*]") for it, hint in zip(members, hints)]
        return deque(members, getattr(example, "maxlen", getattr(value, "maxlen", None))) if kind is deque else kind(members)

    def _mapping(self, value: Any, kind: Any, hints: tuple[Any, ...], example: Any, path: str) -> Any:
        if not isinstance(value, (dict, type(None))):
            raise _mismatch(value, kind, path)
        key_hint, value_hint, *_ = (*hints, None, None)
        # A field that is annotated as a dict often starts as a defaultdict or a Counter.
        if kind is dict:
            kind = next((type(other) for other in (example, value) if type(other) in MAPPINGS.values()), dict)
        factory = (getattr(value, "default_factory", None) or getattr(example, "default_factory", None)) if kind is defaultdict else None
        if kind is defaultdict and not factory and not isinstance(example, defaultdict):
            raise Unsavable(f"{path} is a defaultdict whose factory is unknown; use a top-level function, or make it a field's default")
        initial, items = example if isinstance(example, dict) else {}, {}
        for saved_key, member in (value or {}).items():
            key = self._key(saved_key, key_hint, path)
            inner = initial[key] if key in initial else factory() if factory and type(member) not in _SCALARS else MISSING
            items[key] = self.coerce(member, value_hint, inner, f"{path}[*]")
        return defaultdict(factory, items) if kind is defaultdict else kind(items)

    def _key(self, key: Any, hint: Any, path: str) -> Any:
        """JSON has made every key a string."""
        kind = typing.get_origin(hint) or hint
        if type(key) is str and isinstance(kind, type) and issubclass(kind, (int, float, tuple)):
            try:
                key = json.loads(key)
            except ValueError:
                raise _mismatch(key, kind, f"a key of {path}") from None
        return self.coerce(key, hint, MISSING, path)
