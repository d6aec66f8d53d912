"""The imports of the contract, wit/node.wit. Their bindings exist only in a component. In any other Python, such as that of a unit
test, they are placeholders that raise `NotRunning` when they are called."""

import sys
from typing import Any

__all__ = ["IS_COMPONENT", "Err", "NotRunning", "Ok", "Result", "assert_", "disk", "host", "jobs", "kv", "oracle", "types"]

IS_COMPONENT = sys.platform == "wasi"


class NotRunning(RuntimeError):
    """Something needs the host, and there is none."""


class _Placeholder:
    """Stands for an interface, or for one of its functions, types or constants."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        setattr(self, name, _Placeholder(f"{self._name}.{name}"))
        return getattr(self, name)

    def __call__(self, *_: object) -> Any:
        raise NotRunning(f"this call ({self._name}) needs the host; test it with `start` from glomers.testing")


if IS_COMPONENT:
    from componentize_py_types import Err, Ok, Result  # type: ignore
    from wit_world.imports import assert_, disk, host, kv, oracle, types  # type: ignore
else:
    Err, Ok, Result = type("Err", (Exception,), {}), type("Ok", (), {}), tuple
    assert_, disk, host, kv, oracle, types = map(_Placeholder, ["assert", "disk", "host", "kv", "oracle", "types"])

try:
    from wit_world.imports import jobs  # type: ignore
except ImportError:
    # `host build` provides it only if the plugin's code mentions `uninterrupted`.
    jobs = _Placeholder("jobs")
