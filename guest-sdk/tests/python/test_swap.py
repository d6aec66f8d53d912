"""Swaps of a declared state after `on_init` has read records, without a host. `python3 -m unittest` runs this file."""

import importlib
import importlib.util
import sys
import unittest
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from types import FunctionType, ModuleType, SimpleNamespace
from typing import Any
from unittest import mock

SDK = Path(__file__).resolve().parents[2] / "python"
CONTEXT = SimpleNamespace(node_id="n1", node_ids=["n1"], settings=[])

# The executable embeds every file in the SDK's directory.
sys.dont_write_bytecode = True


@dataclass
class Version:
    """The parts of a plugin whose `on_init` makes `count` records."""

    fields: str = ""
    record_fields: str = ""
    record: str = "Record(id, ['a'])"
    each: str = "state.records.append(it)"
    exclude: tuple[str, ...] = ()
    colors: str = "RED BLUE"
    count: int = 50
    version: int = 1
    code: str = ""

    def load(self) -> Any:
        """Loads the plugin with its own copy of the SDK. Earlier plugins stop working."""
        source = f"""
import asyncio
from dataclasses import dataclass, field
from enum import Enum
from glomers import node
Color = Enum("Color", {self.colors!r})
@dataclass
class Record:
    id: int
    tags: list
    {self.record_fields}
@dataclass
class State:
    records: list = field(default_factory=list)
    by_key: dict = field(default_factory=dict)
    {self.fields}
state = node.state(State(), version={self.version}, exclude={self.exclude})
{self.code}
@node.on_init
def init():
    for id in range({self.count}):
        it = {self.record}
        {self.each}
"""
        for name in [name for name in sys.modules if name.startswith("glomers")]:
            del sys.modules[name]
        spec: Any = importlib.util.spec_from_file_location("glomers", SDK / "__init__.py")
        sys.modules["glomers"] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(sys.modules["glomers"])
        plugin = sys.modules["plugin"] = ModuleType("plugin")
        exec(source, vars(plugin))  # noqa: S102
        importlib.import_module("glomers.variables").find(plugin, "plugin.py", source.splitlines(keepends=True))
        return plugin


def swap(before: Version, after: Version, change: Callable[[Any], object] = lambda _: None) -> tuple[Any, int]:
    """Returns the loaded state, and the number of Python functions that the load has called."""
    plugin = before.load()
    plugin.node.start_fresh(CONTEXT)
    change(plugin.state)
    saved, plugin, calls = plugin.node.snapshot()[1], after.load(), 0
    plugin.node.prepare(CONTEXT, True)

    def count(_frame: object, event: str, _argument: object) -> None:
        nonlocal calls
        calls += event == "call"

    sys.setprofile(count)
    try:
        plugin.node.restore(saved, 1)
    finally:
        sys.setprofile(None)
    plugin.node.run_start_hook()
    return plugin.state, calls


def reverse(state: Any) -> None:
    state.records.reverse()


