"""The first code that the interpreter runs while it is built. It is the body of the built-in module of `extension.wat`, which it
renames to `_extension`.

It replaces the standard path finder with one that reads neither the entries nor the status of a directory, because those differ
between machines. The standard library cannot be imported yet."""

import _frozen_importlib
import posix
import sys
from _frozen_importlib_external import SourceFileLoader, spec_from_file_location


class Loader(SourceFileLoader):
    def path_stats(self, _path: str) -> dict[str, float]:
        raise OSError("there is no bytecode cache")


class Finder:
    def find_spec(self, name: str, path: list[str] | None, _target: object = None) -> _frozen_importlib.ModuleSpec | None:
        for place in path or sys.path:
            for suffix in "/__init__.py", ".py":
                file = f"{place}/{name.rpartition('.')[2]}{suffix}"
                if posix.access(file, posix.F_OK):
                    return spec_from_file_location(name, file, loader=Loader(name, file))
        return None


sys.meta_path[-1] = Finder()  # type: ignore[call-overload]
sys.modules["_extension"] = sys.modules.pop("encodings")
_frozen_importlib._load_unlocked(Finder().find_spec("encodings", None))  # type: ignore[attr-defined]
