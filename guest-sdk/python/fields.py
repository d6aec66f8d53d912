"""Finds a renamed field whose old name `on_load` has copied into the state, as `state.update(saved)` does. The host cannot
notice that, because the old field is saved again. Each version therefore lists the fields that it starts with."""

from collections import deque
from functools import partial
from itertools import islice
from typing import Any

from .state.kinds import SCALARS, attributes_of, is_frozen, is_record
from .state.sources import MISSING

Field = list[Any]
"""The keys or attributes that lead to a member of the state. `None` stands for all members of a collection, and a function finds one."""

_ARRAYS: tuple[Any, ...] = (list, tuple, deque)

_MAX_MEMBERS: int = 32
"""A dict with more members is a collection, and its keys are data."""

_TOP_LEVELS: int = 3
"""Below these levels, a shared object is listed once. That also ends the walk through a cycle."""

_MAX_DEPTH: int = 32
"""A deeper object is part of a linked structure."""

_MAX_INIT_FIELDS: int = 256
"""If `on_init` leaves more fields, it has loaded data, for example from the disk."""


def _named_members(value: Any) -> dict[Any, Any] | None:
    kind: Any = type(value)
    return value if isinstance(value, dict) else attributes_of(value) if is_record(kind) else None


def is_near_root(field: Field) -> bool:
    """Whether every release of the SDK lists this field."""
    return len(field) <= _TOP_LEVELS and None not in field


def fields_of(state: Any) -> list[Field]:
    """The fields of a state, and of the objects in it. In a collection, only those count that its first records have in common."""
    seen: set[int] = set()

    def below(values: list[Any], parent: Field) -> list[Field]:
        values = [it for it in values if len(parent) < _TOP_LEVELS or id(it) not in seen]
        seen.update(map(id, values if len(parent) >= _TOP_LEVELS else ()))
        objects: list[Any] = [found for it in values if (found := it if isinstance(it, _ARRAYS) else _named_members(it)) is not None]
        if not objects or len(parent) == _MAX_DEPTH:
            return []
        if not parent or all(isinstance(it, dict) and len(it) <= _MAX_MEMBERS and str in map(type, it) for it in objects):
            names = [name for name in objects[0] if isinstance(name, str) and all(name in it for it in objects)]
            return [field for name in names for field in [[*parent, name], *below([it[name] for it in objects], [*parent, name])]]
        members = (member for it in objects for member in (it.values() if isinstance(it, dict) else it))
        return below(list(islice(members, _MAX_MEMBERS)), [*parent, None])

    return [] if _named_members(state) is None else below([state], [])


def _is_step(key: Any) -> bool:
    return key is not None and not callable(key)


def steps_of(container: Any) -> list[Any]:
    """A step to each member of an initial container. It also finds the corresponding member of a saved one."""
    if not isinstance(container, _ARRAYS):
        return [key for key in _named_members(container) or () if _is_step(key)]
    orders = {id(container): (container, list(container))}

    def element(index: int, other: Any) -> Any:
        if id(other) not in orders:
            orders[id(other)] = other, in_order_of(list(container), list(other)) if isinstance(other, _ARRAYS) else []
        order = orders[id(other)][1]
        return order[index] if index < len(order) else MISSING

    return [partial(element, index) for index in range(len(container))]


def in_order_of(records: list[Any], others: list[Any]) -> list[Any]:
    """The plugin may have sorted or rotated a list. If a field identifies its records, this gives `others` the same order."""
    for name in (_named_members(records[0]) or ()) if min(len(records), len(others)) > 1 else ():
        keys, other_keys = ([member_at(it, name) for it in side] for side in (records, others))
        if SCALARS.issuperset(map(type, keys + other_keys)):
            by_key = dict(zip(other_keys, others))
            if len(set(keys)) == len(keys) and len(by_key) == len(others) and len(by_key.keys() & keys) == min(len(keys), len(others)):
                return [by_key.get(key, MISSING) for key in keys]
    return others


