"""Gives the fields that a version adds their initial values, even if `on_load` replaces the whole state. A field that the predecessor
started with is not new: if the saved state lacks it, the predecessor has deleted it."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

from . import fields
from .fields import Field, RenameCheck, value_at

FieldLists = tuple[list[Field], list[Field] | None]
"""A version's fields at its start, and those that its `on_init` adds."""


class Saved(dict[str, Any]):
    """A saved dict in which `saved[name]` finds a new field. `get` and `in` do not, so `on_load` can derive its value instead."""

    def __init__(self, *members: Any) -> None:
        super().__init__(*members)
        self.defaults: dict[str, Callable[[], Any]] = {}

    def __missing__(self, name: str) -> Any:
        self[name] = self.defaults[name]()
        return self[name]


class Defaults:
    """The new fields, with their initial values."""

    def __init__(self, added: list[Field], initial: Any) -> None:
        self.values: list[tuple[Field, Any]] = [place for field in added for place in fields.places_of(initial, field)]

    @contextmanager
    def offered_in(self, state: Any, as_saved: Callable[[Field, Any], Any]) -> Iterator[Any]:
        """Yields the argument of `on_load`. `as_saved` returns the JSON form of each default that it reads."""
        root = {"state": state}
        parents: list[Saved] = []
        for field, value in self.values:
            if not all(isinstance(step, str) for step in field):
                continue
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
            fields.set_default(value_at(loaded, field[:-1]), field[-1], value)


def compare_fields(inherited: FieldLists, own: FieldLists, initial: Any, declared: list[Field]) -> tuple[Defaults, RenameCheck]:
    """Compares the fields of two versions, for both forms of state. Call it before the state is loaded. A nested dict in which the
    predecessor had no fields is a collection, and gets no entries but those in `declared`."""
    (old, old_init), (current, current_init) = inherited, own
    known = {tuple(field) for field in old + (old_init or [])}
    records = {(), *(field[:-1] for field in known)} if old or old_init is not None else set()
    # What `on_init` adds can be compared only if both versions have listed it.
    if old_init is None or current_init is None:
        old_init = current_init = []
    unknown = [field for field in current + current_init if tuple(field) not in known]
    added = [field for field in unknown if tuple(field[:-1]) in records or (field in declared and tuple(field[:-1]) in known)]
    uncertain = [field for field in old if not fields.is_near_root(field)] + old_init
    renamable = [*filter(fields.is_near_root, old), *fields.without_data(uncertain, added, initial)]
    return Defaults(added, initial), RenameCheck(renamable, [*filter(fields.is_near_root, current + current_init), *added], initial)


def expects_missing_keys(load: Callable[[Any], None]) -> bool:
    """Whether a function catches the error of a missing key, which a default would hide from it."""
    names = getattr(getattr(load, "__code__", None), "co_names", ())
    return not {"KeyError", "LookupError"}.isdisjoint(names)
