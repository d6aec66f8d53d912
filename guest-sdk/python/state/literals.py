"""Gives saved dicts the keys that an edit has added to their literal. A dict that a handler creates has no counterpart in the initial
state, so its literal is its only declaration. A saved dict belongs to the literal that has its keys."""

from collections.abc import Callable
from functools import cache
from typing import Any, NamedTuple

from ..log import logger
from . import sources
from .coercion import NO_DEFAULT, Coercion
from .graph import walk
from .kinds import LISTS, MAPPINGS
from .sources import MISSING, Template, constant_value

Outline = dict[str, str]
"""The saved form of a literal: the kind of each value."""

_ADVICE = "increase the version and add on_convert"


class _Edit(NamedTuple):
    old: Outline
    fields: Template
    is_certain: bool
    """False if another literal still creates dicts with the old keys."""


def outline_of(literal: Template) -> Outline:
    return {key: it.kind for key, it in literal.items()}


def fits(loaded: Any, initial: Any, key: str) -> bool:
    """Whether a loaded dict can take a new key from the initial dict at its place."""
    if type(loaded) is not dict or type(initial) is not dict or key in loaded:
        return True
    return all(sources.has_same_inputs(it, key, loaded, initial) for it in sources.literals if it.keys() == initial.keys())


def _edits(inherited: list[Outline]) -> list[_Edit]:
    gone, added, kept = list(inherited), [], []
    for literal in sources.literals:
        if (outline := outline_of(literal)) in gone:
            kept.append(gone.pop(gone.index(outline)).keys())
        else:
            added.append(literal)
    edits = []
    for old in gone if added else ():
        overlap = max(len(old.keys() & it) for it in added)
        best, *rivals = sorted((it for it in added if len(old.keys() & it) == overlap), key=len)
        if 2 * overlap >= len(old) or (len(gone) == len(added) and len(old) == len(best)):
            # If two literals disagree about a key, it has no initial value.
            fields = {key: it if all(rival.get(key) == it for rival in rivals) else it._replace(code=None) for key, it in best.items()}
            edits.append(_Edit(old, fields, old.keys() not in kept))
    return edits


def apply_edits(root: Any, inherited: list[Outline], coercion: Coercion, lose: Callable[[str, str], None], *, is_converted: bool) -> None:
    edits = _edits(inherited)

    @cache
    def edit_of(keys: frozenset[Any]) -> _Edit | None:
        """Looks at the largest literals that can have created a dict, which assignments may have extended since."""
        fitting = [it for it in inherited if keys - sources.assigned <= it.keys() <= keys and 2 * len(it) >= len(keys)]
        return next((it for it in edits if it.old in fitting and len(it.old) == max(map(len, fitting))), None)

    warnings: dict[str, str] = {}
    for value, path in walk(root, {}) if edits else ():
        if type(value) is not dict or (edit := edit_of(frozenset(value))) is None:
            continue
        for key, initializer in edit.fields.items():
            if key in value:
                if edit.is_certain and initializer.kind and initializer.kind != edit.old.get(key) == type(value[key]).__name__:
                    value[key] = coercion.coerce(value[key], (LISTS | MAPPINGS)[initializer.kind], constant_value(initializer), f"{path}[{key!r}]")
            elif not edit.is_certain:
                warnings.setdefault(f" lacks {key!r}, which a similar dict literal has gained; if it needs that, {_ADVICE}", path)
            elif (initial := constant_value(initializer)) is MISSING:
                lose(path, f"[{key!r}]{NO_DEFAULT}")
            else:
                value[key] = initial
                if not is_converted and (strays := sorted(edit.old.keys() - edit.fields)):
                    lose(path, f"[{strays[0]!r}] is no longer a key of its dict literal, and {key!r} is new: keep the old key, or {_ADVICE}")
                else:
                    # Other data may have the same keys by chance.
                    warnings.setdefault(f" has the keys of a dict literal that gained {key!r}, so all such dicts get that key", path)
    for text, path in warnings.items():
        logger.warning("%s", path + text)
