"""The sizes of a 64-bit build. The interpreter itself has 32 bits; `gaps.py` ends the run if a number does not fit."""

import array
import copyreg
import importlib
import itertools
import struct
import sys
from collections.abc import Callable
from functools import lru_cache
from types import SimpleNamespace
from typing import Any

from .patching import replace

NARROW_MAXSIZE = sys.maxsize
WIDE_CODES = str.maketrans("lLnNP", "qQqQQ")

_compressed_streams = importlib.import_module("compression._common._streams")


@lru_cache(maxsize=256)
def _widen(layout: Any) -> Any:
    """Replaces the codes of a `struct` format or an array type whose size depends on the machine."""
    text = layout.decode("latin-1") if isinstance(layout, bytes) else layout
    return text.translate(WIDE_CODES) if isinstance(text, str) and not text.startswith(("<", ">", "!", "=")) else layout


def _with_wide_codes(function: Callable[..., Any]) -> Callable[..., Any]:
    return lambda layout, /, *arguments, **options: function(_widen(layout), *arguments, **options)


class StandIn(type):
    """The type of a class that counts instances of its base class as its own."""

    def __instancecheck__(cls, value: object) -> bool:
        return isinstance(value, cls.__mro__[1]) if cls.__module__ == __name__ else super().__instancecheck__(value)


class Array(array.array, metaclass=StandIn):
    def __new__(cls, code: str, /, *items: Any) -> Any:
        base: Any = array.ArrayType
        return base.__new__(base if cls is Array else cls, _widen(code), *items)


class Struct(struct.Struct, metaclass=StandIn):
    def __init__(self, format: str | bytes) -> None:
        super().__init__(_widen(format))


class Slice(itertools.islice, metaclass=StandIn):
    def __new__(cls, items: Any, /, *bounds: Any) -> Any:
        # No run lasts for 2**31 items.
        return super().__new__(cls, items, *(min(bound, NARROW_MAXSIZE) if isinstance(bound, int) else bound for bound in bounds))


def install() -> None:
    replace(sys, maxsize=2**63 - 1)
    # This module passes `sys.maxsize` to zlib.
    replace(_compressed_streams, sys=SimpleNamespace(maxsize=NARROW_MAXSIZE))
    for name in "calcsize", "iter_unpack", "pack", "pack_into", "unpack", "unpack_from":
        setattr(struct, name, _with_wide_codes(getattr(struct, name)))
    replace(struct, Struct=Struct)
    replace(itertools, islice=Slice)
    replace(array, array=Array)
    copyreg.pickle(array.ArrayType, lambda items: (Array, (items.typecode, items.tobytes())))
