"""Restores a declared state from its JSON and its table of types (see `encoding`)."""

import base64
import json
from collections import defaultdict, deque
from collections.abc import Iterator
from itertools import chain, repeat
from typing import Any

from .coercion import build, coerce, default_of, factory_of, find, hints_of
from .encoding import LISTS, MAPPINGS, Runs, Type, Unbuilt, annotations_of


def _expanded(runs: Runs) -> Iterator[int]:
    return chain.from_iterable(repeat(number, count) if count else repeat(number) for number, count in runs or [(0, 0)])


class Decoder:
    """Without `builds_classes`, dataclasses stay dicts for `on_convert`, unless they are keys or elements of a set."""

    def __init__(self, table: list[Type], *, builds_classes: bool) -> None:
        self._table = table
        self._builds_classes = builds_classes
        self._for_keys: Decoder = self if builds_classes else Decoder(table, builds_classes=True)

    def decode(self, form: Any, number: int, example: Any, path: str) -> Any:
        """`example` is this version's initial value at that place, if it has one. It supplies a factory that has no name."""
        if number == 0:
            return form
        row = self._table[number]
        if row.kind in LISTS or row.kind == "namedtuple":
            return self._list(form, row, path)
        if row.kind in MAPPINGS:
            return self._mapping(form, row, example, path)
        if row.kind == "dataclass":
            kind = find(row.detail)
            fields = self.fields(form, row, kind, example, path)
            return build(kind, fields, path) if kind and self._builds_classes else fields
        if row.kind == "enum":
            value, kind = self.decode(form, next(_expanded(row.members)), None, path), find(row.detail)
            is_known = kind and (self._builds_classes or any(member.value == value for member in kind))
            return coerce(value, kind, None, path) if is_known else value
        if row.kind == "float":
            return float(form)
        return (bytes if row.kind == "bytes" else bytearray)(base64.b64decode(form))

    def fields(self, form: dict[str, Any], row: Type, kind: Any, example: Any, path: str) -> Unbuilt:
        """Restores the fields of a dataclass for `kind`. It converts those whose annotations have changed, and drops those that
        the class no longer has, so that the host refuses a rename."""
        fields = Unbuilt()
        fields.name = row.detail
        saved = {name: annotation for name, annotation in row.annotations}
        own = dict(annotations_of(kind)) if kind and self._builds_classes else saved
        for (name, member), number in zip(form.items(), _expanded(row.members)):
            is_changed = saved.get(name) != own.get(name)
            if is_changed and name not in own:
                continue
            inner = default_of(kind, name, example) if is_changed or self._table[number].kind in (*MAPPINGS, "dataclass") else None
            value = self.decode(member, number, inner, f"{path}.{name}")
            fields[name] = coerce(value, hints_of(kind)[name], inner, f"{path}.{name}") if is_changed else value
        return fields

    def _list(self, form: list[Any], row: Type, path: str) -> Any:
        if row.members:
            decoder, inner = self._for_keys if row.kind.endswith("set") else self, f"{path}[*]"
            form = [decoder.decode(member, number, None, inner) for member, number in zip(form, _expanded(row.members))]
        if row.kind == "namedtuple":
            kind = find(row.detail)
            return kind(*form) if kind and len(form) <= len(kind._fields) else tuple(form)
        return deque(form, row.detail) if row.kind == "deque" else LISTS[row.kind](form)

    def _mapping(self, form: dict[str, Any], row: Type, example: Any, path: str) -> Any:
        keys: Any = form.keys()
        values: Any = form.values()
        if row.keys:
            pairs = zip(keys, _expanded(row.keys))
            keys = [self._for_keys.decode(json.loads(key), number - 1, None, path) if number else key for key, number in pairs]
        # A conversion may move this value to a field that has the factory.
        has_factory = row.detail and (self._builds_classes or find(row.detail) or isinstance(example, defaultdict))
        factory = (find(row.detail) or factory_of(example, path)) if has_factory else None
        if row.members:
            examples, other = example if isinstance(example, dict) else {}, factory and factory()
            members = zip(keys, values, _expanded(row.members))
            values = [self.decode(value, number, examples.get(key, other), f"{path}[*]") for key, value, number in members]
        items = dict(zip(keys, values))
        return defaultdict(factory, items) if row.kind == "defaultdict" else MAPPINGS[row.kind](items)
