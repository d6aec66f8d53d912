"""Replaces parts of the standard library, and reports the parts that the simulator lacks."""

from collections.abc import Callable
from typing import Any, NoReturn

from wit_world.imports import system


def replace(owner: object, **attributes: object) -> None:
    for name, value in attributes.items():
        setattr(owner, name, value)


def ignore(*_arguments: object, **_options: object) -> None:
    """Stands in for a function that has no effect in the simulator."""


def unsupported(reason: str) -> NoReturn:
    """Ends the run without a verdict. The program cannot catch this."""
    system.unsupported(reason)
    raise AssertionError("the host does not return from this call")


def missing(feature: str) -> Callable[..., Any]:
    """A function that ends the run because the simulator lacks a feature."""
    return lambda *_arguments, **_options: unsupported(f"uses {feature}, which the simulator does not provide")
