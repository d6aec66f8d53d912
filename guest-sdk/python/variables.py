"""Summarizes the plugin's top-level variables, so that the host can name those that a swap resets (`variables` in wit/node.wit).
A summary ignores the order of members, and the objects of libraries, such as locks, loggers and tasks."""

import ast
import asyncio
import json
from collections import deque
from collections.abc import Iterator
from datetime import date, timedelta
from enum import Enum
from itertools import count, takewhile
from types import ModuleType, SimpleNamespace
from typing import Any

from .log import printable
from .node import Message, node
from .state import sources

_CACHE_MARK = "glomers:cache"

_BUDGET = 400
"""About this many values of a variable are read. A container with more members is summarized by their number."""

_LEAVES = (str, bytes, bytearray, int, float, Enum, count, date, timedelta, type(None))
_LISTS = (list, tuple, set, frozenset, deque)

_variables: list[tuple[ModuleType, dict[str, Any]]] = []

_containers: set[int] = set()
"""The IDs of the declared containers. A swap refills them, so only a reassignment of a variable that refers to one is lost."""


def _assigned(tree: ast.AST) -> Iterator[tuple[str, int]]:
    """The names that the top level assigns, and its classes, whose attributes can hold data too."""
    for child in ast.iter_child_nodes(tree):
        if isinstance(child, ast.Name) and isinstance(child.ctx, ast.Store):
            yield child.id, child.lineno
        elif isinstance(child, ast.ClassDef):
            yield child.name, child.lineno
        elif not isinstance(child, (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda, ast.comprehension)):
            yield from _assigned(child)


def find(module: ModuleType, file: str, lines: list[str]) -> None:
    """Lists the variables of one of the plugin's modules, during the build."""
    if node._migration.save is None or module.__name__.partition(".")[0] == __package__:
        return
    tree = ast.parse("".join(lines))
    sources.read(module, tree, "".join(lines))
    of_functions = [(name, it.lineno) for it in ast.walk(tree) if isinstance(it, ast.Global) for name in it.names]
    first: dict[str, int] = {}
    for name, line in [*_assigned(tree), *of_functions]:
        first.setdefault(name, line)
    for name, line in first.items():
        comment = takewhile(lambda text: text.lstrip().startswith("#"), reversed(lines[: line - 1]))
        if not any(_CACHE_MARK in text for text in [lines[line - 1], *comment]):
            _variables.append((module, {"name": name, "file": file, "line": line}))


def _contents(value: Any) -> Any:
    """The members of a container or of the plugin's own object, or `None` if it holds no data."""
    if isinstance(value, (dict, *_LISTS)):
        return value
    if isinstance(value, asyncio.Queue):
        return vars(value)["_queue"]
    kind = value if isinstance(value, type) else type(value)
    if value is getattr(node._migration, "root", None) or not (kind.__module__ in sources.modules or kind in (SimpleNamespace, Message)):
        return None
    if kind is value:
        return {name: member for name, member in vars(value).items() if not name.endswith("_")}
    fields = {name: getattr(value, name, None) for name in getattr(kind, "__slots__", ())} | getattr(value, "__dict__", {})
    return {name: member for name, member in fields.items() if member is not None}


def _summary(value: Any, budget: float) -> str:
    if isinstance(value, (str, bytes, bytearray)) and len(value) > 40:
        return f"{len(value)}{value[:20]!r}{value[-20:]!r}"
    if isinstance(value, _LEAVES):
        return repr(value)
    if id(value) in _containers:
        return "@state"
    members = _contents(value)
    if not members:
        return ""
    if len(members) > budget:
        first = next(iter(members.values() if isinstance(members, dict) else members))
        return f"#{len(members)}" if isinstance(first, _LEAVES) or _contents(first) is not None else ""
    share = budget / (len(members) + 1)
    if isinstance(members, dict):
        parts = [f"{_summary(key, share)}:{text}" for key, member in members.items() if (text := _summary(member, share))]
    else:
        parts = [text for member in members if (text := _summary(member, share))]
    return f"[{','.join(sorted(parts))}]" if parts else ""


def record(moment: str) -> None:
    """Stores a summary of each variable under this name."""
    # Loading may put other containers in the places of those that variables refer to.
    if moment != "restored":
        _containers.clear()
        _containers.update(getattr(node._migration, "containers", set)())
    for module, entry in _variables:
        value = vars(module).get(entry["name"])
        try:
            entry[moment] = "" if value is None else printable(_summary(value, _BUDGET))
        except Exception:  # noqa: BLE001
            # An unusual object must not prevent a swap.
            entry[moment] = ""


def report() -> str:
    """The variables with their summaries, as JSON."""
    record("now")
    blank = {"name": "", "file": "", "line": 0, "started": "", "now": ""}
    warnings = [blank | {"warning": printable(text)} for text in getattr(node._migration, "latest_warnings", ())]
    # A predecessor with `on_save` has summarized the variable that holds its state, which would look reset.
    omitted = getattr(node._migration, "root", None) if getattr(node._migration, "has_loaded_plain_json", False) else node
    return json.dumps(warnings + [entry for module, entry in _variables if vars(module).get(entry["name"]) is not omitted])
