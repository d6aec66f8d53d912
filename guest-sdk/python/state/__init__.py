"""Saves and loads the values of a declared state. wit/state.md specifies the format."""
