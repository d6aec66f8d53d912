"""Python's modules are imported while the component is built, and there is no host yet. To ask it would end the build with a trap
that names no line of the plugin: until `end`, it is an ordinary error."""

import gc
from typing import Any

import componentize_py_runtime

from . import frozen, system
from .contract import NotRunning


def _refuse(*_: Any) -> Any:
    raise NotRunning("no node runs while modules are imported: move this call into a `node.on_init` function or a handler")


_ask = componentize_py_runtime.call_import
componentize_py_runtime.call_import = _refuse
system.install()
frozen.watch()
# The objects of the interpreter stay for good. Visiting them would make each instance copy their pages.
gc.freeze()


def end() -> None:
    """What comes now happens in a node."""
    frozen.stop()
    componentize_py_runtime.call_import = _ask
