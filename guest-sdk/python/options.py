"""The project's settings for the SDK. You may edit this file, and `host new .` keeps it."""

REPEAT_INIT: bool = True
"""Whether a hot swap repeats `on_init` before it loads the state. If not, loading takes its place,
which suits a plugin whose setup must run only once."""
