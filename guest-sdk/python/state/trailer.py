"""Writes and reads the lines behind the JSON of a declared state."""

from itertools import chain, pairwise
from typing import Any

from .. import fidelity
from .encoding import Tables
from .kinds import LISTS, MAPPINGS, Runs
from .packing import pack

_TAG = "python-types"

_FIRST_KINDS = {"", *LISTS, *MAPPINGS, "dataclass", "float", "bytes", "bytearray"}

_POSITIONAL_KINDS = {"enum", "namedtuple"}
"""Format 1 restores these by value and by position. That is safe only for the version whose state this one has loaded that way."""

_MAX_UNPACKED = 32


def _packed(runs: Runs) -> Any:
    return runs if len(runs) <= _MAX_UNPACKED else {"packed": pack([*chain.from_iterable(runs)])}


def write(tables: Tables, replaced: list[tuple[str, ...]], details: dict[str, Any], *, follows_format_1: bool) -> str:
    """The last line is that of format 1. It has no table if a reader of that format would change the state."""
    rows = [(it.kind, it.detail, _packed(it.members), _packed(it.keys), it.annotations) for it in tables.rows]
    known = _FIRST_KINDS | _POSITIONAL_KINDS if follows_format_1 else _FIRST_KINDS
    types = {"format": 2, "enums": tables.enums, **details} | ({"caveat": tables.caveat} if tables.caveat else {})
    has_attributes = any(annotation[:1] == "=" for it in tables.rows for _, annotation in it.annotations)
    is_readable = not tables.caveat and rows == tables.rows and all(it.kind in known for it in tables.rows)
    if not is_readable or has_attributes:
        references = pack([later - earlier for earlier, later in pairwise([0, *tables.references])])
        types |= {"root": tables.root, "rows": rows, "references": references}
    first = [(*row[:4], [pair for pair in row[4] if pair[1][:1] != "="]) for row in rows]
    # A reader of format 1 fails on a number that is not in its table.
    last = [_TAG, tables.root, first, replaced] if is_readable else [_TAG, 1, [[""]], replaced]
    return fidelity.line_of([_TAG, types]) + fidelity.line_of(last)


def read(saved: bytes) -> dict[str, Any]:
    """Joins both lines. Of JavaScript's types, it returns only whether there is a BigInt."""
    types: dict[str, Any] = {"rows": [], "replaced": []}
    for tag, *items in reversed([line for line in fidelity.lines_of(saved) if isinstance(line, list) and line]):
        if tag == "js" and items and isinstance(items[-1], dict):
            types["hasBigInts"] = ["bigint"] in (items[-1].get("rows") or items[-1]["table"])
        elif tag == _TAG:
            types |= items[0] if len(items) == 1 else dict(zip(["root", "rows", "replaced"], items))
    return types
