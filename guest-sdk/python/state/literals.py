"""Applies the edit of a dict literal to the saved dicts that have its keys. That is only a guess, unless the initial state has such a
dict at the same place: a client's data can have the same keys, and old records need not resemble new ones."""

from collections.abc import Iterator
from functools import cache
from typing import Any, NamedTuple

from ..log import logger
from . import sources
from .coercion import CONVERT_ADVICE
from .decoding import Decoder
from .graph import walk
from .kinds import LISTS, MAPPINGS, Unsavable
from .sources import MISSING, Initializer, Template, constant_value

Outline = dict[str, str]
"""The saved form of a literal: the kind of each value."""


former: list[Outline] = []
"""The shapes of saved dicts that lack a key of their literal, so that later edits find them too."""
MAX_FORMER = 32


def keep_former(outline: Outline) -> None:
    if len(former) < MAX_FORMER and outline not in former:
        former.append(outline)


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


def edits_of(inherited: list[Outline]) -> list[_Edit]:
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


def lack_of(key: str) -> str:
    return f" lacks {key!r}, which a similar dict literal has gained; if it needs that, {CONVERT_ADVICE}"


@cache
def _starts_blank(initializer: Initializer) -> bool:
    """Whether its value is zero, false, `None` or empty."""
    value = constant_value(initializer)
    return isinstance(value, (int, float, str, bytes, type(None), dict, *LISTS.values())) and not value


def _is_read_instead(key: str, former_keys: list[str]) -> bool:
    """Whether the code reads a literal's new key, and does not fall back on a former one in the same line. Then a dict that has only the
    former key has lost its value, whichever code created it."""
    return key in sources.uses and all(sources.uses[key].isdisjoint(sources.uses.get(it, ())) for it in former_keys)


def _rename_of(stray: str, key: str) -> str:
    return f"[{stray!r}] is no longer a key of its dict literal, and {key!r} is new: keep the old key, or {CONVERT_ADVICE}"


def _extend(value: dict[str, Any], edit: _Edit, decoder: Decoder, path: str, *, is_converted: bool) -> Iterator[str]:
    """Adds the new keys that start blank, loses a renamed one, and yields warnings about the new keys and all other edits."""
    strays = [] if is_converted else sorted(edit.old.keys() - edit.fields)
    for key, initializer in edit.fields.items():
        if key in value:
            if initializer.kind and key in edit.old and initializer.kind not in (edit.old[key], type(value[key]).__name__):
                yield f" has no {initializer.kind} in {key!r}, as a similar dict literal now has; if it needs that, {CONVERT_ADVICE}"
        elif edit.is_certain and edit.old.keys() <= edit.fields.keys() and _starts_blank(initializer):
            value[key] = constant_value(initializer)
            yield f" has the keys of a dict literal that gained {key!r}, so all such dicts get that key"
        elif strays and _is_read_instead(key, strays):
            decoder.lose(path, _rename_of(strays[0], key))
        else:
            yield lack_of(key)
    if edit.fields.keys() - value.keys():
        keep_former({key: it.kind for key, it in edit.fields.items() if key in value} | edit.old)


def _edit_declared(value: dict[str, Any], edit: _Edit, initial: dict[str, Any], decoder: Decoder, path: str, *, is_converted: bool) -> Iterator[str]:
    """Edits a dict whose counterpart in the initial state comes from the new literal, and yields warnings."""
    for key, initializer in edit.fields.items():
        if key in value:
            if initializer.kind and initializer.kind != edit.old.get(key) == type(value[key]).__name__:
                try:
                    value[key] = decoder.coercion.coerce(value[key], (LISTS | MAPPINGS)[initializer.kind], initial[key], f"{path}[{key!r}]")
                except Unsavable as error:
                    decoder.losses.setdefault(key, str(error))
                    value[key] = initial[key]
        elif (default := constant_value(initializer)) is MISSING:
            yield lack_of(key)
        else:
            value[key] = default
            if not is_converted and (strays := sorted(edit.old.keys() - edit.fields)):
                decoder.lose(path, _rename_of(strays[0], key))


def apply_edits(root: Any, inherited: list[Outline], initial: dict[int, Any], decoder: Decoder, *, is_converted: bool) -> None:
    """`initial` has the counterparts of the loaded objects, by the IDs of those."""
    edits = edits_of(inherited)

    @cache
    def edit_of(keys: frozenset[Any]) -> _Edit | None:
        """Looks at the largest literals that can have created a dict, which assignments may have extended since."""
        fitting = [it for it in inherited if keys - sources.assigned <= it.keys() <= keys and 2 * len(it) >= len(keys)]
        return next((it for it in edits if it.old in fitting and len(it.old) == max(map(len, fitting))), None)

    warnings: dict[str, str] = {}
    for value, path in walk(root, {}) if edits else ():
        if type(value) is not dict or (edit := edit_of(frozenset(value))) is None:
            continue
        is_declared = edit.is_certain and edit.fields.keys() <= initial.get(id(value), {}).keys()
        if is_declared:
            texts = _edit_declared(value, edit, initial[id(value)], decoder, path, is_converted=is_converted)
        else:
            texts = _extend(value, edit, decoder, path, is_converted=is_converted)
        for text in texts:
            warnings.setdefault(text, path)
    for text, path in warnings.items():
        logger.warning("%s", path + text)