class Swaps(unittest.TestCase):
    def test_the_class_of_functions_is_not_taken_for_a_closure(self) -> None:
        Version().load()
        self.assertEqual(importlib.import_module("glomers.state.markers")._captured(FunctionType), [])

    def test_the_work_of_a_load_does_not_grow_with_the_records_of_init(self) -> None:
        lock = Version(fields="lock: asyncio.Lock = field(default_factory=asyncio.Lock)")
        unchanged = [
            Version(),
            Version(each="state.by_key[id] = it"),
            Version(record="{'id': id, 'tags': ['a']}"),
            Version(record="Record(id, (Color.RED, None) if id % 2 else [])"),
            Version(each="state.records.append(it); state.by_key[str(id)] = it"),
            Version(fields="cache: dict = field(default_factory=dict)", exclude=("cache",)),
            lock,
        ]
        for before, after in [*((it, it) for it in unchanged), (Version(), lock), (Version(), Version(fields="seen: set = field(default_factory=set)"))]:
            with self.subTest(after):
                few, many = (swap(replace(before, count=600), replace(after, count=count))[1] for count in (100, 600))
                self.assertLess(many, few + 100)

    def test_a_new_index_refers_to_the_loaded_records(self) -> None:
        for record in ["Record(id, ['a'])", "{'id': id, 'tags': ['a']}"]:
            each = "state.records.append(it); state.index[id] = it"
            state, _ = swap(Version(record=record), Version(record=record, fields="index: dict = field(default_factory=dict)", each=each), reverse)
            self.assertIs(state.index[49], state.records[0])

    def test_an_excluded_field_refers_to_a_part_of_the_loaded_record(self) -> None:
        version = Version(fields="last: object = None", each="state.by_key[id] = it; state.last = it.tags", exclude=("last",))
        state, _ = swap(version, version)
        self.assertIs(state.last, state.by_key[49].tags)

    def test_a_new_field_of_a_record_has_the_value_that_init_gave_it(self) -> None:
        state, _ = swap(Version(), Version(record_fields="double: int", record="Record(id, [], 2 * id)"), reverse)
        self.assertEqual(vars(state.records[0]), {"id": 49, "tags": ["a"], "double": 98})

    def test_a_newly_excluded_key_has_the_value_that_init_gave_it(self) -> None:
        before = Version(record="{'id': id, 'cache': (id,)}")
        state, _ = swap(before, replace(before, exclude=("records.*.cache",)), lambda it: it.records[7].update(cache=()))
        self.assertEqual(state.records[7]["cache"], (7,))

    def test_a_refusal_names_the_key_of_an_initial_record(self) -> None:
        before = Version(each="state.by_key[f'k{id}'] = it", record="Record(id, Color.RED)")
        with self.assertRaisesRegex(Exception, r"state.by_key\['k3'\].tags was Color.BLUE"):
            swap(before, replace(before, colors="RED"), lambda it: setattr(it.by_key["k3"], "tags", type(it.by_key["k3"].tags).BLUE))

    def test_a_conversion_that_omits_a_field_is_a_loss_if_the_json_does_not_show_that(self) -> None:
        before = Version(fields="current: object = None; total: int = 0", count=300)

        def omitting(name: str) -> Version:
            result = f"{{key: it for key, it in old.items() if key != {name!r}}}"
            return replace(before, version=2, code=f"node.on_convert(lambda old, version: {result} if version == 1 else None)")

        def share(state: Any) -> None:
            state.current, state.total = state.records, 7

        with self.assertRaisesRegex(Exception, "loss: state.current is reset"):
            swap(before, omitting("current"), share)
        # Nothing is lost here, and the host sees the second reset.
        swap(before, omitting("current"))
        swap(before, omitting("total"), share)

    def test_a_renamed_key_of_a_literal_is_a_loss_if_the_code_reads_only_its_new_name(self) -> None:
        before = Version(record="{'id': id, 'name': str(id)}", count=0)

        def reading(code: str) -> Version:
            return replace(before, record="{'id': id, 'title': str(id)}", code=f"def show(row): return {code}")

        def add(state: Any) -> None:
            state.records.append({"id": 1, "name": "one"})

        with self.assertRaisesRegex(Exception, r"loss: state.records.*\['name'\] is no longer a key"):
            swap(before, reading("row['title']"), add)
        for code in ["row.get('title', row.get('name'))", "row['id']"]:
            swap(before, reading(code), add)

    def test_the_first_save_after_a_swap_is_like_any_other(self) -> None:
        plain = Version(count=5000, fields="seen: set = field(default_factory=lambda: {2, 1})")
        cases: list[tuple[Version, Version, Callable[[Any], object], bool]] = [
            (plain, plain, lambda _: None, True),
            (replace(plain, each="state.by_key[id] = (it, 1)"),) * 2 + (lambda _: None, True),
            (plain, plain, lambda state: state.records.pop(), False),
            (plain, plain, lambda state: state.records.append(state), False),
            (plain, replace(plain, fields="seen: list = field(default_factory=list)"), lambda _: None, False),
            (replace(plain, fields="color: Color = Color.RED"),) * 2 + (lambda _: None, False),
        ]
        for before, after, change, is_quick in cases:
            plugin = before.load()
            plugin.node.start_fresh(CONTEXT)
            saved, plugin = plugin.node.snapshot()[1], after.load()
            plugin.node.prepare(CONTEXT, True)
            plugin.node.restore(saved, 1)
            change(plugin.state)
            declared = sys.modules["glomers.declared"]
            with mock.patch.object(declared, "encode", wraps=declared.encode) as encode:
                first = plugin.node.snapshot()
            self.assertEqual((first, not encode.called), (plugin.node.snapshot(), is_quick))
