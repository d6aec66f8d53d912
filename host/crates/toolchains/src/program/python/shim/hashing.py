"""`hash` and `id`, which differ between processes and have 64 bits.

`extension.wat` salts the 32-bit hashes that sets and dictionaries use, except those of strings that the standard library contains.
The built-in function `hash` adds salted upper bits for all strings."""

import builtins
import enum
import fractions
import math
import os
import sys
from decimal import Decimal
from fractions import Fraction
from types import SimpleNamespace, WrapperDescriptorType
from typing import Any

import _extension
from wit_world.imports import system

from .patching import replace

NARROW_MODULUS = 2**31 - 1
MODULUS = 2**61 - 1
NUMBER_HASHES = {int.__hash__, float.__hash__, Fraction.__hash__, Decimal.__hash__}

_narrow_hash, _narrow_id = hash, id
_salt = ""
_heap_start = 0


def _hash_of_number(number: Any) -> int:
    """The algorithm in "Hashing of numeric types", in Python's manual."""
    if not isinstance(number, int | Fraction) and not math.isfinite(number):
        return _narrow_hash(number)
    numerator, denominator = number.as_integer_ratio()
    result = abs(numerator) * pow(denominator, -1, MODULUS) % MODULUS if denominator % MODULUS else sys.hash_info.inf
    return result if numerator >= 0 else -2 if result == 1 else -result


def _hash(value: Any, /) -> int:
    if type(value) is int and 0 <= value < MODULUS:
        return value
    method: Any = type(value).__hash__
    if method in NUMBER_HASHES:
        return _hash_of_number(value)
    if method is not None and not isinstance(method, WrapperDescriptorType):
        result = method(value)
        return result if result != -1 and -(2**63) <= result < 2**63 else _hash_of_number(result)
    narrow = _narrow_hash(value)
    if not narrow:
        return 0
    if isinstance(value, str):
        upper = _narrow_hash(_salt + value)
    elif isinstance(value, bytes | memoryview):
        upper = _narrow_hash(_salt + bytes(value).decode("latin-1"))
    elif isinstance(value, tuple):
        upper = _narrow_hash(tuple(_hash(item) >> 16 for item in value))
    elif isinstance(value, frozenset):
        upper = _narrow_hash(frozenset(_hash(item) >> 16 for item in value))
    elif method is object.__hash__ and value is not None:
        upper = _heap_start >> 20
    else:
        return narrow
    if isinstance(value, tuple | frozenset):
        # Otherwise collections that differ only in small integers would have the same upper bits.
        upper += narrow
    # CPython reduces the result of a `__hash__` method by this modulus, so an object that returns it still finds `value` in a set.
    return narrow + (1 if narrow > 0 else -1) * (upper % 2**32) * NARROW_MODULUS


def _id(value: object, /) -> int:
    return _heap_start + _narrow_id(value)


def install() -> None:
    global _salt, _heap_start
    fixed = os.environ.get("PYTHONHASHSEED", "")
    seed = int(fixed) if fixed.isdecimal() else int.from_bytes(system.random(8))
    _extension.set_salt(seed)
    _salt = f"{seed} "
    # Linux randomizes 28 bits of the address of a mapping.
    _heap_start = 0x7F00_0000_0000 + (int.from_bytes(system.random(4)) >> 4 << 12)
    replace(builtins, hash=_hash, id=_id)
    # Fractions compute with the narrow modulus, and enums are common keys that should stay fast.
    replace(fractions, hash=_narrow_hash)
    replace(enum, hash=_narrow_hash)
    fields = {name: getattr(sys.hash_info, name) for name in type(sys.hash_info).__match_args__}
    replace(sys, hash_info=SimpleNamespace(fields, width=64, modulus=MODULUS))  # type: ignore[call-arg]
