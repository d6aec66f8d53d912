"""Prints seeded edits of a record's declaration as JSON: `edits.py LANGUAGE COUNT`. Each has two sources, and says whether its swap must
succeed, and whether it may differ from a node that never swapped if it warns. `fill` changes the records, and `show` changes and reads every field of its version."""

import json
import random
import re
import sys
from itertools import permutations, product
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
    "optional": ("notes.get(key)", "X ??= k;", "X"),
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
    "optional": ("notes.get(key)", "X = k", "X", "int | None"),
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
const notes = new Map();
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
        mutable = [it for it in fields if it != skipped and (form != "tuple" or hints[it] not in ("int", "Role", "int | None"))]
        return "; ".join([f"k = {member('id')} + {offset}", *(PYTHON_KINDS[fields[it]][1].replace("X", member(it)) for it in mutable)])

    return f"""from dataclasses import dataclass, field
from enum import Enum
from typing import NamedTuple
from glomers import node
LIMIT = 4
notes = {{}}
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
    is_required = old["form"] in ("dataclass", "slots", "tuple") and not has_initial_value and added != "optional"
    must_swap = not is_required if change == "add" else change in ("reorder", "retype", "renumber")
    # Only the initial state can vouch for a literal.
    is_guess = old["form"] == "literal" and old["place"] == "handler"
    is_blank = change == "add" and added in ("number", "list", "set", "int keys", "text keys", "optional")
    may_warn = (is_guess and not is_blank and change != "rename") or (change == "add" and not has_initial_value)
    must_swap = must_swap or (is_guess and change != "rename")
    source = js_source if language == "js" else python_source
    label = f"seed {seed}: {change} ({added}) in {old}"
    return {"label": label, "sources": [source(**old), source(**new)], "must_swap": must_swap, "may_warn": may_warn}


CLIENT_DATA = {
    "js": """const state = node.state({{ all: [], last: {{}} }});
export const summary = (key) => ({{ {literal} }});
export const fill = () => {{ state.all.push(JSON.parse('{data}')); state.last = JSON.parse('{data}'); }};
export const show = () => [...state.all, state.last].map((it) => Object.entries(it).filter(([, value]) => value?.size ?? value?.length ?? value));""",
    "python": """import json
LIMIT = 4
@dataclass
class State:
    all: list = field(default_factory=list)
    last: dict = field(default_factory=dict)
state = node.state(State())
def summary(key): return {{ {literal} }}
def fill(): state.all.append(json.loads('{data}')); state.last = json.loads('{data}')
def show(): return repr([{{key: value for key, value in it.items() if value}} for it in [*state.all, state.last]])""",
}


def client_data_edit(language, seed):
    """Edits a literal that is never stored, but has the keys of a client's value."""
    draw = random.Random(seed)
    kinds = {name: it[0] for name, it in (JS_KINDS if language == "js" else PYTHON_KINDS).items() if name not in ("enum", "optional")}
    old = {name: draw.choice(list(kinds)) for name in "abc"[: draw.randint(2, 3)]}
    data = json.dumps({name: [1, 1] if kind in ("list", "set") else draw.choice([7, "x", {"depth": 2}]) for name, kind in old.items()})
    new = draw.choice([old, old, dict(list(old.items())[1:])]) | {draw.choice(["a", "added"]): draw.choice(list(kinds))}
    literals = [", ".join(f'"{name}": {kinds[kind]}' for name, kind in it.items()) for it in (old, new)]
    sources = [IMPORTS[language] + CLIENT_DATA[language].format(literal=it, data=data) for it in literals]
    return {"label": f"client data {data}: {literals}", "sources": sources, "must_swap": True}


# For each kind of a declared field: its initial value, a later one, and its annotation.
DECLARED_KINDS = {
    "js": [("0", "7"), ("''", "'x'"), ("''", "'7'"), ("false", "true"), ("[]", "[1]"), ("new Set()", "new Set([1])"), ("new Map()", "new Map([[1, 2]])"), ("{}", "{ a: 1 }")],
    "python": [("0", "7", "int"), ("''", "'x'", "str"), ("False", "True", "bool"), ("[]", "[1]", "list"), ("set()", "{1}", "set"), ("{}", "{1: 2}", "dict"), ("{}", "Counter('a')", "dict")],
}
CHANGED_KIND = {
    "js": """export class Entry {{ it = {0}; }}
const state = node.state({{ it: {0}, all: [], kept: 0 }});
export const fill = () => {{ state.kept = 5; state.all.push(new Entry()); {place}.it = {1}; }};
export const show = () => [state.it?.constructor.name, state.all[0].it?.constructor.name, state.kept];""",
    "python": """@dataclass
class Entry: it: {2} = field(default_factory=lambda: {0})
@dataclass
class State:
    it: {2} = field(default_factory=lambda: {0})
    all: list = field(default_factory=list)
    kept: int = 0
state = node.state(State())
def fill(): state.kept = 5; state.all.append(Entry()); {place}.it = {1}
def show(): return [isinstance(state.it, {2}), isinstance(state.all[0].it, {2}), state.kept]""",
}


def changed_kinds(language):
    """Every change of a declared field's kind. Even after force, the field must have its new kind."""
    for pair, place in product(permutations(DECLARED_KINDS[language], 2), ["state", "state.all[0]"]):
        sources = [IMPORTS[language] + CHANGED_KIND[language].format(*it, place=place) for it in pair]
        yield {"label": f"{place}.it: {pair}", "sources": sources, "must_swap": False, "checks_force": True}


def written_edits(language):
    """The edits in `written.txt`."""
    for block in Path(__file__).with_name("written.txt").read_text(encoding="utf-8").split("\n## ")[1:]:
        label, text = block.split("\n", 1)
        if label.startswith(language):
            sources = [IMPORTS[language] + re.sub("«(.*?)¦(.*?)»", side, text, flags=re.DOTALL) for side in (r"\1", r"\2")]
            yield {"label": label, "sources": sources, "must_swap": "swaps:" in label or "warns:" in label, "may_warn": "warns:" in label}


language, seeds = sys.argv[1], range(int(sys.argv[2]))
generated = [*(edit(language, seed) for seed in seeds), *(client_data_edit(language, seed) for seed in seeds[::5]), *changed_kinds(language)]
print(json.dumps([*generated, *written_edits(language)]))
