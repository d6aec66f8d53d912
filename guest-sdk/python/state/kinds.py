"""The kinds of values that a declared state can hold. A *record* is an instance of a dataclass or of a plain class."""

import ast
import base64
import dataclasses
import importlib
import json
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Sequence
from functools import cache, reduce
from types import MemberDescriptorType
from typing import Any, NamedTuple

from ..body import Body
from . import sources
from .sources import MISSING, constant_value, template_of

Runs = Sequence[Sequence[int]]
"""Pairs of a type and a count, which cover a container's members in order. The last count is 0, and stands for the rest. If all
members have type 0, there is no pair."""


class Type(NamedTuple):
    """A row of the table. Types are numbered by their rows, and row 0 is any value that JSON keeps as it is."""

    kind: str
    detail: Any = None
    members: Runs = ()
    keys: Runs = ()
    annotations: Sequence[Sequence[str]] = ()


class Unbuilt(dict[str, Any]):
    """The fields of a saved record whose class is not known yet."""

    __hash__ = object.__hash__  # type: ignore[assignment]
    name = ""
    built: Any = None
    annotations: dict[str, str]


class Unsavable(Exception):
    """Names a value that does not fit this version, with its path."""


SCALARS = frozenset({str, int, bool, type(None)})
LISTS: dict[str, Any] = {kind.__name__: kind for kind in (list, tuple, set, frozenset, deque)}
MAPPINGS: dict[str, Any] = {kind.__name__: kind for kind in (dict, defaultdict, Counter, OrderedDict, Body)}

_Conversions = tuple[Callable[[Any], Any], Callable[[Any, Any], Any]]
_TEXT: _Conversions = (str, lambda kind, form: kind(form))
_ISO: _Conversions = (lambda value: value.isoformat(), lambda kind, form: kind.fromisoformat(form))
_BASE64: _Conversions = (lambda value: base64.b64encode(value).decode(), lambda kind, form: kind(base64.b64decode(form, validate=True)))

LEAVES: dict[str, _Conversions] = {
    **dict.fromkeys(["builtins:float", "builtins:complex", "uuid:UUID", "decimal:Decimal", "fractions:Fraction"], _TEXT),
    **dict.fromkeys(["datetime:datetime", "datetime:date", "datetime:time"], _ISO),
    **dict.fromkeys(["builtins:bytes", "builtins:bytearray"], _BASE64),
    "datetime:timedelta": (lambda value: [value.days, value.seconds, value.microseconds], lambda kind, form: kind(*form)),
    "builtins:range": (lambda value: [value.start, value.stop, value.step], lambda kind, form: kind(*form)),
    "itertools:count": (repr, lambda kind, form: kind(*ast.literal_eval(f"[{form[6:-1]}]"))),
}
"""For each class without members, the conversions to JSON and back. Names save importing the modules."""

stand_ins: dict[type, str] = {}
"""The enums and named tuples that take the places of saved classes, with the names of those."""

to_text = json.JSONEncoder(separators=(",", ":"), allow_nan=False, check_circular=False).encode


def name_of(item: Any) -> str:
    """The name by which another instance finds a class or a function."""
    return f"{getattr(item, '__module__', '')}:{getattr(item, '__qualname__', '')}"


@cache
def find(name: str) -> Any:
    """The class or function with this name from `name_of`, or `None`. A class may have moved to another module of the plugin."""
    module, _, path = name.partition(":")
    found = reduce(lambda owner, part: getattr(owner, part, None), path.split("."), sys.modules.get(module))
    if found is not None:
        return found
    others = {it for own in sources.modules.values() for it in vars(own).values() if isinstance(it, type) and it.__qualname__ == path}
    return others.pop() if len(others) == 1 else None


@cache
def is_record(kind: Any) -> bool:
    """Whether all data of a class's instances is in their attributes. The objects of the standard library and the SDK are opaque."""

    def is_transparent(base: type) -> bool:
        package = base.__module__.partition(".")[0]
        if "__dataclass_fields__" in vars(base) or name_of(base) == "types:SimpleNamespace":
            return True
        is_interface = base is object or base.__module__ in ("abc", "typing", "collections.abc")
        return base is not kind if is_interface else package not in sys.stdlib_module_names and package != "glomers"

    return isinstance(kind, type) and all(map(is_transparent, kind.__mro__))


def is_named_tuple(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, tuple) and hasattr(kind, "_fields")


def is_frozen(kind: Any) -> bool:
    return issubclass(kind, tuple) or getattr(getattr(kind, "__dataclass_params__", None), "frozen", False)


@cache
def slots_of(kind: Any) -> tuple[str, ...]:
    members = (it for base in reversed(kind.__mro__) for it in vars(base).items())
    return tuple(name for name, member in members if type(member) is MemberDescriptorType and not name.endswith("__"))


def attributes_of(record: Any) -> dict[str, Any]:
    """A copy of a record's data. That includes attributes that are not declared, and fields that still have their class's value."""
    kind: Any = type(record)
    fields = dict(getattr(record, "__dict__", ()))
    for name in _declared_names(kind):
        if name not in fields and (value := getattr(record, name, MISSING)) is not MISSING:
            fields[name] = value
    fields.pop("__orig_class__", None)
    return fields


@cache
def _declared_names(kind: Any) -> tuple[str, ...]:
    return tuple(dict.fromkeys([*(it.name for it in (dataclasses.fields(kind) if dataclasses.is_dataclass(kind) else ())), *slots_of(kind)]))


def set_attributes(record: Any, fields: dict[str, Any]) -> None:
    for name, value in fields.items():
        object.__setattr__(record, name, value)


def blank_record(kind: Any) -> Any:
    """An instance for which no code of the plugin has run."""
    return next(base for base in kind.__mro__ if base is object or name_of(base) == "types:SimpleNamespace").__new__(kind)


def own_annotations(kind: Any) -> dict[str, Any]:
    """Those of a class without its bases. They are strings if one has a name that exists only for the type checker."""
    try:
        return dict(getattr(kind, "__annotations__", {}))
    except NameError:
        # Only from Python 3.14 on are annotations evaluated this late.
        library = importlib.import_module("annotationlib")
        return dict(library.get_annotations(kind, format=library.Format.STRING))


@cache
def annotations_of(kind: Any) -> tuple[tuple[str, str], ...]:
    """The name and the annotation of each field. An attribute that a constructor sets has `=` and its kind instead."""
    if is_named_tuple(kind):
        declaration = next(base for base in kind.__mro__ if "_fields" in vars(base))
        return tuple((name, str(own_annotations(declaration).get(name, ""))) for name in kind._fields)
    declared = {field.name: str(field.type) for field in dataclasses.fields(kind)} if dataclasses.is_dataclass(kind) else {}
    return (*declared.items(), *((name, f"={it.kind}") for name, it in template_of(kind).items() if name not in declared))


def initial_value(kind: Any, name: str, example: Any) -> Any:
    """The initial value of a field, or `MISSING`. `example` is the object at the same place in the initial state."""
    if type(example) is kind and hasattr(example, name):
        return getattr(example, name)
    if is_named_tuple(kind):
        return kind._field_defaults.get(name, MISSING)
    # `__post_init__` may only normalize the default.
    it = template_of(kind).get(name)
    if it and it.inputs != {"self", f".{name}"} and (value := constant_value(it._replace(code=it.code or it.fallback))) is not MISSING:
        return value
    field = getattr(kind, "__dataclass_fields__", {}).get(name)
    if field and callable(field.default_factory):
        return field.default_factory()
    return field.default if field and field.default is not dataclasses.MISSING else MISSING
