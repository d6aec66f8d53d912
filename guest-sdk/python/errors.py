"""Errors as Maelstrom numbers them. What a handler raises becomes an error reply; what a peer answers is raised here."""

import os
import traceback
from enum import IntEnum
from types import CodeType


class ErrorCode(IntEnum):
    """Maelstrom's errors. Codes from 1000 on are free for applications."""

    TIMEOUT = 0
    NODE_NOT_FOUND = 1
    NOT_SUPPORTED = 10
    TEMPORARILY_UNAVAILABLE = 11
    MALFORMED_REQUEST = 12
    CRASH = 13
    ABORT = 14
    KEY_DOES_NOT_EXIST = 20
    KEY_ALREADY_EXISTS = 21
    PRECONDITION_FAILED = 22
    TXN_CONFLICT = 30


class RpcError(Exception):
    """An error: a code for programs and a text for people."""

    def __init__(self, code: int, text: str = "") -> None:
        if not 0 <= code < 2**32:
            raise ValueError(f"an error code must fit in 32 bits, but {code} does not")
        super().__init__(code, text)
        self.code = code
        self.text = str(text)

    @property
    def is_definite(self) -> bool:
        """Whether it is certain that the operation did not happen and never will."""
        return self.code in list(ErrorCode) and self.code not in (ErrorCode.TIMEOUT, ErrorCode.CRASH)

    def __str__(self) -> str:
        name = ErrorCode(self.code).name.lower().replace("_", "-") if self.code in list(ErrorCode) else "error"
        return f"{name} ({self.code}): {self.text}" if self.text else f"{name} ({self.code})"


_SDK = os.path.dirname(__file__) + os.sep
_PLUGIN = os.path.dirname(os.path.dirname(__file__)) + os.sep


def place_of(code: CodeType, line: int | None = None) -> str | None:
    """The file and line that define a function, if it is the plugin's own. `line` replaces that line."""
    is_own = code.co_filename.startswith(_PLUGIN) and not code.co_filename.startswith(_SDK)
    return f"{code.co_filename.removeprefix(_PLUGIN)}:{line or code.co_firstlineno}" if is_own else None


def summary(error: BaseException) -> str:
    """An exception in one line, with the place in the plugin where it came from."""
    if isinstance(error, BaseExceptionGroup):
        # Its own text only says how many there are.
        first, *others = error.exceptions
        return summary(first) + (f", and {len(others)} more" if others else "")
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if frame.filename.startswith(_PLUGIN) and not frame.filename.startswith(_SDK)]
    place = f" ({own[-1].filename.removeprefix(_PLUGIN)}:{own[-1].lineno} in {own[-1].name})" if own else ""
    return ", ".join([f"{type(error).__name__}: {error}", *getattr(error, "__notes__", [])]) + place
