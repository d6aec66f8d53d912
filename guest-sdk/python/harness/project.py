"""Finds the plugin that a test means. `sys.path` does not tell, because pytest adds the directory of every test to it."""

import os
import sys
import sysconfig
import traceback
from collections.abc import Iterator
from pathlib import Path
from unittest import TestCase

SDK = Path(__file__).parent.parent


def _test_files() -> list[Path]:
    """The files that may hold the running test, the most likely first. A shared fixture or base class may have called `start`."""
    frames = [frame for frame, _ in traceback.walk_stack(sys._getframe())]
    owners = [frame.f_locals.get("self") for frame in frames]
    names = [getattr(sys.modules.get(type(owner).__module__), "__file__", "") for owner in owners if isinstance(owner, TestCase)]
    names += [frame.f_globals.get("__file__") for frame in frames]
    names.append(os.environ.get("PYTEST_CURRENT_TEST", "").partition("::")[0])
    libraries = [str(SDK), *map(sysconfig.get_path, ("stdlib", "purelib", "scripts"))]
    files = [Path(os.path.abspath(name)) for name in dict.fromkeys(names) if name]
    own = [file for file in files if file.is_file() and not any(map(file.is_relative_to, libraries))]
    return sorted(own, key=lambda file: not (file.match("test_*") or file.match("*_test.py")))


def _directories() -> Iterator[Path]:
    """The directories to search. A test inside a project never gets the plugin of another project."""
    for file in _test_files():
        for directory in file.parents:
            yield directory
            if (directory / "glomers" / "testing.py").exists():
                yield from (entry for entry in _import_path() if not _is_project(entry))
                return
            if (directory / ".git").exists():
                break
    yield from _import_path()


def _import_path() -> list[Path]:
    return [Path(os.path.abspath(entry)) for entry in sys.path]


def _is_project(directory: Path) -> bool:
    return (directory / "plugin.py").exists() and (directory / "glomers").exists()


def _is_module(path: Path) -> bool:
    """Whether this is a module or a package. A directory without `__init__.py` does not hide the standard library."""
    if path.suffix == ".py" or (path / "__init__.py").exists():
        return True
    return path.name.isidentifier() and path.name not in sys.stdlib_module_names and any(path.rglob("*.py"))


class Project:
    """The directory of the module `plugin`."""

    def __init__(self, plugin: str) -> None:
        for root in _directories():
            module = root.joinpath(*plugin.split("."))
            if module.with_suffix(".py").is_file() or (module / "__init__.py").is_file():
                break
        else:
            raise ModuleNotFoundError(f"cannot find {plugin}.py; put the test in the plugin's directory, or below it")
        self.path = [str(entry) for entry in (module.parent, root, *(entry for entry in _import_path() if not _is_project(entry)))]
        """The plugin's `sys.path`."""
        self.modules = {"glomers", plugin.partition(".")[0], *(path.stem for path in module.parent.iterdir() if _is_module(path))}
        """The top-level modules of which each node has its own copy."""
