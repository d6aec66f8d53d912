"""Finds the parts of a state that JSON cannot hold. The search is slow, so it only explains a failure."""

import json
import math
from collections.abc import Iterator
from typing import Any

_SCALARS: tuple[type, ...] = (str, int, float, type(None))

_MAX_FIELDS: int = 32
"""A nested dict with more keys is a collection. This also limits the fields that one refusal names."""


def describe(state: Any) -> str:
    """The path of each field that cannot be saved, and what is wrong with it. A collection's elements count as one field."""
    found: dict[tuple[str, str], str] = {}
    is_open: dict[int, bool] = {}

    def visit(value: Any, path: str, field: str) -> None:
        for problem in ["contains itself"] if is_open.get(id(value)) else _problems_of(value):
            found.setdefault((field, problem), f"{path} {problem}")
        if id(value) in is_open or not isinstance(value, (dict, list, tuple, set, frozenset)):
            return
        is_open[id(value)] = True
        is_record = isinstance(value, dict) and (value is state or len(value) <= _MAX_FIELDS)
        for key, member in value.items() if isinstance(value, dict) else enumerate(value):
            visit(member, f"{path}[{key!r}]", f"{field}[{key!r}]" if is_record and isinstance(key, str) else f"{field}[*]")
        is_open[id(value)] = False

    visit(state, "state", "")
    problems = list(found.values())
    return "; ".join(problems if len(problems) <= _MAX_FIELDS else [*problems[:_MAX_FIELDS], "and more"])


def merging_keys(members: dict[Any, Any]) -> str | None:
    """Describes two keys that JSON writes alike."""
    if not any(isinstance(key, str) for key in members):
        return None
    for key in members:
        if isinstance(key, _SCALARS) and not isinstance(key, str) and (name := json.dumps(key)) in members:
            return f"has the keys {key!r} and {name!r}, which JSON would merge: use one key type"
    return None


def _problems_of(value: Any) -> Iterator[str]:
    if isinstance(value, dict):
        yield from (f"has a key of type {type(key).__name__}" for key in value if not isinstance(key, _SCALARS))
        if problem := merging_keys(value):
            yield problem
    elif isinstance(value, (set, frozenset)):
        try:
            sorted(value)
        except TypeError:
            yield "is a set that cannot be sorted"
    elif isinstance(value, float) and not math.isfinite(value):
        yield f"is {value}"
    elif not isinstance(value, (*_SCALARS, list, tuple)):
        yield f"has type {type(value).__name__}"
