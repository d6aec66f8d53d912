"""Reads the fields of plain classes and of dict literals from the plugin's source. Python does not list them at run time, and running
a constructor to find them could have effects."""

import ast
import builtins
import linecache
import re
import sys
from collections.abc import Callable, Iterator
from functools import cache
from types import ModuleType
from typing import Any, NamedTuple

MISSING: Any = object()

_OUTPUT = re.compile(r"(json|disk|logging|logger|\w+_kv)\.\w+|.*\.(send|call|reply|debug|info|warning|error)|print|always|unreachable")
"""The calls whose arguments leave the node."""

_CLOCK_OR_CHANCE = re.compile(r"(time|monotonic|perf_counter)(_ns)?|now|utcnow|today|localtime|gmtime|random|getrandbits|urandom")
"""The names of the built-in functions behind all times and random numbers."""

_DISPLAYS: dict[type, str] = {ast.List: "list", ast.Dict: "dict", ast.Set: "set"}


class Initializer(NamedTuple):
    kind: str
    """Empty unless the code plainly creates a container."""
    code: str | None
    """`None` if the value depends on a condition or a local variable."""
    module: str
    inputs: frozenset[str] = frozenset()
    """The local variables that it reads, and the attributes of `self`, each with a leading dot."""
    copies: str = ""
    """The variable that it consists of."""
    fallback: str | None = None
    """The default of that variable, if it is an argument."""


Template = dict[str, Initializer]
"""The fields that a class or a literal gives each new object."""

modules: dict[str, ModuleType] = {}
"""The plugin's own modules."""

literals: list[Template] = []
"""Their dict literals with fixed keys, except those that are sent or logged."""

assigned: set[str] = set()
"""The keys that an assignment may add to a dict."""

uses: dict[str, set[tuple[str, int, str]]] = {}
"""For each key, the module, the line and the dict's expression of each lookup."""

_classes: dict[str, dict[str, Template]] = {}


def read(module: ModuleType, tree: ast.AST, text: str) -> None:
    """Records one of the plugin's modules, during the build."""
    modules[module.__name__] = module
    _classes[module.__name__] = _classes_in(tree, module.__name__)
    literals.extend(it for part in _without_tables(tree, text) for it in _literals_in(part, module.__name__, set()))
    stores = [it.slice for it in ast.walk(tree) if isinstance(it, ast.Subscript) and isinstance(it.ctx, ast.Store)]
    assigned.update(it.value for it in stores if isinstance(it, ast.Constant) and isinstance(it.value, str))
    for node in ast.walk(tree):
        match node:
            case ast.Subscript(owner, ast.Constant(str(key))) | ast.Call(ast.Attribute(owner, "get" | "pop"), [ast.Constant(str(key)), *_]):
                uses.setdefault(key, set()).add((module.__name__, owner.lineno, ast.unparse(owner)))


@cache
def template_of(kind: Any) -> Template:
    """The attributes that `__init__` and `__post_init__` set, in a class and its bases."""
    fields: Template = {}
    for base in reversed(kind.__mro__):
        module = base.__module__
        if module not in _classes and module.partition(".")[0] not in sys.stdlib_module_names:
            lines = linecache.getlines(getattr(sys.modules.get(module), "__file__", None) or "")
            _classes[module] = _classes_in(ast.parse("".join(lines)), module) if not module.startswith("glomers.") else {}
        fields |= _classes.get(module, {}).get(base.__name__, {})
    return fields


def has_same_inputs(template: Template, name: str, fields: dict[str, Any], initial: dict[str, Any]) -> bool:
    """Whether a new field would get the value that it has in the initial object. Its initializer may use arguments, and the plugin
    may have replaced that object. The fields that hold those arguments show that."""
    inputs = template[name].inputs if name in template and not callable(initial.get(name)) else ()
    holders = [it for it in fields if f".{it}" in inputs or (it in template and template[it].copies in inputs)]
    return all(fields[it] == initial.get(it) for it in holders)


def constant_value(initializer: Initializer) -> Any:
    """Evaluates an initializer, or returns `MISSING` if it depends on anything but constants, classes and modules."""
    code = _compiled(initializer)
    try:
        return MISSING if code is None else eval(code, vars(sys.modules[initializer.module]))
    except Exception:  # noqa: BLE001
        return MISSING


def is_changing(make: Callable[[], Any]) -> bool:
    """Calls a function, and returns whether that has read a clock or a random number."""
    names: set[str] = set()
    profiler = sys.getprofile()
    sys.setprofile(lambda _, event, called: names.add(called.__name__) if event == "c_call" else None)
    try:
        make()
    finally:
        sys.setprofile(profiler)
    return any(map(_CLOCK_OR_CHANCE.fullmatch, names))


@cache
def _compiled(initializer: Initializer) -> Any:
    if initializer.code is None:
        return None
    tree, scope = ast.parse(initializer.code, mode="eval"), vars(sys.modules[initializer.module])
    for name in {it.id for it in ast.walk(tree) if isinstance(it, ast.Name)} - _local_names(tree):
        is_builtin = name not in scope and hasattr(builtins, name) and name != "next"
        if not (is_builtin or name.lstrip("_")[:1].isupper() or isinstance(scope.get(name), (type, ModuleType))):
            return None
    return compile(tree, "<initial value>", "eval")


