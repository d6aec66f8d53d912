"""Swapping the plugin while its node runs: the state goes from one version, or one algorithm, to the next, as JSON."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from . import fidelity
from .body import decode, plain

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
        return (text + fidelity.attach(notes)).encode()

    def take_over(self, saved: bytes, version: int) -> None:
        """Loads the state of a predecessor."""
        if self.load is None:
            raise Refused("it has no node.on_load")
        initial = self._initial_notes()
        self.load(self._current(decode(saved.decode()), version))
        # A conversion may move and retype anything, so the predecessor's notes apply only to the same version.
        self._verify(fidelity.attached_to(saved) if version == self.version else [], initial)

    def _initial_notes(self) -> list[fidelity.Note]:
        """The types that this version starts with. They also cover a predecessor that attaches no notes."""
        if self.save is None:
            return []
        try:
            # An empty tuple is a common placeholder for a list.
            return [note for note in fidelity.notes_on([self.save()], []) if note.kind != "tuple"]
        except Exception:
            # The function may rely on what `on_load` creates.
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
