"""Warns of a state that a swap cannot keep."""

import atexit
import sys
from typing import Any

from .instance import Instance

_printed: set[str] = set()

_unchecked: dict["StateCheck", None] = {}
"""The nodes that have run since their last check. The harness does not learn when a test ends, so these wait for the exit."""


class StateCheck:
    def __init__(self, instance: Instance) -> None:
        self._instance = instance
        self._steps = 0

    def after_step(self) -> None:
        """The intervals between the checks double, so the cost for a growing state is linear."""
        self._steps += 1
        _unchecked[self] = None
        if self._steps < 8 or self._steps.bit_count() == 1:
            self.warn()

    def warn(self) -> None:
        del _unchecked[self]
        try:
            with self._instance.running():
                warnings = self._warnings(self._instance.sdk("node").node._migration)
        except Exception as error:  # noqa: BLE001 - `on_save` may raise anything.
            warnings = [f"a swap would fail: {error}"]
        for warning in warnings:
            if warning not in _printed:
                _printed.add(warning)
                print(f"warning: {warning}", file=sys.stderr)

    def _warnings(self, migration: Any) -> list[str]:
        if isinstance(migration, self._instance.sdk("declared").DeclaredState):
            return list(migration.warnings())
        if migration.save is not None:
            migration.saved(with_init_fields=True)
        return []


@atexit.register
def _check_final_states() -> None:
    for check in list(_unchecked):
        check.warn()
