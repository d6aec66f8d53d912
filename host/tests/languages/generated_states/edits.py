"""Prints seeded edits of a record's declaration as JSON: `edits.py LANGUAGE COUNT`. Each has two sources, and says whether its swap must
succeed. `fill` changes the records, and `show` changes and reads every field of its version."""

import json
import random
import re
import sys
from pathlib import Path

# For each kind of field: its initial value, the statement that changes `X` by `k`, and the expression that shows it.
JS_KINDS = {
    "number": ("0", "X += k;", "X"),
    "limit": ("LIMIT * 2", "X += k;", "X"),
    "text": ("`}${'{'}`", "X += k;", "X"),
    "list": ("[]", "X.push(k);", "X"),
    "set": ("new Set()", "X.add(k);", "[...X]"),
    "nested": ("{ depth: 1 }", "X.depth += k;", "X.depth"),
    "argument": ("key * 10", "X += k;", "X"),
}
# These also have an annotation.
PYTHON_KINDS = {
    "number": ("0", "X += k", "X", "int"),
    "limit": ("LIMIT * 2", "X += k", "X", "int"),
    "list": ("[]", "X.append(k)", "X", "list[int]"),
    "set": ("set()", "X.add(k)", "sorted(X)", "set[int]"),
    "nested": ("{'depth': 1}", "X['depth'] += k", "X", "dict[str, int]"),
    "enum": ("Role.B", "X = Role.A if k == 2 else X", "X.name", "Role"),
    "int keys": ("{}", "X[k] = 1", "X", "dict[int, int]"),
    "text keys": ("{}", "X[str(k)] = 1", "X", "dict[str, int]"),
    "argument": ("key * 10", "X += k", "X", "int"),
}
IMPORTS = {"js": "import { node } from 'glomers';\n", "python": "from collections import *\nfrom dataclasses import *\nfrom glomers import node\n"}
FORMS = {"js": ["literal", "class", "fields"], "python": ["literal", "class", "dataclass", "slots", "tuple"]}


def js_source(fields, form, place, holder, depth, name, **_):
    values = {field: JS_KINDS[kind][0] for field, kind in fields.items()}
    inline = {field: value for field, value in values.items() if form == "fields" and "key" not in value}
    body = "".join(f"this.{field} = {value}; " for field, value in values.items() if field not in inline)
    declaration = f"export class {name} {{ {''.join(f'{it} = {value}; ' for it, value in inline.items())}constructor(key) {{ this.id = key; {body}}} }}"
    record = f"({{ id: key, {', '.join(f'{it}: {value}' for it, value in values.items())} }})" if form == "literal" else f"new {name}(key)"
    pairs = "[1, 2, 3].map((key) => [`n${key}`, make(key)])"
    records = {"list": "[1, 2, 3].map(make)", "map": f"new Map({pairs})", "object": f"Object.fromEntries({pairs})"}[holder]
    path = "state" + ".inner" * depth
    return f"""import {{ node }} from 'glomers';
export const LIMIT = 4;
{declaration}
const make = (key) => {record};
const state = node.state({"{ inner: " * depth}{records if place == "declaration" else "null"}{" }" * depth}, {{ classes: [{name}] }});
node.on('init', () => {{ {f"{path} = {records};" if place == "init" else ""} }});
node.onStart(() => {{}});
const all = () => {f"[...{path}.values()]" if holder == "map" else f"Object.values({path})"};
export function fill() {{
  {f"{path} = {records};" if place == "handler" else ""}
  for (const it of all()) {{ const k = it.id; {" ".join(JS_KINDS[kind][1].replace("X", f"it.{it}") for it, kind in fields.items() if it != "added")} }}
  {f"{path}.reverse();" if holder == "list" else ""}
}}
export function show() {{
  for (const it of all()) {{ const k = it.id + 5; {" ".join(JS_KINDS[kind][1].replace("X", f"it.{it}") for it, kind in fields.items())} }}
  return JSON.stringify(all().map((it) => [it.constructor.name, {", ".join(JS_KINDS[kind][2].replace("X", f"it.{it}") for it, kind in fields.items())}]));
}}
node.on('fill', () => ({{ type: 'fill_ok', text: fill() }}));
node.on('show', () => ({{ type: 'show_ok', text: show() }}));
"""


