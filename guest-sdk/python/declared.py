"""The state that `node.state` declares. A swap refills the declared containers, so a variable that refers to one stays valid."""

import dataclasses
import json
from collections import Counter, deque
from collections.abc import Iterator
from typing import Any

from . import fidelity
from .coercion import coerce_fields
from .decoding import Decoder
from .encoding import Encoder, Type, Unsavable, to_text
from .migration import Migration, Refused

_TAG = "python-types"


def _is_record(value: Any) -> bool:
    return dataclasses.is_dataclass(type(value))


def _containers(owner: Any, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], Any]]:
    """The containers and dataclasses in the fields of a dataclass, innermost first."""
    for field in dataclasses.fields(owner):
        value: Any = getattr(owner, field.name, None)
        if _is_record(value) and not value.__dataclass_params__.frozen:
            yield from _containers(value, (*path, field.name))
            yield (*path, field.name), value
        elif isinstance(value, (list, set, dict, deque, bytearray)):
            yield (*path, field.name), value


def _at(value: Any, path: tuple[str, ...]) -> Any:
    for name in path:
        value = getattr(value, name, None)
    return value


def _refill(target: Any, source: Any) -> None:
    if _is_record(target):
        for name in getattr(source, "__dict__", None) or [field.name for field in dataclasses.fields(source)]:
            object.__setattr__(target, name, getattr(source, name))
    else:
        target.clear()
        (target.update if isinstance(target, (set, dict)) else target.extend)(source)


class DeclaredState(Migration):
    """Takes the place of `on_save` and `on_load`."""

    def __init__(self, root: Any, version: int, convert: Any) -> None:
        if not _is_record(root):
            raise TypeError(f"node.state needs a dataclass, as in `node.state(State())`, not {root!r}")
        for name, value in vars(type(root)).items():
            if isinstance(value, (list, set, dict, deque)) and not name.startswith("_") and name not in root.__dataclass_fields__:
                example = f"{name}: {type(value).__name__} = field(default_factory={type(value).__name__})"
                raise TypeError(f"{type(root).__name__}.{name} has no annotation, so it is not part of the state; write `{example}`")
        super().__init__(version, save=lambda: root, convert=convert)
        self.root = root
        declared = dict(_containers(root, ()))
        uses = Counter(map(id, declared.values()))
        self._declared = {path: value for path, value in declared.items() if uses[id(value)] == 1}

    def picture(self) -> str:
        """The state for reports."""
        return to_text(Encoder().encode(self.root)[0])

    def saved(self, *, with_init_fields: bool) -> bytes:
        encoder = Encoder()
        try:
            form, number = encoder.encode(self.root)
        except Unsavable as error:
            raise Refused(str(error)) from None
        if encoder.problems:
            raise Refused(f"{', '.join(encoder.problems.values())}; keep such a value outside the state, or make its class a dataclass")
        return (to_text(form) + fidelity.line_of([_TAG, number, list(encoder.table), self._replaced()])).encode()

    def _replaced(self) -> list[tuple[str, ...]]:
        """The fields that no longer hold their declared containers."""
        return [path for path, value in self._declared.items() if _at(self.root, path) is not value]

    def prepare(self) -> Any:
        return self.root

    def take_over(self, saved: bytes, version: int, initial: Any, *, with_defaults: bool) -> None:
        tag, *types = fidelity.last_line_of(saved) or [None]
        number, table, replaced = types if tag == _TAG else (0, [], [])
        replaced = [*map(tuple, replaced), *self._replaced()]
        try:
            fields = self._fields(json.loads(saved), number, [Type(*row) for row in table], version)
        except Unsavable as error:
            raise Refused(str(error)) from None
        for name, value in fields.items():
            object.__setattr__(self.root, name, value)
        for path, container in self._declared.items():
            value = _at(self.root, path)
            if value is not container and type(value) is type(container) and path not in replaced:
                _refill(container, value)
                object.__setattr__(_at(self.root, path[:-1]), path[-1], container)
        # An annotation such as `dict` does not say what `on_load` used to rebuild.
        notes = fidelity.attached_to(saved)[0] if version == self.version else []
        if lost := [fidelity.describe_loss(note) for note in notes if fidelity.is_lost(fields, note)]:
            self.loss = f"{'; '.join(lost)}. With node.state, annotate the field with its full type instead"

    def _fields(self, form: Any, number: int, table: list[Type], version: int) -> dict[str, Any]:
        kind = type(self.root)
        if table:
            form = Decoder(table, builds_classes=version == self.version).fields(form, table[number], kind, self.root, "state")
            if version == self.version:
                return form
        state, names = self._current(form, version), [field.name for field in dataclasses.fields(kind)]
        if isinstance(state, kind):
            state = {name: getattr(state, name) for name in names}
        elif not isinstance(state, dict):
            # A state with one field can take over from a plugin that saved only that value.
            if len(names) != 1:
                raise Refused("the saved state is not a dict; increase the version, and add on_convert")
            state = {names[0]: state}
        return coerce_fields(state, kind, self.root, "state")
