"""The main module of a full build. It imports the plugin, and lists the files that its top level opens."""

import os
import sys
from importlib import import_module

_opened: set[str] | None = set()


def _note(event: str, arguments: tuple[object, ...]) -> None:
    if _opened is not None and event == "open" and isinstance(arguments[0], str | bytes | os.PathLike):
        _opened.add(os.path.abspath(os.fsdecode(arguments[0])))


sys.argv[:] = ["plugin"]
sys.addaudithook(_note)
from glomers.component import *

_paths, _opened = "\0".join(_opened or ()), None
with open("/0/_glomers_opened", "wb") as _file:
    _file.write(os.fsencode(_paths))
import_module("_glomers_sources").keep_mounted()
