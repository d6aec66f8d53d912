"""Verifies that a swap preserves the types in a state which JSON replaces: sets, tuples, keys that are not strings, subclasses.

`on_load` gets plain JSON values, and the plugin converts them back. To check that it did, the predecessor notes where its state
has such types, and the successor looks at the same places in its own state after `on_load`.

The notes follow the JSON text as lines of spaces and tabs, so every other SDK and release reads the state as before.
"""

import gc
import json
from collections import Counter
from collections.abc import Collection, Iterator
from typing import Any, NamedTuple

from .body import Body
from .defaults import Saved
from .fields import Field
from .unsavable import merging_keys

Step = str | None
"""The name of a member, or `None` for all members or elements."""

_ARRAYS: tuple[type[Collection[Any]], ...] = (list, tuple, set, frozenset)
_SCALARS: frozenset[type] = frozenset({str, int, float, bool, type(None)})
_PLAIN: frozenset[type] = _SCALARS | {list, dict, Body, Saved}

_MAX_FIELDS: int = 32
"""A dict with more keys is a collection: its members share one path."""

_LANGUAGE: str = "python"
_TO_BLANKS: dict[int, int] = str.maketrans("01", " \t")
_TO_BITS: bytes = bytes.maketrans(b" \t", b"01")


class Note(NamedTuple):
    """A number of values at one path that JSON turns into another type."""

    path: list[Step]
    kind: str
    """The name of their type, or `keys` for dict keys that are not strings."""
    becomes: str
    """The name of the type that `on_load` gets."""
    number: int


def notes_on(values: list[Any], path: list[Step]) -> Iterator[Note]:
    """The notes on all values at a path, and below them. Raises `ValueError` if two keys would merge."""
    kinds = Counter(map(type, values))
    if kinds.keys() <= _SCALARS:
        return
    for kind, number in kinds.items():
        if kind not in _PLAIN:
            yield Note(path, kind.__name__, _decoded(kind), number)
    dicts = [value for value in values if isinstance(value, dict)]
    if number := _count_special_keys(dicts):
        if problem := next(filter(None, map(merging_keys, dicts)), None):
            raise ValueError(f"{_name(path)} {problem}")
        yield Note(path, "keys", "str", number)
    names = dict.fromkeys(key for members in dicts for key in members)
    has_arrays = any(issubclass(kind, _ARRAYS) for kind in kinds)
    is_collection = has_arrays or number > 0 or len(names) > _MAX_FIELDS
    steps: list[Step] = [None] if is_collection else list(names)
    for step in steps:
        yield from notes_on(_children(values, step), [*path, step])


def attach(notes: list[Note], fields: list[Field], init_fields: list[Field] | None) -> str:
    """The whitespace that carries notes, and the fields that this version starts with, behind a JSON text. The fields that
    `on_init` adds have a line of their own, because released SDKs require exactly three items in the last line."""
    last = line_of([_LANGUAGE, notes, fields])
    if init_fields is not None:
        return line_of(init_fields) + last
    return last if notes or fields else ""


def attached_to(saved: bytes) -> tuple[list[Note], list[Field], list[Field] | None]:
    """What `attach` has put behind a saved state. Another SDK's notes, and ordinary whitespace, count as none."""
    try:
        *first, (language, notes, fields) = lines_of(saved)
        if language == _LANGUAGE:
            return [Note(*note) for note in notes], fields, first[0] if first else None
    except (ValueError, TypeError):
        pass
    return [], [], None


def lines_of(saved: bytes) -> list[Any]:
    """The values of the lines from `line_of` behind a saved state. Ordinary whitespace counts as none."""
    try:
        return list(map(_value_of, saved[len(saved.rstrip()) :].split(b"\n")[1:]))
    except (ValueError, OverflowError):
        return []


def line_of(value: Any) -> str:
    """A line of whitespace that carries a value."""
    data = json.dumps(value, separators=(",", ":")).encode()
    return "\n" + f"{int.from_bytes(data):0{8 * len(data)}b}".translate(_TO_BLANKS)