def python_source(fields, form, place, holder, depth, name, members):
    values = {"id": "key"} | {field: PYTHON_KINDS[kind][0] for field, kind in fields.items()}
    hints = {"id": "int"} | {field: PYTHON_KINDS[kind][3] for field, kind in fields.items()}
    passed = [it for it, value in values.items() if "key" in value or (form == "tuple" and hints[it] not in ("int", "Role"))]
    default = "{}" if form == "tuple" else "field(default_factory=lambda: {})"
    lines = [f"{it}: {hints[it]}" for it in passed] + [f"{it}: {hints[it]} = {default.format(values[it])}" for it in values if it not in passed]
    head = f"class {name}(NamedTuple):" if form == "tuple" else f"@dataclass(slots={form == 'slots'})\nclass {name}:"
    record = f"{name}({', '.join(f'{it}={values[it]}' for it in passed)})"
    if form == "class":
        head, lines, record = f"class {name}:", ["def __init__(self, key):", *(f"    self.{it} = {values[it]}" for it in values)], f"{name}(key)"
    if form == "literal":
        record = f"{{{', '.join(f'{it!r}: {value}' for it, value in values.items())}}}"
    declaration = "\n    ".join([head, *lines])
    records = {"list": "[make(it) for it in (1, 2, 3)]", "map": "{it: make(it) for it in (1, 2, 3)}", "object": "{f'n{it}': make(it) for it in (1, 2, 3)}"}[holder]
    hint = {"list": "list[{}]", "map": "dict[int, {}]", "object": "dict[str, {}]"}[holder].format("dict" if form == "literal" else name)
    path, levels = "state.inner" + "['inner']" * (depth - 1), depth - 1
    member = ("it[{!r}]" if form == "literal" else "it.{}").format

    def changes(offset, skipped):
        mutable = [it for it in fields if it != skipped and (form != "tuple" or hints[it] not in ("int", "Role"))]
        return "; ".join([f"k = {member('id')} + {offset}", *(PYTHON_KINDS[fields[it]][1].replace("X", member(it)) for it in mutable)])

    return f"""from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple
from glomers import node
LIMIT = 4
Role = Enum("Role", "{members}")
{declaration}
def make(key): return {record}
@dataclass
class State:
    inner: {"dict[str, " * levels}{hint}{"]" * levels} = field(default_factory=lambda: {"{'inner': " * levels}{records if place == "declaration" else None}{"}" * levels})
state = node.state(State())
@node.on_init
def init(): {f"{path} = {records}" if place == "init" else "pass"}
def records(): return {path}{"" if holder == "list" else ".values()"}
def fill():
    {f"{path} = {records}" if place == "handler" else ""}
    for it in records(): {changes(0, "added")}
    {f"{path}.reverse()" if holder == "list" else ""}
def show():
    for it in records(): {changes(5, "")}
    return repr([[type(it).__name__, {", ".join(PYTHON_KINDS[kind][2].replace("X", member(it)) for it, kind in fields.items())}] for it in records()])
@node.handler("fill")
async def on_fill(_): return {{"type": "fill_ok", "text": fill()}}
@node.handler("show")
async def on_show(_): return {{"type": "show_ok", "text": show()}}
"""


def edit(language, seed):
    draw = random.Random(seed)
    kinds = list(JS_KINDS if language == "js" else PYTHON_KINDS)
    fields = {name: draw.choice(kinds) for name in "abcd"[: draw.randint(1, 4)]}
    old = {"fields": fields, "form": draw.choice(FORMS[language]), "place": draw.choice(["declaration", "init", "handler"])}
    old |= {"holder": draw.choice(["list", "map", "object"]), "depth": draw.randint(1, 6), "name": "Entry", "members": "A B C"}
    change, added = draw.choice(["add", "add", "add", "rename", "remove", "reorder", "retype", "rename class", "renumber"]), draw.choice(kinds)
    if change == "retype":
        fields["a"], added = draw.choice([("list", "set")] + [("int keys", "text keys")] * (old["form"] in ("dataclass", "slots", "tuple")))
    new = old | {
        "add": {"fields": draw.choice([{"added": added} | fields, fields | {"added": added}])},
        "rename": {"fields": {"renamed" if it == "a" else it: kind for it, kind in fields.items()}},
        "remove": {"fields": dict(list(fields.items())[1:])},
        "reorder": {"fields": dict(reversed(fields.items()))},
        "retype": {"fields": fields | {"a": added}},
        "rename class": {"name": "Record"},
        "renumber": {"members": "C D A B"},
    }[change]
    has_initial_value = added in ("number", "limit", "enum") if old["form"] == "tuple" else added != "argument" or old["place"] != "handler"
    must_swap = has_initial_value if change == "add" else change in ("reorder", "retype", "renumber")
    source = js_source if language == "js" else python_source
    return {"label": f"seed {seed}: {change} ({added}) in {old}", "sources": [source(**old), source(**new)], "must_swap": must_swap}


def written_edits(language):
    """The edits in `written.txt`."""
    for block in Path(__file__).with_name("written.txt").read_text(encoding="utf-8").split("\n## ")[1:]:
        label, text = block.split("\n", 1)
        if label.startswith(language):
            sources = [IMPORTS[language] + re.sub("«(.*?)¦(.*?)»", side, text, flags=re.DOTALL) for side in (r"\1", r"\2")]
            yield {"label": label, "sources": sources, "must_swap": "swaps:" in label}


print(json.dumps([*(edit(sys.argv[1], seed) for seed in range(int(sys.argv[2]))), *written_edits(sys.argv[1])]))
