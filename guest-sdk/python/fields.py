"""Finds a renamed field whose old name `on_load` has copied into the state, as `state.update(saved)` does. The host cannot
notice that, because the old field is saved again. Each version therefore lists the fields that it starts with."""

from typing import Any

Field = list[str]
"""The keys that lead to a member of the state."""

_MAX_MEMBERS: int = 32
"""A dict with more members is a collection, and its keys are data."""

_MAX_DEPTH: int = 3
"""This also ends the walk through a cycle."""

_MAX_INIT_FIELDS: int = 256
"""If `on_init` leaves more fields, it has loaded data, for example from the disk."""

MISSING: object = object()


def fields_of(value: Any, parent: Field) -> list[Field]:
    """The fields of a state, and of the dicts in it."""
    if not isinstance(value, dict) or len(parent) == _MAX_DEPTH or (parent and len(value) > _MAX_MEMBERS):
        return []
    fields: list[Field] = []
    for name, member in value.items():
        if isinstance(name, str):
            fields += [[*parent, name], *fields_of(member, [*parent, name])]
    return fields


def added_by_init(state: Any, declared: list[Field]) -> list[Field] | None:
    """The fields that `on_init` has added to the declared ones, or `None` if they cannot be listed."""
    if not isinstance(state, dict) or len(state) > _MAX_INIT_FIELDS:
        return None
    known = {tuple(field) for field in declared}
    added = [field for field in fields_of(state, []) if tuple(field) not in known]
    return None if len(added) > _MAX_INIT_FIELDS else added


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
        self._defaults: list[tuple[Field, str]] = [(field, repr(value_at(initial, field))) for field in added]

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
                    f"{_name(stray)} is no longer a field, and the new {_name(field)} was not loaded: "
                    "keep the old field, or increase the version and add on_convert"
                )
        return None


def value_at(state: Any, field: Field) -> Any:
    """The value of a field, or `MISSING`."""
    for name in field:
        state = state.get(name, MISSING) if isinstance(state, dict) else MISSING
    return state


def _name(field: Field) -> str:
    return "state" + "".join(f"[{name!r}]" for name in field)
