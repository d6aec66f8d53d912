"""Runs pip, and applies its `--python-version` where pip itself does not. The machine's Python runs this script."""

import os
import platform
import runpy
import sys
from functools import partial
from importlib import import_module


def pretend(version: tuple[str, ...]) -> None:
    # PEP 508 defines markers such as `python_version >= "3.13"` by these two functions.
    vars(platform).update(python_version=lambda: ".".join(version), python_version_tuple=lambda: version)

    # An older `pip install` compares a package's `Requires-Python` with the running Python.
    if int(import_module("pip").__version__.split(".")[0]) < 25:
        command = import_module("pip._internal.commands.install").InstallCommand
        command.make_resolver = staticmethod(partial(command.make_resolver, py_version_info=tuple(map(int, version))))


def refuse_build(*_arguments: object, **_options: object) -> None:
    sys.exit("ERROR: a package would have to be built from source")


if "--python-version" in sys.argv:
    pretend((*sys.argv[sys.argv.index("--python-version") + 1].split("."), "0"))

# `--only-binary` does not apply to a path or a URL, which a wheel can name as its dependency.
if "GLOMERS_FORBID_BUILDS" in os.environ:
    import_module("pip._internal.distributions.sdist").SourceDistribution.prepare_distribution_metadata = refuse_build

runpy.run_module("pip", run_name="__main__", alter_sys=True)
