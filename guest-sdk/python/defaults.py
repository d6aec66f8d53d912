"""Gives the fields that a version adds their initial values, even if `on_load` replaces the whole state. A field that the predecessor
started with is not new: if the saved state lacks it, the predecessor has deleted it."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from .fields import MISSING, Field, value_at


class Saved(dict[str, Any]):
    """A saved dict in which `saved[name]` finds a new field. `get` and `in` do not, so `on_load` can derive its value instead."""

    def __init__(self, *members: Any) -> None:
        super().__init__(*members)
        self.defaults: dict[str, Callable[[], Any]] = {}

    def __missing__(self, name: str) -> Any:
        self[name] = self.defaults[name]()
        return self[name]


class Defaults:
    """The new fields. A nested dict in which the predecessor had no fields is a collection, and gets no entries."""

    def __init__(self, inherited: list[Field], own: list[Field], initial: Any) -> None:
        known = {tuple(field) for field in inherited}
        records = {(), *(field[:-1] for field in known)}
        added = [field for field in own if tuple(field) not in known and tuple(field[:-1]) in records]
        self.values: list[tuple[Field, Any]] = [
            (field, value) for field in added if (value := value_at(initial, field)) is not MISSING
        ]

    @contextmanager
    def offered_in(self, state: Any, as_saved: Callable[[Field, Any], Any]) -> Iterator[Any]:
        """Yields the argument of `on_load`. `as_saved` returns the JSON form of each default that it reads."""
        root = {"state": state}
        parents: list[Saved] = []
        for field, value in self.values:
            *above, parent, name = ["state", *field]
            holder = value_at(root, above)
            if type(value_at(holder, [parent])) is dict:
                holder[parent] = Saved(holder[parent])
                parents.append(holder[parent])
            if isinstance(value_at(holder, [parent]), Saved):
                holder[parent].defaults[name] = partial(as_saved, field, value)
        yield root["state"]
        # The plugin may keep these dicts as its state.
        for saved in parents:
            saved.defaults.clear()

    def fill(self, loaded: Any) -> None:
        """Sets the fields that are still missing after `on_load`. This reaches the dicts that `on_save` does not copy."""
        for field, value in self.values:
            parent = value_at(loaded, field[:-1])
            if isinstance(parent, dict):
                parent.setdefault(field[-1], value)


def expects_missing_keys(load: Callable[[Any], None]) -> bool:
    """Whether a function catches the error of a missing key, which a default would hide from it."""
    names = getattr(getattr(load, "__code__", None), "co_names", ())
    return not {"KeyError", "LookupError"}.isdisjoint(names)
