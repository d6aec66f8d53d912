"""Swapping the plugin while its node runs: the state goes from one version, or one algorithm, to the next, as JSON."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from . import fidelity, unsavable
from .body import decode, plain
from .defaults import Defaults, compare_fields, expects_missing_keys
from .fields import Field, added_by_init, fields_of

Save = Callable[[], Any]
Load = Callable[[Any], None]
Convert = Callable[[Any, int], Any]

_encode = json.JSONEncoder(separators=(",", ":"), allow_nan=False, default=plain).encode


class Refused(Exception):
    """The plugin cannot hand its state over, or cannot take this one."""


@dataclass(slots=True)
class Migration:
    """What a plugin says of its state."""

    version: int = 0
    save: Save | None = None
    load: Load | None = None
    convert: Convert | None = None
    fields: list[Field] = field(default_factory=list)
    init_fields: list[Field] | None = None
    """The fields that `on_init` has added, if they are known."""
    initial_notes: list[fidelity.Note] = field(default_factory=list)
    loss: str = ""
    """Describes the lost types and the renamed field that `take_over` has found."""

    def saved(self, *, with_init_fields: bool) -> bytes:
        """The state as it is handed over."""
        if self.save is None:
            raise Refused("the plugin has no node.on_save or node.state")
        state = self.save()
        if state is None:
            raise Refused(f"{self.save.__name__} returned None")
        try:
            text = _encode(state)
        except (TypeError, ValueError) as error:
            found = unsavable.describe(state) or error
            advice = f"convert it in {self.save.__name__}, and back in on_load"
            raise Refused(f"the state cannot be written as JSON: {found}; {advice}") from error
        try:
            notes = list(fidelity.notes_on([state], []))
        except ValueError as error:
            raise Refused(unsavable.describe(state)) from error
        return (text + fidelity.attach(notes, self.fields, self.init_fields if with_init_fields else None)).encode()

    def prepare(self) -> Any:
        """Records a successor's fields and types before `on_init`, and returns its state."""
        if self.load is None:
            raise Refused("it has no node.on_load or node.state")
        initial = self.record_fields()
        self.initial_notes = self._initial_notes(initial)
        return initial

    def take_over(self, saved: bytes, version: int, initial: Any, *, with_defaults: bool) -> None:
        """Loads the state of a predecessor. With defaults, new fields keep their values from `initial`."""
        notes, declared, init_fields = fidelity.attached_to(saved)
        defaults, renames = compare_fields((declared, init_fields), (self.fields, self.init_fields), initial, [])
        # A conversion may move and retype anything, so the predecessor's notes apply only to the same version.
        is_same_version = version == self.version
        self._load(self._current(decode(saved.decode()), version), defaults if with_defaults else Defaults([], initial))
        losses = [fidelity.describe_loss(note) for note in self._lost_notes(notes if is_same_version else [], self.initial_notes)]
        if self.save is not None and is_same_version and renames.is_needed() and (rename := renames.first_rename(self.save())):
            losses.append(rename)
        self.loss = "; ".join(dict.fromkeys(losses))

    def _load(self, state: Any, defaults: Defaults) -> None:
        if expects_missing_keys(self.load):
            self.load(state)
        else:
            with defaults.offered_in(state, self._as_saved) as offered:
                self.load(offered)
        if defaults.values:
            defaults.fill(self.save())

    def _as_saved(self, path: Field, value: Any) -> Any:
        """The JSON form of a default. `on_load` must convert it back like a saved value."""
        self.initial_notes += [note for note in fidelity.notes_on([value], [*path]) if note.kind != "tuple"]
        return decode(_encode(value))

    def initial_state(self) -> Any:
        """The state before `on_load`, or `None` if it cannot be saved yet."""
        try:
            return None if self.save is None else self.save()
        except Exception:
            # The function may rely on what `on_load` or a handler creates.
            return None

    def record_fields(self) -> Any:
        """Lists the fields that this version starts with, and returns its state."""
        state = self.initial_state()
        self.fields = fields_of(state)
        return state

    def record_init_fields(self, state: Any) -> None:
        """Lists the further fields of the state after `on_init`."""
        self.init_fields = added_by_init(state, self.fields)

    @staticmethod
    def _initial_notes(state: Any) -> list[fidelity.Note]:
        """The types that this version starts with. They also cover a predecessor that attaches no notes."""
        try:
            # An empty tuple is a common placeholder for a list.
            return [note for note in fidelity.notes_on([state], []) if note.kind != "tuple"]
        except (ValueError, RecursionError):
            # The host's next `save` reports the problem.
            return []

    def _lost_notes(self, inherited: list[fidelity.Note], initial: list[fidelity.Note]) -> list[fidelity.Note]:
        """The notes whose values `on_load` has left in their JSON form."""
        if self.save is None or not (inherited or initial):
            return []
        state = self.save()
        if any(fidelity.is_lost(state, note) for note in inherited) and fidelity.restore_tuples(state, inherited):
            # Some of the changed containers may have been copies.
            state = self.save()
        lost = [note for note in inherited + initial if fidelity.is_lost(state, note)]
        return [note for note in lost if note in initial or not fidelity.is_converted(self.save(), state, note)]

    def _current(self, state: Any, version: int) -> Any:
        """A state in the form of today."""
        if version == self.version:
            return state
        converted = None if self.convert is None else self.convert(state, version)
        if converted is not None:
            return converted
        if version > self.version:
            raise Refused(f"its state has version {version}; this plugin knows versions up to {self.version}")
        raise Refused(f"its state has version {version}, which this plugin does not know")
