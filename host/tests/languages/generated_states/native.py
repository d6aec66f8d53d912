"""Swaps without a host, in a project's directory: `graphs COUNT`, or `edits FILE` with the output of edits.py."""

import importlib
import json
import logging
import pickle
import sys
from pathlib import Path
from types import ModuleType, SimpleNamespace

CONTEXT = SimpleNamespace(node_id="n1", node_ids=["n1", "n2", "n3"], settings=[])


def load(source):
    """Loads a plugin with its own copy of the SDK. Earlier plugins stop working."""
    for name in [name for name in sys.modules if name.startswith("glomers")]:
        del sys.modules[name]
    plugin = sys.modules["plugin"] = ModuleType("plugin")
    exec(source, vars(plugin))  # noqa: S102
    importlib.import_module("glomers.variables").find(plugin, "plugin.py", source.splitlines(keepends=True))
    return plugin


def take_over(plugin, saved):
    plugin.node.prepare(CONTEXT, True)
    plugin.node.restore(saved, 1)
    plugin.node.run_start_hook()
    return plugin.node.snapshot()[1]


def check_graphs(count):
    plugin = load(Path("plugin.py").read_text())
    plugin.node.start_fresh(CONTEXT)
    for seed in range(count):
        plugin.clear()
        plugin.generate(seed)
        saved, clone = plugin.node.snapshot()[1], pickled(plugin.state)
        plugin.mutate(plugin.state, seed)
        expected = plugin.show()
        plugin.clear()
        assert take_over(plugin, saved).rstrip() == saved.rstrip(), f"the host would refuse seed {seed}"
        plugin.mutate(plugin.state, seed)
        assert plugin.show() == expected, f"seed {seed}"
        if clone:
            plugin.mutate(clone, seed)
            assert plugin.describe(plugin.state, {}) == plugin.describe(clone, {}), f"seed {seed}, compared with pickle"

    def table_bytes(length):
        plugin.clear()
        plugin.state.graphs = [plugin.Entry((it,) if it % 2 else None, it % 7 or {it}) for it in range(length)]
        plugin.state.index.update(enumerate(plugin.state.graphs))
        saved = plugin.node.snapshot()[1]
        return len(saved) - len(saved.rstrip())

    assert table_bytes(14000) < table_bytes(1400) + 100, "the table grows with uniform data"


def pickled(state):
    """`pickle` cannot copy a `Counter` that contains itself."""
    try:
        return pickle.loads(pickle.dumps(state))
    except RecursionError:
        return None


def filled(source):
    plugin = load(source)
    plugin.node.start_fresh(CONTEXT)
    plugin.fill()
    return plugin


def run_edit(before, after):
    outcome = {"expected": filled(after).show()}
    saved = filled(before).node.snapshot()[1]
    plugin, warnings = load(after), []
    sys.modules["glomers.log"].logger.warning = lambda text, *values: warnings.append(text % values)
    try:
        outcome |= {"states": [json.loads(it) for it in (saved, take_over(plugin, saved))], "warnings": warnings}
    except Exception as error:
        if type(error).__name__ != "Refused":
            raise
        outcome["refusal"] = str(error)
    try:
        return outcome | {"shown": plugin.show()}
    except (AttributeError, KeyError, TypeError) as error:
        return outcome | {"shown": repr(error)}


sys.path.insert(0, ".")
sys.dont_write_bytecode = False
logging.disable()
if sys.argv[1] == "graphs":
    check_graphs(int(sys.argv[2]))
else:
    for edit in json.loads(Path(sys.argv[2]).read_text()):
        print(json.dumps(run_edit(*edit["sources"]), default=repr))