def _value_of(line: bytes) -> Any:
    return json.loads(int(line.translate(_TO_BITS), 2).to_bytes(len(line) // 8))


def restore_tuples(state: Any, notes: list[Note]) -> bool:
    """Turns lists back into tuples where all were tuples. This reaches those that the plugin keeps inside a list or a dict.
    Returns whether it changed anything."""
    is_changed = False
    # Inner tuples come first, while their parents can still be changed.
    for note in reversed(notes):
        if note.kind != "tuple" or not note.path:
            continue
        if sum(isinstance(value, _ARRAYS) for value in _select(state, note.path)) != note.number:
            continue
        step = note.path[-1]
        for parent in _select(state, note.path[:-1]):
            members = parent.items() if isinstance(parent, dict) else enumerate(parent if isinstance(parent, list) else ())
            for key, value in members:
                if type(value) is list and step in (None, key):
                    parent[key] = tuple(value)
                    is_changed = True
    return is_changed


def is_lost(state: Any, note: Note) -> bool:
    """Whether a loaded state has a noted type only in its JSON form."""
    values = _select(state, note.path)
    if note.kind == "keys":
        dicts = [value for value in values if isinstance(value, dict)]
        return _count_special_keys(dicts) < note.number and any(type(key) is str for members in dicts for key in members)
    kinds = Counter(map(type, values))
    kept = sum(number for kind, number in kinds.items() if kind not in _PLAIN)
    return kept < note.number and any(kind in _PLAIN and (dict if kind is Saved else kind).__name__ == note.becomes for kind in kinds)


def is_converted(state: Any, earlier: Any, note: Note) -> bool:
    """Whether `on_load` has rebuilt the noted collections, and `on_save` converts them, as in `sorted(values)`. Each call of
    `on_save` then creates a new value, and a live object of the noted type has the same contents."""
    stored = set(map(id, _select(earlier, note.path)))
    created = [value for value in _select(state, note.path) if isinstance(value, (list, dict)) and id(value) not in stored]
    # An empty collection would match any unrelated empty one.
    if len(created) < note.number or not any(created):
        return False
    sizes = set(map(len, created))
    live = (value for value in gc.get_objects() if type(value).__name__ == note.kind)
    sources = {_contents(value) for value in live if isinstance(value, Collection) and len(value) in sizes} - {None}
    return sum(_contents(value) in sources for value in created) >= note.number


def describe_loss(note: Note) -> str:
    """Says what has become of the noted values, and how to keep them."""
    if note.kind == "keys":
        return (
            f"{_name(note.path)} had keys that are not strings, and JSON has made them strings: "
            "convert them back in on_load, as in {int(key): value for key, value in saved.items()}"
        )
    return f"{_name(note.path)} has changed from {note.kind} to {note.becomes}: convert it back in on_load"


def _contents(collection: Collection[Any]) -> frozenset[str] | None:
    """The JSON of its elements or keys, if JSON can hold them."""
    try:
        return frozenset(map(json.dumps, collection))
    except (TypeError, ValueError):
        return None


def _decoded(kind: type) -> str:
    return next((base.__name__ for base in (dict, str, int, float) if issubclass(kind, base)), "list")


def _count_special_keys(dicts: list[dict[Any, Any]]) -> int:
    return sum(type(key) is not str for members in dicts for key in members)


def _children(values: list[Any], step: Step) -> list[Any]:
    if step is not None:
        return [value[step] for value in values if isinstance(value, dict) and step in value]
    children: list[Any] = []
    for value in values:
        if isinstance(value, dict):
            children.extend(value.values())
        elif isinstance(value, _ARRAYS):
            children.extend(value)
    return children


def _select(state: Any, path: list[Step]) -> list[Any]:
    values = [state]
    for step in path:
        values = _children(values, step)
    return values


def _name(path: list[Step]) -> str:
    return "state" + "".join("[*]" if step is None else f"[{step!r}]" for step in path)
