"""Runs pip, and applies its `--python-version` where pip itself does not. The machine's Python runs this script."""

import platform
import runpy
import sys
from functools import partial
from importlib import import_module

VERSION = (*sys.argv[sys.argv.index("--python-version") + 1].split("."), "0")

# PEP 508 defines markers such as `python_version >= "3.13"` by these two functions.
vars(platform).update(python_version=lambda: ".".join(VERSION), python_version_tuple=lambda: VERSION)

# An older `pip install` compares a package's `Requires-Python` with the running Python.
if int(import_module("pip").__version__.split(".")[0]) < 25:
    command = import_module("pip._internal.commands.install").InstallCommand
    command.make_resolver = staticmethod(partial(command.make_resolver, py_version_info=tuple(map(int, VERSION))))

runpy.run_module("pip", run_name="__main__", alter_sys=True)
