"""Swapping the plugin while its node runs: the state goes from one version, or one algorithm, to the next, as JSON."""

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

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
            return _encode(state).encode()
        except Exception as error:
            error.add_note(f"in the value that {self.save.__name__} returned")
            raise

    def take_over(self, saved: bytes, version: int) -> None:
        """Loads the state of a predecessor."""
        if self.load is None:
            raise Refused("it has no node.on_load")
        self.load(self._current(decode(saved.decode()), version))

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
