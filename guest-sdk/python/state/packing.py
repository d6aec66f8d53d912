"""Shortens a list of integers that repeats itself. See "Packed lists" in wit/state.md."""

from collections.abc import Sequence
from itertools import cycle, islice

Packed = list[int | Sequence[int]]

_MIN_REPETITION = 8
"""A shorter repetition would not save space."""


def pack(numbers: list[int]) -> Packed:
    packed: Packed = []
    # The first and the latest position of each sequence.
    positions: dict[tuple[int, ...], tuple[int, ...]] = {}
    at = 0
    while at < len(numbers):
        key = tuple(numbers[at : at + _MIN_REPETITION])
        earlier = positions.get(key, ())
        positions[key] = (*earlier[:1], at)
        distance, longest = 0, 1
        for start in earlier:
            length = _MIN_REPETITION
            while at + length < len(numbers) and numbers[start + length] == numbers[at + length]:
                length += 1
            if length > longest:
                distance, longest = at - start, length
        packed.append((distance, longest) if distance else numbers[at])
        at += longest
    return packed


def unpack(packed: Packed) -> list[int]:
    numbers: list[int] = []
    for item in packed:
        if isinstance(item, int):
            numbers.append(item)
        else:
            start, length = len(numbers) - item[0], item[1]
            numbers += islice(cycle(numbers[start : start + length]), length)
    return numbers
