"""Swapping the plugin while its node runs: the state goes from one version, or one algorithm, to the next, as JSON."""

import json
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from . import fidelity
from .body import decode, plain
from .fields import Field, RenameCheck, fields_of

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

    def saved(self) -> bytes:
        """The state as it is handed over."""
        if self.save is None:
            raise Refused("the plugin has no node.on_save")
        state = self.save()
        if state is None:
            raise Refused(f"{self.save.__name__} returned None")
        try:
            text = _encode(state)
        except (TypeError, ValueError) as error:
            found = fidelity.first_unwritable(state, "state") or error
            advice = f"convert it in {self.save.__name__}, and back in on_load"
            raise Refused(f"the state cannot be written as JSON: {found}; {advice}") from error
        try:
            notes = list(fidelity.notes_on([state], []))
        except ValueError as error:
            raise Refused(str(error)) from error
        return (text + fidelity.attach(notes, self.fields)).encode()

    def take_over(self, saved: bytes, version: int) -> None:
        """Loads the state of a predecessor."""
        if self.load is None:
            raise Refused("it has no node.on_load")
        initial = self.record_fields()
        # A conversion may move and retype anything, so the predecessor's notes apply only to the same version.
        inherited, inherited_fields = fidelity.attached_to(saved) if version == self.version else ([], [])
        notes = self._initial_notes(initial)
        renames = RenameCheck(inherited_fields, initial)
        self.load(self._current(decode(saved.decode()), version))
        self._verify(inherited, notes)
        if self.save is not None and renames.is_needed() and (rename := renames.first_rename(self.save())):
            raise Refused(rename)

    def record_fields(self) -> Any:
        """Lists the fields that this version starts with. Returns its state, or `None` if that cannot be saved yet."""
        try:
            state = None if self.save is None else self.save()
        except Exception:
            # The function may rely on what `on_load` or a handler creates.
            return None
        self.fields = fields_of(state, [])
        return state

    @staticmethod
    def _initial_notes(state: Any) -> list[fidelity.Note]:
        """The types that this version starts with. They also cover a predecessor that attaches no notes."""
        try:
            # An empty tuple is a common placeholder for a list.
            return [note for note in fidelity.notes_on([state], []) if note.kind != "tuple"]
        except (ValueError, RecursionError):
            # The host's next `save` reports the problem.
            return []

    def _verify(self, inherited: list[fidelity.Note], initial: list[fidelity.Note]) -> None:
        """Refuses the swap if `on_load` has left a noted value in its JSON form."""
        if self.save is None or not (inherited or initial):
            return
        state = self.save()
        if fidelity.first_loss(state, inherited) and fidelity.restore_tuples(state, inherited):
            # Some of the changed containers may have been copies.
            state = self.save()
        if loss := fidelity.first_loss(state, inherited + initial):
            raise Refused(loss)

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
