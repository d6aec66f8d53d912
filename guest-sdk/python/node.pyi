# For `from glomers import node`, mypy also loads the module of that name. This stub keeps it out of the SDK's source.
# `__init__.pyi` has the types.

from typing import Any

def __getattr__(name: str) -> Any: ...
