"""Walks the objects of a loaded state, and puts others in their places."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from operator import is_
from types import FunctionType, MethodType
from typing import Any

from .kinds import SCALARS, attributes_of, is_record, set_attributes


def refill(target: Any, source: Any) -> None:
    """Replaces the contents of a container or a record."""
    kind: Any = type(target)
    if is_record(kind):
        fields = attributes_of(source)
        getattr(target, "__dict__", {}).clear()
        set_attributes(target, fields)
    else:
        target.clear()
        (target.update if isinstance(target, (set, dict)) else target.extend)(source)


def walk(root: Any, replacements: dict[int, Any]) -> Iterator[tuple[Any, str]]:
    """Yields each object once, with its path. On the way, it replaces the objects whose IDs are given."""
    queue, seen = [(root, "state")], {id(root)}

    def replaced(value: Any, path: str) -> Any:
        if type(value) in SCALARS:
            return value
        while replacements.get(id(value), value) is not value:
            value = replacements[id(value)]
        if isinstance(value, (tuple, frozenset)):
            members = [replaced(it, f"{path}[*]") for it in value]
            base: Any = tuple if isinstance(value, tuple) else frozenset
            return value if all(map(is_, members, value)) else base.__new__(type(value), members)
        if type(value) is MethodType:
            return MethodType(value.__func__, replaced(value.__self__, path))
        if id(value) not in seen:
            seen.add(id(value))
            queue.append((value, path[:200]))
        return value

    for value, path in queue:
        yield value, path
        _replace_members(value, path, replaced)


def _replace_members(value: Any, path: str, replaced: Callable[[Any, str], Any]) -> None:
    kind: Any = type(value)
    if isinstance(value, dict):
        replaced(getattr(value, "default_factory", None), path)
        keys = [replaced(key, path) for key in value]
        members = [replaced(it, f"{path}[{key!r:.40}]" if type(key) in SCALARS else f"{path}[*]") for key, it in value.items()]
        if not all(map(is_, [*keys, *members], [*value, *value.values()])):
            refill(value, dict(zip(keys, members)))
    elif isinstance(value, (list, set, deque)):
        members = [replaced(it, f"{path}[*]") for it in value]
        if not all(map(is_, members, value)):
            refill(value, members)
    elif kind is FunctionType:
        for cell in value.__closure__ or ():
            with suppress(ValueError):
                cell.cell_contents = replaced(cell.cell_contents, path)
    elif is_record(kind):
        fields = attributes_of(value)
        set_attributes(value, {name: new for name, old in fields.items() if (new := replaced(old, f"{path}.{name}")) is not old})