def _stored_names(scope: ast.AST) -> set[str]:
    return {it.id for it in ast.walk(scope) if isinstance(it, ast.Name) and isinstance(it.ctx, ast.Store)}


def _local_names(scope: ast.AST) -> set[str]:
    return _stored_names(scope) | {it.arg for it in ast.walk(scope) if isinstance(it, ast.arg)}


def _initializer(value: ast.expr, module: str, local_names: set[str]) -> Initializer:
    called = ast.unparse(value.func).rpartition(".")[2] if isinstance(value, ast.Call) else ""
    kind = called if called in ("list", "dict", "set", "deque", "defaultdict", "Counter", "OrderedDict") else _DISPLAYS.get(type(value), "")
    used = {it.id for it in ast.walk(value) if isinstance(it, ast.Name)} - _local_names(value)
    is_constant = used.isdisjoint(local_names) and not any(isinstance(it, (ast.Await, ast.Yield)) for it in ast.walk(value))
    attributes = {f".{it.attr}" for it in ast.walk(value) if isinstance(it, ast.Attribute) and getattr(it.value, "id", "") == "self"}
    return Initializer(kind, ast.unparse(value) if is_constant else None, module, frozenset(used & local_names | attributes), getattr(value, "id", ""))


def _without_tables(module: ast.AST, text: str) -> Iterator[ast.AST]:
    """The top-level statements, except those that define a dict that is never copied."""
    copied = re.findall(r"(?:\*\*|copy\(|dict\()(\w+)|\b(\w+)(?:\.copy\b| \|)", text)
    names = {name for pair in copied for name in pair if name}
    for statement in ast.iter_child_nodes(module):
        if not isinstance(getattr(statement, "value", None), ast.Dict) or names & _local_names(statement):
            yield statement


def _literals_in(tree: ast.AST, module: str, local_names: set[str]) -> Iterator[Template]:
    members: dict[Any, ast.expr] = {}
    if isinstance(tree, (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda, ast.ListComp, ast.DictComp)):
        local_names = local_names | _local_names(tree)
    elif isinstance(tree, ast.Dict):
        members = {key.value if isinstance(key, ast.Constant) else None: value for key, value in zip(tree.keys, tree.values)}
    elif isinstance(tree, ast.Call):
        if _OUTPUT.fullmatch(ast.unparse(tree.func)):
            return
        called = vars(modules[module]).get(name := getattr(tree.func, "id", ""))
        if not tree.args and (name == "dict" or (isinstance(called, type) and hasattr(called, "__required_keys__"))):
            members = {it.arg: it.value for it in tree.keywords}
    if str(getattr(members.get("type"), "value", "")).endswith("_ok"):
        return
    if members and all(isinstance(key, str) for key in members):
        yield {key: _initializer(value, module, local_names) for key, value in members.items()}
    for child in ast.iter_child_nodes(tree):
        yield from _literals_in(child, module, local_names)


def _classes_in(tree: ast.AST, module: str) -> dict[str, Template]:
    classes = {}
    for definition in (it for it in ast.walk(tree) if isinstance(it, ast.ClassDef)):
        methods = {it.name: it for it in definition.body if isinstance(it, ast.FunctionDef) and it.args.args}
        fields: Template = {}
        for name in ("__init__", "__post_init__"):
            if name in methods:
                _add_assignments(fields, methods.pop(name), methods, module, is_unconditional=True)
        prefix = f"_{definition.name.lstrip('_')}"
        classes[definition.name] = {prefix + name if name[:2] == "__" != name[-2:] else name: it for name, it in fields.items()}
    return classes


def _add_assignments(fields: Template, method: ast.FunctionDef, unread: dict[str, ast.FunctionDef], module: str, *, is_unconditional: bool) -> None:
    """Follows the calls of further methods. A field has no code if the constructor goes on to use it."""
    arguments = method.args
    defaults = [*zip(reversed(arguments.args), reversed(arguments.defaults)), *zip(arguments.kwonlyargs, arguments.kw_defaults)]
    fallbacks = {it.arg: ast.unparse(default) for it, default in defaults if default and method.name == "__init__" and it.arg not in _stored_names(method)}
    for statement in method.body:
        value = getattr(statement, "value", None) if is_unconditional else None
        targets = statement.targets if isinstance(statement, ast.Assign) else [statement.target] if isinstance(statement, ast.AnnAssign) else []
        if isinstance(statement, ast.AnnAssign) and statement.value is None:
            continue
        for it in ast.walk(statement):
            if not (isinstance(it, ast.Attribute) and getattr(it.value, "id", "") == method.args.args[0].arg):
                continue
            if value and targets == [it]:
                fields[it.attr] = _initializer(value, module, _local_names(method))._replace(fallback=fallbacks.get(getattr(value, "id", "")))
            elif it.attr in unread:
                if any(isinstance(call, ast.Call) and call.func is it for call in ast.walk(statement)) or isinstance(it.ctx, ast.Store):
                    _add_assignments(fields, unread.pop(it.attr), unread, module, is_unconditional=value is not None)
            elif isinstance(it.ctx, ast.Store) or it.attr in fields:
                fields[it.attr] = fields.get(it.attr, Initializer("", None, module))._replace(code=None, fallback=None)