def places_of(state: Any, field: Field) -> list[tuple[Field, Any]]:
    """The members of a state that a field stands for, with the steps to them."""
    places: list[tuple[Field, Any]] = [([], state)]
    for name in field:
        below = (([*steps, step], member_at(it, step)) for steps, it in places for step in (steps_of(it) if name is None else [name]))
        places = [place for place in below if place[1] is not MISSING]
    return places


def member_at(container: Any, step: Any) -> Any:
    return step(container) if callable(step) else (_named_members(container) or {}).get(step, MISSING)


def set_default(holder: Any, name: str, value: Any) -> None:
    """Sets a key or an attribute that is missing."""
    kind: Any = type(holder)
    if isinstance(holder, dict):
        holder.setdefault(name, value)
    elif is_record(kind) and not is_frozen(kind) and not hasattr(holder, name):
        getattr(holder, "__dict__", {})[name] = value


def added_by_init(state: Any, declared: list[Field]) -> list[Field] | None:
    """The fields that `on_init` has added to the declared ones, or `None` if they cannot be listed."""
    if (members := _named_members(state)) is None or len(members) > _MAX_INIT_FIELDS:
        return None
    known = {tuple(field) for field in declared}
    added = [field for field in fields_of(state) if tuple(field) not in known]
    # A level is listed whole or not at all, because a field that is left out would look new.
    first_unlisted = sorted(map(len, added))[_MAX_INIT_FIELDS] if len(added) > _MAX_INIT_FIELDS else _MAX_DEPTH + 1
    return [field for field in added if len(field) < first_unlisted]


def without_data(init_fields: list[Field], added: list[Field], initial: Any) -> list[Field]:
    """The fields of the predecessor's `on_init` that the rename check may use. Its state then could already hold data, so a field
    that this version lacks counts only beside a new one, and only if its name has no digit, as IDs do."""
    parents = [field[:-1] for field in added]
    return [
        field
        for field in init_fields
        if value_at(initial, field) is not MISSING or (field[:-1] in parents and not any(map(str.isdigit, field[-1])))
    ]


class RenameCheck:
    """Compares the fields that the predecessor started with to this version's state before `on_load`."""

    def __init__(self, inherited: list[Field], own: list[Field], initial: Any) -> None:
        self._removed: list[Field] = [field for field in inherited if value_at(initial, field) is MISSING]
        added = [field for field in own if field not in inherited] if self._removed else []
        self._defaults: list[tuple[Field, str]] = [(steps, repr(value)) for field in added for steps, value in places_of(initial, field)]

    def is_needed(self) -> bool:
        """Whether one field was removed and another added."""
        return bool(self._defaults)

    def first_rename(self, loaded: Any) -> str | None:
        """Describes the first renamed field in the state after `on_load`."""
        stray = next((field for field in self._removed if value_at(loaded, field) is not MISSING), None)
        if stray is None:
            return None
        for field, default in self._defaults:
            value = value_at(loaded, field)
            if value is MISSING or repr(value) == default:
                return (
                    f"{path_of(stray)} is no longer a field, and the new {path_of(field)} was not loaded: "
                    "keep the old field, or increase the version and add on_convert"
                )
        return None


def value_at(state: Any, field: Field) -> Any:
    """The value of a field, or `MISSING`. For a field of a collection, it is the first value."""
    if not field or state is MISSING:
        return state
    name, *rest = field
    if name is not None:
        return value_at(member_at(state, name), rest)
    members = state if isinstance(state, _ARRAYS) else (it for key, it in (_named_members(state) or {}).items() if _is_step(key))
    return next((value for it in members if (value := value_at(it, rest)) is not MISSING), MISSING)


def path_of(field: Field) -> str:
    return "state" + "".join("[*]" if name is None or callable(name) else f"[{name!r}]" for name in field)
