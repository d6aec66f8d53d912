"""Assertions about the algorithm, each with a name that is a constant and tells it apart, and with details for people as
keywords. A call that says nothing new does not get as far as the host."""

import ast
from types import ModuleType
from typing import Any

from .body import picture
from .contract import IS_COMPONENT, assert_

Kind = assert_.Kind

_told: set[tuple[Kind, str]] = set()


def always(holds: object, name: str, /, **details: Any) -> None:
    """Claims that a condition holds whenever this line is reached."""
    if not holds or (Kind.ALWAYS, name) not in _told:
        _tell(Kind.ALWAYS, name, bool(holds), details)


def sometimes(holds: object, name: str, /, **details: Any) -> None:
    """Claims that a condition holds at least once in a set of runs; if it never does, the runs have not tested much."""
    if holds and (Kind.SOMETIMES, name) not in _told:
        _tell(Kind.SOMETIMES, name, True, details)


def reachable(name: str, /, **details: Any) -> None:
    """Claims that this line is reached at least once in a set of runs."""
    if (Kind.REACHABLE, name) not in _told:
        _tell(Kind.REACHABLE, name, True, details)


def unreachable(name: str, /, **details: Any) -> None:
    """Claims that this line is never reached."""
    _tell(Kind.UNREACHABLE, name, False, details)


def _tell(kind: Kind, name: str, holds: bool, details: dict[str, Any]) -> None:
    _told.add((kind, name))
    if IS_COMPONENT:
        assert_.check(kind, name, holds, picture(details or None))
    elif not holds:
        report_broken(f"broken assertion: {name} ({picture(details)})")


def report_broken(text: str) -> None:
    """Fails a test outside a component. The harness replaces this function, because a plugin could catch the exception."""
    raise AssertionError(text)


_KINDS = {always: Kind.ALWAYS, sometimes: Kind.SOMETIMES, reachable: Kind.REACHABLE, unreachable: Kind.UNREACHABLE}
_found: list[tuple[Kind, str]] = []


def find(module: ModuleType, source: str) -> None:
    """Finds the assertions in a module, so that the host can be told of those that are never reached."""
    if "glomers" not in source:
        return
    for call in ast.walk(ast.parse(source)):
        if not isinstance(call, ast.Call):
            continue
        function = _named(call.func, module)
        kind = next((kind for own, kind in _KINDS.items() if own is function), None)
        name = next((argument.value for argument in call.args if _is_text(argument)), None)
        if kind is not None and name is not None:
            _found.append((kind, name))


def declare() -> None:
    """Tells the host which assertions there are."""
    for kind, name in _found:
        assert_.declare(kind, name)


def _named(expression: ast.expr, module: ModuleType) -> Any:
    """What `name` or `module.name` stands for in a module."""
    match expression:
        case ast.Name(id=name):
            return getattr(module, name, None)
        case ast.Attribute(value=ast.Name(id=place), attr=name):
            found = getattr(module, place, None)
            return getattr(found, name, None) if isinstance(found, ModuleType) else None


def _is_text(argument: ast.expr) -> bool:
    return isinstance(argument, ast.Constant) and isinstance(argument.value, str)
