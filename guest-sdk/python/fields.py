"""Finds a renamed field whose old name `on_load` has copied into the state, as `state.update(saved)` does. The host cannot
notice that, because the old field is saved again. Each version therefore lists the fields that it starts with."""

from typing import Any

Field = list[str]
"""The keys that lead to a member of the state."""

_MAX_MEMBERS: int = 32
"""A dict with more members is a collection, and its keys are data."""

_MAX_DEPTH: int = 3
"""This also ends the walk through a cycle."""

_MISSING: object = object()


def fields_of(value: Any, parent: Field) -> list[Field]:
    """The fields of a state, and of the dicts in it."""
    if not isinstance(value, dict) or len(parent) == _MAX_DEPTH or (parent and len(value) > _MAX_MEMBERS):
        return []
    fields: list[Field] = []
    for name, member in value.items():
        if isinstance(name, str):
            fields += [[*parent, name], *fields_of(member, [*parent, name])]
    return fields


class RenameCheck:
    """Compares the fields that the predecessor started with to this version's state before `on_load`."""

    def __init__(self, inherited: list[Field], initial: Any) -> None:
        self._removed: list[Field] = [field for field in inherited if _value_at(initial, field) is _MISSING]
        added = [field for field in fields_of(initial, []) if field not in inherited] if self._removed else []
        self._defaults: list[tuple[Field, str]] = [(field, repr(_value_at(initial, field))) for field in added]

    def is_needed(self) -> bool:
        """Whether one field was removed and another added."""
        return bool(self._defaults)

    def first_rename(self, loaded: Any) -> str | None:
        """Describes the first renamed field in the state after `on_load`."""
        stray = next((field for field in self._removed if _value_at(loaded, field) is not _MISSING), None)
        if stray is None:
            return None
        for field, default in self._defaults:
            value = _value_at(loaded, field)
            if value is _MISSING or repr(value) == default:
                return (
                    f"{_name(stray)} is no longer a field, and the new {_name(field)} was not loaded: "
                    "keep the old field, or increase the version and add on_convert"
                )
        return None


def _value_at(state: Any, field: Field) -> Any:
    for name in field:
        state = state.get(name, _MISSING) if isinstance(state, dict) else _MISSING
    return state


def _name(field: Field) -> str:
    return "state" + "".join(f"[{name!r}]" for name in field)
