"""Runs an unmodified Python program in the simulator. This package is imported once, when the interpreter is built; `main.py`
then runs at the start of each node."""
